//! Applies a plan to one waiting run.
//!
//! The caller validates the result like a decoded snapshot. The original is never modified, so an error leaves it
//! intact.

use super::commands::state_named;
use super::{Destination, Origin, Rule, TreePlan, step_ids};
use crate::commands::instruction::{BlockIndex, BlockKind, Instruction};
use crate::functions::RunHost;
use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::Blocker;
use crate::protocol::{Effect, End, RunCore, TurnContext, Used};
use crate::trees::turn::{PendingBlock, Run};
use crate::trees::{Branch, Shared, Slot, Tree, Undo};
use js::error::ScriptError;

/// A run in the new program.
pub(crate) struct MovedTree {
    pub(crate) core: RunCore,
    pub(crate) tree: Tree,
    pub(crate) effects: Vec<Effect>,
    pub(crate) used: Used,
    pub(crate) is_converted: bool,
}

/// Migrates a run of the worker `name` that waits in its commands.
pub(crate) fn migrate(
    (old, new): (&Program, &Program),
    plan: &TreePlan,
    name: &str,
    core: &RunCore,
    tree: &Tree,
    unconverted: Option<&Tree>,
    context: &TurnContext<'_>,
) -> Result<MovedTree, Blocker> {
    let before = old.definition(core.definition);
    let index = new.index_of(name);
    let definition = index.and_then(|index| new.definition(index));
    let (Some(before), Some(index), Some(definition)) = (before, index, definition) else {
        return Err(incompatible(
            "the worker is missing from one of the programs",
        ));
    };
    let migrator = Migrator {
        plan,
        old,
        before,
        after: definition,
        shares_undos: context.semantics.guards_migrations(),
        unconverted: unconverted.map_or(&[], |tree| tree.branches.as_slice()),
    };
    // Older replicas ignore a plan's per-run conditions, so check them only from semantics version 4.
    let loses_keys = context.semantics.guards_migrations() && migrator.check_guards(core, tree)?;
    let (branches, unsettled) = migrator.branches(tree)?;
    let is_converted = unsettled.iter().any(|state| state.version.is_some());
    let mut core = RunCore {
        definition: index,
        ..core.clone()
    };
    let mut tree = Tree {
        branches,
        step_ids: step_ids::compose(&plan.steps, &tree.step_ids, context.semantics),
    };
    if context.semantics.guards_migrations() && outlives_deadline(&tree, definition) {
        return Err(Blocker::Deadline);
    }
    if loses_keys {
        core.sagas.get_or_insert_default().has_lost_keys = true;
        // The deploy has accepted that the changed requests get new keys.
        for branch in &mut tree.branches {
            (branch.requests.sent_mut()).for_each(|sent| sent.forget(|_| true));
        }
    }
    let (effects, used) = initialise((new, definition), &mut core, &mut tree, &unsettled, context)?;
    Ok(MovedTree {
        core,
        tree,
        effects,
        used,
        is_converted,
    })
}

/// Returns whether a pending call could wait forever: it has lost its timeout, but its request still has a deadline.
fn outlives_deadline(tree: &Tree, definition: &WorkerDefinition) -> bool {
    tree.branches.iter().any(|branch| {
        let instruction = definition
            .code
            .instructions
            .get(branch.instruction as usize);
        let call = branch.requests.call();
        matches!(
            instruction,
            Some(Instruction::ActorCall { timeout: None, .. })
        ) && call.is_some_and(|call| call.options.until_ms.is_some())
    })
}

fn incompatible(reason: &str) -> Blocker {
    Blocker::Incompatible(reason.to_owned())
}

/// Initialises new blocks, converts states, and updates the timers and subscriptions of waits.
fn initialise(
    program: (&Program, &WorkerDefinition),
    core: &mut RunCore,
    tree: &mut Tree,
    unsettled: &[PendingBlock],
    context: &TurnContext<'_>,
) -> Result<(Vec<Effect>, Used), Blocker> {
    let host = RunHost::new(core, context);
    let memory = program.0.pool.take();
    let (end, (effects, _, used, changes)) = {
        let mut run = Run::new(program, core, tree, &host, context, &memory);
        let settled = run.complete_migration(unsettled);
        (settled.and_then(|()| run.run()), run.finish())
    };
    program.0.pool.give_back(memory);
    let failed =
        |error: &ScriptError| Blocker::Failed(format!("{}: {}", error.code, error.message));
    match end {
        Ok(End::Waiting) => {}
        Ok(_) => return Err(incompatible("the run would end during the migration")),
        Err(error) => return Err(failed(&error)),
    }
    changes.store(core, tree);
    Ok((effects, used))
}

