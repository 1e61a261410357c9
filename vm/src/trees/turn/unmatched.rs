//! Decides what becomes of a message that no current wait accepts.
//!
//! It stays in the mailbox if it is certainly meant for a later wait, and otherwise becomes a dead letter. A message thus
//! vanishes only if the script asks for that, and a daemon does not collect messages that it will never handle.

use std::collections::BTreeSet;

use js::data::Data;

use super::Run;
use crate::commands::instruction::Instruction;
use crate::commands::options::Reuse;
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
        let is_discarded = waits.iter().all(|at| rules.discarding_waits.contains(at));
        if (is_busy || !is_discarded) && self.is_early(is_busy, message) {
            None
        } else if is_discarded {
            Some(Note::Dropped)
        } else {
            Some(Note::Unaccepted)
        }
    }

    fn is_early(&mut self, is_busy: bool, message: &Data) -> bool {
        let definition = self.definition;
        let positions = self.next.branches.iter().map(|it| it.instruction).collect();
        let is_reused = definition.options.reuse == Reuse::Restart;
        // A run leaves its mailbox to the next one, and a busy run may end before it waits again.
        let has_heir = is_reused && (is_busy || definition.options.daemon);
        let outlook =
            (definition.code).outlook(&definition.layout, &positions, is_reused, has_heir);

        // Only the waits that have been offered the message may print.
        let lines = self.functions.host().take_lines();
        let mut accepts = |waits: &BTreeSet<u32>, if_unknown: bool| {
            waits
                .iter()
                .any(|at| self.would_accept(*at, message).unwrap_or(if_unknown))
        };
        // A message that also fits an earlier wait may be a duplicate of the one that was consumed there.
        let is_early = accepts(&outlook.next_round, false)
            || accepts(&outlook.ahead, true) && !accepts(&outlook.behind, false);
        self.functions.host().take_lines();
        self.notes.extend(lines.into_iter().map(Note::Console));
        is_early
    }

    /// Returns whether a wait accepts a message, or `None` if its predicate needs a value that the run does not have.
    fn would_accept(&mut self, at: u32, message: &Data) -> Option<bool> {
        let Instruction::BlockEnterAwait { predicate, .. } =
            self.definition.code.instructions.get(at as usize)?
        else {
            return None;
        };
        self.evaluate(*predicate).ok()?;
        // A message on which the predicate throws would fail the run later.
        Some(self.matches(*predicate, message).unwrap_or(false))
    }
}
