//! Sorts the waits of a tree by what a message for one of them means while the run waits elsewhere.
//!
//! A loop repeats its waits, and so does a tree whose instances are reused. Each repetition is a *round*. A message for
//! the middle of a round may be a duplicate from the last one, and a second approval must not approve the next request.

use std::collections::{BTreeMap, BTreeSet};

use super::code::{ControlCode, Layout};
use super::instruction::{BlockIndex, BlockKind, Instruction};

/// The waits of a tree, as seen from the positions of a run's branches.
#[derive(Debug, Default)]
pub(crate) struct Outlook {
    /// Those that begin a later round. Their messages form a queue.
    pub(crate) next_round: BTreeSet<u32>,
    /// Those that lie ahead, outside any round or in one that has consumed a message.
    pub(crate) ahead: BTreeSet<u32>,
    /// Those that the run may have passed.
    pub(crate) behind: BTreeSet<u32>,
}

/// The instructions that a round can reach without a message.
struct Beginning {
    is_reached: Vec<bool>,
    /// Whether a condition chooses among its waits, as in a state machine. None of them then begins every round.
    is_choice: bool,
}

impl ControlCode {
    /// `is_reused` tells that another run follows this one, and `has_heir` that it can get messages that are kept now.
    pub(crate) fn outlook(
        &self,
        layout: &Layout,
        positions: &BTreeSet<u32>,
        is_reused: bool,
        has_heir: bool,
    ) -> Outlook {
        let mut beginnings = BTreeMap::new();
        let mut outlook = Outlook::default();
        for &position in positions {
            let is_reached = self.reached_after(layout, position, |at| self.successors(at));
            for wait in self.waits().filter(|at| is_reached[*at as usize]) {
                let round = self.shared_loop(layout, position, wait);
                let beginning = beginnings
                    .entry(round.map(|it| it.0))
                    .or_insert_with(|| self.beginning(layout, round));
                let is_new_round = round.is_some() && wait <= position;
                if is_new_round && beginning.is_reached[wait as usize] && !beginning.is_choice {
                    outlook.next_round.insert(wait);
                } else if round.is_none() && !is_reused
                    || wait > position && self.has_begun(round, beginning, positions)
                {
                    outlook.ahead.insert(wait);
                }
            }
        }
        if has_heir && positions.iter().any(|at| self.can_complete(layout, *at)) {
            let beginning = self.beginning(layout, None);
            let first = self
                .waits()
                .filter(|at| beginning.is_reached[*at as usize] && !beginning.is_choice);
            outlook.next_round.extend(first);
        }
        let last = positions.iter().rfind(|at| !self.is_join(**at));
        outlook.behind = self
            .waits()
            .filter(|at| Some(at) < last && !outlook.ahead.contains(at))
            .collect();
        outlook
    }

    fn shared_loop(&self, layout: &Layout, one: u32, other: u32) -> Option<BlockIndex> {
        let mut around = self.blocks_around(layout, one).into_iter().rev();
        around.find(|it| {
            let block = self.block(*it);
            matches!(
                block.kind,
                BlockKind::Loop | BlockKind::Each { .. } | BlockKind::Items { .. }
            ) && (block.start..block.end).contains(&other)
        })
    }

    /// Returns the beginning of an iteration of a loop, or else of a run.
    fn beginning(&self, layout: &Layout, round: Option<BlockIndex>) -> Beginning {
        let start = round.map_or(0, |it| self.block(it).start);
        let mut is_reached =
            self.reached_after(layout, start, |at| match &self.instructions[at as usize] {
                _ if !self.is_in(round, at) => Vec::new(),
                Instruction::BlockEnterAwait { .. } => Vec::new(),
                Instruction::ParallelEnter { branches, .. } => {
                    branches.iter().map(|it| self.block(*it).start).collect()
                }
                _ => self.successors(at),
            });
        is_reached[start as usize] = true;
        let mut reached = self
            .instructions
            .iter()
            .zip(&is_reached)
            .filter(|(_, it)| **it);
        let has_condition = reached.any(|(it, _)| matches!(it, Instruction::BlockBreakIf { .. }));
        let waits = self
            .waits()
            .filter(|at| is_reached[*at as usize] && self.is_in(round, *at));
        Beginning {
            is_choice: has_condition && waits.count() > 1,
            is_reached,
        }
    }

    fn has_begun(
        &self,
        round: Option<BlockIndex>,
        beginning: &Beginning,
        positions: &BTreeSet<u32>,
    ) -> bool {
        let mut inside = positions
            .iter()
            .filter(|at| self.is_in(round, **at) && !self.is_join(**at));
        inside.any(|at| !beginning.is_reached[*at as usize])
    }

    fn is_in(&self, round: Option<BlockIndex>, at: u32) -> bool {
        round.is_none_or(|it| (self.block(it).start..self.block(it).end).contains(&at))
    }

    /// Returns whether a branch at this position only waits for its own branches.
    fn is_join(&self, at: u32) -> bool {
        matches!(
            self.instructions[at as usize],
            Instruction::ParallelJoin { .. } | Instruction::ItemsJoin { .. }
        )
    }
}
