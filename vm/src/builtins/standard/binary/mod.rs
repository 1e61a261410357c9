//! Standard built-ins.

use super::Library;

pub(super) static LIBRARY: Library = Library {
    families: &[],
    setup: |_| {},
};
