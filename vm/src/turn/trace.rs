//! Runs a turn and records the commands that it executes, for recordings and the debugger.
//!
//! The outcome and effects are identical to those of [`crate::turn`].

use super::{Effect, Input, Outcome, Turn, TurnContext, turn_by};
use crate::data::Data;
use crate::program::Program;
use crate::worker::{Worker, open_states};

/// The maximum number of commands recorded per turn. A loop may execute millions.
const COMMANDS_MAX: usize = 1000;

/// A command that a turn executed.
#[derive(Clone, Debug, PartialEq)]
pub struct Command {
    /// The command's source offset, for [`crate::Sources::locate`].
    pub offset: u32,
    /// The values of the open `withState` blocks after the command ran, outermost first.
    pub states: Vec<Data>,
}

/// A turn with the commands that it executed.
#[derive(Clone, Debug, PartialEq)]
pub struct TracedTurn {
    /// The turn.
    pub turn: Turn,
    /// The first 1,000 commands in execution order, even if the turn was reverted.
    pub commands: Vec<Command>,
    /// The source offset of the command that produced each effect.
    pub effect_offsets: Vec<u32>,
}

/// Runs one turn like [`crate::turn`], and records its commands.
pub fn turn_traced(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> TracedTurn {
    let mut commands = Vec::new();
    let mut effect_offsets: Vec<(u32, bool)> = Vec::new();
    let turn = turn_by(program, worker, input, context, |run| {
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
    }
}
