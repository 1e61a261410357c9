//! Validates the branches, waits, open blocks and values of a run against its program, so the interpreter can rely on
//! them.

use super::{Branch, PendingCall, Slot, Tree, Undo, Wait, item_of};
use crate::commands::instruction::{Block, BlockIndex, BlockKind, Instruction};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{CallId, PendingExit, Phase, RunCore};
use crate::reactive::{ReactiveState, SourceValue};
use js::data::Data;
use js::limits::{Limit, Limits};

/// The reason why a run does not fit its program.
pub(crate) enum Inconsistency {
    Mismatch(&'static str),
    TooLarge(String),
}

/// The parts of a run that are checked.
pub(crate) struct RunParts<'a> {
    pub(crate) core: &'a RunCore,
    pub(crate) tree: &'a Tree,
    /// The size of the heap, if an async function or a class has started.
    pub(crate) heap_bytes: Option<u64>,
}

type Checked = Result<(), Inconsistency>;

const fn mismatch(reason: &'static str) -> Inconsistency {
    Inconsistency::Mismatch(reason)
}

/// Checks that a run is consistent with its program.
pub(crate) fn check(worker: &RunParts<'_>, program: &Program, limits: &Limits) -> Checked {
    let definition = program.definition(worker.core.definition);
    let definition = definition.ok_or(mismatch("the worker definition is missing"))?;
    plain(&worker.core.config)?;
    if worker.tree.branches.is_empty() {
        return Err(mismatch("the run has no branches"));
    }
    let mut state_bytes = worker.heap_bytes.unwrap_or(0);
    for (index, branch) in worker.tree.branches.iter().enumerate() {
        check_wait(worker, branch, definition)?;
        check_position(worker, index, definition)?;
        check_values(
            &branch.frames,
            &branch.stack,
            &definition.code.blocks,
            &mut state_bytes,
        )?;
        check_undos(branch, definition, &mut state_bytes)?;
    }
    if state_bytes > limits.state_bytes {
        return Err(Inconsistency::TooLarge(Limit::StateBytes.message(limits)));
    }
    Ok(())
}

/// Checks that a branch is nested in its parent, and that its open blocks are those that enclose its instruction.
fn check_position(worker: &RunParts<'_>, index: usize, definition: &WorkerDefinition) -> Checked {
    let branch = &worker.tree.branches[index];
    let around = |branch: &Branch| {
        let layout = &definition.layout;
        definition.code.blocks_around(layout, branch.instruction)
    };
    let mut outer = Vec::new();
    match (branch.parent, index.checked_sub(1)) {
        (None, None) => {}
        (Some(parent), Some(before)) => {
            check_siblings(worker, index, parent as usize, before)?;
            outer = around(&worker.tree.branches[parent as usize]);
        }
        _ => {
            return Err(mismatch(
                "the first branch has a parent, or a later branch has none",
            ));
        }
    }
    let next = worker.tree.branches.get(index + 1);
    let is_open = next.is_some_and(|next| next.parent == Some(index as u32));
    let may_be_open = match branch.wait {
        Wait::Branches | Wait::AbandonedBranches(_) => is_open,
        Wait::Abandoned => true,
        _ => !is_open,
    };
    if !may_be_open {
        return Err(mismatch(
            "a branch's wait does not match its child branches",
        ));
    }
    let around = around(branch);
    if around.strip_prefix(outer.as_slice()) != Some(branch.frames.as_slice()) {
        return Err(mismatch(
            "a branch's open blocks do not enclose its instruction",
        ));
    }
    let first = branch.frames.first();
    let first = first.and_then(|block| definition.code.blocks.get(block.0 as usize));
    let is_branch = first.is_some_and(|block| block.kind.is_branch());
    if branch.parent.is_some() && !is_branch {
        return Err(mismatch(
            "a child branch does not start with a branch block",
        ));
    }
    Ok(())
}

/// Checks that a branch follows its parent, and that siblings are in source order.
fn check_siblings(worker: &RunParts<'_>, index: usize, parent: usize, before: usize) -> Checked {
    // The branches of a concurrent `forEach` share a block, and are ordered by item.
    let first = |at: usize| {
        let branch = &worker.tree.branches[at];
        let item = match branch.stack.first() {
            Some(Slot::Item { at, .. }) => Some(*at),
            _ => None,
        };
        (branch.frames.first(), item)
    };
    let mut at = before;
    while at != parent {
        match worker.tree.branches[at].parent {
            Some(next) if next as usize == parent && first(at) >= first(index) => {
                return Err(mismatch("the branches are out of order"));
            }
            Some(next) if (next as usize) < at => at = next as usize,
            _ => return Err(mismatch("a branch does not follow its parent")),
        }
    }
    if matches!(
        worker.tree.branches[parent].wait,
        Wait::Branches | Wait::AbandonedBranches(_) | Wait::Abandoned
    ) {
        Ok(())
    } else {
        Err(mismatch("a branch's parent is not waiting for branches"))
    }
}

