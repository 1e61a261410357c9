//! The durable content of a group: a fjall keyspace, and the files with its large values.

use std::ops::Deref;
use std::sync::Arc;

use fjall::Keyspace;

use super::values::ValueFiles;

#[derive(Clone)]
pub(super) struct Base {
    pub(super) keyspace: Keyspace,
    pub(super) values: Arc<ValueFiles>,
}

impl Deref for Base {
    type Target = Keyspace;

    fn deref(&self) -> &Keyspace {
        &self.keyspace
    }
}
