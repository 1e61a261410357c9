//! Replays the past of a run on another program, without sending anything.
//!
//! Each request of the replay is paired with one that the run made, and gets its reply. The replay continues after a
//! difference, so that one report lists them all: a request that the run never made gets a made-up reply.
//!
//! The parts of a divided turn get the times and random values of the run's parts. Other code may need fewer or more.

mod adopt;
mod alarms;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::actions::{Action, Form, actions_of, excerpt};
use super::findings::Finding;
use super::past::{Alarm, Past, RunState, alarms_of};
use crate::protocol::migration::{Difference, DifferenceKind};
use crate::protocol::{CallId, Effect, Input, Intent, Note, Outcome, TurnContext};
use crate::tasks::migration::Side;
use crate::tasks::turn::run_tasks;
use crate::tasks::{EMPTY_TABLE, Table};
use js::data::Data;
use js::image::layout::wait;

pub(crate) use adopt::Adopted;
pub(super) use adopt::retried_keys;

/// The number of instructions after which a replay gives up.
pub(crate) const INSTRUCTIONS_MAX: u64 = 100_000_000;
/// The number of inputs that are held until the replay is ready for them.
const HELD_MAX: usize = 64;
/// The number of unpaired requests that one request is compared with.
const CANDIDATES_MAX: usize = 256;
/// The number of made-up inputs per turn, in addition to one for each of the run's requests.
const MADE_UP_MAX: usize = 16;

/// How a replay treats requests that differ from those of the run.
#[derive(Clone, Copy, Default)]
pub(super) struct Strategy {
    /// Whether it pairs requests by target and turn, instead of by name.
    pub(super) pairs_by_turn: bool,
    /// Whether a made-up reply is `undefined`, instead of an object that indicates success.
    pub(super) replies_nothing: bool,
}

#[derive(Clone)]
pub(super) struct Replay<'a> {
    side: Side<'a>,
    past: &'a Past,
    context: TurnContext<'a>,
    strategy: Strategy,
    pub(super) run: RunState,
    /// The first call and timer numbers of the replay. Earlier ones are those of the run.
    first_call: u64,
    first_timer: u64,
    /// The position of the current turn.
    pub(super) now: usize,
    /// The positions of the run's actions that have no counterpart yet, by form, target and name.
    unpaired: BTreeMap<(Form, &'a str, &'a str), BTreeSet<usize>>,
    /// The actions of the run with their counterparts.
    pub(super) pairs: Vec<(&'a Action, Action)>,
    /// The number in the replay for the sequence number of each call of the run.
    calls: BTreeMap<u64, u64>,
    alarms: BTreeMap<u64, Alarm>,
    /// The alarms of the run that have fired.
    fired: BTreeSet<u64>,
    /// The turns whose inputs the replay has not taken yet.
    held: VecDeque<usize>,
    made_up: VecDeque<Input>,
    /// The number of parts that the current turn has needed beyond those of the run.
    extra_parts: u64,
    /// Whether its latest turn has left a step waiting for a decision.
    needs_operator: bool,
    pub(super) has_made_up_replies: bool,
    pub(super) findings: Vec<Finding>,
    /// What the new code would have done, if it would not be where the run is.
    pub(super) divergence: Option<String>,
    pub(super) instructions: u64,
}

impl<'a> Replay<'a> {
    /// Replays the turns from `first` on, starting with `run`. `actual` is the run's present table.
    pub(super) fn run(
        side: Side<'a>,
        (past, actual): (&'a Past, &Table),
        (first, run): (usize, RunState),
        context: TurnContext<'a>,
        strategy: Strategy,
    ) -> Replay<'a> {
        let mut unpaired = BTreeMap::<_, BTreeSet<usize>>::new();
        for (at, action) in past
            .actions
            .iter()
            .enumerate()
            .filter(|(_, action)| action.turn >= first)
        {
            unpaired
                .entry(strategy.group_of(action))
                .or_default()
                .insert(at);
        }
        let mut replay = Replay {
            side,
            past,
            context,
            strategy,
            first_call: run.core.calls,
            first_timer: run.core.timers,
            run,
            now: first,
            unpaired,
            pairs: Vec::new(),
            calls: BTreeMap::new(),
            alarms: BTreeMap::new(),
            fired: BTreeSet::new(),
            held: VecDeque::new(),
            made_up: VecDeque::new(),
            extra_parts: 0,
            needs_operator: false,
            has_made_up_replies: false,
            findings: Vec::new(),
            divergence: None,
            instructions: 0,
        };
        for now in first..past.turns.len() {
            if replay.divergence.is_none() {
                (replay.now, replay.extra_parts) = (now, 0);
                replay.held.push_back(now);
                replay.catch_up();
            }
        }
        replay.finish(actual);
        replay
    }

