//! Settings and limits of the disk stores, with their defaults and reasons. The port defines the limits of keys and
//! values.

use std::time::Duration;

const MIB: u64 = 1024 * 1024;

/// Threads that merge tables. Fixed at 1: with several, fjall's first thread spins while another merges, and a merge
/// request that arrives during a merge is lost, so a postponed group would wait forever.
pub(crate) const MERGING_THREADS: usize = 1;

/// Maximum read rate of the scrubber. 32 MiB/s is a small share of a disk's bandwidth and verifies 100 GiB within an
/// hour.
pub(crate) const SCRUB_BYTES_PER_SECOND: u64 = 32 * MIB;

/// Settings of the stores of one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DiskSettings {
    /// Size of the node's block cache in bytes. Default 8 MiB: active workers are already in memory, and an idle node
    /// must stay small.
    pub cache_bytes: u64,
    /// Maximum time until a unit is durable. Default 5 s: a quiet group has little to replay, each table costs about
    /// seven flushes, and a value that is overwritten repeatedly is written once.
    pub flush_interval: Duration,
    /// Pending bytes of all groups, including overwritten values, at which the largest groups are written. Default 8
    /// MiB: about 24,000 messages, which a restart replays in half a second. A ring benchmark on one node made 29,000
    /// hops per second with 4 MiB and 37,000 with 8 MiB.
    pub flush_bytes: u64,
    /// Number of unmerged tables of a group that triggers a merge. Default 12: tables are small if many groups are
    /// busy, and each merge rewrites the tables that it overlaps.
    pub merged_tables: u8,
    /// Size of merged tables in bytes. Default 8 MiB: merges take whole tables and the first level holds
    /// `merged_tables` of them, so this bounds how much a merge of new tables rewrites.
    pub table_bytes: u64,
    /// Number of unmerged tables at which writes of a group are postponed. Default 32: a read checks each of them.
    pub unmerged_tables_max: usize,
    /// Maximum number of cached open table files. Default 256: the log and connections need the rest of the usual 1,024
    /// descriptors.
    pub open_files: usize,
    /// Delay before a postponed group is retried.
    pub retry_interval: Duration,
    /// How often the scrubber looks for groups that are due. Default 3 s, by which time a node has started.
    pub scrub_delay: Duration,
    /// Time between two checks of a group's files. Default 6 h.
    pub scrub_interval: Duration,
}

impl Default for DiskSettings {
    fn default() -> Self {
        Self {
            cache_bytes: 8 * MIB,
            flush_interval: Duration::from_secs(5),
            flush_bytes: 8 * MIB,
            merged_tables: 12,
            table_bytes: 8 * MIB,
            unmerged_tables_max: 32,
            open_files: 256,
            retry_interval: Duration::from_millis(5),
            scrub_delay: Duration::from_secs(3),
            scrub_interval: Duration::from_secs(6 * 60 * 60),
        }
    }
}

impl DiskSettings {
    /// Returns tiny limits, so that tests reach all of them.
    pub fn tiny() -> Self {
        Self {
            cache_bytes: 64 * 1024,
            flush_interval: Duration::from_millis(1),
            flush_bytes: 1024,
            merged_tables: 2,
            table_bytes: 4 * 1024,
            unmerged_tables_max: 4,
            open_files: 16,
            retry_interval: Duration::from_millis(1),
            scrub_delay: Duration::from_millis(20),
            scrub_interval: Duration::from_millis(20),
        }
    }

    /// Clamps the settings to values that fjall accepts.
    pub(crate) fn bounded(mut self) -> Self {
        self.open_files = self.open_files.max(10);
        self.merged_tables = self.merged_tables.max(2);
        self.unmerged_tables_max = self
            .unmerged_tables_max
            .max(usize::from(self.merged_tables) + 1);
        self
    }
}
