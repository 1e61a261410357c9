//! Implements openraft's state machine on top of a `Machine`.
//!
//! The last applied log id and the membership are committed to the store atomically with the entries' changes, and
//! responses are sent only after that commit. A snapshot is a view of the flushed store, so the log is never purged
//! beyond durable state.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use cluster::store::{KeyPrefix, StateReader, StoreError, StoreView};
use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{OptionalSend, RaftSnapshotBuilder};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use tracing::{Instrument, Span};

use super::applied::Applied;
use super::apply_threads::Lane;
use super::events::EventBoard;
use super::machine::Machine;
use super::memory::Memory;
use super::spool::Spool;
use super::watchdog::GroupWatch;
use crate::errors::MachineError;
use crate::operation::{Operation, OperationKind};
use crate::payloads::Payloads;
use crate::ports::blocking;
use crate::types::{
    AppliedEntry, Config, Entry, EntryData, LeaderId, LogId, NodeInfo, Payload, Reference,
    ReplicaId, StoredMembership, units,
};

/// A handle to a running group.
pub type Raft = openraft::Raft<Config, StateMachine>;
/// A snapshot with its content.
pub type Snapshot = openraft::storage::Snapshot<LeaderId, ReplicaId, NodeInfo, SnapshotData>;
/// openraft's metadata of a snapshot.
pub type SnapshotMeta = openraft::storage::SnapshotMeta<LeaderId, ReplicaId, NodeInfo>;

/// The maximum number of entries whose changes are committed to the store together.
const UNIT_ENTRIES: usize = 64;

/// The content of a snapshot.
pub enum SnapshotData {
    /// A view of the local store, to be sent.
    View(Arc<dyn StoreView>),
    /// A received snapshot in ascending key order, and the span of its installation.
    Received(Spool, Span),
}

/// A state machine with its raft metadata, shared by openraft, snapshots and queries.
pub struct Host {
    machine: Mutex<Box<dyn Machine>>,
    /// The prefix of the keys of the machine's raft metadata.
    prefix: KeyPrefix,
    applied: Mutex<Applied>,
    applied_units: watch::Sender<u64>,
    bytes_since_snapshot: AtomicU64,
    lane: Lane,
    reader: Arc<dyn StateReader>,
    memory: Option<Arc<Memory>>,
    /// The source of external payloads, set when the group is opened.
    payloads: OnceLock<Arc<Payloads>>,
    events: OnceLock<Arc<EventBoard>>,
    watch: OnceLock<Arc<GroupWatch>>,
    failed_write: OnceLock<String>,
}

impl Host {
    /// Wraps an open state machine whose jobs run on `lane`. `memory` limits its unflushed state; the system group
    /// changes little and has no limit.
    pub fn new(
        mut machine: Box<dyn Machine>,
        lane: Lane,
        memory: Option<Arc<Memory>>,
    ) -> Result<Arc<Self>, MachineError> {
        let prefix = machine.prefix();
        let applied = Applied::read(machine.store(), prefix)?;
        let units = applied.units();
        let reader = machine.store().reader();
        Ok(Arc::new(Self {
            reader,
            machine: Mutex::new(machine),
            prefix,
            applied: Mutex::new(applied),
            applied_units: watch::channel(units).0,
            bytes_since_snapshot: AtomicU64::new(0),
            lane,
            memory,
            payloads: OnceLock::new(),
            events: OnceLock::new(),
            watch: OnceLock::new(),
            failed_write: OnceLock::new(),
        }))
    }

    /// Sets the source of external payloads.
    pub(crate) fn set_payloads(&self, payloads: &Arc<Payloads>) {
        // A host belongs to one group, so this is called only once.
        let _ = self.payloads.set(Arc::clone(payloads));
    }

    /// Sets the board on which the machine publishes events.
    pub(crate) fn set_event_board(&self, events: &Arc<EventBoard>) {
        // A machine has only one board.
        let _ = self.events.set(Arc::clone(events));
    }

    /// Sets the watch whose quarantine orders can hold an entry back.
    pub(crate) fn set_watch(&self, watch: &Arc<GroupWatch>) {
        // A machine has only one watch.
        let _ = self.watch.set(Arc::clone(watch));
    }

    /// Returns whether anything on this node subscribes to the shard's events, and so needs commits without delay.
    pub(crate) fn is_watched(&self) -> bool {
        self.events.get().is_some_and(|events| events.is_watched())
    }

    /// Replaces a payload reference with the complete entry.
    async fn inline_payload(&self, entry: Payload, reference: Reference) -> io::Result<Payload> {
        let Payload::Normal(data) = &entry else {
            return Ok(entry);
        };
        let Some((_, stamp)) = Reference::read(&data.0) else {
            return Ok(entry);
        };
        let payloads = self.payloads.get();
        let payloads =
            payloads.ok_or_else(|| io::Error::other("the group has no payload store"))?;
        let nodes = {
            let applied = self.applied();
            let nodes = applied.membership.membership().nodes();
            nodes.map(|(id, _)| id.node()).collect()
        };
        let payload = payloads.obtain(&nodes, reference).await;
        let payload =
            payload.map_err(|reason| stopped("obtain a payload", &MachineError::Broken(reason)))?;
        let data = [stamp, &payload].concat();
        Ok(Payload::Normal(EntryData(Bytes::from(data))))
    }

