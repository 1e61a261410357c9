//! [`Evidence`]: what the replays of one run have shown.

use std::collections::BTreeSet;

use super::findings::{Finding, Identity};
use super::past::{Past, RunState};
use super::replay::{Replay, Strategy};
use super::variables::{Comparison, Heap};
use super::{Run, TaskChecker};
use crate::protocol::migration::{Difference, DifferenceKind};
use crate::tasks::migration::Side;
use crate::tasks::migration::handlers::check_concurrency;
use crate::tasks::migration::replayed::Replayed;
use crate::tasks::{Table, Tasks};

/// The number of differences that are shown for a replay that has diverged. Later ones are mostly consequences.
const FIRST_FINDINGS: usize = 2;

pub(super) struct Evidence<'a> {
    pub(super) replay: Replay<'a>,
    /// The differences in requests and variables.
    pub(super) findings: Vec<Finding>,
    /// The differences that the run's current program has too. An earlier migration has accepted them.
    known: BTreeSet<Identity>,
    /// The number of undos in the replay on the current program.
    known_undos: Option<usize>,
    /// Whether the replay's heap depends on made-up replies.
    is_guessed: bool,
    /// Whether the replay's heap could replace that of the run.
    pub(super) is_adoptable: bool,
    /// Whether it also describes what has really happened.
    pub(super) is_true: bool,
    last_turn: usize,
    pub(super) instructions: u64,
}

fn undo_count(table: &Table) -> usize {
    table.sagas.iter().map(|saga| saga.undos.len()).sum()
}

/// Replays a past, and tries another strategy if requests seem to have come and gone.
fn best_replay<'a>(
    side: Side<'a>,
    run: Run<'a>,
    past: &'a Past,
    origin: &(usize, RunState),
) -> (Replay<'a>, bool) {
    let mut instructions = 0;
    let mut replay = |strategy| {
        let mut replay = Replay::run(
            side,
            (past, run.tasks.table()),
            origin.clone(),
            *run.context,
            strategy,
        );
        replay
            .run
            .tasks
            .iter_mut()
            .for_each(|tasks| **tasks = tasks.collected());
        instructions += replay.instructions;
        (replay, strategy)
    };
    let cost = |(replay, _): &(Replay<'_>, Strategy)| {
        let unpaired = replay.findings.iter().filter(|finding| {
            matches!(
                finding.kind(),
                DifferenceKind::Removed | DifferenceKind::Skipped
            )
        });
        replay
            .divergence
            .as_ref()
            .map_or(unpaired.count(), |_| usize::MAX)
    };
    let mut best = replay(Strategy::default());
    if cost(&best) > 1 {
        best = std::cmp::min_by_key(
            best,
            replay(Strategy {
                pairs_by_turn: true,
                ..Strategy::default()
            }),
            cost,
        );
    }
    let mut is_guessed = false;
    if best.0.has_made_up_replies {
        let other = replay(Strategy {
            replies_nothing: true,
            ..best.1
        });
        let heaps = best.0.run.tasks.as_ref().zip(other.0.run.tasks.as_ref());
        is_guessed = cost(&other) != cost(&best)
            || heaps.is_none_or(|(one, other)| {
                !one.image.nodes().eq(other.image.nodes())
                    || one.image.overlay() != other.image.overlay()
            });
        best = std::cmp::min_by_key(best, other, cost);
    }
    best.0.instructions = instructions;
    (best.0, is_guessed)
}

impl<'a> TaskChecker<'a> {
    /// Returns the state from which to replay. The start needs no matching of code, but a checkpoint keeps the fields
    /// of a class and the results of earlier migrations.
    fn origin(&self, run: Run<'_>, past: &Past) -> Option<(usize, RunState)> {
        let start = past.start.clone().map(|start| (0, start));
        let is_class = run.tasks.kind.has_lasting_fields();
        let checkpoint = past
            .checkpoint
            .as_ref()
            .filter(|_| start.is_none() || is_class || past.has_migrated);
        let relinked = checkpoint.and_then(|(turn, RunState { core, tasks })| {
            let moved = self
                .relink(
                    Run {
                        core,
                        tasks: tasks.as_deref()?,
                        ..run
                    },
                    None,
                )
                .ok();
            let moved = moved.filter(|moved| is_class || moved.reset.is_empty())?;
            Some((
                *turn,
                RunState {
                    core: core.clone(),
                    tasks: Some(Box::new(moved.tasks)),
                },
            ))
        });
        relinked.or(start)
    }

