//! State shared by all groups of a node: the fjall database, the signal to the writer thread, and the failure flag.
//!
//! After the first failed write all commits are rejected, so that no later commit reaches the disk after a lost one.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use cluster::store::{GroupId, StoreError};
use fjall::compaction::Leveled;
use fjall::config::CompressionPolicy;
use fjall::{CompressionType, Database, Keyspace, KeyspaceCreateOptions, PersistMode};
use parking_lot::{Condvar, Mutex};

use super::base::Base;
use super::checksums::find_damage;
use super::damage::{DamagedGroups, describe};
use super::encryption::RowEncryption;
use super::group::Group;
use super::record::STARTED;
use super::unused::UnusedRanges;
use super::values::ValueFiles;
use crate::limits::DiskSettings;

/// The marker file that tells the next startup that a compaction failed on a damaged table.
pub(super) const DAMAGE_MARKER: &str = "damaged";

/// The database of a node and the state that its handles share.
pub(super) struct Engine {
    pub(super) settings: DiskSettings,
    pub(super) database: Database,
    /// The metadata keyspace, which maps each raft group to the keyspace that holds its data.
    pub(super) records: Keyspace,
    /// Held while records change and keyspaces are created or deleted. Taken after `groups` and a group's `writing`.
    pub(super) catalog: Mutex<()>,
    pub(super) unused: UnusedRanges,
    pub(super) encryption: RowEncryption,
    pub(super) groups: Mutex<BTreeMap<GroupId, Arc<Group>>>,
    pub(super) signal: Mutex<WriterSignal>,
    /// Bytes of all groups that are committed but not durable.
    pub(super) unflushed: Arc<AtomicU64>,
    /// Wakes the writer thread when `signal` changes.
    pub(super) signalled: Condvar,
    /// The number of passes (rounds) that the writer thread has completed. A flush waits for it to increase.
    pub(super) rounds: Mutex<u64>,
    pub(super) round_ended: Condvar,
    failure: OnceLock<Arc<str>>,
    pub(super) counters: Counters,
    pub(super) damaged: DamagedGroups,
    directory: PathBuf,
    /// The value files of each keyspace, by its id.
    pub(super) value_files: Mutex<BTreeMap<u64, Arc<ValueFiles>>>,
    pub(super) uses_value_files: AtomicBool,
    pub(super) compaction: Mutex<CompactionRequests>,
}

/// The requests for a complete compaction, numbered from 1.
#[derive(Default)]
pub(super) struct CompactionRequests {
    pub(super) requested: u64,
    pub(super) finished: u64,
    pub(super) problem: Option<String>,
}

/// Pending requests to the writer thread.
#[derive(Debug, Default)]
pub(super) struct WriterSignal {
    /// Whether anything was committed since the writer started its last round.
    pub(super) dirty: bool,
    /// Whether the writer should start its next round immediately.
    pub(super) urgent: bool,
    pub(super) stop: bool,
    /// Approximate bytes of the commits that the writer has not started to persist.
    pub(super) bytes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) writes: AtomicU64,
    pub(super) changes: AtomicU64,
    pub(super) bytes: AtomicU64,
    pub(super) postponed: AtomicU64,
}

impl Engine {
    pub(super) fn new(
        settings: DiskSettings,
        database: Database,
        records: Keyspace,
        unused: UnusedRanges,
        encryption: RowEncryption,
        directory: PathBuf,
    ) -> Self {
        Self {
            settings,
            database,
            records,
            catalog: Mutex::default(),
            unused,
            encryption,
            groups: Mutex::default(),
            signal: Mutex::default(),
            unflushed: Arc::default(),
            signalled: Condvar::new(),
            rounds: Mutex::default(),
            round_ended: Condvar::new(),
            failure: OnceLock::new(),
            counters: Counters::default(),
            damaged: DamagedGroups::default(),
            directory,
            value_files: Mutex::default(),
            uses_value_files: AtomicBool::new(false),
            compaction: Mutex::default(),
        }
    }

    /// Advances fjall's sequence number past every number that was ever used.
    ///
    /// On startup, fjall resumes numbering after the newest data write. It overlooks keyspace creations and deletions,
    /// which use the same counter. If a crash followed those, fjall would reuse their numbers, and deleted keyspaces
    /// could reappear or names point to the wrong keyspace. So each startup skips far more numbers than those
    /// operations can have used, and persists one write with the new number.
    pub(super) fn advance_sequence_number(&self) -> fjall::Result<()> {
        const SKIPPED: u64 = 1 << 20;
        let last = &self.database.supervisor.seqno;
        last.fetch_max(last.get() + SKIPPED);
        let batch = self.database.batch();
        let mut batch = batch.durability(Some(PersistMode::SyncAll));
        batch.insert(&self.records, STARTED, &[][..]);
        batch.commit()
    }

    /// Returns the sequence number below which no reader needs overwritten rows or replaced tables.
    pub(super) fn oldest_needed_sequence_number(&self) -> fjall::Result<u64> {
        // fjall recomputes it only after an ingestion, and never includes the latest change.
        self.advance_sequence_number()?;
        self.records.start_ingestion()?.finish()?;
        let tracker = &self.database.supervisor.snapshot_tracker;
        Ok(tracker.get_seqno_safe_to_gc())
    }

