//! Divides long work over several turns, so that the size of a batch never decides whether a run succeeds.
//!
//! All work between two inputs has one budget, of which a job may use a part. A turn that has exceeded a limit ends after the job.
//! The remaining jobs are stored as the run's
//! *continuation*, which a timer without delay resumes. An input that arrives first is held behind those jobs, as
//! JavaScript requires: a reply must not overtake the job that has already given up waiting for it.

use std::collections::VecDeque;

use super::stored::division;
use super::stored::earned_turns::EarnedTurns;
use super::{Abort, Scheduler, Setting, Step};
use crate::protocol::{End, Input, Note, reserved};
use crate::tasks::table::Timer;
use js::codes;
use js::data::Data;
use js::data::value::HeapId;
use js::error::{ScriptError, Trap};
use js::image::layout::{continuation, wait};
use js::image::{Class, Flags, HeapNode, Payload, Slot};
use js::limits::Limits;

/// The budget of the work between two inputs, in turns. More counts as an endless loop.
const BUDGET_TURNS: u32 = 1000;
/// The number of turns whose instructions one job may use. That suffices for a checksum, in JavaScript, of the largest request.
const JOB_TURNS: u32 = 32;
/// The number of turns after which work is listed as a problem.
const REPORTED_TURNS: u32 = 32;

/// A job is long once it has used this fraction of a limit.
const LONG_JOB_DIVISOR: u64 = 16;

/// The multiple of its limits up to which a turn continues if dividing it would change what a failure rolls back.
const EXTENSION_FACTOR: u64 = 8;
/// The usage at which an extension ends even if the worker has a `budget`. Other workers wait for the turn, and its
/// garbage is collected only at its end.
const EXTENSION_STEPS_MAX: u64 = 80_000_000;
const EXTENSION_BYTES_MAX: u64 = 512 << 20;

/// The `word` of a held input that a message may overtake.
const IS_PROGRESS: u32 = 1;

/// The state of a turn that may end before its jobs do, or that has found a continuation.
#[derive(Default)]
pub(super) struct Backlog {
    /// The part of the budget that earlier turns have used.
    used_turns: u32,
    /// Replaces the budget under earlier rules.
    earned: Option<EarnedTurns>,
    /// Whether the input is a message, other than an operator's decision.
    is_message: bool,
    /// Whether the run has received a stream.
    has_streamed: bool,
    /// Whether the turn has taken over a continuation, during which messages may have been deferred.
    pub(super) is_resumed: bool,
    /// Whether the turn has continued beyond its limits.
    is_extended: bool,
    /// The time of the turn that has begun the jobs, if that is an earlier one.
    began_ms: Option<u64>,
    /// The reason why the turn has neither ended at its limits nor renewed them.
    obstacle: Option<Obstacle>,
    /// The inputs that wait for the jobs, oldest first.
    held: VecDeque<HeapId>,
}

/// A reason why the remaining jobs cannot continue in another turn.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Obstacle {
    NoTurnLeft,
    FirstTurnOfMethod,
    PendingError,
}

impl Obstacle {
    fn describe(self) -> &'static str {
        match self {
            Obstacle::NoTurnLeft => {
                "the work has used all further turns without waiting for an input, so it counts as an endless loop"
            }
            Obstacle::FirstTurnOfMethod => {
                "the first turn of a method is not divided, so begin a long method with `await sleep(0)`"
            }
            Obstacle::PendingError => {
                "the turn was not divided, because an error had been thrown that nothing was waiting to catch"
            }
        }
    }
}

fn has_chunks(input: &Input) -> bool {
    matches!(input, Input::Progress { body, .. } if body.property("type") == Some(&Data::text("chunks")))
}

fn is_decision(setting: &Setting<'_>, input: &Input) -> bool {
    matches!(input, Input::Message { sender: Some(from), .. } if from.name == reserved::OPERATOR)
        && setting.context.semantics.decides_in_divided_turns()
}

fn has_one_budget(setting: &Setting<'_>) -> bool {
    setting.context.semantics.has_one_budget() && setting.program.rules().has_workflows()
}

/// Returns the number of instructions that a job may use.
#[inline]
pub(super) fn job_instructions(setting: &Setting<'_>) -> u64 {
    let of_turn = setting.context.limits.turn_instructions;
    // The limits already include the option `budget`.
    let factor = setting.definition.budget().unwrap_or(1);
    if factor >= JOB_TURNS {
        return of_turn;
    }
    of_turn.saturating_mul(JOB_TURNS.into()) / u64::from(factor.max(1))
}

