//! Runs a shard as a group's state machine.
//!
//! On the leader, the side effects ("actions") of entries go to the driver in `leadership`, in log order and after the
//! store has committed. A new leader derives the unfinished ones from the state. An undecodable entry stops the group.

use std::sync::Arc;

use cluster::command::Work;
use cluster::engine::Engine;
use cluster::store::{StateReader, StateStore};
use cluster::{Action, Entry, EntryStamp, Outcome, Shard, ShardIdentity};
use tokio::sync::mpsc;

use super::agreement::AgreementStatus;
use super::events::{EventBoard, ShardEvent};
use super::load::Load;
use super::machine::{Background, Cost, Machine, Protocol};
use super::memory::{Memory, Share};
use crate::clock::ShardTime;
use crate::errors::MachineError;
use crate::latencies::Latencies;
use crate::ports::Clock;
use bytes::Bytes;
use cluster::Command;

/// The approximate encoded size of an outcome.
const OUTCOME_BYTES: usize = 64;

/// An event for the driver, which performs a shard's side effects on its leader. Events arrive in log order.
#[derive(Debug)]
pub enum DriverEvent {
    /// This node has become the leader. Contains all pending actions.
    BecameLeader(Vec<Action>),
    /// The side effects of a batch of entries that the store has committed.
    Actions {
        /// The actions, in order.
        actions: Vec<Action>,
        /// The time before the batch's first entry was applied, in Unix nanoseconds.
        start_unix_nanos: u64,
        /// The time after its last entry was applied.
        end_unix_nanos: u64,
    },
    /// This node is no longer the leader.
    LostLeadership,
}

/// The dependencies of a shard's state machine.
#[derive(Clone)]
pub struct MachineParts {
    /// The load counter.
    pub load: Arc<Load>,
    /// The latency histograms.
    pub latencies: Latencies,
    /// The engine that runs worker code.
    pub engine: Arc<dyn Engine>,
    /// The channel to the driver, which performs the shard's side effects.
    pub driver_events: mpsc::UnboundedSender<DriverEvent>,
    /// The publisher of the shard's events to local subscribers.
    pub events: Arc<EventBoard>,
    /// The clock for spans and costs.
    pub clock: Arc<dyn Clock>,
    /// The shard time, which follows the applied timestamps.
    pub time: Arc<ShardTime>,
    /// Whether this replica's state hash matches those of the other replicas.
    pub agreement_status: Arc<AgreementStatus>,
    /// The node's memory budget.
    pub memory: Arc<Memory>,
}

/// A shard, with the actions that it has not published yet.
pub struct ShardMachine {
    shard: Option<Shard>,
    identity: ShardIdentity,
    parts: MachineParts,
    share: Share,
    leading: bool,
    /// Whether side effects are being performed, which requires that this node leads and the shard has not halted.
    driving: bool,
    pending_actions: Vec<Action>,
    start_unix_nanos: u64,
}

impl ShardMachine {
    /// Opens the shard in `store`.
    ///
    /// # Errors
    /// Fails if the store cannot be read or contains another shard.
    pub fn open(
        identity: ShardIdentity,
        store: Box<dyn StateStore>,
        parts: MachineParts,
    ) -> Result<Self, MachineError> {
        let shard = open_shard(identity, store, &parts)?;
        Ok(Self {
            shard: Some(shard),
            identity,
            share: parts.memory.share(),
            parts,
            leading: false,
            driving: false,
            pending_actions: Vec::new(),
            start_unix_nanos: 0,
        })
    }

    /// Returns a reader for queries.
    pub fn reader(&mut self) -> Arc<dyn StateReader> {
        self.store().reader()
    }

    fn shard(&mut self) -> &mut Shard {
        self.shard
            .as_mut()
            .expect("the shard is absent only while a snapshot is being installed")
    }

