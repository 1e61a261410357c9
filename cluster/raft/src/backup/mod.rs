//! Writes the state of all groups at one consistent cut to a file, and restores a cluster from such a file.
//!
//! For each shard, the file contains a state from before the cut and the log entries from there to the cut, so taking a
//! backup does not pause the cluster. A corrupt or truncated file is always detected.

pub mod format;
mod hold;
mod making;
mod restore;
mod section;
mod unfinished;

pub use format::{FormatError, Head, Record, Summary};
pub use hold::HoldError;
pub(crate) use hold::Holds;
pub use making::Backup;
pub(crate) use making::Backups;
pub use restore::{NewCluster, RestoreError, RestorePorts, Restored, restore};
pub use section::SectionError;
