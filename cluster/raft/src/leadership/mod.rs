//! The driver, which performs the side effects of a group's committed entries on the leader.
//!
//! It sends messages to other shards, fires timers, calls services, publishes outputs and continues queued work. A new
//! leader derives the pending actions from the state, so no work is lost on failover.

mod channels;
pub(crate) mod checkpoints;
pub(crate) mod election;
mod exchange;
pub(crate) mod history;
mod incarnations;
mod meters;
mod outbox;
mod pause;
mod program_spans;
mod requests;
mod services;
mod settings;
mod splitting;
mod stored;
mod timers;
pub(crate) mod transfer;
mod withholding;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::query::QueryError;
use cluster::store::{StateReader, StoreError};
use cluster::{Action, Command, Outcome};
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use transport::span::SpanSink;
use transport::{Incarnation, ShardId};
use vm::Semantics;

use crate::clock::ShardTime;
use crate::errors::ProposeError;
use crate::group::Group;
use crate::group::shard_proposer::ShardProposer;
use crate::latencies::Latencies;
use crate::limits::DriverLimits;
use crate::ports::Clock;
use crate::ports::bus_permissions::BusPermissions;
use crate::ports::http::HttpClient;
use crate::routing::Router;
use crate::spans;
use crate::state_machine::activity::Activity;
use crate::state_machine::agreement::AgreementStatus;
use crate::state_machine::extent::Extent;
use crate::state_machine::load::Load;
use crate::state_machine::shard::DriverEvent;
use crate::state_machine::span_backlog::SpanBacklog;
use channels::Announced;
pub use meters::RateMeters;
use pause::{HeldActions, Phase};
pub use program_spans::ProgramSpanSink;
use requests::Requests;
pub use services::OpenStreams;

/// The dependencies of the driver, which performs a shard's side effects on its leader.
#[derive(Clone)]
pub struct DriverParts {
    /// The shard.
    pub shard: ShardId,
    /// The shard's incarnation.
    pub incarnation: Incarnation,
    /// The raft group.
    pub group: Group,
    /// The proposer for the driver's own commands.
    pub proposer: ShardProposer,
    /// The shards of the group.
    pub extent: Arc<Extent>,
    /// The load counters of the group.
    pub load: Arc<Load>,
    /// Read access to the store of the whole group.
    pub store: Arc<dyn StateReader>,
    /// Read access to the shard's state.
    pub reader: Arc<dyn StateReader>,
    /// The router to other shards.
    pub router: Arc<Router>,
    /// The driver's limits.
    pub limits: Arc<DriverLimits>,
    /// The clock for spans.
    pub clock: Arc<dyn Clock>,
    /// The `Http` responses that are being forwarded in parts.
    pub streams: Arc<OpenStreams>,
    /// The rates at which the group's requests leave.
    pub meters: Arc<RateMeters>,
    /// The client for `Http` requests.
    pub http: Arc<dyn HttpClient>,
    /// The permissions of workers on the bus.
    pub bus_permissions: Arc<dyn BusPermissions>,
    /// The shard's clock, which decides when timers are due.
    pub time: Arc<ShardTime>,
    /// The sink for message spans.
    pub spans: Arc<dyn SpanSink>,
    /// The sink for the spans of programs.
    pub program_spans: Option<Arc<dyn ProgramSpanSink>>,
    /// The spans of programs that have not been exported.
    pub span_backlog: Arc<SpanBacklog>,
    /// The sink for the console output of workers.
    pub console: Option<Arc<dyn ConsoleSink>>,
    /// Whether this replica's state hash matches those of the other replicas.
    pub agreement_status: Arc<AgreementStatus>,
    /// The worker statistics.
    pub activity: Arc<Activity>,
    /// The latency histograms.
    pub latencies: Latencies,
}

/// Receives the console output of the turns that this node applies as their leader.
pub trait ConsoleSink: std::fmt::Debug + Send + Sync {
    /// Records the output of one turn, without blocking.
    fn record(&self, turn: &cluster::action::TurnEvent);
}

impl DriverParts {
    /// Returns the dependencies of another shard of the group.
    fn of_shard(&self, shard: ShardId) -> Arc<Self> {
        Arc::new(Self {
            shard,
            reader: self.extent.reader(&self.store, shard),
            ..self.clone()
        })
    }

    /// Returns whether all nodes have a feature.
    fn supports(&self, feature: fn(Semantics) -> bool) -> bool {
        feature(self.router.states.borrow().semantics)
    }

    /// Proposes a command to the shard once.
    async fn try_propose(&self, command: Command) -> Result<Vec<Outcome>, ProposeError> {
        self.proposer.propose(self.shard, vec![command]).await
    }

