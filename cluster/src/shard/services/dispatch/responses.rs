//! Handles service responses: replies, work in progress, errors and timeouts.
//!
//! The first reply or permanent error to any attempt ends the request. Later responses change nothing.

use crate::shard::{Records, Routing, Workers};
use transport::Address;
use vm::{Data, Intent};

use super::deliveries::Delivery;
use super::{ShardError, attempts_of, failure, is_repeat};
use crate::codes;
use crate::entries::action::Action;
use crate::entries::dispatch::{RequestEvent, ServiceError, ServiceReport};
use crate::message::{Body, Message, Parcel};
use crate::record::MessageFate;
use crate::record::{RequestRecord, RequestState};

impl Workers {
    /// Applies a report on a request. Returns false if the request is no longer open, unless the report repeats the
    /// accepted reply.
    pub(crate) fn apply_report(&mut self, report: &ServiceReport) -> Result<bool, ShardError> {
        let Some(request) = self.routing.records.open_request(report.request)? else {
            return self.routing.records.is_repeated_reply(report);
        };
        let service = request.message.to.without_key();
        let deliveries = &mut self.dispatchers.deliveries;
        if !matches!(
            report.event,
            RequestEvent::Unsent(_)
                | RequestEvent::Release(_)
                | RequestEvent::Renew { .. }
                | RequestEvent::Lease(_)
                | RequestEvent::Returned(..)
                | RequestEvent::NoResponse { .. }
        ) {
            deliveries.note_response(&request);
        }
        match &report.event {
            RequestEvent::Unsent(clearance) => {
                return Ok(deliveries.take_back(&request, *clearance));
            }
            RequestEvent::Release(clearance) => {
                return deliveries.release_withheld(&self.routing.records, &request, *clearance);
            }
            RequestEvent::Renew { permit, is_used } => {
                return self.renew_claim(&request, *permit, *is_used);
            }
            RequestEvent::Answer(body) => {
                let records = &mut self.routing.records;
                records.note_late_answer(&request, body.as_ref())?;
                let answer = body
                    .as_ref()
                    .map(|body| deliveries.final_answer(&request, body));
                self.widen(&service);
                self.remove_request(&request)?;
                self.routing.answer_request(&request.message, answer)?;
            }
            RequestEvent::Error(error) if !error.is_transient(true) => {
                self.fail_request(request, error)?;
            }
            _ if request.is_aborted() => return Ok(false),
            RequestEvent::Lease(lease) => return self.lease_request(request, *lease),
            RequestEvent::Returned(lease, clearance) => {
                return self.return_request(request, *lease, *clearance);
            }
            RequestEvent::Working { for_ms } => self.mark_accepted(request, *for_ms)?,
            RequestEvent::Progress { for_ms, body } => {
                let original = request.message.clone();
                self.mark_accepted(request, *for_ms)?;
                self.routing.report_progress(&original, body.clone())?;
            }
            RequestEvent::Error(error) => self.fail_request(request, error)?,
            RequestEvent::NoResponse { attempt, reason } => {
                if *attempt == request.attempts + 1 && request.state == RequestState::Ready {
                    self.narrow(&service);
                    self.handle_no_response(request, reason)?;
                }
            }
        }
        Ok(true)
    }

    /// Suspends retries for `for_ms` while the service works on a request, and unblocks the sender's next message.
    pub(super) fn mark_accepted(
        &mut self,
        request: RequestRecord,
        for_ms: u64,
    ) -> Result<(), ShardError> {
        let message = request.message.clone();
        let service = message.to.without_key();
        if !matches!(request.state, RequestState::Accepted(_)) {
            self.widen(&service);
        }
        self.suspend_retries(request, for_ms)?;
        self.release_sender(&message)?;
        self.send_ready(&service)
    }

    pub(super) fn suspend_retries(
        &mut self,
        request: RequestRecord,
        for_ms: u64,
    ) -> Result<(), ShardError> {
        let until_ms = self.routing.records.now_ms.saturating_add(for_ms);
        // Accepted work extends the request's expiry, unless the call has its own timeout.
        let expires_ms = if has_own_timeout(&request.message) {
            request.expires_ms
        } else {
            until_ms.saturating_add(self.routing.records.limits.service_time_to_live_ms)
        };
        let due_ms = until_ms.min(expires_ms);
        let request = RequestRecord {
            expires_ms,
            ..request
        };
        self.delay_request(request, RequestState::Accepted(due_ms), due_ms)
    }

