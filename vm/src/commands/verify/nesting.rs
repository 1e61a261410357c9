//! Checks the instructions of loops over items, branches, attempts and sagas.
//!
//! Each of them has a fixed position in a block of a specific kind.

use super::ControlError;
use super::checker::Checker;
use crate::commands::instruction::{BlockIndex, BlockKind, Instruction};

impl Checker<'_> {
    /// Checks an instruction that belongs to a `forEach`, a branch, an attempt or a saga.
    pub(super) fn nesting(&self) -> Result<(), ControlError> {
        match self.instruction() {
            Instruction::EachEnter { block, items } => {
                self.operand(*items)?;
                self.enters(*block, |kind| matches!(kind, BlockKind::Each { .. }))?;
                self.exits(self.block(*block)?)
            }
            Instruction::EachNext { block } => {
                if !matches!(self.block(*block)?.kind, BlockKind::Each { .. }) {
                    return Err(
                        self.error("`EachNext` refers to a block that is not a loop over items")
                    );
                }
                self.leaves(*block, false)
            }
            Instruction::ParallelEnter { block, branches } => self.parallel(*block, branches),
            Instruction::ParallelJoin { block } => {
                let is_parallel = |kind: &BlockKind| matches!(kind, BlockKind::Parallel { .. });
                self.begins(
                    *block,
                    is_parallel,
                    "`ParallelJoin` is not the first instruction of a parallel block",
                )?;
                self.exits(self.block(*block)?)
            }
            Instruction::BranchEnd { block } => {
                let is_branch = |kind: &BlockKind| *kind == BlockKind::Branch;
                self.ends(
                    *block,
                    is_branch,
                    "`BranchEnd` is not the last instruction of its branch",
                )
            }
            Instruction::ItemsEnter { block, items } => {
                self.operand(*items)?;
                self.items(*block)
            }
            Instruction::ItemsJoin { block, item } => self.join_items(*block, *item),
            Instruction::ItemEnd { block, result } => {
                result.map_or(Ok(()), |result| self.operand(result))?;
                if !matches!(self.block(*block)?.kind, BlockKind::Item { .. }) {
                    return Err(self.error("`ItemEnd` refers to a block that is not an item"));
                }
                self.is_left(*block)
            }
            Instruction::AttemptEnter { block } => self.attempt(*block),
            Instruction::AttemptBegin { block } => {
                let is_attempt = |kind: &BlockKind| matches!(kind, BlockKind::Attempt { .. });
                self.begins(
                    *block,
                    is_attempt,
                    "`AttemptBegin` is not the first instruction of an attempt",
                )
            }
            Instruction::SagaEnter { block } => {
                self.enters(*block, |kind| matches!(kind, BlockKind::Saga { .. }))
            }
            Instruction::UndoRecord { undo } => self.undo(*undo),
            Instruction::UndoEnd { undo } => {
                let is_undo = |kind: &BlockKind| matches!(kind, BlockKind::Undo { .. });
                self.ends(
                    *undo,
                    is_undo,
                    "`UndoEnd` is not the last instruction of its undo",
                )
            }
            Instruction::CallProgress { block } => self.progress(*block),
            _ => self.before(),
        }
    }

    /// Checks a declaration, or an instruction that modifies the next one.
    fn before(&self) -> Result<(), ControlError> {
        let next = self.code.instructions.get(self.at as usize + 1);
        match self.instruction() {
            Instruction::AwaitKeeps => match next {
                Some(Instruction::BlockEnterAwait { .. }) => Ok(()),
                _ => Err(self.error("`AwaitKeeps` does not precede a wait")),
            },
            Instruction::StateVersion { migrate, .. } => {
                migrate.map_or(Ok(()), |migrate| self.operand(migrate))?;
                match next {
                    Some(Instruction::BlockEnterState { .. }) => Ok(()),
                    _ => Err(self.error("`StateVersion` does not precede a state")),
                }
            }
            Instruction::RetryUnless { predicate } => {
                self.operand(*predicate)?;
                match next {
                    Some(
                        Instruction::AttemptEnter { .. }
                        | Instruction::ActorCall { .. }
                        | Instruction::CallProgress { .. },
                    ) => Ok(()),
                    _ => Err(self.error("`RetryUnless` does not precede an attempt or a call")),
                }
            }
            Instruction::RestartUnless { predicate } if self.at == 0 => self.operand(*predicate),
            Instruction::RestartUnless { .. } => {
                Err(self.error("`RestartUnless` is not the first instruction"))
            }
            Instruction::Query { name, function } => {
                self.operand(*name)?;
                self.operand(*function)?;
                self.at_beginning()
            }
            Instruction::Timeouts(_)
            | Instruction::Budget(_)
            | Instruction::Version(_)
            | Instruction::Names(_)
            | Instruction::Fields(_) => self.at_beginning(),
            Instruction::Labels { function: operand }
            | Instruction::UsualConfig { config: operand } => {
                self.operand(*operand)?;
                self.at_beginning()
            }
            _ => Err(self.other_family()),
        }
    }

    /// Checks that only declarations precede the instruction.
    fn at_beginning(&self) -> Result<(), ControlError> {
        let before = self.at.checked_sub(1);
        let before = before.map(|before| &self.code.instructions[before as usize]);
        if before.is_none_or(Instruction::is_declaration) {
            Ok(())
        } else {
            Err(self.error("a declaration follows a command"))
        }
    }

    /// Checks that the instruction is the first of a block of the given kind.
    fn begins(
        &self,
        block: BlockIndex,
        kind: impl Fn(&BlockKind) -> bool,
        problem: &'static str,
    ) -> Result<(), ControlError> {
        let definition = self.block(block)?;
        if kind(&definition.kind) && definition.start == self.at {
            Ok(())
        } else {
            Err(self.error(problem))
        }
    }

    /// Checks that the instruction is the last of a block of the given kind, and not in a nested block.
    fn ends(
        &self,
        block: BlockIndex,
        kind: impl Fn(&BlockKind) -> bool,
        problem: &'static str,
    ) -> Result<(), ControlError> {
        let definition = self.block(block)?;
        let is_last = definition.end == self.at + 1 && self.innermost() == Some(block);
        if kind(&definition.kind) && is_last {
            Ok(())
        } else {
            Err(self.error(problem))
        }
    }

    /// Checks that a call follows, and that the progress handler returns to it without waiting.
    fn progress(&self, block: BlockIndex) -> Result<(), ControlError> {
        self.enters_elsewhere(block, |kind| matches!(kind, BlockKind::Message { .. }))?;
        let instructions = &self.code.instructions;
        let call = instructions.get(self.at as usize + 1);
        let definition = self.block(block)?;
        let leads_back = definition.exit == self.at;
        if !leads_back || !matches!(call, Some(Instruction::ActorCall { .. })) {
            return Err(self.error("a progress handler does not belong to a call"));
        }
        let inside = &instructions[definition.start as usize..definition.end as usize];
        if inside.iter().any(|instruction| self.waits(instruction)) {
            return Err(self.error("a progress handler contains a wait"));
        }
        Ok(())
    }

    /// Returns whether a branch can wait at an instruction between turns.
    fn waits(&self, instruction: &Instruction) -> bool {
        match instruction {
            Instruction::BlockEnterAwait { .. }
            | Instruction::BlockEnterValue { .. }
            | Instruction::BlockEnterResult { .. }
            | Instruction::ActorCall { .. }
            | Instruction::Delay { .. }
            | Instruction::React { .. } => true,
            Instruction::AttemptBegin { block } => {
                let kind = self.kind_at(*block);
                !matches!(kind, Some(BlockKind::Attempt { retry: None, .. }))
            }
            _ => false,
        }
    }

    /// Checks that an undo belongs to the innermost saga, ends with `UndoEnd`, and exits into its parent.
    fn undo(&self, undo: BlockIndex) -> Result<(), ControlError> {
        self.enters(undo, |kind| matches!(kind, BlockKind::Undo { .. }))?;
        let definition = self.block(undo)?;
        self.exits(definition)?;
        let is_saga = |kind: Option<&BlockKind>| {
            matches!(kind, Some(BlockKind::Saga { .. } | BlockKind::Undo { .. }))
        };
        let closest = self.around().find(|block| is_saga(self.kind_at(*block)));
        let saga = closest.filter(|saga| definition.kind == (BlockKind::Undo { saga: *saga }));
        let saga = saga.and_then(|saga| self.kind_at(saga));
        let last = self.code.instructions.get(definition.end as usize - 1);
        if !matches!(saga, Some(BlockKind::Saga { .. }))
            || last != Some(&Instruction::UndoEnd { undo })
        {
            return Err(self.error("an undo is outside a saga or lacks `UndoEnd`"));
        }
        Ok(())
    }

    /// Checks that an attempt starts at the next instruction, and that its `otherwise` is a sibling block.
    fn attempt(&self, block: BlockIndex) -> Result<(), ControlError> {
        self.enters(block, |kind| matches!(kind, BlockKind::Attempt { .. }))?;
        let BlockKind::Attempt { otherwise, .. } = &self.block(block)?.kind else {
            return Ok(());
        };
        let begins = self.code.instructions.get(self.at as usize + 1);
        if begins != Some(&Instruction::AttemptBegin { block }) {
            return Err(self.error("an attempt does not start with `AttemptBegin`"));
        }
        otherwise.map_or(Ok(()), |otherwise| {
            self.enters_elsewhere(otherwise, |kind| matches!(kind, BlockKind::Failure { .. }))
        })
    }

    /// Checks that a concurrent loop starts with its join, and that its continuation is a sibling block.
    fn items(&self, block: BlockIndex) -> Result<(), ControlError> {
        self.enters(block, |kind| matches!(kind, BlockKind::Items { .. }))?;
        let BlockKind::Items {
            at_most, results, ..
        } = &self.block(block)?.kind
        else {
            return Ok(());
        };
        let begins = self.code.instructions.get(self.at as usize + 1);
        let joins =
            matches!(begins, Some(Instruction::ItemsJoin { block: own, .. }) if *own == block);
        if !joins || *at_most == 0 {
            return Err(self.error(
                "a concurrent loop does not start with its join, or has a concurrency of 0",
            ));
        }
        results.map_or(Ok(()), |results| {
            self.enters_elsewhere(results, |kind| matches!(kind, BlockKind::Message { .. }))
        })
    }

    /// Checks that a concurrent loop's only inner block is `item`, and that `item` exits to this instruction.
    fn join_items(&self, block: BlockIndex, item: BlockIndex) -> Result<(), ControlError> {
        let is_items = |kind: &BlockKind| matches!(kind, BlockKind::Items { .. });
        self.begins(
            block,
            is_items,
            "`ItemsJoin` is not the first instruction of a concurrent loop",
        )?;
        self.exits(self.block(block)?)?;
        let blocks = self.code.blocks.iter().enumerate();
        let inner = blocks.filter(|(_, inner)| inner.parent == Some(block));
        let mut inner = inner.map(|(index, _)| BlockIndex(index as u32));
        let definition = self.block(item)?;
        let leads_back = definition.start == self.at + 1 && definition.exit == self.at;
        if inner.next() != Some(item) || inner.next().is_some() || !leads_back {
            return Err(self.error("the item block does not match its loop"));
        }
        Ok(())
    }

    /// Checks that a parallel block has branches, and that they are exactly its inner blocks.
    fn parallel(&self, block: BlockIndex, branches: &[BlockIndex]) -> Result<(), ControlError> {
        self.enters(block, |kind| matches!(kind, BlockKind::Parallel { .. }))?;
        let begins = self.code.instructions.get(self.at as usize + 1);
        if begins != Some(&Instruction::ParallelJoin { block }) {
            return Err(self.error("a parallel block does not start with its join"));
        }
        let blocks = self.code.blocks.iter().enumerate();
        let inner = blocks
            .filter(|(_, inner)| inner.parent == Some(block))
            .map(|(index, _)| BlockIndex(index as u32));
        if branches.is_empty() || !inner.eq(branches.iter().copied()) {
            return Err(self.error("the listed branches differ from the inner blocks"));
        }
        Ok(())
    }
}
