//! Checks whether recorded instances could migrate to a new program.
//!
//! Each worker is migrated at each of its waits, as a deploy would do it, and then receives its remaining inputs.
//! Errors that also occur in the recording are ignored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;
use transport::RunId;
use vm::migration::{Accepted, Moved, NoPlan, Placed, Plan, Stays, migrate, text_of, waits_at};
use vm::{Limits, Program, ProgramHash, ScriptError, TurnContext, Worker, codes};

use super::again::Again;
use super::answers::Question;
use super::arrived::Arrived;
use super::compare::otherwise;
use super::{Difference, Input, Outcome, Recording, RecordingError, Step};
use crate::Event;

/// Limit on the inputs simulated after waits from which the new program diverges. Above it, only a sample of those
/// waits is simulated.
const INPUTS_MAX: usize = 20_000;

/// Migration options, as for a deploy.
#[derive(Clone, Debug, Default)]
pub struct Wishes {
    /// The suspicious changes that the author accepts.
    pub accepted: Accepted,
    /// Explicit mappings from old waits and states to new ones.
    pub placed: Vec<Placed>,
}

/// The result of a migration check.
#[derive(Debug, Default)]
pub struct Survival {
    /// Waits at which an instance cannot migrate, with each reason listed once.
    pub stays: Vec<Stayed>,
    /// Errors thrown by the new program.
    pub throws: Vec<Threw>,
    /// Differences from the recorded behaviour.
    pub others: Vec<Difference>,
}

/// A wait at which an instance cannot migrate.
#[derive(Debug)]
pub struct Stayed {
    /// `NAME/KEY`.
    pub instance: String,
    /// The step that precedes the wait.
    pub step: u64,
    /// The location as `FILE:LINE` in the recorded script.
    pub at: String,
    /// The text of that line.
    pub text: String,
    /// The reason.
    pub why: Stays,
    /// A suggested fix.
    pub remedy: Option<String>,
}

/// An error thrown by the new program.
#[derive(Debug)]
pub struct Threw {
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
    pub fn survive(
        &self,
        worker: &str,
        new: &Arc<Program>,
        wishes: &Wishes,
    ) -> Result<Survival, RecordingError> {
        let olds = self.programs()?;
        let begun = self.steps.iter().filter(|step| {
            matches!(&step.input, Input::Start { worker: name, .. } | Input::Restart { worker: name, .. } if name == worker)
        });
        let instances: BTreeSet<&str> = begun.map(|step| step.of.as_str()).collect();
        let Some(first) = instances.first() else {
            return Err(self.has_none(worker));
        };
        if olds.is_empty() {
            let instance = (*first).to_owned();
            return Err(RecordingError::NoScripts { instance });
        }
        let mut moving = Moving {
            recording: self,
            plans: plans(&olds, new, worker, wishes)?,
            olds,
            new,
            survival: Survival::default(),
        };
        for instance in instances {
            moving.instance(instance)?;
        }
        Ok(moving.survival)
    }

    fn has_none(&self, worker: &str) -> RecordingError {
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
    wishes: &Wishes,
) -> Result<Plans, RecordingError> {
    let mut leaves: BTreeMap<ProgramHash, &Program> = BTreeMap::new();
    for old in olds.values().filter(|old| old.worker(worker).is_some()) {
        leaves.insert(old.hash(), old);
    }
    let is_unknown = |pair: &&Placed| !leaves.values().any(|old| pair.is_in(old, worker));
    if let Some(pair) = wishes.placed.iter().find(is_unknown) {
        let what = format!("`{pair}` matches no wait or state of the recorded {worker}");
        return Err(NoPlan::Unplaced(what).into());
    }
    let plans = leaves.into_iter().map(|(hash, old)| {
        let plan = Plan::placed(old, new, worker, wishes.accepted, &wishes.placed)?;
        Ok((hash, plan))
    });
    plans.collect()
}

struct Moving<'a> {
    recording: &'a Recording,
    olds: BTreeMap<RunId, Arc<Program>>,
    plans: Plans,
    new: &'a Arc<Program>,
    survival: Survival,
}

/// The result of giving a migrated worker its next input.
enum Next {
    /// Equal to migrating at the next wait, so that check covers the rest.
    Same,
    /// The behaviour or state differs.
    Other,
    /// The new program threw an error.
    Throws(Threw),
}

