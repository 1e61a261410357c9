//! [`Past`]: the inputs that a run has received, and what it did with them.

use std::collections::BTreeMap;

use super::actions::{Action, actions_of};
use crate::protocol::{CallId, Cause, Effect, Input, Note, RunCore, Turn, TurnContext};
use crate::tasks::table::Timer;
use crate::tasks::{Table, Tasks};
use js::data::Data;
use js::image::layout::{promise, wait};

/// A run between two turns.
#[derive(Clone)]
pub(crate) struct RunState {
    pub(crate) core: RunCore,
    /// `None` before its function or class has started.
    pub(crate) tasks: Option<Box<Tasks>>,
}

/// The timer of a `sleep`, a `setTimeout` or the timeout of a wait. Those of calls are matched through their calls.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Alarm {
    /// One of the kinds in [`wait`]. A callback counts as a `sleep`.
    pub(super) kind: u32,
    pub(super) at_ms: u64,
    pub(super) delay_ms: u64,
}

/// Iterates over the numbers and kinds of a table's alarms.
pub(super) fn open_alarms(table: &Table) -> impl Iterator<Item = (u64, u32)> {
    let waits = table
        .waits
        .iter()
        .filter_map(|open| Some((open.timer?, open.kind)));
    let callbacks = (table.timers.iter()).filter(|timer| timer.id != Timer::CONTINUATION);
    waits.chain(callbacks.map(|timer| (timer.timer, wait::SLEEP)))
}

/// Iterates over the alarms that a turn has set. `table` is the one after the turn.
pub(super) fn alarms_of(
    turn: &Turn,
    table: &Table,
    now_ms: u64,
) -> impl Iterator<Item = (u64, Alarm)> {
    turn.effects.iter().filter_map(move |effect| {
        let Effect::SetTimer { timer, at_ms } = *effect else {
            return None;
        };
        let (_, kind) = open_alarms(table).find(|(number, _)| *number == timer)?;
        Some((
            timer,
            Alarm {
                kind,
                at_ms,
                delay_ms: at_ms.saturating_sub(now_ms),
            },
        ))
    })
}

pub(super) struct PastTurn {
    pub(super) input: Input,
    pub(super) now_ms: u64,
    pub(super) seed: [u8; 16],
    pub(super) id: Option<[u8; 16]>,
    pub(super) cause: Option<Cause>,
    /// The counters before the turn, from which its random values and the keys of its children derive.
    pub(super) step: u64,
    pub(super) spawns: u64,
    /// The sequence number of the call whose timer is the input.
    pub(super) timed_call: Option<u64>,
    /// Whether the input is the timer of a continuation.
    pub(super) is_continued: bool,
    /// Whether the turn has left a continuation.
    pub(super) is_divided: bool,
}

#[derive(Default)]
pub(crate) struct Past {
    /// The run before the first of `turns`, if that turn started its function or class.
    pub(super) start: Option<RunState>,
    /// The latest state that needs no replay itself, and the number of turns before it.
    pub(super) checkpoint: Option<(usize, RunState)>,
    pub(super) turns: Vec<PastTurn>,
    pub(super) actions: Vec<Action>,
    pub(super) alarms: BTreeMap<u64, Alarm>,
    /// The reply to each call, by sequence number.
    replies: BTreeMap<u64, Data>,
    /// Whether an earlier program ran some of the turns.
    pub(super) has_migrated: bool,
}

impl Past {
    /// Continues with the heap after a migration, which may have started timers.
    pub(crate) fn note_migration(&mut self, tasks: Option<&Tasks>) {
        (self.has_migrated, self.checkpoint) = (!self.turns.is_empty(), None);
        let Some(tasks) = tasks else { return };
        let now_ms = self.turns.last().map_or(0, |last| last.now_ms);
        for (timer, kind) in open_alarms(tasks.table()) {
            self.alarms.entry(timer).or_insert_with(|| {
                let open = tasks
                    .table()
                    .waits
                    .iter()
                    .find(|open| open.timer == Some(timer));
                let terms = open.and_then(|open| {
                    tasks.node(tasks.node(open.promise)?.slot(promise::WAIT).as_node()?)
                });
                let at_ms = terms
                    .and_then(|terms| terms.slot(wait::DEADLINE).as_number())
                    .map_or(now_ms, |at_ms| at_ms as u64);
                Alarm {
                    kind,
                    at_ms,
                    delay_ms: at_ms.saturating_sub(now_ms),
                }
            });
        }
    }

    /// Takes note of the input of a turn that was rolled back. A run that has stopped on a reply has still received it.
    pub(crate) fn note_rolled_back(&mut self, input: Input) {
        if let Input::Reply { call, body, .. } = input {
            let call = CallId::sequence(call.number);
            // An operator may have replaced the reply since.
            self.replies.entry(call).or_insert(body);
        }
    }

    /// Returns whether the reply to an action shows that its receiver has not performed it.
    pub(super) fn was_rejected(&self, action: &Action) -> bool {
        let call = action.number.map(CallId::sequence);
        let reply = call.and_then(|call| self.replies.get(&call));
        reply.is_some_and(|reply| action.is_rejected_by(reply))
    }

    pub(crate) fn set_checkpoint(&mut self, state: RunState) {
        self.checkpoint = Some((self.turns.len(), state));
    }

    /// Adds a turn that has taken the run from `before` to `core` and `tasks`.
    pub(crate) fn add_turn(
        &mut self,
        before: &RunState,
        (input, context): (Input, &TurnContext<'_>),
        turn: &Turn,
        (core, tasks): (&RunCore, &Tasks),
    ) {
        let continuation = (before.tasks.as_deref()).and_then(|it| it.table().continuation());
        if turn
            .notes
            .iter()
            .any(|note| matches!(note, Note::Dropped | Note::Late | Note::Ignored))
            && turn.effects.is_empty()
            && continuation.is_none()
        {
            return;
        }
        let RunCore {
            step,
            spawns,
            timers,
            calls,
            ..
        } = before.core;
        if before.tasks.is_none() {
            let renewals = before.core.renewals.clone();
            let core = RunCore {
                step,
                spawns,
                timers,
                calls,
                renewals,
                sagas: None,
                ..core.clone()
            };
            self.start = Some(RunState { core, tasks: None });
        }
        let timed_call = match (&input, &before.tasks) {
            (Input::Timer { timer }, Some(tasks)) => tasks
                .table()
                .calls
                .iter()
                .find(|call| call.timer == Some(*timer)),
            _ => None,
        };
        if let Input::Reply { call, body, .. } = &input {
            self.replies
                .insert(CallId::sequence(call.number), body.clone());
        }
        self.actions
            .extend(actions_of(turn, self.turns.len(), calls));
        self.alarms
            .extend(alarms_of(turn, tasks.table(), context.now_ms));
        self.turns.push(PastTurn {
            timed_call: timed_call.map(|call| CallId::sequence(call.number)),
            is_continued: continuation.is_some_and(|it| input == Input::Timer { timer: it.timer }),
            is_divided: tasks.table().continuation().is_some(),
            input,
            now_ms: context.now_ms,
            seed: context.seed,
            id: context.input,
            cause: context.cause,
            step,
            spawns,
        });
    }
}
