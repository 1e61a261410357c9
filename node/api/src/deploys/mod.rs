//! Types for deploys, and for the releases and versions that they record.

pub(crate) mod models;
pub(crate) mod programs;
pub(crate) mod releases;
pub(crate) mod stored;
pub(crate) mod versions;
