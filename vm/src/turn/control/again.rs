//! Retries calls after a timeout or an error.
//!
//! The host normally retries a service's transient errors itself, following the call's [`RequestOptions`]. If the call
//! has `unless`, every error returns to the run instead, which decides whether to back off and retry. All attempts
//! share one idempotency key.

use std::mem;

use super::wait::timed_out;
use super::{End, Run};
use crate::codes;
use crate::commands::instruction::{Instruction, OperandIndex, Retry, Timeout};
use crate::commands::options::Backoff;
use crate::data::{Data, ErrorData};
use crate::error::ScriptError;
use crate::legacy_messages::revised;
use crate::worker::{PendingCall, Question, Terms, Wait};

/// A backoff that disables the host's retries, so that every error reaches the run.
const NEVER: Backoff = Backoff {
    first_ms: u64::MAX,
    factor: 1,
    max_ms: u64::MAX,
};

fn timeout_message(semantics: u32) -> String {
    revised!(semantics, reply_timeout(), "timed out waiting for a reply")
}

impl Run<'_> {
    /// Disables the host's retries if the current call has `unless`.
    pub(super) fn terms_of_worker(&self, terms: Option<Terms>) -> Option<Terms> {
        let decides = self.definition.code.retry_unless(self.branch().instruction);
        terms.map(|terms| match decides {
            Some(_) => Terms {
                backoff: Some(NEVER),
                ..terms
            },
            None => terms,
        })
    }

    /// Starts the backoff if a failed call is to be retried. Returns whether it is.
    pub(super) fn rests_after(&mut self, refusal: &ErrorData) -> Result<bool, ScriptError> {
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
        let error = Data::object(refusal.properties().clone()).unwrap_or_default();
        // Without `unless`, the host has already retried a service. A call to a worker is retried here.
        let is_for_worker = unless.is_some() || is_no_reply(&error);
        if !is_for_worker || !call.rests && !self.is_tried_again(&call, *retry, unless, &error)? {
            return Ok(false);
        }
        let asked_after_ms = retry_after_ms(&error);
        if asked_after_ms > 0
            && let Some(most_ms) = self.time_of(*timeout)?
            && asked_after_ms > most_ms
        {
            return Ok(false);
        }
        self.branch_mut().asked.refuse_call();
        if call.rests {
            return Ok(true);
        }
        call.rests = true;
        let ended = mem::take(&mut self.branch_mut().wait);
        self.forget_wait(&ended);
        let rest_ms = retry.backoff.rest_ms(call.attempts);
        let timer = Some(self.set_timer(rest_ms.max(asked_after_ms)));
        self.wait(Wait::Reply { call, timer });
        Ok(true)
    }

    /// Returns whether a call has attempts left and `unless` allows a retry.
    fn is_tried_again(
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
        let rest_ms = match retry {
            Some(_) if call.rests => {
                if let Some(Question { to, message }) = call.question.as_deref().cloned() {
                    let terms = self.branch_mut().asked.ask_again(call.attempts + 1);
                    self.send_question(to, message, call.number, terms)?;
                }
                call.attempts += 1;
                self.milliseconds(timeout.milliseconds, "a timeout")?
            }
            Some(retry) if call.attempts < retry.attempts && !self.gives_up_in_time()? => {
                retry.backoff.rest_ms(call.attempts)
            }
            _ => {
                self.report_unanswered("timed out");
                self.withdraw(self.current);
                return self.time_is_over(timeout.otherwise, &timeout_message(self.semantics));
            }
        };
        call.rests = !call.rests;
        let timer = Some(self.set_timer(rest_ms));
        self.wait(Wait::Reply { call, timer });
        Ok(None)
    }

    /// Returns whether `unless` forbids a retry after a timeout.
    fn gives_up_in_time(&mut self) -> Result<bool, ScriptError> {
        let at = self.branch().instruction;
        match self.definition.code.retry_unless(at) {
            Some(unless) => self.is_final(unless, &timed_out(&timeout_message(self.semantics))),
            None => Ok(false),
        }
    }
}

/// Returns whether an error reports that the called worker will not reply.
fn is_no_reply(error: &Data) -> bool {
    error.property("code") == Some(&Data::text(codes::NO_REPLY))
}

/// Returns the minimum retry delay that a service has requested, in milliseconds.
fn retry_after_ms(error: &Data) -> u64 {
    match error.property("retryAfter") {
        Some(Data::Number(rest_ms)) => *rest_ms as u64,
        _ => 0,
    }
}
