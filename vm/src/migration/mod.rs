//! Migrates a waiting run from one program to another.
//!
//! A [`Plan`] has a part for the commands of a worker, from `trees::migration`, and for an async or class worker also a
//! part for its heap, from `tasks::migration`.
//!
//! A run migrates completely or not at all. No completed step is repeated and no pending step is skipped, unless the
//! user accepts that risk. Plans are stored in the log, so changes to the planner do not affect existing plans.
//! If async code has changed before a run's wait, the plan is not enough: a [`Checker`] replays the run, and the log
//! stores its [`Verdict`].

mod checker;
mod heaps;
mod history;
mod inputs;
mod methods;
mod remedies;
mod verdict;

use js::semantics::Semantics;
use serde::{Deserialize, Serialize};

use crate::program::{Program, ProgramHash};
use crate::protocol::{Effect, Phase, TurnContext, Used};
use crate::tasks::migration as tasks;
use crate::trees::Wait;
use crate::trees::migration::{self as trees, TreePlan};
use crate::worker::Worker;

pub use crate::protocol::migration::{
    AFTER_HANDLER, AFTER_OVERLAP, AcceptedRisks, Blocker, Difference, DifferenceKind, ManualPair,
    PlanError,
};
pub use checker::{Checked, Checker};
pub use history::{NoHistory, PastStep};
pub use inputs::RenamedInputs;
pub use remedies::{source_remedy, upgrade_remedy};
pub use verdict::Verdict;

/// The result of migrating a run.
#[derive(Clone, Debug)]
pub struct Migrated {
    /// The run in the new program.
    pub worker: Worker,
    /// The changes to its timers and subscriptions.
    pub effects: Vec<Effect>,
    /// The resources used.
    pub used: Used,
    /// Whether a state was converted to another version.
    pub is_converted: bool,
    /// The module values that the run had modified and that are initialised again.
    pub reset: Vec<String>,
    /// The fields and variables that are set aside, have returned or are discarded.
    pub fields: Vec<Difference>,
}

/// Migrates a waiting run that needs no [`Checker`]. If this rolls back a migration and the run has had no turn since,
/// `unconverted` is the run before that migration, from which converted states are restored.
pub fn migrate(
    (old, new): (&Program, &Program),
    plan: &Plan,
    worker: &Worker,
    unconverted: Option<&Worker>,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    if plan.from != old.hash() || plan.to != new.hash() || worker.core.phase == Phase::Ended {
        return Err(Blocker::Incompatible(
            "the plan belongs to another program".to_owned(),
        ));
    }
    plan.check_input(worker)?;
    // A run that was suspended in its first turn has done nothing yet.
    if worker.core.phase == Phase::New {
        let worker = Worker::new(new, &plan.worker, worker.identity().clone());
        return Ok(Migrated {
            worker: worker.map_err(|error| Blocker::Incompatible(error.to_string()))?,
            effects: Vec::new(),
            used: Used::default(),
            is_converted: false,
            reset: Vec::new(),
            fields: Vec::new(),
        });
    }
    match &plan.tasks {
        Some(tasks) if !worker.waits_for_slot(old) => heaps::migrate(
            (old, new),
            (tasks, &plan.worker),
            worker,
            unconverted,
            context,
        ),
        _ => move_tree((old, new), plan, worker, unconverted, context),
    }
}

fn move_tree(
    (old, new): (&Program, &Program),
    plan: &Plan,
    worker: &Worker,
    unconverted: Option<&Worker>,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    let moved = trees::migrate(
        (old, new),
        &plan.commands,
        &plan.worker,
        &worker.core,
        &worker.tree,
        unconverted.map(|earlier| &earlier.tree),
        context,
    )?;
    let worker = Worker {
        core: moved.core,
        tree: moved.tree,
        tasks: worker.tasks.clone(),
    };
    Ok(Migrated {
        worker: checked(worker, new, context)?,
        effects: moved.effects,
        used: moved.used,
        is_converted: moved.is_converted,
        reset: Vec::new(),
        fields: Vec::new(),
    })
}

/// Validates a migrated run like a decoded snapshot.
fn checked(worker: Worker, new: &Program, context: &TurnContext<'_>) -> Result<Worker, Blocker> {
    match crate::snapshot::check(&worker, new, context.limits) {
        Ok(()) => Ok(worker),
        Err(error) => Err(Blocker::Incompatible(error.to_string())),
    }
}

/// A mapping from each wait of a worker to its position in a new program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    from: ProgramHash,
    to: ProgramHash,
    worker: String,
    commands: TreePlan,
    /// Present if the worker is an async function or a class in either program. Encoded after `guards`.
    #[serde(skip)]
    tasks: Option<Box<tasks::TaskPlan>>,
    /// Encoded last, together with the reversal of `tasks`.
    #[serde(skip)]
    inputs: Option<RenamedInputs>,
}

