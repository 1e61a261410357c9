//! Finds the instructions that a run can still execute, whatever its conditions and errors will be.

use super::code::{ControlCode, Layout};
use super::instruction::{Block, BlockIndex, BlockKind, Instruction};

impl ControlCode {
    /// Returns whether a run never ends by itself, and each wait is in a loop that keeps a state.
    pub(super) fn accumulates(&self, layout: &Layout) -> bool {
        let keeps_state = |wait: u32| {
            let around = self.blocks_around(layout, wait);
            let mut kinds = around.iter().map(|it| &self.block(*it).kind);
            kinds.any(|it| matches!(it, BlockKind::State { .. }))
                && kinds.any(|it| *it == BlockKind::Loop)
        };
        self.waits().next().is_some()
            && self.waits().all(keeps_state)
            && !self.can_complete(layout, 0)
    }

    /// Returns whether a run can complete after a position.
    pub(super) fn can_complete(&self, layout: &Layout, from: u32) -> bool {
        let is_reached = self.reached_after(layout, from, |at| self.successors(at));
        let mut all = self.instructions.iter().zip(is_reached);
        all.any(|(it, is_reached)| is_reached && matches!(it, Instruction::TaskComplete { .. }))
    }

    /// Returns for each instruction whether it can follow the position `from`.
    pub(super) fn reached_after(
        &self,
        layout: &Layout,
        from: u32,
        successors: impl Fn(u32) -> Vec<u32>,
    ) -> Vec<bool> {
        let mut is_reached = vec![false; self.instructions.len()];
        let mut is_open = vec![false; self.blocks.len()];
        let mut pending = Vec::new();
        let mut visit = |at: u32, pending: &mut Vec<u32>| {
            pending.extend(successors(at));
            let mut around = layout.innermost.get(at as usize).copied().flatten();
            while let Some(block) = around.filter(|it| !is_open[it.0 as usize]) {
                is_open[block.0 as usize] = true;
                pending.extend(self.failure_handlers(block));
                around = self.block(block).parent;
            }
        };
        visit(from, &mut pending);
        while let Some(at) = pending.pop() {
            if let Some(seen @ false) = is_reached.get_mut(at as usize) {
                *seen = true;
                visit(at, &mut pending);
            }
        }
        is_reached
    }

    /// Iterates over the positions of all waits for a message.
    pub(crate) fn waits(&self) -> impl Iterator<Item = u32> {
        let all = (0..).zip(&self.instructions);
        all.filter(|(_, it)| matches!(it, Instruction::BlockEnterAwait { .. }))
            .map(|(at, _)| at)
    }

    /// The verifier has checked every block index.
    pub(super) fn block(&self, index: BlockIndex) -> &Block {
        &self.blocks[index.0 as usize]
    }

    /// Returns where a run can continue if an instruction succeeds or times out.
    pub(super) fn successors(&self, at: u32) -> Vec<u32> {
        use Instruction as I;
        let start = |block: BlockIndex| self.block(block).start;
        let exit = |block: BlockIndex| self.block(block).exit;
        let next_or = |blocks: [Option<BlockIndex>; 2]| {
            let starts = blocks.into_iter().flatten().map(start);
            starts.chain([at + 1]).collect()
        };
        match self.instructions.get(at as usize) {
            Some(I::BlockBreak { block } | I::LoopExit { block } | I::ParallelJoin { block }) => {
                vec![exit(*block)]
            }
            Some(I::BlockBreakIf { block, .. } | I::EachEnter { block, .. }) => {
                vec![at + 1, exit(*block)]
            }
            Some(I::EachNext { block }) => vec![start(*block), exit(*block)],
            Some(I::LoopContinue { block }) => vec![start(*block)],
            Some(I::UndoRecord { undo }) => vec![exit(*undo)],
            Some(I::ParallelEnter { block, branches }) => {
                let starts = branches.iter().copied().map(start);
                starts.chain([exit(*block)]).collect()
            }
            Some(I::ItemsJoin { block, item }) => match self.block(*block).kind {
                BlockKind::Items {
                    results: Some(results),
                    ..
                } => vec![start(*item), start(results)],
                _ => vec![start(*item), exit(*block)],
            },
            Some(I::BlockEnterAwait {
                otherwise, timeout, ..
            }) => next_or([*otherwise, timeout.and_then(|it| it.otherwise)]),
            Some(I::ActorCall { timeout, .. } | I::BlockEnterValue { timeout, .. }) => {
                next_or([None, timeout.and_then(|it| it.otherwise)])
            }
            Some(I::BlockEnterResult { otherwise, .. }) => next_or([*otherwise, None]),
            // The parent continues after a branch or an item, and the saga after an undo.
            Some(I::BranchEnd { .. } | I::ItemEnd { .. } | I::UndoEnd { .. })
            | Some(I::TaskComplete { .. } | I::TaskFail { .. })
            | None => Vec::new(),
            Some(_) => vec![at + 1],
        }
    }

    /// Returns where a run can continue after a failure inside a block.
    fn failure_handlers(&self, index: BlockIndex) -> Vec<u32> {
        let block = self.block(index);
        match block.kind {
            BlockKind::Attempt {
                retry, otherwise, ..
            } => {
                let handler = otherwise.map(|it| self.block(it).start);
                handler
                    .into_iter()
                    .chain(retry.map(|_| block.start))
                    .collect()
            }
            BlockKind::Saga { .. } => {
                let is_undo = |it: &&Block| it.kind == BlockKind::Undo { saga: index };
                self.blocks
                    .iter()
                    .filter(is_undo)
                    .map(|it| it.start)
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}
