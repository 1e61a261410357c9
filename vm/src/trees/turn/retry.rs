//! Retries calls after a timeout or an error.
//!
//! The host normally retries a service's transient errors itself, following the call's [`RequestOptions`]. If the call
//! has `unless`, every error returns to the run instead, which decides whether to back off and retry. All attempts
//! share one idempotency key.

use std::mem;

use super::Run;
use super::wait::timed_out;
use crate::commands::instruction::{Instruction, OperandIndex, Retry, Timeout};
use crate::protocol::{End, NEVER, RequestOptions, is_no_reply, retry_after_ms};
use crate::trees::{CallRequest, PendingCall, Wait};
use js::data::{Data, ErrorData};
use js::error::ScriptError;
use js::semantics::Semantics;
use js::stored::messages::revised;

fn timeout_message(semantics: Semantics) -> String {
    revised!(semantics, reply_timeout(), "timed out waiting for a reply")
}

impl Run<'_> {
    /// Disables the host's retries if the current call has `unless`.
    pub(super) fn with_script_retries(
        &self,
        terms: Option<RequestOptions>,
    ) -> Option<RequestOptions> {
        let decides = self.definition.code.retry_unless(self.branch().instruction);
        terms.map(|terms| match decides {
            Some(_) => RequestOptions {
                backoff: Some(NEVER),
                ..terms
            },
            None => terms,
        })
    }

    /// Starts the backoff if a failed call should be retried. Returns whether the call will be retried.
    pub(super) fn backs_off_after(&mut self, failure: &ErrorData) -> Result<bool, ScriptError> {
        let code = &self.definition.code;
        let at = self.branch().instruction;
        let (
            Some(Instruction::ActorCall {
                retry: Some(retry),
                timeout,
                ..
            }),
            Wait::Reply { call, .. },
        ) = (code.instructions.get(at as usize), &self.branch().wait)
        else {
            return Ok(false);
        };
        let unless = code.retry_unless(at);
        let mut call = call.clone();
        let error = Data::object(failure.properties().clone()).unwrap_or_default();
        // Retry here only if the host has not done so: the call has `unless`, or the callee is a worker.
        let is_for_worker = unless.is_some() || is_no_reply(&error);
        if !is_for_worker
            || !call.is_backing_off && !self.should_retry(&call, *retry, unless, &error)?
        {
            return Ok(false);
        }
        let min_delay_ms = retry_after_ms(&error);
        if min_delay_ms > 0
            && let Some(timeout_ms) = self.timeout_ms(*timeout)?
            && min_delay_ms > timeout_ms
        {
            return Ok(false);
        }
        self.branch_mut().requests.reset_attempts();
        if call.is_backing_off {
            return Ok(true);
        }
        call.is_backing_off = true;
        let ended = mem::take(&mut self.branch_mut().wait);
        self.release_wait(&ended);
        let delay_ms = retry.backoff.delay_ms(call.attempts);
        let timer = Some(self.set_timer(delay_ms.max(min_delay_ms)));
        self.wait(Wait::Reply { call, timer });
        Ok(true)
    }

    /// Returns whether a call has attempts left and `unless` allows a retry.
    fn should_retry(
        &mut self,
        call: &PendingCall,
        retry: Retry,
        unless: Option<OperandIndex>,
        error: &Data,
    ) -> Result<bool, ScriptError> {
        let is_final = match unless {
            Some(unless) if call.attempts < retry.attempts => self.is_final(unless, error)?,
            _ => false,
        };
        Ok(call.attempts < retry.attempts && !is_final)
    }

    /// Handles the timer of a call: starts a backoff, resends after a backoff, or times out.
    pub(super) fn call_timed_out(
        &mut self,
        mut call: PendingCall,
        timeout: &Timeout,
        retry: Option<Retry>,
    ) -> Result<Option<End>, ScriptError> {
        let delay_ms = match retry {
            Some(_) if call.is_backing_off => {
                if let Some(CallRequest { to, message }) = call.request.as_deref().cloned() {
                    let terms = self.branch_mut().requests.retry_options(call.attempts + 1);
                    self.send_request(to, message, call.number, terms)?;
                }
                call.attempts += 1;
                self.milliseconds(timeout.milliseconds, "a timeout")?
            }
            Some(retry) if call.attempts < retry.attempts && !self.is_timeout_final()? => {
                retry.backoff.delay_ms(call.attempts)
            }
            _ => {
                self.report_unanswered("timed out");
                self.withdraw(self.current);
                return self.time_out(timeout.otherwise, &timeout_message(self.semantics));
            }
        };
        call.is_backing_off = !call.is_backing_off;
        let timer = Some(self.set_timer(delay_ms));
        self.wait(Wait::Reply { call, timer });
        Ok(None)
    }

    /// Returns whether `unless` forbids a retry after a timeout.
    fn is_timeout_final(&mut self) -> Result<bool, ScriptError> {
        let at = self.branch().instruction;
        match self.definition.code.retry_unless(at) {
            Some(unless) => self.is_final(unless, &timed_out(&timeout_message(self.semantics))),
            None => Ok(false),
        }
    }
}
