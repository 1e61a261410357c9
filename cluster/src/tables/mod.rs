//! The stored form of actors' tables, and the ports through which the VM reads it.
//!
//! The store has the latest rows of a table, and with each retained step what undoes its commit. A shard reads only the
//! latest version. All other readers have a copy of a heap, and [read its version](PastRows) while the shard continues.

mod past;
mod records;
mod trial;

pub use past::{Page, PageRequest, PastRows, Source};
pub(crate) use records::{Listing, Progress, UndoPart, Undone, earlier_copy, list, record, scan};
pub use records::{TableRecord, is_converting, stored_bytes};
pub(crate) use trial::TrialRows;

/// The tables of instances that a sandbox has copied from a cluster.
pub type ForeignRows = std::sync::Arc<dyn vm::tables::Rows + Send + Sync>;
