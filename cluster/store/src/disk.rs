//! The on-disk state stores of a node: one fjall (LSM tree) database with one keyspace per raft group.
//!
//! Each commit stores a unit: an atomic batch of changes with its raft log index. Commits go to memory and never wait.
//! One writer thread persists a group's pending units and their last index as one table file, without a journal. After
//! a restart the store holds the state as of some earlier commit, and raft replays the rest from its log.

mod checksums;
mod damage;
mod engine;
mod group;
mod key;
mod read;
mod reader;
mod record;
mod replace;
mod scrub;
mod store;
mod view;
mod writer;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, mpsc};
use std::thread::JoinHandle;

use cluster::store::{GroupId, StateStore, StoreError, StoreProvider};
use fjall::{Database, Keyspace, KeyspaceCreateOptions, PersistMode};

use crate::limits::{DiskSettings, MERGING_THREADS};
use damage::{io_error, open_error};
use engine::{Engine, lock};
use group::Group;
use record::{RECORDS, Record, STARTED, index_of, keyspace_name, record_group, record_key};
use store::DiskStore;

/// The marker file that is written when a merge fails on a damaged table.
const DAMAGE_MARKER: &str = "damaged";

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

/// The storage engine and the handles of its writer and scrubber threads.
struct Running {
    engine: Arc<Engine>,
    writer: Mutex<Option<JoinHandle<()>>>,
    /// The thread that verifies file checksums, and a sender that stops the thread when dropped.
    scrubber: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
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
        let database = Database::builder(directory)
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
            directory.join(DAMAGE_MARKER),
        ));
        engine
            .advance_sequence_number()
            .map_err(|error| io_error("advance its sequence number", &error))?;
        sweep(&engine)?;
        let thread = Arc::clone(&engine);
        let (stop, stopped) = mpsc::channel();
        let scrubber = spawn("state-scrubber", move || scrub::run(&thread, &stopped))?;
        let thread = Arc::clone(&engine);
        let writer = spawn("state-writer", move || writer::run(&thread))?;
        Ok(Self {
            running: Arc::new(Running {
                engine,
                writer: Mutex::new(Some(writer)),
                scrubber: Some((stop, scrubber)),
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
        let removed = match moved_to.exists() {
            true => std::fs::remove_dir_all(&moved_to),
            false => Ok(()),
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
            disk_bytes: engine.database.disk_space().unwrap_or_default(),
        }
    }
}

impl StoreProvider for DiskStores {
    fn open(&self, group: GroupId) -> Result<Box<dyn StateStore>, StoreError> {
        let engine = &self.running.engine;
        let mut groups = lock(&engine.groups);
        if groups.contains_key(&group) {
            return Err(StoreError::InUse { group });
        }
        let total = Arc::clone(&engine.unflushed);
        let aside = record_of(engine, group.aside())?.map_or(0, |record| record.generation);
        let damaged = engine.damaged.clone();
        let opened = match record_of(engine, group)? {
            None => Group::new(group, None, 0, aside, total, damaged),
            Some(record) => {
                let base = existing(engine, group, record)?;
                let index = index_of(group, &base, &damaged)?;
                Group::new(
                    group,
                    Some((base, record.generation)),
                    index,
                    aside,
                    total,
                    damaged,
                )
            }
        };
        let opened = Arc::new(opened);
        groups.insert(group, Arc::clone(&opened));
        Ok(Box::new(DiskStore::new(Arc::clone(&self.running), opened)))
    }

    fn remove(&self, group: GroupId) -> Result<(), StoreError> {
        let engine = &self.running.engine;
        engine.check()?;
        let mut groups = lock(&engine.groups);
        let open = groups.remove(&group);
        let writing = open.as_ref().map(|open| lock(&open.writing));
        if let Some(open) = &open {
            open.close();
        }
        let record = record_of(engine, group)?;
        if let Some(record) = record {
            let mut batch = engine
                .database
                .batch()
                .durability(Some(PersistMode::SyncAll));
            batch.remove(&engine.records, record_key(group));
            batch
                .commit()
                .map_err(|error| engine.poison("remove a group", &error))?;
            discard(engine, group, record)?;
        }
        engine.damaged.clear(group);
        drop(writing);
        engine.end_round();
        Ok(())
    }

    fn set_aside(&self, group: GroupId) -> Result<bool, StoreError> {
        let engine = &self.running.engine;
        engine.check()?;
        let mut groups = lock(&engine.groups);
        let Some(record) = record_of(engine, group)? else {
            return Ok(false);
        };
        for closed in [group, group.aside()] {
            if let Some(open) = groups.remove(&closed) {
                let _writing = lock(&open.writing);
                open.close();
            }
        }
        let before = record_of(engine, group.aside())?;
        let mut batch = engine
            .database
            .batch()
            .durability(Some(PersistMode::SyncAll));
        batch.remove(&engine.records, record_key(group));
        batch.insert(&engine.records, record_key(group.aside()), record.encode());
        batch
            .commit()
            .map_err(|error| engine.poison("set a group aside", &error))?;
        engine.damaged.clear(group);
        if let Some(before) = before {
            discard(engine, group, before)?;
        }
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

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        let records = all_records(&self.running.engine)?;
        Ok(records.into_iter().map(|(group, _)| group).collect())
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if let Some((stop, scrubber)) = self.scrubber.take() {
            drop(stop);
            if scrubber.join().is_err() {
                tracing::error!("the state store's scrubber thread panicked");
            }
        }
        writer::stop(&self.engine);
        let writer = lock(&self.writer).take();
        if writer.is_some_and(|writer| writer.join().is_err()) {
            tracing::error!("the state store's writer thread panicked");
        }
    }
}

/// Removes keyspaces that no group uses. A crash can leave them behind while a group is created, replaced or removed.
fn sweep(engine: &Engine) -> Result<(), StoreError> {
    let named: BTreeSet<String> = all_records(engine)?
        .into_iter()
        .map(|(group, record)| keyspace_name(group, record.generation))
        .chain([RECORDS.to_owned()])
        .collect();
    for name in engine.database.list_keyspace_names() {
        if !named.contains(&*name) {
            let keyspace = engine
                .keyspace(&name)
                .map_err(|error| io_error("open files left by a crash", &error))?;
            replace::discard(engine, keyspace);
        }
    }
    Ok(())
}

fn all_records(engine: &Engine) -> Result<Vec<(GroupId, Record)>, StoreError> {
    let mut records = Vec::new();
    for entry in engine.records.iter() {
        let (key, value) = entry
            .into_inner()
            .map_err(|error| open_error("read its records", &error))?;
        if &*key == STARTED {
            continue;
        }
        let group = record_group(&key).ok_or_else(|| StoreError::Io {
            operation: "read its records",
            reason: format!("a record has a key of {} bytes", key.len()).into(),
        })?;
        records.push((group, Record::decode(group, &value)?));
    }
    Ok(records)
}

fn record_of(engine: &Engine, group: GroupId) -> Result<Option<Record>, StoreError> {
    let bytes = engine
        .records
        .get(record_key(group))
        .map_err(|error| io_error("read a group's record", &error))?;
    bytes.map(|bytes| Record::decode(group, &bytes)).transpose()
}

/// Removes the group's keyspace with the generation in `record`, if it still exists.
fn discard(engine: &Engine, group: GroupId, record: Record) -> Result<(), StoreError> {
    let name = keyspace_name(group, record.generation);
    if engine.database.keyspace_exists(&name) {
        replace::discard(engine, existing(engine, group, record)?);
    }
    Ok(())
}

fn spawn(name: &str, run: impl FnOnce() + Send + 'static) -> Result<JoinHandle<()>, StoreError> {
    let thread = std::thread::Builder::new().name(name.to_owned());
    thread.spawn(run).map_err(|error| StoreError::Io {
        operation: "start a thread",
        reason: error.to_string().into(),
    })
}

/// Opens the group's keyspace with the generation in `record`. Marks the group as damaged if the keyspace is missing.
fn existing(engine: &Engine, group: GroupId, record: Record) -> Result<Keyspace, StoreError> {
    let name = keyspace_name(group, record.generation);
    if !engine.database.keyspace_exists(&name) {
        let reason = format!("its files {name} are missing");
        return Err(engine.damaged.record(group, reason.into()));
    }
    engine
        .keyspace(&name)
        .map_err(|error| io_error("open a group's files", &error))
}

#[cfg(test)]
mod tests;