    /// Updates `AgreementStatus` if the entry hashed the state, logged the majority's hash, or began an incarnation.
    fn update_agreement(
        &mut self,
        index: u64,
        entry: &Entry,
        outcomes: &[Outcome],
    ) -> Result<(), MachineError> {
        let agreement_status = Arc::clone(&self.parts.agreement_status);
        for (command, outcome) in entry.commands.iter().zip(outcomes) {
            match (command, outcome) {
                (Command::Checkpoint, Outcome::Checkpoint(hash)) => {
                    let (key, record) = agreement_status.record_hash(index, *hash);
                    self.store().put(key, record);
                }
                (Command::Agreed(verdict), Outcome::Done) => {
                    agreement_status.apply_verdict(verdict, self.shard().agreement())?;
                }
                (Command::BeginIncarnation(_), Outcome::Done) => {
                    let shard = self.shard();
                    agreement_status
                        .begin_incarnation(shard.agreement(), shard.awaits_incarnation());
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// Publishes the pending actions to the subscribers and the driver.
    fn publish_actions(&mut self) {
        if self.pending_actions.is_empty() {
            return;
        }
        let actions = std::mem::take(&mut self.pending_actions);
        let watched = self.parts.events.is_watched();
        for action in actions.iter().filter(|_| watched) {
            if let Some(event) = ShardEvent::of(action) {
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

    /// Starts or stops performing side effects, depending on the leadership and on whether the shard accepts work.
    fn drive(&mut self) -> Result<(), MachineError> {
        let leading = self.leading;
        let shard = self.shard();
        let wanted = leading && !shard.agreement().is_stopped() && !shard.awaits_incarnation();
        if wanted == self.driving {
            return Ok(());
        }
        self.driving = wanted;
        match wanted {
            true => {
                let pending = self.shard().rebuild_actions().map_err(broken)?;
                self.notify_driver(DriverEvent::BecameLeader(pending));
            }
            false => self.notify_driver(DriverEvent::LostLeadership),
        }
        Ok(())
    }

    fn notify_driver(&self, event: DriverEvent) {
        // The driver is gone if the group is closing.
        let _ = self.parts.driver_events.send(event);
    }
}

/// Opens the shard and initialises the shard time and the agreement status from it.
fn open_shard(
    identity: ShardIdentity,
    store: Box<dyn StateStore>,
    parts: &MachineParts,
) -> Result<Shard, MachineError> {
    parts.agreement_status.load(&*store)?;
    let engine = Arc::clone(&parts.engine);
    let shard = Shard::open_with(identity, store, engine).map_err(broken)?;
    parts.time.observe(shard.time_ms());
    let agreement_status = &parts.agreement_status;
    agreement_status.begin_incarnation(shard.agreement(), shard.awaits_incarnation());
    Ok(shard)
}

fn broken(error: impl std::fmt::Display) -> MachineError {
    MachineError::Broken(error.to_string())
}

impl Machine for ShardMachine {
    fn apply(&mut self, index: u64, data: &[u8]) -> Result<Vec<u8>, MachineError> {
        let entry = Entry::decode(data).map_err(broken)?;
        self.parts.load.count(&entry);
        if self.pending_actions.is_empty() {
            self.start_unix_nanos = self.parts.clock.unix_nanos();
        }
        // Turn events are costly, so produce them only for a leader or a subscriber.
        let observed = self.leading || self.parts.events.is_watched();
        let worker_bytes_max = self.share.worker_bytes_max();
        let start_nanos = self.parts.clock.monotonic_nanos();
        let shard = self.shard();
        shard.observe(observed);
        shard.set_cache_budget(worker_bytes_max);
        let applied = shard.apply(index, &entry).map_err(broken)?;
        let (now_ms, worker_bytes) = (shard.time_ms(), shard.cache_bytes());
        let cost = Cost {
            instructions: shard.spent(),
            nanos: self
                .parts
                .clock
                .monotonic_nanos()
                .saturating_sub(start_nanos),
        };
        if self.leading {
            self.parts
                .latencies
                .observe_turns(&applied.actions, cost.nanos);
        }
        self.share.set_usage(worker_bytes);
        self.parts.time.observe(now_ms);
        self.update_agreement(index, &entry, &applied.outcomes)?;
        self.pending_actions.extend(applied.actions);
        let outcomes = Vec::with_capacity(OUTCOME_BYTES * applied.outcomes.len() + 24);
        // The response is not replicated, so it may contain the measured apply time.
        postcard::to_extend(&(cost, &applied.outcomes), outcomes).map_err(broken)
    }

    fn committed(&mut self, _index: u64) {
        self.publish_actions();
        if let Err(error) = self.drive() {
            tracing::error!(shard = %self.identity.shard, %error, "cannot read the shard's pending actions");
        }
    }

    fn store(&mut self) -> &mut dyn StateStore {
        self.shard().store_mut()
    }

    fn reload(&mut self) -> Result<(), MachineError> {
        self.pending_actions.clear();
        let shard = self
            .shard
            .take()
            .expect("the shard is absent only while a snapshot is being installed");
        let store = shard.into_store();
        self.shard = Some(open_shard(self.identity, store, &self.parts)?);
        Ok(())
    }

    fn set_leading(&mut self, leading: bool) -> Result<(), MachineError> {
        self.leading = leading;
        self.drive()
    }

    fn state_hash(&mut self) -> Result<[u8; 32], MachineError> {
        Ok(self.shard().state_hash().0)
    }
}

/// The protocol of a shard.
#[derive(Debug, Clone, Copy)]
pub struct ShardProtocol;

impl Protocol for ShardProtocol {
    type Command = Command;
    type Outcome = Outcome;

    fn encode(stamp: EntryStamp, commands: Vec<Command>) -> Result<Bytes, String> {
        let entry = Entry { stamp, commands };
        entry.encode().map_err(|error| error.to_string())
    }

    fn encode_commands(commands: &[Command]) -> Result<Bytes, String> {
        cluster::entry::encode_commands(commands).map_err(|error| error.to_string())
    }

    fn outcomes(bytes: &[u8]) -> Result<Vec<Outcome>, String> {
        let response = postcard::from_bytes::<(Cost, Vec<Outcome>)>(bytes);
        response
            .map(|(_, outcomes)| outcomes)
            .map_err(|error| error.to_string())
    }

    fn cost(response: &[u8]) -> Cost {
        postcard::from_bytes(response).unwrap_or_default()
    }

    fn slice(command: &mut Command) -> Option<(Background, &mut u64)> {
        let Command::Slice(slice) = command else {
            return None;
        };
        let kind = match slice.work {
            Work::Backlog => Background::Backlog,
            Work::Migrate(_) => Background::Migration,
            Work::Prune(_) => Background::Pruning,
            Work::Sweep(_) => Background::Sweep,
        };
        Some((kind, &mut slice.instructions))
    }

    fn size(command: &Command) -> usize {
        const AROUND: usize = 256;
        let body =
            |body: &Option<cluster::Body>| body.as_ref().map_or(0, |body| body.bytes().len());
        AROUND
            + match command {
                Command::Deliver(deliver) => {
                    deliver.parcels.iter().map(|parcel| parcel.len() + 4).sum()
                }
                Command::Send(send)
                | Command::SendExisting(send)
                | Command::Ask(send)
                | Command::AskExisting(send)
                | Command::BusMessage(send) => send.body.bytes().len(),
                Command::HostReport(report) => report.event.bytes(),
                Command::Start(start) | Command::StartOnce(start) => {
                    body(&start.config) + body(&start.message)
                }
                Command::Install(install) => install.program.len(),
                Command::Activate(activate) => activate.names.len() * 64,
                Command::EffectDone(done) => match &done.result {
                    cluster::command::EffectResult::Answer(body) => body.bytes().len(),
                    _ => 0,
                },
                Command::ServiceReport(report) => report.event.bytes(),
                Command::Call(call) => call.action.bytes(),
                _ => 0,
            }
    }

    fn is_from_client(command: &Command) -> bool {
        matches!(
            command,
            Command::Send(_)
                | Command::SendExisting(_)
                | Command::Ask(_)
                | Command::AskExisting(_)
                | Command::Start(_)
                | Command::StartOnce(_)
                | Command::Read(_)
                | Command::RetryDeadLetter(_)
        )
    }
}