impl Moving<'_> {
    fn instance(&mut self, instance: &str) -> Result<(), RecordingError> {
        let steps = self.recording.steps.iter();
        let steps: Vec<&Step> = steps.filter(|step| step.of == instance).collect();
        let arrived = self.arrive(instance, &steps)?;
        let mut others = Vec::new();
        for (at, one) in arrived.iter().enumerate() {
            match self.next(one, arrived.get(at + 1), &steps)? {
                Next::Same => {}
                Next::Other => others.push(one),
                Next::Throws(threw) => {
                    self.survival.throws.push(threw);
                    return Ok(());
                }
            }
        }
        let inputs: usize = others.iter().map(|one| steps.len() - one.after).sum();
        for one in others.iter().step_by(inputs.div_ceil(INPUTS_MAX).max(1)) {
            if let Some(threw) = self.go_on(one, &steps)? {
                self.survival.throws.push(threw);
                return Ok(());
            }
        }
        Ok(())
    }

    /// Replays the instance with its recorded program and migrates a copy at each wait.
    fn arrive(&mut self, instance: &str, steps: &[&Step]) -> Result<Vec<Arrived>, RecordingError> {
        let olds = self.olds.clone();
        let programs = |step: &Step, _: &str| olds.get(&step.run).cloned();
        let mut again = Again::new(&programs);
        let mut arrived = Vec::new();
        for (after, step) in steps.iter().enumerate() {
            let done = again.step(step)?;
            // After a failure the worker is back at its previous wait, or restarts.
            if done.outcome != Outcome::Waiting {
                continue;
            }
            let Some((worker, old)) = again.worker(instance) else {
                continue;
            };
            if let Some(moved) = self.take(step, worker, old) {
                arrived.push(Arrived::new(after, worker, again.timers(instance), moved));
            }
        }
        Ok(arrived)
    }

    /// Migrates the worker. If that is impossible, records the reason and returns `None`.
    fn take(&mut self, step: &Step, worker: &Worker, old: &Program) -> Option<Moved> {
        let plan = self.plans.get(&old.hash())?;
        let limits = Limits::default();
        let context = TurnContext {
            now_ms: step.time,
            seed: [0; 16],
            limits: &limits,
            input: Some(step.id.0),
            semantics: vm::semantics::LATEST,
        };
        let why = match migrate((old, self.new), plan, worker, None, &context) {
            Ok(moved) => return Some(moved),
            Err(why) => why,
        };
        let at = waits_at(old, worker);
        let mut known = self.survival.stays.iter();
        // A problem with a state recurs at every wait in its block, so report it once.
        let is_told = |stayed: &Stayed| stayed.at == at || why != Stays::Gone;
        if !known.any(|stayed| stayed.why == why && is_told(stayed)) {
            self.survival.stays.push(Stayed {
                instance: step.of.clone(),
                step: step.step,
                text: text_of(old, &at).to_owned(),
                remedy: plan.remedy(old, self.new, &at, &why),
                at,
                why,
            });
        }
        None
    }

    /// Gives a migrated worker its next input. `then` is the worker migrated at the following wait.
    fn next(
        &mut self,
        one: &Arrived,
        then: Option<&Arrived>,
        steps: &[&Step],
    ) -> Result<Next, RecordingError> {
        let next = steps.get(one.after + 1);
        let next = next.filter(|step| !step.input.begins());
        let Some(step) = next.map(|step| one.counted(step)) else {
            return Ok(Next::Same);
        };
        let no_other = |_: &Step, _: &str| None;
        let mut again = Again::new(&no_other);
        again.stand(&step.of, self.new, one.worker.clone());
        let done = again.step(&step)?;
        let difference = otherwise(&step, &done);
        if let Some(error) = done.error.filter(|error| self.is_news(error)) {
            return Ok(Next::Throws(Threw {
                instance: step.of,
                step: steps[one.after].step,
                error,
            }));
        }
        let is_as_recorded = difference.is_none();
        self.survival.others.extend(difference);
        let then = then.filter(|then| then.after == one.after + 1);
        let now = again.worker(&step.of).map(|(worker, _)| worker);
        // A child runs the new program from its start and may behave differently.
        let spawns = step.sent.iter().any(|sent| sent.kind == "spawn");
        let is_same = is_as_recorded && !spawns && then.map(|then| &then.worker) == now;
        Ok(if is_same { Next::Same } else { Next::Other })
    }

    /// Simulates a migrated worker and its children to the end. Returns the first new error.
    fn go_on(&mut self, one: &Arrived, steps: &[&Step]) -> Result<Option<Threw>, RecordingError> {
        let (forking, recording) = one.fork(self.recording, steps, self.new);
        let mut anew = forking.begin(&recording)?;
        if let Some(question) = anew.go_on()? {
            self.survival.others.push(unanswered(&question));
        }
        let step = steps[one.after].step;
        let errors = anew.events().iter().filter_map(|event| match event {
            Event::Failed { worker, error, .. } => Some((worker, error)),
            _ => None,
        });
        let mut new = errors.filter(|(_, error)| self.is_news(error));
        Ok(new.next().map(|(worker, error)| Threw {
            instance: worker.to_string(),
            step,
            error: error.clone(),
        }))
    }

    /// Returns whether an error is neither a deliberate `fail` nor part of the recording.
    fn is_news(&self, error: &ScriptError) -> bool {
        let known = Outcome::Failed {
            code: error.code.clone(),
            message: error.message.clone(),
        };
        let mut recorded = self.recording.steps.iter();
        error.code != codes::FAILED_BY_SCRIPT.code && !recorded.any(|step| step.outcome == known)
    }
}

/// Describes a call without a recorded reply, after which the simulation cannot continue.
fn unanswered(question: &Question) -> Difference {
    Difference {
        what: format!(
            "{} makes a call to {} that is not in the recording",
            question.from, question.to
        ),
        recorded: None,
        now: serde_json::from_str::<Value>(&question.message.to_json()).ok(),
    }
}
