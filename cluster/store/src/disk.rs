//! The on-disk state stores of a node: one fjall (LSM tree) database with one keyspace per raft group. The halves of
//! a split group share its keyspace.
//!
//! Each commit stores a unit: an atomic batch of changes with its raft log index. Commits go to memory and never wait.
//! One writer thread persists a group's pending units and their last index as one table file, without a journal. After
//! a restart the store holds the state as of some earlier commit, and raft replays the rest from its log. Large values
//! are kept in files of their own, to which the tables refer.

mod base;
mod catalog;
mod checksums;
mod collect;
mod damage;
mod encryption;
mod engine;
mod group;
mod key;
mod read;
mod reader;
mod reclaim;
mod record;
mod references;
mod replace;
mod scrub;
mod split;
mod store;
mod table;
mod unused;
mod values;
mod view;
mod writer;

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;

use cluster::store::{Compaction, GroupId, StateStore, StoreError, StoreProvider};
use fjall::{Database, KeyspaceCreateOptions};
use parking_lot::Mutex;

use crate::limits::{DiskSettings, MERGING_THREADS};
use catalog::{all_records, record_of};
use damage::{io_error, open_error};
use encryption::RowEncryption;
use engine::{DAMAGE_MARKER, Engine};
use group::Group;
use record::RECORDS;
use store::DiskStore;
use unused::UnusedRanges;

/// The stores of one node. Clones share them. Dropping the last clone and store shuts down without flushing, so call
/// [`StateStore::flush`] on each store first.
#[derive(Clone)]
pub struct DiskStores {
    running: Arc<Running>,
}

/// Write counters since the stores were opened, and current sizes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DiskStats {
    /// Table files written. Each holds the commits that one raft group had accumulated in memory.
    pub writes: u64,
    /// Keys put or deleted in those tables.
    pub changes: u64,
    /// Bytes of keys and values in those tables.
    pub bytes: u64,
    /// Times that the writer postponed a raft group because it had too many table files awaiting compaction.
    pub postponed: u64,
    /// Bytes that are committed but not durable.
    pub unflushed_bytes: u64,
    /// Bytes of all files.
    pub disk_bytes: u64,
}

/// The storage engine and the handles of its threads.
struct Running {
    engine: Arc<Engine>,
    writer: Mutex<Option<JoinHandle<()>>>,
    /// The scrubber and the reclaimer, each with a sender that stops it when dropped.
    background: Vec<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl DiskStores {
    /// Opens the stores in `directory`, creating it if necessary. Reads only the trailer of each table, not its data.
    ///
    /// # Errors
    ///
    /// `Io` if the directory cannot be opened or another process has it open, `Corrupt` if a group's record cannot be
    /// read, `Unreadable` if the directory is damaged.
    pub fn open(directory: &Path, settings: DiskSettings) -> Result<Self, StoreError> {
        let settings = settings.bounded();
        let unused = UnusedRanges::default();
        let encryption = RowEncryption::new(settings.cipher.clone());
        let (filtered, rewritten) = (unused.clone(), encryption.clone());
        let filters = move |name: &str| {
            let encryption = (name != RECORDS).then(|| rewritten.clone());
            Some(filtered.filters(name, encryption))
        };
        let database = Database::builder(directory)
            .with_compaction_filter_factories(Arc::new(filters))
            .cache_size(settings.cache_bytes)
            .worker_threads(MERGING_THREADS)
            .max_cached_files(Some(settings.open_files))
            .manual_journal_persist(true)
            .open()
            .map_err(|error| open_error("open its directory", &error))?;
        let records = database
            .keyspace(RECORDS, || {
                KeyspaceCreateOptions::default().manual_journal_persist(true)
            })
            .map_err(|error| open_error("open its records", &error))?;
        let engine = Arc::new(Engine::new(
            settings,
            database,
            records,
            unused,
            encryption,
            directory.to_owned(),
        ));
        engine
            .advance_sequence_number()
            .map_err(|error| io_error("advance its sequence number", &error))?;
        catalog::sweep(&engine)?;
        let background = vec![
            spawn_stoppable("state-scrubber", &engine, scrub::run)?,
            spawn_stoppable("state-reclaimer", &engine, reclaim::run)?,
        ];
        let thread = Arc::clone(&engine);
        let writer = spawn("state-writer", move || writer::run(&thread))?;
        Ok(Self {
            running: Arc::new(Running {
                engine,
                writer: Mutex::new(Some(writer)),
                background,
            }),
        })
    }

    /// Like [`DiskStores::open`], but if the directory is damaged, renames it to `NAME.damaged` (replacing any earlier
    /// copy) and starts empty. Use this only if the node can recover its state from other nodes.
    ///
    /// # Errors
    ///
    /// The errors of `open`, and `Io` if the damaged directory cannot be renamed.
    pub fn open_or_replace(directory: &Path, settings: DiskSettings) -> Result<Self, StoreError> {
        let reason = match std::fs::read_to_string(directory.join(DAMAGE_MARKER)) {
            Ok(reason) => reason.into(),
            Err(_) => match Self::open(directory, settings.clone()) {
                Err(StoreError::Unreadable { reason }) => reason,
                opened => return opened,
            },
        };
        let moved_to = Self::damaged_directory(directory);
        tracing::error!(
            code = "E-store-corrupt", %reason, moved_to = %moved_to.display(),
            "state directory is damaged; moving it aside and rebuilding the replicas"
        );
        let removed = if moved_to.exists() {
            std::fs::remove_dir_all(&moved_to)
        } else {
            Ok(())
        };
        let renamed = removed.and_then(|()| std::fs::rename(directory, &moved_to));
        renamed.map_err(|error| StoreError::Io {
            operation: "move its damaged directory aside",
            reason: error.to_string().into(),
        })?;
        Self::open(directory, settings)
    }

    /// Returns the path to which [`DiskStores::open_or_replace`] moves a damaged directory.
    #[must_use]
    pub fn damaged_directory(directory: &Path) -> PathBuf {
        directory.with_extension("damaged")
    }

    /// Returns counters and sizes for metrics.
    pub fn stats(&self) -> DiskStats {
        let engine = &self.running.engine;
        let counters = &engine.counters;
        DiskStats {
            writes: counters.writes.load(Ordering::Relaxed),
            changes: counters.changes.load(Ordering::Relaxed),
            bytes: counters.bytes.load(Ordering::Relaxed),
            postponed: counters.postponed.load(Ordering::Relaxed),
            unflushed_bytes: engine.unflushed.load(Ordering::Relaxed),
            disk_bytes: engine.disk_bytes(),
        }
    }
}

impl StoreProvider for DiskStores {
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError> {
        let engine = &self.running.engine;
        let mut groups = engine.groups.lock();
        if groups.contains_key(&group) {
            return Err(StoreError::InUse { group });
        }
        let total = Arc::clone(&engine.unflushed);
        let damaged = engine.damaged.clone();
        let opened = match record_of(engine, group)? {
            None => Group::new(group, None, 0, total, damaged),
            Some(record) => {
                let name = record.keyspace_name();
                let base = catalog::open(engine, &name).ok_or_else(|| {
                    damaged.record(group, format!("its files {name} are missing").into())
                })?;
                let stored = base.get(record.index_key());
                let index = record.index(group, stored, &damaged)?;
                Group::new(group, Some((base, record)), index, total, damaged)
            }
        };
        let opened = Arc::new(opened);
        groups.insert(group, Arc::clone(&opened));
        Ok(Box::new(DiskStore::new(Arc::clone(&self.running), opened)))
    }

