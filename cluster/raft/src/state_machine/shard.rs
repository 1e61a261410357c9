//! Runs a range of shards as a group's state machine.
//!
//! On the leader, the side effects ("actions") of entries go to the driver in `leadership`, in log order and after the
//! store has committed. A new leader derives the unfinished ones from the state. An undecodable entry stops the group.

use std::sync::Arc;

use cluster::engine::Engine;
use cluster::store::{KeyPrefix, Pair, SharedStore, StateReader, StateStore, StoreError};
use cluster::{Action, Command, Entry, Outcome, ProgramId, Shard, ShardGroup, ShardIdentity};
use tokio::sync::mpsc;
use transport::Address;
use transport::ShardId;

use super::agreement::AgreementStatus;
use super::applied::Applied;
use super::apply_threads::ApplyThreads;
use super::events::{EventBoard, ShardEvent};
use super::extent::Extent;
use super::load::Load;
use super::machine::{Cost, Machine};
use super::memory::{Memory, Share};
use super::span_backlog::{LedBatch, SpanBacklog};
use super::splits::Splits;
use super::watchdog::GroupWatch;
use crate::clock::ShardTime;
use crate::errors::MachineError;
use crate::latencies::Latencies;
use crate::ports::Clock;

/// The approximate encoded size of an outcome.
const OUTCOME_BYTES: usize = 32;

/// An entry that took this long is flushed before anything depends on it. After a restart, the replica then cannot vote
/// to quarantine a turn that it has run.
const SLOW_ENTRY_NANOS: u64 = 2_000_000_000;

/// Actions by shard. Those of one shard are in order.
pub type ShardActions = Vec<(ShardId, Vec<Action>)>;

/// An event for the driver, which performs a group's side effects on its leader. Events arrive in log order.
#[derive(Debug)]
pub enum DriverEvent {
    /// This node has become the leader. Contains every shard with its pending actions.
    BecameLeader(ShardActions),
    /// The side effects of a batch of entries that the store has committed.
    Actions {
        /// The actions.
        actions: ShardActions,
        /// The time before the batch's first entry was applied, in Unix nanoseconds.
        start_unix_nanos: u64,
        /// The time after its last entry was applied.
        end_unix_nanos: u64,
    },
    /// The shards from this one on have left the group.
    Split(ShardId),
    /// This node is no longer the leader.
    LostLeadership,
}

/// The dependencies of a group's state machine.
#[derive(Clone)]
pub struct MachineParts {
    /// The group's range, as the rest of the node sees it.
    pub extent: Arc<Extent>,
    /// The group's splits.
    pub splits: Arc<Splits>,
    /// The load counters.
    pub load: Arc<Load>,
    /// The latency histograms.
    pub latencies: Latencies,
    /// The engine that runs worker code.
    pub engine: Arc<dyn Engine>,
    /// The threads for parallel entries.
    pub threads: Arc<dyn ApplyThreads>,
    /// Whether to check the invariants after every entry.
    pub validate_state: bool,
    /// The channel to the driver, which performs the group's side effects.
    pub driver_events: mpsc::UnboundedSender<DriverEvent>,
    /// The publisher of the group's events to local subscribers.
    pub events: Arc<EventBoard>,
    /// The spans of programs that have not been exported.
    pub span_backlog: Arc<SpanBacklog>,
    /// The clock for spans and costs.
    pub clock: Arc<dyn Clock>,
    /// The shard time, which follows the applied timestamps.
    pub time: Arc<ShardTime>,
    /// Whether this replica's state hash matches those of the other replicas.
    pub agreement_status: Arc<AgreementStatus>,
    /// The node's memory budget.
    pub memory: Arc<Memory>,
    /// The record of what the machine is running.
    pub watch: Arc<GroupWatch>,
}

/// A group of shards, with the actions that it has not published yet.
pub struct ShardMachine {
    group: ShardGroup,
    /// The identity of the group's first shard.
    identity: ShardIdentity,
    parts: MachineParts,
    share: Share,
    leading: bool,
    /// Whether side effects are being performed, which requires that this node leads and the group has not halted.
    driving: bool,
    pending_actions: ShardActions,
    start_unix_nanos: u64,
    /// Whether the uncommitted entries include a slow one or a quarantined turn.
    must_flush: bool,
}