    /// Returns the free space of the disk. If it is unknown, writes are attempted.
    pub(super) fn free_bytes(&self) -> u64 {
        let status = rustix::fs::statvfs(&self.directory);
        status.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize))
    }

    pub(super) fn is_low_on_space(&self) -> bool {
        self.free_bytes() < self.settings.reserve_bytes
    }

    pub(super) fn disk_bytes(&self) -> u64 {
        let values: u64 = self
            .value_files
            .lock()
            .values()
            .map(|files| files.bytes())
            .sum();
        values + self.database.disk_space().unwrap_or_default()
    }

    /// Notifies the writer thread that a commit of `bytes` bytes is waiting to be persisted.
    pub(super) fn committed(&self, bytes: u64) {
        let mut signal = self.signal.lock();
        signal.bytes += bytes;
        let first = !signal.dirty;
        signal.dirty = true;
        let full = !signal.urgent && signal.bytes >= self.settings.flush_bytes;
        signal.urgent |= full;
        drop(signal);
        if first || full {
            self.signalled.notify_all();
        }
    }

    /// Makes the writer thread start its next round immediately.
    pub(super) fn request_flush(&self) {
        let mut signal = self.signal.lock();
        signal.dirty = true;
        signal.urgent = true;
        drop(signal);
        self.signalled.notify_all();
    }

    /// Waits until `group` is durable up to `index`.
    pub(super) fn wait_for_flush(&self, group: &Group, index: u64) -> Result<(), StoreError> {
        let mut rounds = self.rounds.lock();
        loop {
            drop(group.read()?);
            self.check()?;
            if group.flushed() >= index {
                return Ok(());
            }
            // A writer round already in progress may miss the last commit, so request a new one on every iteration.
            group.want_flush();
            self.request_flush();
            self.round_ended.wait(&mut rounds);
        }
    }

    /// Counts a completed round of the writer thread, and wakes the threads that wait for a flush.
    pub(super) fn end_round(&self) {
        *self.rounds.lock() += 1;
        self.round_ended.notify_all();
    }

    /// Fails if the store no longer accepts writes.
    pub(super) fn check(&self) -> Result<(), StoreError> {
        match self.failure.get() {
            None => Ok(()),
            Some(reason) => Err(StoreError::Poisoned {
                reason: Arc::clone(reason),
            }),
        }
    }

    /// Rejects all further writes after a fjall error. Returns the error for the caller.
    pub(super) fn poison(&self, operation: &str, error: &fjall::Error) -> StoreError {
        let is_first = self.failure.get().is_none();
        let damage = match error {
            fjall::Error::Poisoned if is_first => self.mark_damage(),
            _ => None,
        };
        let reason = damage.unwrap_or_else(|| describe(error));
        self.fail(format!("could not {operation}: {reason}"))
    }

    /// Looks for a damaged table and, if there is one, writes the marker file and returns a description. fjall does not
    /// report why a compaction failed, and compacting a damaged table would fail again after every restart.
    fn mark_damage(&self) -> Option<String> {
        let names = self.database.list_keyspace_names();
        let mut keyspaces = names.iter().filter_map(|name| self.keyspace(name).ok());
        let reason = keyspaces.find_map(|one| find_damage(&one, || ControlFlow::Continue(())))?;
        if let Err(error) = std::fs::write(self.directory.join(DAMAGE_MARKER), &reason) {
            tracing::error!(%error, "cannot mark the state directory as damaged");
        }
        Some(reason)
    }

    /// Rejects all further writes with the given reason.
    pub(super) fn fail(&self, reason: String) -> StoreError {
        let reason: Arc<str> = reason.into();
        if self.failure.set(Arc::clone(&reason)).is_ok() {
            tracing::error!(%reason, code = "E-store-stopped", "state store stopped");
        }
        self.end_round();
        StoreError::Poisoned { reason }
    }

    /// Opens or creates a keyspace for a group's content.
    pub(super) fn keyspace(&self, name: &str) -> fjall::Result<Base> {
        let merging = Leveled::default()
            .with_l0_threshold(self.settings.merged_tables)
            .with_table_target_size(self.settings.table_bytes);
        let keyspace = self.database.keyspace(name, || {
            KeyspaceCreateOptions::default()
                .compaction_strategy(Arc::new(merging))
                .data_block_compression_policy(CompressionPolicy::all(CompressionType::Lz4))
                .manual_journal_persist(true)
        })?;
        let values = match self.value_files.lock().entry(keyspace.id()) {
            Entry::Occupied(known) => Arc::clone(known.get()),
            Entry::Vacant(new) => {
                // Each table takes a sequence number, and each startup skips more than a table can have files.
                let unused_id = self.database.supervisor.seqno.get();
                let files =
                    ValueFiles::open(keyspace.path(), unused_id, self.settings.cipher.clone())?;
                Arc::clone(new.insert(files.into()))
            }
        };
        Ok(Base { keyspace, values })
    }
}

impl Counters {
    pub(super) fn add(counter: &AtomicU64, count: u64) {
        counter.fetch_add(count, Ordering::Relaxed);
    }
}
