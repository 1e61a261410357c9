//! Checks whether recorded instances could migrate to a new program.
//!
//! At each point where a recorded worker waited for input, a copy is migrated as in a deploy and then receives the
//! remaining recorded inputs. Errors that also occur in the recording are ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use transport::RunId;
use vm::migration::{
    AcceptedRisks, Blocker, ManualPair, Migrated, NoHistory, PastStep, Plan, PlanError, text_of,
    waits_at,
};
use vm::{Limits, Program, ProgramHash, ScriptError, TurnContext, Worker, codes};

use super::difference::step_difference;
use super::forked_instance::STILL_SUSPENDED;
use super::migrated::MigratedWorker;
use super::replay::Replay;
use super::replies::ExternalCall;
use super::{Difference, Input, Outcome, Recording, RecordingError, Step};
use crate::Event;

/// Approximate limit on the inputs simulated per instance. Each wait after which the new program behaves differently
/// needs a simulation of all later inputs; above this limit, only a sample of these waits is simulated.
const INPUTS_MAX: usize = 20_000;

/// The number of waits of one run at which its history is always replayed. Later ones become rarer, because each replay
/// starts at the beginning.
const REPLAYS_MIN: usize = 64;

/// Migration options, as for a deploy.
#[derive(Clone, Debug, Default)]
pub struct MigrationOptions {
    /// The kinds of risky script changes that the user has explicitly allowed.
    pub accepted: AcceptedRisks,
    /// Explicit mappings from old waits and states to new ones.
    pub pairs: Vec<ManualPair>,
}

/// The result of a migration check.
#[derive(Debug, Default)]
pub struct MigrationReport {
    /// Waits at which an instance cannot migrate, with each reason listed once.
    pub blocked_waits: Vec<BlockedWait>,
    /// How the new code differs from the past of the instances that can migrate.
    pub warnings: Vec<vm::migration::Difference>,
    /// Errors thrown by the new program.
    pub failures: Vec<MigrationFailure>,
    /// Differences from the recorded behaviour.
    pub differences: Vec<Difference>,
}

/// A point at which a recorded instance waited for input and from which it cannot migrate to the new program.
#[derive(Debug)]
pub struct BlockedWait {
    /// `NAME/KEY`.
    pub instance: String,
    /// The step that precedes the wait.
    pub step: u64,
    /// The location as `FILE:LINE` in the recorded script.
    pub at: String,
    /// The source text of the line in `at`.
    pub text: String,
    /// Why the instance cannot migrate.
    pub reason: Blocker,
    /// How the new code differs from the instance's past.
    pub differences: Vec<vm::migration::Difference>,
    /// A suggested fix.
    pub remedy: Option<String>,
}

/// An error thrown by the new program.
#[derive(Debug)]
pub struct MigrationFailure {
    /// `NAME/KEY`.
    pub instance: String,
    /// The step after which the instance was migrated.
    pub step: u64,
    /// The error.
    pub error: ScriptError,
}

impl Recording {
    /// Migrates every instance of `worker` to `new` at each of its waits.
    ///
    /// # Errors
    /// Fails if the recording has no scripts or no instance of the worker, a mapping matches nothing, or the simulation
    /// exceeds its limits.
    pub fn check_migration(
        &self,
        worker: &str,
        new: &Arc<Program>,
        options: &MigrationOptions,
    ) -> Result<MigrationReport, RecordingError> {
        let olds = self.programs()?;
        let starts = self.steps.iter().filter(|step| {
            matches!(&step.input, Input::Start { worker: name, .. } | Input::Restart { worker: name, .. } if name == worker)
        });
        let instances: BTreeSet<&str> = starts.map(|step| step.of.as_str()).collect();
        let Some(first) = instances.first() else {
            return Err(self.no_instance_error(worker));
        };
        if olds.is_empty() {
            let instance = (*first).to_owned();
            return Err(RecordingError::NoScripts { instance });
        }
        let mut check = MigrationCheck {
            recording: self,
            plans: plans(&olds, new, worker, options)?,
            olds,
            new,
            report: MigrationReport::default(),
        };
        for instance in instances {
            check.instance(instance)?;
        }
        Ok(check.report)
    }

    fn no_instance_error(&self, worker: &str) -> RecordingError {
        let known = self.instances.iter().map(|ended| ended.instance.as_str());
        let known: Vec<&str> = known.collect();
        RecordingError::Unreadable(format!(
            "the recording has no instance of `{worker}`; it has {}",
            known.join(", ")
        ))
    }
}

