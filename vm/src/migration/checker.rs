//! Decides whether and how one run migrates. A dry run and a migration make the same decision.

use super::history::{NoHistory, PastStep, past_of};
use super::verdict::Verdict;
use super::{Blocker, Difference, Migrated, Plan, heaps, migrate};
use crate::program::Program;
use crate::protocol::{TurnContext, Used};
use crate::tasks::migration::{Decision, Move, TaskChecker, aside_changes, waits_of};
use crate::worker::Worker;

/// The result of checking one run.
#[derive(Clone, Debug)]
pub struct Checked {
    /// The migrated run with the verdict that reproduces it, or the reason why the run stays.
    pub outcome: Result<(Migrated, Verdict), Blocker>,
    /// How the new code differs from the run's past. If the run migrates, these are warnings.
    pub differences: Vec<Difference>,
    /// The number of instructions that replays have executed.
    pub instructions: u64,
}

impl Worker {
    /// Returns the run with the heap of `earlier`, if its turns have changed nothing since it was `converted` from that.
    /// All of the heap is compared, so this also holds for the state of the runtime and of modules.
    #[must_use]
    pub fn with_heap_before(&self, converted: &Worker, earlier: &Worker) -> Option<Worker> {
        let now = self.tasks.as_deref()?.collected();
        let then = converted.tasks.as_deref()?.collected();
        let is_unchanged = converted.core.step == earlier.core.step
            && self.tree == converted.tree
            && !self.has_running_handler()
            && now == then;
        is_unchanged.then(|| {
            let mut restored = earlier.clone();
            restored.core = self.core.clone();
            restored.core.definition = earlier.core.definition;
            restored
        })
    }

    /// Returns the names of the fields and variables that a rollback has set aside.
    #[must_use]
    pub fn set_aside_names(&self) -> Vec<String> {
        let changes = aside_changes(None, self.tasks.as_deref());
        changes
            .iter()
            .map(|it| it.subject.trim_matches('`').to_owned())
            .collect()
    }
}

/// Checks the runs to which one plan applies, and shares the analysis of their programs.
pub struct Checker<'a> {
    programs: (&'a Program, &'a Program),
    plan: &'a Plan,
    tasks: Option<TaskChecker<'a>>,
}

impl<'a> Checker<'a> {
    /// Creates a checker for a plan from `old` to `new`.
    #[must_use]
    pub fn new((old, new): (&'a Program, &'a Program), plan: &'a Plan) -> Checker<'a> {
        let workers = old.worker(&plan.worker).zip(new.worker(&plan.worker));
        let tasks = workers.zip(plan.tasks.as_deref());
        let tasks = tasks.and_then(|((before, after), tasks)| {
            TaskChecker::new([(old, before), (new, after)], tasks)
        });
        Checker {
            programs: (old, new),
            plan,
            tasks,
        }
    }

    /// Returns the plan.
    #[must_use]
    pub fn plan(&self) -> &Plan {
        self.plan
    }

    /// Checks a run. `history` is called only if it must be replayed. For `unconverted`, see [`migrate`].
    pub fn check(
        &mut self,
        worker: &Worker,
        unconverted: Option<&Worker>,
        history: &mut dyn FnMut() -> Result<Vec<PastStep>, NoHistory>,
        context: &TurnContext<'_>,
    ) -> Checked {
        let planned = migrate(self.programs, self.plan, worker, unconverted, context);
        let as_planned = |planned: Result<Migrated, Blocker>| Checked {
            differences: planned
                .as_ref()
                .map(|moved| moved.fields.clone())
                .unwrap_or_default(),
            outcome: planned.map(|moved| (moved, Verdict::Planned)),
            instructions: 0,
        };
        let (Some(checker), Some(plan), Some(tasks)) = (
            &mut self.tasks,
            self.plan.tasks.as_deref(),
            worker.tasks.as_deref(),
        ) else {
            return as_planned(planned);
        };
        // A replay can keep module state that the plan would reset, but it never computes the fields of a class.
        let is_class = tasks.kind.has_lasting_fields();
        let is_final = match &planned {
            Ok(moved) => is_class || moved.reset.is_empty(),
            Err(_) if self.plan.check_input(worker).is_err() => true,
            Err(blocker) => {
                is_class && !matches!(blocker, Blocker::Unchecked | Blocker::Handler(_))
            }
        };
        if is_final {
            return as_planned(planned);
        }
        let past =
            history().and_then(|steps| past_of(steps, (self.programs.0, worker), plan, context));
        let known = past
            .as_ref()
            .map(|(past, _)| past)
            .map_err(|reason| reason.describe());
        let decision = checker.decide(&worker.core, tasks, known, context);
        let mut checked = self.conclude(worker, decision, context);
        checked.instructions += past.map_or(0, |(_, instructions)| instructions);
        if let (Err(Blocker::Handler(_)), Err(reason)) = (planned, &mut checked.outcome) {
            let flags = reason
                .accept_value()
                .map(|values| format!(" (to migrate it anyway, use --accept {values})"));
            *reason = Blocker::Handler(format!("{reason}{}", flags.unwrap_or_default()));
        }
        checked
    }

    fn conclude(&self, worker: &Worker, decision: Decision, context: &TurnContext<'_>) -> Checked {
        let ((old, new), name) = (self.programs, &self.plan.worker);
        let moved = decision.outcome.and_then(|moved| match moved {
            Move::Relinked(heap) => heaps::with_relinked((new, name), worker, heap, context),
            Move::Adopted(adopted) => Ok(Migrated {
                // The replay of a workflow computes all its values, so none returns.
                fields: aside_changes(
                    worker
                        .tasks
                        .as_deref()
                        .filter(|it| it.kind.has_lasting_fields()),
                    Some(&adopted.tasks),
                ),
                worker: heaps::with_heap(
                    (new, name),
                    worker,
                    (adopted.core, adopted.tasks),
                    context,
                )?,
                effects: adopted.effects,
                used: Used::default(),
                is_converted: false,
                reset: Vec::new(),
            }),
        });
        let outcome = moved.map(|moved| {
            let verdict = match (decision.is_replayed, worker.tasks.as_deref()) {
                (false, Some(tasks)) => Verdict::Relinked {
                    waits: waits_of(old, tasks),
                },
                _ => Verdict::Replaced {
                    turns: worker.step(),
                    snapshot: moved.worker.encode(new).into(),
                    effects: moved.effects.clone(),
                    is_converted: moved.is_converted || !decision.differences.is_empty(),
                },
            };
            (moved, verdict)
        });
        let mut differences = decision.differences;
        if let Ok((moved, _)) = &outcome {
            differences.extend_from_slice(&moved.fields);
        }
        Checked {
            outcome,
            differences,
            instructions: decision.instructions,
        }
    }
}
