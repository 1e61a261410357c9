//! Checks one instruction against its blocks and operands.
//!
//! The blocks have already been checked. `nesting` handles the instructions of loops over items, branches, attempts and
//! sagas.

use super::{ControlError, error};
use crate::commands::code::{ControlCode, Layout};
use crate::commands::instruction::{
    Block, BlockIndex, BlockKind, Handle, Instruction, Operand, OperandIndex, Timeout,
};

pub(super) struct Checker<'a> {
    pub(super) code: &'a ControlCode,
    pub(super) layout: &'a Layout,
    pub(super) worker_count: usize,
    pub(super) at: u32,
}

impl Checker<'_> {
    pub(super) fn check(&self) -> Result<(), ControlError> {
        let innermost = self.innermost();
        if let Some(block) = innermost
            && self.block(block)?.kind.has_branches()
            && !self.joins(block)
        {
            return Err(
                self.error("the instruction is in a parallel block but in none of its branches")
            );
        }
        match self.instruction() {
            Instruction::Noop
            | Instruction::StateUpdate { .. }
            | Instruction::MessageReplace { .. }
            | Instruction::ActorSend { .. }
            | Instruction::ActorReply { .. }
            | Instruction::ActorKill { .. }
            | Instruction::ActorCancel { .. }
            | Instruction::Delay { .. }
            | Instruction::TaskComplete { .. }
            | Instruction::TaskFail { .. }
            | Instruction::RunTasks { .. }
            | Instruction::React { .. } => self.simple(),
            Instruction::BlockEnter { .. }
            | Instruction::LoopEnter { .. }
            | Instruction::BlockEnterState { .. }
            | Instruction::BlockEnterAwait { .. }
            | Instruction::ActorCall { .. }
            | Instruction::BlockEnterValue { .. } => self.opening(),
            Instruction::BlockEnterResult { .. }
            | Instruction::ActorRun { .. }
            | Instruction::ActorSpawn { .. } => self.child(),
            Instruction::BlockBreak { .. }
            | Instruction::BlockBreakIf { .. }
            | Instruction::LoopExit { .. }
            | Instruction::LoopContinue { .. } => self.leaving(),
            Instruction::EachEnter { .. }
            | Instruction::EachNext { .. }
            | Instruction::ParallelEnter { .. }
            | Instruction::ParallelJoin { .. }
            | Instruction::BranchEnd { .. }
            | Instruction::AttemptEnter { .. }
            | Instruction::AttemptBegin { .. }
            | Instruction::SagaEnter { .. }
            | Instruction::UndoRecord { .. }
            | Instruction::UndoEnd { .. }
            | Instruction::CallProgress { .. }
            | Instruction::AwaitKeeps
            | Instruction::StateVersion { .. }
            | Instruction::RetryUnless { .. }
            | Instruction::RestartUnless { .. }
            | Instruction::Query { .. }
            | Instruction::Labels { .. }
            | Instruction::Timeouts(_)
            | Instruction::Budget(_)
            | Instruction::Version(_)
            | Instruction::Names(_)
            | Instruction::Fields(_)
            | Instruction::UsualConfig { .. }
            | Instruction::ItemsEnter { .. }
            | Instruction::ItemsJoin { .. }
            | Instruction::ItemEnd { .. } => self.nesting(),
        }
        .and_then(|()| self.falls_through())
    }

    fn joins(&self, block: BlockIndex) -> bool {
        match self.instruction() {
            Instruction::ParallelJoin { block: own }
            | Instruction::ItemsJoin { block: own, .. } => *own == block,
            _ => false,
        }
    }

    /// Checks an instruction that neither enters nor leaves a block.
    fn simple(&self) -> Result<(), ControlError> {
        match self.instruction() {
            Instruction::Noop => Ok(()),
            Instruction::StateUpdate {
                handle,
                updater,
                message,
            } => {
                self.operand(*updater)?;
                self.kind_of(*handle, |kind| matches!(kind, BlockKind::State { .. }))?;
                message.map_or(Ok(()), |handle| self.message(handle))
            }
            Instruction::MessageReplace { handle, by } => {
                self.message(*handle).and_then(|()| self.message(*by))
            }
            Instruction::ActorSend { target, message } => {
                self.operand(*target).and_then(|()| self.operand(*message))
            }
            Instruction::ActorReply { handle, message } => {
                self.operand(*message)?;
                self.message(*handle)
            }
            Instruction::ActorKill { target } => self.operand(*target),
            Instruction::ActorCancel { target, within } => {
                self.operand(*target)?;
                within.map_or(Ok(()), |within| self.operand(within))
            }
            Instruction::Delay { milliseconds } => self.operand(*milliseconds),
            Instruction::TaskComplete { result } => self.operand(*result),
            Instruction::TaskFail { error } => self.operand(*error),
            Instruction::RunTasks { body, migrate, .. } => {
                self.operand(*body)?;
                migrate.map_or(Ok(()), |migrate| self.operand(migrate))
            }
            Instruction::React { function } if self.at == 0 => self.operand(*function),
            Instruction::React { .. } => {
                Err(self.error("a reactive function is not the first instruction"))
            }
            _ => Err(self.other_family()),
        }
    }

    /// Checks an instruction that enters a block.
    fn opening(&self) -> Result<(), ControlError> {
        let message = |kind: &BlockKind| matches!(kind, BlockKind::Message { .. });
        match self.instruction() {
            Instruction::BlockEnter { block } => {
                self.enters(*block, |kind| *kind == BlockKind::Plain)
            }
            Instruction::LoopEnter { block } => {
                self.enters(*block, |kind| *kind == BlockKind::Loop)
            }
            Instruction::BlockEnterState { block, initial } => {
                self.operand(*initial)?;
                self.enters(*block, |kind| matches!(kind, BlockKind::State { .. }))
            }
            Instruction::BlockEnterAwait {
                block,
                predicate,
                otherwise,
                timeout,
            } => {
                self.operand(*predicate)?;
                self.enters(*block, message)?;
                self.timeout(timeout.as_ref())?;
                otherwise.map_or(Ok(()), |otherwise| {
                    self.enters_elsewhere(otherwise, message)
                })
            }
            Instruction::ActorCall {
                block,
                target,
                message: request,
                timeout,
                ..
            } => {
                self.operand(*target)?;
                self.operand(*request)?;
                self.timeout(timeout.as_ref())?;
                self.enters(*block, message)
            }
            Instruction::BlockEnterValue {
                block,
                source,
                predicate,
                timeout,
            } => {
                self.operand(*source)?;
                self.operand(*predicate)?;
                self.timeout(timeout.as_ref())?;
                self.enters(*block, message)
            }
            _ => Err(self.other_family()),
        }
    }

    /// Checks an instruction that starts a child or waits for its result.
    fn child(&self) -> Result<(), ControlError> {
        match self.instruction() {
            Instruction::BlockEnterResult {
                block,
                child,
                timeout,
                otherwise,
            } => {
                self.kind_of(*child, |kind| matches!(kind, BlockKind::Child { .. }))?;
                timeout.map_or(Ok(()), |timeout| self.operand(timeout))?;
                self.otherwise(*otherwise)?;
                self.enters(*block, |kind| matches!(kind, BlockKind::Message { .. }))
            }
            Instruction::ActorSpawn {
                block,
                worker,
                config,
                ..
            }
            | Instruction::ActorRun {
                block,
                worker,
                config,
            } => {
                self.operand(*config)?;
                if worker.0 as usize >= self.worker_count {
                    return Err(self.error("the spawned worker is not in the program"));
                }
                self.enters(*block, |kind| matches!(kind, BlockKind::Child { .. }))
            }
            _ => Err(self.other_family()),
        }
    }

    /// Checks an instruction that leaves a block or repeats a loop.
    fn leaving(&self) -> Result<(), ControlError> {
        match self.instruction() {
            Instruction::BlockBreak { block } => self.leaves(*block, false),
            Instruction::LoopExit { block } | Instruction::LoopContinue { block } => {
                self.leaves(*block, true)
            }
            Instruction::BlockBreakIf {
                block, condition, ..
            } => {
                self.operand(*condition)?;
                self.leaves(*block, false)
            }
            _ => Err(self.other_family()),
        }
    }

    pub(super) fn other_family(&self) -> ControlError {
        self.error("the instruction was passed to the wrong check")
    }

    pub(super) fn instruction(&self) -> &Instruction {
        &self.code.instructions[self.at as usize]
    }

    pub(super) fn innermost(&self) -> Option<BlockIndex> {
        self.layout.innermost[self.at as usize]
    }

    fn message(&self, handle: Handle) -> Result<(), ControlError> {
        self.kind_of(handle, |kind| matches!(kind, BlockKind::Message { .. }))
    }

    /// Checks that an instruction that falls through stays in the same block.
    fn falls_through(&self) -> Result<(), ControlError> {
        let continues = matches!(
            self.instruction(),
            Instruction::Noop
                | Instruction::AttemptBegin { .. }
                | Instruction::BlockBreakIf { .. }
                | Instruction::StateUpdate { .. }
                | Instruction::MessageReplace { .. }
                | Instruction::ActorSend { .. }
                | Instruction::ActorReply { .. }
                | Instruction::ActorKill { .. }
                | Instruction::ActorCancel { .. }
                | Instruction::Delay { .. }
                | Instruction::React { .. }
                | Instruction::CallProgress { .. }
                | Instruction::AwaitKeeps
                | Instruction::StateVersion { .. }
                | Instruction::RetryUnless { .. }
                | Instruction::RestartUnless { .. }
                | Instruction::Query { .. }
                | Instruction::Labels { .. }
                | Instruction::Timeouts(_)
                | Instruction::Budget(_)
                | Instruction::Version(_)
                | Instruction::Names(_)
                | Instruction::Fields(_)
                | Instruction::UsualConfig { .. }
        );
        let next = self.layout.innermost.get(self.at as usize + 1);
        if continues && next != Some(&self.innermost()) {
            return Err(self.error("execution falls through into another block"));
        }
        Ok(())
    }

    pub(super) fn error(&self, problem: &'static str) -> ControlError {
        error(self.at, problem)
    }

    pub(super) fn block(&self, block: BlockIndex) -> Result<&Block, ControlError> {
        self.code
            .blocks
            .get(block.0 as usize)
            .ok_or_else(|| self.error("block index out of range"))
    }

    /// Checks that a block can be entered here and starts at the next instruction.
    pub(super) fn enters(
        &self,
        index: BlockIndex,
        kind: impl Fn(&BlockKind) -> bool,
    ) -> Result<(), ControlError> {
        if self.block(index)?.start != self.at + 1 {
            return Err(self.error("a block does not start after the instruction that enters it"));
        }
        self.enters_elsewhere(index, kind)
    }

    /// Checks that a block can be entered here: it has the right kind, and its parent is the current block.
    pub(super) fn enters_elsewhere(
        &self,
        index: BlockIndex,
        kind: impl Fn(&BlockKind) -> bool,
    ) -> Result<(), ControlError> {
        let block = self.block(index)?;
        if !kind(&block.kind) {
            return Err(self.error("the instruction enters a block of another kind"));
        }
        if block.parent != self.innermost() {
            return Err(self.error("the instruction enters a block that has another parent"));
        }
        Ok(())
    }

    /// Checks the duration and the handler of a timeout.
    fn timeout(&self, timeout: Option<&Timeout>) -> Result<(), ControlError> {
        let Some(timeout) = timeout else {
            return Ok(());
        };
        self.operand(timeout.milliseconds)?;
        self.otherwise(timeout.otherwise)
    }

    /// Checks the `otherwise` block of a wait.
    fn otherwise(&self, otherwise: Option<BlockIndex>) -> Result<(), ControlError> {
        otherwise.map_or(Ok(()), |otherwise| {
            self.enters_elsewhere(otherwise, |kind| {
                matches!(kind, BlockKind::Plain | BlockKind::Failure { .. })
            })
        })
    }

    /// Checks that a block of the right kind can be left here.
    pub(super) fn leaves(&self, index: BlockIndex, is_loop: bool) -> Result<(), ControlError> {
        let block = self.block(index)?;
        let is_other = matches!(
            block.kind,
            BlockKind::Parallel { .. }
                | BlockKind::Branch
                | BlockKind::Items { .. }
                | BlockKind::Item { .. }
                | BlockKind::Undo { .. }
        );
        if is_loop != (block.kind == BlockKind::Loop) || is_other {
            return Err(self.error("the instruction leaves a block of another kind"));
        }
        self.is_left(index)
    }

    /// Checks that a block can be left here: it is open, no undo is being exited, and its exit lies in its parent.
    pub(super) fn is_left(&self, index: BlockIndex) -> Result<(), ControlError> {
        let mut around = self.around();
        let found = around.find(|block| {
            *block == index || matches!(self.kind_at(*block), Some(BlockKind::Undo { .. }))
        });
        if found != Some(index) {
            return Err(self.error("the instruction leaves a block that is not open"));
        }
        self.exits(self.block(index)?)
    }

    pub(super) fn exits(&self, block: &Block) -> Result<(), ControlError> {
        if self.layout.innermost.get(block.exit as usize) != Some(&block.parent) {
            return Err(self.error("a block exits into another block than its parent"));
        }
        Ok(())
    }

    /// Iterates over the enclosing blocks, innermost first.
    pub(super) fn around(&self) -> impl Iterator<Item = BlockIndex> {
        let parent = |block: &BlockIndex| self.code.blocks.get(block.0 as usize)?.parent;
        std::iter::successors(self.innermost(), parent)
    }

    pub(super) fn kind_at(&self, block: BlockIndex) -> Option<&BlockKind> {
        let block = self.code.blocks.get(block.0 as usize)?;
        Some(&block.kind)
    }

    fn is_open(&self, index: BlockIndex) -> bool {
        self.around().any(|block| block == index)
    }

    fn kind_of(
        &self,
        handle: Handle,
        kind: impl Fn(&BlockKind) -> bool,
    ) -> Result<(), ControlError> {
        let block = self
            .layout
            .block_of(handle)
            .filter(|block| self.is_open(*block));
        match block {
            Some(block) if kind(&self.block(block)?.kind) => Ok(()),
            _ => Err(self.error("a handle is used outside its block, or has the wrong kind")),
        }
    }

    pub(super) fn operand(&self, index: OperandIndex) -> Result<(), ControlError> {
        let operand = self.code.operands.get(index.0 as usize);
        match operand.ok_or_else(|| self.error("operand index out of range"))? {
            Operand::Child(handle) => {
                self.kind_of(*handle, |kind| matches!(kind, BlockKind::Child { .. }))
            }
            Operand::Sender(handle) => {
                self.kind_of(*handle, |kind| matches!(kind, BlockKind::Message { .. }))
            }
            Operand::Handle(handle) => self.kind_of(*handle, BlockKind::is_readable),
            operand => operand
                .parts()
                .into_iter()
                .try_for_each(|part| self.operand(part)),
        }
    }
}
