//! Settings and limits of the disk stores. The size limits of keys and values are in `cluster::store`.

use std::time::Duration;

use cluster::store::Cipher;

const MIB: u64 = 1024 * 1024;

/// Number of compaction threads. Must be 1: with more, fjall's first thread spins while another compacts, and a
/// compaction request that arrives meanwhile is lost, so a group whose writes were postponed would wait forever.
pub(crate) const MERGING_THREADS: usize = 1;

/// Maximum read rate of the scrubber. 32 MiB/s is a small share of a disk's bandwidth and verifies 100 GiB within an
/// hour.
pub(crate) const SCRUB_BYTES_PER_SECOND: u64 = 32 * MIB;

/// The reclaimer rewrites a keyspace if it is at most this many times as large as its tables that have both used and
/// unused keys. Only a few tables per level can have both, so this bounds the rewrite whatever the keyspace's size.
pub(crate) const RECLAIM_REWRITE_FACTOR: u64 = 3;

/// After searching a keyspace for garbage, the reclaimer pauses this many times as long, unless the disk is full.
pub(crate) const SEARCH_PAUSE_FACTOR: u32 = 50;

/// A value file is small if `value_file_bytes` is over this many times the size of its values.
pub(crate) const SMALL_FILE_DIVISOR: usize = 16;

/// The number of small value files that the reclaimer merges. A quiet node writes one for each flush.
pub(crate) const SMALL_FILES_MIN: usize = 16;

/// The free space that compactions leave for the raft log and for flushes.
pub(crate) const SPARE_BYTES: u64 = 32 * MIB;

/// The number of level 0 tables from which a compaction starts even if it might fill the disk. fjall can store at most
/// 255 in a level.
pub(crate) const UNMERGED_TABLES_ON_FULL_DISK: usize = 192;

/// Settings of the stores of one node.
#[derive(Clone, Debug)]
pub struct DiskSettings {
    /// Size of the node's block cache in bytes. Default 8 MiB: active workers are already in memory, and an idle node
    /// must stay small.
    pub cache_bytes: u64,
    /// Maximum time until a commit is written to disk. The default of 5 s leaves little to replay after a crash, yet
    /// batches writes: each table file costs about seven fsyncs, and a repeatedly overwritten value is written once.
    pub flush_interval: Duration,
    /// Unflushed bytes of all groups, including overwritten values, at which the largest groups are written. Default 8
    /// MiB: about 24,000 messages, which a restart replays in half a second. On one node, workers that pass messages
    /// around a ring reached 29,000 messages per second with 4 MiB and 37,000 with 8 MiB.
    pub flush_bytes: u64,
    /// Number of new (level 0) tables of a group that triggers a compaction. Default 12: new tables are small if many
    /// groups are busy, and compacting them in batches rewrites the older tables less often.
    pub merged_tables: u8,
    /// Target size of compacted tables in bytes. Default 8 MiB. Level 1 holds `merged_tables` tables of this size, so
    /// this bounds how much data one compaction of new tables rewrites.
    pub table_bytes: u64,
    /// Number of level 0 tables at which a group's writes wait for compaction. Default 32, as reads check every one.
    pub unmerged_tables_max: usize,
    /// Maximum number of cached open table files. Default 256: the raft log and network connections need the rest of
    /// the usual 1,024 file descriptors.
    pub open_files: usize,
    /// Delay before the writer retries a group that it postponed because of `unmerged_tables_max`.
    pub retry_interval: Duration,
    /// How often the scrubber looks for groups whose checksums are due. Default 3 s, so that it runs after startup.
    pub scrub_delay: Duration,
    /// Time between two verifications of the checksums of a group's files. Default 6 h.
    pub scrub_interval: Duration,
    /// How often the reclaimer looks for work. Default 1 s.
    pub reclaim_interval: Duration,
    /// The size from which a value is stored in a value file. Default 2 KiB: half of a table's block.
    pub large_value_bytes: usize,
    /// The size of the rows whose large values share a file. Default 16 MiB. It bounds the memory and the free space
    /// that writing and collecting a file take.
    pub value_file_bytes: usize,
    /// The free space below which the reclaimer works harder. Default 256 MiB.
    pub reserve_bytes: u64,
    /// Encrypts the values, but not the keys, whose order the tables need.
    pub cipher: Cipher,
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
            reclaim_interval: Duration::from_secs(1),
            large_value_bytes: 2 << 10,
            value_file_bytes: 16 << 20,
            reserve_bytes: 256 * MIB,
            cipher: Cipher::default(),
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
            reclaim_interval: Duration::from_millis(2),
            large_value_bytes: 16,
            value_file_bytes: 16 << 10,
            reserve_bytes: 0,
            cipher: Cipher::default(),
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
