//! The read-only queries that a shard replica can execute.
//!
//! Nodes identify queries and responses by numeric tags, which must never change.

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

/// A read-only query on a shard's state.
pub trait Question: Serialize + DeserializeOwned + Send + Sync {
    /// The result type.
    type Answer: Serialize + DeserializeOwned + Send;
    /// The query's tag on the wire.
    const ASKED: u32;
    /// The response's tag on the wire.
    const ANSWERED: u32;
    /// Whether execution may take milliseconds of CPU time.
    const IS_LONG: bool = false;

    /// Executes the query.
    ///
    /// # Errors
    /// If the store fails or a record is corrupt.
    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError>;
}

/// An instance with its decoded state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Shown {
    /// The instance.
    pub view: InstanceView,
    /// The values of the open `withState` blocks, outermost first.
    pub state: Vec<Body>,
    /// The result and sources of a reactive function.
    pub computed: Option<Body>,
}

/// An instance with its decoded state.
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

/// A page of the instances of a namespace or worker.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Instances {
    /// The namespace.
    pub namespace: Namespace,
    /// Restricts the page to this worker.
    pub name: Option<Address>,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// The maximum number of rows.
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
    /// The first step.
    pub from: u64,
    /// The maximum number of rows.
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

/// A page of an instance's outbox; `None` if the instance does not exist.
#[derive(Debug, Serialize, Deserialize)]
pub struct Output {
    /// The instance.
    pub address: Address,
    /// The first message number.
    pub from: u64,
    /// The maximum number of rows.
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

/// An instance of a reactive function with its result, if it has one.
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

/// The record and kind of a message.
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
    /// Any message of the story.
    pub id: MessageId,
    /// The last message of the previous page.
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

/// The active program of a worker name. Must be sent to the name's home shard.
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

/// An encoded program, if it is installed in the shard.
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
    /// The first number.
    pub from: u64,
    /// The maximum number of rows.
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

/// The last sequence number that the shard sent to another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sent {
    /// The target shard.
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

/// The last sequence number that the shard received from another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Taken {
    /// The source shard.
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

/// The last retained frame of an instance at or before a step, with its step number.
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

/// The status of the reply to a client's message.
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

/// A page of running instances, counted by program, with an optional migration preview.
#[derive(Debug, Serialize, Deserialize)]
pub struct Moving {
    /// The worker.
    pub name: Address,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// The migration to preview.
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

/// A page of instances with a given status; `None` if the shard has no complete index for it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Doing {
    /// The status.
    pub standing: Standing,
    /// The scope and page.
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

/// A page of instances with the given labels, and the cursor of the next page.
#[derive(Debug, Serialize, Deserialize)]
pub struct Labelled {
    /// The required labels.
    pub labels: Vec<Label>,
    /// The scope and page.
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

/// A page of instance counts by worker and status; `None` if the shard is still counting.
#[derive(Debug, Serialize, Deserialize)]
pub struct Counts {
    /// The namespace.
    pub namespace: Namespace,
    /// The last worker of the previous page.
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

/// The last retained step of an instance up to a point in time.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastUntil {
    /// The instance.
    pub address: Address,
    /// The point in time.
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

/// The time of a step, if it is retained.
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

/// The history of the VM limits, each with the time at which it took effect.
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

/// The program that was active for a worker name at a point in time, if that is still known.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedAt {
    /// The worker.
    pub name: Address,
    /// The point in time.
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

/// The program that was active for a worker name before the current one, if that is still known.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedBefore {
    /// The worker.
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

/// Whether a worker's schedule is paused.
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

/// The active run that a worker's schedule started.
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

/// When the next timer of an instance fires.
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

/// Whether an instance has deferred all messages in its mailbox to a later wait.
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

/// The callback token of a step, and the id of its last request.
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

/// A page of the instances that match an expression.
impl Question for Select {
    type Answer = Selected;
    const ASKED: u32 = 15;
    const ANSWERED: u32 = 14;
    const IS_LONG: bool = true;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        door.select_here(reader, self)
    }
}
