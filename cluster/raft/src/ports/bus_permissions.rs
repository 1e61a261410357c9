//! The port through which the `Bus` service checks the subjects on which a namespace may publish.

use transport::{Namespace, Subject};

/// The permissions of workers on the bus.
pub trait BusPermissions: Send + Sync + 'static {
    /// Returns whether workers of `namespace` may publish on `subject`.
    fn may_publish(&self, namespace: &Namespace, subject: &Subject) -> bool;
}

/// Allows every subject.
#[derive(Debug, Clone, Copy, Default)]
pub struct AllowAll;

impl BusPermissions for AllowAll {
    fn may_publish(&self, _: &Namespace, _: &Subject) -> bool {
        true
    }
}
