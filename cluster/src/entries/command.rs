//! The commands that a shard accepts. Their handlers are in `shard/commands`.
//!
//! Time and randomness reach a handler only through the log. Variants may only be appended, because logs store their
//! numbers.

mod control;
mod deadlock;
mod messages;
mod routes;
mod streams;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, Incarnation, MessageId, Namespace, NodeId, RunId, ShardId, Stamp};
use vm::Semantics;

use crate::entries::agreement::Verdict;
use crate::entries::dispatch::{CallAction, ServiceReport};
use crate::limits::ShardLimits;
use crate::message::{Body, ProgramId};

pub use super::outcome::{ChannelPosition, EraseStep, HandshakeAck, PruneFrom};
pub use control::{Control, ControlChange, QuotaChange, Sweep, WorkerAction};
pub use deadlock::{DeadlockAction, DeadlockRequest};
pub use messages::{CancelMessageRequest, Due, SendLaterRequest, SendMode, StartOrSendRequest};
pub use routes::{Hop, Offer, Route};
pub use streams::{StreamBatch, StreamMessage, StreamReader};

/// A command for a shard.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Deliver parcels from the leader of another shard.
    Deliver(Deliver),
    /// Deliver a client's message.
    Send(SendRequest),
    /// Start a run for a client.
    Start(StartRequest),
    /// Kill an instance for a client.
    Kill(KillRequest),
    /// Fire the timers that are due at the entry's time.
    TimerFired,
    /// Report that an external service replied, acknowledged or timed out. Used by semantics version 1.
    EffectDone(EffectDone),
    /// Report that the target of a channel has committed its parcels.
    ChannelAcked(ChannelAcked),
    /// Store a program, so that a later `Activate` can deploy workers from it.
    Install(Install),
    /// Deploy worker names from installed programs, and undeploy other names.
    Activate(Activate),
    /// Change the limits.
    Configure(Box<ShardLimits>),
    /// Continue processing the run queue.
    Continue,
    /// Return the state hash.
    Checkpoint,
    /// Resend a dead letter.
    RetryDeadLetter(DeadLetterRequest),
    /// Discard a dead letter.
    DiscardDeadLetter(DeadLetterRequest),
    /// Record the replicas' verdict on a checkpoint.
    Agreed(Verdict),
    /// Read a reactive function for a client.
    Read(ReadRequest),
    /// Prune history to free disk space.
    Prune(Prune),
    /// Start a new incarnation (recovery generation) of the shard from this replica's state.
    BeginIncarnation(Incarnation),
    /// Learn that another shard started a new incarnation.
    Handshake(Handshake),
    /// Record that another shard has learned of this shard's new incarnation.
    HandshakeAck(HandshakeAck),
    /// Deliver a message from a bus subscription. Its sender gets no response, so an error that would be returned to a
    /// client creates a dead letter.
    BusMessage(SendRequest),
    /// Make a backup cut: the state before this command is this shard's part of the numbered backup. Ignored if the
    /// shard has made this or a later cut.
    Cut(u64),
    /// Pause or resume an instance.
    Pause(PauseRequest),
    /// Switch to this semantics version (`vm::semantics`). The version never decreases.
    SetSemantics(Semantics),
    /// Start a new run of an instance with the state of its last run.
    Restart(RestartRequest),
    /// Report the result or progress of a service request.
    ServiceReport(ServiceReport),
    /// Deliver a client's message to an existing run; never start one.
    SendExisting(SendRequest),
    /// Migrate running instances to another program.
    Migrate(Migrate),
    /// Cancel an instance for a client. The run undoes its open sagas first.
    Cancel(KillRequest),
    /// Pause, resume or trigger a schedule.
    Schedule(ScheduleRequest),
    /// Retry, answer or fail an open service call.
    Call(CallRequest),
    /// Enable fair scheduling: each command runs jobs for this many instructions, then queues the rest per worker.
    Share(u64),
    /// Run a bounded part of background work.
    Slice(Slice),
    /// Hold, release, discard or redirect the queued work of workers.
    Control(Control),
    /// Set the quota of a namespace, or report its usage in other shards.
    Quota(QuotaChange),
    /// Deliver the message of a client that waits for the reply of a class worker. Requires semantics version 4.
    Ask(SendRequest),
    /// Like [`Command::Ask`], for an existing run; never start one.
    AskExisting(SendRequest),
    /// Erase a bounded part of an instance's data. Requires semantics version 4.
    Erase(Erase),
    /// Like [`Command::Start`], but rejected with `E-running` for any retained run. Requires semantics version 4.
    StartOnce(StartRequest),
    /// Apply the report of a service that is connected to a node. Requires semantics version 4.
    HostReport(super::dispatch::HostReport),
    /// Address the entry's next commands to this shard of the group, instead of the first. If the shard is not in the
    /// group, this command and those are rejected without effect. Requires semantics version 4.
    Select(ShardId),
    /// Make the group's upper shards a new group. Requires semantics version 4.
    Split(Split),
    /// Resume a suspended or paused run. Requires semantics version 5.
    Resume(ResumeRequest),
    /// Remove an instance's handler errors and unresolved side effects from the problem groups. Requires semantics
    /// version 5.
    Dismiss(DismissRequest),
    /// Store a client's message, and deliver it later. Requires semantics version 5.
    SendLater(SendLaterRequest),
    /// Cancel the message of a [`Command::SendLater`]. Requires semantics version 5.
    CancelMessage(CancelMessageRequest),
    /// Deliver a message to a running instance, or start a run with it. Requires semantics version 5.
    StartOrSend(StartOrSendRequest),
    /// Like [`Command::Install`], once for all shards of the group. Requires semantics version 5.
    InstallShared(InstallShared),
    /// Remove unused programs from the group. Requires semantics version 5.
    RemovePrograms(RemovePrograms),
    /// As an entry's first command, let this many shards work at the same time (see [`crate::shard::group::parallel`]).
    /// Requires semantics version 5.
    Parallel(u32),
    /// Start or stop recording the spans of programs. Requires semantics version 6.
    SetTracing(bool),
    /// Tell the replicas that the leader has exported the spans of the group's entries up to this one. It changes no
    /// state. Requires semantics version 6.
    SpansExported(u64),
    /// Resume a run, with the operator's decision about the request for which a step waits. Requires semantics
    /// version 6.
    Decide(ResumeRequest, Body),
    /// Replace the limit of a service, or of a host that is given as `Http/HOST`. Requires semantics version 6.
    LimitService(Address, crate::record::ServiceLimit),
    /// Use these time zone rules from now on, if they are newer than the active ones. Requires semantics version 6.
    SetTimeZones(vm::time_zones::Release),
    /// Like [`Command::Decide`], but only if the run is still in this suspension. Requires semantics version 7.
    DecideAt(ResumeRequest, Body, Suspension),
    /// Record or end a deadlock. Requires semantics version 7.
    Deadlock(DeadlockRequest),
    /// Store the route along which the instances of an actor follow a deploy. Requires semantics version 7.
    Offer(Offer),
    /// Withhold new requests for a moment, because leadership is about to move. Requires semantics version 7.
    WithholdRequests,
    /// Fire these timers of retention, which `query::expired` has found, and no others. Requires semantics version 7.
    Expire(Vec<Bytes>),
    /// Like [`Command::Read`], but keep the function running until its result changes. Requires semantics version 7.
    Watch(ReadRequest),
    /// End the [`Command::Watch`] of the same node. Requires semantics version 7.
    Unwatch(ReadRequest),
    /// Make this the only reader of a stream, and return the position of earlier readers. Requires semantics version 8.
    OpenStream(StreamReader),
    /// Deliver messages of a stream, as far as their instances can take them. Requires semantics version 8.
    StreamBatch(Box<StreamBatch>),
}

