//! Requests to services: idempotency keys, request options, errors and withdrawal.
//!
//! `retry`, `attempt` and a restart repeat a step under the same key. A step that a saga has undone gets a new key when
//! it runs again.

use super::Run;
use crate::commands::instruction::{BlockIndex, BlockKind, OperandIndex, Retry, Timeout};
use crate::protocol::{
    CallId, Effect, End, Intent, RequestOptions, StepKey, Target, explicit_key, request_of,
};
use crate::trees::{OpenCall, SentRequests, Slot, step_id_of};
use js::codes;
use js::data::{Data, ErrorData};
use js::error::ScriptError;
use js::stored::messages::revised;

/// The maximum number of backoffs that count towards the deadline of a call.
const BACKOFFS_MAX: u32 = 1_000;

/// The maximum number of requests that a branch remembers, for deriving idempotency keys, across loop iterations.
/// Receiving a message resets this state, but a loop driven by timers receives none and would grow it without bound.
const LOOP_STEPS_MAX: usize = 16;

impl Run<'_> {
    /// Returns the idempotency key from a message's `key` option.
    pub(super) fn explicit_key(
        &mut self,
        to: &Target,
        message: OperandIndex,
    ) -> Result<Option<StepKey>, ScriptError> {
        let definition = self.definition;
        let Some(key) = definition.code.message_parts(message).key else {
            return Ok(None);
        };
        if definition.is_strict(self.semantics)
            && let Target::Address(to) = to
            && (to.key.is_some() || self.program.worker(&to.name).is_some())
        {
            let message = format!("only a service honours the option `key`, but {to} is a worker");
            return Err(self.at_command(ScriptError::new(codes::BAD_OPTION, message)));
        }
        let value = self.evaluate(key)?;
        let key = self.key(&value)?;
        Ok(Some(explicit_key(&self.identity.address, &key)))
    }

    /// Returns the idempotency key for a message whose target may be a service, that is, a name without an instance key
    /// that is not a worker of this program. Returns `None` for other targets, and under semantics version 1.
    pub(super) fn step_key(
        &mut self,
        to: &Target,
        message: &Data,
        explicit: Option<StepKey>,
    ) -> Option<StepKey> {
        self.input?;
        let Target::Address(to) = to else {
            return None;
        };
        if to.key.is_some() || self.program.worker(&to.name).is_some() {
            return None;
        }
        let key = explicit.unwrap_or_else(|| {
            let step_id = self.step_id();
            let worker = &self.identity.address;
            let request = request_of(&to.name, message);
            let key = self.branch_mut().requests.key(worker, step_id, &request);
            self.renewed(key, step_id)
        });
        self.last_request = Some((self.branch().instruction, key));
        Some(key)
    }

    /// Returns the request options of a call that may be for a service.
    pub(super) fn request_options(
        &mut self,
        to: &Target,
        message: &Data,
        explicit: Option<StepKey>,
        (timeout_ms, retry): (Option<u64>, Option<Retry>),
    ) -> Option<RequestOptions> {
        let key = self.step_key(to, message, explicit)?;
        // An earlier run may have used the same explicit key.
        let may_repeat = explicit.is_some() || self.branch().requests.repeats();
        Some(RequestOptions::new(
            key,
            may_repeat,
            (timeout_ms, retry),
            self.now_ms,
        ))
    }

    /// Handles a final error from a service: runs `otherwise`, or fails the call.
    pub(super) fn call_failed(
        &mut self,
        failure: &ErrorData,
        timeout: Option<&Timeout>,
    ) -> Result<Option<End>, ScriptError> {
        let message = match failure.properties().get(&"message".into()) {
            Some(Data::Text(text)) => text.to_string_lossy(),
            _ => revised!(
                self.semantics,
                service_failed(),
                "the service rejected the request"
            ),
        };
        let value = Data::object(failure.properties().clone()).unwrap_or_default();
        if let Some(otherwise) = timeout.and_then(|timeout| timeout.otherwise) {
            return self.enter_otherwise(otherwise, value);
        }
        let mut error = ScriptError::new(codes::SERVICE_REFUSED, message);
        error.value = Some(value);
        let error = self.at_command(error);
        self.raise(error, true)
    }

    /// Enters an `otherwise` block, and passes it `reason` if the block takes a parameter.
    pub(super) fn enter_otherwise(
        &mut self,
        otherwise: BlockIndex,
        reason: Data,
    ) -> Result<Option<End>, ScriptError> {
        let reads = self.block(otherwise)?.kind.handle().is_some();
        self.enter(otherwise, reads.then_some(Slot::Failure(reason)))?;
        Ok(None)
    }

    /// Records that the current branch waits for a service's reply.
    pub(super) fn track_call(&mut self, number: u64, to: &Target, request_options: RequestOptions) {
        if let Target::Address(service) = to {
            let service = service.clone();
            self.branch_mut().requests.begin_call(OpenCall {
                number,
                service,
                options: request_options,
            });
        }
    }

    /// Records that the reply has arrived.
    pub(super) fn untrack_call(&mut self) {
        if let Some(call) = self.branch().requests.call() {
            self.last_request = Some((self.branch().instruction, call.options.key));
            self.branch_mut().requests.end_call();
        }
    }

    /// Withdraws a branch's pending request from its service.
    pub(super) fn withdraw(&mut self, branch: usize) {
        if self.next.branches[branch].requests.call().is_none() {
            return;
        }
        if let Some(call) = self.next.branches.to_mut()[branch].requests.end_call() {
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

    /// Saves the state from which idempotency keys derive, so that a retry of this `attempt` can restore it.
    pub(super) fn begin_retries(&mut self, attempt: BlockIndex) {
        if self.input.is_some() && self.may_repeat(attempt) {
            self.branch_mut().requests.begin_attempt(attempt);
        }
    }

    /// Returns whether a block is an attempt with `retry`.
    pub(super) fn may_repeat(&self, block: BlockIndex) -> bool {
        let kind = self.block(block).map(|block| &block.kind);
        matches!(kind, Ok(BlockKind::Attempt { retry: Some(_), .. }))
    }

    /// Returns the id of the current instruction in idempotency keys. Unlike its index, the id survives migrations.
    pub(super) fn step_id(&self) -> u32 {
        step_id_of(self.step_ids, self.branch().instruction)
    }

    /// Restores the state that `begin_retries` saved, so that the retried steps get the same idempotency keys.
    pub(super) fn rewind_keys(&mut self, attempt: BlockIndex) {
        if self.input.is_some() {
            self.branch_mut().requests.rewind(attempt);
        }
    }

    /// Makes the later idempotency keys of the current branch derive from the id of this turn's input.
    pub(super) fn consume_input(&mut self) {
        if let Some(input) = self.input {
            self.branch_mut().requests.start_epoch(input);
            self.change_sent(SentRequests::forget_outstanding);
        }
    }

    /// Bounds the requests remembered for idempotency keys in a loop, unless an open `attempt` may retry them.
    pub(super) fn begin_iteration(&mut self) {
        if self.branch().requests.step_count() <= LOOP_STEPS_MAX {
            return;
        }
        let mut branches = self.next.branches.iter();
        if !branches.any(|branch| branch.requests.may_repeat()) {
            self.branch_mut().requests.next_epoch();
        }
    }
}

fn total_backoff_ms(retry: Retry) -> u64 {
    let backoffs =
        (1..retry.attempts.min(BACKOFFS_MAX)).map(|attempt| retry.backoff.delay_ms(attempt));
    backoffs.fold(0, u64::saturating_add)
}

impl RequestOptions {
    /// Returns the timeout from which the deadline of a call at `called_ms` was computed. Returns `None` if the call has
    /// no `retry`, or if its `unless` decides about each retry.
    pub fn attempt_timeout_ms(&self, called_ms: u64) -> Option<u64> {
        let (attempts, backoff) = (
            self.attempts?,
            self.backoff
                .filter(|backoff| *backoff != crate::protocol::NEVER)?,
        );
        let all_ms = self.until_ms?.saturating_sub(called_ms);
        all_ms
            .saturating_sub(total_backoff_ms(Retry { attempts, backoff }))
            .checked_div(u64::from(attempts))
    }

    /// Returns the options for the first attempt of a call.
    pub(crate) fn new(
        key: StepKey,
        may_repeat: bool,
        (timeout_ms, retry): (Option<u64>, Option<Retry>),
        now_ms: u64,
    ) -> RequestOptions {
        let backoffs = retry.map_or(0, total_backoff_ms);
        let attempts = retry.map(|retry| retry.attempts);
        let waits_ms = timeout_ms.map(|timeout_ms| {
            let all = timeout_ms.saturating_mul(u64::from(attempts.unwrap_or(1)));
            all.saturating_add(backoffs)
        });
        RequestOptions {
            key,
            attempt: 1,
            may_repeat,
            attempts,
            backoff: retry.map(|retry| retry.backoff),
            until_ms: waits_ms.map(|waits_ms| now_ms.saturating_add(waits_ms)),
        }
    }
}
