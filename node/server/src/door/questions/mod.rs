//! The questions to the state of a shard, each with its answer.
//!
//! Before it: handlers and `reads`, which asks a replica here or elsewhere. After it: `cluster::query`.
//! Guarantees: a question has one kind of answer; both are known to other nodes by numbers that never change.
//! Leaves to others: which replica answers, and how fresh it has to be.

pub mod asking;
mod flow;
mod isolation;

use bytes::Bytes;
use cluster::message::{Body, ProgramId};
use cluster::query::{self, InstanceView, Label, OutputPage, QueryError, Until};
use cluster::record::{
    Census, DeadLetter, FrameRecord, HistoryRecord, LabelsRecord, MessageRecord, Standing,
};
use cluster::store::StateRead;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId, Namespace, ShardId};

use crate::door::Door;
use crate::door::awaited::{Awaited, awaited};
use crate::door::judge::{Moves, MovesPage};
use crate::door::select::{Select, Selected};
pub use isolation::{Backlogs, QuotaUsage, StoredBytes};

pub use flow::{Missed, WaitsFor};

/// Something that a replica of a shard can tell.
pub trait Question: Serialize + DeserializeOwned + Send + Sync {
    /// What it tells.
    type Answer: Serialize + DeserializeOwned + Send;
    /// The number of the question between nodes.
    const ASKED: u32;
    /// The number of the answer.
    const ANSWERED: u32;
    /// Whether an answer may take milliseconds of computing.
    const IS_LONG: bool = false;

    /// Looks at the state.
    ///
    /// # Errors
    /// The store's, or a corrupt record.
    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError>;
}

/// An instance with what its program says of its state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shown {
    /// The instance.
    pub view: InstanceView,
    /// The values of its open `withState` blocks, outermost first.
    pub state: Vec<Body>,
    /// What a reactive function came to, with its sources.
    pub computed: Option<Body>,
}

/// One instance, with what is shown of it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Instance(pub Address);

impl Question for Instance {
    type Answer = Option<Box<Shown>>;
    const ASKED: u32 = 0;
    const ANSWERED: u32 = 0;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let Some(view) = query::instance(reader, &self.0)? else {
            return Ok(None);
        };
        let decode = || query::decoded_program(reader, view.program);
        let (mut state, mut computed) = (Vec::new(), None);
        if let Some(program) = door.programs.get(view.program, decode)? {
            state = query::open_states(&program, &view)?;
            computed = query::shown_result(&program, &view)?;
        }
        Ok(Some(Box::new(Shown {
            view,
            state: state.into_iter().map(Body::from_data).collect(),
            computed: computed.map(Body::from_data),
        })))
    }
}

/// Instances of a namespace or of one name.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Instances {
    /// The namespace.
    pub namespace: Namespace,
    /// Only this name.
    pub name: Option<Address>,
    /// Only what follows this one.
    pub after: Option<Address>,
    /// How many rows are wanted at most.
    pub limit: usize,
}

impl Question for Instances {
    type Answer = Vec<InstanceView>;
    const ASKED: u32 = 1;
    const ANSWERED: u32 = 1;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let (name, after) = (self.name.as_ref(), self.after.as_ref());
        query::instances(reader, &self.namespace, name, after, self.limit)
    }
}

/// Steps of an instance's history, with their numbers.
#[derive(Debug, Serialize, Deserialize)]
pub struct History {
    /// The instance.
    pub address: Address,
    /// The first step wanted.
    pub from: u64,
    /// How many rows are wanted at most.
    pub limit: usize,
}

impl Question for History {
    type Answer = Vec<(u64, HistoryRecord)>;
    const ASKED: u32 = 2;
    const ANSWERED: u32 = 2;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::history(reader, &self.address, self.from, self.limit)
    }
}

/// What an instance put out; nothing where there is no such instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct Output {
    /// The instance.
    pub address: Address,
    /// The first number wanted.
    pub from: u64,
    /// How many rows are wanted at most.
    pub limit: usize,
}

impl Question for Output {
    type Answer = Option<OutputPage>;
    const ASKED: u32 = 3;
    const ANSWERED: u32 = 3;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::output(reader, &self.address, self.from, self.limit)
    }
}

/// An instance of a reactive function with its result, where it has one.
#[derive(Debug, Serialize, Deserialize)]
pub struct Computed(pub Address);

impl Question for Computed {
    type Answer = Option<(InstanceView, Body)>;
    const ASKED: u32 = 4;
    const ANSWERED: u32 = 4;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let shown = Instance(self.0.clone()).answer(door, reader)?;
        Ok(shown.and_then(|shown| Some((shown.view, shown.computed?))))
    }
}

/// What became of a message, with its kind.
#[derive(Debug, Serialize, Deserialize)]
pub struct Message(pub MessageId);

impl Question for Message {
    type Answer = Option<(MessageRecord, String)>;
    const ASKED: u32 = 5;
    const ANSWERED: u32 = 5;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let found = query::message(reader, self.0)?;
        found.map(|one| with_kind(reader, one)).transpose()
    }
}

