//! `send`, and the conversion of values to targets and messages.
//!
//! Targets are always addresses, because the build stage has replaced workers with their names.

use super::{Flow, Run};
use crate::commands::instruction::OperandIndex;
use crate::protocol::{Effect, Intent, Target, is_outbox_of};
use crate::trees::WriteOutcome;
use js::codes;
use js::data::value::Value;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::limits::Limit;
use js::machine::freeze::Purpose;

impl<'a> Run<'a> {
    pub(super) fn send(
        &mut self,
        target: OperandIndex,
        message: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let target = self.evaluate(target)?;
        let to = self.target(&target, "send")?;
        let value = self.evaluate(message)?;
        let explicit = self.explicit_key(&to, message)?;
        let body = self.normalise(&value)?;
        let message = self.with_own_secrets(&to, body, || self.inputs_of(message))?;
        self.count_send()?;
        let key = self.step_key(&to, &message, explicit);
        if let (Some(key), None) = (key, explicit) {
            self.record_write((&to, &message), key)?;
            self.change_sent(|sent| _ = sent.settle(key, WriteOutcome::Performed));
        }
        // An earlier run may have used the same explicit key.
        let may_repeat = explicit.is_some() || self.branch().requests.repeats();
        let intent = match key {
            Some(key) if may_repeat => Intent::Repeat(key),
            Some(key) => Intent::Step(key),
            None => Intent::Send,
        };
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        self.advance()
    }

    pub(super) fn address(&self, value: &Value<'a>, command: &str) -> Result<Address, ScriptError> {
        if let Value::Frozen(Data::Address(address)) = value {
            return Ok(Address::clone(address));
        }
        let message = format!(
            "`{command}` needs the address of a worker, got {}",
            self.describe(value)
        );
        Err(self.at_command(ScriptError::new(codes::NOT_AN_ADDRESS, message)))
    }

    /// Converts a value to a message target. The own outbox of an instance without a parent becomes `Target::Outbox`.
    pub(super) fn target(&self, value: &Value<'a>, command: &str) -> Result<Target, ScriptError> {
        let address = self.address(value, command)?;
        let is_own = |address| is_outbox_of(address, &self.identity.address);
        let own_outbox = self.next.outbox.is_none() && is_own(&address);
        Ok(if own_outbox {
            Target::Outbox
        } else {
            Target::Address(address)
        })
    }

    /// Counts one message, spawn or kill against the `turn_sends` limit.
    pub(super) fn count_send(&mut self) -> Result<(), ScriptError> {
        self.sends += 1;
        let limits = self.functions.limits();
        if self.sends > limits.turn_sends {
            return Err(self.limit_exceeded(Limit::TurnSends));
        }
        Ok(())
    }

    /// Normalises a value like `JSON.parse(JSON.stringify(value))`, checks its size and charges for it.
    pub(super) fn normalise(&mut self, value: &Value<'a>) -> Result<Data, ScriptError> {
        let message = self.freeze(value, Purpose::Message)?;
        let limits = self.functions.limits();
        if u64::from(message.shape().byte_count) > limits.message_bytes {
            return Err(self.limit_exceeded(Limit::MessageBytes));
        }
        let charged = self.functions.charge_bytes(message.shape().byte_count);
        charged.map_err(|error| self.at_command(error))?;
        Ok(message)
    }
}