    /// Handles an error that the service has reported.
    fn fail_request(
        &mut self,
        request: RequestRecord,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        if error.status == Some(429) {
            self.narrow(&service);
        } else {
            self.widen(&service);
        }
        self.retry_or_reject(request, error)
    }

    /// Retries a failed request after a backoff, or ends it.
    pub(super) fn retry_or_reject(
        &mut self,
        mut request: RequestRecord,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        request.expires_ms = request.final_expiry_ms();
        let may_pass = error.is_transient(is_repeat(&request));
        request.attempts += 1;
        let backoff_ms = self
            .routing
            .records
            .request_backoff_ms(&request.message, request.attempts)
            .max(error.retry_after_ms.unwrap_or(0));
        let due_ms = self.routing.records.now_ms.saturating_add(backoff_ms);
        let may_retry = attempts_of(&request.message).is_none_or(|max| request.attempts < max);
        if may_pass && may_retry && due_ms < request.expires_ms {
            self.routing
                .records
                .note_still_waiting(&request.message, request.attempts)?;
            self.routing.records.note_error(&request, error);
            self.routing
                .report_attempt(&request, &describe(error), backoff_ms)?;
            return self.delay_request(request, RequestState::BackingOff(due_ms), due_ms);
        }
        let error = self.dispatchers.deliveries.final_error(&request, error);
        self.remove_request(&request)?;
        let is_one_way = request.message.intent.is_one_way();
        match error.answer.as_ref().filter(|_| !is_one_way) {
            Some(answer) => {
                let is_in_progress = may_pass
                    && error.status == Some(409)
                    && self.routing.records.semantics.derives_keys_from_causes();
                let marked = is_in_progress
                    .then(|| marked_as_transient(answer))
                    .flatten();
                self.routing
                    .answer_request(&request.message, marked.or_else(|| Some(answer.clone())))
            }
            None => {
                let error = ServiceError {
                    passing: may_pass,
                    ..error
                };
                self.routing.reject_request(&request.message, &error)
            }
        }
    }

    /// Moves a request that got no response to the back of the queue, so that it cannot block the others. A call with
    /// an attempt limit follows its own retry policy instead.
    fn handle_no_response(
        &mut self,
        mut request: RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        if request.final_expiry_ms() <= self.routing.records.now_ms {
            return self.abandon_request(&request, reason);
        }
        if self.counts_lost_attempt(&request) {
            return self.handle_silence(request, reason);
        }
        if attempts_of(&request.message).is_some() {
            return Ok(());
        }
        request.attempts += 1;
        self.routing
            .records
            .note_still_waiting(&request.message, request.attempts)?;
        self.routing.records.note_no_response(&request, reason);
        self.routing.report_attempt(&request, reason, 0)?;
        let service = request.message.to.without_key();
        self.unindex_request(&request)?;
        self.ready_request(request)?;
        self.send_ready(&service)
    }

    /// Resends a request because the caller's timeout for this attempt expired.
    pub(super) fn retry_after_timeout(
        &mut self,
        mut request: RequestRecord,
    ) -> Result<(), ShardError> {
        let max = attempts_of(&request.message).unwrap_or(u32::MAX);
        if request.state != RequestState::Ready
            || request.attempts + 1 >= max
            || request.attempt_timeout_ms().is_some()
        {
            return Ok(());
        }
        request.attempts += 1;
        self.routing
            .records
            .note_still_waiting(&request.message, request.attempts)?;
        let reason = self.routing.records.wording().attempt_timed_out();
        self.routing.records.note_no_response(&request, reason);
        self.routing.report_attempt(&request, reason, 0)?;
        self.routing.records.store_request(&request);
        self.resend(&request)
    }

    /// Resends a request if it is in flight.
    pub(super) fn resend(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        let dispatcher = self.dispatcher(&service);
        if dispatcher.window.contains_key(&request.number)
            && !self.dispatchers.awaits_permit(request.message.stamp.id)
            && !self
                .dispatchers
                .deliveries
                .of(request)
                .is_some_and(Delivery::is_unsent)
        {
            self.dispatchers.deliveries.mark_sent(request);
            let action = self.dispatchers.repeat(&self.routing.records, request)?;
            self.routing.records.actions.extend(action);
        }
        Ok(())
    }