    fn remove(&self, group: GroupId) -> Result<(), StoreError> {
        let engine = &self.running.engine;
        engine.check()?;
        let mut groups = engine.groups.lock();
        let open = groups.remove(&group);
        let writing = open.as_ref().map(|open| open.writing.lock());
        if let Some(open) = &open {
            open.close();
        }
        if record_of(engine, group)?.is_some() {
            catalog::update(engine, "remove a group", &[(group, None)], || ())?;
        }
        engine.damaged.clear(group);
        drop(writing);
        engine.end_round();
        Ok(())
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        let engine = &self.running.engine;
        engine.check()?;
        let mut groups = engine.groups.lock();
        let Some(record) = record_of(engine, group)? else {
            return Ok(false);
        };
        for closed in [group, group.aside()] {
            if let Some(open) = groups.remove(&closed) {
                let _writing = open.writing.lock();
                open.close();
            }
        }
        let changes = [(group, None), (group.aside(), Some(&record))];
        catalog::update(engine, "set a group aside", &changes, || ())?;
        engine.damaged.clear(group);
        engine.end_round();
        Ok(true)
    }

    fn unflushed_bytes(&self) -> u64 {
        let engine = &self.running.engine;
        match engine.check() {
            Ok(()) => engine.unflushed.load(Ordering::Relaxed),
            // A failed store will never flush, so callers must not wait for it.
            Err(_) => 0,
        }
    }

    fn damage(&self, group: GroupId) -> Option<Arc<str>> {
        self.running.engine.damaged.reason(group)
    }

    fn use_value_files(&self) {
        let engine = &self.running.engine;
        engine.uses_value_files.store(true, Ordering::Relaxed);
    }

    fn start_compaction(&self) {
        let mut compaction = self.running.engine.compaction.lock();
        compaction.requested += 1;
    }

    fn compaction(&self) -> Compaction {
        let engine = &self.running.engine;
        // The journal is a sparse file that holds almost nothing.
        let journal_bytes = engine.database.journal_disk_space().unwrap_or_default();
        let compaction = engine.compaction.lock();
        Compaction {
            is_running: compaction.requested > compaction.finished,
            disk_bytes: engine.disk_bytes().saturating_sub(journal_bytes),
            problem: compaction.problem.clone(),
        }
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        let records = all_records(&self.running.engine)?;
        Ok(records.into_keys().collect())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        for (stop, thread) in self.background.drain(..) {
            drop(stop);
            if thread.join().is_err() {
                tracing::error!("a background thread of the state store panicked");
            }
        }
        writer::stop(&self.engine);
        let writer = self.writer.lock().take();
        if writer.is_some_and(|writer| writer.join().is_err()) {
            tracing::error!("the state store's writer thread panicked");
        }
    }
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, StoreError> {
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(run).map_err(|error| StoreError::Io {
        operation: "start a thread",
        reason: error.to_string().into(),
    })
}

/// Starts a thread that runs until the returned sender is dropped.
fn spawn_stoppable(
    name: &str,
    engine: &Arc<Engine>,
    run: fn(&Engine, &mpsc::Receiver<()>),
) -> Result<(mpsc::Sender<()>, JoinHandle<()>), StoreError> {
    let engine = Arc::clone(engine);
    let (stop, stopped) = mpsc::channel();
    Ok((stop, spawn(name, move || run(&engine, &stopped))?))
}

#[cfg(test)]
mod tests;
