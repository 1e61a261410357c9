//! Branches that are given up while their sagas are open: those undo what they did before anything else goes on.
//!
//! Before it: whatever leaves a `parallel`, a `race` or items while some branch has not ended. After it: the branch that
//! had opened them, which goes on as it would have at once. All that is given up stands still. Then the last branch
//! undoes its steps, then the one before it; an undo that ran already goes on. What leaves the block on purpose leaves
//! its own sagas too: they have succeeded.

use std::mem;

use super::{End, Flow, Run};
use crate::commands::instruction::BlockIndex;
use crate::error::ScriptError;
use crate::turn::Note;
use crate::worker::{Branch, Leaving, Slot, Wait};

/// The failure with which a saga of the branch undoes its steps, where one does.
fn failure_in(branch: &mut Branch) -> Option<&mut Option<Box<ScriptError>>> {
    branch.stack.iter_mut().find_map(|slot| match slot {
        Slot::Saga { failure } if failure.is_some() => Some(failure),
        _ => None,
    })
}

/// Whether a saga of the branch undoes its steps.
fn undoes(branch: &Branch) -> bool {
    let mut slots = branch.stack.iter();
    slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) }))
}

impl Run<'_> {
    /// Whether something is to be undone in the branches inside a branch when the current one leaves them. Its own
    /// sagas, and those around it, do not count.
    pub(super) fn leaves_undone(&self, owner: usize) -> bool {
        if !crate::semantics::undoes_abandoned_branches(self.semantics) {
            return false;
        }
        let leaving = self.chain();
        (owner + 1..self.end_of(owner)).any(|at| {
            let branch = &self.next.branches[at];
            !leaving.contains(&at) && (!branch.undos.is_empty() || undoes(branch))
        })
    }

    /// The same for what leaves a block.
    pub(super) fn leaves_undone_in(&self, block: BlockIndex) -> Option<usize> {
        self.branch().parent?;
        let (owner, _) = self.owner_of(block)?;
        (owner != self.current && self.leaves_undone(owner)).then_some(owner)
    }

    /// Gives up all branches inside a branch, which goes on when they have undone what they did.
    pub(super) fn give_up(
        &mut self,
        owner: usize,
        leaving: Leaving,
    ) -> Result<Option<End>, ScriptError> {
        let leaves = self.chain();
        for at in owner + 1..self.end_of(owner) {
            if leaves.contains(&at) {
                self.forget_undos(at);
            }
            match self.undoing(owner, at) {
                Some(undoing) if undoing == at => {
                    // It ends behind its undos, whatever it was to do there.
                    if let Some(failure) = failure_in(&mut self.next.branches.to_mut()[at]) {
                        *failure = Some(Box::new(ScriptError::cancelled()));
                    }
                }
                Some(_) => {}
                None => self.stand_still(at),
            }
        }
        self.next.branches.to_mut()[owner].wait = Wait::Undone(Box::new(leaving));
        self.undo_next(owner)
    }

    /// The outermost branch around or at a place inside `owner` of which a saga undoes its steps.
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

    /// What a branch leaves on purpose is not undone.
    pub(super) fn forget_undos(&mut self, at: usize) {
        let branch = &mut self.next.branches.to_mut()[at];
        branch.undos.clear();
        while let Some(failure) = failure_in(branch) {
            *failure = None;
        }
    }

    /// A branch waits for nothing any more, and for no child.
    pub(super) fn stand_still(&mut self, at: usize) {
        self.report_abandoned(at);
        self.withdraw(at);
        self.cancel_children(at, 0);
        let branch = &mut self.next.branches.to_mut()[at];
        let ended = mem::replace(&mut branch.wait, Wait::GivenUp);
        let held = branch.asked.held();
        self.forget_wait(&ended);
        if let Some(held) = held {
            self.forget_wait(&held);
        }
    }

    /// Has the last branch inside a branch undo its steps. Where none is left, the outer one goes on.
    fn undo_next(&mut self, owner: usize) -> Result<Option<End>, ScriptError> {
        loop {
            let last = self.end_of(owner) - 1;
            if last == owner {
                return self.go_on_behind(owner);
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

    /// A branch does what it was to do when it gave up those inside it.
    fn go_on_behind(&mut self, owner: usize) -> Result<Option<End>, ScriptError> {
        self.make_current(owner)?;
        let Wait::Undone(leaving) = mem::take(&mut self.branch_mut().wait) else {
            return Err(ScriptError::corrupt("a branch has given up none"));
        };
        let flow = match *leaving {
            Leaving::Join => Flow::Next,
            Leaving::Exit(block) => self.leave(block)?,
            Leaving::Round(block) => self.repeat(block)?,
            Leaving::Item(block, given) => self.leave_item(block, given)?,
            Leaving::Failure(block, error) => return self.raise_outside(block, error),
            Leaving::Complete(result) => return Ok(Some(End::Completed(result))),
        };
        Ok(match flow {
            Flow::Stop(end) => Some(end),
            Flow::Next | Flow::Wait => None,
        })
    }

    /// The branch that has given up the current one, where one has.
    fn given_up_by(&self) -> Option<usize> {
        let mut at = self.current;
        loop {
            at = self.next.branches[at].parent? as usize;
            match self.next.branches[at].wait {
                Wait::Undone(_) => return Some(at),
                Wait::GivenUp => {}
                _ => return None,
            }
        }
    }

    /// Nothing is left around the current branch that does something about a failure: the run fails, or the branch was
    /// given up and has undone everything.
    pub(super) fn fail_at_last(&mut self, error: ScriptError) -> Result<Option<End>, ScriptError> {
        match self.given_up_by() {
            Some(owner) => {
                self.stand_still(self.current);
                self.undo_next(owner)
            }
            None => Ok(Some(End::Failed(error))),
        }
    }

    /// Has the whole run undo what it did, and end. An end that it is coming to already stands.
    pub(super) fn cancel(&mut self) -> Result<Option<End>, ScriptError> {
        if !crate::semantics::undoes_abandoned_branches(self.semantics) {
            return self.cancel_innermost();
        }
        self.switch(0)?;
        let root = self.branch();
        let ends = match &root.wait {
            Wait::Undone(leaving) => {
                matches!(**leaving, Leaving::Failure(None, _) | Leaving::Complete(_))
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
        self.takes_input();
        self.give_up(0, Leaving::Failure(None, ScriptError::cancelled()))
    }
}