    /// Replays a run. Returns `None` if its past does not reach back far enough.
    pub(super) fn gather<'r>(&self, run: Run<'r>, past: &'r Past) -> Option<Evidence<'r>>
    where
        'a: 'r,
    {
        let origin = self.origin(run, past)?;
        let (replay, is_guessed) = best_replay(self.sides[1], run, past, &origin);
        let mut evidence = Evidence {
            findings: replay.findings.clone(),
            instructions: replay.instructions,
            replay,
            known: BTreeSet::new(),
            known_undos: None,
            is_guessed,
            is_adoptable: false,
            is_true: true,
            last_turn: past.turns.len().saturating_sub(1),
        };
        let (old, is_from_start) = (
            Heap {
                unit: self.units[0],
                tasks: run.tasks,
            },
            origin.1.tasks.is_none(),
        );
        if past.has_migrated && is_from_start {
            evidence.add_known(old, best_replay(self.sides[0], run, past, &origin).0);
        }
        let Some(tasks) = evidence
            .replay
            .run
            .tasks
            .as_deref()
            .filter(|_| evidence.replay.divergence.is_none())
        else {
            return Some(evidence);
        };
        let comparison = Comparison {
            old,
            new: Heap {
                unit: self.units[1],
                tasks,
            },
            plan: Some(self.plan),
        };
        let values = comparison.differences();
        let is_recorded = self.sides[0].0.rules().records_steps();
        let changed_resend = is_recorded
            .then(|| evidence.replay.changed_resend(run.tasks))
            .flatten();
        evidence.is_true &= values.is_empty()
            && evidence.has_known_requests(is_recorded)
            && undo_count(tasks.table()) >= undo_count(run.tasks.table())
            && !(self.is_between_messages(run.tasks)
                && comparison.loses_variable()
                && self.loses_state(run));
        evidence.is_adoptable = !is_guessed
            && changed_resend.is_none()
            && !evidence.has_undo_of_skipped_step(run.tasks.table(), tasks.table())
            && self.can_replace(run.tasks, tasks, is_from_start);
        evidence
            .findings
            .extend(values.into_iter().map(Finding::from));
        // With its own heap, the run stops before a retry that differs. A method avoids that by finishing in the old code.
        let can_finish = run.tasks.kind.has_lasting_fields();
        evidence
            .findings
            .extend(changed_resend.filter(|_| can_finish));
        Some(evidence)
    }

    /// Returns whether the heap of a replay has all the state that the run's own would have after the migration.
    fn can_replace(&self, actual: &Tasks, replayed: &Tasks, is_from_start: bool) -> bool {
        let loses_fields = actual.kind.has_lasting_fields() && is_from_start;
        let has_state = |name| replayed.states().any(|(other, _)| other == name);
        check_concurrency(actual, self.sides[1].1).is_ok()
            && !self.plan.converts(actual)
            && !loses_fields
            && actual.states().all(|(name, _)| has_state(name))
    }

    fn loses_state(&self, run: Run<'_>) -> bool {
        self.plan.accepted.lost
            || matches!(
                self.relink(run, None),
                Err(crate::protocol::migration::Blocker::Lost(_))
            )
    }
}

