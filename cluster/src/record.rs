//! What a shard keeps of instances, turns, messages and dead letters, as its store holds it.
//!
//! Before it: `shard/`, which writes it. After it: `query`, which shows it.
//! Guarantees: every record is postcard behind a version byte, so that a later version can tell.
//! Leaves to others: under which keys they stand (`keys`).

mod failure;
pub(crate) mod gate;
mod isolation;
mod labels;
mod meta;
mod missed;
mod service;
mod standing;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::{Address, Incarnation, MessageId, RunId, ShardId, Stamp};
use vm::CallId;
use vm::reactive::Part;

use crate::limits::BODY_BYTES_MAX;
use crate::message::{Body, Message, ProgramId};

pub use failure::{Failure, StackLine};
pub use isolation::{Allowance, ControlRecord, Fence, LaneRecord, Quota, QuotaRecord};
pub use labels::LabelsRecord;
pub(crate) use meta::Meta;
pub use meta::ShardIdentity;
pub use missed::{MissReason, MissedTimes};
pub use service::{AttemptError, RequestPlace};
pub(crate) use service::{DispatcherRecord, RequestRecord};
pub(crate) use standing::Counted;
pub use standing::{Census, Standing};

/// Where an instance is in its life.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InstanceStatus {
    /// It waits for a message or a timer, or has a turn to come.
    Running,
    /// Its program came to an end.
    Completed,
    /// It failed, and no restart applies.
    Failed,
    /// It was ended from outside or by itself.
    Killed,
}

impl InstanceStatus {
    /// `running`, `completed`, `failed` or `killed`.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            InstanceStatus::Running => "running",
            InstanceStatus::Completed => "completed",
            InstanceStatus::Failed => "failed",
            InstanceStatus::Killed => "killed",
        }
    }
}

/// How a run stands or ended, in the word that people see. One that was cancelled is kept as killed, with that error.
#[must_use]
pub fn seen_status<'a>(status: &'a str, error: Option<&Failure>) -> &'a str {
    let is_cancelled = error.is_some_and(|error| error.code == vm::CANCELLED);
    match is_cancelled && status == InstanceStatus::Killed.as_str() {
        true => "cancelled",
        false => status,
    }
}

/// What made a turn run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnInput {
    /// The start of the run.
    Start {
        /// The program that all of the run's turns execute.
        program: ProgramId,
        /// Which worker of it.
        worker: String,
        /// The run's configuration.
        config: Body,
        /// Where its `outbox` goes.
        outbox: Option<Address>,
    },
    /// A message.
    Message {
        /// The sender; none for a client.
        from: Option<Address>,
        /// What was said.
        body: Body,
        /// The call that waits for a reply to it.
        call: Option<CallId>,
    },
    /// The reply to a call.
    Reply {
        /// Who answered.
        from: Option<Address>,
        /// What was answered.
        body: Body,
        /// Which call.
        call: CallId,
    },
    /// A timer of the worker.
    Timer {
        /// The worker's number for it.
        timer: u64,
    },
    /// It received nothing for as long as its `idle` says, and ended; no script ran.
    Idle,
    /// A kill; no script ran.
    Kill {
        /// Who; none for a client or the worker itself.
        from: Option<Address>,
    },
    /// What a source told that the run reads.
    Told {
        /// The source.
        from: Option<Address>,
        /// What was told.
        body: Body,
        /// The subscription.
        watch: CallId,
        /// The step of the source that made it.
        version: u64,
    },
    /// The start of a run that follows a failed one, or was asked for, with what the last run left.
    Restart {
        /// The program that all of the run's turns execute.
        program: ProgramId,
        /// Which worker of it.
        worker: String,
        /// The run's configuration.
        config: Body,
        /// Where its `outbox` goes.
        outbox: Option<Address>,
        /// The states that it begins with; none in a history that has no room for them.
        states: Option<Vec<KeptState>>,
    },
    /// A service has told how far it has come with what a call asked.
    Progress {
        /// The service.
        from: Option<Address>,
        /// How far the service has come.
        body: Body,
        /// Which call.
        call: CallId,
    },
    /// What came of an attempt to ask a service; no script ran.
    Attempt {
        /// The service.
        from: Option<Address>,
        /// What came of it, and when it is asked again.
        said: String,
    },
    /// The run took another program; only initialisers and times of its new blocks and waits were computed.
    Moved {
        /// The program that it has from here on.
        program: ProgramId,
        /// What it was then; none in a history that has no room for it.
        snapshot: Option<Bytes>,
    },
    /// Somebody wants the run to end, and its sagas to undo what they did.
    Cancel {
        /// Who; none for a client.
        from: Option<Address>,
    },
}