/// A page of the messages of a story, with their kinds.
#[derive(Debug, Serialize, Deserialize)]
pub struct Story {
    /// Any message of it.
    pub id: MessageId,
    /// Only those that follow this one.
    pub after: Option<MessageId>,
}

impl Question for Story {
    type Answer = Vec<(MessageRecord, String)>;
    const ASKED: u32 = 6;
    const ANSWERED: u32 = 6;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let limit = cluster::limits::PAGE_ROWS_MAX;
        let page = query::story(reader, self.id, self.after, limit)?;
        page.into_iter().map(|one| with_kind(reader, one)).collect()
    }
}

fn with_kind(
    reader: &dyn StateRead,
    message: MessageRecord,
) -> Result<(MessageRecord, String), QueryError> {
    let kind = query::kind(reader, &message)?;
    Ok((message, kind))
}

/// The program that serves a bare name, where one does; asked of the name's home shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct Serving(pub Address);

impl Question for Serving {
    type Answer = Option<ProgramId>;
    const ASKED: u32 = 7;
    const ANSWERED: u32 = 7;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::active_program(reader, self.0.namespace(), self.0.name())
    }
}

/// The bytes of a program, where the shard has it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Program(pub ProgramId);

impl Question for Program {
    type Answer = Option<Bytes>;
    const ASKED: u32 = 8;
    const ANSWERED: u32 = 8;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::installed_program(reader, self.0)
    }
}

/// Dead letters with their numbers.
#[derive(Debug, Serialize, Deserialize)]
pub struct DeadLetters {
    /// The first number wanted.
    pub from: u64,
    /// How many rows are wanted at most.
    pub limit: usize,
}

impl Question for DeadLetters {
    type Answer = Vec<(u64, DeadLetter)>;
    const ASKED: u32 = 9;
    const ANSWERED: u32 = 9;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::dead_letters(reader, self.from, self.limit)
    }
}

/// The last number that the shard put into its channel to another; 0 for none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sent {
    /// The other.
    pub to: ShardId,
}

impl Question for Sent {
    type Answer = u64;
    const ASKED: u32 = 10;
    const ANSWERED: u32 = 10;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::sent(reader, self.to)
    }
}

/// The last number that the shard took from its channel from another; 0 for none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Taken {
    /// The other.
    pub from: ShardId,
}

impl Question for Taken {
    type Answer = u64;
    const ASKED: u32 = 11;
    const ANSWERED: u32 = 10;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::taken(reader, self.from)
    }
}

/// The last frame of an instance at a step or before it, with its step, where one is kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct Frame {
    /// The instance.
    pub address: Address,
    /// The step.
    pub at: u64,
}

impl Question for Frame {
    type Answer = Option<(u64, FrameRecord)>;
    const ASKED: u32 = 12;
    const ANSWERED: u32 = 11;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::frame(reader, &self.address, self.at)
    }
}

/// What is known of the reply to the client of a message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply(pub MessageId);

impl Question for Reply {
    type Answer = Awaited;
    const ASKED: u32 = 13;
    const ANSWERED: u32 = 13;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        awaited(door, reader, self.0)
    }
}

/// Running instances by their programs, and what they would do in another one.
#[derive(Debug, Serialize, Deserialize)]
pub struct Moving {
    /// Their name.
    pub name: Address,
    /// Only what follows this one.
    pub after: Option<Address>,
    /// The other program.
    pub by: Option<Moves>,
}

impl Question for Moving {
    type Answer = MovesPage;
    const ASKED: u32 = 14;
    const ANSWERED: u32 = 12;
    const IS_LONG: bool = true;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        door.judge(reader, &self.name, self.after.as_ref(), self.by.as_ref())
    }
}

/// Instances of a namespace or of one name that do one thing; nothing where the shard lists them not, or not yet.
#[derive(Debug, Serialize, Deserialize)]
pub struct Doing {
    /// What they do.
    pub standing: Standing,
    /// Of which namespace or name, and which page of them.
    pub of: Instances,
}

impl Question for Doing {
    type Answer = Option<Vec<InstanceView>>;
    const ASKED: u32 = 16;
    const ANSWERED: u32 = 15;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let of = &self.of;
        let whose = (&of.namespace, of.name.as_ref());
        query::standing(reader, self.standing, whose, of.after.as_ref(), of.limit)
    }
}

/// Instances of a namespace or of one name that have some labels, and the one behind which the next page begins.
#[derive(Debug, Serialize, Deserialize)]
pub struct Labelled {
    /// All that they have.
    pub labels: Vec<Label>,
    /// The instances that are looked at.
    pub of: Instances,
}

impl Question for Labelled {
    type Answer = (Vec<InstanceView>, Option<Address>);
    const ASKED: u32 = 24;
    const ANSWERED: u32 = 23;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let of = &self.of;
        let whose = (&of.namespace, of.name.as_ref());
        query::labelled(reader, &self.labels, whose, of.after.as_ref(), of.limit)
    }
}

