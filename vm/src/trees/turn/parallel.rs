//! `parallel` and `race`.
//!
//! The parent branch waits until all child branches have ended, or only the first in a `race`. Branches start in order,
//! and each runs until it waits. Leaving the block (after a race, a jump or a failure) cancels the remaining branches
//! and their timers. Later replies to their calls are dropped.

use smallvec::smallvec;

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, BlockKind};
use crate::protocol::PendingExit;
use crate::trees::{Branch, Shared, Wait};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Opens a branch for each block, and waits for them.
    pub(super) fn enter_parallel(
        &mut self,
        block: BlockIndex,
        branches: &[BlockIndex],
    ) -> Result<Flow, ScriptError> {
        self.enter(block, None)?;
        let parent = self.current as u32;
        let requests = self.branch().requests.for_branch();
        let mut opened = Vec::with_capacity(branches.len());
        for block in branches {
            opened.push(Branch {
                instruction: self.block(*block)?.start,
                frames: smallvec![*block],
                parent: Some(parent),
                requests: requests.clone(),
                ..Branch::default()
            });
        }
        self.open_branches(self.current + 1, opened);
        Ok(self.wait(Wait::Branches))
    }

    /// Inserts branches at an index, and updates the parent indices of later ones.
    pub(super) fn open_branches(&mut self, at: usize, opened: Vec<Branch>) {
        let branches = self.next.branches.to_mut();
        for later in &mut branches[at..] {
            if let Some(parent) = later.parent.filter(|parent| *parent as usize >= at) {
                later.parent = Some(parent + opened.len() as u32);
            }
        }
        branches.splice(at..at, opened.into_iter().map(Shared::from));
    }

    /// Ends the current branch. Its parent resumes if it was the last one or the block is a race.
    pub(super) fn end_branch(&mut self) -> Result<Flow, ScriptError> {
        let Some(parent) = self.branch().parent else {
            return Err(self.corrupt(Corruption::BranchWithoutParent));
        };
        let parent = parent as usize;
        let innermost = self.next.branches[parent].frames.last();
        let innermost = innermost.ok_or_else(|| self.corrupt(Corruption::ParallelNotOpen))?;
        if self.block(*innermost)?.kind == (BlockKind::Parallel { race: true }) {
            if self.abandons_undos(parent) {
                let end = self.abandon(parent, PendingExit::Join)?;
                return Ok(end.map_or(Flow::Next, Flow::Stop));
            }
            self.drop_inside(parent)?;
            return Ok(Flow::Next);
        }
        let at = self.current;
        self.remove(at, at + 1);
        self.make_current(parent)?;
        let children = self.end_of(parent) - parent - 1;
        if children == 0 {
            self.branch_mut().wait = Wait::Ready;
        }
        Ok(Flow::Next)
    }

    /// Cancels all descendants of a branch, and resumes that branch.
    pub(super) fn drop_inside(&mut self, branch: usize) -> Result<(), ScriptError> {
        let end = self.end_of(branch);
        for inner in branch + 1..end {
            self.report_abandoned(inner);
            self.withdraw(inner);
            self.cancel_children(inner, 0);
            let branch = &mut self.next.branches.to_mut()[inner];
            let ended = std::mem::take(&mut branch.wait);
            let held = branch.requests.held();
            self.release_wait(&ended);
            if let Some(held) = held {
                self.release_wait(&held);
            }
        }
        self.remove(branch + 1, end);
        self.make_current(branch)?;
        self.branch_mut().wait = Wait::Ready;
        Ok(())
    }

    /// Returns the index after the last descendant of a branch. Descendants are contiguous and follow it.
    pub(super) fn end_of(&self, branch: usize) -> usize {
        let inside =
            |inner: &&Shared<Branch>| inner.parent.is_some_and(|parent| parent as usize >= branch);
        let following = self.next.branches[branch + 1..].iter();
        branch + 1 + following.take_while(inside).count()
    }

    /// Returns the number of running children of a branch.
    pub(super) fn branches_of(&self, branch: usize) -> usize {
        let inside = &self.next.branches[branch + 1..self.end_of(branch)];
        let opened = |inner: &&Shared<Branch>| inner.parent == Some(branch as u32);
        inside.iter().filter(opened).count()
    }

    pub(super) fn remove(&mut self, from: usize, until: usize) {
        let blocks = &self.definition.code.blocks;
        let branches = self.next.branches.to_mut();
        for inner in (from..until).rev() {
            let requests = std::mem::take(&mut branches[inner].requests);
            let cancelled = std::mem::take(&mut branches[inner].cancelled);
            let Some(parent) = branches[inner].parent else {
                continue;
            };
            let parent = &mut branches[parent as usize];
            parent.cancelled.extend(cancelled);
            let opened = parent.frames.last();
            let opened = opened.and_then(|block| blocks.get(block.0 as usize));
            // Each `forEach` item derives its idempotency keys independently, so its tracker is not merged.
            if !matches!(
                opened.map(|block| &block.kind),
                Some(BlockKind::Items { .. })
            ) {
                parent.requests.join(&requests);
            }
        }
        branches.drain(from..until);
        for later in &mut self.next.branches.to_mut()[from..] {
            if let Some(parent) = later.parent.filter(|parent| *parent as usize >= until) {
                later.parent = Some(parent - (until - from) as u32);
            }
        }
    }
}