impl Backlog {
    /// Returns whether its jobs may use more instructions than a turn.
    pub(super) fn has_long_jobs(&self) -> bool {
        self.earned.is_none()
    }

    /// Returns `None` if the turn cannot be divided under its semantics version.
    #[inline]
    pub(super) fn of(setting: &Setting<'_>, input: &Input) -> Option<Backlog> {
        let semantics = setting.context.semantics;
        let (has_streamed, has_continuation) = match setting.tasks {
            Some(tasks) => (
                tasks.node(tasks.root)?.has(Flags::HAS_STREAMED)
                    || semantics.divides_turns() && has_chunks(input),
                tasks.table().continuation().is_some(),
            ),
            None => (false, false),
        };
        let is_message = matches!(input, Input::Message { .. }) && !is_decision(setting, input);
        let earned = (!has_one_budget(setting))
            .then(|| EarnedTurns::of(setting, input, is_message, has_streamed));
        let is_granted = earned.is_none_or(EarnedTurns::is_granted);
        (is_granted || has_streamed || has_continuation).then(|| Backlog {
            earned,
            is_message,
            has_streamed,
            ..Backlog::default()
        })
    }

    /// Adds to the error of an exceeded limit why the work did not continue in another turn.
    pub(super) fn explain(&self, error: &mut ScriptError) {
        let limits = [
            codes::LIMIT_INSTRUCTIONS,
            codes::LIMIT_MEMORY,
            codes::LIMIT_SENDS,
            codes::LIMIT_REGEX,
        ];
        if let Some(obstacle) = self.obstacle
            && limits.iter().any(|limit| error.code == limit.code)
        {
            error.message = format!("{}; {}", error.message, obstacle.describe());
        }
    }

    /// Returns the limits of the turn, if they are not those of its context.
    pub(super) fn limits(&self, setting: &Setting<'_>) -> Option<Limits> {
        let is_raised = self.earned.is_some_and(EarnedTurns::is_granted)
            && !setting.context.semantics.divides_all_turns();
        is_raised.then(|| division::raised(setting.context.limits, self.has_streamed))
    }
}