impl ShardMachine {
    /// Opens the group in `store`, whose first shard is `identity`. May block.
    ///
    /// # Errors
    /// Fails if the store cannot be read or contains another shard.
    pub fn open(
        identity: ShardIdentity,
        store: Box<dyn StateStore>,
        parts: MachineParts,
    ) -> Result<Self, MachineError> {
        let mut machine = Self {
            group: open_group(identity, SharedStore::new(store), &parts)?,
            identity,
            share: parts.memory.share(),
            parts,
            leading: false,
            driving: false,
            pending_actions: Vec::new(),
            start_unix_nanos: 0,
            must_flush: false,
        };
        machine.publish_range()?;
        Ok(machine)
    }

    /// Returns a reader of the whole group's store.
    pub fn reader(&mut self) -> Arc<dyn StateReader> {
        self.store().reader()
    }

    /// Publishes the group's range, and removes the shards beyond it from the store.
    fn publish_range(&mut self) -> Result<(), MachineError> {
        let (parts, end) = (&self.parts, self.group.shards().end);
        let has_shrunk = end < parts.extent.shards().end;
        parts.extent.set_end(end);
        if has_shrunk {
            self.notify_driver(DriverEvent::Split(ShardId(end)));
            parts.events.close_subscriptions();
        }
        parts.splits.hand_over(self.group.store_mut())?;
        parts.extent.set_handed_over();
        if has_shrunk {
            parts.splits.notify();
        }
        Ok(())
    }

    /// Updates `AgreementStatus` if the entry hashed the state, logged the majority's hash, or began an incarnation.
    fn update_agreement(
        &mut self,
        index: u64,
        entry: &Entry,
        outcomes: &[Outcome],
    ) -> Result<(), MachineError> {
        let (status, prefix) = (&self.parts.agreement_status, self.prefix());
        let group = &mut self.group;
        for (command, outcome) in entry.commands.iter().zip(outcomes) {
            match (command, outcome) {
                (Command::Checkpoint, Outcome::Checkpoint(hash)) => {
                    let (key, record) = status.record_hash(index, *hash);
                    group.store_mut().put(&prefix.key(key), record);
                }
                (Command::Agreed(verdict), Outcome::Done) => {
                    status.apply_verdict(verdict, group.agreement())?;
                }
                (Command::BeginIncarnation(_), Outcome::Done) => {
                    status.begin_incarnation(group.agreement(), group.awaits_incarnation());
                }
                _ => {}
            }
        }
        status.record_entry(index, &entry.commands);
        Ok(())
    }