    /// Runs `work` with the machine on its thread, after all earlier jobs.
    ///
    /// # Errors
    /// Fails if `work` panics.
    pub async fn with<T, F>(self: &Arc<Self>, work: F) -> io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce(&mut dyn Machine) -> T + Send + 'static,
    {
        let host = Arc::clone(self);
        self.lane.run(move || work(host.machine().as_mut())).await
    }

    /// Trims the machine's caches if the node exceeds its memory budget, which an idle group would otherwise never do.
    pub(crate) async fn trim_caches(self: &Arc<Self>) {
        let usage = self.memory.as_ref().map(|memory| memory.statistics());
        if usage.is_some_and(|usage| usage.worker_bytes > usage.worker_bytes_max) {
            // This only fails if the group has stopped, which is reported when the group is used.
            let _ = self.with(|machine| machine.trim_caches()).await;
        }
    }

    /// Subscribes to the number of applied entries.
    pub fn watch_applied(&self) -> watch::Receiver<u64> {
        self.applied_units.subscribe()
    }

    /// Returns the store's error if a write has failed. The node must then stop; the log still has the lost changes.
    pub fn failed_write(&self) -> Option<String> {
        self.failed_write.get().cloned()
    }

    fn record_failure(&self, error: &MachineError) {
        if let MachineError::Store(failed @ StoreError::Poisoned { .. }) = error {
            // The first failure is the cause of the others.
            let _ = self
                .failed_write
                .set(format!("{}: {failed}", failed.code()));
        }
    }

    /// Returns read access to the whole store.
    pub(crate) fn reader(&self) -> &dyn StateReader {
        &*self.reader
    }

    /// Returns the id of the last applied entry.
    pub fn last_applied(&self) -> Option<LogId> {
        self.applied().last
    }

    /// Returns the size of the entries applied since this process's last snapshot.
    pub fn bytes_since_snapshot(&self) -> u64 {
        self.bytes_since_snapshot.load(Ordering::Relaxed)
    }

    fn machine(&self) -> MutexGuard<'_, Box<dyn Machine>> {
        self.machine.lock()
    }

    fn applied(&self) -> MutexGuard<'_, Applied> {
        self.applied.lock()
    }

    /// Applies a batch of entries, commits their changes to the store atomically, and then sends the responses.
    fn apply(&self, batch: Vec<EntryResponder<Config>>) -> Result<(), MachineError> {
        let mut machine = self.machine();
        let mut applied = self.applied().clone();
        let mut responses: Vec<(ApplyResponder<Config>, AppliedEntry)> =
            Vec::with_capacity(batch.len());
        let mut bytes = 0;
        for (entry, responder) in batch {
            let response = apply_entry(machine.as_mut(), &mut applied, entry, &mut bytes)?;
            if let Some(responder) = responder {
                responses.push((responder, AppliedEntry(response)));
            }
        }
        let unit = units(applied.last);
        let store = machine.store();
        // The position is in the same unit as the changes, so a restart replays exactly the entries that the store
        // lacks.
        applied.write(store, self.prefix);
        store.commit(unit)?;
        machine.committed()?;
        drop(machine);
        *self.applied() = applied;
        self.applied_units.send_replace(unit);
        self.bytes_since_snapshot
            .fetch_add(bytes, Ordering::Relaxed);
        for (responder, response) in responses {
            responder.send(response);
        }
        Ok(())
    }

    /// Returns the durable state as a snapshot, or `None` if nothing is durable yet. May block.
    fn snapshot(&self) -> Result<Option<Snapshot>, MachineError> {
        let bytes = self.bytes_since_snapshot.load(Ordering::Relaxed);
        // Raft truncates the log up to a snapshot, so its position must come from the durable view and not from memory.
        let view = self.reader.view()?;
        let applied = Applied::read(&*view, self.prefix)?;
        if applied.last.is_none() {
            return Ok(None);
        }
        self.bytes_since_snapshot
            .fetch_sub(bytes, Ordering::Relaxed);
        Ok(Some(Snapshot {
            meta: SnapshotMeta {
                last_log_id: applied.last,
                last_membership: applied.membership,
            },
            snapshot: SnapshotData::View(Arc::from(view)),
        }))
    }

    fn install(&self, meta: &SnapshotMeta, received: &Spool) -> Result<(), MachineError> {
        let mut machine = self.machine();
        let unit = units(meta.last_log_id);
        machine.install(unit, &mut received.pairs())?;
        let installed = Applied::read(machine.store(), self.prefix)?;
        // Raft continues after the position in `meta`. If the state had another, entries would be skipped or repeated.
        if installed.last != meta.last_log_id {
            return Err(MachineError::Broken(format!(
                "a snapshot up to {:?} contains the state of {:?}",
                meta.last_log_id, installed.last
            )));
        }
        drop(machine);
        *self.applied() = installed;
        self.applied_units.send_replace(unit);
        Ok(())
    }
}

