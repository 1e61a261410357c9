//! Runs a turn and records the commands or statements that it executes, for recordings and the debugger.
//!
//! The outcome and effects are identical to those of [`crate::turn`].

use std::cell::RefCell;

use super::{turn_async, turn_by};
use crate::program::Program;
use crate::protocol::{COMMANDS_MAX, Command, Effect, Input, Outcome, Turn, TurnContext};
use crate::tasks::turn::{Observers, Tracer};
use crate::trees::open_states;
use crate::worker::Worker;
use js::data::Data;

/// A turn with the commands that it executed.
#[derive(Clone, Debug, PartialEq)]
pub struct TracedTurn {
    /// The turn.
    pub turn: Turn,
    /// The first 1,000 commands in execution order, even if the turn was reverted.
    pub commands: Vec<Command>,
    /// The source offset of the command that produced each effect.
    pub effect_offsets: Vec<u32>,
    /// The variables before the statement that was passed to [`turn_stepped`].
    pub variables: Vec<(String, Data)>,
}

/// Runs one turn like [`crate::turn`], and records its commands. For an async or class worker, it records only the
/// offsets of the effects, because each statement would need a copy of the states.
pub fn turn_traced(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> TracedTurn {
    trace(program, worker, input, context, Tracer::default())
}

/// Like [`turn_traced`], but also records the statements of an async or class worker, and its variables before the
/// statement with the index `stop`.
pub fn turn_stepped(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    stop: Option<usize>,
) -> TracedTurn {
    trace(program, worker, input, context, Tracer::stepping(stop))
}

fn trace(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    mut tracer: Tracer,
) -> TracedTurn {
    let budget = program
        .definition(worker.core.definition)
        .and_then(|definition| definition.budget());
    let raised = budget.map(|factor| context.limits.with_budget(factor));
    let context = &context.with_limits(raised.as_ref());
    let Some(definition) = program
        .definition(worker.core.definition)
        .filter(|worker| worker.is_async())
    else {
        return trace_commands(program, worker, input, context);
    };
    let program = program.with_statements();
    let waits_at = worker
        .tasks
        .as_ref()
        .and_then(|tasks| tasks.wait_offset(program));
    tracer.offset = waits_at.unwrap_or(definition.span.start);
    let tracer = RefCell::new(tracer);
    let turn = turn_async(
        (program, definition),
        worker,
        input,
        context,
        Observers {
            tracer: Some(&tracer),
            spans: None,
        },
        |run| run.run(),
    );
    let tracer = tracer.into_inner();
    TracedTurn {
        effect_offsets: tracer.offsets_of(&turn.effects),
        turn,
        commands: tracer.commands,
        variables: tracer.variables,
    }
}

fn trace_commands(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> TracedTurn {
    let mut commands = Vec::new();
    let mut effect_offsets: Vec<(u32, bool)> = Vec::new();
    let turn = turn_by(program, worker, input, context, None, |run| {
        let mut note = |effects: &[Effect], at: u32| {
            let new = effects.iter().skip(effect_offsets.len());
            let new: Vec<_> = new.map(|effect| (at, effect.affects_waits())).collect();
            effect_offsets.extend(new);
        };
        // Delivering the input may already have produced effects by ending a wait.
        note(&run.effects, run.source_offset());
        run.run_observed(|run, offset| {
            note(&run.effects, offset);
            if commands.len() < COMMANDS_MAX {
                let states = open_states(&run.next.branches);
                commands.push(Command { offset, states });
            }
        })
    });
    if matches!(turn.outcome, Outcome::Failed { .. }) {
        effect_offsets.retain(|(_, affects_waits)| !affects_waits);
    }
    effect_offsets.truncate(turn.effects.len());
    TracedTurn {
        turn,
        commands,
        effect_offsets: effect_offsets.into_iter().map(|(at, _)| at).collect(),
        variables: Vec::new(),
    }
}
