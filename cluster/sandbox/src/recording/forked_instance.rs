//! An instance as a fork loads it: its state at the fork point, and the inputs that it received afterwards.

use std::sync::Arc;

use cluster::Body;
use cluster::engine::{Effect, End, Target, TurnResult};
use cluster::record::Failure;
use transport::Address;
use vm::{CallId, Data, Program, Worker};

use super::engine::RunStart;
use super::{Input, RecordedValue, Step};
use crate::Status;
use crate::event::data;

/// The error code of a run that was suspended before the fork point. It is no new failure.
pub(super) const STILL_SUSPENDED: &str = cluster::codes::NOT_RESUMED;

/// A workflow that had ended at the fork point. Its shard still answers `start` and `resultOf`.
#[derive(Clone)]
pub struct EndedWorkflow {
    /// The final VM state, which has the input.
    pub worker: Worker,
    /// How the run ended.
    pub end: End,
}

/// A call of `resultOf` that was open at the fork point.
#[derive(Clone, Debug)]
pub struct ResultRequest {
    /// The awaited workflow, as `NAME/KEY`.
    pub workflow: String,
    /// The id of the call.
    pub call: CallId,
    /// The body of the request.
    pub message: Data,
}

/// An instance at the fork point, and its later history.
#[derive(Clone)]
pub struct ForkedInstance {
    /// `NAME/KEY`.
    pub instance: String,
    /// The program that the instance runs.
    pub program: Arc<Program>,
    /// The VM state of the instance at the fork point; `None` if the instance started later.
    pub worker: Option<Worker>,
    /// The instance that is notified when this one ends, without awaiting its result.
    pub watcher: Option<Address>,
    /// How it has ended, if its last step is among `later`. Steps alone do not show that a restart or an undo gave up.
    pub ended_as: Option<Status>,
    /// Its run, if it is a workflow that had ended before the fork point.
    pub ended_workflow: Option<EndedWorkflow>,
    /// Its calls of `resultOf` that were open at the fork point.
    pub result_requests: Vec<ResultRequest>,
    /// For a run with an idle timeout, the times of its last input and of its last step before the fork point.
    pub last_active_ms: Option<(u64, u64)>,
    /// The pending timers at the fork point, as (timer number, due time in milliseconds since 1970).
    pub timers: Vec<(u64, u64)>,
    /// The subscriptions that were open at the fork point.
    pub sources: Vec<Subscription>,
    /// The inputs that the instance actually received after the fork point.
    pub later: Vec<LaterInput>,
    /// The messages that it has not processed even now, each at the time at which it was sent.
    pub mailbox: Vec<LaterInput>,
}

/// A run's subscription to a source, such as the state of another instance.
#[derive(Clone, Debug, PartialEq)]
pub struct Subscription {
    /// The subscription's number within the run.
    pub watch: u64,
    /// The address of the source.
    pub to: vm::Address,
    /// The part of the source that is read.
    pub request: Data,
}

impl From<(u64, (Target, Body))> for Subscription {
    fn from((watch, (to, request)): (u64, (Target, Body))) -> Subscription {
        let Target { name, key } = to;
        Subscription {
            watch,
            to: vm::Address { name, key },
            request: data(&request),
        }
    }
}

/// A recorded input after the fork point.
#[derive(Clone)]
pub struct LaterInput {
    /// The history step that processed the input.
    pub step: Step,
    /// Whether the input was already in flight at the fork point.
    pub was_sent: bool,
    /// How the fork changes the input.
    pub replacement: Replacement,
    /// Whether the input is an idle timeout. `step` cannot show this: it stores idle timeouts and kills as `End`.
    pub is_idle_end: bool,
    /// Whether the input is an explicit start, as opposed to one by a spawn or by a first message.
    pub is_external_start: bool,
    /// The instance that has requested this cancellation, kill or start of a workflow, as `NAME/KEY`.
    pub requested_by: Option<String>,
    /// The time that the input spent in the mailbox. The fork receives it that much earlier than its step.
    pub waited_ms: u64,
}

