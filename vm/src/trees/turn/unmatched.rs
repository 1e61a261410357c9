//! Decides what becomes of a message that no current wait accepts.
//!
//! It stays in the mailbox if a later wait accepts it, and otherwise becomes a dead letter. A message thus vanishes only
//! if the script asks for that, and a daemon does not collect messages that it will never handle.

use js::data::Data;

use super::Run;
use crate::commands::instruction::{Instruction, Operand};
use crate::commands::rules::TreeRules;
use crate::protocol::Note;

impl Run<'_> {
    /// Returns the note with which the message is consumed, or `None` if it stays queued. `waits` have rejected it.
    /// `is_busy` tells that another branch waits for something else, such as a timer.
    pub(super) fn fate_of_unmatched(
        &mut self,
        rules: &TreeRules,
        waits: &[u32],
        is_busy: bool,
        message: &Data,
    ) -> Option<Note> {
        let (code, layout) = (&self.definition.code, &self.definition.layout);
        let is_discarded = waits.iter().all(|at| rules.discarding_waits.contains(at));
        let later = if is_busy {
            // The run may end before it waits again, and then leaves its mailbox to the next one.
            code.waits().collect()
        } else if is_discarded {
            Vec::new()
        } else {
            let branches = self.next.branches.iter();
            let mut later = code.waits_after(layout, branches.map(|it| it.instruction));
            // A message for the middle of an iteration may be early, or a duplicate from the last one. If it were kept, a
            // second approval would approve the next request.
            later.retain(|at| {
                !waits
                    .iter()
                    .any(|now| code.is_within_iteration(layout, *at, *now))
            });
            later
        };
        // A loop could keep every message for ever for a wait whose predicate is not known yet.
        let trusts_refs = is_busy || !waits.iter().any(|at| code.is_in_loop(layout, *at));

        // Only the waits that have been offered the message may print.
        let lines = self.functions.host().take_lines();
        let is_wanted = (later.into_iter())
            .any(|at| self.would_accept(rules, at, message).unwrap_or(trusts_refs));
        self.functions.host().take_lines();
        self.notes.extend(lines.into_iter().map(Note::Console));

        if is_wanted {
            None
        } else if is_discarded {
            Some(Note::Dropped)
        } else {
            Some(Note::Unaccepted)
        }
    }

    /// Returns whether a wait accepts a message, or `None` if its predicate is a ref, which has no value yet.
    fn would_accept(&mut self, rules: &TreeRules, at: u32, message: &Data) -> Option<bool> {
        let code = &self.definition.code;
        let Instruction::BlockEnterAwait {
            predicate,
            otherwise,
            ..
        } = code.instructions.get(at as usize)?
        else {
            return None;
        };
        if otherwise.is_some() && rules.discarding_waits.contains(&at) {
            return Some(true);
        }
        let Operand::Value(_) = code.operands.get(predicate.0 as usize)? else {
            return None;
        };
        // A message on which the predicate throws would fail the run later.
        Some(self.matches(*predicate, message).unwrap_or(false))
    }
}
