//! The read-only queries that a shard replica can execute.
//!
//! Nodes identify queries and responses by numeric tags, which must never change.

/// Implements [`ShardQuery`] from a query's response type, its two tags, and a function of the query, the gateway and
/// the shard's state. `long` marks a query that may take milliseconds of CPU time.
macro_rules! query {
    (@is_long long) => { true };
    ($name:ident -> $response:ty, tags($query_tag:literal, $response_tag:literal), $($long:ident,)?
        |$this:pat_param, $gateway:pat_param, $reader:pat_param| $body:block) => {
        impl $crate::gateway::queries::ShardQuery for $name {
            type Response = $response;
            const QUERY_TAG: u32 = $query_tag;
            const RESPONSE_TAG: u32 = $response_tag;
            $(const IS_LONG: bool = query!(@is_long $long);)?

            fn execute(
                &self,
                $gateway: &$crate::gateway::Gateway,
                $reader: &dyn cluster::store::StateRead,
            ) -> Result<$response, cluster::query::QueryError> {
                let $this = self;
                $body
            }
        }
    };
}

pub(crate) mod callers;
mod details;
mod erasures;
pub(crate) mod expression;
mod flow;
mod isolation;
mod listing;
pub(crate) mod migration_check;
pub(crate) mod migration_preview;
mod programs;
mod records;
pub(crate) mod rehearsal;
mod routes;
mod rows;
pub(crate) mod select;
mod story_calls;
mod values;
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
use super::reply_status::{Expectation, ReplyStatus, reply_status};
use callers::OldCallers;
pub use isolation::{Backlogs, Gates, HasReceipt, MailboxBusy, QuotaUsage, StoredBytes};
pub use listing::{
    BacklogOf, CountLetters, Find, FindWaiting, ListRow, ListRows, Minutes, OpenRequests, Problems,
    RequestCounts, WaitingRows,
};
use migration_check::MigrationTarget;
use rehearsal::TakeSample;
use rows::{IsConverting, ReadRows};

pub use details::{
    Deploys, EarlyMessages, LatestRun, Links, Mailbox, RequestBodies, Resumable, SendTimes,
};
pub use erasures::{Contacts, Erasures, Recipients};
pub use flow::{CountWaits, Expired, Missed, Started, Suspects, WaitsFor};
pub use migration_check::CheckMigration;
pub use programs::{
    ContentsOf, ProgramsInUse, RecentPrograms, RunningByProgram, SharedProgram, SystemVersion,
};
pub use records::{DetailedHistory, ProblemMembers};
pub use routes::{ActiveRoute, CheckRoute, InputSearch, OutdatedInput, SetAsideNames};
pub use story_calls::{CallNames, StoryCalls};
pub use values::{FindByLabel, FindMatching, InstanceVersion, StoredRun, Versions};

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

query!(Instance -> Option<Box<DecodedInstance>>, tags(0, 0), |this, gateway, reader| {
    let Some(view) = query::instance(reader, &this.0)? else {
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
});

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

query!(Instances -> Vec<InstanceView>, tags(1, 1), |this, _, reader| {
    let (name, after) = (this.name.as_ref(), this.after.as_ref());
    query::instances(reader, &this.namespace, name, after, this.limit)
});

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

query!(History -> Vec<(u64, HistoryRecord)>, tags(2, 2), |this, _, reader| {
    query::history(reader, &this.address, this.from, this.limit)
});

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

query!(Output -> Option<OutputPage>, tags(3, 3), |this, _, reader| {
    query::output(reader, &this.address, this.from, this.limit)
});

/// Queries an instance of a reactive function and its current result.
#[derive(Debug, Serialize, Deserialize)]
pub struct Computed(pub Address);

query!(Computed -> Option<(InstanceView, Body)>, tags(4, 4), |this, gateway, reader| {
    let decoded = Instance(this.0.clone()).execute(gateway, reader)?;
    Ok(decoded.and_then(|decoded| Some((decoded.view, decoded.computed?))))
});

/// Queries the shard's record of a message, and the message's `type` or kind of input.
#[derive(Debug, Serialize, Deserialize)]
pub struct Message(pub MessageId);

query!(Message -> Option<(MessageRecord, String)>, tags(5, 5), |this, _, reader| {
    let found = query::message(reader, this.0)?;
    found.map(|one| with_kind(reader, one)).transpose()
});

/// Queries a page of the messages of a story (all messages that follow from one request).
#[derive(Debug, Serialize, Deserialize)]
pub struct Story {
    /// Any message of the story.
    pub id: MessageId,
    /// The last message of the previous page.
    pub after: Option<MessageId>,
}

query!(Story -> Vec<(MessageRecord, String)>, tags(6, 6), |this, _, reader| {
    let limit = cluster::limits::PAGE_ROWS_MAX;
    let page = query::story(reader, this.id, this.after, limit)?;
    page.into_iter().map(|one| with_kind(reader, one)).collect()
});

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

query!(Serving -> Option<ProgramId>, tags(7, 7), |this, _, reader| {
    query::active_program(reader, this.0.namespace(), this.0.name())
});

/// Queries an encoded program. The response is `None` if it is not installed in the shard.
#[derive(Debug, Serialize, Deserialize)]
pub struct Program(pub ProgramId);

query!(Program -> Option<Bytes>, tags(8, 8), |this, _, reader| {
    query::installed_program(reader, this.0)
});

/// Queries a page of the shard's dead letters, with their numbers.
#[derive(Debug, Serialize, Deserialize)]
pub struct DeadLetters {
    /// The first number.
    pub from: u64,
    /// The maximum number of rows.
    pub limit: usize,
}

query!(DeadLetters -> Vec<(u64, DeadLetter)>, tags(9, 9), |this, _, reader| {
    query::dead_letters(reader, this.from, this.limit)
});

/// Queries the sequence number of the last message that the shard sent to another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sent {
    /// The target shard.
    pub to: ShardId,
}