impl TurnInput {
    /// The input as history keeps it, whose values are bounded: a replay passes over a run that began with more
    /// state than fits.
    #[must_use]
    pub(crate) fn for_history(&self, bytes_max: usize) -> TurnInput {
        let mut input = self.clone();
        if let TurnInput::Moved { snapshot, .. } = &mut input {
            *snapshot = snapshot
                .take()
                .filter(|snapshot| snapshot.len() <= BODY_BYTES_MAX);
        }
        if let TurnInput::Restart { config, states, .. } = &mut input {
            let bytes =
                |states: &Vec<KeptState>| states.iter().map(KeptState::bytes).sum::<usize>();
            let room = bytes_max.saturating_sub(config.bytes().len());
            let room = room.min(BODY_BYTES_MAX);
            *states = states.take().filter(|states| bytes(states) <= room);
        }
        input
    }
}

impl TurnInput {
    /// Leaves out who can be answered where that is nobody in particular: most messages of clients are so.
    pub(crate) fn leave_client_out(&mut self) {
        if let TurnInput::Message {
            from: None, call, ..
        } = self
        {
            *call = call.filter(|call| *call != CallId::CLIENT);
        }
    }

    /// The input as it was before [`TurnInput::leave_client_out`].
    pub(crate) fn put_client_back(&mut self) {
        if let TurnInput::Message {
            from: None, call, ..
        } = self
        {
            call.get_or_insert(CallId::CLIENT);
        }
    }
}

/// The value of a `withState` block that outlives its run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptState {
    /// The block's name by `as`, where it has one.
    pub name: Option<String>,
    /// Its value.
    pub value: Body,
}

impl KeptState {
    fn bytes(&self) -> usize {
        self.value.bytes().len() + self.name.as_ref().map_or(0, String::len)
    }
}

/// How a turn ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TurnOutcome {
    /// It waits again.
    Waiting,
    /// Its `waitFor` did not want the message.
    Dropped,
    /// The reply came after its call had ended, and was dropped.
    Late,
    /// The run completed.
    Completed,
    /// `fail`: what the turn did stands.
    Failed(Failure),
    /// A script error: the turn is undone.
    Trapped(Failure),
    /// The run was killed.
    Killed,
}

/// One step of an instance's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRecord {
    /// The run it belongs to.
    pub run: RunId,
    /// The stamp of the input.
    pub stamp: Stamp,
    /// The input.
    pub input: TurnInput,
    /// Shard time of the turn in milliseconds: the script's `now`.
    pub time_ms: u64,
    /// Seed of the script's chance.
    pub seed: [u8; 16],
    /// How it ended.
    pub outcome: TurnOutcome,
    /// Messages, spawns, kills and timers, in number.
    pub effects: u32,
    /// A hash of the effects, in order.
    pub effects_hash: [u8; 16],
    /// Lines of `console.log`.
    pub console: Vec<String>,
}

impl HistoryRecord {
    /// About how many bytes it has.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let said = match &self.input {
            TurnInput::Start { config: body, .. }
            | TurnInput::Message { body, .. }
            | TurnInput::Reply { body, .. }
            | TurnInput::Told { body, .. }
            | TurnInput::Progress { body, .. } => body.bytes().len(),
            TurnInput::Attempt { said, .. } => said.len(),
            TurnInput::Moved { snapshot, .. } => snapshot.as_ref().map_or(0, Bytes::len),
            TurnInput::Restart { config, states, .. } => {
                let states = states.iter().flatten().map(KeptState::bytes);
                config.bytes().len() + states.sum::<usize>()
            }
            TurnInput::Timer { .. }
            | TurnInput::Idle
            | TurnInput::Kill { .. }
            | TurnInput::Cancel { .. } => 0,
        };
        said + self.console.iter().map(String::len).sum::<usize>()
    }
}

/// What the run of an instance was after a step, from which replays go on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrameRecord {
    /// The run.
    pub run: RunId,
    /// Its program.
    pub program: ProgramId,
    /// Which worker of it.
    pub worker: String,
    /// The run between two turns.
    pub snapshot: Bytes,
}

/// A message as it is stored. One that was applied only points into history, which has the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StoredMessage {
    /// Its turn is in the history of this instance at this step.
    Applied(Address, u64),
    /// Anything else.
    Other(Box<MessageRecord>),
}

/// What a worker has replied to the client of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplyRecord {
    /// The reply.
    pub body: Body,
    /// Shard time in milliseconds.
    pub time_ms: u64,
}

/// What became of a message, found by its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MessageRecord {
    /// Its stamp: cause, root, time, trace.
    pub stamp: Stamp,
    /// The sender; none for a client.
    pub from: Option<Address>,
    /// Whom it was for, as this shard sent or received it.
    pub to: Address,
    /// Shard time in milliseconds at which this became of it.
    pub time_ms: u64,
    /// What became of it.
    pub fate: MessageFate,
}