impl<'p> Scheduler<'_, 'p> {
    /// Like `deliver`, for a run that can divide its turns. Its continuation comes before the input.
    pub(super) fn deliver_in_order(&mut self, input: Input) -> Result<Step<'p>, Abort> {
        let root = self.changes.root;
        if self.backlog().has_streamed && !self.machine.node(root).has(Flags::HAS_STREAMED) {
            self.machine
                .node_mut(root)
                .set_flag(Flags::HAS_STREAMED, true);
        }
        let Some(Timer { timer, terms, .. }) = self.changes.table.continuation().cloned() else {
            return self.deliver(input);
        };
        let own = Input::Timer { timer };
        self.resume_cause(&own);
        self.changes.table.timers.remove(0);
        self.cancel_timer((input != own).then_some(timer));
        let mut held = self.resume_jobs(terms)?;
        let is_progress = |id: &HeapId| self.machine.node(*id).word == IS_PROGRESS;
        let is_next = match input {
            // A deferred decision would find the run suspended again.
            _ if is_decision(self.setting, &input) => true,
            Input::Message { .. } if self.machine.has_jobs() || !held.iter().all(is_progress) => {
                return Err(Abort::Deferred);
            }
            // A cancellation does not wait, because the jobs may be those that have suspended the run.
            Input::Message { .. } | Input::Cancel => true,
            _ if input == own => false,
            _ => {
                held.push_back(self.hold(&input)?);
                false
            }
        };
        let next = if is_next {
            Some(input)
        } else if self.machine.has_jobs() {
            None
        } else {
            held.pop_front().and_then(|id| self.held_input(id))
        };
        self.backlog().held = held;
        if let Some(input) = &next
            && self.setting.context.semantics.divides_all_turns()
            && let Some(earned) = &mut self.backlog().earned
        {
            earned.note_held_input(input);
        }
        next.map_or(Ok(Step::Continue), |input| self.deliver(input))
    }

    fn backlog(&mut self) -> &mut Backlog {
        self.changes.backlog.get_or_insert_default()
    }

    /// Queues the jobs of a continuation, and returns its held inputs.
    fn resume_jobs(&mut self, terms: HeapId) -> Result<VecDeque<HeapId>, Trap> {
        let terms = self.machine.node(terms);
        let turns = terms
            .slot(continuation::TURNS)
            .as_number()
            .unwrap_or_default();
        let is_timer_turn = *terms.slot(continuation::IS_TIMER_TURN) == Slot::Boolean(true);
        let began_ms = terms.slot(continuation::BEGAN_AT).as_number();
        let jobs = terms.slot(continuation::JOBS).as_node();
        let errors = terms.slot(continuation::ENGINE_ERRORS).as_node();
        let held = terms.slots.iter().skip(continuation::HELD);
        let held: VecDeque<HeapId> = held.filter_map(Slot::as_node).collect();
        self.machine.spend(held.len() as u64)?;
        if let Some(jobs) = jobs {
            self.machine.restore_jobs(jobs)?;
            self.machine.state.is_timer_turn = is_timer_turn;
            let stored = self.machine.node(jobs).word;
            if let Some(earned) = &mut self.backlog().earned {
                earned.resume(stored);
            }
            self.backlog().used_turns = (turns as u32).saturating_add(1);
            self.backlog().began_ms = began_ms.map(|ms| ms as u64);
        }
        if let Some(errors) = errors {
            self.machine.restore_engine_errors(errors)?;
        }
        self.backlog().is_resumed = true;
        Ok(held)
    }

    /// Returns the time of the turn, or of its first part if it has been divided.
    pub(super) fn began_ms(&self) -> u64 {
        let earlier = self.changes.backlog.as_ref().and_then(|it| it.began_ms);
        earlier.unwrap_or(self.setting.context.now_ms)
    }

    fn hold(&mut self, input: &Input) -> Result<HeapId, Trap> {
        let bytes = postcard::to_allocvec(input).expect("an input is always encodable");
        self.machine.spend(bytes.len() as u64 / 16)?;
        self.machine.charge(bytes.len())?;
        let is_progress = matches!(input, Input::Progress { .. });
        let node = HeapNode::internal(Class::ArrayBuffer, [])
            .with_word(if is_progress { IS_PROGRESS } else { 0 })
            .with_payload(Payload::Bytes(Box::new(bytes.into())));
        self.machine.allocate(node)
    }

    fn held_input(&self, id: HeapId) -> Option<Input> {
        let bytes: Vec<u8> = self.machine.node(id).bytes()?.iter().copied().collect();
        postcard::from_bytes(&bytes).ok()
    }

    /// Implements the operation `earnTurn` of stored programs.
    pub(super) fn earn_turn(&mut self) -> bool {
        let backlog = self.changes.backlog.as_mut();
        if let Some(earned) = backlog.and_then(|it| it.earned.as_mut()) {
            earned.earn();
        }
        self.is_job_long()
    }

    /// Returns whether further work should get a job of its own.
    pub(super) fn is_job_long(&self) -> bool {
        let limits = self.setting.context.limits;
        let used = self.machine.used_since_renewal();
        used.instructions > limits.turn_instructions / LONG_JOB_DIVISOR
            || used.allocated_bytes > limits.turn_allocated_bytes / LONG_JOB_DIVISOR
            || used.regex_steps > limits.turn_regex_steps / LONG_JOB_DIVISOR
            || self.changes.job_sends() > limits.turn_sends / LONG_JOB_DIVISOR
    }

    /// Prepares for the next job. Returns false if the turn should end before it.
    #[inline]
    pub(super) fn begin_job(&mut self) -> bool {
        let Some(backlog) = &self.changes.backlog else {
            return true;
        };
        let divides_all = self.setting.context.semantics.divides_all_turns();
        if self.has_exceeded_limits(backlog.has_streamed && !divides_all) {
            if !self.machine.has_jobs() {
                return true;
            }
            let obstacle = self.obstacle_to_division(backlog);
            let may_extend = match obstacle {
                Some(Obstacle::NoTurnLeft) => false,
                Some(Obstacle::FirstTurnOfMethod) => self.rules().has_workflows(),
                Some(Obstacle::PendingError) => true,
                None => backlog.is_extended,
            };
            if !(divides_all && may_extend) || self.has_exceeded_extension() {
                let obstacle = obstacle.filter(|it| {
                    !(divides_all
                        && *it == Obstacle::PendingError
                        && self.machine.can_engine_errors_be_caught())
                });
                let is_explained = divides_all && self.rules().has_workflows();
                self.backlog().obstacle = obstacle.filter(|_| is_explained);
                // Without a renewal of its limits, a turn that continues fails if it needs more.
                return obstacle.is_some();
            }
            self.backlog().is_extended = true;
        }
        if divides_all {
            self.machine.renew_limits();
            self.changes.earlier_sends = self.changes.sends;
        }
        true
    }

    fn obstacle_to_division(&self, backlog: &Backlog) -> Option<Obstacle> {
        // After a workflow's method has returned, the jobs are those of the workflow that it has woken.
        let is_in_method = !self.setting.is_workflow() || self.changes.new_handler.is_some();
        // Only its first turn can roll a method back as a whole, and reject a message that causes an endless loop.
        let may_leave_method = self.changes.calls > self.setting.core.calls
            && backlog.earned.is_none_or(|it| it.earned > 0);
        if backlog.used_turns >= backlog.earned.map_or(BUDGET_TURNS, EarnedTurns::total) {
            Some(Obstacle::NoTurnLeft)
        } else if backlog.is_message && is_in_method && !may_leave_method {
            Some(Obstacle::FirstTurnOfMethod)
        } else {
            // A bug must roll back the turn that has thrown it, so that a fix can continue from there. Only running
            // the jobs shows whether the script catches an error, and whether it then throws it again.
            (self.machine.pending_engine_error()).map(|_| Obstacle::PendingError)
        }
    }

    /// Takes the engine's errors if the turn is divided. Those that are pending are then no bugs of this turn.
    pub(super) fn carry_engine_errors(&mut self, end: &End) -> Result<Option<HeapId>, Trap> {
        let is_divided = *end == End::Waiting && self.machine.has_jobs();
        if !is_divided || !self.setting.context.semantics.divides_all_turns() {
            return Ok(None);
        }
        self.machine.store_engine_errors()
    }

    #[inline]
    fn has_exceeded_limits(&self, is_halved: bool) -> bool {
        self.has_exceeded(|limit| division::share(limit, is_halved))
    }

    fn has_exceeded_extension(&self) -> bool {
        let used = self.machine.used();
        self.has_exceeded(|limit| limit.saturating_mul(EXTENSION_FACTOR))
            || self.machine.cost().max(used.regex_steps) > EXTENSION_STEPS_MAX
            || used.allocated_bytes > EXTENSION_BYTES_MAX
    }

    /// Returns whether the turn has used more of any resource than `allowance` derives from its limit.
    #[inline]
    fn has_exceeded(&self, allowance: impl Fn(u64) -> u64) -> bool {
        let limits = self.setting.context.limits;
        let used = self.machine.used();
        self.machine.cost() > allowance(limits.turn_instructions)
            || used.allocated_bytes > allowance(limits.turn_allocated_bytes)
            || used.regex_steps > allowance(limits.turn_regex_steps)
            || self.changes.sends > allowance(limits.turn_sends)
    }

    /// Returns the turns that the work has used, apart from one for this turn, and reports work that has become or was long.
    fn count_turns(&mut self, end: &End) -> u32 {
        let before = self.backlog().used_turns;
        if !self.backlog().has_long_jobs() {
            return before;
        }
        let turns = self.machine.cost() / self.setting.context.limits.turn_instructions.max(1);
        let used =
            before.saturating_add(u32::try_from(turns.saturating_sub(1)).unwrap_or(u32::MAX));
        let is_long = *end == End::Waiting && self.machine.has_jobs() && used >= REPORTED_TURNS;
        if is_long != (before > REPORTED_TURNS) {
            self.changes.notes.push(Note::ComputesLong(is_long));
        }
        used
    }

    /// Stores the jobs and the held inputs that remain at the end of a turn, with the result of `carry_engine_errors`.
    pub(super) fn store_continuation(
        &mut self,
        end: &End,
        errors: Option<HeapId>,
    ) -> Result<(), Trap> {
        let held = std::mem::take(&mut self.backlog().held);
        let earned = self.backlog().earned.map_or(0, |it| it.earned);
        let used = self.count_turns(end);
        if *end != End::Waiting || held.is_empty() && !self.machine.has_jobs() {
            return Ok(());
        }
        self.update_waits()?;
        let mut terms = HeapNode::internal(Class::Wait, []).with_word(wait::TIMER);
        let jobs = self.machine.store_jobs()?;
        if let Some(jobs) = jobs {
            self.machine.node_mut(jobs).word = earned;
        }
        terms.set_slot(continuation::JOBS, jobs);
        if self.setting.context.semantics.divides_all_turns() {
            terms.set_slot(continuation::BEGAN_AT, self.began_ms() as f64);
        }
        terms.set_slot(continuation::TURNS, f64::from(used));
        terms.set_slot(continuation::ENGINE_ERRORS, errors);
        terms.set_slot(
            continuation::IS_TIMER_TURN,
            self.machine.state.is_timer_turn,
        );
        held.into_iter().for_each(|id| terms.slots.push(id.into()));
        let timer = Timer {
            id: Timer::CONTINUATION,
            terms: self.machine.allocate(terms)?,
            timer: self.set_timer(0),
            period_ms: None,
        };
        self.changes.table.timers.push_front(timer);
        Ok(())
    }
}
