//! Runs a whole turn of a command tree, and commits its changes unless it traps.

use super::Run;
use super::child::cancelled;
use super::wait::retries_deferred;
use crate::commands::options::RestartPolicy;
use crate::functions::RunHost;
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{
    Effect, End, Input, Note, Outcome, Phase, RunCore, Turn, TurnContext, without_effects,
};
use crate::trees::{Branch, Shared, Tree, awaited};
use js::codes::CANCELLED;
use js::error::ScriptError;

/// Runs one turn, using `run_all` to execute the instructions. If it traps, `core` and `tree` are unchanged.
#[inline]
pub(crate) fn run_commands(
    (program, definition): (&Program, &WorkerDefinition),
    core: &mut RunCore,
    tree: &mut Tree,
    input: Input,
    context: &TurnContext<'_>,
    run_all: impl FnOnce(&mut Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let host = RunHost::new(core, context);
    let memory = program.pool.take();
    let (end, last_state, (mut effects, notes, used, changes), needs_saga_tracking) = {
        let definition = (program, definition);
        let mut run = Run::new(definition, core, tree, &host, context, &memory);
        let end = run.deliver(input).and_then(|end| match end {
            Some(end) => Ok(end),
            None => run_all(&mut run),
        });
        let end = end.and_then(|end| run.conclude(end));
        let last_state = run.last_state.take();
        (end, last_state, run.finish(), run.needs_saga_tracking)
    };
    program.pool.give_back(memory);
    let end = match end {
        Ok(end) => end,
        Err(error) => {
            let is_line = |note: &Note| matches!(note, Note::Console(_));
            return Turn {
                notes: notes.into_iter().filter(is_line).collect(),
                ..without_effects(Outcome::Trapped { error }, used)
            };
        }
    };
    if end == End::Deferred {
        return without_effects(Outcome::Deferred, used);
    }
    if let End::Failed(error) = &end {
        // Before semantics version 3, a cancelled run did not withdraw its pending calls.
        let is_over = context.semantics.undoes_abandoned_branches() && error.code == CANCELLED;
        let restarts = definition.options.restart.policy == RestartPolicy::OnFailure && !is_over;
        let withdrawn = effects.extract_if(.., |effect| is_over && effect.withdraws());
        let withdrawn: Vec<Effect> = withdrawn.collect();
        keep_waits(&mut effects, core, tree, changes.branches(tree), restarts);
        effects.extend(withdrawn);
    }
    let (before, after) = (&tree.branches, changes.branches(tree));
    let retries_deferred = retries_deferred(&definition.code, before, after);
    changes.store(core, tree);
    core.step += 1;
    let outcome = Outcome::from(end);
    if outcome == Outcome::Waiting {
        core.phase = Phase::Waiting;
    } else {
        core.phase = Phase::Ended;
        tree.end();
    }
    Turn {
        outcome,
        effects,
        notes,
        used,
        retries_deferred,
        last_state,
        needs_saga_tracking,
        causes: Default::default(),
        senders: Vec::new(),
    }
}

/// Removes the wait-related effects of a failed turn. A restarted run resumes at its previous waits, so their timers,
/// subscriptions and children must survive, while children that the turn started are cancelled.
fn keep_waits(
    effects: &mut Vec<Effect>,
    core: &RunCore,
    before: &Tree,
    after: &[Shared<Branch>],
    restarts: bool,
) {
    let run = core.identity.run;
    let was_awaited = |call: u64| awaited(&before.branches).any(|(number, _)| number == call);
    effects.retain(|effect| match effect.abandoned_child() {
        Some(child) => !(restarts && child.run == run && was_awaited(child.number)),
        None => !effect.affects_waits(),
    });
    if restarts {
        let children = after.iter().flat_map(|branch| &branch.cancelled);
        for (_, child) in children.filter(|(number, _)| was_awaited(*number)) {
            effects.retain(
                |effect| !matches!(effect, Effect::Cancel { target, .. } if target == child),
            );
        }
        let new = awaited(after).filter(|(number, _)| !was_awaited(*number));
        effects.extend(cancelled(run, new));
    }
}
