//! Dispatches requests to services.
//!
//! An external service has one dispatcher, in the home shard of its name. A built-in service has one in every shard,
//! for that shard's workers.
//!
//! A request is retried until it is answered, fails permanently, or expires. All attempts of a step share one
//! idempotency key, with which the service must deduplicate them. `order` preserves the order of each instance's
//! messages, `tickets` lets callers take turns, and `claims` and `gates` enforce the limits that operators set.
//! `deliveries` records whether a request has left.

mod attempts;
mod claims;
mod deliveries;
mod dispatchers;
mod fair_queue;
mod gates;
mod handovers;
mod host_reports;
mod hosts;
mod invariants;
mod late_replies;
mod one_way;
mod operator;
mod order;
mod progress;
mod request_index;
mod responses;
mod tickets;
mod withdrawals;

use transport::{Address, MessageId};
use vm::{Intent, StepKey};

use crate::builtin::BuiltIn;
use crate::codes;
use crate::entries::action::Action;
use crate::entries::dispatch::{Clearance, Dispatch, ServiceError};
use crate::keys::{self, decode};
use crate::message::Message;
use crate::query;
use crate::record::{Failure, MessageFate, RequestRecord, RequestState};
use crate::shard::turns::deliver::values::refusal;
use crate::shard::{Records, ShardError, Workers};
pub(crate) use dispatchers::Dispatchers;
use dispatchers::read_request;

impl Workers {
    /// Accepts a message for a service.
    pub(crate) fn request_service(&mut self, message: Message) -> Result<(), ShardError> {
        if let Some(call) = message.intent.call_id() {
            if let Some(mut request) = self.routing.records.request_of_call(&call)? {
                // The caller has begun a span for this attempt.
                request.message.body = request.message.body.with_span(message.body.span());
                return self.retry_after_timeout(request);
            }
            // The call was answered or abandoned while this retry was in transit.
            if matches!(message.intent, Intent::Request(_, terms) if terms.attempt > 1) {
                return Ok(());
            }
        }
        if let Some(error) = refusal(&message, false)
            && !(self.routing.records.is_mocked_worker)(&message.to)
        {
            return self.routing.reject_request(&message, &error);
        }
        let service = message.to.without_key();
        self.routing.records.ensure_webhook_secret(service.name());
        let waiting = self.dispatcher(&service).record.waiting;
        if waiting >= self.routing.records.limits.service_queue {
            let reason = self
                .routing
                .records
                .wording()
                .service_full(waiting, &service);
            let mut error = ServiceError::new(codes::SERVICE_FULL, reason, true);
            if deliveries::is_recorded(&message) {
                error = deliveries::Delivery::Queued.annotate_error(&error);
            }
            return self.routing.reject_request(&message, &error);
        }
        let default_expiry_ms = self
            .routing
            .records
            .now_ms
            .saturating_add(self.routing.records.limits.service_time_to_live_ms);
        let until_ms = match message.intent {
            Intent::Request(_, terms) => terms.until_ms,
            _ => None,
        };
        self.routing
            .records
            .note_message(&message, MessageFate::Service { attempts: 0 });
        let request = RequestRecord {
            message,
            state: RequestState::Ready,
            number: 0,
            attempts: 0,
            expires_ms: until_ms.unwrap_or(default_expiry_ms),
        };
        self.routing.records.note_webhook(&request)?;
        // The lookup above has shown that the store has no request of this call.
        let is_new = request.message.intent.call_id().is_some();
        self.enter_request(request, is_new)
    }

    /// Removes and returns all queued requests to a service, because a worker was deployed under its name.
    pub(crate) fn drain_requests(&mut self, name: &Address) -> Result<Vec<Message>, ShardError> {
        let slot = self.dispatchers.slot(name);
        let mut messages = Vec::new();
        let orders = [
            keys::RequestSection::Timed,
            keys::RequestSection::Ready,
            keys::RequestSection::Held,
        ];
        for order in orders.into_iter().filter(|_| slot > 0) {
            let from = keys::requests(slot, order);
            for (key, bytes) in crate::shard::scan_range(
                &*self.routing.records.store,
                from,
                &keys::requests_end(slot, order),
            )? {
                let id: MessageId = decode(&key, &bytes)?;
                if let Some(request) = self.routing.records.open_request(id)? {
                    self.routing
                        .records
                        .actions
                        .push(Action::AbandonRequest(id));
                    self.unindex_request(&request)?;
                    self.routing.records.delete_request(&request);
                    self.dispatchers.deliveries.remove(&id);
                    messages.push(request.message);
                }
            }
        }
        if self.dispatchers.all.remove(name).is_some() {
            let order = keys::RequestSection::Holder;
            let holders = keys::requests(slot, order);
            for (key, _) in crate::shard::scan_range(
                &*self.routing.records.store,
                holders,
                &keys::requests_end(slot, order),
            )? {
                self.routing.records.store.delete(&key);
            }
            self.routing.records.store.delete(&keys::dispatcher(name));
        }
        Ok(messages)
    }

