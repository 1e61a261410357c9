//! The read-only queries that a shard replica can execute.
//!
//! Nodes identify queries and responses by numeric tags, which must never change.

pub(crate) mod expression;
mod flow;
mod isolation;
pub(crate) mod migration_preview;
pub(crate) mod select;
pub mod wire;

use bytes::Bytes;
use cluster::message::{Body, ProgramId};
use cluster::query::{self, InstanceView, Label, OutputPage, PointInTime, QueryError};
use cluster::record::{
    DeadLetter, DisplayStatus, FrameRecord, HistoryRecord, InstanceCounts, LabelsRecord,
    MessageRecord,
};
use cluster::store::StateRead;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime, MessageId, Namespace, ShardId};

use super::Gateway;
use super::queries::migration_preview::{MigrationTarget, PreviewPage};
use super::queries::select::{Select, Selected};
use super::reply_status::{ReplyStatus, reply_status};
pub use isolation::{Backlogs, QuotaUsage, StoredBytes};

pub use flow::{Missed, WaitsFor};

/// A read-only query on a shard's state.
pub trait ShardQuery: Serialize + DeserializeOwned + Send + Sync {
    /// The result type.
    type Response: Serialize + DeserializeOwned + Send;
    /// The query's tag on the wire.
    const QUERY_TAG: u32;
    /// The response's tag on the wire.
    const RESPONSE_TAG: u32;
    /// Whether execution may take milliseconds of CPU time.
    const IS_LONG: bool = false;

    /// Executes the query.
    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError>;
}

/// An instance with its decoded state.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DecodedInstance {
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

