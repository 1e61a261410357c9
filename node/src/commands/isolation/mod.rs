//! Commands for containing a runaway worker.

pub(super) mod all_instances;
pub(super) mod quota;