/// An instruction and its enclosing blocks.
type Position<'a> = (u32, &'a [(BlockIndex, Origin)]);

struct Migrator<'a> {
    plan: &'a TreePlan,
    old: &'a Program,
    before: &'a WorkerDefinition,
    after: &'a WorkerDefinition,
    shares_undos: bool,
    /// In a rollback, the run's branches as they were before the migration that is being reverted.
    unconverted: &'a [Shared<Branch>],
}

impl Migrator<'_> {
    /// Checks the plan's per-run conditions. Returns whether a sent request's idempotency key can no longer be derived.
    fn check_guards(&self, core: &RunCore, tree: &Tree) -> Result<bool, Blocker> {
        let branches = || tree.branches.iter();
        let has_failed = |attempt: BlockIndex| {
            let mut open = branches()
                .flat_map(|branch| block_values(self.before, &branch.frames, &branch.stack));
            open.any(|(block, slot)| block == attempt && *slot != Slot::Attempt { failures: 0 })
        };
        let has_lost_keys = core.sagas.iter().any(|sagas| sagas.has_lost_keys);
        let mut loses_keys = false;
        for guard in &self.plan.guards {
            if branches().all(|branch| branch.instruction != guard.instruction) {
                continue;
            }
            match &guard.rule {
                Rule::NeedsFirstTry(attempt, reason) if has_failed(*attempt) => {
                    return Err(reason.clone());
                }
                Rule::NeedsKeys if has_lost_keys => return Err(Blocker::Attempt),
                Rule::LosesKeys => loses_keys = true,
                _ => {}
            }
        }
        Ok(loses_keys)
    }

    /// Returns the migrated branches, and the blocks whose values still have to be computed.
    fn branches(&self, tree: &Tree) -> Result<(Vec<Shared<Branch>>, Vec<PendingBlock>), Blocker> {
        let mut branches: Vec<Shared<Branch>> = Vec::with_capacity(tree.branches.len());
        let mut unsettled = Vec::new();
        for (index, branch) in tree.branches.iter().enumerate() {
            let (instruction, blocks) = self.destination(branch.instruction)?;
            let outer = branch
                .parent
                .and_then(|parent| branches.get(parent as usize));
            let outer = outer.map_or(0, |parent| {
                let around = self
                    .after
                    .code
                    .blocks_around(&self.after.layout, parent.instruction);
                around.len()
            });
            let blocks = blocks.get(outer..).ok_or(Blocker::Branches)?;
            let kept = block_values(self.before, &branch.frames, &branch.stack);
            let (frames, stack) = self.values(blocks, &kept, |block, at, version| {
                unsettled.push(PendingBlock {
                    branch: index,
                    at,
                    block,
                    version,
                });
            })?;
            let mut requests = branch.requests.clone();
            requests.renumber_blocks(|old| renamed(blocks, old));
            branches.push(Shared::from(Branch {
                instruction,
                frames: frames.into(),
                stack,
                wait: branch.wait.clone(),
                undos: self.undos(&branch.undos)?,
                parent: branch.parent,
                requests,
                cancelled: branch.cancelled.clone(),
            }));
        }
        Ok((branches, unsettled))
    }

    fn destination(&self, instruction: u32) -> Result<Position<'_>, Blocker> {
        match self.plan.destination(instruction) {
            Some(Destination::Position {
                instruction,
                blocks,
            }) => Ok((*instruction, blocks)),
            Some(Destination::Blocked(reason)) => Err(reason.clone()),
            None => Err(Blocker::NoMatch),
        }
    }

    /// Returns the value that a state had before it was converted.
    fn unconverted(&self, old: BlockIndex, new: BlockIndex) -> Result<Option<Slot>, Blocker> {
        let mut branches = self.unconverted.iter();
        let value = branches.find_map(|branch| {
            let kept = block_values(self.after, &branch.frames, &branch.stack);
            let found = kept.into_iter().find(|(block, _)| *block == new);
            found.map(|(_, slot)| slot.clone())
        });
        let missing = || Blocker::LaterVersion(state_named(self.old, self.before, old));
        value.map(Some).ok_or_else(missing)
    }

    /// Returns the frames and stack for the new blocks. Calls `unsettled` for each value that still has to be computed.
    fn values(
        &self,
        blocks: &[(BlockIndex, Origin)],
        block_values: &[(BlockIndex, &Slot)],
        mut unsettled: impl FnMut(BlockIndex, usize, Option<u32>),
    ) -> Result<(Vec<BlockIndex>, Vec<Slot>), Blocker> {
        let (mut frames, mut stack) = (Vec::with_capacity(blocks.len()), Vec::new());
        for (block, origin) in blocks {
            frames.push(*block);
            let definition = self.after.code.blocks.get(block.0 as usize);
            let kind = definition.map(|definition| &definition.kind);
            let kind = kind.ok_or_else(|| incompatible("a block is missing from the program"))?;
            if kind.handle().is_none() {
                continue;
            }
            let value = match origin {
                Origin::Old(old) => {
                    let (before, _) = self.before.code.state_version(*old);
                    if before != self.after.code.state_version(*block).0 {
                        unsettled(*block, stack.len(), Some(before));
                    }
                    let found = block_values.iter().find(|(block, _)| block == old);
                    found.map(|(_, slot)| (*slot).clone())
                }
                Origin::Unconverted(old) => self.unconverted(*old, *block)?,
                Origin::New => {
                    unsettled(*block, stack.len(), None);
                    initial_slot(kind)
                }
            };
            stack.push(value.ok_or_else(|| incompatible("a block has no value"))?);
        }
        Ok((frames, stack))
    }

    fn undos(&self, undos: &[Undo]) -> Result<Vec<Undo>, Blocker> {
        let mut moved: Vec<Undo> = Vec::with_capacity(undos.len());
        for (index, undo) in undos.iter().enumerate() {
            let Some(Destination::Position { blocks, .. }) = self.plan.undo(undo.block) else {
                return Err(Blocker::Undo);
            };
            let saga = blocks
                .iter()
                .position(|(_, from)| from.old() == Some(undo.saga));
            let (Some(saga), Some(((block, _), _))) = (saga, blocks.split_last()) else {
                return Err(Blocker::Undo);
            };
            let between = blocks
                .get(saga + 1..blocks.len() - 1)
                .ok_or(Blocker::Undo)?;
            let values = undo.values(&undos[..index]).ok_or(Blocker::Undo)?;
            let kept = block_values(self.before, &undo.frames, &values);
            let mut is_new = false;
            let (frames, stack) = self.values(between, &kept, |_, _, _| is_new = true)?;
            if is_new {
                return Err(Blocker::Undo);
            }
            let stale = self.stale(undo, &kept, (between, *block))?;
            let mut undo = Undo {
                saga: blocks[saga].0,
                block: *block,
                total_bytes: 0,
                frames,
                stack,
                key: undo.key,
            };
            if self.shares_undos {
                undo.share(&mut moved, |position, _| stale[position]);
            }
            undo.push_to(&mut moved);
        }
        Ok(moved)
    }

    /// Returns which stored values of an undo are outdated. Fails if the undo reads one of them in the new program.
    fn stale(
        &self,
        undo: &Undo,
        block_values: &[(BlockIndex, &Slot)],
        (between, block): (&[(BlockIndex, Origin)], BlockIndex),
    ) -> Result<Vec<bool>, Blocker> {
        let code = &self.after.code;
        let values = between.iter().filter_map(|(new, origin)| {
            let handle = code.blocks.get(new.0 as usize)?.kind.handle()?;
            let position = block_values
                .iter()
                .position(|(old, _)| Some(*old) == origin.old());
            let is_stale = position.is_some_and(|position| undo.is_stale(position));
            let is_blocked = is_stale && code.reads(block, handle);
            Some(if is_blocked {
                Err(Blocker::Undo)
            } else {
                Ok(is_stale)
            })
        });
        values.collect()
    }
}

/// Pairs each open block that has a value with that value.
fn block_values<'a>(
    worker: &WorkerDefinition,
    frames: &[BlockIndex],
    stack: &'a [Slot],
) -> Vec<(BlockIndex, &'a Slot)> {
    let keeps = |block: &&BlockIndex| {
        let block = worker.code.blocks.get(block.0 as usize);
        block.is_some_and(|block| block.kind.handle().is_some())
    };
    frames.iter().filter(keeps).copied().zip(stack).collect()
}

/// Returns the initial value of a block. A state gets a placeholder and is computed later.
fn initial_slot(kind: &BlockKind) -> Option<Slot> {
    match kind {
        BlockKind::State { .. } => Some(Slot::State(js::data::Data::Undefined)),
        BlockKind::Attempt { .. } => Some(Slot::Attempt { failures: 0 }),
        BlockKind::Saga { .. } => Some(Slot::Saga { failure: None }),
        _ => None,
    }
}

/// Returns the new index of an open block.
fn renamed(blocks: &[(BlockIndex, Origin)], old: BlockIndex) -> Option<BlockIndex> {
    let mut blocks = blocks.iter();
    let found = blocks.find(|(_, from)| from.old() == Some(old));
    found.map(|(block, _)| *block)
}