/// A request to resume a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResumeRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
    /// The migration that a suspended run must make first.
    pub migration: Option<MigrateChecked>,
}

/// Identifies the state in which a run is suspended. Every turn and every migration leads to another step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Suspension {
    /// The run.
    pub run: RunId,
    /// The last step in the instance's history.
    pub step: u64,
}

/// A request to dismiss the problems of an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DismissRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
    /// The id of the only group from which to remove it.
    pub problem: Option<String>,
}

/// The division of a group. It has no effect unless `at` is in the group and not its first shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Split {
    /// The first shard of the new group.
    pub at: ShardId,
    /// Whether a recovery repeats a split that the surviving log lacks. The new group then exists already, and the upper
    /// shards here are not a state of it.
    pub is_repeated: bool,
}

impl Split {
    /// Returns the split that creates the group at `at`.
    #[must_use]
    pub const fn at(at: ShardId) -> Split {
        Split {
            at,
            is_repeated: false,
        }
    }
}

/// One step of erasing an instance. Each step may be repeated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Erase {
    /// The instance.
    pub target: Address,
    /// The stamp of the operator's request.
    pub stamp: Stamp,
    /// Whether to kill the instance if it is running, instead of rejecting the command.
    pub force: bool,
    /// The step.
    pub step: EraseStep,
}

