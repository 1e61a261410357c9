//! Divides long work over several turns, so that the size of a batch never decides whether a run succeeds.
//!
//! Each job may use the whole limits. A turn that has exceeded one ends after the job. The remaining jobs are stored as the run's
//! *continuation*, which a timer without delay resumes. An input that arrives first is held behind those jobs, as
//! JavaScript requires: a reply must not overtake the job that has already given up waiting for it.

use std::collections::VecDeque;

use super::{Abort, Scheduler, Setting, Step, legacy_division};
use crate::protocol::{End, Input, reserved};
use crate::tasks::table::Timer;
use js::data::Data;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::{continuation, wait};
use js::image::{Class, Flags, HeapNode, Payload, Slot};
use js::limits::Limits;

/// The number of turns after which jobs that keep causing others count as an endless loop.
const TURNS_MIN: u32 = 32;
/// The same for a run with a stream or large data, and the most that jobs can [earn](Scheduler::earn_turn).
const TURNS_MAX: u32 = 1000;

/// A job is long once it has used this fraction of a limit.
const LONG_JOB_DIVISOR: u64 = 16;

/// The sizes from which a reply and a state count as large data.
const LARGE_REPLY_BYTES: u32 = 256 << 10;
const LARGE_STATE_BYTES: u64 = 2 << 20;

/// The `word` of a held input that a message may overtake.
const IS_PROGRESS: u32 = 1;

/// The state of a turn that may end before its jobs do, or that has found a continuation.
#[derive(Default)]
pub(super) struct Backlog {
    /// The number of turns that the jobs can take without earning any.
    allowed_turns: u32,
    earned_turns: u32,
    /// The number of earlier turns since the job queue was last empty.
    turns: u32,
    /// Whether the run has received a stream.
    has_streamed: bool,
    /// Whether the turn has taken over a continuation, during which messages may have been deferred.
    pub(super) is_resumed: bool,
    /// The inputs that wait for the jobs, oldest first.
    held: VecDeque<HeapId>,
}

fn has_chunks(input: &Input) -> bool {
    matches!(input, Input::Progress { body, .. } if body.property("type") == Some(&Data::text("chunks")))
}

fn is_large_reply(input: &Input) -> bool {
    matches!(input, Input::Reply { body, .. } if body.shape().byte_count >= LARGE_REPLY_BYTES)
}

fn is_decision(setting: &Setting<'_>, input: &Input) -> bool {
    matches!(input, Input::Message { sender: Some(from), .. } if from.name == reserved::OPERATOR)
        && setting.context.semantics.decides_in_divided_turns()
}

impl Backlog {
    /// Returns `None` if the turn cannot be divided under its semantics version.
    #[inline]
    pub(super) fn of(setting: &Setting<'_>, input: &Input) -> Option<Backlog> {
        let semantics = setting.context.semantics;
        let Some(tasks) = setting.tasks else {
            return semantics.divides_all_turns().then(|| Backlog {
                allowed_turns: TURNS_MIN,
                ..Backlog::default()
            });
        };
        let divides = semantics.divides_turns();
        let has_streamed =
            tasks.node(tasks.root)?.has(Flags::HAS_STREAMED) || divides && has_chunks(input);
        let has_large_data = || {
            divides && (tasks.image.stored_bytes() >= LARGE_STATE_BYTES || is_large_reply(input))
        };
        // An endless loop must be able to reject the message that has caused it, which only its first turn can.
        let is_message = matches!(input, Input::Message { .. }) && !is_decision(setting, input);
        let allowed_turns = if is_message {
            0
        } else if has_streamed || has_large_data() {
            TURNS_MAX
        } else if semantics.divides_all_turns() {
            TURNS_MIN
        } else if tasks.table().continuation().is_some() {
            TURNS_MAX
        } else {
            0
        };
        let is_needed = semantics.divides_all_turns()
            || allowed_turns > 0
            || has_streamed
            || tasks.table().continuation().is_some();
        // The later turns no longer see the large reply, so the continuation must store the allowance.
        let keeps_allowance = semantics.divides_all_turns() && allowed_turns == TURNS_MAX;
        is_needed.then(|| Backlog {
            allowed_turns,
            earned_turns: if keeps_allowance { TURNS_MAX } else { 0 },
            has_streamed,
            ..Backlog::default()
        })
    }

