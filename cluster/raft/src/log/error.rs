//! The errors of the log. Each has a stable code.

use std::io;

use super::GroupId;

/// An error of the log. It is cloneable because one failure is reported to every pending request.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// A record that had been flushed cannot be read back.
    #[error(
        "E-log-corrupt: the raft log is damaged in {file} at offset {offset}: {reason}. Nothing was changed. \
         Restore the file, or remove this node's data directory and let it rejoin"
    )]
    Corrupt {
        /// The segment file, relative to the log directory.
        file: String,
        /// Byte offset of the first damaged record.
        offset: u64,
        /// A description of the damage.
        reason: String,
    },
    /// A segment belongs to another node.
    #[error(
        "E-log-foreign: {file} was written by node {found}, but this is node {expected}. Two nodes must not share \
         a data directory, and a log must not be copied between nodes"
    )]
    Foreign {
        /// The segment file.
        file: String,
        /// The node in its header.
        found: u64,
        /// The node that opens the log.
        expected: u64,
    },
    /// A segment has an unsupported format version.
    #[error(
        "E-log-version: {file} has format version {found}, but this build reads version {expected}. Start the \
         Troupe version that wrote it"
    )]
    Version {
        /// The segment file.
        file: String,
        /// The version in its header.
        found: u16,
        /// The supported version.
        expected: u16,
    },
    /// The disk has too little free space. Nothing was written.
    #[error(
        "E-disk-full: the disk of the raft log has {free_bytes} bytes free and needs {needed_bytes}. Nothing was \
         written, and reads still work. Free some disk space"
    )]
    DiskFull {
        /// The free space.
        free_bytes: u64,
        /// The free space required to accept an append.
        needed_bytes: u64,
    },
    /// An earlier write or flush failed. The disk's content is unknown, so nothing is retried.
    #[error(
        "E-log-poisoned: the raft log stopped after a failure: {cause}. Nothing has been acknowledged since. \
         Check the disk, then restart the node"
    )]
    Poisoned {
        /// The failure that stopped the log.
        cause: String,
    },
    /// An entry exceeds the size of one write.
    #[error("E-log-entry-size: an entry of {bytes} bytes exceeds the limit of {limit_bytes}")]
    EntrySize {
        /// The entry's size as stored.
        bytes: u64,
        /// The limit.
        limit_bytes: u64,
    },
    /// An append would leave a gap or overwrite entries.
    #[error(
        "E-log-order: cannot append entry {found} to group {group}; the next index is {expected}"
    )]
    Order {
        /// The group.
        group: GroupId,
        /// The index that comes next.
        expected: u64,
        /// The index that was given.
        found: u64,
    },
    /// The log is closed.
    #[error("E-log-closed: the raft log is closed; the node is stopping")]
    Closed,
    /// The configured log limits are inconsistent.
    #[error("E-log-limits: {contradiction}")]
    Limits {
        /// A description of the conflict.
        contradiction: String,
    },
    /// Any other I/O error.
    #[error("E-log-io: {action} {file} failed: {cause}")]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file.
        file: String,
        /// The operating system's error.
        cause: String,
    },
}

impl LogError {
    /// Returns the stable error code that starts the message.
    #[must_use]
    pub fn code(&self) -> &'static str {
        match self {
            Self::Corrupt { .. } => "E-log-corrupt",
            Self::Foreign { .. } => "E-log-foreign",
            Self::Version { .. } => "E-log-version",
            Self::DiskFull { .. } => "E-disk-full",
            Self::Poisoned { .. } => "E-log-poisoned",
            Self::EntrySize { .. } => "E-log-entry-size",
            Self::Order { .. } => "E-log-order",
            Self::Closed => "E-log-closed",
            Self::Limits { .. } => "E-log-limits",
            Self::Io { .. } => "E-log-io",
        }
    }

    pub(super) fn io(action: &'static str, file: &str, cause: &io::Error) -> Self {
        Self::Io {
            action,
            file: file.to_owned(),
            cause: cause.to_string(),
        }
    }

    pub(super) fn corrupt(file: &str, offset: usize, reason: impl Into<String>) -> Self {
        Self::Corrupt {
            file: file.to_owned(),
            offset: offset as u64,
            reason: reason.into(),
        }
    }
}

impl From<LogError> for io::Error {
    fn from(error: LogError) -> Self {
        let kind = match error {
            LogError::Corrupt { .. } => io::ErrorKind::InvalidData,
            LogError::DiskFull { .. } => io::ErrorKind::StorageFull,
            LogError::EntrySize { .. } | LogError::Order { .. } => io::ErrorKind::InvalidInput,
            _ => io::ErrorKind::Other,
        };
        Self::new(kind, error)
    }
}