query!(Sent -> u64, tags(10, 10), |this, _, reader| {
    query::sent(reader, this.to)
});

/// Queries the sequence number of the last message that the shard received from another shard; 0 if none.
#[derive(Debug, Serialize, Deserialize)]
pub struct Received {
    /// The source shard.
    pub from: ShardId,
}

query!(Received -> u64, tags(11, 10), |this, _, reader| {
    query::received(reader, this.from)
});

/// Queries the last frame (a snapshot from which a replay can start) at or before a step, with its step number.
#[derive(Debug, Serialize, Deserialize)]
pub struct Frame {
    /// The instance.
    pub address: Address,
    /// The step.
    pub at: u64,
}

query!(Frame -> Option<(u64, FrameRecord)>, tags(12, 11), |this, _, reader| {
    query::frame(reader, &this.address, this.at)
});

/// Queries whether the worker has replied to a client's message.
#[derive(Debug, Serialize, Deserialize)]
pub struct Reply(pub MessageId);

query!(Reply -> ReplyStatus, tags(13, 13), |this, gateway, reader| {
    // Earlier releases do not know the status `Owed`.
    Ok(match reply_status(gateway, reader, this.0, Expectation::default())? {
        ReplyStatus::Owed(_) => ReplyStatus::Pending,
        status => status,
    })
});

/// Like [`Reply`], for a client that waits. Requires `Semantics::tracks_owed_replies`.
#[derive(Debug, Serialize, Deserialize)]
pub struct ExpectedReply(pub MessageId, pub Expectation);

query!(ExpectedReply -> ReplyStatus, tags(243, 243), |this, gateway, reader| {
    reply_status(gateway, reader, this.0, this.1)
});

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

query!(PreviewMigration -> PreviewPage, tags(14, 12), long, |this, gateway, reader| {
    gateway.preview_page(reader, &this.name, this.after.as_ref(), this.by.as_ref())
});

/// Queries a page of the instances with a status. The response is `None` if that status is not fully indexed.
#[derive(Debug, Serialize, Deserialize)]
pub struct InstancesByStatus {
    /// The status.
    pub status: DisplayStatus,
    /// The namespace or worker to list, and the page to return.
    pub of: Instances,
}

query!(InstancesByStatus -> Option<Vec<InstanceView>>, tags(16, 15), |this, _, reader| {
    let of = &this.of;
    let scope = (&of.namespace, of.name.as_ref());
    query::instances_by_status(reader, this.status, scope, of.after.as_ref(), of.limit)
});

/// Queries a page of the instances with the given labels, and the cursor of the next page.
#[derive(Debug, Serialize, Deserialize)]
pub struct Labelled {
    /// The required labels.
    pub labels: Vec<Label>,
    /// The namespace or worker to list, and the page to return.
    pub of: Instances,
}

query!(Labelled -> (Vec<InstanceView>, Option<Address>), tags(24, 23), |this, _, reader| {
    let of = &this.of;
    let scope = (&of.namespace, of.name.as_ref());
    query::labelled(reader, &this.labels, scope, of.after.as_ref(), of.limit)
});

/// Queries the labels of an instance.
#[derive(Debug, Serialize, Deserialize)]
pub struct LabelsOf(pub Address);

query!(LabelsOf -> LabelsRecord, tags(25, 24), |this, _, reader| {
    query::labels(reader, &this.0)
});

/// Queries a page of instance counts by worker and status; `None` while the shard recounts after an upgrade.
#[derive(Debug, Serialize, Deserialize)]
pub struct Counts {
    /// The namespace.
    pub namespace: Namespace,
    /// The last worker of the previous page.
    pub after: Option<Address>,
}

query!(Counts -> Option<Vec<(Address, InstanceCounts)>>, tags(17, 16), |this, _, reader| {
    query::instance_counts(reader, Some(&this.namespace), this.after.as_ref())
});

