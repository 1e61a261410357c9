//! Request and response types of the HTTP API, shared by the server, the CLI and the benchmark.
//!
//! This crate depends on no other Troupe crate, so a client compiles without the server. Its types are never written to
//! the log or exchanged between nodes; `transport` and `cluster` define those formats.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod access;
mod calls;
mod cluster;
mod dead_letters;
mod deploys;
mod filter;
mod health;
mod instances;
mod isolation;
mod jobs;
mod json;
pub mod live;
mod messages;
mod problem;
mod reactive;
mod replay;
mod runs;
mod schedules;
mod services;
mod user_tokens;

pub use access::{IdentityView, InfoView, NamespacePage, SignInProvider, SignInToken, SignInView};
pub use calls::{
    AttemptView, CallErrorView, CallRecordPage, CallRecordView, CallRequestView, CallView,
    FailCallRequest, StepCallView,
};
pub use cluster::clock::{AdvanceClock, ClockView};
pub use cluster::compaction::{CompactionView, NodeCompaction};
pub use cluster::erasures::{Erasure, ErasureList, ListedErasure};
pub use cluster::groups::{GroupView, ShardRange, SplitRequest, SplitView};
pub use cluster::pause::{RequestCount, RequestCountPage, ResumeCluster, ResumedCluster};
pub use cluster::time_zones::{TimeZonesRequest, TimeZonesView};
pub use cluster::{
    BackupStatus, ClusterView, LaggingReplicaView, NodeProblem, NodeView, PlacementView,
    RebalanceRequest, RebalanceView, RecoverRequest, RecoveryView, ReleasedBackup, ReplicaView,
    SemanticsRequest, ShardView, StoredBackup, TransferRequest,
};
pub use dead_letters::{
    DeadLetterCounts, DeadLetterFilter, DeadLetterGroup, DeadLetterPage, DeadLetterRef,
    DeadLetterView, DeadLettersResult,
};
pub use deploys::models::WorkerModel;
pub use deploys::programs::{
    Accept, ChangedStates, DeployOutcome, DeployRequest, DeployResponse, DeployedWorkerPage,
    DeployedWorkerView, DifferenceView, LintView, MigrateRequest, MigratedView, MovingView,
    ObsoleteView, OutdatedInstancesView, PackageLink, ProgramView, ReleasedView, ReplacedView,
    RollbackResponse, SourceFile, StrandedView, WaitView, WorkerView,
};
pub use deploys::releases::{ReleasePage, ReleaseView, RollbackRequest};
pub use deploys::stored::StoredFields;
pub use deploys::versions::{VersionDetails, VersionPage, VersionView, WorkerKind};
pub use filter::{InstanceFilter, InstanceOrder};
pub use health::{FailingSubscription, Readiness};
pub use instances::overview::{
    ActivityMinute, ActivityPage, EndedWait, ProblemGroup, ProblemPage, UnblockRequest,
    UnblockView, UndeclaredHost, UnsafeWorker,
};
pub use instances::{
    CountPage, CountView, ErrorView, FrameView, HandlerErrorView, HistoryEvent, HistoryPage,
    InstancePage, InstanceSummary, InstanceView, LineView, OpenWaitView, OutboxMessage, OutboxPage,
    QueryResultView, ResumeDecision, SizeView, StackFrame, StackView, StartRequest, UnresolvedView,
};
pub use isolation::{
    BacklogPage, BacklogView, QuotaLimits, QuotaView, ServiceLimitPage, ServiceLimitView,
    ServiceLimits, WorkerActionView,
};
pub use jobs::{
    BatchAction, BatchFailure, BatchPage, BatchView, JobStatus, JobView, MigrationPage,
    MigrationView, SelectedRun, SelectedRunPage, StartBatch, StartMigration, UndecidedRequest,
};
pub use json::JsonText;
pub use messages::{
    Accepted, MessageView, Outcome, StoryMessage, StoryView, TerminationView, WebhookReceipt,
};
pub use problem::{Problem, limit_remedy};
pub use reactive::{LiveValueView, ReactiveEvent, ReactiveView, SourceView};
pub use replay::{
    CommandView, ForkInstanceView, ForkMessageView, ForkRequest, ForkView, InstanceAtView,
    MomentRequest, MomentView, PastPage, PastStep, QueryPage, QueryRequest, QueryRowView,
    QueryTable, RecordRequest, SentView, StepSearchView, StepView, TurnView, VerificationView,
};
pub use runs::{
    EarlyMessage, EarlyMessagePage, MailboxMessage, MailboxPage, RunPage, RunResult, RunView,
};
pub use schedules::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};
pub use services::{
    ServiceFailure, ServicePage, ServiceRequestPage, ServiceRequestView, ServiceView, socket,
};
pub use user_tokens::{UserGrant, UserLimits, UserTokenRequest, UserTokenView, ValueGrant};

/// The request header with which the sender of a message announces that it will fetch the reply in a later request.
pub const EXPECT_REPLY: &str = "Troupe-Expect-Reply";

/// The response header with the id of the oldest retained event, if earlier output of the requested run is gone.
pub const OUTPUT_GAP: &str = "Troupe-Output-Gap";

/// The preference, in the header `Prefer`, for a slow response to arrive as the last event of a stream.
pub const KEEP_ALIVE: &str = "troupe-keep-alive";

/// The kind of the [`NodeProblem`] by which a node reports that its settings have refused the request of a worker.
pub const REFUSED_REQUEST: &str = "request";
