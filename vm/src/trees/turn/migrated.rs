//! Completes a migration: initialises new blocks, converts states, and adapts waits to the new program.
//!
//! Running timers and pending calls continue. A timeout that the new program adds to a wait starts now.

use super::Run;
use crate::commands::instruction::{
    BlockIndex, BlockKind, Instruction, Operand, OperandIndex, Timeout,
};
use crate::functions::compute;
use crate::protocol::{Effect, Intent};
use crate::trees::{CallRequest, Slot, Wait};
use js::codes;
use js::data::Data;
use js::error::ScriptError;
use js::machine::freeze::Purpose;
use js::stored::messages::Corruption;

/// An open block whose value must be initialised or converted to complete a migration.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingBlock {
    pub(crate) branch: usize,
    /// The position of its value on the branch's stack.
    pub(crate) at: usize,
    pub(crate) block: BlockIndex,
    /// The version of its current value, or `None` if the block is new.
    pub(crate) version: Option<u32>,
}

impl Run<'_> {
    /// Computes the values of new and converted blocks, outermost first, and updates the waits of all branches.
    pub(crate) fn complete_migration(
        &mut self,
        blocks: &[PendingBlock],
    ) -> Result<(), ScriptError> {
        let mut branches = self.next.branches.iter();
        if branches.any(|branch| {
            matches!(branch.wait, Wait::AbandonedBranches(_)) || !branch.cancelled.is_empty()
        }) {
            let message = "cannot migrate a run while its abandoned branches or cancelled children are running their \
                        undos";
            return Err(ScriptError::new(codes::CORRUPT_WORKER, message));
        }
        self.publish_addresses()?;
        for one in blocks {
            self.switch(one.branch)?;
            match one.version {
                Some(version) => self.convert(one, version)?,
                None => self.initialise_block(one)?,
            }
        }
        for branch in 0..self.next.branches.len() {
            self.switch(branch)?;
            self.track_attempts();
            self.adapt_wait()?;
        }
        Ok(())
    }

    /// Converts a state to this program's version with its `migrate` function.
    fn convert(&mut self, state: &PendingBlock, version: u32) -> Result<(), ScriptError> {
        let (_, Some(migrate)) = self.definition.code.state_version(state.block) else {
            return Ok(());
        };
        let old = match self.branch().stack.get(state.at) {
            Some(Slot::State(value)) => value.clone(),
            _ => return Err(self.corrupt(Corruption::StateWithoutValue)),
        };
        let function = self.definition.code.operands.get(migrate.0 as usize);
        let Some(Operand::Value(function)) = function else {
            return Err(self.corrupt(Corruption::MigrateNotAFunction));
        };
        // No time or randomness is available, so a dry run gives the same result.
        let limits = self.functions.limits();
        let arguments = [old, Data::Number(f64::from(version))];
        let value = compute(
            self.program,
            self.definition,
            function,
            &arguments,
            Purpose::State,
            limits,
            self.semantics,
        )?;
        // A function that lacks `return` would erase the state.
        if value == Data::Undefined && arguments[0] != Data::Undefined {
            let message = "`migrate` returned `undefined`; it must return the new state";
            return Err(ScriptError::new(codes::NOT_A_MESSAGE, message));
        }
        self.set_state(state, value);
        Ok(())
    }

    fn set_state(&mut self, state: &PendingBlock, value: Data) {
        if let Some(slot) = self.branch_mut().stack.get_mut(state.at) {
            *slot = Slot::State(value);
        }
    }

    fn initialise_block(&mut self, pending: &PendingBlock) -> Result<(), ScriptError> {
        let definition = self.block(pending.block)?;
        let BlockKind::State { .. } = definition.kind else {
            return Ok(());
        };
        let opener = self
            .definition
            .code
            .instructions
            .get(definition.start as usize - 1);
        let Some(Instruction::BlockEnterState { initial, .. }) = opener else {
            return Err(self.corrupt(Corruption::MissingInitialiser));
        };
        let function = self.function(*initial, "the initialiser of `withState`")?;
        let value = self.call(&function, &[])?;
        let value = self.freeze(&value, Purpose::State)?;
        self.set_state(pending, value);
        Ok(())
    }

    /// Registers the open `attempt` blocks that have `retry` in the new program, so that retries reuse their keys.
    fn track_attempts(&mut self) {
        if self.input.is_none() {
            return;
        }
        let frames = self.branch().frames.iter();
        let repeats = frames.filter(|block| self.may_repeat(**block));
        let attempts: Vec<BlockIndex> = repeats.copied().collect();
        self.branch_mut().requests.set_attempts(&attempts);
    }

    fn is_limiter(&self, target: OperandIndex) -> bool {
        let target = self.definition.code.operands.get(target.0 as usize);
        matches!(target, Some(Operand::Limiter))
    }

    /// Sends the worker's new `limit` option to the concurrency limiter from which the run is awaiting a slot.
    fn notify_limiter(
        &mut self,
        target: OperandIndex,
        message: OperandIndex,
    ) -> Result<(), ScriptError> {
        let target = self.evaluate(target)?;
        let to = self.target(&target, "call")?;
        let message = self.evaluate(message)?;
        let message = self.normalise(&message)?;
        let intent = Intent::Send;
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        Ok(())
    }

    /// Adapts the wait of the current branch to this program.
    fn adapt_wait(&mut self) -> Result<(), ScriptError> {
        let definition = self.definition;
        let at = self.branch().instruction as usize;
        match definition.code.instructions.get(at) {
            Some(Instruction::BlockEnterAwait { timeout, .. }) => self.adapt_timeout(*timeout),
            Some(Instruction::ActorCall {
                target,
                message,
                timeout,
                retry,
                ..
            }) => {
                self.adapt_timeout(*timeout)?;
                if self.is_limiter(*target) {
                    return self.notify_limiter(*target, *message);
                }
                let is_kept = match &self.branch().wait {
                    Wait::Reply { call, .. } => call.request.is_some(),
                    _ => return Ok(()),
                };
                let request = match (retry.is_some(), is_kept) {
                    (true, false) => {
                        let target = self.evaluate(*target)?;
                        let to = self.target(&target, "call")?;
                        let message = self.evaluate(*message)?;
                        let message = self.normalise(&message)?;
                        Some(Box::new(CallRequest { to, message }))
                    }
                    (false, true) => None,
                    _ => return Ok(()),
                };
                if let Wait::Reply { call, .. } = &mut self.branch_mut().wait {
                    call.request = request;
                }
                Ok(())
            }
            Some(Instruction::BlockEnterResult {
                timeout, otherwise, ..
            }) => {
                let otherwise = *otherwise;
                self.adapt_timeout(timeout.map(|milliseconds| Timeout {
                    milliseconds,
                    otherwise,
                }))
            }
            // The source may have changed, so subscribe again.
            Some(Instruction::BlockEnterValue {
                source, timeout, ..
            }) => {
                let Wait::Value { watch, timer } = self.branch().wait else {
                    return Ok(());
                };
                self.effects.push(Effect::Unsubscribe { watch });
                self.watch(*source, None)?;
                if let Wait::Value { timer: set, .. } = &mut self.branch_mut().wait {
                    *set = timer;
                }
                self.adapt_timeout(*timeout)
            }
            _ => Ok(()),
        }
    }

    /// Sets or cancels the timer if the wait has gained or lost a timeout. An existing timer keeps its deadline.
    fn adapt_timeout(&mut self, timeout: Option<Timeout>) -> Result<(), ScriptError> {
        let set = self.branch().wait.timer();
        let timer = match (timeout, set) {
            (Some(_), None) => self
                .timeout_ms(timeout)?
                .map(|timeout_ms| self.set_timer(timeout_ms)),
            (None, Some(timer)) => {
                self.effects.push(Effect::CancelTimer { timer });
                None
            }
            _ => return Ok(()),
        };
        match &mut self.branch_mut().wait {
            Wait::Message { timer: set }
            | Wait::Reply { timer: set, .. }
            | Wait::Value { timer: set, .. } => *set = timer,
            _ => {}
        }
        Ok(())
    }
}