/// What became of a message in this shard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageFate {
    /// Its turn is step `step` of the instance `to`.
    Applied {
        /// The run.
        run: RunId,
        /// The step in the instance's history.
        step: u64,
        /// How the turn ended.
        outcome: TurnOutcome,
    },
    /// It waits in the mailbox of `to`.
    Waiting,
    /// The home of the name sent it on to this instance.
    Routed {
        /// The instance.
        instance: Address,
    },
    /// A reply that came after its call had ended, while its target rested: it was dropped.
    Late,
    /// It went into the output of the sender, under this number.
    Emitted {
        /// The number.
        number: u64,
    },
    /// It waits for an external service.
    Service {
        /// Attempts without an answer so far.
        attempts: u32,
    },
    /// The external service took it.
    Acknowledged {
        /// The id of the answer, where there was one.
        answer: Option<MessageId>,
    },
    /// It is a dead letter.
    DeadLetter {
        /// Its number.
        number: u64,
        /// The code of the reason.
        code: String,
    },
    /// It ended its target, or found it ended.
    Killed {
        /// Whether there was anything to end.
        found: bool,
    },
    /// It started its target, or found it running.
    Started {
        /// The step of the first turn; none where the instance ran already.
        step: Option<u64>,
    },
    /// The sender reads something of `to` from now on.
    Subscribed,
    /// The sender reads it no more.
    Unsubscribed,
    /// It asked again what its target had heard: the target takes it no second time.
    Repeated,
}

/// A message that could not be handed over, with why.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadLetter {
    /// The message, as it would be sent again.
    pub message: Message,
    /// What went wrong.
    pub cause: Failure,
    /// Shard time in milliseconds.
    pub time_ms: u64,
    /// The step of the instance whose turn failed on it, where one did.
    pub step: Option<u64>,
}

/// Numbers `first` to `next - 1` of something that is put in at one end and taken at the other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The first that is there, where any is.
    pub first: u64,
    /// The next to be put in.
    pub next: u64,
}

impl Default for Span {
    fn default() -> Self {
        Span { first: 1, next: 1 }
    }
}

impl Span {
    /// How many are there.
    #[must_use]
    pub const fn len(&self) -> u64 {
        self.next - self.first
    }

    /// Whether none is.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.first == self.next
    }
}

/// Where the messages stand that wait for an instance. One that it does not want yet is passed over:
/// numbers between the first and the next may be taken already.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mailbox {
    /// No message has a number below it.
    pub first: u64,
    /// The number of the next to be put in.
    pub next: u64,
    /// How many wait.
    pub waiting: u64,
    /// Messages below this number were offered, and are not wanted as the worker waits now.
    pub offered: u64,
}

impl Default for Mailbox {
    fn default() -> Self {
        Mailbox {
            first: 1,
            next: 1,
            waiting: 0,
            offered: 1,
        }
    }
}

impl Mailbox {
    /// Whether some message may not have been offered yet.
    #[must_use]
    pub const fn has_more(&self) -> bool {
        self.waiting > 0 && self.offered < self.next
    }
}

/// A timer that an instance has set.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimerRecord {
    /// The worker's number for it.
    pub timer: u64,
    /// When it is due, in milliseconds of shard time.
    pub due_ms: u64,
    /// The stamp of the input in whose turn it was set: the cause of what it makes happen.
    pub cause: Stamp,
}

