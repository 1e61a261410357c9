//! The bodies of the HTTP interface, as types. The node's handlers come before them; after them the command line and
//! the load generator, which are clients of the same interface. They name nothing else of the node, so that a client
//! compiles without it. What travels between nodes has types of its own in `transport` and `cluster`; nothing here is
//! ever logged or sent on the bus.
#![forbid(unsafe_code)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod access;
mod calls;
mod cluster;
mod dead_letters;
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
    RecoverRequest, RecoveryView, ReplicaView, SemanticsRequest, ShardView, TransferRequest,
};
pub use dead_letters::{DeadLetterFilter, DeadLetterPage, DeadLetterView, DeadLettersDone};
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
    OlderView, ProgramView, ReplacedView, RollbackResponse, ServedPage, ServedView, SourceFile,
    WaitView, WorkerView,
};
pub use reactive::{ReactiveEvent, ReactiveView, SourceView};
pub use schedules::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};
pub use services::{ServicePage, ServiceView};
