//! Prepares the simulation of a recorded instance after its migration to a new program at a wait, such as a `waitFor`.
//!
//! Children spawned after that wait also run the new program. All other senders repeat their recorded messages.

use std::collections::BTreeMap;
use std::sync::Arc;

use vm::migration::Migrated;
use vm::{Effect, Program, Worker};

use super::fork::ForkSetup;
use super::forked_instance::{ForkedInstance, LaterInput, Replacement, Subscription};
use super::replay::track_timers;
use super::{Call, Input, Recording, Step};

/// A worker that was migrated to the new program at one of its waits.
pub(super) struct MigratedWorker {
    /// Index, among the instance's steps, of the step that preceded the migration.
    pub(super) after: usize,
    pub(super) worker: Worker,
    /// Due times of the worker's pending timers, by timer number.
    timers: BTreeMap<u64, u64>,
    sources: Vec<Subscription>,
    numbers: Renumbering,
}

/// Maps recorded call and subscription numbers to those of the migrated worker. Calls and subscriptions share one
/// counter, and migration reopens each subscription under a new number, which shifts all later numbers.
struct Renumbering {
    run: [u8; 16],
    /// How many numbers the worker had allocated before the migration.
    before: u64,
    /// How many numbers the migration allocated.
    added: u64,
    /// The new number of each subscription that was open during the migration, by old number.
    resubscribed: BTreeMap<u64, u64>,
}

impl Renumbering {
    fn new(worker: &Worker, moved: &Migrated) -> Renumbering {
        let old = moved.effects.iter().filter_map(|effect| match effect {
            Effect::Unsubscribe { watch } => Some(*watch),
            _ => None,
        });
        let new = moved.effects.iter().filter_map(|effect| match effect {
            Effect::Subscribe { watch, .. } => Some(*watch),
            _ => None,
        });
        let before = worker.counts().calls;
        Renumbering {
            run: worker.identity().run,
            before,
            added: moved.worker.counts().calls.saturating_sub(before),
            resubscribed: old.zip(new).collect(),
        }
    }

    fn renumber(&self, call: &mut Call) {
        let number = call.0.number;
        if call.0.run == self.run {
            call.0.number = match self.resubscribed.get(&number) {
                Some(resubscribed) => *resubscribed,
                None if number >= self.before => number + self.added,
                None => number,
            };
        }
    }
}

impl MigratedWorker {
    /// Wraps the result of migrating `worker`. `timers` are the worker's pending timers before the migration.
    pub(super) fn new(
        after: usize,
        worker: &Worker,
        mut timers: BTreeMap<u64, u64>,
        moved: Migrated,
    ) -> MigratedWorker {
        track_timers(&mut timers, &moved.effects);
        let numbers = Renumbering::new(worker, &moved);
        let sources = moved.effects.into_iter().filter_map(|effect| match effect {
            Effect::Subscribe { watch, to, request } => Some(Subscription { watch, to, request }),
            _ => None,
        });
        MigratedWorker {
            after,
            timers,
            sources: sources.collect(),
            numbers,
            worker: moved.worker,
        }
    }

    /// Returns a recorded step with its calls and subscriptions renumbered.
    pub(super) fn renumbered(&self, step: &Step) -> Step {
        let mut step = step.clone();
        match &mut step.input {
            Input::Reply { call, .. } | Input::Progress { call, .. } => self.numbers.renumber(call),
            Input::Told { watch, .. } => self.numbers.renumber(watch),
            _ => {}
        }
        let sent = step.sent.iter_mut();
        sent.filter_map(|sent| sent.call.as_mut())
            .for_each(|call| self.numbers.renumber(call));
        step
    }

    /// Sets up a simulation that starts right after the migration. Also returns a recording of the later steps of the
    /// instance and of the children that it spawned afterwards. `steps` are all steps of the instance.
    pub(super) fn fork(
        &self,
        whole: &Recording,
        steps: &[&Step],
        program: &Arc<Program>,
    ) -> (ForkSetup, Recording) {
        let last_step = steps[self.after];
        let own = steps[self.after + 1..].iter();
        let own = own.take_while(|step| !step.input.is_start());
        let own: Vec<Step> = own.map(|step| self.renumbered(step)).collect();
        let until = own.last().map_or(last_step.time, |step| step.time);
        let mut parts = vec![(last_step.of.as_str(), own)];
        let later = whole.steps.iter();
        let later = later.skip_while(|step| !std::ptr::eq(*step, last_step));
        for step in later.skip(1) {
            // `parts` already has the step that spawned this child, because that step precedes the child's start.
            if step.input.is_start() && is_child(step, &parts) {
                parts.push((step.of.as_str(), Vec::new()));
            }
            let mut children = parts.iter_mut().skip(1);
            if let Some((_, later)) = children.find(|(child, _)| *child == step.of) {
                later.push(step.clone());
            }
        }
        let mut inputs: Vec<Step> = parts.iter().flat_map(|(_, later)| later).cloned().collect();
        inputs.sort_by_key(|step| step.time);
        let instances = parts.into_iter().map(|(of, later)| ForkedInstance {
            instance: of.to_owned(),
            program: Arc::clone(program),
            worker: None,
            timers: Vec::new(),
            sources: Vec::new(),
            mailbox: Vec::new(),
            watcher: None,
            ended_as: None,
            ended_workflow: None,
            result_requests: Vec::new(),
            last_active_ms: None,
            later: later.into_iter().map(unchanged_input).collect(),
        });
        let mut instances: Vec<ForkedInstance> = instances.collect();
        if let Some(own) = instances.first_mut() {
            own.worker = Some(self.worker.clone());
            own.timers = self.timers.clone().into_iter().collect();
            own.sources.clone_from(&self.sources);
            let from_itself = own.later.iter_mut().filter(|later| is_own(&later.step));
            let on_the_way = in_flight(&steps[..=self.after]);
            from_itself
                .take(on_the_way)
                .for_each(|later| later.was_sent = true);
        }
        let setup = ForkSetup {
            at_ms: last_step.time,
            for_ms: until.saturating_sub(last_step.time),
            loaded: instances,
            is_live: true,
            rows: Some(Arc::new(whole.rows.clone())),
            ..ForkSetup::default()
        };
        let recording = Recording {
            steps: inputs,
            rows: whole.rows.clone(),
            ..Recording::default()
        };
        (setup, recording)
    }
}

/// Returns whether a step in `parts` spawned the instance whose run starts with `first_step`.
fn is_child(first_step: &Step, parts: &[(&str, Vec<Step>)]) -> bool {
    let spawned = |step: &Step| {
        let mut sent = step.sent.iter();
        sent.any(|sent| sent.kind == "spawn" && sent.to == first_step.of)
    };
    parts.iter().any(|(_, later)| later.iter().any(spawned))
}

/// Returns whether the input is a message from the instance to itself.
fn is_own(step: &Step) -> bool {
    step.input.from() == Some(&step.of)
}

/// Counts the messages that an instance has sent to itself and not yet processed.
fn in_flight(steps: &[&Step]) -> usize {
    let sent = steps.iter().flat_map(|step| {
        let sent = step.sent.iter();
        sent.filter(|sent| sent.to == step.of)
    });
    let processed = steps.iter().filter(|step| is_own(step));
    sent.count().saturating_sub(processed.count())
}

fn unchanged_input(step: Step) -> LaterInput {
    LaterInput {
        step,
        was_sent: false,
        replacement: Replacement::Same,
        is_idle_end: false,
        is_external_start: false,
        requested_by: None,
        waited_ms: 0,
    }
}