/// Migration plans by old program.
type Plans = BTreeMap<ProgramHash, Plan>;

fn plans(
    olds: &BTreeMap<RunId, Arc<Program>>,
    new: &Program,
    worker: &str,
    options: &MigrationOptions,
) -> Result<Plans, RecordingError> {
    let mut old_programs: BTreeMap<ProgramHash, &Program> = BTreeMap::new();
    for old in olds.values().filter(|old| old.worker(worker).is_some()) {
        old_programs.insert(old.hash(), old);
    }
    let is_unknown = |pair: &&ManualPair| !old_programs.values().any(|old| pair.is_in(old, worker));
    if let Some(pair) = options.pairs.iter().find(is_unknown) {
        let message = format!("`{pair}` matches no wait or state of the recorded {worker}");
        return Err(PlanError::InvalidPair(message).into());
    }
    let plans = old_programs.into_iter().map(|(hash, old)| {
        let plan = Plan::with_pairs(old, new, worker, options.accepted, &options.pairs)?;
        Ok((hash, plan))
    });
    plans.collect()
}

struct MigrationCheck<'a> {
    recording: &'a Recording,
    olds: BTreeMap<RunId, Arc<Program>>,
    plans: Plans,
    new: &'a Arc<Program>,
    report: MigrationReport,
}

/// The result of giving a migrated worker its next input.
enum Next {
    /// The worker reaches the state that migrating at the next wait would produce, so no simulation is needed.
    Same,
    /// The behaviour or state differs.
    Other,
    /// The new program threw an error.
    Throws(MigrationFailure),
}