fn apply_entry(
    machine: &mut dyn Machine,
    applied: &mut Applied,
    entry: Entry,
    bytes: &mut u64,
) -> Result<Vec<u8>, MachineError> {
    applied.last = Some(entry.log_id);
    match entry.payload {
        Payload::Blank => Ok(Vec::new()),
        Payload::Normal(data) => {
            *bytes += data.0.len() as u64;
            machine.apply(applied, &data.0)
        }
        Payload::Membership(membership) => {
            applied.membership = StoredMembership::new(Some(entry.log_id), membership);
            Ok(Vec::new())
        }
    }
}

/// openraft's handle on a `Host`.
#[derive(Clone)]
pub struct StateMachine(pub Arc<Host>);

impl StateMachine {
    /// Takes a snapshot of the durable state. It runs on a blocking thread, so that apply never waits for it.
    async fn snapshot(&self) -> io::Result<Option<Snapshot>> {
        let host = Arc::clone(&self.0);
        let taken = blocking::run(move || host.snapshot()).await?;
        let taken = taken.map_err(|error| stopped("take a snapshot", &error))?;
        if taken.is_some() {
            return Ok(taken);
        }
        // Nothing is durable yet, so flush and try again.
        self.run("flush for a snapshot", |host| {
            Ok(host.machine().store().flush()?)
        })
        .await?;
        let host = Arc::clone(&self.0);
        let taken = blocking::run(move || host.snapshot()).await?;
        taken.map_err(|error| stopped("take a snapshot", &error))
    }

    async fn apply_unit(&self, batch: Vec<EntryResponder<Config>>) -> io::Result<()> {
        if batch.is_empty() {
            return Ok(());
        }
        if let Some(memory) = &self.0.memory {
            memory.wait_for_disk().await;
        }
        self.run("apply", move |host| host.apply(batch)).await
    }

    async fn run<T, F>(&self, what: &'static str, work: F) -> io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce(&Host) -> Result<T, MachineError> + Send + 'static,
    {
        let host = Arc::clone(&self.0);
        let done = self.0.lane.run(move || work(&host)).await?;
        done.map_err(|error| {
            self.0.record_failure(&error);
            stopped(what, &error)
        })
    }
}

fn stopped(what: &'static str, error: &MachineError) -> io::Error {
    tracing::error!(%error, what, "the state machine failed; the group stops on this node");
    io::Error::other(error.to_string())
}

impl RaftStateMachine<Config> for StateMachine {
    type SnapshotData = SnapshotData;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        let applied = self.0.applied();
        Ok((applied.last, applied.membership.clone()))
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Config>>> + Unpin + OptionalSend,
    {
        let mut units = entries.ready_chunks(UNIT_ENTRIES);
        while let Some(unit) = units.next().await {
            let mut batch = Vec::with_capacity(unit.len());
            let quarantine = self.0.watch.get().map(|watch| &watch.quarantine);
            if let Some(quarantine) = quarantine {
                quarantine.follow_peers();
            }
            for one in unit {
                let (mut entry, responder) = one?;
                let position = entry.log_id.index() + 1;
                if let Some(quarantine) = quarantine.filter(|orders| orders.holds(position)) {
                    self.apply_unit(std::mem::take(&mut batch)).await?;
                    quarantine.await_decision(position).await;
                }
                let Some(reference) = Reference::of_entry(&entry) else {
                    batch.push((entry, responder));
                    continue;
                };
                // Apply an entry with an external payload alone, so that only one payload is in memory. Apply earlier
                // entries first, because they may change the members from which the payload can be fetched.
                self.apply_unit(std::mem::take(&mut batch)).await?;
                entry.payload = self.0.inline_payload(entry.payload, reference).await?;
                self.apply_unit(vec![(entry, responder)]).await?;
            }
            self.apply_unit(batch).await?;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotData,
    ) -> io::Result<()> {
        let SnapshotData::Received(received, span) = snapshot else {
            return Err(io::Error::other(
                "only a received snapshot can be installed",
            ));
        };
        let meta = meta.clone();
        self.run("install a snapshot", move |host| {
            host.install(&meta, &received)
        })
        .instrument(span)
        .await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        self.snapshot().await
    }
}

impl RaftSnapshotBuilder<Config> for StateMachine {
    type SnapshotData = SnapshotData;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let operation =
            Operation::start(OperationKind::SnapshotBuild).with_group(self.0.lane.group());
        let built = self.snapshot().instrument(operation.span()).await;
        let empty = || io::Error::other("nothing has been applied yet");
        let built = built.and_then(|snapshot| snapshot.ok_or_else(empty));
        operation.finish(&built);
        built
    }
}

#[cfg(test)]
mod tests;
