//! Migrates a run that waits in its commands.
//!
//! Such a run consists only of instruction indices, block indices and values. `commands` describes both programs,
//! `planner` aligns their commands and proposes where each wait continues, `proof` accepts or rejects the proposal, and
//! `apply` applies the resulting [`TreePlan`] to one run.

mod apply;
pub(crate) mod commands;
mod manual_pairs;
mod planner;
mod proof;
mod similarity;
mod step_ids;

use serde::{Deserialize, Serialize};

use crate::commands::instruction::BlockIndex;
use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::Blocker;
use commands::state_named;

pub(crate) use apply::migrate;
pub(crate) use planner::find as plan;

/// The part of a migration plan that moves branches. Plans are stored in the log, so the encoding never changes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct TreePlan {
    /// The destination of each instruction at which a branch can wait, sorted.
    destinations: Vec<(u32, Destination)>,
    /// The destination of each undo block, sorted.
    undos: Vec<(BlockIndex, Destination)>,
    /// Maps the new program's requests to their old indices, to preserve idempotency keys. Encoded after the rest.
    #[serde(skip)]
    pub(crate) steps: step_ids::StepIds,
    /// The conditions to check for each run. Encoded after `steps`.
    #[serde(skip)]
    pub(crate) guards: Vec<Guard>,
}

/// A condition for migrating from one wait. It depends on a run's history, so it is checked for each run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Guard {
    instruction: u32,
    rule: Rule,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Rule {
    /// The run cannot migrate if this attempt has already failed.
    NeedsFirstTry(BlockIndex, Blocker),
    /// The run cannot migrate if an earlier migration made the idempotency key of a sent request underivable.
    NeedsKeys,
    /// The run can migrate, but is marked: the idempotency key of a request it may have sent becomes underivable.
    LosesKeys,
}

/// The position in the new program that corresponds to a wait or undo of the old program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Destination {
    /// An instruction and its enclosing blocks, outermost first.
    Position {
        instruction: u32,
        blocks: Vec<(BlockIndex, Origin)>,
    },
    /// There is no safe position, for this reason.
    Blocked(Blocker),
}

/// The source of a block's value after a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Origin {
    /// The current value of this block of the old program.
    Old(BlockIndex),
    /// The initial value, as if the block had just been entered.
    New,
    /// In a rollback, this block's value before it was converted. Available only if the run has had no turn since.
    Unconverted(BlockIndex),
}

impl Origin {
    /// Returns the corresponding block of the old program.
    const fn old(self) -> Option<BlockIndex> {
        match self {
            Origin::Old(block) | Origin::Unconverted(block) => Some(block),
            Origin::New => None,
        }
    }
}

impl TreePlan {
    /// Removes what nodes before semantics version 4 cannot decode.
    pub(crate) fn downgrade(&mut self) {
        self.guards.clear();
        for (_, destination) in &mut self.destinations {
            if let Destination::Blocked(
                reason @ (Blocker::Ambiguous { .. }
                | Blocker::NewKey { .. }
                | Blocker::UndoNotRecorded(_)),
            ) = destination
            {
                *reason = Blocker::Failed(reason.to_string());
            }
        }
    }

    /// Lists the lines at which a run can wait, each with its new line or the reason why it cannot migrate.
    pub(crate) fn waits(
        &self,
        (old, before): (&Program, &WorkerDefinition),
        (new, after): (&Program, &WorkerDefinition),
    ) -> Vec<(String, Result<String, Blocker>)> {
        let mut waits: Vec<(u32, String, Result<String, Blocker>)> = Vec::new();
        for (at, destination) in &self.destinations {
            let to = match destination {
                Destination::Position { blocks, .. } if let Some(state) = unconverted(blocks) => {
                    Err(Blocker::LaterVersion(state_named(old, before, state)))
                }
                Destination::Position { instruction, .. } => Ok(new.line_of(after, *instruction)),
                Destination::Blocked(reason) => Err(reason.clone()),
            };
            let start = before.code.spans.get(*at as usize);
            waits.push((
                start.map_or(0, |span| span.start),
                old.line_of(before, *at),
                to,
            ));
        }
        waits.sort_by_key(|(start, _, _)| *start);
        let mut waits: Vec<_> = waits.into_iter().map(|(_, at, to)| (at, to)).collect();
        waits.dedup();
        waits
    }

    fn destination(&self, instruction: u32) -> Option<&Destination> {
        let at = self
            .destinations
            .binary_search_by_key(&instruction, |(at, _)| *at);
        self.destinations
            .get(at.ok()?)
            .map(|(_, destination)| destination)
    }

    fn undo(&self, block: BlockIndex) -> Option<&Destination> {
        let at = self.undos.binary_search_by_key(&block, |(at, _)| *at);
        self.undos.get(at.ok()?).map(|(_, destination)| destination)
    }
}

/// Returns the first block whose value a rollback must restore from before its conversion.
fn unconverted(blocks: &[(BlockIndex, Origin)]) -> Option<BlockIndex> {
    blocks.iter().find_map(|(_, origin)| match origin {
        Origin::Unconverted(old) => Some(*old),
        _ => None,
    })
}