/// The replacement of a recorded input in a fork.
#[derive(Clone, Debug, Default, PartialEq)]
pub enum Replacement {
    /// The input is unchanged.
    #[default]
    Same,
    /// The input is dropped.
    Dropped,
    /// The input has a different body.
    Message(RecordedValue),
}

impl LaterInput {
    /// Returns the step with its replacement applied, or `None` if it is dropped.
    pub(super) fn replaced_step(&self) -> Option<Step> {
        let mut step = self.step.clone();
        step.time -= self.waited_ms;
        match (&self.replacement, &mut step.input) {
            (Replacement::Same, _) => {}
            (
                Replacement::Message(other),
                Input::Message { message, .. } | Input::Reply { message, .. },
            ) => {
                message.clone_from(other);
            }
            (Replacement::Dropped | Replacement::Message(_), _) => return None,
        }
        Some(step)
    }
}

impl ForkedInstance {
    /// Returns whether it has received a call after the fork point.
    pub(super) fn receives(&self, call: CallId) -> bool {
        let mut inputs = self.later.iter().chain(&self.mailbox);
        inputs.any(|later| matches!(later.step.input, Input::Message { call: Some(it), .. } if it.0 == call))
    }
}

/// Iterates over the calls that an instance had accepted at the fork point, and whose retries its shard has dropped.
pub(super) fn accepted_calls(loaded: &ForkedInstance) -> impl Iterator<Item = CallId> {
    let held = loaded.worker.iter().flat_map(vm::Worker::unanswered);
    held.map(|(call, _)| call)
        .filter(|call| !loaded.receives(*call))
}

/// Returns the effects that restore an instance's timers and subscriptions.
fn pending_effects(loaded: &ForkedInstance) -> Vec<Effect> {
    let timers = loaded.timers.iter();
    let timers = timers.map(|(timer, at_ms)| Effect::SetTimer {
        timer: *timer,
        at_ms: *at_ms,
    });
    let sources = loaded.sources.iter().map(|source| Effect::Subscribe {
        watch: source.watch,
        to: Target {
            name: source.to.name.clone(),
            key: source.to.key.clone(),
        },
        request: Body::from_data(source.request.clone()),
    });
    timers.chain(sources).collect()
}

/// Returns whether a step waits for an operator. The turn that began the wait has succeeded, but suspended the run.
pub(super) fn waits_for_operator(worker: &Worker, program: &Program) -> bool {
    let waits = worker.open_waits(program);
    waits.iter().any(|wait| wait.waits_for == "an operator")
}

/// Returns the turn after which the sandbox's shard has the run as it was at the fork point.
fn restoring_turn(loaded: &ForkedInstance, worker: &Worker) -> TurnResult {
    let mut turn = TurnResult::waiting();
    if let Some(ended) = &loaded.ended_workflow {
        turn.end = ended.end.clone();
        return turn;
    }
    turn.effects = pending_effects(loaded);
    if waits_for_operator(worker, &loaded.program) {
        let reason = "a step was waiting for an operator at the fork point";
        turn.remarks.needs_operator = Some(Failure::new(STILL_SUSPENDED, reason));
    }
    turn
}

/// Returns the runs of an instance: the one at the fork point, then those that started later.
pub(super) fn run_starts(loaded: &ForkedInstance) -> Vec<RunStart> {
    let ended = loaded.ended_workflow.as_ref().map(|ended| &ended.worker);
    let first = loaded.worker.as_ref().or(ended).map(|worker| RunStart {
        run: worker.identity().run,
        carried_over: None,
        in_progress: Some((
            worker.encode(&loaded.program).into(),
            restoring_turn(loaded, worker),
        )),
    });
    let later = loaded.later.iter().map(|later| &later.step);
    let later = later.filter(|step| matches!(step.input, Input::Start { .. }));
    let later = later.map(|step| RunStart {
        run: step.run.0,
        ..RunStart::default()
    });
    first.into_iter().chain(later).collect()
}