    /// Moves the spans of an entry from its actions to the backlog, and forgets those that it reports as exported.
    fn update_span_backlog<'a>(
        &mut self,
        (unit, position): (u64, &Applied),
        entry: &Entry,
        actions: impl Iterator<Item = &'a mut Vec<Action>>,
    ) {
        let mut batches = Vec::new();
        for actions in actions {
            for action in actions.extract_if(.., |action| matches!(action, Action::Spans(_))) {
                if let Action::Spans(batch) = action {
                    let leader = position.leader();
                    batches.push(LedBatch { batch, leader });
                }
            }
        }
        let (backlog, prefix) = (&self.parts.span_backlog, self.prefix());
        // A replica of an earlier release would never delete the records in a snapshot.
        let is_stored = self.group.each().all(|it| it.semantics().stores_spans());
        let store = &mut self.group.store_mut().at(prefix);
        if !batches.is_empty() {
            backlog.add(unit, batches, is_stored.then_some(store));
        }
        for command in &entry.commands {
            match command {
                Command::SpansExported(unit) => backlog.mark_exported(*unit, store),
                Command::SetTracing(false) => {
                    if !backlog.is_empty() {
                        tracing::warn!(group = %self.identity.shard, "spans are discarded, because the leader does not export them; give all nodes the same tracing settings");
                    }
                    backlog.mark_exported(unit, store);
                }
                _ => {}
            }
        }
    }

    /// Evicts instances from the largest caches until the group is within its share of the node's budget.
    fn enforce_budget(&mut self) {
        let group = &mut self.group;
        let usage = |group: &ShardGroup| group.each().map(Shard::cache_bytes).sum();
        if usage(group) > self.share.worker_bytes_max() {
            let bytes_max = (self.share).shard_bytes_max(group.each().map(Shard::cache_bytes));
            let now_ms = self.parts.time.now_ms();
            for shard in group.each_mut() {
                shard.set_cache_budget(bytes_max);
                shard.trim_cache(now_ms);
            }
        }
        self.share.set_usage(usage(group));
    }

    /// Publishes the pending actions to the subscribers and the driver.
    fn publish_actions(&mut self) {
        if self.pending_actions.is_empty() {
            return;
        }
        let actions = std::mem::take(&mut self.pending_actions);
        if self.parts.events.is_watched() {
            let all = actions.iter().flat_map(|(_, actions)| actions);
            for event in all.filter_map(ShardEvent::of) {
                self.parts.events.publish(event);
            }
        }
        if self.driving {
            self.notify_driver(DriverEvent::Actions {
                actions,
                start_unix_nanos: self.start_unix_nanos,
                end_unix_nanos: self.parts.clock.unix_nanos(),
            });
        }
    }

    /// Starts or stops performing side effects, depending on the leadership and on whether the group accepts work.
    fn drive(&mut self) -> Result<(), MachineError> {
        let group = &self.group;
        let wanted = self.leading && !group.agreement().is_stopped() && !group.awaits_incarnation();
        if wanted == self.driving {
            return Ok(());
        }
        self.driving = wanted;
        if wanted {
            // An earlier leader may have performed some of these. Receivers deduplicate them by number or key.
            let pending = |shard: &Shard| Ok((shard.identity().shard, shard.rebuild_actions()?));
            let pending: Result<_, cluster::ShardError> = group.each().map(pending).collect();
            let pending = pending.map_err(MachineError::broken)?;
            self.notify_driver(DriverEvent::BecameLeader(pending));
        } else {
            self.notify_driver(DriverEvent::LostLeadership);
        }
        Ok(())
    }

    fn notify_driver(&self, event: DriverEvent) {
        // The driver is gone if the group is closing.
        let _ = self.parts.driver_events.send(event);
    }
}

/// Opens the shards and initialises the shard time and the agreement status from them.
fn open_group(
    identity: ShardIdentity,
    store: SharedStore,
    parts: &MachineParts,
) -> Result<ShardGroup, MachineError> {
    let (layout, status) = (parts.extent.layout(), &parts.agreement_status);
    status.load(&store.at(layout.prefix(identity.shard)))?;
    let own = store.at(layout.prefix(identity.shard));
    parts.watch.quarantine.load(&own, store.committed())?;
    parts.span_backlog.load(&own)?;
    let group = ShardGroup::open(identity, layout, store, &parts.engine);
    let mut group = group.map_err(MachineError::broken)?;
    for shard in group.each_mut() {
        shard.set_monitor(parts.watch.monitor(shard.identity().shard));
    }
    parts.time.observe(group.time_ms());
    status.begin_incarnation(group.agreement(), group.awaits_incarnation());
    Ok(group)
}