/// Queries the number of an instance's last retained step at or before a point in time.
#[derive(Debug, Serialize, Deserialize)]
pub struct LastUntil {
    /// The instance.
    pub address: Address,
    /// The point in time.
    pub until: PointInTime,
}

query!(LastUntil -> Option<u64>, tags(18, 17), |this, _, reader| {
    query::last_step_at(reader, &this.address, this.until)
});

/// Queries the time at which a history step was executed; `None` if the step is not retained.
#[derive(Debug, Serialize, Deserialize)]
pub struct StepTime {
    /// The instance.
    pub address: Address,
    /// The step.
    pub step: u64,
}

query!(StepTime -> Option<HybridTime>, tags(19, 18), |this, _, reader| {
    query::executed_at(reader, &this.address, this.step)
});

/// Queries the script limits that the shard has used, each with the time at which it took effect.
#[derive(Debug, Serialize, Deserialize)]
pub struct LimitsSince;

query!(LimitsSince -> Vec<(u64, vm::Limits)>, tags(20, 19), |_, _, reader| {
    query::limits_since(reader)
});

/// Queries the time zone rules that the shard has loaded, each with the time at which they took effect. Requires semantics
/// version 6.
#[derive(Debug, Serialize, Deserialize)]
pub struct TimeZonesSince;

query!(TimeZonesSince -> Vec<(u64, vm::time_zones::Release)>, tags(201, 201), |_, _, reader| {
    query::time_zones_since(reader, usize::MAX)
});

/// Queries the program that was deployed for a worker at a point in time, if that is still known.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedAt {
    /// The worker.
    pub name: Address,
    /// The point in time.
    pub at: HybridTime,
}

query!(ServedAt -> Option<Option<ProgramId>>, tags(21, 20), |this, _, reader| {
    query::served_at(reader, &this.name, this.at)
});

/// Queries the program that was deployed for a worker before the current one, if that is still known.
#[derive(Debug, Serialize, Deserialize)]
pub struct ServedBefore {
    /// The worker.
    pub name: Address,
}

query!(ServedBefore -> Option<ProgramId>, tags(22, 21), |this, _, reader| {
    query::served_before(reader, &this.name)
});

/// Queries whether a worker's schedule is paused.
#[derive(Debug, Serialize, Deserialize)]
pub struct IsPaused(pub Address);

query!(IsPaused -> bool, tags(23, 22), |this, _, reader| {
    query::schedule_is_paused(reader, &this.0)
});

/// Queries the still-active run that a worker's schedule started, if any.
#[derive(Debug, Serialize, Deserialize)]
pub struct ScheduledRun(pub Address);

query!(ScheduledRun -> Option<Address>, tags(29, 25), |this, _, reader| {
    query::scheduled_run(reader, &this.0)
});

/// Queries the time at which the next timer of an instance fires.
#[derive(Debug, Serialize, Deserialize)]
pub struct NextTimer(pub Address);

query!(NextTimer -> Option<u64>, tags(26, 17), |this, _, reader| {
    query::next_timer(reader, &this.0)
});

/// Queries whether an instance has set aside every message in its mailbox until the script is ready for it.
#[derive(Debug, Serialize, Deserialize)]
pub struct DefersMailbox(pub Address);

query!(DefersMailbox -> bool, tags(27, 22), |this, _, reader| {
    query::has_only_deferred_messages(reader, &this.0)
});

/// Queries the secret token in the webhook address of a script step, and the id of that step's last request.
#[derive(Debug, Serialize, Deserialize)]
pub struct CallbackToken(pub vm::StepKey);

query!(CallbackToken -> (Option<[u8; 32]>, Option<MessageId>), tags(28, 23), |this, _, reader| {
    let token = query::webhook_secrets(reader)?.token(reader, this.0)?;
    Ok((token, query::request_of_step(reader, this.0)?))
});

/// Queries the `interim` field of an open `Http` request, and the time until which it waits for its callback. Requires
/// `Semantics::accepts_interim_callbacks`.
#[derive(Debug, Serialize, Deserialize)]
pub struct InterimCondition(pub MessageId);

query!(InterimCondition -> Option<(Body, u64)>, tags(120, 120), |this, _, reader| {
    Ok(
        query::calls::awaited(reader, this.0)?.and_then(|(request, until_ms)| {
            let condition = request.data().ok()?.property("interim")?.clone();
            Some((Body::from_data(condition), until_ms))
        }),
    )
});

/// Queries the status of the stored service request of each call.
#[derive(Debug, Serialize, Deserialize)]
pub struct Requests(pub Vec<vm::CallId>);

query!(Requests -> Vec<Option<query::calls::RequestStatus>>, tags(40, 40), |this, _, reader| {
    let status = |call| query::calls::status(reader, call);
    this.0.iter().map(status).collect()
});

query!(Select -> Selected, tags(296, 296), long, |this, gateway, reader| {
    gateway.select_local(reader, this)
});
