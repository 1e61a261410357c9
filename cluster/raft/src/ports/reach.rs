//! The port through which the `Bus` service checks the subjects on which a namespace may publish.

use transport::{Namespace, Subject};

/// The permissions of workers on the bus.
pub trait Reach: Send + Sync + 'static {
    /// Returns whether workers of `namespace` may publish on `subject`.
    fn publishes(&self, namespace: &Namespace, subject: &Subject) -> bool;
}

/// Allows every subject.
#[derive(Debug, Clone, Copy, Default)]
pub struct Everything;

impl Reach for Everything {
    fn publishes(&self, _: &Namespace, _: &Subject) -> bool {
        true
    }
}