/// The labels of an instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct LabelsOf(pub Address);

impl Question for LabelsOf {
    type Answer = LabelsRecord;
    const ASKED: u32 = 25;
    const ANSWERED: u32 = 24;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::labels(reader, &self.0)
    }
}

/// How many instances of each name do what, a page of names; nothing where the shard has not counted all of them.
#[derive(Debug, Serialize, Deserialize)]
pub struct Counts {
    /// The namespace.
    pub namespace: Namespace,
    /// Only what follows this name.
    pub after: Option<Address>,
}

impl Question for Counts {
    type Answer = Option<Vec<(Address, Census)>>;
    const ASKED: u32 = 17;
    const ANSWERED: u32 = 16;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::census(reader, Some(&self.namespace), self.after.as_ref())
    }
}

/// The last step that an instance had taken at a moment, where one is kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastUntil {
    /// The instance.
    pub address: Address,
    /// The moment.
    pub until: Until,
}

impl Question for LastUntil {
    type Answer = Option<u64>;
    const ASKED: u32 = 18;
    const ANSWERED: u32 = 17;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::last_until(reader, &self.address, self.until)
    }
}

/// When an instance took a step, where it is kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct TakenAt {
    /// The instance.
    pub address: Address,
    /// The step.
    pub step: u64,
}

impl Question for TakenAt {
    type Answer = Option<HybridTime>;
    const ASKED: u32 = 19;
    const ANSWERED: u32 = 18;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::taken_at(reader, &self.address, self.step)
    }
}

/// The limits of turns, each with the time from which on they held.
#[derive(Debug, Serialize, Deserialize)]
pub struct LimitsSince;

impl Question for LimitsSince {
    type Answer = Vec<(u64, vm::Limits)>;
    const ASKED: u32 = 20;
    const ANSWERED: u32 = 19;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::limits_since(reader)
    }
}

/// The program that served a name at a moment, where that is kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedAt {
    /// The name.
    pub name: Address,
    /// The moment.
    pub at: HybridTime,
}

impl Question for ServedAt {
    type Answer = Option<Option<ProgramId>>;
    const ASKED: u32 = 21;
    const ANSWERED: u32 = 20;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::served_at(reader, &self.name, self.at)
    }
}

/// The last program that served a name before the one that serves it now, where that is kept.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedBefore {
    /// The name.
    pub name: Address,
}

impl Question for ServedBefore {
    type Answer = Option<ProgramId>;
    const ASKED: u32 = 22;
    const ANSWERED: u32 = 21;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::served_before(reader, &self.name)
    }
}

/// Whether the schedule of a name is paused.
#[derive(Debug, Serialize, Deserialize)]
pub struct IsPaused(pub Address);

impl Question for IsPaused {
    type Answer = bool;
    const ASKED: u32 = 23;
    const ANSWERED: u32 = 22;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::schedule_is_paused(reader, &self.0)
    }
}

/// The run that the schedule of a name has started and that works.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScheduledRun(pub Address);

impl Question for ScheduledRun {
    type Answer = Option<Address>;
    const ASKED: u32 = 29;
    const ANSWERED: u32 = 25;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::scheduled_run(reader, &self.0)
    }
}

/// When the next delay or time limit of an instance ends.
#[derive(Debug, Serialize, Deserialize)]
pub struct NextTimer(pub Address);

impl Question for NextTimer {
    type Answer = Option<u64>;
    const ASKED: u32 = 26;
    const ANSWERED: u32 = 17;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::next_timer(reader, &self.0)
    }
}

/// Whether an instance has left all messages of its mailbox for a later wait.
#[derive(Debug, Serialize, Deserialize)]
pub struct Keeps(pub Address);

impl Question for Keeps {
    type Answer = bool;
    const ASKED: u32 = 27;
    const ANSWERED: u32 = 22;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        query::keeps(reader, &self.0)
    }
}

/// With what token the answer of a step may be posted, and its last request.
#[derive(Debug, Serialize, Deserialize)]
pub struct PostedStep(pub vm::StepKey);

impl Question for PostedStep {
    type Answer = (Option<[u8; 32]>, Option<MessageId>);
    const ASKED: u32 = 28;
    const ANSWERED: u32 = 23;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        Ok((
            query::answer_token(reader, self.0)?,
            query::request_of_step(reader, self.0)?,
        ))
    }
}

/// The status of the requests of these calls.
#[derive(Debug, Serialize, Deserialize)]
pub struct Requests(pub Vec<vm::CallId>);

impl Question for Requests {
    type Answer = Vec<Option<query::calls::RequestStatus>>;
    const ASKED: u32 = 40;
    const ANSWERED: u32 = 40;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let status = |call| query::calls::status(reader, call);
        self.0.iter().map(status).collect()
    }
}

/// Instances that an expression chooses.
impl Question for Select {
    type Answer = Selected;
    const ASKED: u32 = 15;
    const ANSWERED: u32 = 14;
    const IS_LONG: bool = true;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        door.select_here(reader, self)
    }
}