    pub(super) fn table(&self) -> &Table {
        self.run
            .tasks
            .as_ref()
            .map_or(&EMPTY_TABLE, |tasks| tasks.table())
    }

    /// Delivers inputs until the replay needs one that the run has not received yet.
    fn catch_up(&mut self) {
        let mut made_up_left = MADE_UP_MAX + self.past.actions.len();
        while self.divergence.is_none() {
            if self.made_up.is_empty() && self.deliver_held() {
                continue;
            }
            if self.finish_divided_turn() {
                continue;
            }
            if self.made_up.is_empty() && self.continuation().is_none() && self.is_behind() {
                self.skip_sleep();
            }
            let Some(input) = self.made_up.pop_front() else {
                break;
            };
            made_up_left -= 1;
            match made_up_left {
                0 => {
                    self.divergence =
                        Some("would still be making requests that the run has not made".to_owned());
                }
                _ => drop(self.turn(self.now, input)),
            }
        }
        if self.held.len() > HELD_MAX
            && let Some(oldest) = self.held.pop_front()
        {
            self.discard(oldest);
        }
    }

    fn continuation(&self) -> Option<u64> {
        self.table().continuation().map(|it| it.timer)
    }

    /// Runs a further part of a turn that the run has finished in fewer parts. Returns false if there is none.
    fn finish_divided_turn(&mut self) -> bool {
        let timer = self.continuation();
        let Some(timer) = timer.filter(|_| !self.past.turns[self.now].is_divided) else {
            return false;
        };
        self.extra_parts += 1;
        self.turn(self.now, Input::Timer { timer });
        true
    }

    /// Returns whether the run has done something in the current turn that the replay has not.
    fn is_behind(&self) -> bool {
        let first = self
            .past
            .actions
            .partition_point(|action| action.turn < self.now);
        let mut current = (first..)
            .zip(&self.past.actions[first..])
            .take_while(|(_, action)| action.turn == self.now);
        self.held.back() == Some(&self.now)
            || current.any(|(at, action)| {
                self.unpaired
                    .get(&self.strategy.group_of(action))
                    .is_some_and(|group| group.contains(&at))
            })
    }

    /// Delivers the oldest held input that the replay takes, if there is one.
    fn deliver_held(&mut self) -> bool {
        for at in 0..self.held.len() {
            let turn = self.held[at];
            let is_taken = self
                .translate(turn)
                .is_some_and(|input| self.turn(turn, input));
            if is_taken || matches!(self.past.turns[turn].input, Input::Timer { .. }) {
                self.held.remove(at);
                return true;
            }
        }
        false
    }

    /// Gives up an input. A message that the run has accepted must not be lost.
    fn discard(&mut self, turn: usize) {
        if let Input::Message { body, .. } = &self.past.turns[turn].input {
            self.divergence.get_or_insert_with(|| {
                format!(
                    "would not have accepted the message {}",
                    excerpt(body.to_json())
                )
            });
        }
    }

    /// Returns the sequence number in the replay of a call or subscription of the run.
    fn own_call(&self, number: u64) -> Option<u64> {
        let sequence = CallId::sequence(number);
        if sequence < self.first_call {
            Some(sequence)
        } else {
            self.calls.get(&sequence).copied()
        }
    }

    /// Returns the input of a past turn with the numbers of the replay, or `None` if they have no counterpart.
    fn translate(&mut self, turn: usize) -> Option<Input> {
        let past = &self.past.turns[turn];
        let mut input = past.input.clone();
        match &mut input {
            _ if self.run.tasks.is_none() => {}
            Input::Reply { call, .. }
            | Input::Progress { call, .. }
            | Input::SourceUpdate { watch: call, .. }
                if call.run == self.run.core.identity.run =>
            {
                call.number = self.own_call(call.number)?;
            }
            Input::Timer { timer } if past.is_continued => *timer = self.continuation()?,
            Input::Timer { timer } => {
                *timer = match past.timed_call {
                    Some(call) => {
                        let (own, calls) = (self.own_call(call)?, &self.table().calls);
                        calls[calls.find_sorted(&own, |call| CallId::sequence(call.number))?]
                            .timer?
                    }
                    None => self.fire_alarm(*timer)?,
                };
            }
            _ => {}
        }
        Some(if self.side.0.rules().preserves_values() {
            input
        } else {
            input.without_tags()
        })
    }

