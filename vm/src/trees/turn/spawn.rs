//! `spawn`, `cancel` and `kill`.
//!
//! A child's key is derived from the parent's run id, so its address is known within the turn.

use super::{Flow, Run};
use crate::commands::instruction::{BlockIndex, OperandIndex, WorkerIndex};
use crate::protocol::{CallId, Effect, End, Identity, child_key};
use crate::trees::Slot;
use js::data::value::Value;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Starts a child, and enters the block that holds its address.
    pub(super) fn spawn(
        &mut self,
        block: BlockIndex,
        worker: WorkerIndex,
        config: OperandIndex,
        watch: bool,
    ) -> Result<Flow, ScriptError> {
        let child = self.start_child(worker, config, watch, None)?;
        self.enter(block, Some(Slot::Child(Data::from(child))))
    }

    /// Starts a child and returns its address. If `call` is set, the child's result is the reply to that call.
    pub(super) fn start_child(
        &mut self,
        worker: WorkerIndex,
        config: OperandIndex,
        watch: bool,
        call: Option<u64>,
    ) -> Result<Address, ScriptError> {
        let program = self.program;
        let definition = program
            .definition(worker)
            .ok_or_else(|| self.corrupt(Corruption::WorkerOutOfRange))?;
        let value = self.evaluate(config)?;
        let (config, outbox) = match value {
            Value::Frozen(Data::Address(address)) => (Data::Undefined, Address::clone(address)),
            value if value.is_undefined() => (Data::Undefined, self.identity.address.clone()),
            other => (self.normalise(&other)?, self.identity.address.clone()),
        };
        self.count_send()?;
        let Identity { run, .. } = self.identity;
        let child = Address::keyed(definition.name.clone(), child_key(run, self.next.spawns));
        self.next.spawns += 1;
        let worker = definition.name.clone();
        self.effects.push(Effect::Spawn {
            child: child.clone(),
            worker,
            config,
            outbox: Some(outbox),
            watch,
            call: call.map(|number| CallId { run: *run, number }),
        });
        Ok(child)
    }

    /// Cancels an instance, which undoes its open sagas and ends. Cancelling `self` takes effect in this turn.
    pub(super) fn cancel_other(
        &mut self,
        target: OperandIndex,
        within: Option<OperandIndex>,
    ) -> Result<Flow, ScriptError> {
        let value = self.evaluate(target)?;
        let target = self.address(&value, "cancel")?;
        let within_ms = within.map(|within| self.milliseconds(within, "`within`"));
        let within_ms = within_ms.transpose()?;
        if target == self.identity.address {
            let ended = self.raise(ScriptError::cancelled(), true)?;
            return Ok(ended.map_or(Flow::Next, Flow::Stop));
        }
        self.count_send()?;
        self.effects.push(Effect::Cancel { target, within_ms });
        self.advance()
    }

    /// Kills an instance. Killing `self` ends the turn immediately.
    pub(super) fn kill(&mut self, target: OperandIndex) -> Result<Flow, ScriptError> {
        let value = self.evaluate(target)?;
        let target = self.address(&value, "kill")?;
        if target == self.identity.address {
            return Ok(Flow::Stop(End::KilledSelf));
        }
        self.count_send()?;
        self.effects.push(Effect::Kill { target });
        self.advance()
    }
}
