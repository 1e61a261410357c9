//! Writes the state of all groups at one consistent cut to a file, and restores a cluster from such a file.
//!
//! For each shard, the file contains a state from before the cut and the log entries from there to the cut, so taking a
//! backup does not pause the cluster. A corrupt or truncated file is always detected.

mod coordinator;
pub mod format;
mod hold;
mod restore;
mod section;
mod unfinished;

pub use coordinator::Backup;
pub(crate) use coordinator::Backups;
pub use format::{FormatError, Header, Record, Summary};
pub use hold::HoldError;
pub(crate) use hold::Holds;
pub use restore::{NewCluster, RestoreError, RestorePorts, Restored, restore};
pub use section::SectionError;
