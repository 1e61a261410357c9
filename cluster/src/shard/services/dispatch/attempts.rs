//! Ends the attempts that get no result: the service stays silent, its process dies, or the attempt times out.
//!
//! If the call has `retry`, such an attempt counts like one that failed, and is followed by the backoff. Leaders and the
//! sandbox only report silence, so the same rules hold on every transport.
//!
//! A request is *timed* if a timeout aborts its attempt. Its `expires_ms` is then the end of the current attempt. The
//! caller's timers cannot serve for that, because the caller does not see the attempts that fail early. The last attempt
//! ends with the call.

use vm::{CallId, Intent, RequestOptions};

use super::order::is_external;
use crate::codes;
use crate::entries::action::Action;
use crate::entries::dispatch::{ServiceError, is_default_deadline};
use crate::record::{RequestRecord, RequestState};
use crate::shard::{ShardError, Workers};

impl RequestRecord {
    /// Returns the id and the options of a call with `retry` to an external service.
    fn retried_call(&self) -> Option<(CallId, RequestOptions)> {
        match self.message.intent {
            Intent::Request(call, options)
                if options.attempts.is_some() && is_external(&self.message.to) =>
            {
                Some((call, options))
            }
            _ => None,
        }
    }

    /// Returns the timeout of each attempt, if the request is timed.
    pub(super) fn attempt_timeout_ms(&self) -> Option<u64> {
        let (_, options) = self
            .retried_call()
            .filter(|(call, _)| call.aborts_attempts())?;
        options.attempt_timeout_ms(self.message.stamp.time.millis())
    }

    /// Returns the time at which the request expires with all its attempts.
    pub(super) fn final_expiry_ms(&self) -> u64 {
        self.retried_call()
            .and_then(|(_, options)| options.until_ms)
            .unwrap_or(self.expires_ms)
    }

    /// Returns the expiry for an attempt that starts now.
    pub(super) fn attempt_expiry_ms(&self, now_ms: u64) -> u64 {
        let timeout_ms = self
            .attempt_timeout_ms()
            .filter(|_| self.has_attempts_left());
        now_ms
            .saturating_add(timeout_ms.unwrap_or(u64::MAX))
            .min(self.final_expiry_ms())
    }

    /// Returns whether a timed request is between two attempts. The earlier one can then only end the call.
    pub(super) fn is_aborted(&self) -> bool {
        matches!(self.state, RequestState::BackingOff(_)) && self.attempt_timeout_ms().is_some()
    }

    fn has_attempts_left(&self) -> bool {
        super::attempts_of(&self.message).is_none_or(|max| self.attempts + 1 < max)
    }
}

impl Workers {
    /// Returns whether an attempt of this request that ends without a result counts as failed.
    pub(super) fn counts_lost_attempt(&self, request: &RequestRecord) -> bool {
        self.routing.records.semantics.counts_lost_attempts() && request.retried_call().is_some()
    }

    /// Handles an attempt of a call with `retry` to which the service has not responded at all.
    pub(super) fn handle_silence(
        &mut self,
        request: RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        let Some((call, options)) = request.retried_call() else {
            return Ok(());
        };
        let due_ms = request.expires_ms;
        let final_ms = request.final_expiry_ms();
        // Without a timeout, one lost message would hold the call for a day.
        let gives_up = is_default_deadline(final_ms, &request.message.stamp, options.attempts)
            && (request.has_attempts_left() || call.aborts_attempts());
        if gives_up || due_ms <= self.routing.records.now_ms {
            return self.lose_attempt(request, reason);
        }
        if due_ms < final_ms {
            // The leader no longer watches the attempt, so it needs a timer.
            return self.delay_request(request, RequestState::Accepted(due_ms), due_ms);
        }
        Ok(())
    }

    /// Counts the current attempt as failed, and aborts its handler if the request is timed.
    pub(super) fn lose_attempt(
        &mut self,
        request: RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        let records = &mut self.routing.records;
        let has_timed_out = request.expires_ms <= records.now_ms;
        let reason = if has_timed_out {
            records.wording().attempt_timed_out()
        } else {
            reason
        };
        if !has_timed_out
            && request
                .message
                .intent
                .call_id()
                .is_some_and(CallId::is_at_most_once)
        {
            let service = request.message.to.without_key();
            records
                .actions
                .push(Action::AbandonRequest(request.message.stamp.id));
            return self.retry_or_reject(request, &ServiceError::unrepeatable(&service));
        }
        let retry_ms = records
            .now_ms
            .saturating_add(records.request_backoff_ms(&request.message, request.attempts + 1));
        if has_timed_out && retry_ms >= request.final_expiry_ms() {
            // The caller must see its own timeout, to which `otherwise` applies.
            return self.abandon_request(&request, reason);
        }
        if request.attempt_timeout_ms().is_some() {
            records
                .actions
                .push(Action::AbandonRequest(request.message.stamp.id));
        }
        self.retry_or_reject(
            request,
            &ServiceError::new(codes::SERVICE_SILENT, reason, true),
        )
    }
}
