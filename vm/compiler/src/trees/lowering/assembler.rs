//! Accumulates a worker's instructions, operands and blocks (nested instruction ranges, such as a loop body).
//!
//! Blocks are numbered in start order. A block's end and its exit (where execution continues) are set when it closes.

use vm::commands::code::ControlCode;
use vm::commands::instruction::{Block, BlockIndex, BlockKind, Handle, Instruction};
use vm::data::Data;
use vm::source::Span;

use super::LowerError;
use crate::trees::{FunctionId, Label};

/// The instructions of a worker.
pub(crate) struct Lowered {
    pub(crate) code: ControlCode,
    /// The positions of the waits that dispose of other messages on purpose.
    pub(crate) discarding_waits: Vec<u32>,
}

pub(super) struct Assembler<'a> {
    functions: &'a [Data],
    pub(super) code: ControlCode,
    pub(super) discarding_waits: Vec<u32>,
    /// Open blocks, outermost first, with the label of a sequence or loop.
    open: Vec<(BlockIndex, Option<Label>)>,
}

impl<'a> Assembler<'a> {
    /// Creates an assembler for a tree that refers to `functions`.
    pub(super) fn new(functions: &'a [Data]) -> Assembler<'a> {
        Assembler {
            functions,
            code: ControlCode::default(),
            discarding_waits: Vec::new(),
            open: Vec::new(),
        }
    }

    pub(super) fn function(&self, function: FunctionId) -> Data {
        self.functions
            .get(function.0 as usize)
            .cloned()
            .unwrap_or_default()
    }

    pub(super) fn finish(self) -> Lowered {
        Lowered {
            code: self.code,
            discarding_waits: self.discarding_waits,
        }
    }

    /// Returns the index of the next instruction.
    pub(super) fn here(&self) -> u32 {
        self.code.instructions.len() as u32
    }

    /// Appends an instruction and returns its index.
    pub(super) fn emit(&mut self, instruction: Instruction, span: Span) -> usize {
        self.code.instructions.push(instruction);
        self.code.spans.push(span);
        self.code.instructions.len() - 1
    }

    /// Emits the instruction returned by `opening` and opens a block after it.
    pub(super) fn open(
        &mut self,
        kind: BlockKind,
        label: Option<Label>,
        span: Span,
        opening: impl FnOnce(BlockIndex) -> Instruction,
    ) -> BlockIndex {
        let block = BlockIndex(self.code.blocks.len() as u32);
        self.emit(opening(block), span);
        self.begin(kind, label)
    }

    /// Opens a block at the next instruction.
    pub(super) fn begin(&mut self, kind: BlockKind, label: Option<Label>) -> BlockIndex {
        let index = BlockIndex(self.code.blocks.len() as u32);
        let parent = self.open.last().map(|(block, _)| *block);
        let base = parent.map_or(0, |parent| {
            let outer = &self.code.blocks[parent.0 as usize];
            outer.base + u32::from(outer.kind.handle().is_some())
        });
        let start = self.here();
        self.code.blocks.push(Block {
            kind,
            parent,
            start,
            end: start,
            exit: start,
            base,
        });
        self.open.push((index, label));
        index
    }

    /// Emits `last` and ends the innermost block.
    pub(super) fn close(&mut self, last: Instruction, span: Span) {
        self.emit(last, span);
        self.end();
    }

    /// Ends the innermost block and sets its exit to the next instruction.
    pub(super) fn end(&mut self) {
        let here = self.here();
        if let Some((block, _)) = self.open.pop() {
            let block = &mut self.code.blocks[block.0 as usize];
            block.end = here;
            block.exit = here;
        }
    }

    /// Sets the exit of a closed block to the next instruction.
    pub(super) fn exits_here(&mut self, block: BlockIndex) {
        self.exits_to(block, self.here());
    }

    /// Sets the exit of a closed block.
    pub(super) fn exits_to(&mut self, block: BlockIndex, at: u32) {
        self.code.blocks[block.0 as usize].exit = at;
    }

    /// Returns the enclosing block with `label`. Fails if there is none, or if jumping to it would leave a saga's undo.
    pub(super) fn labelled(&self, label: Label, span: Span) -> Result<BlockIndex, LowerError> {
        for (block, known) in self.open.iter().rev() {
            if *known == Some(label) {
                return Ok(*block);
            }
            if let BlockKind::Undo { .. } = self.code.blocks[block.0 as usize].kind {
                return Err(LowerError::LeavesUndo { span });
            }
        }
        Err(LowerError::LabelOutside { span, label })
    }

    /// Returns the innermost enclosing saga. Fails if there is none, or if this point is inside that saga's undo code.
    pub(super) fn saga(&self, span: Span) -> Result<BlockIndex, LowerError> {
        let mut open = self.open.iter().rev();
        let kind = |block: &BlockIndex| &self.code.blocks[block.0 as usize].kind;
        let closest = open.find(|(block, _)| {
            matches!(kind(block), BlockKind::Saga { .. } | BlockKind::Undo { .. })
        });
        match closest {
            Some((block, _)) if matches!(kind(block), BlockKind::Saga { .. }) => Ok(*block),
            _ => Err(LowerError::SagaOutside { span }),
        }
    }

    pub(super) fn is_loop(&self, block: BlockIndex) -> bool {
        self.code.blocks[block.0 as usize].kind == BlockKind::Loop
    }

    /// Fails if a handle (such as a state or received message) is used outside the block that declares it.
    pub(super) fn check_handle(&self, handle: Handle, span: Span) -> Result<(), LowerError> {
        let mut open = self
            .open
            .iter()
            .map(|(block, _)| &self.code.blocks[block.0 as usize]);
        if open.any(|block| block.kind.handle() == Some(handle)) {
            Ok(())
        } else {
            Err(LowerError::HandleOutside { span, handle })
        }
    }
}