impl Plan {
    /// Creates a plan for the instances of a worker.
    ///
    /// # Errors
    ///
    /// Fails if either program lacks the worker, or if it is a reactive function.
    pub fn new(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: AcceptedRisks,
    ) -> Result<Plan, PlanError> {
        Plan::with_pairs(old, new, worker, accepted, &[])
    }

    /// Like [`Plan::new`], with pairs of old and new commands that the user has specified.
    ///
    /// # Errors
    ///
    /// Also fails if a pair is invalid.
    pub fn with_pairs(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: AcceptedRisks,
        with_pairs: &[ManualPair],
    ) -> Result<Plan, PlanError> {
        Plan::through(old, &[], new, worker, accepted, with_pairs)
    }

    /// Like [`Plan::with_pairs`]. `via` has the programs that were deployed between the two, ordered from `old` to
    /// `new`, so that a rollback can reverse their renames too, and a skipped `version` is noticed.
    pub fn through(
        old: &Program,
        via: &[&Program],
        new: &Program,
        worker: &str,
        accepted: AcceptedRisks,
        with_pairs: &[ManualPair],
    ) -> Result<Plan, PlanError> {
        let gone = || PlanError::MissingWorker(worker.to_owned());
        let before = old.worker(worker).ok_or_else(gone)?;
        let after = new.worker(worker).ok_or_else(gone)?;
        if before.options.reactive || after.options.reactive {
            return Err(PlanError::Reactive(worker.to_owned()));
        }
        let sides = ((old, before), (new, after));
        let tasks = (before.is_async() || after.is_async())
            .then(|| tasks::plan(sides.0, via, sides.1, accepted, with_pairs).map(Box::new))
            .transpose()?;
        // An async worker also has commands, which wait for a `limit` slot before its code starts.
        let with_pairs = if tasks.is_some() { &[] } else { with_pairs };
        let commands = trees::plan(sides.0, sides.1, accepted, with_pairs)?;
        Ok(Plan {
            from: old.hash(),
            to: new.hash(),
            worker: worker.to_owned(),
            commands,
            tasks,
            inputs: None,
        })
    }

    /// Excludes the runs whose input the new code would misread.
    #[must_use]
    pub fn with_renamed_inputs(mut self, inputs: Option<RenamedInputs>) -> Plan {
        self.inputs = inputs;
        self
    }

    fn check_input(&self, worker: &Worker) -> Result<(), Blocker> {
        self.inputs
            .as_ref()
            .map_or(Ok(()), |inputs| inputs.check(worker.config()))
    }

    /// Restricts the plan of an async worker or a class to the runs that have not begun to execute it.
    #[must_use]
    pub fn for_queued_runs(mut self) -> Plan {
        if let Some(tasks) = &mut self.tasks {
            let reason = Blocker::Failed("the run has begun".to_owned());
            **tasks = tasks::TaskPlan::refusing(reason);
            self.inputs = None;
        }
        self
    }

    /// Returns whether it moves an async worker or a class to earlier code.
    #[must_use]
    pub fn is_reversal(&self) -> bool {
        self.tasks.as_ref().is_some_and(|it| it.reversal.is_some())
    }

    /// Returns whether it refuses a rollback unless a run gets its unconverted state back.
    #[must_use]
    pub fn needs_unconverted(&self) -> bool {
        self.is_reversal() && self.tasks.as_ref().is_some_and(|it| it.refusal.is_some())
    }

    /// Returns the plan in a form that every node can decode under the given semantics version.
    #[must_use]
    pub fn for_semantics(mut self, semantics: Semantics) -> Plan {
        if let Some(tasks) = self
            .tasks
            .as_mut()
            .filter(|_| !semantics.checks_migrations())
        {
            let reason = "async workers cannot migrate until all nodes are upgraded; if the upgrade is held, run \
                          `troupe cluster finalize`";
            **tasks = tasks::TaskPlan::refusing(Blocker::Failed(reason.to_owned()));
        }
        if let Some(tasks) = self
            .tasks
            .as_mut()
            .filter(|_| !semantics.reverses_migrations())
        {
            tasks.remove_reversal();
            self.inputs = None;
        }
        if let Some(tasks) = &mut self.tasks
            && !semantics.initialises_in_migrations()
        {
            tasks.forget_computed_variables();
        }
        if semantics.guards_migrations() {
            return self;
        }
        self.commands.downgrade();
        self
    }

