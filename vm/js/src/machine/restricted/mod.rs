//! The object model of restricted programs, which is frozen. `standard` is its counterpart.

pub(super) mod iteration;
mod objects;
pub(super) mod properties;
mod regexp_properties;
