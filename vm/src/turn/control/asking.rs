//! Messages that may be for services: their keys and terms, refusals, calls that are withdrawn.
//!
//! Before it: `send`, `call`, and what repeats or undoes them. After it: the message's intent, by which a service knows
//! a step again. Guarantees: `retry`, `attempt` and a restart repeat a step with its key; what a saga has undone gets
//! another key when it is done again. Leaves to others: what is kept for that (`asked`), services that remember keys.

use super::{End, Run};
use crate::codes;
use crate::commands::instruction::{BlockIndex, BlockKind, OperandIndex, Retry, Timeout};
use crate::data::{Data, ErrorData};
use crate::error::ScriptError;
use crate::turn::Effect;
use crate::worker::{CallId, Intent, Slot, StepKey, Target, Terms};
use crate::worker::{OpenCall, number_of, own_key};

/// Rests that are counted for the time that a call waits in all.
const RESTS_MAX: u32 = 1_000;

/// Steps that a branch keeps from one round of a loop to the next where nothing repeats them: a loop by the clock
/// takes no message, and its worker must not grow with its age.
const STEPS_OF_ROUNDS: usize = 16;

/// The fields that make a request of `Http` what it is: its headers may hold a time, its `tag` anything.
pub(crate) const HTTP_FIELDS: [&str; 4] = ["method", "url", "body", "base64"];