    /// Encodes the plan.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_allocvec(self);
        let bytes = bytes.and_then(|bytes| {
            if self.commands.steps.is_empty()
                && self.commands.guards.is_empty()
                && self.tasks.is_none()
            {
                Ok(bytes)
            } else {
                postcard::to_extend(&(&self.commands.steps, &self.commands.guards), bytes)
            }
        });
        let bytes = match &self.tasks {
            Some(tasks) => bytes.and_then(|bytes| postcard::to_extend(tasks, bytes)),
            None => bytes,
        };
        let bytes = match self.tasks.as_ref().and_then(|tasks| tasks.checks.as_ref()) {
            Some(checks) => bytes.and_then(|bytes| postcard::to_extend(checks, bytes)),
            None => bytes,
        };
        let reversal = self.tasks.as_ref().and_then(|it| it.reversal.as_ref());
        let bytes = match (reversal, &self.inputs) {
            (None, None) => bytes,
            last => bytes.and_then(|bytes| postcard::to_extend(&last, bytes)),
        };
        bytes.expect("a plan is always encodable")
    }

    /// Decodes a plan.
    pub fn decode(bytes: &[u8]) -> Result<Plan, PlanError> {
        let malformed = |error: postcard::Error| PlanError::Malformed(error.to_string());
        let (mut plan, mut rest) = postcard::take_from_bytes::<Plan>(bytes).map_err(malformed)?;
        if !rest.is_empty() {
            (plan.commands.steps, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if !rest.is_empty() {
            (plan.commands.guards, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if !rest.is_empty() {
            let (tasks, mut rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
            let tasks = plan.tasks.insert(tasks);
            if !rest.is_empty() {
                let (checks, after) = postcard::take_from_bytes(rest).map_err(malformed)?;
                tasks.checks = Some(checks);
                rest = after;
            }
            if !rest.is_empty() {
                (tasks.reversal, plan.inputs) = postcard::from_bytes(rest).map_err(malformed)?;
            }
        }
        Ok(plan)
    }

    /// Returns whether some runs may need a [`Checker`].
    #[must_use]
    pub fn has_checks(&self) -> bool {
        self.tasks
            .as_ref()
            .is_some_and(|tasks| tasks.checks.is_some())
    }

    /// Returns the hash of the target program.
    #[must_use]
    pub fn to(&self) -> ProgramHash {
        self.to
    }

    /// Returns each line of the old program at which a run can wait, as `FILE:LINE` in source order, with its new line
    /// or the reason why it cannot migrate.
    #[must_use]
    pub fn waits(&self, old: &Program, new: &Program) -> Vec<(String, Result<String, Blocker>)> {
        let (Some(before), Some(after)) = (old.worker(&self.worker), new.worker(&self.worker))
        else {
            return Vec::new();
        };
        if let Some(tasks) = &self.tasks {
            return tasks::waits(tasks, (old, before), (new, after));
        }
        self.commands.waits((old, before), (new, after))
    }

    /// Returns the local constants that keep their values in `upgrade()`, although their definitions have changed.
    #[must_use]
    pub fn outdated_constants(&self, old: &Program, new: &Program) -> Vec<String> {
        let workers = old.worker(&self.worker).zip(new.worker(&self.worker));
        let Some((plan, (before, after))) = self.tasks.as_ref().zip(workers) else {
            return Vec::new();
        };
        Vec::from_iter(tasks::outdated_constants(plan, (old, before), (new, after)))
    }

    /// Returns the lines of an async worker from which no run can move without its history, each with the reason.
    #[must_use]
    pub fn unmatched_waits(&self, old: &Program, new: &Program) -> Vec<(String, Blocker)> {
        let parts = self.tasks.as_ref().zip(old.worker(&self.worker));
        parts.map_or_else(Vec::new, |(plan, worker)| {
            tasks::unmatched_waits(plan, (old, worker), new)
        })
    }
}

/// Returns the `FILE:LINE` at which a run waits. With several branches, it is the first in source order.
#[must_use]
pub fn waits_at(program: &Program, worker: &Worker) -> String {
    if worker.tasks.is_some() {
        let at = worker.waits_at(program);
        return at.map_or_else(String::new, |(source, at)| {
            format!("{}:{}", source.name, at.line)
        });
    }
    let mut branches = worker.tree.branches.iter();
    let waits = branches.find(|branch| branch.wait != Wait::Branches);
    let definition = program.definition(worker.core.definition);
    definition
        .zip(waits)
        .map_or_else(String::new, |(definition, branch)| {
            program.line_of(definition, branch.instruction)
        })
}

/// Returns the source text at `FILE:LINE`, or an empty string if the program has no such line.
#[must_use]
pub fn text_of<'a>(program: &'a Program, at: &str) -> &'a str {
    let line = at.rsplit_once(':').and_then(|(file, line)| {
        let mut sources = program.sources().iter();
        let source = sources.find(|source| source.name == file)?;
        let above = line.parse::<usize>().ok()?.checked_sub(1)?;
        source.text.lines().nth(above)
    });
    line.unwrap_or_default().trim()
}

impl ManualPair {
    /// Returns whether the old side of the pair occurs in a worker.
    #[must_use]
    pub fn is_in(&self, program: &Program, worker: &str) -> bool {
        program.worker(worker).is_some_and(|worker| {
            if worker.is_async() {
                self.is_in_functions(program)
            } else {
                self.is_in_commands(program, worker)
            }
        })
    }
}
