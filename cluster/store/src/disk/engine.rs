//! State shared by all groups of a node: the fjall database, the signal to the writer thread, and the failure flag.
//!
//! After the first failed write all commits are rejected, so that the disk always holds a prefix of the units.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError};

use cluster::store::{GroupId, StoreError};
use fjall::compaction::Leveled;
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use super::checksums::find_damage;
use super::damage::{DamagedGroups, describe};
use super::group::Group;
use super::record::STARTED;
use crate::limits::DiskSettings;

/// The database of a node and the state that its handles share.
pub(super) struct Engine {
    pub(super) settings: DiskSettings,
    pub(super) database: Database,
    /// One record per group.
    pub(super) records: Keyspace,
    pub(super) groups: Mutex<BTreeMap<GroupId, Arc<Group>>>,
    pub(super) signal: Mutex<WriterSignal>,
    /// Bytes of all groups that are committed but not durable.
    pub(super) unflushed: Arc<AtomicU64>,
    /// Wakes the writer.
    pub(super) signalled: Condvar,
    /// The number of completed writer rounds, which a flush waits on.
    pub(super) rounds: Mutex<u64>,
    pub(super) round_ended: Condvar,
    failure: OnceLock<Arc<str>>,
    pub(super) counters: Counters,
    pub(super) damaged: DamagedGroups,
    /// The file that notifies the next start that a merge failed on a damaged table.
    damage_marker: PathBuf,
}

/// Pending requests to the writer thread.
#[derive(Debug, Default)]
pub(super) struct WriterSignal {
    /// Units were committed since the last round started.
    pub(super) dirty: bool,
    /// The next round should start immediately.
    pub(super) urgent: bool,
    pub(super) stop: bool,
    /// Approximate bytes of the units that no round has taken yet.
    pub(super) bytes: u64,
}

/// Writer statistics since the start.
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
        damage_marker: PathBuf,
    ) -> Self {
        Self {
            settings,
            database,
            records,
            groups: Mutex::default(),
            signal: Mutex::default(),
            unflushed: Arc::default(),
            signalled: Condvar::new(),
            rounds: Mutex::default(),
            round_ended: Condvar::new(),
            failure: OnceLock::new(),
            counters: Counters::default(),
            damaged: DamagedGroups::default(),
            damage_marker,
        }
    }

    /// Advances fjall's sequence number past every number that was ever used.
    ///
    /// On startup fjall continues from the newest change in the keyspaces, ignoring the changes to its list of
    /// keyspaces, which use the same counter. If keyspaces were created or deleted just before a crash, later changes
    /// to the list would count as older, and names would reappear or point to other keyspaces. So each start skips more
    /// numbers than can have been used since the last change to a keyspace, and persists a change with the next one.
    pub(super) fn advance_sequence_number(&self) -> fjall::Result<()> {
        const SKIPPED: u64 = 1 << 20;
        let last = &self.database.supervisor.seqno;
        last.fetch_max(last.get() + SKIPPED);
        let batch = self.database.batch();
        let mut batch = batch.durability(Some(PersistMode::SyncAll));
        batch.insert(&self.records, STARTED, &[][..]);
        batch.commit()
    }

    /// Notifies the writer of a committed unit of `bytes`.
    pub(super) fn committed(&self, bytes: u64) {
        let mut signal = lock(&self.signal);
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

    /// Requests an immediate round.
    pub(super) fn request_flush(&self) {
        let mut signal = lock(&self.signal);
        signal.dirty = true;
        signal.urgent = true;
        drop(signal);
        self.signalled.notify_all();
    }

    /// Waits until `group` is durable up to `index`.
    pub(super) fn wait_for_flush(&self, group: &Group, index: u64) -> Result<(), StoreError> {
        let mut rounds = lock(&self.rounds);
        loop {
            drop(group.read()?);
            self.check()?;
            if group.flushed() >= index {
                return Ok(());
            }
            // A round that started before the last commit does not include it, so request one each time.
            group.want_flush();
            self.request_flush();
            rounds = self
                .round_ended
                .wait(rounds)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Ends a round and wakes the threads that wait for a flush.
    pub(super) fn end_round(&self) {
        *lock(&self.rounds) += 1;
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

    /// Looks for a damaged table and writes the marker file. fjall does not report why its merge thread failed, and a
    /// merge of a damaged table would fail again after every restart.
    fn mark_damage(&self) -> Option<String> {
        let names = self.database.list_keyspace_names();
        let mut keyspaces = names.iter().filter_map(|name| self.keyspace(name).ok());
        let reason = keyspaces.find_map(|one| find_damage(&one, || ControlFlow::Continue(())))?;
        if let Err(error) = std::fs::write(&self.damage_marker, &reason) {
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
    pub(super) fn keyspace(&self, name: &str) -> fjall::Result<Keyspace> {
        let merging = Leveled::default()
            .with_l0_threshold(self.settings.merged_tables)
            .with_table_target_size(self.settings.table_bytes);
        self.database.keyspace(name, || {
            KeyspaceCreateOptions::default()
                .compaction_strategy(Arc::new(merging))
                .manual_journal_persist(true)
        })
    }
}

impl Counters {
    pub(super) fn add(counter: &AtomicU64, count: u64) {
        counter.fetch_add(count, Ordering::Relaxed);
    }
}

/// Locks a mutex, ignoring poisoning: every critical section is a few assignments, so the data stays consistent.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
