//! The control code of a worker: its instructions, blocks and operands.
//!
//! The compiler produces it and `trees::turn` runs it. The verifier derives the [`Layout`], which is not stored.

use crate::commands::instruction::{Block, BlockIndex, Handle, Instruction, Operand, OperandIndex};
use js::source::Span;
use serde::{Deserialize, Serialize};

/// The control code of one worker.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ControlCode {
    /// The instructions. Execution starts at the first.
    pub instructions: Vec<Instruction>,
    /// The source range of each instruction's command.
    pub spans: Vec<Span>,
    /// The blocks that the instructions enter and leave.
    pub blocks: Vec<Block>,
    /// The operands of the instructions.
    pub operands: Vec<Operand>,
}

/// Lookup tables that the verifier derives from control code.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Layout {
    /// The innermost enclosing block of each instruction.
    pub innermost: Vec<Option<BlockIndex>>,
    /// The block of each handle, sorted by handle.
    pub handles: Vec<(Handle, BlockIndex)>,
    /// The decoded rules of a command tree or a reactive function.
    pub rules: Option<super::rules::TreeRules>,
    /// Whether the worker refuses what those of earlier releases change silently, and its `retention` limits its history.
    pub is_strict: bool,
    /// Whether a tree with rules never ends, and receives all its messages in loops that have a state around them.
    pub accumulates: bool,
}

impl Layout {
    /// Returns the block that holds the value of a handle.
    pub fn block_of(&self, handle: Handle) -> Option<BlockIndex> {
        let at = self
            .handles
            .binary_search_by_key(&handle, |(known, _)| *known)
            .ok()?;
        self.handles.get(at).map(|(_, block)| *block)
    }
}

/// The components of a message operand.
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

    /// Returns the version of a state and its `migrate` function.
    pub fn state_version(&self, state: BlockIndex) -> (u32, Option<OperandIndex>) {
        let block = self.blocks.get(state.0 as usize);
        let before = block.and_then(|block| block.start.checked_sub(2));
        match before.and_then(|at| self.instructions.get(at as usize)) {
            Some(Instruction::StateVersion { number, migrate }) => (*number, *migrate),
            _ => (1, None),
        }
    }

    /// Returns the `unless` predicate of the attempt or call at an instruction.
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

    /// Returns the blocks that enclose an instruction, outermost first.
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
