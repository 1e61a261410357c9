//! What the leader of a shard does after commit: pump channels, fire timers, perform effects,
//! publish outputs, go on with queued work. The shard's machine comes before it, other shards, the
//! bus and the shard's own proposer after it. Guarantees: it begins with what is owed by state,
//! acts only while this node leads, and losing any of its work loses nothing. Left to others:
//! recording that something was done (commands that it proposes).

mod channels;
pub(crate) mod checkpoints;
mod effects;
pub(crate) mod election;
mod follow;
pub(crate) mod history;
mod incarnations;
mod outbox;
mod requests;
mod services;
mod timers;
pub(crate) mod transfer;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::query::QueryError;
use cluster::store::{StateReader, StoreError};
use cluster::{Action, Command};
use tokio::sync::{Notify, Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use transport::span::SpanSink;
use transport::{Incarnation, ShardId};

use crate::clock::ShardTime;
use crate::errors::ProposeError;
use crate::group::Group;
use crate::group::proposer::Proposer;
use crate::limits::DriverLimits;
use crate::ports::Clock;
use crate::ports::http::HttpClient;
use crate::ports::reach::Reach;
use crate::routing::Router;
use crate::spans;
use crate::state_machine::activity::Activity;
use crate::state_machine::agreement::Standing;
use crate::state_machine::shard::{DriverEvent, ShardProtocol};
use channels::Announced;
use requests::Requests;

/// What a driver works with.
pub struct DriverParts {
    /// The shard.
    pub shard: ShardId,
    /// Which incarnation of it.
    pub incarnation: Incarnation,
    /// Its group.
    pub group: Group,
    /// Its own commands go here.
    pub proposer: Proposer<ShardProtocol>,
    /// Its state.
    pub reader: Arc<dyn StateReader>,
    /// Finds other shards.
    pub router: Arc<Router>,
    /// Bounds.
    pub limits: Arc<DriverLimits>,
    /// For spans.
    pub clock: Arc<dyn Clock>,
    /// Makes HTTP requests.
    pub http: Arc<dyn HttpClient>,
    /// Says what workers reach on the bus.
    pub reach: Arc<dyn Reach>,
    /// Shard time, for timers.
    pub time: Arc<ShardTime>,
    /// Where spans go.
    pub spans: Arc<dyn SpanSink>,
    /// Where this replica stands in the agreement.
    pub standing: Arc<Standing>,
    /// Counts what workers do.
    pub activity: Arc<Activity>,
}

impl DriverParts {
    /// Proposes a command until it is committed or this node leads no longer. Only for commands
    /// that may be committed more than once.
    async fn propose(&self, command: Command) {
        self.propose_all(&[command]).await;
    }

    /// As [`DriverParts::propose`], for commands that stay together.
    async fn propose_all(&self, commands: &[Command]) {
        loop {
            match self.proposer.propose(commands.to_vec()).await {
                Ok(_) => return,
                Err(ProposeError::NotLeader { .. }) if !self.group.leads() => return,
                Err(error) => {
                    tracing::debug!(shard = %self.shard, %error, "a driver proposes again");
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
            tracing::debug!(%shard, what, "a replica was closed while its leader read it");
        }
        error => tracing::error!(%shard, what, %error, "a leader cannot read its shard's state"),
    }
}

/// Follows the events of a shard until its machine is gone.
pub async fn run(parts: Arc<DriverParts>, mut events: mpsc::UnboundedReceiver<DriverEvent>) {
    let mut lead = None;
    while let Some(event) = events.recv().await {
        match event {
            DriverEvent::Lead(owed) => {
                tracing::debug!(shard = %parts.shard, owed = owed.len(), "drives a shard");
                let now = parts.clock.unix_nanos();
                let begun = lead.insert(Leadership::start(&parts));
                begun.take(owed, (now, now));
            }
            DriverEvent::Actions {
                actions,
                start_unix_nanos,
                end_unix_nanos,
            } => {
                if let Some(lead) = &mut lead {
                    lead.take(actions, (start_unix_nanos, end_unix_nanos));
                }
            }
            DriverEvent::Unlead => lead = None,
        }
    }
}

/// Goes on with queued work: one proposal at a time, however often it is asked for.
async fn go_on(parts: Arc<DriverParts>, more: Arc<Notify>) {
    loop {
        more.notified().await;
        let command = follow::background(&parts, Command::Continue);
        parts.propose(command).await;
    }
}

/// The tasks of one lead; they stop when it is dropped.
struct Leadership {
    parts: Arc<DriverParts>,
    tasks: JoinSet<()>,
    timer: watch::Sender<Option<u64>>,
    outputs: mpsc::UnboundedSender<cluster::action::OutputNews>,
    ordered: mpsc::UnboundedSender<cluster::action::ServiceCall>,
    requests: Requests,
    more: Arc<Notify>,
    calls: Arc<Semaphore>,
    pumps: BTreeMap<(ShardId, Incarnation), mpsc::UnboundedSender<Announced>>,
}

impl Leadership {
    fn start(parts: &Arc<DriverParts>) -> Self {
        let mut tasks = JoinSet::new();
        let (timer, due) = watch::channel(None);
        tasks.spawn(timers::run(Arc::clone(parts), due));
        tasks.spawn(follow::run(Arc::clone(parts)));
        let (outputs, emitted) = mpsc::unbounded_channel();
        tasks.spawn(outbox::run(Arc::clone(parts), emitted));
        let (ordered, in_order) = mpsc::unbounded_channel();
        tasks.spawn(effects::run_ordered(Arc::clone(parts), in_order));
        let more = Arc::new(Notify::new());
        tasks.spawn(go_on(Arc::clone(parts), Arc::clone(&more)));
        Self {
            parts: Arc::clone(parts),
            tasks,
            timer,
            outputs,
            ordered,
            requests: Requests::start(parts),
            more,
            calls: Arc::new(Semaphore::new(parts.limits.service_calls_max)),
            pumps: BTreeMap::new(),
        }
    }

    /// Starts what actions ask for, in order.
    fn take(&mut self, actions: Vec<Action>, times: (u64, u64)) {
        while self.tasks.try_join_next().is_some() {}
        self.parts.activity.note(&actions);
        for action in actions {
            match action {
                Action::Send(batch) => self.pump(batch, times.1),
                Action::Timer { at_ms } => {
                    self.timer.send_replace(Some(at_ms));
                }
                Action::Perform(call) if effects::is_ordered(&call) => {
                    // The task ends with this lead.
                    let _ = self.ordered.send(call);
                }
                Action::Perform(call) => {
                    let parts = Arc::clone(&self.parts);
                    let calls = Arc::clone(&self.calls);
                    self.tasks.spawn(effects::perform(parts, calls, call));
                }
                Action::Ask(request) => self.requests.ask(request),
                Action::Forget(request) => self.requests.forget(request),
                Action::Continue => self.more.notify_one(),
                Action::Output(output) => {
                    // The task ends with this lead.
                    let _ = self.outputs.send(output);
                }
                Action::Turn(turn) => {
                    if self.parts.spans.is_enabled() {
                        spans::turn(&turn, times, &*self.parts.spans);
                    }
                }
                Action::Settled(settled) => {
                    if self.parts.spans.is_enabled() {
                        spans::settled(&settled, times, &*self.parts.spans);
                    }
                }
                Action::Began(stamp) => {
                    if self.parts.spans.is_enabled() {
                        spans::began(&stamp, times, &*self.parts.spans);
                    }
                }
                Action::RunEnded(_) | Action::Replied(_) => {}
                Action::LeftOut { run, works } => {
                    tracing::info!(%run, %works, "a schedule started no run, because one still works");
                }
                Action::Missed { first, last, count } => {
                    tracing::warn!(%first, %last, count, "a schedule missed times; `troupe schedules backfill` starts their runs");
                }
                Action::Meet(other) => {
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
        // The pump ends with this lead.
        let _ = pump.send(Announced {
            batch,
            at_unix_nanos,
        });
    }
}
