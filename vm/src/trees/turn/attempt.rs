//! `attempt`, and the propagation of failures.
//!
//! A failure unwinds to the nearest attempt that can handle it, with a retry after a backoff or with `otherwise`. Sent
//! messages and changes to outer state are not reverted. Limit errors cannot be caught. Without a handler, a script
//! error reverts the turn and `fail` ends the run.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, BlockKind, OperandIndex};
use crate::commands::options::RestartPolicy;
use crate::protocol::{End, Note, PendingExit};
use crate::trees::{Slot, Wait};
use js::codes;
use js::codes::CANCELLED;
use js::data::Data;
use js::error::ScriptError;
use js::machine::is_truthy;
use js::stored::messages::Corruption;

#[derive(Clone, Copy)]
enum Handling {
    Retry,
    /// Run this `otherwise` block.
    Otherwise(BlockIndex),
    /// Run the saga's undos, then propagate the failure.
    Undo,
    /// An undo failed: continue with the next one.
    DropUndo,
    /// Abandon the sibling branches and run their undos, then propagate the failure.
    Abandon,
}

impl Run<'_> {
    pub(super) fn enter_attempt(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        let entered = self.enter(block, Some(Slot::Attempt { failures: 0 }))?;
        self.begin_retries(block);
        Ok(entered)
    }

    /// Starts running the body of an `attempt`: immediately the first time, and after a backoff on a retry.
    pub(super) fn begin_attempt(&mut self, block: BlockIndex) -> Result<Flow, ScriptError> {
        let failures = self.failures_in(block)?;
        match &self.block(block)?.kind {
            BlockKind::Attempt {
                retry: Some(retry), ..
            } if failures > 0 => {
                let timer = self.set_timer(retry.backoff.delay_ms(failures));
                Ok(self.wait(Wait::Time { timer }))
            }
            _ => self.advance(),
        }
    }

    /// Unwinds to the nearest attempt or saga that handles `error`. Without a handler, the run fails if `chosen` is set
    /// (as for `fail` or a timeout); otherwise the turn is reverted.
    pub(super) fn raise(
        &mut self,
        error: ScriptError,
        chosen: bool,
    ) -> Result<Option<End>, ScriptError> {
        if !can_be_caught(&error) {
            return Err(error);
        }
        let handling = self.handling(None, &error)?;
        self.report_failure(handling.map(|(block, _)| block))?;
        match handling {
            Some((block, handling)) => self.apply(block, handling, error),
            None if chosen => Ok(Some(End::Failed(error))),
            None => Err(error),
        }
    }

    /// Cancels the run under semantics versions 1 and 2, which unwind only the innermost branch that has undos and drop
    /// the other branches. Has no effect while undos are running.
    pub(super) fn cancel_innermost(&mut self) -> Result<Option<End>, ScriptError> {
        let branches = self.next.branches.iter();
        let mut slots = branches.flat_map(|branch| &branch.stack);
        if slots.any(|slot| matches!(slot, Slot::Saga { failure: Some(_) })) {
            self.notes.push(Note::Ignored);
            return Ok(None);
        }
        let at = self.innermost_with_undos();
        self.switch(at)?;
        self.consume_input();
        self.raise(ScriptError::cancelled(), true)
    }

    /// Finds the last branch that has undos, and returns its last descendant or itself. Defaults to the last branch.
    fn innermost_with_undos(&self) -> usize {
        let branches = &self.next.branches;
        let last = branches.len() - 1;
        let Some(undoes) = branches.iter().rposition(|branch| !branch.undos.is_empty()) else {
            return last;
        };
        let is_inside = |mut at: usize| loop {
            match branches[at].parent {
                _ if at == undoes => return true,
                Some(parent) => at = parent as usize,
                None => return false,
            }
        };
        (undoes..=last)
            .rev()
            .find(|at| is_inside(*at))
            .unwrap_or(undoes)
    }

    /// Propagates a failure beyond a block whose undos have run. The effects of the undos are kept.
    pub(super) fn raise_outside(
        &mut self,
        block: Option<BlockIndex>,
        error: ScriptError,
    ) -> Result<Option<End>, ScriptError> {
        match self.handling(block, &error)? {
            Some((block, handling)) => self.apply(block, handling, error),
            None => self.fail_unhandled(error),
        }
    }

    fn apply(
        &mut self,
        block: BlockIndex,
        handling: Handling,
        error: ScriptError,
    ) -> Result<Option<End>, ScriptError> {
        self.end_wait();
        match handling {
            Handling::Retry => {
                let failures = self.failures_in(block)? + 1;
                self.repeat_with(block, Slot::Attempt { failures })?;
                self.rewind_keys(block);
            }
            Handling::Otherwise(otherwise) => {
                self.leave(block)?;
                self.enter(otherwise, Some(Slot::Failure(error.to_value())))?;
            }
            Handling::Undo => return self.compensate(block, error),
            Handling::DropUndo => self.drop_undo(block, &error)?,
            Handling::Abandon => {
                let owner = self.abandons_undos_in(block);
                let owner = owner.ok_or_else(|| self.corrupt(Corruption::MissingBranch))?;
                return self.abandon(owner, PendingExit::Failure(Some(block), error));
            }
        }
        Ok(None)
    }

    /// Returns the innermost block that handles a failure, and how. Only blocks that enclose `outside` are considered.
    fn handling(
        &mut self,
        outside: Option<BlockIndex>,
        error: &ScriptError,
    ) -> Result<Option<(BlockIndex, Handling)>, ScriptError> {
        let mut open = self.blocks_that_catch().into_iter();
        if let Some(outside) = outside {
            open.find(|block| *block == outside);
        }
        let mut abandons = None;
        for block in open {
            if abandons.is_none() && self.abandons_undos_in(block).is_some() {
                abandons = Some((block, Handling::Abandon));
            }
            if let Some(handling) = self.handling_in(block, error)? {
                return Ok(abandons.or(Some((block, handling))));
            }
        }
        // A run that restarts after the failure resumes at its last wait, so its branches are not abandoned.
        let restarts = self.definition.options.restart.policy == RestartPolicy::OnFailure;
        Ok(abandons.filter(|_| !restarts))
    }

    /// Returns whether an attempt, a saga or an undo encloses the current command.
    pub(super) fn is_inside_handler(&self) -> bool {
        let catches = |block: &BlockIndex| {
            matches!(
                self.block(*block).map(|block| &block.kind),
                Ok(BlockKind::Attempt { .. } | BlockKind::Saga { .. } | BlockKind::Undo { .. })
            )
        };
        self.blocks_that_catch().iter().any(catches)
    }

    fn handling_in(
        &mut self,
        block: BlockIndex,
        error: &ScriptError,
    ) -> Result<Option<Handling>, ScriptError> {
        Ok(match &self.block(block)?.kind {
            BlockKind::Attempt { .. } if error.code == CANCELLED => None,
            BlockKind::Attempt {
                retry, otherwise, ..
            } => {
                let failures = self.failures_in(block)?;
                let retries = retry.is_some_and(|retry| failures + 1 < retry.attempts);
                let retries = retries && !self.is_final_in(block, error)?;
                match otherwise {
                    _ if retries => Some(Handling::Retry),
                    otherwise => otherwise.map(Handling::Otherwise),
                }
            }
            BlockKind::Saga { .. } if self.has_undos(block) => Some(Handling::Undo),
            BlockKind::Undo { .. } => Some(Handling::DropUndo),
            _ => None,
        })
    }

    /// Returns whether an error rules out a retry of an attempt.
    fn is_final_in(
        &mut self,
        attempt: BlockIndex,
        error: &ScriptError,
    ) -> Result<bool, ScriptError> {
        let enters = self.block(attempt)?.start - 1;
        match self.definition.code.retry_unless(enters) {
            Some(unless) => self.is_final(unless, &error.to_value()),
            // Under semantics version 1, marking an error as not retryable has no effect.
            None => Ok(self.input.is_some() && is_marked_final(error)),
        }
    }

    /// Evaluates an `unless` predicate on an error.
    pub(super) fn is_final(
        &mut self,
        unless: OperandIndex,
        error: &Data,
    ) -> Result<bool, ScriptError> {
        let function = self.function(unless, "`unless`")?;
        let error = self.functions.value(error.clone());
        Ok(is_truthy(&self.call(&function, &[error])?))
    }

    fn failures_in(&self, attempt: BlockIndex) -> Result<u32, ScriptError> {
        match self.slot(self.block(attempt)?.base as usize)? {
            Some(Slot::Attempt { failures }) => Ok(*failures),
            _ => Err(self.corrupt(Corruption::AttemptNotOpen)),
        }
    }
}

/// Returns whether an error is marked as not retryable with `passing: false`.
fn is_marked_final(error: &ScriptError) -> bool {
    let value = error.value.as_ref();
    value.and_then(|value| value.property("passing")) == Some(&Data::Boolean(false))
}

/// Returns false for limit errors, which apply to the whole turn, for corrupt state, and for a changed retry, which
/// `otherwise` would take for a refusal.
fn can_be_caught(error: &ScriptError) -> bool {
    let is_limit = error.code.starts_with("E04");
    !is_limit && ![codes::CORRUPT_WORKER.code, codes::CHANGED_RETRY.code].contains(&&*error.code)
}
