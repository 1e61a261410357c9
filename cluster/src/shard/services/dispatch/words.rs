//! Handles service responses: replies, work in progress, errors and timeouts.
//!
//! The first reply or permanent error to any attempt ends the request. Later responses change nothing.

use crate::shard::{Outbox, Records, Workers};
use transport::Address;
use vm::{Data, Intent};

use super::{ShardError, ask, attempts_of, failure, is_repeat};
use crate::codes;
use crate::entries::action::Action;
use crate::entries::dispatch::{Heard, ServiceError, Word, may_pass};
use crate::message::{Body, Message, Parcel};
use crate::record::MessageFate;
use crate::record::{RequestPlace, RequestRecord};

impl Workers {
    /// Applies a report on a request. Returns false if the request is no longer open, unless the report repeats the
    /// accepted reply.
    pub(crate) fn hear_of_request(&mut self, heard: &Heard) -> Result<bool, ShardError> {
        let Some(request) = self.outbox.records.open_request(heard.request)? else {
            return self.outbox.records.has_taken(heard);
        };
        let service = request.message.to.without_key();
        match &heard.word {
            Word::Answer(body) => {
                let records = &mut self.outbox.records;
                records.note_late_answer(&request, body.as_ref())?;
                self.widen(&service);
                self.remove_request(&request)?;
                self.outbox.answer_request(&request.message, body.clone())?;
            }
            Word::Working { for_ms } => self.take_request(request, *for_ms)?,
            Word::Progress { for_ms, body } => {
                let asked = request.message.clone();
                self.take_request(request, *for_ms)?;
                self.outbox.tell_progress(&asked, body.clone())?;
            }
            Word::Error(error) => self.fail_request(request, error)?,
            Word::Silence { attempt, reason } => {
                if *attempt == request.attempts + 1 && request.place == RequestPlace::Ready {
                    self.narrow(&service);
                    self.after_silence(request, reason)?;
                }
            }
        }
        Ok(true)
    }

    /// Suspends retries for `for_ms` while the service works on a request, and unblocks the sender's next message.
    fn take_request(&mut self, request: RequestRecord, for_ms: u64) -> Result<(), ShardError> {
        let until_ms = self.outbox.records.now_ms.saturating_add(for_ms);
        // Accepted work extends the request's expiry, unless the call has its own timeout.
        let expires_ms = match has_own_time(&request.message) {
            true => request.expires_ms,
            false => until_ms.saturating_add(self.outbox.records.limits.service_time_to_live_ms),
        };
        let due_ms = until_ms.min(expires_ms);
        if !matches!(request.place, RequestPlace::Taken(_)) {
            self.widen(&request.message.to.without_key());
        }
        let message = request.message.clone();
        let request = RequestRecord {
            expires_ms,
            ..request
        };
        self.time_request(request, RequestPlace::Taken(due_ms), due_ms)?;
        self.release_sender(&message)?;
        self.ask_more(&message.to.without_key())
    }

    /// Retries a failed request after a backoff, or ends it.
    fn fail_request(
        &mut self,
        mut request: RequestRecord,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        if error.status == Some(429) {
            self.narrow(&service);
        } else {
            self.widen(&service);
        }
        let is_repeat = is_repeat(&request);
        let may_pass = error.passing || error.status.is_some_and(|code| may_pass(code, is_repeat));
        request.attempts += 1;
        let rest_ms = self
            .outbox
            .records
            .rest_of_request(&request)
            .max(error.retry_after_ms.unwrap_or(0));
        let due_ms = self.outbox.records.now_ms.saturating_add(rest_ms);
        let may_ask = attempts_of(&request.message).is_none_or(|most| request.attempts < most);
        if may_pass && may_ask && due_ms < request.expires_ms {
            self.outbox
                .records
                .note_still_waiting(&request.message, request.attempts)?;
            self.outbox.records.note_error(&request, error);
            self.outbox.tell_attempt(&request, &said(error), rest_ms)?;
            return self.time_request(request, RequestPlace::Resting(due_ms), due_ms);
        }
        self.remove_request(&request)?;
        match &error.answer {
            Some(answer) => self
                .outbox
                .answer_request(&request.message, Some(answer.clone())),
            None => {
                let error = ServiceError {
                    passing: may_pass,
                    ..error.clone()
                };
                self.outbox.refuse_request(&request.message, &error)
            }
        }
    }

    /// Requeues a request that got no response behind the waiting ones, so that it cannot block them. A call with an
    /// attempt limit retries on its own instead.
    fn after_silence(
        &mut self,
        mut request: RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        if request.expires_ms <= self.outbox.records.now_ms {
            return self.give_up_request(&request, reason);
        }
        if attempts_of(&request.message).is_some() {
            return Ok(());
        }
        request.attempts += 1;
        self.outbox
            .records
            .note_still_waiting(&request.message, request.attempts)?;
        self.outbox.records.note_silence(&request, reason);
        self.outbox.tell_attempt(&request, reason, 0)?;
        let service = request.message.to.without_key();
        self.leave_place(&request);
        self.ready_request(request)?;
        self.ask_more(&service)
    }

