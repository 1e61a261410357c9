//! Runs one turn, in which a run processes one input until it waits again.
//!
//! A turn is deterministic and atomic. After an uncaught script error (a trap), the run is unchanged and has no
//! effects. The host (the caller of this crate) stores the run, performs the effects, and handles restarts and dead
//! letters.

mod spans;
mod trace;

use std::cell::RefCell;

use crate::program::{Program, WorkerDefinition};
use crate::protocol::{End, Phase, without_effects};
use crate::spans::Recorder;
use crate::tasks::turn::{Observers, run_tasks};
use crate::trees::turn::{Run, run_commands};
use crate::worker::Worker;
use js::error::ScriptError;
use js::stored::messages::Corruption;

pub use crate::functions::{Labels, RUN_STAGE_NAMES};
pub use crate::protocol::{Command, Effect, Input, Note, Notes, Outcome, Turn, TurnContext, Used};
pub use spans::turn_with_spans;
pub use trace::{TracedTurn, turn_stepped, turn_traced};

/// Runs one turn. If it traps, `worker` is unchanged.
pub fn turn(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, None, |run| run.run())
}

/// Like [`turn`], but serialises and restores all branches before each instruction. For tests.
pub fn turn_in_pieces(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, None, |run| {
        run.run_in_pieces()
    })
}

/// Runs one turn, using `run_all` to execute the instructions.
fn turn_by(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    spans: Option<&RefCell<Recorder>>,
    run_all: impl FnOnce(&mut Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let Some(definition) = program.definition(worker.core.definition) else {
        let error = ScriptError::corrupt(Corruption::MissingDefinition, context.semantics);
        return without_effects(Outcome::Trapped { error }, Used::default());
    };
    let raised = (definition.budget()).map(|factor| context.limits.with_budget(factor));
    let context = &context.with_limits(raised.as_ref());
    if worker.tasks.is_some() || (program.is_standard() && definition.is_async()) {
        let observers = Observers {
            tracer: None,
            spans,
        };
        return turn_async(
            (program, definition),
            worker,
            input,
            context,
            observers,
            run_all,
        );
    }
    let input = if definition.options.reactive && program.rules().has_workflows() {
        input
    } else {
        input.without_tags()
    };
    let Worker { core, tree, .. } = worker;
    run_commands((program, definition), core, tree, input, context, run_all)
}

/// Runs a turn of an async or class worker. Until its function or class has started, the input goes to its commands,
/// which declare its options and wait for a `limit` slot.
fn turn_async(
    script: (&Program, &WorkerDefinition),
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    observers: Observers<'_>,
    run_all: impl FnOnce(&mut Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let input = if script.0.rules().preserves_values() {
        input
    } else {
        input.without_tags()
    };
    let schedule = |worker: &mut Worker, input| {
        let Worker { core, tree, tasks } = worker;
        let turn = run_tasks(script, core, tasks, input, context, observers);
        if core.phase == Phase::Ended {
            tree.end();
        }
        turn
    };
    if worker.tasks.is_some() {
        return schedule(worker, input);
    }
    let first = match &input {
        Input::Start { .. } | Input::Restart { .. } => input.clone(),
        _ => Input::Cancel,
    };
    let has_one_cause = script.1.class().is_none() || script.0.is_workflow(script.1);
    let mut started = worker.clone();
    let Worker { core, tree, .. } = &mut started;
    if core.phase == Phase::New && context.cause.is_some() && has_one_cause {
        core.cause = context.cause;
        core.keys_follow_cause = script.0.rules().never_guesses_keys();
    }
    let commands = run_commands(script, core, tree, input, context, run_all);
    if !tree.waits_for_tasks() {
        *worker = started;
        return commands;
    }
    started.core.step = worker.core.step;
    let mut turn = schedule(&mut started, first);
    turn.used.instructions += commands.used.instructions;
    if !matches!(turn.outcome, Outcome::Trapped { .. }) {
        turn.prepend_effects(commands.effects);
        *worker = started;
    }
    turn
}
