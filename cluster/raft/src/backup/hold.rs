//! Retains the data of local replicas while a backup reads it.
//!
//! A "hold" is a view of a shard's store plus the later log entries up to the backup's marker entry (the "cut"). It
//! does not block writes, and expires if the coordinating node stops using it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::shard::group::stored_shards;
use cluster::store::{GroupId, StoreView};
use cluster::{Command, Entry, query};
use parking_lot::Mutex;
use tokio::time::Instant;
use transport::ShardId;

use super::section::Section;
use super::unfinished::{RETENTION, UnfinishedBackups};
use crate::group::Group;
use crate::log::{self, Log, decode_entry};
use crate::payloads::PayloadStore;
use crate::ports::blocking;
use crate::routing::Router;
use crate::types::{HoldRequest, HoldStep, Payload, Reference, SYSTEM, group_of, units};

/// The interval between checks for expired holds.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// The time allowed for a replica to apply the committed entry that marks a backup.
const TAIL_TIMEOUT: Duration = Duration::from_secs(10);
const READ_BYTES: u64 = 4 << 20;

/// An error from retaining or reading a replica's data for a backup.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HoldError(String);

impl HoldError {
    pub(crate) fn new(reason: impl std::fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

/// The replica data that this node retains for backups, by backup number.
pub(crate) struct Holds {
    router: Arc<Router>,
    log: Log,
    payloads: Arc<PayloadStore>,
    held: Mutex<BTreeMap<u64, Held>>,
    /// The backups that this node coordinates.
    pub(super) unfinished: UnfinishedBackups,
}

struct Held {
    used: Instant,
    sections: BTreeMap<GroupId, Arc<Mutex<Section>>>,
}

impl Holds {
    pub(crate) fn new(router: Arc<Router>, log: Log, payloads: Arc<PayloadStore>) -> Arc<Self> {
        Arc::new(Self {
            router,
            log,
            payloads,
            held: Mutex::default(),
            unfinished: UnfinishedBackups::default(),
        })
    }

    /// Returns whether any backup is reading from this node.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.held.lock().is_empty()
    }

    /// Retains a section until it is released or its backup expires.
    fn insert(self: &Arc<Self>, backup: u64, group: GroupId, section: Section) {
        let mut held = self.held.lock();
        let is_first = !held.contains_key(&backup);
        let kept = held.entry(backup).or_insert_with(|| Held {
            used: Instant::now(),
            sections: BTreeMap::new(),
        });
        kept.used = Instant::now();
        kept.sections.insert(group, Arc::new(Mutex::new(section)));
        drop(held);
        if is_first {
            let holds = Arc::downgrade(self);
            drop(tokio::spawn(async move {
                while holds.upgrade().is_some_and(|holds| holds.sweep(backup)) {
                    tokio::time::sleep(SWEEP_INTERVAL).await;
                }
            }));
        }
    }

    fn section(&self, backup: u64, group: GroupId) -> Result<Arc<Mutex<Section>>, HoldError> {
        self.renew(backup)?;
        let held = self.held.lock();
        let section = held.get(&backup).and_then(|held| held.sections.get(&group));
        section.cloned().ok_or_else(not_held)
    }

    fn renew(&self, backup: u64) -> Result<(), HoldError> {
        let mut held = self.held.lock();
        held.get_mut(&backup).ok_or_else(not_held)?.used = Instant::now();
        Ok(())
    }

    fn release(&self, backup: u64) {
        self.held.lock().remove(&backup);
    }

    /// Releases the backup if it has expired. Returns whether it is still held.
    fn sweep(&self, backup: u64) -> bool {
        let mut held = self.held.lock();
        if held
            .get(&backup)
            .is_some_and(|held| held.used.elapsed() > RETENTION)
        {
            tracing::warn!(backup, "backup expired because it was no longer being read");
            held.remove(&backup);
        }
        held.contains_key(&backup)
    }
}

pub(super) fn split_meanwhile() -> HoldError {
    HoldError::new("a group split while the backup was starting")
}

fn not_held() -> HoldError {
    HoldError::new("the node no longer holds data for this backup")
}

impl Holds {
    /// Handles a request from the node that coordinates a backup. `HoldStep::Read` returns data, and
    /// `HoldStep::View` the end of the view's range of shards.
    pub(crate) async fn handle(self: &Arc<Self>, request: HoldRequest) -> Result<Bytes, HoldError> {
        let backup = request.backup;
        match request.step {
            HoldStep::View(shard) => {
                let end = self.hold(backup, shard).await?;
                return Ok(Bytes::copy_from_slice(&end.to_be_bytes()));
            }
            HoldStep::Tail(shard) => self.hold_tail(backup, shard).await?,
            HoldStep::Read { group, offset } => {
                return self.read(backup, GroupId(group), offset).await;
            }
            HoldStep::Renew => self.renew(backup)?,
            HoldStep::Release => self.release(backup),
        }
        Ok(Bytes::new())
    }