/// Checks that a branch's wait matches its instruction.
fn check_wait(worker: &RunParts<'_>, branch: &Branch, definition: &WorkerDefinition) -> Checked {
    let at = branch.instruction as usize;
    let instruction = definition.code.instructions.get(at);
    let instruction = instruction.ok_or(mismatch("an instruction index is out of range"))?;
    let fits = match (worker.core.phase, instruction, &branch.wait) {
        (Phase::New, _, Wait::Ready) => branch.instruction == 0,
        (Phase::Ended, _, Wait::Ready)
        | (
            Phase::Ended | Phase::Waiting,
            Instruction::ParallelJoin { .. } | Instruction::ItemsJoin { .. },
            Wait::Branches,
        )
        | (Phase::Waiting, _, Wait::Abandoned) => true,
        (Phase::Waiting, Instruction::RunTasks { .. }, Wait::Tasks) => worker.heap_bytes.is_some(),
        (Phase::Waiting, _, Wait::Ready) => !branch.cancelled.is_empty(),
        (Phase::Waiting, _, Wait::Ending(exit)) => {
            check_exit(exit)?;
            branch.parent.is_none() && !branch.cancelled.is_empty()
        }
        (
            Phase::Waiting,
            Instruction::ParallelJoin { .. } | Instruction::ItemsJoin { .. },
            Wait::AbandonedBranches(exit),
        ) => {
            check_exit(exit)?;
            true
        }
        (Phase::Waiting, Instruction::BlockEnterAwait { timeout, .. }, Wait::Message { timer }) => {
            timer.is_some() == timeout.is_some()
        }
        (
            Phase::Waiting,
            Instruction::Delay { .. } | Instruction::AttemptBegin { .. },
            Wait::Time { .. },
        ) => true,
        (Phase::Waiting, _, Wait::Reply { call, timer }) => {
            fits_call(worker, instruction, call, timer.is_some())?
        }
        (
            Phase::Waiting,
            Instruction::BlockEnterValue { timeout, .. },
            Wait::Value { watch, timer },
        ) => *watch < worker.core.calls && timer.is_some() == timeout.is_some(),
        (Phase::Waiting, Instruction::React { .. }, Wait::Sources(state)) => {
            check_reactive_state(state, worker)?;
            true
        }
        _ => false,
    };
    let timer_is_known = branch.wait.timers().all(|timer| timer < worker.core.timers);
    if fits && timer_is_known {
        Ok(())
    } else {
        Err(mismatch("a branch's wait does not match its instruction"))
    }
}

/// Returns whether a pending call matches an instruction.
fn fits_call(
    worker: &RunParts<'_>,
    instruction: &Instruction,
    call: &PendingCall,
    has_timer: bool,
) -> Result<bool, Inconsistency> {
    let (has_timeout, has_retry) = match instruction {
        Instruction::ActorCall { timeout, retry, .. } => (timeout.is_some(), retry.is_some()),
        Instruction::BlockEnterResult { timeout, .. } => (timeout.is_some(), false),
        _ => return Ok(false),
    };
    if let Some(request) = &call.request {
        plain(&request.message)?;
    }
    Ok(CallId::sequence(call.number) < worker.core.calls
        && has_timer == has_timeout
        && call.request.is_some() == has_retry
        && (!call.is_backing_off || has_retry))
}

/// Checks that the value in a postponed exit, such as a result, contains no functions or symbolic addresses.
fn check_exit(exit: &PendingExit) -> Checked {
    match exit {
        PendingExit::Item(_, value) | PendingExit::Complete(value) => plain(value),
        PendingExit::Failure(_, error) => error.value.as_ref().map_or(Ok(()), plain),
        PendingExit::Join | PendingExit::Exit(_) | PendingExit::Iteration(_) => Ok(()),
    }
}

/// Checks that a reactive function stores plain data, and that its subscription numbers are valid.
fn check_reactive_state(state: &ReactiveState, worker: &RunParts<'_>) -> Checked {
    let mut above = 0;
    for dependency in &state.sources {
        if dependency.watch < above || dependency.watch >= worker.core.calls {
            return Err(mismatch("the reactive sources are out of order"));
        }
        above = dependency.watch + 1;
        plain(&dependency.source)?;
        dependency
            .value
            .as_ref()
            .map_or(Ok(()), plain_source_value)?;
    }
    let result = state.result.as_ref();
    result.map_or(Ok(()), |result| plain_source_value(&result.value))
}