impl Run<'_> {
    /// The key that the script gives the step of a message.
    pub(super) fn own_key(
        &mut self,
        message: OperandIndex,
    ) -> Result<Option<StepKey>, ScriptError> {
        let definition = self.definition;
        let Some(key) = definition.code.message_parts(message).key else {
            return Ok(None);
        };
        let value = self.evaluate(key)?;
        let key = self.key(&value)?;
        Ok(Some(own_key(&self.identity.address, &key)))
    }

    /// The key of a message, where it may be for a service: to a bare name that is no worker of the program. None
    /// where the cluster does not use keys yet.
    pub(super) fn step_key(
        &mut self,
        to: &Target,
        message: &Data,
        own: Option<StepKey>,
    ) -> Option<StepKey> {
        self.input?;
        let Target::Address(to) = to else {
            return None;
        };
        if to.key.is_some() || self.program.worker(&to.name).is_some() {
            return None;
        }
        let key = own.unwrap_or_else(|| {
            let place = self.known_place();
            let worker = &self.identity.address;
            let request = request_of(&to.name, message);
            let key = self.branch_mut().asked.key(worker, place, &request);
            self.renewed(key, place)
        });
        self.last_request = Some((self.branch().instruction, key));
        Some(key)
    }

    /// How a call wants to be asked for, where it may be for a service.
    pub(super) fn terms(
        &mut self,
        to: &Target,
        message: &Data,
        own: Option<StepKey>,
        (rest_ms, retry): (Option<u64>, Option<Retry>),
    ) -> Option<Terms> {
        let key = self.step_key(to, message, own)?;
        let rests = retry.map_or(0, |retry| {
            let rests = (1..retry.attempts.min(RESTS_MAX)).map(|rest| retry.backoff.rest_ms(rest));
            rests.fold(0, u64::saturating_add)
        });
        let attempts = retry.map(|retry| retry.attempts);
        let waits_ms = rest_ms.map(|rest_ms| {
            let all = rest_ms.saturating_mul(u64::from(attempts.unwrap_or(1)));
            all.saturating_add(rests)
        });
        Some(Terms {
            key,
            attempt: 1,
            // Whoever gives a key does so for a step that an earlier run may have asked for.
            may_repeat: own.is_some() || self.branch().asked.repeats(),
            attempts,
            backoff: retry.map(|retry| retry.backoff),
            until_ms: waits_ms.map(|waits_ms| self.now_ms.saturating_add(waits_ms)),
        })
    }

    /// A service has refused for good what a call asked: the call fails, unless it says what is done then.
    pub(super) fn call_refused(
        &mut self,
        refusal: &ErrorData,
        timeout: Option<&Timeout>,
    ) -> Result<Option<End>, ScriptError> {
        let message = match refusal.properties().get(&"message".into()) {
            Some(Data::Text(text)) => text.to_string_lossy(),
            _ => "the service refused".to_owned(),
        };
        let value = Data::object(refusal.properties().clone()).unwrap_or_default();
        if let Some(otherwise) = timeout.and_then(|timeout| timeout.otherwise) {
            return self.enter_otherwise(otherwise, value);
        }
        let mut error = ScriptError::new(codes::SERVICE_REFUSED, message);
        error.value = Some(value);
        let error = self.at_command(error);
        self.raise(error, true)
    }

    /// Opens what is done in place of a continuation, with the reason where it reads it.
    pub(super) fn enter_otherwise(
        &mut self,
        otherwise: BlockIndex,
        reason: Data,
    ) -> Result<Option<End>, ScriptError> {
        let reads = self.block(otherwise)?.kind.handle().is_some();
        self.enter(otherwise, reads.then_some(Slot::Failure(reason)))?;
        Ok(None)
    }

    /// The current branch waits for the reply of a service.
    pub(super) fn opens_call(&mut self, number: u64, to: &Target, terms: Terms) {
        if let Target::Address(service) = to {
            let service = service.clone();
            self.branch_mut().asked.begin_call(OpenCall {
                number,
                service,
                terms,
            });
        }
    }

    /// The reply has come.
    pub(super) fn closes_call(&mut self) {
        if let Some(call) = self.branch().asked.call() {
            self.last_request = Some((self.branch().instruction, call.terms.key));
            self.branch_mut().asked.end_call();
        }
    }

    /// A branch does not wait for its reply any more: its service is told.
    pub(super) fn withdraw(&mut self, branch: usize) {
        if self.next.branches[branch].asked.call().is_none() {
            return;
        }
        if let Some(call) = self.next.branches.to_mut()[branch].asked.end_call() {
            let id = CallId {
                run: self.identity.run,
                number: call.number,
            };
            self.effects.push(Effect::Send {
                to: Target::Address(call.service),
                message: Data::Null,
                intent: Intent::Withdraw(id),
            });
        }
    }

    /// An attempt has begun. What comes in it has to be known again where it may be tried again.
    pub(super) fn begins_tries(&mut self, attempt: BlockIndex) {
        if self.input.is_some() && self.may_repeat(attempt) {
            self.branch_mut().asked.begin_tries(attempt);
        }
    }

    /// Whether a block is tried again after a failure.
    pub(super) fn may_repeat(&self, block: BlockIndex) -> bool {
        let kind = self.block(block).map(|block| &block.kind);
        matches!(kind, Ok(BlockKind::Attempt { retry: Some(_), .. }))
    }

    /// The number under which services know the place of the current branch.
    pub(super) fn known_place(&self) -> u32 {
        number_of(self.places, self.branch().instruction)
    }

    /// Another try of an attempt begins: its steps have the keys that they had.
    pub(super) fn tries_again(&mut self, attempt: BlockIndex) {
        if self.input.is_some() {
            self.branch_mut().asked.try_again(attempt);
        }
    }

    /// The current branch takes the input of this turn.
    pub(super) fn takes_input(&mut self) {
        if let Some(input) = self.input {
            self.branch_mut().asked.took(input);
        }
    }

    /// A loop begins its next round. Where no attempt is open, nothing repeats the rounds before.
    pub(super) fn begins_round(&mut self) {
        if self.branch().asked.step_count() <= STEPS_OF_ROUNDS {
            return;
        }
        let mut branches = self.next.branches.iter();
        if !branches.any(|branch| branch.asked.may_repeat()) {
            self.branch_mut().asked.begin_anew();
        }
    }
}

/// What tells a request from others.
fn request_of(service: &str, message: &Data) -> Vec<u8> {
    if service != "Http" {
        return message.encode();
    }
    let fields = HTTP_FIELDS.iter().filter_map(|name| {
        let value = message.property(name)?;
        Some([name.as_bytes(), &value.encode()].concat())
    });
    fields.collect::<Vec<_>>().concat()
}
