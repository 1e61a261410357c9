//! Writes a consistent backup of all raft groups to a file, and restores a cluster from such a file.
//!
//! A marker entry (the "cut") in each shard's log defines the backup's point in time. The file has an earlier state of
//! the shard and the entries up to the marker, so the cluster need not pause. Corruption is always detected.

mod blocks;
mod coordinator;
pub mod format;
mod hold;
pub mod incremental;
mod restore;
mod section;
mod source;
mod unfinished;

pub use blocks::{Signature, decode_signatures, signatures};
pub use coordinator::Backup;
pub(crate) use coordinator::Backups;
pub use format::{FormatError, Header, Record, Summary};
pub use hold::HoldError;
pub(crate) use hold::Holds;
pub use restore::{NewCluster, RestoreError, RestorePorts, Restored, restore};
pub use section::SectionError;
