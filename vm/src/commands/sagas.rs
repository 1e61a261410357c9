//! Static analysis of sagas: the step that an undo belongs to, and the values that the undo reads.

use std::ops::Range;

use super::code::ControlCode;
use super::instruction::{BlockIndex, BlockKind, Handle, Instruction, Operand, OperandIndex};
use js::source::Sources;

impl ControlCode {
    /// Returns the instructions of the step whose undo is recorded at `record`.
    ///
    /// Programs do not mark where the first argument of `compensate` starts. If it is written inline, its instructions
    /// are those whose spans lie within the span of `compensate`. Otherwise the step is the preceding command.
    pub(crate) fn compensated_step(&self, sources: &Sources, record: u32) -> Range<u32> {
        let Some(outer) = self.spans.get(record as usize) else {
            return record..record;
        };
        let arguments = sources.slice(*outer).split_once('(');
        if arguments.is_some_and(|(_, arguments)| arguments.trim_start().starts_with("noop(")) {
            return record..record;
        }
        let spans = self.spans[..record as usize].iter().rev();
        let inside = spans.take_while(|span| {
            *span != outer && outer.start <= span.start && span.end <= outer.end
        });
        let inline_start = record - inside.count() as u32;
        inline_start.min(self.start_of_previous(record))..record
    }

    /// Returns the start of the command before the undo at `record`, or `record` if there is none in the same block.
    fn start_of_previous(&self, record: u32) -> u32 {
        let undo = self.blocks.iter().find(|block| block.start == record + 1);
        let parent = undo.and_then(|undo| undo.parent);
        let ending = self.blocks.iter().filter(|block| {
            block.parent == parent
                && block.exit == record
                && !matches!(block.kind, BlockKind::Undo { .. })
        });
        let simple = record.checked_sub(1).filter(|at| {
            matches!(
                self.instructions.get(*at as usize),
                Some(Instruction::ActorSend { .. })
            )
        });
        let openers = ending.map(|block| block.start.saturating_sub(1));
        openers.chain(simple).min().unwrap_or(record)
    }

    /// Returns the innermost step with an undo that contains an instruction. Its range ends at the `UndoRecord`.
    pub(crate) fn compensated_step_at(&self, sources: &Sources, at: u32) -> Option<Range<u32>> {
        let later = (at..).zip(self.instructions.get(at as usize..)?);
        let records = later.filter(|(_, next)| matches!(next, Instruction::UndoRecord { .. }));
        let mut steps = records.map(|(record, _)| self.compensated_step(sources, record));
        steps.find(|step| step.contains(&at))
    }

    /// Iterates over the instructions in a range, with their indices.
    pub(crate) fn range(&self, range: Range<u32>) -> impl Iterator<Item = (u32, &Instruction)> {
        let instructions = self
            .instructions
            .get(range.start as usize..range.end as usize);
        range.zip(instructions.unwrap_or_default())
    }

    /// Returns whether a command in a block may read the value of a handle.
    pub(crate) fn reads(&self, block: BlockIndex, handle: Handle) -> bool {
        let Some(block) = self.blocks.get(block.0 as usize) else {
            return true;
        };
        self.range(block.start..block.end).any(|(_, instruction)| {
            matches!(instruction, Instruction::StateUpdate { handle: updated, .. } if *updated == handle)
                || instruction.operands().any(|operand| self.contains(operand, &Operand::Handle(handle)))
        })
    }

    fn contains(&self, operand: OperandIndex, wanted: &Operand) -> bool {
        self.operands
            .get(operand.0 as usize)
            .is_some_and(|operand| {
                operand == wanted
                    || operand
                        .parts()
                        .into_iter()
                        .any(|part| self.contains(part, wanted))
            })
    }
}

impl Instruction {
    /// Returns whether the instruction sends a message or starts a child.
    pub(crate) const fn has_effect(&self) -> bool {
        matches!(
            self,
            Instruction::ActorSend { .. }
                | Instruction::ActorCall { .. }
                | Instruction::ActorSpawn { .. }
                | Instruction::ActorRun { .. }
        )
    }

    /// Iterates over the operands that the instruction may evaluate during a turn.
    fn operands(&self) -> impl Iterator<Item = OperandIndex> {
        use Instruction as I;
        let operands = match self {
            I::BlockEnterState { initial: one, .. }
            | I::BlockBreakIf { condition: one, .. }
            | I::StateUpdate { updater: one, .. }
            | I::ActorReply { message: one, .. }
            | I::EachEnter { items: one, .. }
            | I::ItemsEnter { items: one, .. }
            | I::ActorSpawn { config: one, .. }
            | I::ActorRun { config: one, .. }
            | I::ActorKill { target: one }
            | I::Delay { milliseconds: one }
            | I::TaskComplete { result: one }
            | I::TaskFail { error: one }
            | I::React { function: one }
            | I::RetryUnless { predicate: one } => [Some(*one), None, None],
            I::ItemEnd { result: one, .. } | I::BlockEnterResult { timeout: one, .. } => {
                [*one, None, None]
            }
            I::BlockEnterAwait {
                predicate, timeout, ..
            } => [Some(*predicate), time(*timeout), None],
            I::ActorSend { target, message } => [Some(*target), Some(*message), None],
            I::ActorCall {
                target,
                message,
                timeout,
                ..
            } => [Some(*target), Some(*message), time(*timeout)],
            I::BlockEnterValue {
                source,
                predicate,
                timeout,
                ..
            } => [Some(*source), Some(*predicate), time(*timeout)],
            I::ActorCancel { target, within } => [Some(*target), *within, None],
            I::RunTasks { body, .. } => [Some(*body), None, None],
            I::BlockEnter { .. }
            | I::BlockBreak { .. }
            | I::LoopEnter { .. }
            | I::LoopContinue { .. }
            | I::LoopExit { .. }
            | I::SagaEnter { .. }
            | I::UndoRecord { .. }
            | I::UndoEnd { .. }
            | I::EachNext { .. }
            | I::ParallelEnter { .. }
            | I::ParallelJoin { .. }
            | I::BranchEnd { .. }
            | I::AttemptEnter { .. }
            | I::AttemptBegin { .. }
            | I::ItemsJoin { .. }
            | I::Noop
            | I::CallProgress { .. }
            | I::AwaitKeeps
            | I::MessageReplace { .. }
            | I::StateVersion { .. }
            | I::RestartUnless { .. }
            | I::Query { .. }
            | I::Labels { .. }
            | I::Timeouts(_)
            | I::Budget(_)
            | I::Version(_)
            | I::Names(_)
            | I::Fields(_)
            | I::UsualConfig { .. } => [None; 3],
        };
        operands.into_iter().flatten()
    }
}

fn time(timeout: Option<super::instruction::Timeout>) -> Option<OperandIndex> {
    timeout.map(|it| it.milliseconds)
}
