//! A program as seen from the position of a run: its steps and their zones.

use std::cmp::Ordering;
use std::ops::Range;

use crate::commands::instruction::{Block, BlockIndex, BlockKind};
use crate::program::{Program, WorkerDefinition};
use crate::trees::migration::commands::{Command, Kind, OtherEffects};

/// A run's current position in the old program, and its proposed position in the new program.
pub(in crate::trees::migration) struct Comparison<'a> {
    pub(in crate::trees::migration) old: View<'a>,
    pub(in crate::trees::migration) new: View<'a>,
    /// For each old command, the new one that inherits its idempotency keys and its recorded undos.
    pub(in crate::trees::migration) pairs: &'a [Option<usize>],
    /// The old and new commands that the user has paired.
    pub(in crate::trees::migration) manual_pairs: &'a [(usize, usize)],
    /// Whether the migration converts a state.
    pub(in crate::trees::migration) converts_state: bool,
}

/// One of the two programs, with the run's position in it.
pub(in crate::trees::migration) struct View<'a> {
    pub(in crate::trees::migration) program: &'a Program,
    pub(in crate::trees::migration) worker: &'a WorkerDefinition,
    pub(in crate::trees::migration) commands: &'a [Command],
    pub(in crate::trees::migration) others: &'a OtherEffects,
    /// The command at which the run waits.
    pub(in crate::trees::migration) position: usize,
    /// The open blocks, outermost first, each with its index in the old program if both programs have the block.
    pub(in crate::trees::migration) open: Vec<(BlockIndex, Option<BlockIndex>)>,
}

/// Where a step lies relative to the run's position, or the name of the other worker that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Zone<'a> {
    Own {
        /// Whether the step comes before, at or after the run's position in source order.
        side: Ordering,
        /// The innermost open loop or `parallel` around the step, and the index of the step's branch. Inside such
        /// blocks, source order differs from execution order.
        region: Option<(BlockIndex, usize)>,
        is_undo: bool,
    },
    Worker(&'a str),
}

/// A command that has an effect or receives a message.
#[derive(Clone, Copy)]
pub(super) struct Step<'a> {
    pub(super) command: &'a Command,
    /// Its index among the commands, if it belongs to the run's own worker.
    pub(super) index: Option<usize>,
    pub(super) zone: Zone<'a>,
}

impl<'a> View<'a> {
    pub(super) fn steps(&self) -> Vec<Step<'a>> {
        let own = self.commands.iter().enumerate();
        let own = own
            .filter(|(_, command)| command.kind.is_step())
            .map(|(index, command)| Step {
                command,
                index: Some(index),
                zone: self.zone(index),
            });
        let others = self.others.iter().map(|(worker, command)| Step {
            command,
            index: None,
            zone: Zone::Worker(worker),
        });
        own.chain(others).collect()
    }

    fn zone(&self, index: usize) -> Zone<'a> {
        let around = self.around(index);
        let mut regions = self.open_regions(index);
        let region = regions.find_map(|(block, old)| {
            let opener = self
                .commands
                .iter()
                .find(|command| command.opens.first().is_some_and(|(_, own)| *own == block))?;
            let branch = opener
                .opens
                .iter()
                .rposition(|(_, inner)| around.contains(inner))?;
            Some((old?, branch))
        });
        Zone::Own {
            side: index.cmp(&self.position),
            region,
            is_undo: around
                .iter()
                .any(|block| matches!(self.block(*block).kind, BlockKind::Undo { .. })),
        }
    }

    /// Returns the open loops and `parallel` blocks that enclose a command, innermost first.
    fn open_regions(&self, index: usize) -> impl Iterator<Item = (BlockIndex, Option<BlockIndex>)> {
        self.open.iter().rev().copied().filter(move |(block, _)| {
            let kind = &self.block(*block).kind;
            let is_region =
                kind.has_branches() || matches!(kind, BlockKind::Loop | BlockKind::Each { .. });
            is_region && self.contains(*block, index)
        })
    }

    /// Returns whether a command may have run since an open block was entered: earlier in the source, in an earlier
    /// iteration, or in another branch.
    pub(super) fn may_have_run(&self, index: usize, since: BlockIndex) -> bool {
        let mut regions = self.open_regions(index);
        let is_inside = |region: BlockIndex| self.block(region).start > self.block(since).start;
        index <= self.position || regions.any(|(region, old)| old.is_some() && is_inside(region))
    }

    pub(super) fn block(&self, block: BlockIndex) -> &'a Block {
        &self.worker.code.blocks[block.0 as usize]
    }

    /// Returns the blocks that enclose a command, outermost first.
    pub(super) fn around(&self, index: usize) -> Vec<BlockIndex> {
        self.worker
            .code
            .blocks_around(&self.worker.layout, self.commands[index].at)
    }

    pub(super) fn contains(&self, block: BlockIndex, index: usize) -> bool {
        self.inside(block).contains(&index)
    }

    pub(super) fn is_open(&self, block: BlockIndex) -> bool {
        self.open.iter().any(|(open, _)| *open == block)
    }

    /// Returns the range of the commands in a block.
    pub(super) fn inside(&self, block: BlockIndex) -> Range<usize> {
        self.between(self.block(block).start..self.block(block).end)
    }

    fn between(&self, instructions: Range<u32>) -> Range<usize> {
        let index = |at: u32| self.commands.partition_point(|command| command.at < at);
        index(instructions.start)..index(instructions.end)
    }

    /// Iterates over the `compensate` commands: each one's index, its saga, and the commands that it compensates.
    pub(super) fn compensations(&self) -> impl Iterator<Item = (usize, BlockIndex, Range<usize>)> {
        let undos = self
            .commands
            .iter()
            .enumerate()
            .filter(|(_, command)| command.kind == Kind::Undo);
        undos.filter_map(|(index, command)| {
            let BlockKind::Undo { saga } = self.block(command.opens.first()?.1).kind else {
                return None;
            };
            let step = self
                .worker
                .code
                .compensated_step(self.program.sources(), command.at);
            Some((index, saga, self.between(step)))
        })
    }

    pub(super) fn line(&self, index: usize) -> String {
        self.program.line_of(self.worker, self.commands[index].at)
    }
}
