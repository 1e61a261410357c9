//! Stores the input with which a suspended or failed run continues.

use crate::keys::{self, decode};
use crate::record::{InstanceRecord, KeptInput};
use crate::shard::{Records, ShardError};

impl Records {
    pub(super) fn put_kept_input(&mut self, record: &InstanceRecord, kept: &KeptInput) {
        let bytes = keys::encode_record(kept);
        self.store.put(&keys::kept_input(record.slot), bytes);
    }

    pub(super) fn kept_input(
        &self,
        record: &InstanceRecord,
    ) -> Result<Option<KeptInput>, ShardError> {
        let key = keys::kept_input(record.slot);
        Ok(self
            .store
            .get(&key)?
            .map(|bytes| decode(&key, &bytes))
            .transpose()?)
    }
}
