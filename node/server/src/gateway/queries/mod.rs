//! The read-only queries that a shard replica can execute.
//!
//! Nodes identify queries and responses by numeric tags, which must never change.

mod details;
pub(crate) mod expression;
mod flow;
mod isolation;
mod listing;
pub(crate) mod migration_check;
pub(crate) mod migration_preview;
mod programs;
mod records;
pub(crate) mod select;
mod story_calls;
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
use super::queries::migration_preview::PreviewPage;
use super::queries::select::{Select, Selected};
use super::reply_status::{ReplyStatus, reply_status};
pub use isolation::{Backlogs, QuotaUsage, StoredBytes};
pub use listing::{
    BacklogOf, CountLetters, Find, ListRow, ListRows, Minutes, OpenRequests, Problems,
    RequestCounts,
};
use migration_check::MigrationTarget;

pub use details::{Deploys, LatestRun, Links, Mailbox, RequestBodies, SendTimes};
pub use flow::{Missed, WaitsFor};
pub use migration_check::CheckMigration;
pub use programs::{ProgramsInUse, RecentPrograms, SharedProgram};
pub use records::{DetailedHistory, ProblemMembers};
pub use story_calls::{CallNames, StoryCalls};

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

/// Queries an instance with its decoded state.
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

/// Queries a page of the instances of a namespace or worker.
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

/// Queries a page of an instance's history steps, with their numbers.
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

/// Queries a page of an instance's outbox. The response is `None` if the instance does not exist.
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

/// Queries an instance of a reactive function and its current result.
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

/// Queries the shard's record of a message, and the message's `type` or kind of input.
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

/// Queries a page of the messages of a story (all messages that follow from one request).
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

/// Queries the active program of a worker. Must be sent to the shard that routes the worker's name.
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

/// Queries an encoded program. The response is `None` if it is not installed in the shard.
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

/// Queries a page of the shard's dead letters, with their numbers.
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

/// Queries the sequence number of the last message that the shard sent to another shard; 0 if none.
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

/// Queries the sequence number of the last message that the shard received from another shard; 0 if none.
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

/// Queries the last frame (a snapshot from which a replay can start) at or before a step, with its step number.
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

/// Queries whether the worker has replied to a client's message.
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

/// Counts one page of a worker's running instances by program, and optionally previews their migration.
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

/// Queries a page of the instances with a status. The response is `None` if that status is not fully indexed.
#[derive(Debug, Serialize, Deserialize)]
pub struct InstancesByStatus {
    /// The status.
    pub status: DisplayStatus,
    /// The namespace or worker to list, and the page to return.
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

/// Queries a page of the instances with the given labels, and the cursor of the next page.
#[derive(Debug, Serialize, Deserialize)]
pub struct Labelled {
    /// The required labels.
    pub labels: Vec<Label>,
    /// The namespace or worker to list, and the page to return.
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

/// Queries the labels of an instance.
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

/// Queries a page of instance counts by worker and status; `None` while the shard recounts after an upgrade.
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

/// Queries the number of an instance's last retained step at or before a point in time.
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

/// Queries the time at which a history step was executed; `None` if the step is not retained.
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

/// Queries the script limits that the shard has used, each with the time at which it took effect.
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

/// Queries the program that was deployed for a worker at a point in time, if that is still known.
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

/// Queries the program that was deployed for a worker before the current one, if that is still known.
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

/// Queries whether a worker's schedule is paused.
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

/// Queries the still-active run that a worker's schedule started, if any.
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

/// Queries the time at which the next timer of an instance fires.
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

/// Queries whether an instance has set aside every message in its mailbox until the script is ready for it.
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

/// Queries the secret token in the webhook address of a script step, and the id of that step's last request.
#[derive(Debug, Serialize, Deserialize)]
pub struct CallbackToken(pub vm::StepKey);

impl ShardQuery for CallbackToken {
    type Response = (Option<[u8; 32]>, Option<MessageId>);
    const QUERY_TAG: u32 = 28;
    const RESPONSE_TAG: u32 = 23;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        Ok((
            query::webhook_secrets(reader)?.token(reader, self.0)?,
            query::request_of_step(reader, self.0)?,
        ))
    }
}

/// Queries the `interim` field of an open `Http` request, and the time until which it waits for its callback. Requires
/// `Semantics::accepts_interim_callbacks`.
#[derive(Debug, Serialize, Deserialize)]
pub struct InterimCondition(pub MessageId);

impl ShardQuery for InterimCondition {
    type Response = Option<(Body, u64)>;
    const QUERY_TAG: u32 = 120;
    const RESPONSE_TAG: u32 = 120;

    fn execute(&self, _: &Gateway, reader: &dyn StateRead) -> Result<Self::Response, QueryError> {
        Ok(
            query::calls::awaited(reader, self.0)?.and_then(|(request, until_ms)| {
                let condition = request.data().ok()?.property("interim")?.clone();
                Some((Body::from_data(condition), until_ms))
            }),
        )
    }
}

/// Queries the status of the stored service request of each call.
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