impl MigrationCheck<'_> {
    fn instance(&mut self, instance: &str) -> Result<(), RecordingError> {
        let steps = self.recording.steps.iter();
        let steps: Vec<&Step> = steps.filter(|step| step.of == instance).collect();
        let migrated = self.migrate_at_waits(instance, &steps)?;
        let mut diverging = Vec::new();
        for (at, one) in migrated.iter().enumerate() {
            match self.next(one, migrated.get(at + 1), &steps)? {
                Next::Same => {}
                Next::Other => diverging.push(one),
                Next::Throws(failure) => {
                    self.report.failures.push(failure);
                    return Ok(());
                }
            }
        }
        let inputs: usize = diverging.iter().map(|one| steps.len() - one.after).sum();
        for one in diverging.iter().step_by(inputs.div_ceil(INPUTS_MAX).max(1)) {
            if let Some(failure) = self.simulate_rest(one, &steps)? {
                self.report.failures.push(failure);
                return Ok(());
            }
        }
        Ok(())
    }

    /// Replays the instance with its recorded program and migrates a copy at each wait.
    fn migrate_at_waits(
        &mut self,
        instance: &str,
        steps: &[&Step],
    ) -> Result<Vec<MigratedWorker>, RecordingError> {
        let olds = self.olds.clone();
        let programs = |step: &Step, _: &str| olds.get(&step.run).cloned();
        let mut replay = Replay::of(self.recording, &programs);
        let (mut migrated, mut history) = (Vec::new(), Vec::new());
        for (after, step) in steps.iter().enumerate() {
            let done = replay.step(step)?;
            replay.add_to_history(step, &done, &mut history)?;
            // Skip turns that ended the run or failed. After a failure, the worker restarts or resumes its last wait.
            if done.outcome != Outcome::Waiting {
                continue;
            }
            let Some((worker, old)) = replay.worker(instance) else {
                continue;
            };
            if let Some(moved) = self.try_migrate(step, worker, old, &history) {
                migrated.push(MigratedWorker::new(
                    after,
                    worker,
                    replay.timers(instance),
                    moved,
                ));
            }
        }
        Ok(migrated)
    }

    /// Migrates the worker. If that is impossible, records the reason and returns `None`.
    fn try_migrate(
        &mut self,
        step: &Step,
        worker: &Worker,
        old: &Program,
        history: &[PastStep],
    ) -> Option<Migrated> {
        let plan = self.plans.get(&old.hash())?;
        let limits = Limits::default();
        let context = TurnContext {
            now_ms: step.time,
            seed: [0; 16],
            limits: &limits,
            input: Some(step.id.0),
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &self.recording.rows,
        };
        let mut is_left_out = false;
        let mut history = || {
            is_left_out = !history
                .len()
                .is_multiple_of(history.len().div_ceil(REPLAYS_MIN).pow(2) | 1);
            (!is_left_out)
                .then(|| history.to_vec())
                .ok_or(NoHistory::TooLarge)
        };
        let checked = super::rows::migrate([old, self.new], plan, worker, &mut history, &context);
        let reason = match checked.outcome {
            _ if is_left_out => return None,
            Ok((moved, _)) => {
                for warning in checked.differences {
                    let mut known = self.report.warnings.iter();
                    if !known.any(|known| {
                        (known.kind, &known.subject) == (warning.kind, &warning.subject)
                    }) {
                        self.report.warnings.push(warning);
                    }
                }
                return Some(moved);
            }
            // The instance migrates at a later wait.
            Err(Blocker::Handler(_)) => return None,
            Err(reason) => reason,
        };
        let at = waits_at(old, worker);
        let mut known = self.report.blocked_waits.iter();
        // An incompatible state blocks every wait inside its `withState` block, so report it only once.
        let is_reported = |blocked: &BlockedWait| blocked.at == at || reason != Blocker::NoMatch;
        if !known.any(|blocked| blocked.reason == reason && is_reported(blocked)) {
            self.report.blocked_waits.push(BlockedWait {
                instance: step.of.clone(),
                step: step.step,
                text: text_of(old, &at).to_owned(),
                remedy: plan.remedy(old, self.new, &at, &reason),
                at,
                reason,
                differences: checked.differences,
            });
        }
        None
    }

    /// Runs the next recorded input on `one`, and compares the result with `then`, the copy migrated one wait later.
    fn next(
        &mut self,
        one: &MigratedWorker,
        then: Option<&MigratedWorker>,
        steps: &[&Step],
    ) -> Result<Next, RecordingError> {
        let next = steps.get(one.after + 1);
        let next = next.filter(|step| !step.input.is_start());
        let Some(step) = next.map(|step| one.renumbered(step)) else {
            return Ok(Next::Same);
        };
        let no_other = |_: &Step, _: &str| None;
        let mut replay = Replay::of(self.recording, &no_other);
        replay.resume(&step.of, self.new, one.worker.clone());
        let done = replay.step(&step)?;
        let difference = step_difference(&step, &done);
        if let Some(error) = done.error.filter(|error| self.is_new_error(error)) {
            return Ok(Next::Throws(MigrationFailure {
                instance: step.of,
                step: steps[one.after].step,
                error,
            }));
        }
        let is_as_recorded = difference.is_none();
        self.report.differences.extend(difference);
        let then = then.filter(|then| then.after == one.after + 1);
        let now = replay.worker(&step.of).map(|(worker, _)| worker);
        // A spawned child runs the new program and may behave differently, so a spawn requires a full simulation.
        let spawns = step.sent.iter().any(|sent| sent.kind == "spawn");
        let is_same = is_as_recorded && !spawns && then.map(|then| &then.worker) == now;
        Ok(if is_same { Next::Same } else { Next::Other })
    }

    /// Simulates a migrated worker and its children to the end. Returns the first new error.
    fn simulate_rest(
        &mut self,
        one: &MigratedWorker,
        steps: &[&Step],
    ) -> Result<Option<MigrationFailure>, RecordingError> {
        let (setup, recording) = one.fork(self.recording, steps, self.new);
        let mut simulation = setup.simulation(&recording)?;
        if let Some(call) = simulation.advance()? {
            self.report.differences.push(unanswered(&call));
        }
        let step = steps[one.after].step;
        let errors = simulation.events().iter().filter_map(|event| match event {
            Event::Suspended { error, .. } if error.code == STILL_SUSPENDED => None,
            Event::Failed { worker, error, .. } | Event::Suspended { worker, error, .. } => {
                Some((worker, error))
            }
            _ => None,
        });
        let mut new = errors.filter(|(_, error)| self.is_new_error(error));
        Ok(new.next().map(|(worker, error)| MigrationFailure {
            instance: worker.to_string(),
            step,
            error: error.clone(),
        }))
    }

    /// Returns whether an error is neither a deliberate `fail` nor part of the recording.
    fn is_new_error(&self, error: &ScriptError) -> bool {
        let known = Outcome::Failed {
            code: error.code.clone(),
            message: error.message.clone(),
        };
        let mut recorded = self.recording.steps.iter();
        error.code != codes::FAILED_BY_SCRIPT.code && !recorded.any(|step| step.outcome == known)
    }
}

/// Describes a call without a recorded reply, after which the simulation cannot continue.
fn unanswered(call: &ExternalCall) -> Difference {
    Difference {
        description: format!(
            "{} makes a call to {} that is not in the recording",
            call.from, call.to
        ),
        recorded: None,
        now: serde_json::from_str::<Value>(&call.message.to_json()).ok(),
    }
}
