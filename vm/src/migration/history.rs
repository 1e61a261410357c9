//! Runs the recorded turns of a run again, on the programs that ran them, to learn what the run did.

use std::sync::Arc;

use crate::program::Program;
use crate::protocol::{Cause, Input, Outcome, TurnContext};
use crate::tasks::Tasks;
use crate::tasks::migration::{INSTRUCTIONS_MAX, Past, RunState, TaskPlan};
use crate::worker::Worker;
use js::semantics::Semantics;

/// One step in the history of a run.
#[derive(Clone, Debug)]
pub enum PastStep {
    /// The run as it was before its start, in a stored frame, or after a migration. A history begins with this.
    State(Arc<Program>, Box<Worker>),
    /// A turn that was not rolled back. The other fields are those of its [`TurnContext`].
    Turn {
        /// The input.
        input: Input,
        /// The time.
        now_ms: u64,
        /// The random seed.
        seed: [u8; 16],
        /// The id of the input.
        id: [u8; 16],
        /// The cause of the input.
        cause: Option<Cause>,
        /// The semantics version.
        semantics: Semantics,
    },
    /// The input of a turn that was rolled back. It is not replayed, so its place among the steps does not matter.
    RolledBack(Input),
}

/// The reason why a run cannot be replayed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoHistory {
    /// A part of its history is gone.
    Pruned,
    /// Its history or its state exceeds the budget of a replay.
    TooLarge,
    /// It is between two parts of a divided turn, which other code would not reach.
    Divided,
    /// It has had another turn after each replay.
    Busy,
    /// Its history does not lead to its present state.
    Inconsistent,
}

impl NoHistory {
    /// Completes the sentence "The run …".
    pub(super) fn describe(self) -> &'static str {
        match self {
            NoHistory::Pruned => "has a history that was pruned",
            NoHistory::TooLarge => "has too much history or state for a replay",
            NoHistory::Divided => "is in the middle of a long turn",
            NoHistory::Busy => "receives new inputs faster than it can be replayed",
            NoHistory::Inconsistent => "has a history that does not reproduce its state",
        }
    }
}

/// Returns whether a run is between two parts of a divided turn.
fn is_divided(tasks: &Tasks) -> bool {
    tasks.table().continuation().is_some()
}

/// Returns the past of `present`, a run of the program `old`, and the number of instructions that it took.
pub(super) fn past_of(
    steps: Vec<PastStep>,
    (old, present): (&Program, &Worker),
    plan: &TaskPlan,
    now: &TurnContext<'_>,
) -> Result<(Past, u64), NoHistory> {
    let TurnContext { limits, rows, .. } = *now;
    if present.tasks.as_deref().is_some_and(is_divided) {
        return Err(NoHistory::Divided);
    }
    let (mut past, mut run, mut instructions) = (Past::default(), None, 0);
    for step in steps {
        let (input, context) = match step {
            PastStep::State(program, worker) => {
                past.note_migration(worker.tasks.as_deref());
                run = Some((program, worker));
                continue;
            }
            PastStep::RolledBack(input) => {
                past.note_rolled_back(input);
                continue;
            }
            PastStep::Turn {
                input,
                now_ms,
                seed,
                id,
                cause,
                semantics,
            } => (
                input,
                TurnContext {
                    now_ms,
                    seed,
                    limits,
                    input: Some(id),
                    cause,
                    semantics,
                    rows,
                },
            ),
        };
        let Some((program, worker)) = &mut run else {
            continue;
        };
        let before = RunState {
            core: worker.core.clone(),
            tasks: worker.tasks.clone(),
        };
        let is_checkpoint = |tasks| !is_divided(tasks) && plan.needs_no_replay(old, tasks);
        if program.hash() == old.hash() && before.tasks.as_deref().is_some_and(is_checkpoint) {
            past.set_checkpoint(before.clone());
        }
        let turn = crate::turn::turn(program, worker, input.clone(), &context);
        instructions += turn.used.instructions;
        if instructions > INSTRUCTIONS_MAX {
            return Err(NoHistory::TooLarge);
        }
        if let (Some(tasks), Outcome::Waiting) = (&worker.tasks, &turn.outcome) {
            past.add_turn(&before, (input, &context), &turn, (&worker.core, tasks));
        }
    }
    match run {
        Some((_, worker)) if worker.counts() == present.counts() => Ok((past, instructions)),
        Some(_) => Err(NoHistory::Inconsistent),
        None => Err(NoHistory::Pruned),
    }
}