    /// Runs a turn with the random values of a past one. Returns false if its message is not accepted.
    fn turn(&mut self, like: usize, input: Input) -> bool {
        let (past, now_ms) = (&self.past.turns[like], self.past.turns[self.now].now_ms);
        let raised = (self.side.1.budget()).map(|factor| self.context.limits.with_budget(factor));
        // An additional part must not repeat the random values of the one before it.
        let seed = u128::from_le_bytes(past.seed) ^ u128::from(self.extra_parts);
        let context = TurnContext {
            now_ms,
            seed: seed.to_le_bytes(),
            input: past.id,
            cause: past.cause,
            ..self.context.with_limits(raised.as_ref())
        };
        let RunState { core, tasks } = &mut self.run;
        (core.step, core.spawns) = (past.step, core.spawns.max(past.spawns));
        let first_call = core.calls;
        let turn = run_tasks(self.side, core, tasks, input, &context, Default::default());
        self.instructions += turn.used.instructions;
        self.needs_operator = (turn.notes.iter()).any(|it| matches!(it, Note::NeedsOperator(_)));
        self.divergence = match &turn.outcome {
            _ if self.instructions > INSTRUCTIONS_MAX => {
                Some("needs too many instructions for a replay".to_owned())
            }
            Outcome::Waiting | Outcome::Deferred => None,
            Outcome::Completed { .. } | Outcome::KilledSelf => Some("would have ended".to_owned()),
            Outcome::Failed { error } | Outcome::Trapped { error } => {
                let at = error
                    .stack
                    .first()
                    .map(|frame| format!(" at {}:{}", frame.file, frame.line));
                Some(format!(
                    "would have failed{}: {}",
                    at.unwrap_or_default(),
                    excerpt(error.message.clone())
                ))
            }
        };
        if let Some(tasks) = tasks {
            self.alarms.extend(alarms_of(&turn, tasks.table(), now_ms));
        }
        // Equal requests come first, so that a new one does not take the counterpart of its neighbour.
        let actions = actions_of(&turn, self.now, first_call);
        let others: Vec<Action> = actions
            .filter_map(|action| self.pair(action, true))
            .collect();
        for action in others {
            if let Some(action) = self.pair(action, false) {
                self.skip(&action);
            }
        }
        self.confirm_old_recalls(&turn.effects);
        self.divergence.is_some()
            || (turn.outcome != Outcome::Deferred && !turn.notes.contains(&Note::Dropped))
    }

    /// Replies to the recalls of calls from before semantics version 7, which ended without a reply.
    fn confirm_old_recalls(&mut self, effects: &[Effect]) {
        for effect in effects {
            if let Effect::Send {
                message: error @ Data::Error(_),
                intent: Intent::Withdraw(call),
                ..
            } = effect
                && let Some((old, _)) =
                    (self.pairs.iter()).rfind(|(_, new)| new.number == Some(call.number))
                && let Some(number) = old.number
                && !(CallId { number, ..*call }).records_release()
            {
                self.made_up.push_back(Input::Reply {
                    call: *call,
                    body: error.clone(),
                    sender: None,
                });
            }
        }
    }

    /// Pairs an action with one of the run, or returns it.
    fn pair(&mut self, new: Action, needs_equal: bool) -> Option<Action> {
        let Some(at) = self.counterpart(&new, needs_equal) else {
            return Some(new);
        };
        let old = &self.past.actions[at];
        self.unpaired
            .get_mut(&self.strategy.group_of(old))?
            .remove(&at);
        match (old.number, new.number) {
            (Some(old), Some(new)) => drop(
                self.calls
                    .insert(CallId::sequence(old), CallId::sequence(new)),
            ),
            _ => self.make_up_reply(&new),
        }
        if !needs_equal && !old.equals(&new) {
            let was_rejected = self.past.was_rejected(old);
            self.findings
                .push(Finding::changed(old, &new, was_rejected));
        }
        self.pairs.push((old, new));
        None
    }