impl ShardQuery for Instance {
    type Response = Option<Box<DecodedInstance>>;
    const QUERY_TAG: u32 = 0;
    const RESPONSE_TAG: u32 = 0;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        let Some(view) = query::instance(reader, &self.0)? else {
            return Ok(None);
        };
        let decode = || query::decoded_program(reader, view.program);
        let (mut state, mut computed) = (Vec::new(), None);
        if let Some(program) = gateway.programs.get(view.program, decode)? {
            state = query::open_states(&program, &view)?;
            computed = query::shown_result(&program, &view)?;
        }
        Ok(Some(Box::new(DecodedInstance {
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

impl ShardQuery for Instances {
    type Response = Vec<InstanceView>;
    const QUERY_TAG: u32 = 1;
    const RESPONSE_TAG: u32 = 1;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for History {
    type Response = Vec<(u64, HistoryRecord)>;
    const QUERY_TAG: u32 = 2;
    const RESPONSE_TAG: u32 = 2;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for Output {
    type Response = Option<OutputPage>;
    const QUERY_TAG: u32 = 3;
    const RESPONSE_TAG: u32 = 3;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::output(reader, &self.address, self.from, self.limit)
    }
}

/// An instance of a reactive function with its result, if it has one.
#[derive(Debug, Serialize, Deserialize)]
pub struct Computed(pub Address);

impl ShardQuery for Computed {
    type Response = Option<(InstanceView, Body)>;
    const QUERY_TAG: u32 = 4;
    const RESPONSE_TAG: u32 = 4;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        let decoded = Instance(self.0.clone()).execute(gateway, reader)?;
        Ok(decoded.and_then(|decoded| Some((decoded.view, decoded.computed?))))
    }
}

/// The record and kind of a message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Message(pub MessageId);

impl ShardQuery for Message {
    type Response = Option<(MessageRecord, String)>;
    const QUERY_TAG: u32 = 5;
    const RESPONSE_TAG: u32 = 5;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for Story {
    type Response = Vec<(MessageRecord, String)>;
    const QUERY_TAG: u32 = 6;
    const RESPONSE_TAG: u32 = 6;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for Serving {
    type Response = Option<ProgramId>;
    const QUERY_TAG: u32 = 7;
    const RESPONSE_TAG: u32 = 7;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::active_program(reader, self.0.namespace(), self.0.name())
    }
}

/// An encoded program, if it is installed in the shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct Program(pub ProgramId);

impl ShardQuery for Program {
    type Response = Option<Bytes>;
    const QUERY_TAG: u32 = 8;
    const RESPONSE_TAG: u32 = 8;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for DeadLetters {
    type Response = Vec<(u64, DeadLetter)>;
    const QUERY_TAG: u32 = 9;
    const RESPONSE_TAG: u32 = 9;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::dead_letters(reader, self.from, self.limit)
    }
}

/// The last sequence number that the shard sent to another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sent {
    /// The target shard.
    pub to: ShardId,
}

impl ShardQuery for Sent {
    type Response = u64;
    const QUERY_TAG: u32 = 10;
    const RESPONSE_TAG: u32 = 10;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::sent(reader, self.to)
    }
}

/// The last sequence number that the shard received from another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Received {
    /// The source shard.
    pub from: ShardId,
}

impl ShardQuery for Received {
    type Response = u64;
    const QUERY_TAG: u32 = 11;
    const RESPONSE_TAG: u32 = 10;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::received(reader, self.from)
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

impl ShardQuery for Frame {
    type Response = Option<(u64, FrameRecord)>;
    const QUERY_TAG: u32 = 12;
    const RESPONSE_TAG: u32 = 11;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::frame(reader, &self.address, self.at)
    }
}

/// The status of the reply to a client's message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply(pub MessageId);

impl ShardQuery for Reply {
    type Response = ReplyStatus;
    const QUERY_TAG: u32 = 13;
    const RESPONSE_TAG: u32 = 13;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        reply_status(gateway, reader, self.0)
    }
}

/// A page of running instances, counted by program, with an optional migration preview.
#[derive(Debug, Serialize, Deserialize)]
pub struct PreviewMigration {
    /// The worker.
    pub name: Address,
    /// The last instance of the previous page.
    pub after: Option<Address>,
    /// The migration to preview.
    pub by: Option<MigrationTarget>,
}

impl ShardQuery for PreviewMigration {
    type Response = PreviewPage;
    const QUERY_TAG: u32 = 14;
    const RESPONSE_TAG: u32 = 12;
    const IS_LONG: bool = true;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        gateway.preview_page(reader, &self.name, self.after.as_ref(), self.by.as_ref())
    }
}

/// A page of instances with a given status; `None` if the shard has no complete index for it.
#[derive(Debug, Serialize, Deserialize)]
pub struct InstancesByStatus {
    /// The status.
    pub status: DisplayStatus,
    /// The scope and page.
    pub of: Instances,
}

impl ShardQuery for InstancesByStatus {
    type Response = Option<Vec<InstanceView>>;
    const QUERY_TAG: u32 = 16;
    const RESPONSE_TAG: u32 = 15;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let of = &self.of;
        let scope = (&of.namespace, of.name.as_ref());
        query::instances_by_status(reader, self.status, scope, of.after.as_ref(), of.limit)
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

impl ShardQuery for Labelled {
    type Response = (Vec<InstanceView>, Option<Address>);
    const QUERY_TAG: u32 = 24;
    const RESPONSE_TAG: u32 = 23;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let of = &self.of;
        let scope = (&of.namespace, of.name.as_ref());
        query::labelled(reader, &self.labels, scope, of.after.as_ref(), of.limit)
    }
}

/// The labels of an instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct LabelsOf(pub Address);

impl ShardQuery for LabelsOf {
    type Response = LabelsRecord;
    const QUERY_TAG: u32 = 25;
    const RESPONSE_TAG: u32 = 24;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for Counts {
    type Response = Option<Vec<(Address, InstanceCounts)>>;
    const QUERY_TAG: u32 = 17;
    const RESPONSE_TAG: u32 = 16;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::instance_counts(reader, Some(&self.namespace), self.after.as_ref())
    }
}

/// The last retained step of an instance up to a point in time.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastUntil {
    /// The instance.
    pub address: Address,
    /// The point in time.
    pub until: PointInTime,
}

impl ShardQuery for LastUntil {
    type Response = Option<u64>;
    const QUERY_TAG: u32 = 18;
    const RESPONSE_TAG: u32 = 17;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::last_step_at(reader, &self.address, self.until)
    }
}

