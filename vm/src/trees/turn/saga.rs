//! `saga` and `compensate`.
//!
//! A completed step records its undo (its compensation) in the enclosing saga, with the values of the blocks entered
//! since the saga started. When a failure leaves the saga, the undos run in reverse order with those values, and then
//! the failure propagates. A failed undo is reported, and the next one runs. A successful saga discards its undos.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, BlockKind};
use crate::protocol::{End, Note, StepKey, Unresolved, UnresolvedKind};
use crate::trees::{Slot, Undo};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    pub(super) fn enter_saga(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        self.enter(block, Some(Slot::Saga { failure: None }))
    }

    /// Records the undo of the step that has just completed, and skips the undo's commands.
    pub(super) fn record_undo(&mut self, undo: BlockIndex) -> Result<Flow, ScriptError> {
        let definition = self.block(undo)?;
        let BlockKind::Undo { saga } = definition.kind else {
            return Err(self.corrupt(Corruption::InvalidUndoRecord));
        };
        let (owner, _) = self
            .owner_of(saga)
            .ok_or_else(|| self.corrupt(Corruption::SagaNotOpen))?;
        let mut frames = Vec::new();
        for block in self.open_blocks() {
            if block == saga {
                break;
            }
            frames.push(block);
        }
        frames.reverse();
        let first = self.block(saga)?.base as usize + 1;
        let mut stack = Vec::new();
        for slot in first..definition.base as usize {
            stack.extend(self.slot(slot)?.map(Slot::for_undo));
        }
        let mut recorded = Undo {
            saga,
            block: undo,
            frames,
            stack,
            total_bytes: 0,
            key: None,
        };
        if self.tracks_sagas() {
            self.needs_saga_tracking = true;
            self.resolve_step();
            recorded.key = self.key_of_step();
            let code = &self.definition.code;
            let frames = recorded.frames.iter();
            let handles: Vec<_> = frames
                .filter_map(|block| code.blocks.get(block.0 as usize)?.kind.handle())
                .collect();
            recorded.share(
                &mut self.next.branches.to_mut()[owner].undos,
                |position, has_changed| {
                    has_changed
                        && handles
                            .get(position)
                            .is_some_and(|state| !code.reads(undo, *state))
                },
            );
        }
        if !self.is_recorded(owner, &recorded) {
            self.check_stored_bytes(Undo::own_bytes(&recorded.frames, &recorded.stack))?;
            recorded.push_to(&mut self.next.branches.to_mut()[owner].undos);
        }
        self.branch_mut().instruction = definition.exit;
        Ok(Flow::Next)
    }

    /// Returns the idempotency key of the last request of the saga step that has just completed. Returns `None` if the
    /// step also has effects without such a key.
    fn key_of_step(&self) -> Option<StepKey> {
        let (at, key) = self.last_request?;
        let code = &self.definition.code;
        let step = code.compensated_step(self.program.sources(), self.branch().instruction);
        let mut effects = code
            .range(step.clone())
            .filter(|(_, instruction)| instruction.has_effect());
        let has_keys =
            effects.all(|(_, effect)| self.program.may_call_service(self.definition, effect));
        (has_keys && step.contains(&at)).then_some(key)
    }

    /// Returns whether a retry has repeated a step that already has its undo. The step took effect once, so it is
    /// undone once.
    fn is_recorded(&self, owner: usize, undo: &Undo) -> bool {
        let mut undos = self.next.branches[owner].undos.iter();
        undo.key.is_some()
            && self
                .chain()
                .into_iter()
                .any(|at| self.next.branches[at].requests.repeats())
            && undos.any(|known| (known.block, known.key) == (undo.block, undo.key))
    }

    pub(super) fn has_undos(&self, saga: BlockIndex) -> bool {
        let owner = self.owner_of(saga);
        owner.is_some_and(|(owner, _)| {
            let last = self.next.branches[owner].undos.last();
            last.is_some_and(|undo| undo.saga == saga)
        })
    }

    /// Starts the undos of a saga that a failure is leaving.
    pub(super) fn compensate(
        &mut self,
        saga: BlockIndex,
        error: ScriptError,
    ) -> Result<Option<End>, ScriptError> {
        self.renew_keys(saga)?;
        let failure = Some(Box::new(error));
        self.repeat_with(saga, Slot::Saga { failure })?;
        self.next_undo(saga)
    }

    /// Ends an undo and continues with the next.
    pub(super) fn end_undo(&mut self, undo: BlockIndex) -> Result<Flow, ScriptError> {
        let BlockKind::Undo { saga } = self.block(undo)?.kind else {
            return Err(self.corrupt(Corruption::InvalidUndoEnd));
        };
        Ok(self.next_undo(saga)?.map_or(Flow::Next, Flow::Stop))
    }

    /// Reports a failed undo and skips to its end.
    pub(super) fn drop_undo(
        &mut self,
        undo: BlockIndex,
        error: &ScriptError,
    ) -> Result<(), ScriptError> {
        let line = format!("an undo failed: {}: {}", error.code, error.message);
        self.notes.push(Note::Console(line));
        let at = self.position(self.block(undo)?.start - 1).line();
        let detail = format!("[{}] {}", error.code, error.message);
        self.report(Some(Unresolved::new(
            UnresolvedKind::UndoFailed,
            at,
            detail,
        )));
        self.repeat(undo)?;
        self.branch_mut().instruction = self.block(undo)?.end - 1;
        Ok(())
    }

    /// Runs the last remaining undo of a saga. If there is none, propagates the failure.
    fn next_undo(&mut self, saga: BlockIndex) -> Result<Option<End>, ScriptError> {
        let (owner, depth) = self
            .owner_of(saga)
            .ok_or_else(|| self.corrupt(Corruption::SagaNotOpen))?;
        let position = self.block(saga)?.base as usize;
        let kept = position - self.offset_of(owner)? + 1;
        if !self.has_undos(saga) {
            let failure = match self.slot_mut(position)? {
                Some(Slot::Saga { failure }) => failure.take(),
                _ => None,
            };
            let failure = failure.ok_or_else(|| self.corrupt(Corruption::SagaNotFailed))?;
            return self.raise_outside(Some(saga), *failure);
        }
        let not_open = || ScriptError::corrupt(Corruption::SagaNotOpen, self.semantics);
        let branch = &mut self.next.branches.to_mut()[owner];
        let undo = branch.undos.pop().ok_or_else(not_open)?;
        let values = undo.values(&branch.undos).ok_or_else(not_open)?;
        branch.frames.truncate(depth + 1);
        branch.frames.extend(undo.frames);
        branch.frames.push(undo.block);
        branch.stack.truncate(kept);
        branch.stack.extend(values);
        self.make_current(owner)?;
        self.branch_mut().instruction = self.block(undo.block)?.start;
        Ok(None)
    }
}