fn plain_source_value(source_value: &SourceValue) -> Checked {
    let (SourceValue::Value(value) | SourceValue::Error(value)) = source_value;
    plain(value)
}

/// Checks that each undo belongs to an open saga of its branch, and has the values of the blocks in between.
fn check_undos(branch: &Branch, definition: &WorkerDefinition, state_bytes: &mut u64) -> Checked {
    let blocks = &definition.code.blocks;
    let kind = |block: &BlockIndex| blocks.get(block.0 as usize).map(|block| &block.kind);
    let mut total = 0;
    let mut depth = 0;
    for (index, undo) in branch.undos.iter().enumerate() {
        let open = branch.frames.iter().position(|frame| *frame == undo.saga);
        let open = open.filter(|open| *open >= depth);
        depth = open.ok_or(mismatch("an undo belongs to a saga that is not open"))?;
        let is_its_own = kind(&undo.block) == Some(&BlockKind::Undo { saga: undo.saga });
        let start = blocks.get(undo.block.0 as usize).map(|block| block.start);
        let start = start.filter(|_| is_its_own);
        let start = start.ok_or(mismatch("an undo block belongs to another saga"))?;
        let around = definition.code.blocks_around(&definition.layout, start);
        let inside = around.iter().skip_while(|block| **block != undo.saga);
        let inside = inside.skip(1).take_while(|block| **block != undo.block);
        if !inside.eq(undo.frames.iter()) {
            return Err(mismatch("an undo's blocks do not match the program"));
        }
        let values = undo.values(&branch.undos[..index]);
        let values = values.ok_or(mismatch("an undo refers to a missing value"))?;
        check_values(&undo.frames, &values, blocks, &mut 0)?;
        total += Undo::own_bytes(&undo.frames, &undo.stack);
        if undo.total_bytes != total {
            return Err(mismatch("an undo's recorded size is wrong"));
        }
    }
    *state_bytes += total;
    Ok(())
}

/// Checks that the values on a stack match the open blocks.
fn check_values(
    frames: &[BlockIndex],
    stack: &[Slot],
    blocks: &[Block],
    state_bytes: &mut u64,
) -> Checked {
    let kinds = frames
        .iter()
        .filter_map(|frame| blocks.get(frame.0 as usize))
        .map(|block| &block.kind);
    let kinds: Vec<&BlockKind> = kinds.filter(|kind| kind.handle().is_some()).collect();
    if kinds.len() != stack.len() {
        return Err(mismatch("the stack height does not match the open blocks"));
    }
    for (kind, slot) in kinds.into_iter().zip(stack) {
        check_value(kind, slot, state_bytes)?;
    }
    Ok(())
}

fn check_value(kind: &BlockKind, slot: &Slot, state_bytes: &mut u64) -> Checked {
    *state_bytes += slot.state_bytes();
    match (kind, slot) {
        (BlockKind::State { .. }, Slot::State(value)) => plain(value),
        (BlockKind::Each { .. }, Slot::Items { items, at }) => match item_of(items, *at) {
            Some(_) => plain(items),
            None => Err(mismatch("a loop index is out of range")),
        },
        (
            BlockKind::Message { .. },
            Slot::Message {
                body,
                sender: Data::Undefined | Data::Address(_),
                ..
            },
        ) => plain(body),
        (BlockKind::Failure { .. }, Slot::Failure(value)) => plain(value),
        (BlockKind::Saga { .. }, Slot::Saga { failure }) => {
            let value = failure.as_ref().and_then(|error| error.value.as_ref());
            value.map_or(Ok(()), plain)
        }
        (BlockKind::Items { .. }, Slot::Results { items, next }) => {
            if *next as usize > items.len() {
                return Err(mismatch("a concurrent loop index is out of range"));
            }
            items.iter().try_for_each(plain)
        }
        (BlockKind::Item { .. }, Slot::Item { value, .. }) => plain(value),
        (
            BlockKind::Child { .. },
            Slot::Called {
                child: Data::Address(_),
                end,
                ..
            },
        ) => end.as_ref().map_or(Ok(()), plain),
        (BlockKind::Child { .. }, Slot::Child(Data::Address(_)))
        | (BlockKind::Attempt { .. }, Slot::Attempt { .. }) => Ok(()),
        _ => Err(mismatch("a stack value does not match its block")),
    }
}

/// Checks that a value contains no functions and no symbolic addresses.
fn plain(value: &Data) -> Checked {
    let shape = value.shape();
    if shape.has_function || shape.has_symbolic {
        return Err(mismatch(
            "a value contains a function or an unresolved address",
        ));
    }
    Ok(())
}