/// Background work with an instruction budget, which the leader derives from the time that entries take to apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// The instruction budget. The leader overwrites it when it proposes the command.
    pub instructions: u64,
    /// The work.
    pub work: Work,
}

/// Work that must not delay clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Work {
    /// As [`Command::Continue`].
    Backlog,
    /// As [`Command::Migrate`].
    Migrate(Migrate),
    /// As [`Command::Prune`].
    Prune(Prune),
    /// Pause, resume, cancel or kill the next page of one worker's instances.
    Sweep(Box<Sweep>),
    /// Migrate runs that have been checked. Requires semantics version 5.
    MigrateChecked(MigrateChecked),
}

impl Command {
    /// Creates a slice of background work.
    #[must_use]
    pub fn slice(work: Work) -> Command {
        let instructions = crate::limits::SHARE_INSTRUCTIONS;
        Command::Slice(Slice { instructions, work })
    }

    /// Returns whether the command can run beside those of other shards: it runs turns, and touches no shared record.
    #[must_use]
    pub const fn is_parallel(&self) -> bool {
        matches!(
            self,
            Command::Deliver(_)
                | Command::Send(_)
                | Command::SendExisting(_)
                | Command::Ask(_)
                | Command::AskExisting(_)
                | Command::BusMessage(_)
                | Command::StreamBatch(_)
                | Command::Start(_)
                | Command::StartOnce(_)
                | Command::StartOrSend(_)
                | Command::TimerFired
                | Command::ServiceReport(_)
                | Command::HostReport(_)
        )
    }

    /// Converts background work to a slice, and returns other commands unchanged. Requires semantics version 4.
    #[must_use]
    pub fn sliced(self) -> Command {
        match self {
            Command::Continue => Command::slice(Work::Backlog),
            Command::Migrate(migrate) => Command::slice(Work::Migrate(migrate)),
            Command::Prune(prune) => Command::slice(Work::Prune(prune)),
            other => other,
        }
    }
}

/// The identity of a request at its gateway, by which a shard detects the gateway's retries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewaySequence {
    /// The gateway's node.
    pub node: NodeId,
    /// The node's incarnation.
    pub incarnation: Incarnation,
    /// The request's number in this incarnation, counted across all shards.
    pub sequence: u64,
}

/// A client's idempotency key and the fingerprint of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Idempotency {
    /// The key, as the client sent it.
    pub key: String,
    /// A hash of the request. The same key with a different digest is rejected.
    pub digest: [u8; 32],
}

impl Idempotency {
    /// Starts the keys of webhook deliveries. No header value can contain a line break, so no client can send such a key.
    const WEBHOOK_PREFIX: &str = "webhook\n";