    /// Proposes a command until it is committed or leadership is lost. The command must be idempotent.
    async fn propose(&self, command: Command) {
        self.propose_all(&[command]).await;
    }

    /// Like [`DriverParts::propose`], for several commands in one entry.
    async fn propose_all(&self, commands: &[Command]) {
        loop {
            match self.proposer.propose(self.shard, commands.to_vec()).await {
                Ok(_) => return,
                Err(ProposeError::NotLeader { .. }) if !self.group.leads() => return,
                Err(error) => {
                    tracing::debug!(shard = %self.shard, %error, "driver proposal failed; retrying");
                    tokio::time::sleep(Duration::from_millis(self.limits.propose_retry_ms)).await;
                }
            }
        }
    }
}

/// Logs that the state of a shard cannot be read, unless this node has just closed its replica.
fn log_unreadable(shard: ShardId, what: &str, error: &QueryError) {
    match error {
        QueryError::Store(StoreError::Closed { .. }) => {
            tracing::debug!(%shard, what, "replica closed while the leader was reading it");
        }
        error => tracing::error!(%shard, what, %error, "the leader cannot read the shard's state"),
    }
}

/// Processes a group's driver events until its state machine is dropped. `parts` are those of its first shard.
pub async fn run(parts: Arc<DriverParts>, mut events: mpsc::UnboundedReceiver<DriverEvent>) {
    let mut shards = BTreeMap::<ShardId, Leadership>::new();
    let mut tasks = JoinSet::new();
    let mut states = parts.router.states.clone();
    let mut phase = Phase::of(&states.borrow_and_update());
    let (prepared, mut prepared_tickets) = mpsc::unbounded_channel();
    loop {
        let event = tokio::select! {
            biased;
            Ok(()) = states.changed() => {
                let next = Phase::of(&states.borrow_and_update());
                if std::mem::replace(&mut phase, next) != next {
                    shards.values_mut().for_each(|shard| shard.enter(next));
                }
                continue;
            }
            event = events.recv() => event,
            Some(_ticket) = prepared_tickets.recv() => continue,
        };
        let Some(event) = event else { return };
        match event {
            DriverEvent::BecameLeader(pending) => {
                tracing::debug!(shard = %parts.shard, "group driver started");
                let (now, more) = (parts.clock.unix_nanos(), Arc::new(Notify::new()));
                tasks = JoinSet::new();
                tasks.spawn(continue_queued_work(Arc::clone(&parts), Arc::clone(&more)));
                tasks.spawn(splitting::run(Arc::clone(&parts)));
                tasks.spawn(withholding::run(Arc::clone(&parts), prepared.clone()));
                tasks.spawn(program_spans::export(Arc::clone(&parts)));
                for (shard, actions) in pending {
                    program_spans::mark_takeover(&parts, &actions);
                    let mut started =
                        Leadership::start(&parts.of_shard(shard), Arc::clone(&more), phase);
                    started.perform(actions, (now, now));
                    shards.insert(shard, started);
                }
            }
            DriverEvent::Actions {
                actions,
                start_unix_nanos,
                end_unix_nanos,
            } => {
                for (shard, actions) in actions {
                    if let Some(leadership) = shards.get_mut(&shard) {
                        leadership.perform(actions, (start_unix_nanos, end_unix_nanos));
                    }
                }
            }
            DriverEvent::Split(at) => drop(shards.split_off(&at)),
            DriverEvent::LostLeadership => {
                shards.clear();
                tasks.abort_all();
            }
        }
    }
}

/// Proposes `Continue`, which runs the queued work of all shards, whenever `more` is notified. Concurrent notifications
/// coalesce.
async fn continue_queued_work(parts: Arc<DriverParts>, more: Arc<Notify>) {
    for round in 0..=usize::MAX {
        more.notified().await;
        // A long turn can use up the budget, so each shard goes first in turn.
        let mut shards = parts.extent.shards();
        let first = shards.nth(round % shards.len().max(1));
        let first = first.map_or(parts.shard, ShardId);
        let command = settings::background(&parts, Command::Continue);
        if let Err(error) = parts.proposer.propose(first, vec![command]).await {
            tracing::debug!(shard = %first, %error, "driver proposal failed; retrying");
            tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
            more.notify_one();
        }
    }
}

/// The tasks of one shard in one term of leadership. Dropping it aborts them.
struct Leadership {
    parts: Arc<DriverParts>,
    tasks: JoinSet<()>,
    timer: watch::Sender<Option<u64>>,
    outputs: mpsc::UnboundedSender<cluster::action::OutputEvent>,
    ordered: mpsc::UnboundedSender<cluster::action::ServiceCall>,
    requests: Requests,
    held: HeldActions,
    more: Arc<Notify>,
    calls: Arc<Semaphore>,
    pumps: BTreeMap<(ShardId, Incarnation), mpsc::UnboundedSender<Announced>>,
}