    /// Returns whether a local replica has ever applied a backup marker, which proves that all members support them.
    pub(crate) fn has_applied_cut(&self) -> Result<bool, HoldError> {
        for reader in self.router.locals().iter().flat_map(|it| it.readers()) {
            if query::last_cut(&*reader).map_err(HoldError::new)? > 0 {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Retains a view of the local replica of the group at `shard`, which must not have applied the backup's marker
    /// yet. Returns the end of its range.
    async fn hold(self: &Arc<Self>, backup: u64, shard: ShardId) -> Result<u32, HoldError> {
        // The read waits until the replica is up to date, so that the backup contains no data that was erased earlier.
        let read = self.router.read(shard, true).await;
        read.map_err(HoldError::new)?;
        let local = self.router.open.group(shard);
        let local = local.ok_or_else(|| HoldError::new("this node has no replica of the shard"))?;
        let view = view(&local.group).await?;
        let layout = local.extent.layout();
        let cut = query::last_cut(&layout.prefix(shard).within(&*view)).map_err(HoldError::new)?;
        let shards = stored_shards(&*view, layout, shard).map_err(HoldError::new)?;
        if cut >= backup {
            return Err(HoldError::new("a newer backup has started"));
        }
        let group = group_of(shard);
        self.insert(
            backup,
            group,
            Section::new(group.0, local.incarnation, view),
        );
        Ok(shards.end)
    }

    /// Waits until the backup's marker is applied locally, then retains the entries between the view and the marker.
    async fn hold_tail(&self, backup: u64, shard: ShardId) -> Result<(), HoldError> {
        let section = self.section(backup, group_of(shard))?;
        let local = self.router.open.group(shard);
        let local = local
            .ok_or_else(|| HoldError::new("this node no longer has a replica of the shard"))?;
        let mut applied = local.group.host().watch_applied();
        let reader = local.reader(shard);
        let made = applied.wait_for(|_| query::last_cut(&*reader).is_ok_and(|cut| cut >= backup));
        let late = |_| {
            HoldError::new(format!(
                "timed out waiting for shard {shard} to apply the cut"
            ))
        };
        let made = tokio::time::timeout(TAIL_TIMEOUT, made).await;
        made.map_err(late)?.map_err(HoldError::new)?;
        let end = units(local.group.host().last_applied());
        let log = self.log.clone();
        let payloads = Arc::clone(&self.payloads);
        let read = blocking::run(move || {
            let mut section = section.lock();
            let begin = section.view().index();
            let range = (group_of(shard), begin, end);
            section.entries = tail((&log, &payloads), range, backup)?;
            Ok(())
        });
        read.await.map_err(HoldError::new)?
    }

    /// Waits until the system state has reached `version`, then holds a view of it.
    ///
    /// # Errors
    /// Fails on a timeout or if the state cannot be read.
    pub(crate) async fn hold_system(
        self: &Arc<Self>,
        backup: u64,
        version: u64,
    ) -> Result<(), HoldError> {
        let mut states = self.router.states.clone();
        let late = |_| HoldError::new("timed out waiting for this node's system state to catch up");
        let known = states.wait_for(|state| state.version >= version);
        let known = tokio::time::timeout(TAIL_TIMEOUT, known).await;
        drop(known.map_err(late)?.map_err(HoldError::new)?);
        let system = self.router.system();
        let system =
            system.ok_or_else(|| HoldError::new("the system group is not running on this node"))?;
        let view = view(&system.group).await?;
        self.insert(
            backup,
            SYSTEM,
            Section::new(SYSTEM.0, system.incarnation, view),
        );
        Ok(())
    }

    async fn read(&self, backup: u64, group: GroupId, offset: u64) -> Result<Bytes, HoldError> {
        let section = self.section(backup, group)?;
        let read = blocking::run(move || {
            let mut section = section.lock();
            section.read(offset).map_err(HoldError::new)
        });
        read.await.map_err(HoldError::new)?
    }
}

/// Flushes a replica's state, because a view contains only what is durable, and returns a view of it.
async fn view(group: &Group) -> Result<Arc<dyn StoreView>, HoldError> {
    let flushed = group.host().with(|machine| {
        let store = machine.store();
        store.flush().map(|()| store.reader())
    });
    let reader = flushed.await.map_err(HoldError::new)?;
    let reader = reader.map_err(HoldError::new)?;
    // Taking a view may block on the disk.
    let taken = blocking::run(move || reader.view()).await;
    let taken = taken.map_err(HoldError::new)?.map_err(HoldError::new)?;
    Ok(Arc::from(taken))
}

/// Reads the commands from log index `begin` through the backup marker `cut`, each with its index plus one. Blocks.
fn tail(
    (log, payloads): (&Log, &PayloadStore),
    (group, begin, end): (GroupId, u64, u64),
    cut: u64,
) -> Result<Vec<(u64, Bytes)>, HoldError> {
    let number = log::GroupId(u64::from(group.0));
    let mut tail = Vec::new();
    // `begin` counts applied entries, so it is also the index of the first unapplied one.
    let mut next = begin;
    while next < end {
        let read = log.read(number, next, end, READ_BYTES);
        let read = read.map_err(HoldError::new)?;
        if read.first().map(|(index, _)| *index) != Some(next) {
            return Err(HoldError::new(
                "the log was compacted while the backup was starting",
            ));
        }
        for (index, bytes) in read {
            next = index + 1;
            let entry = decode_entry(index, &bytes).map_err(HoldError::new)?;
            let Payload::Normal(data) = entry.payload else {
                continue;
            };
            let data = inline_payload(payloads, data.0)?;
            let is_last = contains_cut(&data, cut)?;
            tail.push((next, data));
            if is_last {
                return Ok(tail);
            }
        }
    }
    Err(HoldError::new("the log does not contain the cut"))
}

/// Returns an entry with its external payload inlined. The payload of an applied entry is always stored locally.
fn inline_payload(payloads: &PayloadStore, data: Bytes) -> Result<Bytes, HoldError> {
    let Some((reference, stamp)) = Reference::read(&data) else {
        return Ok(data);
    };
    let payload = payloads.get(reference).map_err(HoldError::new)?;
    let payload =
        payload.ok_or_else(|| HoldError::new("a payload that the log refers to is missing"))?;
    Ok(Bytes::from([stamp, &payload].concat()))
}

/// Returns whether `entry` contains the marker of backup number `cut` or of a later backup. Fails at a split,
/// after which the upper shards would make their cut in another log.
fn contains_cut(entry: &[u8], cut: u64) -> Result<bool, HoldError> {
    let entry = Entry::decode(entry).map_err(HoldError::new)?;
    #[cfg(debug_assertions)]
    let entry = {
        let mut entry = entry;
        let is_hidden = cluster::shard::Mutant::BackupSpansSplit.is_seeded();
        entry
            .commands
            .retain(|it| !(is_hidden && matches!(it, Command::Split(_))));
        entry
    };
    if entry
        .commands
        .iter()
        .any(|it| matches!(it, Command::Split(_)))
    {
        return Err(split_meanwhile());
    }
    let contains_cut =
        |command: &Command| matches!(command, Command::Cut(number) if *number >= cut);
    Ok(entry.commands.iter().any(contains_cut))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::PayloadLimits;
    use crate::ports::disk::MemoryDisk;

    #[tokio::test]
    async fn external_payloads_are_inlined() {
        let disk = Arc::new(MemoryDisk::new(1 << 20));
        let store =
            PayloadStore::open(disk, 0, PayloadLimits::default(), Default::default()).unwrap();
        let commands = vec![7; 10_000];
        let reference = Reference::of(&commands);
        let entry = reference.entry(b"stamp");
        assert!(
            inline_payload(&store, entry.clone()).is_err(),
            "the payload is not stored yet"
        );
        store.put(reference, &commands).unwrap();
        let found = inline_payload(&store, entry).unwrap();
        assert_eq!(found, [b"stamp".as_slice(), &commands].concat());
        let small = Bytes::from_static(b"\x03small");
        assert_eq!(inline_payload(&store, small.clone()).unwrap(), small);
    }
}