impl Evidence<'_> {
    /// Returns whether every request that differs in a way that matters has differed in the old code too.
    fn has_known_requests(&self, is_recorded: bool) -> bool {
        self.findings.iter().all(|finding| match finding.kind() {
            DifferenceKind::Removed => true,
            DifferenceKind::Changed if is_recorded => true,
            _ => finding.is_minor || self.is_known(finding),
        })
    }

    /// Returns whether the replay may have registered an undo for a step that the run never performed.
    fn has_undo_of_skipped_step(&self, actual: &Table, replayed: &Table) -> bool {
        let is_removed = |finding: &Finding| finding.kind() == DifferenceKind::Removed;
        self.has_skipped()
            && undo_count(replayed) > 0
            && (undo_count(replayed) != undo_count(actual) || self.findings.iter().any(is_removed))
    }

    /// Takes note of a replay on the run's current program.
    fn add_known(&mut self, old: Heap<'_>, current: Replay<'_>) {
        self.instructions += current.instructions;
        let tasks = current
            .run
            .tasks
            .as_deref()
            .filter(|_| current.divergence.is_none());
        // A replay that ends at another wait has paired the wrong requests, so nobody has accepted its differences.
        if tasks.is_some_and(|tasks| old.unit.waits_of(tasks) != old.unit.waits_of(old.tasks)) {
            return;
        }
        let values = tasks.map(|tasks| {
            Comparison {
                old,
                new: Heap { tasks, ..old },
                plan: None,
            }
            .differences()
        });
        // A variable that an earlier migration has kept may have another name now.
        self.is_true = values.as_ref().is_none_or(Vec::is_empty)
            || (self.findings.is_empty() && !current.findings.is_empty());
        self.known_undos = tasks.map(|tasks| undo_count(tasks.table()));
        let values = values.into_iter().flatten().map(Finding::from);
        let findings = current.findings.into_iter().chain(values);
        self.known.extend(findings.map(|known| known.identity()));
    }

    pub(super) fn is_known(&self, finding: &Finding) -> bool {
        !self.known.is_empty() && self.known.contains(&finding.identity())
    }

    fn has_skipped(&self) -> bool {
        self.findings
            .iter()
            .any(|finding| finding.kind() == DifferenceKind::Skipped && !finding.is_minor)
    }

    pub(super) fn replayed(&self) -> Option<Replayed<'_>> {
        let tasks = self.replay.run.tasks.as_deref()?;
        Some(Replayed {
            tasks,
            has_skipped: self.has_skipped(),
            is_guessed: self.is_guessed,
        })
    }

    /// Returns the findings of a replay that has diverged. If the user has placed the wait, its last turn may differ.
    pub(super) fn first_findings(&self, is_placed: bool) -> Vec<Finding> {
        let mut findings = self.findings.clone();
        if is_placed && self.replay.now == self.last_turn {
            findings.retain(|finding| finding.turn < self.last_turn);
            return findings;
        }
        findings.retain(|finding| !self.is_known(finding));
        let mut kinds = BTreeSet::new();
        // After a made-up reply, the replay may have taken a path that the new code never would.
        let guess = findings
            .iter()
            .position(|finding| finding.kind() == DifferenceKind::Skipped && self.is_guessed);
        findings.truncate(guess.map_or(usize::MAX, |at| at + 1));
        let first = findings
            .into_iter()
            .enumerate()
            .filter(|(at, finding)| kinds.insert(finding.kind()) || *at < FIRST_FINDINGS);
        first
            .map(|(_, finding)| finding)
            .chain(self.replay.divergence_difference().map(Finding::from))
            .collect()
    }

    pub(super) fn undo_finding(
        &self,
        actual: &Table,
        sides: [Side<'_>; 2],
        is_adopted: bool,
    ) -> Option<Finding> {
        let (before, after) = (undo_count(actual), undo_count(self.replay.table()));
        let list = |table: &Table, (program, _): Side<'_>| {
            let undos = table
                .sagas
                .iter()
                .rev()
                .flat_map(|saga| saga.undos.latest())
                .take(16);
            let lines: BTreeSet<String> = undos.map(|undo| undo.at.line(program)).collect();
            match (undo_count(table), Vec::from_iter(lines).join(", ")) {
                (0, _) => "no undo".to_owned(),
                (1, lines) => format!("1 undo ({lines})"),
                (count, lines) => format!("{count} undos ({lines})"),
            }
        };
        (before != after && (self.known_undos != Some(after) || is_adopted)).then(|| {
            let did = format!(
                "has {}, and {}",
                list(actual, sides[0]),
                if is_adopted {
                    "takes those of the new code"
                } else {
                    "gets no others"
                }
            );
            let difference = Difference::new(
                DifferenceKind::Undo,
                "",
                did,
                format!("would have {}", list(self.replay.table(), sides[1])),
            );
            Finding {
                is_minor: is_adopted && after > before,
                ..difference.into()
            }
        })
    }
}