    /// Returns the key of a delivery to an incoming webhook. It has no digest, because a redelivery may differ.
    #[must_use]
    pub fn of_webhook(id: &str) -> Idempotency {
        Idempotency {
            key: format!("{}{}", Self::WEBHOOK_PREFIX, blake3::hash(id.as_bytes())),
            digest: [0; 32],
        }
    }

    pub(crate) fn is_of_webhook(&self) -> bool {
        self.key.starts_with(Self::WEBHOOK_PREFIX)
    }
}

/// The header of every request from a gateway.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GatewayHeader {
    /// The request's identity at its gateway.
    pub origin: GatewaySequence,
    /// The request's id, cause and time. The id is `MessageId::root` of `origin`.
    pub stamp: Stamp,
    /// The client's idempotency key, if any.
    pub idempotency: Option<Idempotency>,
}

/// A client's message. It is proposed to the instance's shard or, without a key, to the shard of the worker name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SendRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The recipient.
    pub to: Address,
    /// The sender, if it is a service on the bus with an address; `None` for a client.
    pub from: Option<Address>,
    /// The message body.
    pub body: Body,
}

/// A request to start a run, sent to the instance's shard or, without a key, to the name's home shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StartRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance, or a bare name to generate a key.
    pub to: Address,
    /// The run's configuration; `None` means `undefined`.
    pub config: Option<Body>,
    /// The first message for the new run, if any.
    pub message: Option<Body>,
}

/// A request to kill or cancel an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KillRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
}

/// A request to pause or resume an instance.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PauseRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
    /// `true` to pause, `false` to resume.
    pub paused: bool,
}

/// An operator's action on an open call. A retry goes to the shard that holds the request, other actions to the
/// caller's shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance that made the call.
    pub caller: Address,
    /// The call.
    pub call: vm::CallId,
    /// The action.
    pub action: CallAction,
}

/// A request to restart an instance with its state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
}

/// An operator's action on a schedule, sent to the name's home shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScheduleRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The name, without a key.
    pub name: Address,
    /// The action.
    pub action: ScheduleAction,
}

/// An operator's action on a schedule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScheduleAction {
    /// Stop starting scheduled runs.
    Pause,
    /// Start runs again from the next scheduled time.
    Resume,
    /// Start runs for these times, in milliseconds since 1970, regardless of overlap. Times that already have a run are
    /// skipped.
    Run(Vec<u64>),
}

/// A request to compute a reactive function and keep its result up to date for `unread_ms`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReadRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance: the name, and the key of the arguments (`vm::reactive::instance_key`).
    pub source: Address,
    /// The arguments, an array.
    pub arguments: Body,
}

/// Parcels `first`, `first + 1`, … of the channel from `source`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deliver {
    /// The sending shard.
    pub source: ShardId,
    /// The source's incarnation.
    pub source_incarnation: Incarnation,
    /// The incarnation of this shard that the source expects.
    pub target_incarnation: Incarnation,
    /// Number of the first parcel.
    pub first: u64,
    /// Encoded parcels, see [`crate::message::Parcel`].
    pub parcels: Vec<Bytes>,
}

/// The result of a message to an external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EffectDone {
    /// The service.
    pub service: Address,
    /// The message.
    pub message: MessageId,
    /// The attempt. A late result of an earlier attempt also counts.
    pub attempt: u32,
    /// The result.
    pub result: EffectResult,
}

/// The response of an external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EffectResult {
    /// An empty reply, which acknowledges the message.
    Acknowledged,
    /// A reply with a body, which acknowledges the message and is forwarded to the sender.
    Answer(Body),
    /// The request timed out or had no subscriber.
    Unanswered {
        /// The error from the bus.
        reason: String,
    },
    /// The request can never be sent, because it exceeds the bus's size limit.
    TooLarge {
        /// The error from the bus.
        reason: String,
    },
}