/// The time of a step, if it is retained.
#[derive(Debug, Serialize, Deserialize)]
pub struct StepTime {
    /// The instance.
    pub address: Address,
    /// The step.
    pub step: u64,
}

impl ShardQuery for StepTime {
    type Response = Option<HybridTime>;
    const QUERY_TAG: u32 = 19;
    const RESPONSE_TAG: u32 = 18;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::executed_at(reader, &self.address, self.step)
    }
}

/// The history of the VM limits, each with the time at which it took effect.
#[derive(Debug, Serialize, Deserialize)]
pub struct LimitsSince;

impl ShardQuery for LimitsSince {
    type Response = Vec<(u64, vm::Limits)>;
    const QUERY_TAG: u32 = 20;
    const RESPONSE_TAG: u32 = 19;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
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

impl ShardQuery for ServedAt {
    type Response = Option<Option<ProgramId>>;
    const QUERY_TAG: u32 = 21;
    const RESPONSE_TAG: u32 = 20;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::served_at(reader, &self.name, self.at)
    }
}

/// The program that was active for a worker name before the current one, if that is still known.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedBefore {
    /// The worker.
    pub name: Address,
}

impl ShardQuery for ServedBefore {
    type Response = Option<ProgramId>;
    const QUERY_TAG: u32 = 22;
    const RESPONSE_TAG: u32 = 21;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::served_before(reader, &self.name)
    }
}

/// Whether a worker's schedule is paused.
#[derive(Debug, Serialize, Deserialize)]
pub struct IsPaused(pub Address);

impl ShardQuery for IsPaused {
    type Response = bool;
    const QUERY_TAG: u32 = 23;
    const RESPONSE_TAG: u32 = 22;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::schedule_is_paused(reader, &self.0)
    }
}

/// The active run that a worker's schedule started.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScheduledRun(pub Address);

impl ShardQuery for ScheduledRun {
    type Response = Option<Address>;
    const QUERY_TAG: u32 = 29;
    const RESPONSE_TAG: u32 = 25;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::scheduled_run(reader, &self.0)
    }
}

/// When the next timer of an instance fires.
#[derive(Debug, Serialize, Deserialize)]
pub struct NextTimer(pub Address);

impl ShardQuery for NextTimer {
    type Response = Option<u64>;
    const QUERY_TAG: u32 = 26;
    const RESPONSE_TAG: u32 = 17;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::next_timer(reader, &self.0)
    }
}

/// Whether an instance has deferred all messages in its mailbox to a later wait.
#[derive(Debug, Serialize, Deserialize)]
pub struct DefersMailbox(pub Address);

impl ShardQuery for DefersMailbox {
    type Response = bool;
    const QUERY_TAG: u32 = 27;
    const RESPONSE_TAG: u32 = 22;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        query::has_only_deferred_messages(reader, &self.0)
    }
}

/// The callback token of a step, and the id of its last request.
#[derive(Debug, Serialize, Deserialize)]
pub struct CallbackToken(pub vm::StepKey);

impl ShardQuery for CallbackToken {
    type Response = (Option<[u8; 32]>, Option<MessageId>);
    const QUERY_TAG: u32 = 28;
    const RESPONSE_TAG: u32 = 23;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        Ok((
            query::webhook_token(reader, self.0)?,
            query::request_of_step(reader, self.0)?,
        ))
    }
}

/// The status of the requests of these calls.
#[derive(Debug, Serialize, Deserialize)]
pub struct Requests(pub Vec<vm::CallId>);

impl ShardQuery for Requests {
    type Response = Vec<Option<query::calls::RequestStatus>>;
    const QUERY_TAG: u32 = 40;
    const RESPONSE_TAG: u32 = 40;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        let status = |call| query::calls::status(reader, call);
        self.0.iter().map(status).collect()
    }
}

/// A page of the instances that match an expression.
impl ShardQuery for Select {
    type Response = Selected;
    const QUERY_TAG: u32 = 15;
    const RESPONSE_TAG: u32 = 14;
    const IS_LONG: bool = true;

    fn execute(
        &self,
        gateway: &Gateway,
        reader: &dyn StateRead,
    ) -> Result<Self::Response, QueryError> {
        gateway.select_local(reader, self)
    }
}
