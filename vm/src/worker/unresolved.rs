//! Unresolved side effects: undos that failed or never ran, and requests whose outcome is unknown.
//!
//! Turns record them as they occur. If a run ends without a turn, they are derived from its last state.

use std::fmt;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{Branch, StepKey, Wait, Worker};
use crate::commands::instruction::{Block, BlockKind, Instruction, Operand};
use crate::program::{Program, WorkerDefinition};
use js::data::Data;

/// The maximum number of individual entries. Further ones are merged by kind and line.
const ENTRIES_MAX: usize = 64;
/// The maximum length of an entry's detail.
const DETAIL_BYTES_MAX: usize = 300;

/// Why a side effect needs attention. Variants are only ever appended: they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnresolvedKind {
    /// The undo of a step failed.
    UndoFailed,
    /// The undo of a step did not run, or did not finish.
    NotUndone,
    /// A step that has an undo was interrupted. It may have taken effect, and its undo was not recorded.
    Interrupted,
    /// A call without an undo of its own was abandoned. It may have taken effect.
    OpenCall,
}

/// Side effects of one kind at one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unresolved {
    /// Why they need attention.
    pub kind: UnresolvedKind,
    /// The step's location as `FILE:LINE`, in the program that was running when the entry was recorded.
    pub at: String,
    /// The error, or the target of the call.
    pub detail: String,
    /// The number of side effects.
    pub count: u64,
    /// The request's idempotency key. A later reply under the same key resolves the entry.
    pub(crate) key: Option<StepKey>,
}

impl UnresolvedKind {
    /// Returns the name of this kind in the HTTP API.
    pub const fn as_str(self) -> &'static str {
        match self {
            UnresolvedKind::UndoFailed => "undo-failed",
            UnresolvedKind::NotUndone => "not-undone",
            UnresolvedKind::Interrupted => "interrupted",
            UnresolvedKind::OpenCall => "open-call",
        }
    }
}

impl fmt::Display for Unresolved {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let description = match self.kind {
            UnresolvedKind::UndoFailed => "undo failed",
            UnresolvedKind::NotUndone => "not undone",
            UnresolvedKind::Interrupted => "outcome unknown and not undone",
            UnresolvedKind::OpenCall => "outcome unknown",
        };
        write!(out, "{description} at {}", self.at)?;
        if self.count > 1 {
            write!(out, " ({} times)", self.count)?;
        }
        write!(out, ": {}", self.detail)
    }
}

impl Unresolved {
    pub(crate) fn new(kind: UnresolvedKind, at: String, mut detail: String) -> Unresolved {
        detail.truncate(detail.floor_char_boundary(DETAIL_BYTES_MAX));
        Unresolved {
            kind,
            at,
            detail,
            count: 1,
            key: None,
        }
    }

    /// Adds this entry to a list. If the list is full or the entry has no key, it is merged by kind and line.
    pub(crate) fn add_to(self, entries: &mut Vec<Unresolved>) {
        match entries.len() < ENTRIES_MAX && self.key.is_some() {
            true if entries.iter().any(|known| known.key == self.key) => {}
            true => entries.push(self),
            false => self.count_in(entries),
        }
    }

    fn count_in(self, entries: &mut Vec<Unresolved>) {
        let same = |known: &&mut Unresolved| {
            known.key.is_none() && (known.kind, &known.at) == (self.kind, &self.at)
        };
        match entries.iter_mut().find(same) {
            Some(known) => known.count += self.count,
            None => entries.push(Unresolved { key: None, ..self }),
        }
    }

    /// Merges entries by kind and line.
    pub(crate) fn summary(entries: impl IntoIterator<Item = Unresolved>) -> Vec<Unresolved> {
        let mut summary = Vec::new();
        entries
            .into_iter()
            .for_each(|entry| entry.count_in(&mut summary));
        summary
    }
}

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

impl Worker {
    /// Returns the side effects that the run's turns have left unresolved.
    pub fn unresolved(&self) -> Vec<Unresolved> {
        Unresolved::summary(self.sagas.iter().flat_map(|sagas| sagas.unresolved.clone()))
    }

    /// Returns the additional side effects that are unresolved if the run ends now without a turn, as by a kill or a
    /// restart.
    pub fn abandoned(&self, program: &Program) -> Vec<Unresolved> {
        if let Some(tasks) = &self.tasks {
            return tasks.abandoned(program);
        }
        let Some(definition) = program.definition(self.definition) else {
            return Vec::new();
        };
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

    /// Returns whether cancelling the run would start undos, in the run itself or in a child.
    pub fn has_work_to_undo(&self, program: &Program) -> bool {
        if let Some(tasks) = &self.tasks {
            return !tasks.undoes()
                && (tasks.undo_count() > 0
                    || tasks
                        .awaited_children()
                        .any(|child| program.may_undo(&child.name)));
        }
        let has_undos = self.branches.iter().any(|branch| !branch.undos.is_empty());
        let mut children = super::awaited(&self.branches);
        !self.undoes() && (has_undos || children.any(|(_, child)| program.may_undo(&child.name)))
    }
}
