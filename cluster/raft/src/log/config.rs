//! The log's configuration, completion callback and statistics.

use cluster::store::Cipher;

use super::LogError;
use crate::limits::LogLimits;

/// A callback that the writer calls once, when a request is flushed or has failed. Must not block.
pub type Completion = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// The configuration of a log.
#[derive(Debug, Clone)]
pub struct LogConfig {
    /// The id of the owning node, written to every segment header.
    pub node: u64,
    /// The time at which the log was opened, written to every new segment header.
    pub stamp: u64,
    /// The size limits.
    pub limits: LogLimits,
    /// Encrypts the entries.
    pub cipher: Cipher,
}

/// Counters since the log was opened.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct LogStatistics {
    /// Flushes that completed requests: one per batch.
    pub flushes: u64,
    /// Requests completed by those flushes.
    pub requests: u64,
    /// Entries written, excluding those rewritten by compaction.
    pub entries: u64,
    /// Entries rewritten from old segments.
    pub entries_moved: u64,
    /// Bytes written to segments.
    pub bytes: u64,
    /// Segments started.
    pub segments_begun: u64,
    /// Segments whose file was released for reuse or removed.
    pub segments_retired: u64,
    /// Segments in use now.
    pub segments: u64,
}
