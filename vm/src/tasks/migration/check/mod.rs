//! Checks a migration against the past of one run. It runs outside the log, which stores only its result.
//!
//! `replay` runs the new code on the run's inputs. If it does what the run did, its heap becomes the run, however the
//! code was rearranged. If it does something else, its variables describe a past that never happened: the run is then
//! relinked with its own values, and `policy` decides whether the user must accept the differences first.

mod actions;
mod evidence;
mod findings;
mod past;
mod policy;
mod remainder;
mod replay;
mod secrets;
mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use super::digests::Digests;
use super::plan::{Checks, TaskPlan};
use super::replayed::Replayed;
use super::script::Unit;
use super::{MovedTasks, Side};
use crate::protocol::migration::{Blocker, Difference, DifferenceKind, is_at};
use crate::protocol::{RunCore, TurnContext};
use crate::tasks::Tasks;
use evidence::Evidence;
use findings::Finding;
use js::image::layout::wait;
use policy::Policy;
use remainder::{Entries, Remainder, entries_of};

pub(crate) use past::{Past, RunState};
pub(crate) use replay::{Adopted, INSTRUCTIONS_MAX};

/// The number of differences that are reported for one run.
const DIFFERENCES_MAX: usize = 8;

/// How a run gets into the new program.
pub(crate) enum Move {
    Relinked(MovedTasks),
    Adopted(Box<Adopted>),
}

pub(crate) struct Decision {
    pub(crate) outcome: Result<Move, Blocker>,
    pub(crate) differences: Vec<Difference>,
    /// Whether it depends on the run's past, and not only on where the run waits.
    pub(crate) is_replayed: bool,
    pub(crate) instructions: u64,
}

/// The run that is being checked.
#[derive(Clone, Copy)]
struct Run<'r> {
    core: &'r RunCore,
    /// Its heap, without garbage.
    tasks: &'r Tasks,
    context: &'r TurnContext<'r>,
}

