//! Divides the work that a stream or large data causes over several turns, so that the size of a batch never decides
//! whether a run succeeds.
//!
//! Once a turn has used its share of a limit, it ends after the current job. The remaining jobs are stored as the run's
//! *continuation*, which a timer without delay resumes. An input that arrives first is held behind those jobs, as
//! JavaScript requires: a reply must not overtake the job that has already given up waiting for it.

use std::collections::VecDeque;

use super::{Abort, Scheduler, Setting, Step};
use crate::protocol::{End, Input, reserved};
use crate::tasks::table::Timer;
use js::data::Data;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::{continuation, wait};
use js::image::{Class, Flags, HeapNode, Payload, Slot};
use js::limits::Limits;

/// The number of turns after which jobs that keep causing others count as an endless loop.
const TURNS_MAX: u32 = 1000;

/// The sizes of a reply and of a state from which a turn may be divided, although the run has received no stream.
const LARGE_REPLY_BYTES: u32 = 256 << 10;
const LARGE_STATE_BYTES: u64 = 2 << 20;

/// The `word` of a held input that a message may overtake.
const IS_PROGRESS: u32 = 1;

/// The state of a turn that may end before its jobs do, or that has found a continuation.
#[derive(Default)]
pub(super) struct Backlog {
    /// Whether the turn may end before its jobs do.
    is_divisible: bool,
    /// Whether the run has received a stream.
    has_streamed: bool,
    /// Whether the turn has taken over a continuation, during which messages may have been deferred.
    pub(super) is_resumed: bool,
    /// The inputs that wait for the jobs, oldest first.
    held: VecDeque<HeapId>,
    /// The number of earlier turns since the job queue was last empty.
    turns: u32,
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
    /// A turn that begins with a message is never divided, because its failure must be able to reject that message.
    #[inline]
    pub(super) fn of(setting: &Setting<'_>, input: &Input) -> Option<Box<Backlog>> {
        let tasks = setting.tasks?;
        let root = tasks.node(tasks.root)?;
        let divides = setting.context.semantics.divides_turns();
        let has_streamed = root.has(Flags::HAS_STREAMED) || divides && has_chunks(input);
        let is_message = matches!(input, Input::Message { .. }) && !is_decision(setting, input);
        let has_large_data = divides
            && !is_message
            && (tasks.image.stored_bytes() >= LARGE_STATE_BYTES || is_large_reply(input));
        let is_resumed = tasks.table().continuation().is_some();
        (has_streamed || has_large_data || is_resumed).then(|| {
            Box::new(Backlog {
                is_divisible: !is_message,
                has_streamed,
                ..Backlog::default()
            })
        })
    }

    /// Returns the part of a limit after which the turn ends. Without a stream that is all of it, so that a turn which
    /// fits its limits stays atomic.
    fn share(&self, limit: u64) -> u64 {
        if self.has_streamed { limit / 2 } else { limit }
    }

    /// Returns the limits with which the last job of a turn still has all of `limits` to itself.
    pub(super) fn raised(&self, limits: &Limits) -> Option<Limits> {
        let raise = |limit: u64| limit.saturating_add(self.share(limit));
        self.is_divisible.then(|| Limits {
            turn_instructions: raise(limits.turn_instructions),
            turn_regex_steps: raise(limits.turn_regex_steps),
            turn_allocated_bytes: raise(limits.turn_allocated_bytes),
            ..limits.clone()
        })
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

    /// Returns whether the turn should end before its next job.
    pub(super) fn must_yield(&self) -> bool {
        let Some(backlog) = &self.changes.backlog else {
            return false;
        };
        let (limits, used) = (self.setting.context.limits, self.machine.used());
        let is_spent = self.machine.cost() > backlog.share(limits.turn_instructions)
            || used.allocated_bytes > backlog.share(limits.turn_allocated_bytes)
            || used.regex_steps > backlog.share(limits.turn_regex_steps)
            || self.changes.sends > backlog.share(limits.turn_sends);
        is_spent
            && backlog.is_divisible
            && backlog.turns < TURNS_MAX
            && self.machine.has_jobs()
            // Only the turn that throws a bug can tell whether the script catches it.
            && self.machine.pending_engine_error().is_none()
    }

    /// Stores the jobs and the held inputs that remain at the end of a turn.
    pub(super) fn store_continuation(&mut self, end: &End) -> Result<(), Trap> {
        let (held, turns) = (
            std::mem::take(&mut self.backlog().held),
            self.backlog().turns,
        );
        if *end != End::Waiting || held.is_empty() && !self.machine.has_jobs() {
            return Ok(());
        }
        self.update_waits()?;
        let mut terms = HeapNode::internal(Class::Wait, []).with_word(wait::TIMER);
        terms.set_slot(continuation::JOBS, self.machine.store_jobs()?);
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
