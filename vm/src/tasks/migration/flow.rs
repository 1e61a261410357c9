//! Follows the control flow of a function, to find which writes reach a wait and which slots are read after it.

use std::collections::BTreeSet;
use std::ops::Range;

use super::bodies::Body;
use super::terms::Term;
use js::bytecode::{CaptureSource, Code, Function, Instruction};

pub(super) struct Flow<'a> {
    code: &'a Code,
    function: &'a Function,
    body: &'a Body,
    predecessors: Vec<Vec<u32>>,
}

/// Returns the instructions that can follow one that does not throw.
fn successors(instruction: Instruction, at: u32) -> impl Iterator<Item = u32> {
    let continues = !matches!(
        instruction,
        Instruction::Jump(_) | Instruction::Return | Instruction::Throw
    );
    instruction
        .target()
        .into_iter()
        .chain(continues.then_some(at + 1))
}

impl<'a> Flow<'a> {
    pub(super) fn new(code: &'a Code, function: &'a Function, body: &'a Body) -> Flow<'a> {
        let mut predecessors = vec![Vec::new(); function.instructions.len()];
        for ((at, instruction), _) in (0..)
            .zip(&function.instructions)
            .zip(&body.heights)
            .filter(|(_, height)| height.is_some())
        {
            for next in successors(*instruction, at) {
                predecessors
                    .get_mut(next as usize)
                    .into_iter()
                    .for_each(|list| list.push(at));
            }
        }
        Flow {
            code,
            function,
            body,
            predecessors,
        }
    }

    fn instruction(&self, at: u32) -> Option<Instruction> {
        self.function.instructions.get(at as usize).copied()
    }

    /// Returns the values that a slot may have been given last when control reaches `at`.
    pub(super) fn reaching(&self, slot: u16, at: u32) -> Vec<&'a Term> {
        let (mut open, mut seen, mut terms) = (vec![at], BTreeSet::new(), Vec::new());
        while let Some(at) = open.pop() {
            match self.body.writes.get(&at) {
                Some((written, term)) if *written == slot => terms.push(&**term),
                _ => {
                    let before = self.predecessors.get(at as usize).into_iter().flatten();
                    open.extend(before.filter(|before| seen.insert(**before)));
                }
            }
        }
        terms
    }

    /// Returns whether the value that a slot has at `at` may be read later.
    pub(super) fn is_live(&self, slot: u16, at: u32) -> bool {
        use Instruction::*;
        let (mut open, mut seen) = (vec![at], BTreeSet::new());
        while let Some(at) = open.pop() {
            let Some(instruction) = self.instruction(at) else {
                continue;
            };
            match instruction {
                SetSlot(written) | TeeSlot(written) | ClearSlot(written) | ClearCell(written)
                    if written == slot =>
                {
                    continue;
                }
                _ if self.reads(instruction, slot) => return true,
                _ => {}
            }
            let handler = self
                .body
                .heights
                .get(at as usize)
                .and_then(|height| self.instruction(height.as_ref()?.handler?)?.target());
            open.extend(
                successors(instruction, at)
                    .chain(handler)
                    .filter(|next| seen.insert(*next)),
            );
        }
        false
    }

    /// Returns the instructions that may have run since control last reached `from`, if it is at `to`.
    pub(super) fn between(&self, from: u32, to: u32) -> BTreeSet<u32> {
        let mut open = vec![to];
        let mut seen = BTreeSet::from([from]);
        while let Some(at) = open.pop() {
            for before in self.predecessors.get(at as usize).into_iter().flatten() {
                // Any instruction of a `try` block may precede its handler.
                let is_handler = self.instruction(*before) == Some(Instruction::PushHandler(at));
                let end = if is_handler { at } else { before + 1 };
                open.extend((*before..end).filter(|earlier| seen.insert(*earlier)));
            }
        }
        seen
    }

    /// Returns the first instruction of a range that reads a slot.
    pub(super) fn first_read(&self, slot: u16, range: &Range<u32>) -> Option<u32> {
        range
            .clone()
            .find(|at| self.instruction(*at).is_some_and(|it| self.reads(it, slot)))
    }

    fn reads(&self, instruction: Instruction, wanted: u16) -> bool {
        use Instruction::*;
        match instruction {
            GetSlot(slot)
            | MakeCell(slot)
            | RenewCell(slot)
            | IncrementSlot(slot)
            | IterateNextOrUndefined(slot)
            | IterateRest(slot)
            | GetSlotChecked { slot, .. }
            | SetSlotChecked { slot, .. }
            | GetCell { slot, .. }
            | SetCell { slot, .. }
            | GetSlotProperty { slot, .. }
            | IterateNext { slot, .. } => slot == wanted,
            Closure(inner) => self
                .code
                .functions
                .get(inner as usize)
                .is_some_and(|inner| inner.captures.contains(&CaptureSource::Slot(wanted))),
            _ => false,
        }
    }
}