/// An acknowledgement of all parcels of a channel up to `through`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChannelAcked {
    /// The receiving shard.
    pub target: ShardId,
    /// The incarnation (recovery generation) of the receiving shard.
    pub target_incarnation: Incarnation,
    /// The number of the last parcel that the receiving shard has committed.
    pub through: u64,
}

/// A message by which a recovered shard announces its new incarnation to another shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Handshake {
    /// The announcing shard.
    pub source: ShardId,
    /// Its new incarnation.
    pub incarnation: Incarnation,
    /// The expected incarnation of the other shard.
    pub target_incarnation: Incarnation,
    /// The last parcel that the announcing shard accepted from the other shard, for each pair of their incarnations.
    pub positions: Vec<ChannelPosition>,
}

/// A program to store. It is verified when the command is applied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Install {
    /// The encoded program. Its hash is its id.
    pub program: Bytes,
}

/// A program to store for all shards of a group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstallShared {
    /// The encoded program.
    pub program: Bytes,
    /// The version of the system state that has installed it.
    pub version: u64,
}

/// Programs that nothing refers to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovePrograms {
    /// The programs.
    pub programs: Vec<ProgramId>,
    /// The version of the system state that has removed them. A program that was installed again later stays.
    pub version: u64,
}

/// The workers to deploy and undeploy in one namespace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Activate {
    /// The namespace.
    pub namespace: Namespace,
    /// The cluster-wide activation number. An activation older than the last applied one is ignored.
    pub version: u64,
    /// The worker names to deploy, each with its new program.
    pub names: Vec<(String, ProgramId)>,
    /// Names to undeploy.
    pub removed: Vec<String>,
}

/// A request to migrate one page of a worker's running instances. Further commands migrate the remaining pages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Migrate {
    /// The name, without a key.
    pub name: Address,
    /// The target program.
    pub to: ProgramId,
    /// Encoded plans (`vm::migration`), each with its source program. Without any, idle actors follow their [`Route`].
    pub plans: Vec<(ProgramId, Bytes)>,
    /// Migrate only instances after this one. The name itself, which is no instance, makes the command an offer.
    pub after: Option<Address>,
}

impl Migrate {
    /// Returns whether the shard only stores the plans, for the runs that call `upgrade()`.
    #[must_use]
    pub fn is_offer(&self) -> bool {
        self.after.as_ref() == Some(&self.name)
    }
}

/// The migration of runs whose histories have been checked outside the log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MigrateChecked {
    /// The name, without a key.
    pub name: Address,
    /// The target program.
    pub to: ProgramId,
    /// Encoded plans (`vm::migration`), each with its source program.
    pub plans: Vec<(ProgramId, Bytes)>,
    /// The runs. A slice may end before the last.
    pub runs: Vec<CheckedRun>,
}

impl MigrateChecked {
    /// Returns the approximate encoded size.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let plans = self.plans.iter().map(|(_, plan)| plan.len());
        plans
            .chain(
                self.runs
                    .iter()
                    .map(|run| size_of::<CheckedRun>() + run.verdict.len()),
            )
            .sum()
    }
}

/// A run as it was checked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedRun {
    /// The instance.
    pub address: Address,
    /// Its run.
    pub run: transport::RunId,
    /// Its program.
    pub program: ProgramId,
    /// The encoded `vm::migration::Verdict`.
    pub verdict: Bytes,
}

/// One page of early history pruning. Ended runs go first, in order of expiry, then the oldest steps of running
/// instances.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prune {
    /// The number of history bytes to retain.
    pub keep_bytes: u64,
    /// The minimum number of steps that a running instance retains.
    pub floor_steps: u64,
    /// The cursor from [`crate::entries::outcome::Pruned`]; `None` to start at the beginning.
    pub from: Option<PruneFrom>,
}

/// A request to retry or discard a dead letter of this shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetterRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The dead letter's number.
    pub number: u64,
}