impl Leadership {
    fn start(parts: &Arc<DriverParts>, more: Arc<Notify>, phase: Phase) -> Self {
        let mut tasks = JoinSet::new();
        let (timer, due) = watch::channel(None);
        tasks.spawn(timers::run(Arc::clone(parts), due));
        tasks.spawn(settings::run(Arc::clone(parts)));
        let (outputs, emitted) = mpsc::unbounded_channel();
        tasks.spawn(outbox::run(Arc::clone(parts), emitted));
        let (ordered, in_order) = mpsc::unbounded_channel();
        tasks.spawn(stored::run_ordered(Arc::clone(parts), in_order));
        Self {
            parts: Arc::clone(parts),
            tasks,
            timer,
            outputs,
            ordered,
            requests: Requests::start(parts),
            held: HeldActions::new(phase),
            more,
            calls: Arc::new(Semaphore::new(parts.limits.service_calls_max)),
            pumps: BTreeMap::new(),
        }
    }

    /// Starts the actions of an entry, except those that a pause holds back.
    fn perform(&mut self, actions: Vec<Action>, times: (u64, u64)) {
        self.parts.activity.note(&actions);
        let admitted = self.held.admit(actions);
        self.start_actions(admitted, times);
    }

    /// Starts the actions that a new phase of the pause releases.
    fn enter(&mut self, phase: Phase) {
        let (released, now) = (self.held.enter(phase), self.parts.clock.unix_nanos());
        self.start_actions(released, (now, now));
    }

    /// Starts the actions in order.
    fn start_actions(&mut self, actions: Vec<Action>, times: (u64, u64)) {
        while self.tasks.try_join_next().is_some() {}
        for action in actions {
            match action {
                Action::Send(batch) => self.pump(batch, times.1),
                Action::Timer { at_ms } => {
                    self.timer.send_replace(Some(at_ms));
                }
                Action::Perform(call) if stored::is_ordered(&call) => {
                    let _ = self.ordered.send(call);
                }
                Action::Perform(call) => {
                    let parts = Arc::clone(&self.parts);
                    let calls = Arc::clone(&self.calls);
                    self.tasks.spawn(stored::perform(parts, calls, call));
                }
                Action::Dispatch(mut request) => {
                    // The service receives the sampling decision in the `traceparent` header.
                    let is_sampled = spans::is_sampled(&request.stamp, &*self.parts.spans);
                    request.stamp.trace.set_sampled(is_sampled);
                    self.requests.send(request);
                }
                Action::AbandonRequest(request) => self.requests.abort(request),
                Action::Reported {
                    service,
                    request,
                    error,
                } => self.requests.end_attempt(service, request, error),
                Action::Continue => self.more.notify_one(),
                Action::Output(output) => {
                    let _ = self.outputs.send(output);
                }
                Action::Turn(turn) => {
                    if self.parts.spans.is_enabled() {
                        spans::turn(&turn, times, &*self.parts.spans);
                    }
                    if let Some(console) = &self.parts.console
                        && !turn.console.is_empty()
                    {
                        console.record(&turn);
                    }
                }
                Action::Settled(settled) => {
                    if self.parts.spans.is_enabled() {
                        spans::settled(&settled, times, &*self.parts.spans);
                    }
                }
                Action::StoryStarted(stamp) => {
                    if self.parts.spans.is_enabled() {
                        spans::story_root(&stamp, times, &*self.parts.spans);
                    }
                }
                Action::RunEnded(_) | Action::Replied(_) | Action::Spans(_) => {}
                Action::Skipped { run, active } => {
                    tracing::info!(%run, %active, "schedule skipped a run because the previous one is still running");
                }
                Action::Missed { first, last, count } => {
                    tracing::warn!(%first, %last, count, "schedule missed runs; start them with `troupe schedules backfill`");
                }
                Action::Handshake(other) => {
                    self.tasks
                        .spawn(incarnations::meet(Arc::clone(&self.parts), other));
                }
            }
        }
    }

    fn pump(&mut self, batch: cluster::action::ChannelBatch, at_unix_nanos: u64) {
        let channel = (batch.target, batch.target_incarnation);
        let (parts, tasks) = (&self.parts, &mut self.tasks);
        let pump = self.pumps.entry(channel).or_insert_with(|| {
            let (announce, announced) = mpsc::unbounded_channel();
            tasks.spawn(channels::run(Arc::clone(parts), channel, announced));
            announce
        });
        let _ = pump.send(Announced {
            batch,
            at_unix_nanos,
        });
    }
}