/// Checks runs that share a plan. Pairs are those of the old and the new program.
pub(crate) struct TaskChecker<'a> {
    sides: [Side<'a>; 2],
    units: [Unit<'a>; 2],
    plan: &'a TaskPlan,
    checks: &'a Checks,
    digests: [Option<Digests<'a>>; 2],
    remainders: BTreeMap<(usize, Entries), Rc<Remainder>>,
}

impl<'a> TaskChecker<'a> {
    pub(crate) fn new(sides: [Side<'a>; 2], plan: &'a TaskPlan) -> Option<TaskChecker<'a>> {
        Some(TaskChecker {
            units: [Unit::of(sides[0].0)?, Unit::of(sides[1].0)?],
            sides,
            plan,
            checks: plan.checks.as_ref().filter(|_| plan.refusal.is_none())?,
            digests: [None, None],
            remainders: BTreeMap::new(),
        })
    }

    /// Decides how a run migrates. Without a `past`, the error completes the sentence "The run …".
    pub(crate) fn decide(
        &mut self,
        core: &RunCore,
        tasks: &Tasks,
        past: Result<&Past, &str>,
        context: &TurnContext<'_>,
    ) -> Decision {
        // A replayed heap is stored as it is, so the random values of its new fields need a seed that is secret.
        let last = past.ok().and_then(|past| past.turns.last());
        let context = &TurnContext {
            seed: last.map_or(context.seed, |turn| turn.seed),
            ..*context
        };
        let run = Run {
            core,
            tasks: &tasks.collected(),
            context,
        };
        let evidence = past.and_then(|past| {
            self.gather(run, past)
                .ok_or("no longer has the history of its suspended functions")
        });
        let (mut outcome, mut findings) = match &evidence {
            Ok(evidence) if evidence.replay.divergence.is_none() => self.choose(run, evidence),
            Ok(evidence) => self.without_replay(run, evidence.first_findings(self.is_placed())),
            Err(reason) => {
                let difference = Difference::new(
                    DifferenceKind::Unchecked,
                    "the run cannot be replayed",
                    *reason,
                    "cannot be compared with what the run did",
                );
                self.without_replay(run, vec![difference.into()])
            }
        };
        let all = findings.clone();
        if let Ok(evidence) = &evidence {
            findings.retain(|finding| !evidence.is_known(finding));
        }
        if let Ok(moved) = &outcome
            && !all.is_empty()
        {
            let policy = self.policy_for(run.tasks, moved);
            outcome = policy
                .check_steps(&all)
                .and_then(|()| policy.check(&findings))
                .and(outcome);
        }
        let mut seen = BTreeSet::new();
        let differences = findings.into_iter().map(|finding| finding.difference);
        Decision {
            outcome,
            differences: differences
                .filter(|one| seen.insert((one.kind, one.subject.clone())))
                .take(DIFFERENCES_MAX)
                .collect(),
            is_replayed: evidence.is_ok(),
            instructions: evidence.map_or(0, |evidence| evidence.instructions),
        }
    }

    fn relink(&self, run: Run<'_>, replayed: Option<Replayed<'_>>) -> Result<MovedTasks, Blocker> {
        super::migrate(
            self.sides,
            self.plan,
            (run.core, run.tasks),
            replayed,
            run.context,
        )
    }

    fn without_replay(
        &self,
        run: Run<'_>,
        mut findings: Vec<Finding>,
    ) -> (Result<Move, Blocker>, Vec<Finding>) {
        if !replay::retried_keys(run.tasks.table()).is_empty() {
            let (did, would) = (
                "has sent requests that it may retry",
                "gives them new idempotency keys if it has changed them",
            );
            findings.push(Difference::new(DifferenceKind::Key, "a request", did, would).into());
        }
        (self.relink(run, None).map(Move::Relinked), findings)
    }

    /// Chooses between the heap of a replay that has arrived where the run is, and the run's own.
    fn choose(
        &self,
        run: Run<'_>,
        evidence: &Evidence<'_>,
    ) -> (Result<Move, Blocker>, Vec<Finding>) {
        let (actual, replay) = (run.tasks.table(), &evidence.replay);
        // With new options such as `otherwise`, a replay can give up on an open request. It has only pretended to recall
        // and report it, so the run is relinked, and its step keeps the options with which it began.
        let has_unsent_recall = (evidence.replayed())
            .is_some_and(|replayed| replayed.tasks.recalled_calls() > run.tasks.recalled_calls());
        let adopt = || {
            if has_unsent_recall {
                return None;
            }
            let adopted = replay
                .adopt(run.core, actual)
                .filter(|_| evidence.is_adoptable && !self.is_placed_elsewhere(run, evidence))?;
            adopted
                .tasks
                .validate(run.core.phase)
                .ok()
                .map(|()| Move::Adopted(Box::new(adopted)))
        };
        // The fields of a class are never computed from a past that differs.
        let recompute = || adopt().filter(|_| !run.tasks.kind.has_lasting_fields());
        let mut findings = evidence.findings.clone();
        let adopted = match (evidence.is_true, self.checks.accepts_recompute) {
            (true, _) => adopt(),
            (false, true) => recompute(),
            (false, false) => None,
        };
        let outcome = adopted.map(Ok).unwrap_or_else(|| {
            let relinked = self.relink(run, evidence.replayed()).and_then(|moved| {
                let is_there = (evidence.replayed())
                    .is_some_and(|it| self.waits_alike(&moved.tasks, it.tasks, has_unsent_recall));
                if let Some(write) = replay.write_moved_into_step() {
                    Err(Blocker::MovedIntoStep(write))
                } else if is_there || self.is_placed() {
                    Ok(Move::Relinked(moved))
                } else {
                    Err(Blocker::NoMatch)
                }
            });
            relinked.or_else(|blocker| {
                let adopted = recompute()
                    .filter(|_| !matches!(blocker, Blocker::Lost(_)))
                    .ok_or_else(|| blocker.clone())?;
                let did = format!("cannot keep its own, because {blocker}");
                findings.push(
                    Difference::new(
                        DifferenceKind::Recomputed,
                        "",
                        did,
                        "computes them as if it had run from the start",
                    )
                    .into(),
                );
                Ok(adopted)
            })
        });
        let is_adopted = matches!(outcome, Ok(Move::Adopted(_)));
        findings.extend(evidence.undo_finding(actual, self.sides, is_adopted));
        findings.extend(replay.key_findings(actual, is_adopted));
        findings.extend(replay.timer_findings(actual, is_adopted));
        (outcome, findings)
    }

    /// Returns whether a relinked run waits where its replay does.
    fn waits_alike(&self, run: &Tasks, replay: &Tasks, has_unsent_recall: bool) -> bool {
        let [of_run, of_replay] = [run, replay].map(|tasks| self.units[1].waits_of(tasks));
        // With more attempts, the replay is also still inside the function of the step.
        of_replay == of_run || (has_unsent_recall && of_run.iter().all(|it| of_replay.contains(it)))
    }

    fn is_placed(&self) -> bool {
        !self.checks.lines.is_empty()
    }

    /// Returns whether `--place` moves a wait of the run to a line at which its replay does not wait.
    fn is_placed_elsewhere(&self, run: Run<'_>, evidence: &Evidence<'_>) -> bool {
        let waits_at = |side: usize, tasks: &Tasks, line: &str| {
            let unit = self.units[side];
            let mut waits = unit.waits_of(tasks).into_iter();
            waits.any(|(function, at)| is_at(&unit.line_at(function, at), line))
        };
        evidence.replayed().is_some_and(|replayed| {
            let mut lines = self.checks.lines.iter();
            lines.any(|(old, new)| waits_at(0, run.tasks, old) && !waits_at(1, replayed.tasks, new))
        })
    }

    fn remainder(&mut self, side: usize, entries: Entries) -> Rc<Remainder> {
        let digests =
            self.digests[side].get_or_insert_with(|| Digests::new(self.units[side], false));
        let known = self.remainders.entry((side, entries));
        Rc::clone(known.or_insert_with_key(|(_, entries)| Rc::new(Remainder::of(digests, entries))))
    }

    fn policy(&mut self, [old, new]: [Entries; 2]) -> Policy {
        let wholes = [0, 1].map(|side| {
            let unit = self.units[side];
            let main = unit
                .roots(self.sides[side].1)
                .0
                .and_then(|root| unit.function_of(root));
            self.remainder(side, main.into_iter().map(|main| (main, 0)).collect())
        });
        Policy {
            accepted: self.plan.all_accepted(),
            is_strict: self
                .sides
                .iter()
                .any(|(program, _)| program.rules().confirms_migrations()),
            records_steps: self.sides[0].0.rules().records_steps(),
            remainders: [self.remainder(0, old), self.remainder(1, new)],
            wholes,
            is_between_messages: false,
            has_sagas: false,
        }
    }

    fn policy_for(&mut self, tasks: &Tasks, moved: &Move) -> Policy {
        let moved = match moved {
            Move::Relinked(moved) => &moved.tasks,
            Move::Adopted(adopted) => &adopted.tasks,
        };
        let policy = self.policy([
            entries_of(self.units[0], tasks),
            entries_of(self.units[1], moved),
        ]);
        Policy {
            // A handler can finish in the old code, so it never needs to take a risk.
            is_strict: policy.is_strict || tasks.message_handlers().next().is_some(),
            is_between_messages: self.is_between_messages(tasks),
            has_sagas: !tasks.table().sagas.is_empty(),
            ..policy
        }
    }

    /// Returns whether a run only waits in a `receive` that is the first wait of an endless loop.
    fn is_between_messages(&self, tasks: &Tasks) -> bool {
        let table = tasks.table();
        table.calls.is_empty()
            && table.waits.iter().any(|open| open.kind == wait::RECEIVE)
            && self.units[0]
                .waits_of(tasks)
                .iter()
                .any(|wait| self.checks.message_loops.contains(wait))
    }

    /// Judges a wait without any run, as if its history were pruned.
    pub(super) fn check_wait(&mut self, from: (u32, u32), to: (u32, u32)) -> Result<(), Blocker> {
        let policy = Policy {
            is_between_messages: self.checks.message_loops.contains(&from),
            ..self.policy([from, to].map(|wait| Entries::from([wait])))
        };
        let findings = [Difference::new(DifferenceKind::Unchecked, "", "", "").into()];
        policy.check_steps(&findings)?;
        policy.check(&findings).map_err(|_| Blocker::Unchecked)
    }
}