impl Machine for ShardMachine {
    fn apply(&mut self, position: &Applied, data: &[u8]) -> Result<Vec<u8>, MachineError> {
        let entry = Entry::decode(data).map_err(MachineError::broken)?;
        let (prefix, unit) = (self.prefix(), position.units());
        let (parts, group) = (&self.parts, &mut self.group);
        if self.pending_actions.is_empty() {
            self.start_unix_nanos = parts.clock.unix_nanos();
        }
        // Turn events are costly, so produce them only for a leader or a subscriber.
        let observed = self.leading || parts.events.is_watched();
        let worker_bytes_max = self.share.worker_bytes_max();
        for shard in group.each_mut() {
            shard.observe(observed);
            shard.set_cache_budget(worker_bytes_max);
        }
        // A recovery splits and then begins its incarnation in one entry, and the upper shards stay in the old one.
        let incarnation = group.incarnation().unwrap_or(self.identity.incarnation);
        let start_nanos = parts.clock.monotonic_nanos();
        let omitted = parts
            .watch
            .quarantine
            .begin_entry(unit, group.store_mut(), prefix);
        self.must_flush |= !omitted.is_empty();
        parts.watch.begin_entry(unit, omitted);
        let applied = group.apply_with(&entry, &|tasks| parts.threads.run_all(tasks));
        let (is_endless, turns) = (parts.watch.end_entry(), parts.watch.turn_times());
        let mut applied = applied.map_err(MachineError::broken)?;
        let cost = Cost {
            instructions: applied.instructions,
            is_endless,
            turn_nanos: turns.average_nanos,
            nanos: parts.clock.monotonic_nanos().saturating_sub(start_nanos),
        };
        self.must_flush |= cost.nanos >= SLOW_ENTRY_NANOS;
        if parts.validate_state {
            group.validate().expect("an entry preserves the invariants");
        }
        for split in &applied.splits {
            let split = (*split, incarnation);
            parts.splits.record(group.store_mut(), split, position)?;
        }
        parts.load.count(&entry, &applied, cost.nanos);
        if self.leading {
            let actions = applied.shards.iter().flat_map(|shard| &shard.actions);
            let nanos = cost.nanos.max(turns.entry_nanos);
            parts.latencies.observe_turns(actions, nanos);
        }
        parts.time.observe(group.time_ms());
        self.enforce_budget();
        self.update_agreement(unit, &entry, &applied.outcomes)?;
        self.update_span_backlog(
            (unit, position),
            &entry,
            applied.shards.iter_mut().map(|it| &mut it.actions),
        );
        let shards = applied.shards.into_iter();
        let shards = shards.filter(|shard| !shard.actions.is_empty());
        self.pending_actions
            .extend(shards.map(|shard| (shard.shard, shard.actions)));
        let outcomes = Vec::with_capacity(OUTCOME_BYTES * applied.outcomes.len() + 24);
        // The response is not replicated, so it may contain the measured apply time.
        postcard::to_extend(&(cost, &applied.outcomes), outcomes).map_err(MachineError::broken)
    }

    fn committed(&mut self) -> Result<(), MachineError> {
        if std::mem::take(&mut self.must_flush) {
            self.store().flush()?;
        }
        // Actions leave only after the commit, because whoever receives one may read the state that caused it.
        self.publish_actions();
        if self.group.shards() != self.parts.extent.shards() {
            self.publish_range()?;
        }
        if let Err(error) = self.drive() {
            tracing::error!(shard = %self.identity.shard, %error, "cannot read the shard's pending actions");
        }
        Ok(())
    }

    fn prefix(&self) -> KeyPrefix {
        self.parts.extent.layout().prefix(self.identity.shard)
    }

    fn store(&mut self) -> &mut dyn StateStore {
        self.group.store_mut()
    }

    fn install(
        &mut self,
        unit: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), MachineError> {
        // They belong to the state that is being replaced, and a leader derives new ones from the snapshot.
        self.pending_actions.clear();
        self.parts.extent.begin_replacing();
        let mut store = self.group.store_mut().clone();
        store.replace(unit, pairs)?;
        self.group = open_group(self.identity, store, &self.parts)?;
        self.publish_range()
    }

    fn trim_caches(&mut self) {
        self.enforce_budget();
    }

    fn running(&mut self, shard: ShardId, address: &Address) -> Option<(ProgramId, vm::Worker)> {
        let mut shards = self.group.each_mut();
        let found = shards
            .find(|one| one.identity().shard == shard)?
            .running(address);
        drop(shards);
        self.enforce_budget();
        // The caller then reads the store itself, and reports the error.
        found.ok().flatten()
    }

    fn set_leading(&mut self, leading: bool) -> Result<(), MachineError> {
        self.leading = leading;
        self.drive()
    }

    fn state_hash(&mut self) -> Result<[u8; 32], MachineError> {
        Ok(self.group.state_hash().0)
    }
}
