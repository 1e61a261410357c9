//! Runs the undos (saga compensations) of concurrent branches that are abandoned in the middle of a saga.
//!
//! A branch is abandoned if control leaves its `parallel`, `race` or concurrent `forEach` before it has ended. Such
//! branches are suspended and then undo their steps one at a time, last branch first. An undo that is already running
//! continues. Afterwards the parent branch leaves the block. A branch that itself chose to leave the block does not
//! undo its sagas, which count as successful.

use std::mem;

use super::{Flow, Run};
use crate::commands::instruction::BlockIndex;
use crate::protocol::{End, Note, PendingExit};
use crate::trees::{Branch, Slot, Wait};
use js::error::ScriptError;
use js::stored::messages::Corruption;

/// Returns the failure for which a saga of the branch is running its undos, if any.
fn failure_in(branch: &mut Branch) -> Option<&mut Option<Box<ScriptError>>> {
    branch.stack.iter_mut().find_map(|slot| match slot {
        Slot::Saga { failure } if failure.is_some() => Some(failure),
        _ => None,
    })
}

/// Returns whether a saga of the branch is running its undos.
fn undoes(branch: &Branch) -> bool {
    let mut slots = branch.stack.iter();
    slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) }))
}

impl Run<'_> {
    /// Returns whether abandoning the descendants of the branch `owner` would require undoing saga steps. The sagas of
    /// the current branch and its ancestors do not count.
    pub(super) fn abandons_undos(&self, owner: usize) -> bool {
        if !self.semantics.undoes_abandoned_branches() {
            return false;
        }
        let leaving = self.chain();
        (owner + 1..self.end_of(owner)).any(|at| {
            let branch = &self.next.branches[at];
            !leaving.contains(&at) && (!branch.undos.is_empty() || undoes(branch))
        })
    }

    /// Returns the branch that entered `block`, if leaving the block would abandon saga steps that must be undone.
    pub(super) fn abandons_undos_in(&self, block: BlockIndex) -> Option<usize> {
        self.branch().parent?;
        let (owner, _) = self.owner_of(block)?;
        (owner != self.current && self.abandons_undos(owner)).then_some(owner)
    }

    /// Abandons all descendants of the branch `owner`, and postpones its exit until they have run their undos.
    pub(super) fn abandon(
        &mut self,
        owner: usize,
        exit: PendingExit,
    ) -> Result<Option<End>, ScriptError> {
        let leaves = self.chain();
        for at in owner + 1..self.end_of(owner) {
            if leaves.contains(&at) {
                self.discard_undos(at);
            }
            match self.undoing(owner, at) {
                Some(undoing) if undoing == at => {
                    // The branch ends after its undos, even if a handler would have caught the original failure.
                    if let Some(failure) = failure_in(&mut self.next.branches.to_mut()[at]) {
                        *failure = Some(Box::new(ScriptError::cancelled()));
                    }
                }
                Some(_) => {}
                None => self.suspend_abandoned(at),
            }
        }
        self.next.branches.to_mut()[owner].wait = Wait::AbandonedBranches(Box::new(exit));
        self.undo_next(owner)
    }

    /// Returns the outermost branch that is running undos, among `at` and its ancestors below `owner`.
    fn undoing(&self, owner: usize, at: usize) -> Option<usize> {
        let (mut next, mut found) = (at, None);
        while next != owner {
            let branch = &self.next.branches[next];
            if undoes(branch) {
                found = Some(next);
            }
            next = branch.parent? as usize;
        }
        found
    }

    /// Discards the undos of a branch that chose to leave its block, because its sagas count as successful.
    pub(super) fn discard_undos(&mut self, at: usize) {
        let branch = &mut self.next.branches.to_mut()[at];
        branch.undos.clear();
        while let Some(failure) = failure_in(branch) {
            *failure = None;
        }
    }

    /// Suspends an abandoned branch: ends its wait and cancels its children.
    pub(super) fn suspend_abandoned(&mut self, at: usize) {
        self.report_abandoned(at);
        self.withdraw(at);
        self.cancel_children(at, 0);
        let branch = &mut self.next.branches.to_mut()[at];
        let ended = mem::replace(&mut branch.wait, Wait::Abandoned);
        let held = branch.requests.held();
        self.release_wait(&ended);
        if let Some(held) = held {
            self.release_wait(&held);
        }
    }

    /// Starts the undos of the last descendant of `owner`, or resumes `owner` if none is left.
    fn undo_next(&mut self, owner: usize) -> Result<Option<End>, ScriptError> {
        loop {
            let last = self.end_of(owner) - 1;
            if last == owner {
                return self.resume_exit(owner);
            }
            if self.undoing(owner, last).is_some() {
                self.make_current(last)?;
                return Ok(None);
            }
            if let Some(undo) = self.next.branches[last].undos.last() {
                let saga = undo.saga;
                self.make_current(last)?;
                self.branch_mut().wait = Wait::Ready;
                return self.compensate(saga, ScriptError::cancelled());
            }
            self.remove(last, last + 1);
        }
    }

    /// Performs the exit that a branch postponed when it abandoned its descendants.
    fn resume_exit(&mut self, owner: usize) -> Result<Option<End>, ScriptError> {
        self.make_current(owner)?;
        let Wait::AbandonedBranches(exit) = mem::take(&mut self.branch_mut().wait) else {
            return Err(self.corrupt(Corruption::NoAbandonedBranches));
        };
        let flow = match *exit {
            PendingExit::Join => Flow::Next,
            PendingExit::Exit(block) => self.leave(block)?,
            PendingExit::Iteration(block) => self.repeat(block)?,
            PendingExit::Item(block, given) => self.leave_item(block, given)?,
            PendingExit::Failure(block, error) => return self.raise_outside(block, error),
            PendingExit::Complete(result) => return Ok(Some(End::Completed(result))),
        };
        Ok(match flow {
            Flow::Stop(end) => Some(end),
            Flow::Next | Flow::Wait => None,
        })
    }

    /// Returns the ancestor that abandoned the current branch, if any.
    fn abandoned_by(&self) -> Option<usize> {
        let mut at = self.current;
        loop {
            at = self.next.branches[at].parent? as usize;
            match self.next.branches[at].wait {
                Wait::AbandonedBranches(_) => return Some(at),
                Wait::Abandoned => {}
                _ => return None,
            }
        }
    }

    /// Handles a failure that has no handler left. The run fails, unless the branch was abandoned and has just finished
    /// its undos.
    pub(super) fn fail_unhandled(
        &mut self,
        error: ScriptError,
    ) -> Result<Option<End>, ScriptError> {
        match self.abandoned_by() {
            Some(owner) => {
                self.suspend_abandoned(self.current);
                self.undo_next(owner)
            }
            None => Ok(Some(End::Failed(error))),
        }
    }

    /// Cancels the run after undoing its open sagas. Has no effect if the run is already ending.
    pub(super) fn cancel(&mut self) -> Result<Option<End>, ScriptError> {
        if !self.semantics.undoes_abandoned_branches() {
            return self.cancel_innermost();
        }
        self.switch(0)?;
        let root = self.branch();
        let ends = match &root.wait {
            Wait::AbandonedBranches(exit) => {
                matches!(
                    **exit,
                    PendingExit::Failure(None, _) | PendingExit::Complete(_)
                )
            }
            Wait::Ending(_) => true,
            _ => false,
        };
        if ends {
            self.notes.push(Note::Ignored);
            return Ok(None);
        }
        if undoes(root) {
            let root = self.branch_mut();
            if let Some(failure) = failure_in(root) {
                *failure = Some(Box::new(ScriptError::cancelled()));
            }
            return Ok(None);
        }
        self.is_cancelled = true;
        self.report_abandoned(0);
        self.end_wait();
        self.consume_input();
        self.abandon(0, PendingExit::Failure(None, ScriptError::cancelled()))
    }
}