    /// Resends a request because the caller's timeout for this attempt expired.
    pub(super) fn request_sooner(&mut self, mut request: RequestRecord) -> Result<(), ShardError> {
        let most = attempts_of(&request.message).unwrap_or(u32::MAX);
        if request.place != RequestPlace::Ready || request.attempts + 1 >= most {
            return Ok(());
        }
        request.attempts += 1;
        self.outbox
            .records
            .note_still_waiting(&request.message, request.attempts)?;
        let reason = self.outbox.records.wording().attempt_timed_out();
        self.outbox.records.note_silence(&request, reason);
        self.outbox.tell_attempt(&request, reason, 0)?;
        self.outbox.records.keep_request(&request);
        self.ask_again(&request)
    }

    /// Resends a request if it is in flight.
    pub(super) fn ask_again(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        let dispatcher = self.dispatcher(&service);
        if dispatcher.window.contains_key(&request.number) {
            let ask = ask(&*self.outbox.records.store, request, true)?;
            self.outbox.records.actions.extend(ask);
        }
        Ok(())
    }

    /// Abandons a request that has expired.
    pub(super) fn give_up_request(
        &mut self,
        request: &RequestRecord,
        reason: &str,
    ) -> Result<(), ShardError> {
        let what = format!(
            "the service {} did not answer in {} attempts: {reason}",
            request.message.to.without_key(),
            request.attempts + 1,
        );
        self.outbox
            .records
            .actions
            .push(Action::Forget(request.message.stamp.id));
        self.remove_request(request)?;
        if has_own_time(&request.message) {
            // The worker handles the call's timeout itself.
            self.outbox
                .records
                .note_message(&request.message, MessageFate::Late);
            return Ok(());
        }
        let error = ServiceError::new(codes::SERVICE_SILENT, what, true);
        self.outbox.refuse_request(&request.message, &error)
    }
}

impl Records {
    /// Returns the backoff before the next attempt.
    fn rest_of_request(&self, request: &RequestRecord) -> u64 {
        if let Intent::Request(_, terms) = request.message.intent
            && let Some(backoff) = terms.backoff
        {
            return backoff.rest_ms(request.attempts);
        }
        let doublings = request.attempts.min(32) - 1;
        let rest_ms = self.limits.service_backoff_min_ms;
        rest_ms
            .saturating_mul(1 << doublings)
            .min(self.limits.service_backoff_max_ms)
    }
}

impl Outbox {
    /// Forwards a service's reply to the sender. For a call, an empty reply becomes `null`.
    fn answer_request(&mut self, asked: &Message, body: Option<Body>) -> Result<(), ShardError> {
        let is_call = asked.intent.asks().is_some();
        let body = body.or_else(|| is_call.then(|| Body::from_data(Data::Null)));
        let Some((body, to)) = body.zip(asked.from.clone()) else {
            self.records
                .note_message(asked, MessageFate::Acknowledged { answer: None });
            return Ok(());
        };
        self.reply_of_service(asked, to, body)
    }

    /// Reports a permanent failure to the caller, or turns a one-way message into a dead letter.
    pub(super) fn refuse_request(
        &mut self,
        asked: &Message,
        error: &ServiceError,
    ) -> Result<(), ShardError> {
        match (asked.intent.asks(), asked.from.clone()) {
            (Some(_), Some(to)) => {
                // Before version 3 the worker did not receive the service's retry delay.
                let hears = vm::semantics::exposes_retry_hints(self.records.semantics);
                let error = ServiceError {
                    retry_after_ms: error.retry_after_ms.filter(|_| hears),
                    ..error.clone()
                };
                self.reply_of_service(asked, to, error.to_body())
            }
            _ => self
                .records
                .dead_letter(asked.clone(), failure(error), None),
        }
    }

    fn reply_of_service(
        &mut self,
        asked: &Message,
        to: Address,
        body: Body,
    ) -> Result<(), ShardError> {
        let stamp = self.records.own_stamp(Some(&asked.stamp));
        let answer = Some(stamp.id);
        self.records
            .note_message(asked, MessageFate::Acknowledged { answer });
        self.send(Parcel::Message(Message {
            stamp,
            from: Some(asked.to.without_key()),
            to,
            program: None,
            hops: 0,
            body,
            intent: asked.intent.asks().map_or(Intent::Tell, Intent::Answer),
        }))
    }
}

/// Formats a service error for history.
fn said(error: &ServiceError) -> String {
    match error.status {
        Some(status) if !error.message.contains(&status.to_string()) => {
            format!("{status} {}", error.message)
        }
        _ => error.message.clone(),
    }
}

/// Returns whether a call has its own timeout.
fn has_own_time(message: &Message) -> bool {
    matches!(message.intent, Intent::Request(_, terms) if terms.until_ms.is_some())
}
