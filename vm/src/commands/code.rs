//! The control code of one worker: instructions, blocks, operands, and where each came from.
//!
//! Lowering makes it, the program holds it, `control` runs it. What is derived from it (which block is
//! innermost at an instruction, where a handle's value stands) is computed when a program is made or
//! decoded, by the verifier.

use crate::commands::instruction::{Block, BlockIndex, Handle, Instruction, Operand, OperandIndex};
use crate::source::Span;
use serde::{Deserialize, Serialize};

/// The control code of one worker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ControlCode {
    /// Run from the first on.
    pub instructions: Vec<Instruction>,
    /// For each instruction, the command that it comes from.
    pub spans: Vec<Span>,
    /// What the instructions open and leave.
    pub blocks: Vec<Block>,
    /// What the instructions are given.
    pub operands: Vec<Operand>,
}

/// What the verifier derives from control code.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layout {
    /// For each instruction, the innermost block around it.
    pub innermost: Vec<Option<BlockIndex>>,
    /// For each handle of this worker, sorted, the block that keeps its value.
    pub handles: Vec<(Handle, BlockIndex)>,
}

impl Layout {
    /// The block that keeps the value of a handle.
    pub fn block_of(&self, handle: Handle) -> Option<BlockIndex> {
        let at = self
            .handles
            .binary_search_by_key(&handle, |(known, _)| *known)
            .ok()?;
        self.handles.get(at).map(|(_, block)| *block)
    }
}

/// The operand of a message, taken apart.
pub(crate) struct MessageParts<'a> {
    pub(crate) body: OperandIndex,
    /// The option `key`.
    pub(crate) key: Option<OperandIndex>,
    /// The option `as`.
    pub(crate) name: Option<&'a str>,
}

impl ControlCode {
    pub(crate) fn message_parts(&self, body: OperandIndex) -> MessageParts<'_> {
        match self.operands.get(body.0 as usize) {
            Some(Operand::Named { message, name }) => MessageParts {
                name: Some(name),
                ..self.message_parts(*message)
            },
            Some(Operand::Step { message, key }) => MessageParts {
                key: Some(*key),
                ..self.message_parts(*message)
            },
            _ => MessageParts {
                body,
                key: None,
                name: None,
            },
        }
    }

    /// The version of the value that a state has, and what makes one of it from another version.
    pub fn state_version(&self, state: BlockIndex) -> (u32, Option<OperandIndex>) {
        let block = self.blocks.get(state.0 as usize);
        let before = block.and_then(|block| block.start.checked_sub(2));
        match before.and_then(|at| self.instructions.get(at as usize)) {
            Some(Instruction::StateVersion { number, migrate }) => (*number, *migrate),
            _ => (1, None),
        }
    }

    /// What says of an error whether the attempt or call at an instruction is not tried again after it.
    pub fn retry_unless(&self, instruction: u32) -> Option<OperandIndex> {
        let before = |distance: u32| {
            let at = instruction.checked_sub(distance)?;
            self.instructions.get(at as usize)
        };
        match (before(1), before(2)) {
            (Some(Instruction::RetryUnless { predicate }), _)
            | (
                Some(Instruction::CallProgress { .. }),
                Some(Instruction::RetryUnless { predicate }),
            ) => Some(*predicate),
            _ => None,
        }
    }

    /// The blocks around an instruction, outermost first.
    pub fn blocks_around(&self, layout: &Layout, instruction: u32) -> Vec<BlockIndex> {
        let mut chain = Vec::new();
        let mut next = layout
            .innermost
            .get(instruction as usize)
            .copied()
            .flatten();
        while let Some(block) = next {
            chain.push(block);
            next = self
                .blocks
                .get(block.0 as usize)
                .and_then(|block| block.parent);
        }
        chain.reverse();
        chain
    }
}