    pub(super) fn abandon_request(
        &mut self,
        request: &RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        let message = format!(
            "the service {} did not answer in {} attempts: {reason}",
            request.message.to.without_key(),
            request.attempts + 1,
        );
        self.routing
            .records
            .actions
            .push(Action::AbandonRequest(request.message.stamp.id));
        let error = if has_own_timeout(&request.message) {
            let message = format!(
                "timed out waiting for a reply from {}",
                request.message.to.name()
            );
            ServiceError::new(vm::codes::TIMED_OUT.code, message, true)
        } else {
            ServiceError::new(codes::SERVICE_SILENT, message, true)
        };
        let error = self.dispatchers.deliveries.final_error(request, &error);
        // The facts end with the request, so the caller's recall would not find them.
        let has_facts = self.dispatchers.deliveries.of(request).is_some();
        self.remove_request(request)?;
        if has_own_timeout(&request.message) && !has_facts {
            // The worker handles the call's timeout itself.
            self.routing
                .records
                .note_message(&request.message, MessageFate::Late);
            return Ok(());
        }
        self.routing.reject_request(&request.message, &error)
    }
}

/// Adds `passing` to an HTTP response. The worker cannot know that a new leader has repeated its request, so it would
/// take a 409 for a refusal.
fn marked_as_transient(response: &Body) -> Option<Body> {
    let Data::Object(response) = response.data().ok()? else {
        return None;
    };
    let mut fields = response.properties().clone();
    fields.insert("passing".into(), Data::Boolean(true));
    Data::object(fields).ok().map(Body::from_data)
}

impl Records {
    /// Returns the backoff before the next attempt.
    pub(super) fn request_backoff_ms(&self, request: &Message, failures: u32) -> u64 {
        if let Intent::Request(_, terms) = request.intent
            && let Some(backoff) = terms.backoff
        {
            return backoff.delay_ms(failures);
        }
        let doublings = failures.min(32) - 1;
        let backoff_ms = self.limits.service_backoff_min_ms;
        backoff_ms
            .saturating_mul(1 << doublings)
            .min(self.limits.service_backoff_max_ms)
    }
}

impl Routing {
    /// Forwards a service's reply to the sender. For a call, an empty reply becomes `null`.
    fn answer_request(&mut self, original: &Message, body: Option<Body>) -> Result<(), ShardError> {
        if original.intent.is_one_way() {
            return self.records.discard_answer(original, body.as_ref());
        }
        let is_call = original.intent.call_id().is_some();
        let body = body.or_else(|| is_call.then(|| Body::from_data(Data::Null)));
        let Some((body, to)) = body.zip(original.from.clone()) else {
            self.records
                .note_message(original, MessageFate::Acknowledged { answer: None });
            return Ok(());
        };
        self.reply_of_service(original, to, body)
    }

    /// Reports a permanent failure to the caller, or turns a one-way message into a dead letter.
    pub(super) fn reject_request(
        &mut self,
        original: &Message,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        match (original.intent.call_id(), original.from.clone()) {
            (Some(_), Some(to)) => {
                // Before version 3 the worker did not receive the service's retry delay.
                let is_exposed = self.records.semantics.exposes_retry_hints();
                let error = ServiceError {
                    retry_after_ms: error.retry_after_ms.filter(|_| is_exposed),
                    ..error.clone()
                };
                self.reply_of_service(original, to, error.to_body())
            }
            _ => self
                .records
                .dead_letter(original.clone(), failure(error), None),
        }
    }

    fn reply_of_service(
        &mut self,
        original: &Message,
        to: Address,
        body: Body,
    ) -> Result<(), ShardError> {
        let stamp = self.records.own_stamp(Some(&original.stamp));
        let answer = Some(stamp.id);
        self.records
            .note_message(original, MessageFate::Acknowledged { answer });
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(original.to.without_key()),
            to,
            program: None,
            hops: 0,
            body,
            intent: original
                .intent
                .call_id()
                .map_or(Intent::Send, Intent::Reply),
        }))
    }
}

fn describe(error: &ServiceError) -> String {
    match error.status {
        Some(status) if !error.message.contains(&status.to_string()) => {
            format!("{status} {}", error.message)
        }
        _ => error.message.clone(),
    }
}

fn has_own_timeout(message: &Message) -> bool {
    matches!(message.intent, Intent::Request(_, terms) if terms.until_ms.is_some())
}
