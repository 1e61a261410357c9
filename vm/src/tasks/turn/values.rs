//! Chooses how a value is copied for its receiver: like JSON, or with [tags](js::data::tagged) that keep it intact.
//!
//! If the receiver is a worker of this program, a value that it cannot get throws here. Otherwise the receiver's shard
//! refuses the message.

use super::Scheduler;
use crate::protocol::{OUTBOX_PREFIX, Target};
use crate::tasks::table::Caller;
use js::codes;
use js::data::tagged::Tag;
use js::data::value::Value;
use js::data::{Address, Data};
use js::error::{ScriptError, Trap};
use js::machine::freeze::Purpose;

impl<'p> Scheduler<'_, 'p> {
    /// Copies the message of a `call` or `send`.
    pub(super) fn message_for(&mut self, to: &Target, value: &Value<'p>) -> Result<Data, Trap> {
        match to {
            Target::Address(to) if to.name == "Http" && value.as_node().is_some() => {
                self.http_request(value)
            }
            Target::Address(to) if !value.is_undefined() => {
                let message = self.copy_for(Some(&to.name), value)?;
                let is_service =
                    to.key.is_none() && self.setting.program.worker(&to.name).is_none();
                self.refuse_loss(is_service, message)
            }
            _ => self.normalise(value),
        }
    }

    /// Copies a request to `Http`. One accent doubles the size of a string, but not that of the body that is sent.
    fn http_request(&mut self, value: &Value<'p>) -> Result<Data, Trap> {
        let message = self.freeze_for(Some("Http"), value)?;
        let message = self.refuse_loss(true, message)?;
        let bytes = message.shape().byte_count;
        let bytes_max = self.machine.limits.message_bytes;
        if u64::from(bytes) > bytes_max && self.machine.semantics.measures_requests_in_utf8() {
            let sent_bytes = message.encode_compact().len();
            if sent_bytes as u64 <= bytes_max {
                return self.machine.charge(sent_bytes).map(|()| message);
            }
        }
        self.charge_message(message)
    }

    /// Copies the result of a handler.
    pub(super) fn reply_for(
        &mut self,
        caller: Option<&Caller>,
        value: &Value<'p>,
    ) -> Result<Data, Trap> {
        let to = match caller {
            Some(Caller::Worker(_, to)) => Some(to),
            _ => None,
        };
        self.result_for(to, value, Data::Null)
    }

    /// Copies a result. `nothing` stands for `undefined` if the receiver gets JSON.
    pub(super) fn result_for(
        &mut self,
        to: Option<&Address>,
        value: &Value<'p>,
        nothing: Data,
    ) -> Result<Data, Trap> {
        let name = to.map(|to| to.name.as_str());
        if value.is_undefined() && !name.is_some_and(|name| self.may_preserve(name)) {
            return Ok(nothing);
        }
        self.copy_for(name, value)
    }

    /// Copies a value for the worker or service `name`, or for a client.
    pub(super) fn copy_for(&mut self, name: Option<&str>, value: &Value<'p>) -> Result<Data, Trap> {
        let message = self.freeze_for(name, value)?;
        self.charge_message(message)
    }

    fn freeze_for(&mut self, name: Option<&str>, value: &Value<'p>) -> Result<Data, Trap> {
        let Some(name) = name.filter(|name| self.may_preserve(name)) else {
            return self.machine.freeze(value, Purpose::Message);
        };
        let message = self.machine.freeze_tagged(value)?;
        let receiver = self.setting.program.worker(name);
        if let Some(refusal) = receiver.and_then(|worker| message.refusal(worker.is_async())) {
            return Err(self
                .machine
                .coded_error(codes::NOT_A_MESSAGE, refusal.to_string()));
        }
        self.refuse_loss(receiver.is_some_and(|worker| !worker.is_async()), message)
    }

    fn refuse_loss(&mut self, gets_json: bool, message: Data) -> Result<Data, Trap> {
        let is_checked = gets_json && self.machine.state.is_strict;
        match is_checked.then(|| message.loss()).flatten() {
            Some(loss) => Err(self
                .machine
                .coded_error(codes::NOT_A_MESSAGE, loss.to_string())),
            None => Ok(message),
        }
    }

    fn may_preserve(&self, name: &str) -> bool {
        self.setting.program.rules().preserves_values() && !name.starts_with(OUTBOX_PREFIX)
    }

    /// Adds the thrown value to the failure of a child.
    pub(super) fn failure_for_parent(
        &mut self,
        mut error: ScriptError,
        thrown: &Value<'p>,
    ) -> Result<ScriptError, Trap> {
        if let Some(plain) = error.value.take_if(|_| self.setting.core.outbox.is_some()) {
            error.value = Some(self.with_thrown(plain, thrown)?);
        }
        Ok(error)
    }

    /// Adds the thrown value to the `plain` value of a failure, if that lacks a part of it.
    pub(super) fn with_thrown(&mut self, plain: Data, thrown: &Value<'p>) -> Result<Data, Trap> {
        if !self.setting.program.rules().preserves_values() {
            return Ok(plain);
        }
        let copy = self.machine.freeze_tagged(thrown);
        let intact = match self.machine.caught(copy)? {
            Ok(copy) => match copy.as_tagged() {
                Some((Tag::Error, [Data::Object(fields), Data::Object(hidden)])) => {
                    if hidden.properties().is_empty()
                        && !fields
                            .properties()
                            .iter()
                            .any(|(_, value)| value.has_tags())
                    {
                        return Ok(plain);
                    }
                    let all = fields.properties().iter().chain(hidden.properties().iter());
                    Data::object(
                        all.map(|(name, value)| (name.clone(), value.clone()))
                            .collect(),
                    )
                }
                Some((Tag::Instance, _)) => return Ok(plain),
                _ if copy.has_tags() => Ok(copy),
                _ => return Ok(plain),
            },
            // The failure itself must arrive, so it reports what it has lost.
            Err(refusal) => {
                let mut fields = match &plain {
                    Data::Object(object) => object.properties().clone(),
                    Data::Error(error) => error.properties().clone(),
                    _ => return Ok(plain),
                };
                fields.insert(
                    "omitted".into(),
                    Data::text(self.machine.uncaught(&refusal).message),
                );
                Data::object(fields)
            }
        };
        let both = intact.and_then(|intact| Tag::Thrown.with(vec![plain, intact]));
        self.charge_message(both.map_err(|_| self.machine.too_deep())?)
    }
}

/// Returns the value of a failure as it was thrown.
pub(super) fn as_thrown(value: &Data) -> &Data {
    match value.as_tagged() {
        Some((Tag::Thrown, [_, thrown])) => thrown,
        _ => value,
    }
}