    /// Sends ready requests to a service, up to its concurrency limit.
    fn send_ready(&mut self, service: &Address) -> Result<(), ShardError> {
        self.send_ready_with(service, None)
    }

    /// Like `send_ready`, without reading and decoding the request that the caller has just `stored`.
    fn send_ready_with(
        &mut self,
        service: &Address,
        stored: Option<&RequestRecord>,
    ) -> Result<(), ShardError> {
        let Some(dispatcher) = self.dispatchers.all.get_mut(service) else {
            return Ok(());
        };
        if dispatcher.tickets.is_some() {
            return self.open_tickets(service, stored);
        }
        for id in dispatcher.fill(&*self.routing.records.store, stored)? {
            if let Some(request) = read_request(&*self.routing.records.store, id, stored)? {
                self.dispatchers
                    .deliveries
                    .release(&mut self.routing.records, &request)?;
            }
        }
        Ok(())
    }
}

impl Records {
    /// Returns whether service requests use dispatchers, instead of the queues of semantics version 1.
    pub(crate) fn uses_dispatchers(&self) -> bool {
        self.semantics.dispatches_requests()
    }

    fn open_request(&self, id: MessageId) -> Result<Option<RequestRecord>, ShardError> {
        Ok(query::calls::request(&*self.store, id)?)
    }

    fn request_of_call(&self, call: &vm::CallId) -> Result<Option<RequestRecord>, ShardError> {
        Ok(query::calls::request_of_call(&*self.store, call)?)
    }
}

/// Returns the next attempt of a request, without the facts that `deliveries` adds.
fn dispatch_of(records: &Records, request: &RequestRecord) -> Result<Dispatch, ShardError> {
    let message = &request.message;
    let key = step_of(message);
    let token = match BuiltIn::of(message.to.name()) {
        Some(BuiltIn::Http) => records.webhook_secrets.token(&*records.store, key)?,
        _ => None,
    };
    Ok(Dispatch {
        service: message.to.without_key(),
        stamp: message.stamp.clone(),
        from: message.from.clone(),
        body: message.body.to_plain(),
        call: message.intent.call_id(),
        key,
        attempt: request.attempts + 1,
        may_repeat: is_repeat(request),
        repeats_attempt: false,
        attempts: attempts_of(message),
        until_ms: request.expires_ms,
        deadline_ms: deadline_of(message).map(|deadline_ms| deadline_ms.min(request.expires_ms)),
        token,
        clearance: Clearance::Shared,
        released_ms: None,
        permit: None,
    })
}

/// Returns the time at which a call times out. Returns `None` if the request was sent after that time, which can happen
/// when the caller was paused.
fn deadline_of(message: &Message) -> Option<u64> {
    let Intent::Request(_, terms) = message.intent else {
        return None;
    };
    let sent_ms = message.stamp.time.millis();
    terms.until_ms.filter(|until_ms| sent_ms < *until_ms)
}

/// Returns the idempotency key of a message to a service.
fn step_of(message: &Message) -> StepKey {
    message
        .intent
        .step_key()
        .unwrap_or(StepKey(message.stamp.id.0))
}

/// Returns whether the service may already have received a request with this idempotency key.
fn is_repeat(request: &RequestRecord) -> bool {
    let repeats = match request.message.intent {
        Intent::Request(_, terms) => terms.may_repeat,
        intent => matches!(intent, Intent::Repeat(_) | Intent::OneWay(_, true)),
    };
    request.attempts > 0 || repeats
}

/// Returns the maximum number of attempts. A built-in service gets one unless the call specifies more, because only the
/// worker knows whether a retry is safe.
fn attempts_of(message: &Message) -> Option<u32> {
    let requested = match message.intent {
        Intent::Request(_, terms) => terms.attempts,
        _ => None,
    };
    match BuiltIn::of(message.to.name()) {
        Some(_) => Some(requested.unwrap_or(1)),
        None => requested,
    }
}

fn failure(error: &ServiceError) -> Failure {
    Failure::new(&error.code, error.message.clone())
}
