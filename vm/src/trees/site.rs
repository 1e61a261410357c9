//! [`Site`]: derives the unresolved side effects of a command tree from the positions of its branches.

use std::ops::Range;

use super::{Branch, Tree, Wait};
use crate::commands::instruction::{Block, BlockKind, Instruction, Operand};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::{StepKey, Unresolved, UnresolvedKind};
use js::data::Data;

/// A position in a worker's code.
#[derive(Clone, Copy)]
pub(crate) struct Site<'a> {
    pub(crate) program: &'a Program,
    pub(crate) definition: &'a WorkerDefinition,
    pub(crate) at: u32,
}

impl Site<'_> {
    pub(crate) fn line(self) -> String {
        self.program.line_of(self.definition, self.at)
    }

    /// Iterates over the enclosing blocks, innermost first.
    fn blocks(&self) -> impl Iterator<Item = &Block> {
        let code = &self.definition.code;
        let around = code.blocks_around(&self.definition.layout, self.at);
        around
            .into_iter()
            .rev()
            .filter_map(|block| code.blocks.get(block.0 as usize))
    }

    /// Returns the start of the enclosing undo.
    fn undo(self) -> Option<u32> {
        let mut blocks = self.blocks();
        let undo = blocks
            .find(|block| matches!(block.kind, BlockKind::Undo { .. } | BlockKind::Saga { .. }))?;
        matches!(undo.kind, BlockKind::Undo { .. }).then_some(undo.start)
    }

    pub(crate) fn is_in_saga(self) -> bool {
        self.blocks()
            .any(|block| matches!(block.kind, BlockKind::Saga { .. }))
    }

    /// Returns the enclosing step that has an undo.
    pub(crate) fn step(self) -> Option<Range<u32>> {
        let step = self
            .definition
            .code
            .compensated_step_at(self.program.sources(), self.at)?;
        self.undo()
            .is_none_or(|undo| undo < step.start)
            .then_some(step)
    }

    /// Returns the target of the call at this position.
    fn callee(self) -> Option<String> {
        let code = &self.definition.code;
        let Instruction::ActorCall { target, .. } = code.instructions.get(self.at as usize)? else {
            return None;
        };
        match code.operands.get(target.0 as usize)? {
            Operand::Limiter => None,
            Operand::Value(Data::Address(to)) => Some(to.to_string()),
            Operand::Keyed { name, .. } => Some(name.clone()),
            _ => Some("a computed address".to_owned()),
        }
    }

    /// Returns the entry for a call at this position that ends without a definite reply.
    pub(crate) fn open_call(self, key: Option<StepKey>, reason: &str) -> Option<Unresolved> {
        let detail = format!("the call to {} {reason}", self.callee()?);
        let entry = match self.step() {
            Some(step) => Unresolved::new(
                UnresolvedKind::Interrupted,
                Site {
                    at: step.end,
                    ..self
                }
                .line(),
                detail,
            ),
            None if self.undo().is_some() => return None,
            None => Unresolved::new(UnresolvedKind::OpenCall, self.line(), detail),
        };
        Some(Unresolved { key, ..entry })
    }

    /// Returns the entry for a step that is interrupted at this position after part of it may have taken effect.
    pub(crate) fn partial_step(self) -> Option<Unresolved> {
        let step = self.step()?;
        let code = &self.definition.code;
        let is_unordered = self
            .blocks()
            .take_while(|block| block.start > step.start)
            .any(|block| {
                block.kind.has_branches()
                    || matches!(block.kind, BlockKind::Loop | BlockKind::Each { .. })
            });
        let passed = step.start..if is_unordered { step.end } else { self.at };
        let is_inside = |block: crate::commands::instruction::BlockIndex| {
            code.blocks
                .get(block.0 as usize)
                .is_some_and(|block| (block.start..block.end).contains(&self.at))
        };
        // Exclude a child that is still awaited (it undoes its own steps) and a call whose `otherwise` is running.
        let has_succeeded = |instruction: &Instruction| match instruction {
            Instruction::ActorRun { block, .. } => !is_inside(*block),
            Instruction::ActorCall { timeout, .. } => !timeout
                .and_then(|timeout| timeout.otherwise)
                .is_some_and(is_inside),
            other => other.has_effect(),
        };
        let at = Site {
            at: step.end,
            ..self
        }
        .line();
        let detail = "the step was interrupted after part of it had run".to_owned();
        let is_partial = code
            .range(passed)
            .any(|(_, instruction)| has_succeeded(instruction));
        is_partial.then(|| Unresolved::new(UnresolvedKind::Interrupted, at, detail))
    }

    /// Returns the entry for a step that is interrupted while it awaits a child, unless that child undoes its own steps.
    pub(crate) fn awaited_child(self) -> Option<Unresolved> {
        let step = self.step()?;
        let code = &self.definition.code;
        let child =
            code.range(step.start..self.at)
                .find_map(|(_, instruction)| match instruction {
                    Instruction::ActorRun { block, worker, .. }
                        if self.blocks().any(|it| {
                            code.blocks
                                .get(block.0 as usize)
                                .is_some_and(|own| own.start == it.start)
                        }) =>
                    {
                        self.program.definition(*worker)
                    }
                    _ => None,
                })?;
        let at = Site {
            at: step.end,
            ..self
        }
        .line();
        let detail = format!(
            "the child {} was running, and may have had an effect",
            child.name
        );
        (child.is_async() || !self.program.may_undo(&child.name))
            .then(|| Unresolved::new(UnresolvedKind::Interrupted, at, detail))
    }

    /// Returns the entry for a branch that is abandoned while it waits at this position.
    pub(crate) fn abandoned(self, branch: &Branch) -> Option<Unresolved> {
        match &branch.wait {
            Wait::Reply { .. } if self.callee().is_some() => {
                let key = branch.requests.call().map(|call| call.options.key);
                self.open_call(key, "was in flight")
            }
            wait if wait.is_for_input() => self.partial_step(),
            _ => None,
        }
    }
}

impl Tree {
    /// Returns the side effects that are unresolved if the run ends now without a turn.
    pub(crate) fn abandoned(
        &self,
        program: &Program,
        definition: &WorkerDefinition,
    ) -> Vec<Unresolved> {
        let position = |at: u32| Site {
            program,
            definition,
            at,
        };
        let not_undone = |at: u32, reason: &str| {
            Unresolved::new(
                UnresolvedKind::NotUndone,
                position(at).line(),
                reason.to_owned(),
            )
        };
        let mut entries = Vec::new();
        for branch in &self.branches {
            let here = position(branch.instruction);
            entries.extend(here.abandoned(branch));
            let is_at_work = branch.wait.is_for_input() || !branch.cancelled.is_empty();
            let running = here.undo().filter(|_| is_at_work);
            entries.extend(running.map(|start| not_undone(start - 1, "the undo had not finished")));
            let blocks = branch
                .undos
                .iter()
                .rev()
                .filter_map(|undo| definition.code.blocks.get(undo.block.0 as usize));
            let mut counts: Vec<(u32, u64)> = Vec::new();
            for block in blocks {
                match counts.iter_mut().find(|(start, _)| *start == block.start) {
                    Some((_, count)) => *count += 1,
                    None => counts.push((block.start, 1)),
                }
            }
            entries.extend(counts.into_iter().map(|(start, count)| Unresolved {
                count,
                ..not_undone(start - 1, "the run ended before the undo")
            }));
        }
        Unresolved::summary(entries)
    }
}