    /// Returns the limits of the turn, if they are not those of its context.
    pub(super) fn limits(&self, setting: &Setting<'_>) -> Option<Limits> {
        let is_raised = self.allowed_turns > 0 && !setting.context.semantics.divides_all_turns();
        is_raised.then(|| legacy_division::raised(setting.context.limits, self.has_streamed))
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
        if self.setting.context.semantics.divides_all_turns()
            && next.as_ref().is_some_and(is_large_reply)
        {
            self.backlog().earned_turns = TURNS_MAX;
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
        let jobs = terms.slot(continuation::JOBS).as_node();
        let held = terms.slots.iter().skip(continuation::HELD);
        let held: VecDeque<HeapId> = held.filter_map(Slot::as_node).collect();
        self.machine.spend(held.len() as u64)?;
        if let Some(jobs) = jobs {
            self.machine.restore_jobs(jobs)?;
            self.machine.state.is_timer_turn = is_timer_turn;
            self.backlog().turns = turns as u32 + 1;
            let stored = self.machine.node(jobs).word.min(TURNS_MAX);
            let backlog = self.backlog();
            backlog.earned_turns = backlog.earned_turns.max(stored);
        }
        self.backlog().is_resumed = true;
        Ok(held)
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

    /// Implements the operation `earnTurn`: allows the jobs another turn, for work that would have had one if it had arrived
    /// alone. Returns whether the current job is long, so that this work should get a job of its own.
    pub(super) fn earn_turn(&mut self) -> bool {
        if let Some(backlog) = &mut self.changes.backlog {
            backlog.earned_turns = TURNS_MAX.min(backlog.earned_turns + 1);
        }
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
            // Only the turn that throws a bug can tell whether the script catches it.
            let can_yield = backlog.turns < self.turns_max(backlog)
                && self.machine.pending_engine_error().is_none();
            return !(can_yield && self.machine.has_jobs());
        }
        if divides_all {
            self.machine.renew_limits();
            self.changes.earlier_sends = self.changes.sends;
        }
        true
    }

    /// Returns the number of turns after which the jobs count as an endless loop.
    fn turns_max(&self, backlog: &Backlog) -> u32 {
        let Setting { core, context, .. } = self.setting;
        let allowed = if backlog.allowed_turns > 0 {
            backlog.allowed_turns
        } else if !context.semantics.divides_all_turns() {
            return 0;
        } else if self.setting.is_workflow() && self.changes.new_handler.is_none() {
            // The method has returned, and the jobs are those of the workflow that it has woken.
            TURNS_MIN
        } else if self.changes.calls > core.calls {
            0
        } else {
            // A method that has not called anything yet is still rolled back as a whole if it fails.
            return 0;
        };
        TURNS_MAX.min(allowed + backlog.earned_turns)
    }

    #[inline]
    fn has_exceeded_limits(&self, is_halved: bool) -> bool {
        let share = |limit: u64| legacy_division::share(limit, is_halved);
        let limits = self.setting.context.limits;
        let used = self.machine.used();
        self.machine.cost() > share(limits.turn_instructions)
            || used.allocated_bytes > share(limits.turn_allocated_bytes)
            || used.regex_steps > share(limits.turn_regex_steps)
            || self.changes.sends > share(limits.turn_sends)
    }

    /// Stores the jobs and the held inputs that remain at the end of a turn.
    pub(super) fn store_continuation(&mut self, end: &End) -> Result<(), Trap> {
        let held = std::mem::take(&mut self.backlog().held);
        let turns = self.backlog().turns;
        if *end != End::Waiting || held.is_empty() && !self.machine.has_jobs() {
            return Ok(());
        }
        self.update_waits()?;
        let mut terms = HeapNode::internal(Class::Wait, []).with_word(wait::TIMER);
        let jobs = self.machine.store_jobs()?;
        if let Some(jobs) = jobs {
            self.machine.node_mut(jobs).word = self.backlog().earned_turns;
        }
        terms.set_slot(continuation::JOBS, jobs);
        terms.set_slot(continuation::TURNS, f64::from(turns));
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
        self.changes.table.timers.insert(0, timer);
        Ok(())
    }
}
