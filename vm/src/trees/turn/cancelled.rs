//! Cancels children whose results a run no longer waits for.
//!
//! If a cancelled child may have saga steps to undo, the branch that cancelled it is blocked until the child has ended,
//! and the run cannot end before then either. If that branch is removed, its parent branch waits for the child instead.

use std::mem;

use super::Run;
use super::child::cancelled;
use crate::commands::options::RestartPolicy;
use crate::protocol::{
    Effect, End, INCOMPLETE, PendingExit, Unresolved, UnresolvedKind, child_not_undone,
};
use crate::trees::{Wait, awaited};
use js::codes::CANCELLED;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Cancels the awaited children on a branch's stack from position `first`.
    pub(super) fn cancel_children(&mut self, branch: usize, first: usize) {
        for position in first..self.next.branches[branch].stack.len() {
            self.cancel_child(branch, position, false);
        }
    }

    /// Cancels the child at a position of a branch's stack, if there is one whose result is awaited.
    /// With `detaches`, the run does not wait for its undos.
    pub(super) fn cancel_child(&mut self, branch: usize, position: usize, detaches: bool) {
        let slot = self.next.branches[branch].stack.get(position);
        let Some((slot, (call, child))) = slot.and_then(|slot| Some((slot, slot.awaited()?)))
        else {
            return;
        };
        let (abandoned, child) = (slot.for_undo(), child.clone());
        let waits = !detaches && self.waits_for_undos_of(&child);
        self.next.branches.to_mut()[branch].stack[position] = abandoned;
        if !waits {
            return self
                .effects
                .extend(cancelled(self.identity.run, [(call, &child)].into_iter()));
        }
        self.effects.push(Effect::Cancel {
            target: child.clone(),
            within_ms: None,
        });
        // If an ancestor spawned the child, only the current branch waits, so that its siblings can continue.
        let waiter = if self.chain().contains(&branch) {
            self.current
        } else {
            branch
        };
        self.next.branches.to_mut()[waiter]
            .cancelled
            .push((call, child));
    }

    fn waits_for_undos_of(&self, child: &Address) -> bool {
        self.tracks_sagas() && self.program.may_undo(&child.name)
    }

    /// Processes the result of a cancelled child. Returns false if the call does not belong to one.
    pub(super) fn receive_cancelled(&mut self, call: u64, end: &Data) -> bool {
        let mut branches = self.next.branches.iter().enumerate();
        let found = branches.find_map(|(at, branch)| {
            Some((
                at,
                branch.cancelled.iter().position(|(own, _)| *own == call)?,
            ))
        });
        let Some((at, position)) = found else {
            return false;
        };
        let branch = &mut self.next.branches.to_mut()[at];
        let ((_, child), instruction) = (branch.cancelled.remove(position), branch.instruction);
        let detail = child_not_undone(end);
        let at = self.position(instruction).line();
        let entry = detail.map(|detail| {
            Unresolved::new(
                UnresolvedKind::NotUndone,
                at,
                format!("the child {child} {detail}"),
            )
        });
        self.report(entry);
        true
    }

    /// Returns the postponed end of the run once its last cancelled child has ended.
    pub(super) fn postponed_end(&mut self) -> Result<Option<End>, ScriptError> {
        let root = &self.next.branches[0];
        if !root.cancelled.is_empty() || !matches!(root.wait, Wait::Ending(_)) {
            return Ok(None);
        }
        match mem::take(&mut self.next.branches.to_mut()[0].wait) {
            Wait::Ending(end) => match *end {
                PendingExit::Complete(result) => Ok(Some(End::Completed(result))),
                PendingExit::Failure(_, error) => Ok(Some(End::Failed(error))),
                _ => Err(self.corrupt(Corruption::InvalidPostponedEnd)),
            },
            _ => Ok(None),
        }
    }

    /// Reports the steps left unfinished when the run ends, and postpones the end while children run their undos.
    pub(crate) fn conclude(&mut self, end: End) -> Result<End, ScriptError> {
        if matches!(end, End::Waiting | End::Deferred) || !self.tracks_sagas() {
            return Ok(end);
        }
        let branches = &self.next.branches;
        let has_children = branches.iter().any(|branch| !branch.cancelled.is_empty())
            || awaited(branches).any(|(_, child)| self.waits_for_undos_of(child));
        // A worker that restarts goes back to its last wait, and keeps its children.
        let restarts = self.definition.options.restart.policy == RestartPolicy::OnFailure;
        let exit = match end {
            End::Completed(result) if has_children => PendingExit::Complete(result),
            End::Failed(error) if has_children && (!restarts || error.code == CANCELLED) => {
                PendingExit::Failure(None, error)
            }
            end => return Ok(self.end_now(end)),
        };
        self.drop_inside(0)?;
        self.suspend_abandoned(0);
        self.discard_undos(0);
        self.branch_mut().wait = Wait::Ending(Box::new(exit));
        Ok(End::Waiting)
    }

    fn end_now(&mut self, mut end: End) -> End {
        for branch in 0..self.next.branches.len() {
            self.report_abandoned(branch);
        }
        if let End::Failed(error) = &mut end
            && error.code == CANCELLED
            && self
                .unresolved()
                .any(|entry| entry.kind != UnresolvedKind::OpenCall)
        {
            error.message.push_str(INCOMPLETE);
        }
        end
    }
}