    /// Prefers the actions of the current turn to earlier and later ones, and among each an equal one.
    fn counterpart(&self, new: &Action, needs_equal: bool) -> Option<usize> {
        let actions = &self.past.actions;
        let group = self.unpaired.get(&self.strategy.group_of(new))?;
        let [first, end] = [self.now, self.now + 1]
            .map(|turn| actions.partition_point(|action| action.turn < turn));
        let is_equal = |at: &&usize| actions[**at].equals(new);
        let mut current = group.range(first..end).take(CANDIDATES_MAX);
        if needs_equal {
            return current.find(is_equal).copied();
        }
        let (mut earlier, mut later) = (group.range(..first).rev(), group.range(end..));
        if self.strategy.pairs_by_turn {
            return current.next().copied();
        }
        let mut others = earlier
            .clone()
            .take(CANDIDATES_MAX)
            .chain(later.clone().take(CANDIDATES_MAX));
        others
            .find(is_equal)
            .or_else(|| current.next())
            .or_else(|| later.next())
            .or_else(|| earlier.next())
            .copied()
    }

    fn skip(&mut self, new: &Action) {
        self.findings.push(Finding::skipped(new));
        self.make_up_reply(new);
    }

    fn make_up_reply(&mut self, new: &Action) {
        let Some(number) = new.number.filter(|_| new.form != Form::Subscription) else {
            return;
        };
        let json = match (new.is_http(), self.strategy.replies_nothing) {
            (true, false) => r#"{"status":200,"headers":{},"body":"{\"ok\":true}"}"#,
            (true, true) => r#"{"status":201,"headers":{},"body":"null"}"#,
            (false, false) => r#"{"ok":true}"#,
            (false, true) => "",
        };
        let body = Data::from_json(json, self.context.limits).unwrap_or_default();
        let call = CallId {
            run: self.run.core.identity.run,
            number,
        };
        self.made_up.push_back(Input::Reply {
            call,
            body,
            sender: None,
        });
        self.has_made_up_replies = true;
    }

    /// Returns what the replay waits for, if that is not what the run waits for.
    fn other_wait(&self, actual: &Table) -> Option<&'static str> {
        let numbers = |table: &Table| -> [BTreeSet<u64>; 3] {
            [
                table
                    .calls
                    .iter()
                    .map(|call| CallId::sequence(call.number))
                    .collect(),
                table
                    .cancelled_children
                    .iter()
                    .map(|call| CallId::sequence(call.number))
                    .collect(),
                table.waits.iter().filter_map(|open| open.watch).collect(),
            ]
        };
        let receives = |table: &Table| table.waits.iter().any(|open| open.kind == wait::RECEIVE);
        let own = self.table();
        let expected: [Option<BTreeSet<u64>>; 3] = numbers(actual).map(|all| {
            all.into_iter()
                .map(|number| self.own_call(number))
                .collect()
        });
        if expected != numbers(own).map(Some) {
            Some("would not be waiting for the same calls")
        } else if receives(actual) && !receives(own) {
            Some("would not be waiting for a message")
        } else if actual.handlers.len() != own.handlers.len()
            || actual.ending.is_some() != own.ending.is_some()
        {
            Some("would not have the same work in progress")
        } else {
            None
        }
    }

    fn finish(&mut self, actual: &Table) {
        if self.divergence.is_none() {
            self.skip_last_sleep(actual);
        }
        for turn in std::mem::take(&mut self.held) {
            self.discard(turn);
        }
        if self.divergence.is_none() {
            self.divergence = self.other_wait(actual).map(str::to_owned);
        }
        let unpaired: BTreeSet<usize> = self.unpaired.values().flatten().copied().collect();
        let removed = unpaired.into_iter().map(|at| &self.past.actions[at]);
        self.findings.extend(
            removed
                .filter(|old| old.turn <= self.now)
                .map(Finding::removed),
        );
        self.findings.sort_by_key(|finding| finding.turn);
    }

    /// Returns the difference that stands for the part of the past that a diverged replay has not checked.
    pub(super) fn divergence_difference(&self) -> Option<Difference> {
        let would = match self.divergence.as_ref()? {
            _ if self.has_made_up_replies => {
                "cannot be followed without the reply to a request that the run has not made"
            }
            would => would,
        };
        Some(Difference::new(
            DifferenceKind::Unchecked,
            "would not have led to it",
            "has reached this wait",
            would,
        ))
    }
}

impl Strategy {
    /// A message that is now awaited, or the reverse, is still the same request.
    fn group_of(self, action: &Action) -> (Form, &str, &str) {
        let form = if action.form == Form::Message {
            Form::Call
        } else {
            action.form
        };
        let is_named =
            !self.pairs_by_turn || action.is_http() || action.message.property("type").is_some();
        (
            form,
            &action.target,
            if is_named { &action.name } else { "" },
        )
    }
}
