//! A recorded instance that was migrated to a new program at one of its waits, and its remaining inputs.
//!
//! Children that it spawned after that wait run again in the new program. All other senders repeat their recorded
//! messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use vm::migration::Moved;
use vm::{Effect, Program, Worker};

use super::again::keep_timers;
use super::fork::{Forking, Instead, Later, Stood, Subscription};
use super::{Call, Input, Recording, Step};

/// A worker that was migrated to the new program at one of its waits.
pub(super) struct Arrived {
    /// Index, among the instance's steps, of the step that preceded the migration.
    pub(super) after: usize,
    pub(super) worker: Worker,
    /// Due times of its pending timers.
    timers: BTreeMap<u64, u64>,
    sources: Vec<Subscription>,
    numbers: Numbers,
}

/// Maps recorded call and subscription numbers to current ones. Migration resubscribes, which shifts all later numbers.
struct Numbers {
    run: [u8; 16],
    /// Numbers allocated before the migration.
    before: u64,
    /// Numbers allocated by the migration.
    more: u64,
    /// New numbers of the subscriptions that were open.
    again: BTreeMap<u64, u64>,
}

impl Numbers {
    fn new(worker: &Worker, moved: &Moved) -> Numbers {
        let old = moved.effects.iter().filter_map(|effect| match effect {
            Effect::Unsubscribe { watch } => Some(*watch),
            _ => None,
        });
        let new = moved.effects.iter().filter_map(|effect| match effect {
            Effect::Subscribe { watch, .. } => Some(*watch),
            _ => None,
        });
        let before = worker.counts().calls;
        Numbers {
            run: worker.identity().run,
            before,
            more: moved.worker.counts().calls.saturating_sub(before),
            again: old.zip(new).collect(),
        }
    }

    fn count(&self, call: &mut Call) {
        let number = call.0.number;
        if call.0.run == self.run {
            call.0.number = match self.again.get(&number) {
                Some(again) => *again,
                None if number >= self.before => number + self.more,
                None => number,
            };
        }
    }
}

impl Arrived {
    /// `timers` are the worker's timers before the migration.
    pub(super) fn new(
        after: usize,
        worker: &Worker,
        mut timers: BTreeMap<u64, u64>,
        moved: Moved,
    ) -> Arrived {
        keep_timers(&mut timers, &moved.effects);
        let numbers = Numbers::new(worker, &moved);
        let sources = moved.effects.into_iter().filter_map(|effect| match effect {
            Effect::Subscribe { watch, to, request } => Some(Subscription { watch, to, request }),
            _ => None,
        });
        Arrived {
            after,
            timers,
            sources: sources.collect(),
            numbers,
            worker: moved.worker,
        }
    }

    /// Returns a recorded step with its calls and subscriptions renumbered.
    pub(super) fn counted(&self, step: &Step) -> Step {
        let mut step = step.clone();
        match &mut step.input {
            Input::Reply { call, .. } | Input::Progress { call, .. } => self.numbers.count(call),
            Input::Told { watch, .. } => self.numbers.count(watch),
            _ => {}
        }
        let sent = step.sent.iter_mut();
        sent.filter_map(|sent| sent.call.as_mut())
            .for_each(|call| self.numbers.count(call));
        step
    }

    /// Builds a fork at this wait, and a recording of the later inputs of the instance and of the children it spawned
    /// afterwards. `steps` are all steps of the instance.
    pub(super) fn fork(
        &self,
        whole: &Recording,
        steps: &[&Step],
        program: &Arc<Program>,
    ) -> (Forking, Recording) {
        let began = steps[self.after];
        let own = steps[self.after + 1..].iter();
        let own = own.take_while(|step| !step.input.begins());
        let own: Vec<Step> = own.map(|step| self.counted(step)).collect();
        let until = own.last().map_or(began.time, |step| step.time);
        let mut parts = vec![(began.of.as_str(), own)];
        let later = whole.steps.iter();
        let later = later.skip_while(|step| !std::ptr::eq(*step, began));
        for step in later.skip(1) {
            // A child's first step comes after the step that spawned it.
            if step.input.begins() && is_child(step, &parts) {
                parts.push((step.of.as_str(), Vec::new()));
            }
            let mut children = parts.iter_mut().skip(1);
            if let Some((_, later)) = children.find(|(child, _)| *child == step.of) {
                later.push(step.clone());
            }
        }
        let mut given: Vec<Step> = parts.iter().flat_map(|(_, later)| later).cloned().collect();
        given.sort_by_key(|step| step.time);
        let stood = parts.into_iter().map(|(of, later)| Stood {
            instance: of.to_owned(),
            program: Arc::clone(program),
            worker: None,
            timers: Vec::new(),
            sources: Vec::new(),
            later: later.into_iter().map(comes).collect(),
        });
        let mut stood: Vec<Stood> = stood.collect();
        if let Some(own) = stood.first_mut() {
            own.worker = Some(self.worker.clone());
            own.timers = self.timers.clone().into_iter().collect();
            own.sources.clone_from(&self.sources);
            let from_itself = own.later.iter_mut().filter(|later| is_own(&later.step));
            let on_the_way = on_the_way(&steps[..=self.after]);
            from_itself
                .take(on_the_way)
                .for_each(|later| later.was_sent = true);
        }
        let forking = Forking {
            at_ms: began.time,
            for_ms: until.saturating_sub(began.time),
            stood,
            is_live: true,
            ..Forking::default()
        };
        let recording = Recording {
            steps: given,
            ..Recording::default()
        };
        (forking, recording)
    }
}

/// Returns whether one of the steps in `parts` spawned this run.
fn is_child(begins: &Step, parts: &[(&str, Vec<Step>)]) -> bool {
    let spawned = |step: &Step| {
        let mut sent = step.sent.iter();
        sent.any(|sent| sent.kind == "spawn" && sent.to == begins.of)
    };
    parts.iter().any(|(_, later)| later.iter().any(spawned))
}

/// Returns whether the input is a message from the instance to itself.
fn is_own(step: &Step) -> bool {
    step.input.from() == Some(&step.of)
}

/// Counts the messages that an instance has sent to itself and not yet processed.
fn on_the_way(steps: &[&Step]) -> usize {
    let sent = steps.iter().flat_map(|step| {
        let sent = step.sent.iter();
        sent.filter(|sent| sent.to == step.of)
    });
    let taken = steps.iter().filter(|step| is_own(step));
    sent.count().saturating_sub(taken.count())
}

fn comes(step: Step) -> Later {
    Later {
        step,
        was_sent: false,
        instead: Instead::Same,
        is_idle_end: false,
    }
}
