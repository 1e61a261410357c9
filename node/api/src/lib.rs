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
mod health;
mod instances;
mod isolation;
mod json;
mod messages;
mod past;
mod problem;
mod programs;
mod reactive;
mod schedules;
mod services;

pub use access::WhoView;
pub use calls::{CallErrorView, CallView, FailCallRequest};
pub use cluster::{
    BehindView, ClusterView, NodeProblem, NodeView, PlaceView, RebalanceRequest, RebalanceView,
    RecoverRequest, RecoveryView, ReleasedBackup, ReplicaView, SemanticsRequest, ShardView,
    TransferRequest,
};
pub use dead_letters::{
    DeadLetterFilter, DeadLetterId, DeadLetterPage, DeadLetterView, DeadLettersDone,
};
pub use health::{FailingSubscription, Readiness};
pub use instances::{
    CountPage, CountView, ErrorView, HistoryEvent, HistoryPage, InstancePage, InstanceSummary,
    InstanceView, LineView, OutboxMessage, OutboxPage, QueriedView, StackFrame, StartRequest,
    UnresolvedView,
};
pub use isolation::{BacklogPage, BacklogView, QuotaLimits, QuotaView, WorkerActionView};
pub use json::JsonText;
pub use messages::{Accepted, LeftView, MessageView, Outcome, StoryMessage, StoryView};
pub use past::{
    ChosenView, CommandView, ForkRequest, ForkView, ForkedView, FoundView, MomentRequest,
    MomentView, PastPage, PastStep, QueryPage, QueryRequest, RecordRequest, SaidView, SentView,
    StepView, StoodView, TurnView, VerificationView,
};
pub use problem::Problem;
pub use programs::{
    Accept, ChangedStates, DeployRequest, DeployResponse, LintView, MigrateRequest, MigratedView,
    OlderView, ProgramView, ReplacedView, RollbackResponse, ServedPage, DeployedWorkerView, SourceFile,
    WaitView, WorkerView,
};
pub use reactive::{ReactiveEvent, ReactiveView, SourceView};
pub use schedules::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};
pub use services::{ServicePage, ServiceView};