/// An instance as it is stored: all of it but its mailbox, history and output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InstanceRecord {
    /// Its address.
    pub address: Address,
    /// Its number in this shard, never used again: the prefix of mailbox, history and output.
    pub slot: u64,
    /// Its current or last run.
    pub run: RunId,
    /// Counts the runs of the shard: with the step, what message ids are made of.
    pub run_number: u64,
    /// Where it is in its life.
    pub status: InstanceStatus,
    /// The program of the run.
    pub program: ProgramId,
    /// Which worker of it.
    pub worker: String,
    /// Steps of its history, over all its runs.
    pub step: u64,
    /// The first step that is still kept.
    pub history_first: u64,
    /// The encoded `vm::Worker` of a running run.
    pub snapshot: Option<Bytes>,
    /// What it was started with.
    pub config: Body,
    /// Where its `outbox` goes; none: into its own output.
    pub outbox: Option<Address>,
    /// Who is told when it ends.
    pub watcher: Option<Address>,
    /// Messages that wait.
    pub mailbox: Mailbox,
    /// Whether a wake-up for the mailbox stands in the run queue.
    pub wake_queued: bool,
    /// Timers, by number.
    pub timers: Vec<TimerRecord>,
    /// What it emitted and is kept.
    pub output: Span,
    /// Failures in a row.
    pub failures: u32,
    /// While it rests after a failure: until when, in milliseconds of shard time.
    pub rests_until_ms: Option<u64>,
    /// Whether it was told to take nothing for now.
    pub is_paused: bool,
    /// Timers to be given after the rest: one whose turn failed, and those that came due meanwhile.
    pub retry_timers: Vec<u64>,
    /// Replies to be given after the rest: one whose turn failed, and those that came meanwhile.
    pub retry_replies: Vec<Message>,
    /// When it last received something, or its run began, in milliseconds of shard time.
    pub heard_ms: u64,
    /// How long it may receive nothing before it ends, and when that is looked at next.
    pub idle: Option<Idle>,
    /// What it reads of others, in the order of subscription.
    pub sources: Vec<SourceRecord>,
    /// Of a reactive function that has had no reader, or a client that read once: when it ends unless it
    /// has a reader then, in milliseconds of shard time.
    pub unread_until_ms: Option<u64>,
    /// When its run began.
    pub started_ms: u64,
    /// When its run ended.
    pub ended_ms: Option<u64>,
    /// The value of `complete`.
    pub result: Option<Body>,
    /// Its last error.
    pub error: Option<Failure>,
    /// The stamp of its last input, cause of what it does without one.
    pub cause: Stamp,
    /// A hash chained over its history, output and mailbox: what the state's hash sees of them.
    pub chain: [u8; 16],
}

impl InstanceRecord {
    /// Whether its run takes no turn for now: what comes waits.
    #[must_use]
    pub fn holds_still(&self) -> bool {
        self.is_paused || self.rests_until_ms.is_some()
    }

    /// What it does, as people see it.
    #[must_use]
    pub fn standing(&self) -> Standing {
        Standing::new(self.status, self.is_paused, self.rests_until_ms.is_some())
    }
}

/// The watch over an instance that ends when it receives nothing for a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Idle {
    /// How long that is, in milliseconds.
    pub after_ms: u64,
    /// When its timer is due, in milliseconds of shard time. Messages do not move it: it is set anew when
    /// it fires, so that a message costs nothing.
    pub due_ms: u64,
}

/// Something that an instance reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRecord {
    /// The number within the run.
    pub watch: u64,
    /// Of whom.
    pub source: Address,
    /// What: as the subscription said it.
    pub request: Body,
}

/// A part of an address of this shard that somebody reads.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WatchedRecord {
    /// The instance, which need not be there.
    pub source: Address,
    /// What is read of it.
    pub part: Part,
    /// As the first reader asked for it.
    pub request: Body,
    /// Number of the next reader.
    pub next: u64,
    /// A hash of what was told last.
    pub last: [u8; 16],
}

/// A reader of a part.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReaderRecord {
    /// Of whom.
    pub source: Address,
    /// What of the source is read.
    pub part: Part,
    /// Who reads it.
    pub reader: Address,
    /// The reader's run and its number for the subscription.
    pub watch: CallId,
}

/// One value that a root instance emitted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutputRecord {
    /// The run.
    pub run: RunId,
    /// Its stamp.
    pub stamp: Stamp,
    /// Shard time in milliseconds.
    pub time_ms: u64,
    /// The value.
    pub body: Body,
}

/// Where a channel stands at its source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutboundRecord {
    /// The shard that takes its parcels.
    pub target: ShardId,
    /// Which life of it.
    pub target_incarnation: Incarnation,
    /// Number of the next parcel.
    pub next: u64,
    /// Number of the last that the target has.
    pub acked: u64,
    /// A hash chained over all parcels.
    pub chain: [u8; 16],
}

/// The program that serves a name in this shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameRecord {
    /// The program; none after the name was taken away.
    pub program: Option<ProgramId>,
    /// The activation that decided it.
    pub version: u64,
    /// At the home of the name of a worker with a schedule: its timer.
    pub tick: Option<Tick>,
}

/// The timer of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tick {
    /// Its number in this shard.
    pub slot: u64,
    /// The next time of the schedule, in milliseconds of shard time.
    pub next_ms: u64,
}

/// The queue of one external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceRecord {
    /// The service, by its bare name.
    pub service: Address,
    /// Its number in this shard: the prefix of its items.
    pub slot: u64,
    /// Number of the next message that is put in.
    pub next: u64,
    /// Messages that wait.
    pub waiting: u64,
    /// Silences in a row.
    pub failures: u32,
    /// While it rests after a silence: until when, in milliseconds of shard time.
    pub rests_until_ms: Option<u64>,
}

/// A message that waits for an external service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceItem {
    /// The message.
    pub message: Message,
    /// Attempts so far.
    pub attempts: u32,
    /// When it is given up, in milliseconds of shard time.
    pub expires_ms: u64,
}
