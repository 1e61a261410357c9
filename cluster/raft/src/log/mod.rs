//! The raft log of a node: one sequence of segment files shared by all its groups.
//!
//! A request completes only after its record is flushed, and concurrent requests share one flush. After a crash the log
//! contains every completed request and a prefix of the others. Entries, votes and markers are opaque bytes here.
//!
//! `handle` queues requests in `state`; `writer` turns the queue into one write and one flush; `segments` prepares and
//! reuses files; `compaction` rewrites old live entries; `wipe` replaces all files; `recovery` reads the log at
//! startup; `format` defines the bytes on disk.

mod cache;
mod checkpoint;
mod compaction;
mod config;
mod encoding;
mod error;
mod format;
mod group;
mod handle;
mod index;
mod read;
mod recovery;
mod replay;
mod segments;
mod state;
mod threads;
mod wipe;
mod writer;

#[cfg(test)]
mod tests;

pub use config::{Completion, LogConfig, LogStatistics};
pub use encoding::{
    EncodingError, decode_entry, decode_log_id, decode_membership, decode_vote, encode_entry,
    encode_log_id, encode_membership, encode_vote,
};
pub use error::LogError;
pub use group::GroupLog;
pub use handle::{GroupState, Log};
pub use threads::LogThreads;
pub use writer::LogWriter;

use std::fmt;

/// A raft group: 0 is the system group, the others are shards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u64);

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}
