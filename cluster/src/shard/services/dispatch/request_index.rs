//! Moves service requests between the sections of their index: ready, waiting for a time, and blocked by another.
//!
//! A request is in exactly one section, and every request that waits for a time has a timer.

use crate::shard::{Records, Workers};
use bytes::Bytes;
use transport::{Address, MessageId};

use super::ShardError;
use super::order::ordered_sender;
use crate::keys::{self, decode};
use crate::message::Message;
use crate::record::{RequestRecord, RequestState};
use crate::shard::state::timers::TimerKind;

impl Workers {
    /// Marks a request as ready to send.
    pub(super) fn ready_request(&mut self, request: RequestRecord) -> Result<(), ShardError> {
        let request = self.index_as_ready(request);
        self.routing.records.store_request(&request);
        Ok(())
    }

    /// Adds a request to the ready section under a new number, and returns the record to store.
    pub(super) fn index_as_ready(&mut self, request: RequestRecord) -> RequestRecord {
        let number = self.next_request_number(&request.message);
        let dispatcher = self.dispatcher(&request.message.to.without_key());
        let slot = dispatcher.record.slot;
        self.dispatchers
            .add(&mut *self.routing.records.store, number, &request.message);
        let id = keys::encode_record(&request.message.stamp.id);
        self.routing
            .records
            .store
            .put_new(&keys::request_ready(slot, number), id);
        RequestRecord {
            state: RequestState::Ready,
            expires_ms: request.attempt_expiry_ms(self.routing.records.now_ms),
            number,
            ..request
        }
    }

    /// Makes a request wait until `due_ms`, in the given state.
    pub(super) fn delay_request(
        &mut self,
        request: RequestRecord,
        state: RequestState,
        due_ms: u64,
    ) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        if matches!(state, RequestState::Accepted(_)) && self.keeps_claim(&request)? {
            self.leave_section(&request);
        } else {
            self.unindex_request(&request)?;
        }
        let number = self.next_request_number(&request.message);
        let slot = self.dispatchers.slot(&service);
        let id = keys::encode_record(&request.message.stamp.id);
        self.routing
            .records
            .store
            .put(&keys::request_timed(slot, due_ms, number), id);
        self.timers.set(
            &mut *self.routing.records.store,
            TimerKind::Service,
            slot,
            number,
            due_ms,
            &service,
        );
        self.routing.records.store_request(&RequestRecord {
            state,
            number,
            ..request
        });
        self.send_ready(&service)
    }

    /// Retries or abandons the requests of a service that are due.
    pub(crate) fn process_due_requests(&mut self, service: &Address) -> Result<(), ShardError> {
        let slot = self.dispatchers.slot(service);
        let from = keys::requests(slot, keys::RequestSection::Timed);
        let until = keys::request_timed(slot, self.routing.records.now_ms.saturating_add(1), 0);
        if slot == 0 {
            return Ok(());
        }
        for (key, bytes) in crate::shard::scan_range(&*self.routing.records.store, from, &until)? {
            let id: MessageId = decode(&key, &bytes)?;
            let Some(mut request) = self.routing.records.open_request(id)? else {
                continue;
            };
            if request.final_expiry_ms() <= self.routing.records.now_ms {
                let reason = self.routing.records.wording().request_expired();
                self.abandon_request(&request, reason)?;
                continue;
            }
            if matches!(request.state, RequestState::Accepted(_)) {
                let reason = "the service accepted the request, but did not reply in the time that it specified";
                if self.counts_lost_attempt(&request) {
                    self.lose_attempt(request, reason)?;
                    continue;
                }
                request.attempts += 1;
                self.routing.records.note_no_response(&request, reason);
            }
            self.unindex_request(&request)?;
            self.ready_request(request)?;
        }
        self.send_ready(service)
    }

    /// Removes a request whose attempt is over from its section of the index.
    pub(super) fn unindex_request(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        self.leave_section(request);
        self.drop_claim(request.message.stamp.id)
    }

    fn leave_section(&mut self, request: &RequestRecord) {
        let service = request.message.to.without_key();
        let slot = self.dispatchers.slot(&service);
        let number = request.number;
        match request.state {
            RequestState::Ready => {
                self.routing
                    .records
                    .store
                    .delete(&keys::request_ready(slot, number));
                self.dispatchers
                    .remove(&mut *self.routing.records.store, &service, number);
            }
            RequestState::BackingOff(due_ms) | RequestState::Accepted(due_ms) => {
                self.routing
                    .records
                    .store
                    .delete(&keys::request_timed(slot, due_ms, number));
                let store = &mut *self.routing.records.store;
                self.timers
                    .cancel(store, TimerKind::Service, slot, number, due_ms);
            }
            RequestState::Held => {
                if let Some(sender) = ordered_sender(&request.message) {
                    self.routing
                        .records
                        .store
                        .delete(&keys::request_held(slot, &sender, number));
                }
            }
        }
    }

    /// Removes a finished request, and releases those that it blocked.
    pub(super) fn remove_request(&mut self, request: &RequestRecord) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        self.unindex_request(request)?;
        self.routing.records.delete_request(request);
        self.dispatchers
            .deliveries
            .remove(&request.message.stamp.id);
        let dispatcher = self.dispatcher(&service);
        dispatcher.record.waiting = dispatcher.record.waiting.saturating_sub(1);
        dispatcher.changed = true;
        self.release_sender(&request.message)?;
        self.send_ready(&service)
    }

    pub(super) fn next_request_number(&mut self, message: &Message) -> u64 {
        let dispatcher = self.dispatcher(&message.to.without_key());
        let number = dispatcher.record.next;
        dispatcher.record.next += 1;
        dispatcher.changed = true;
        number
    }
}

impl Records {
    /// Deletes the records of a request, except for its index entry.
    pub(super) fn delete_request(&mut self, request: &RequestRecord) {
        let id = request.message.stamp.id;
        self.meta.link(keys::REQUEST, &id.0);
        self.store.delete(&keys::request(id));
        if let Some(call) = request.message.intent.call_id() {
            self.store.delete(&keys::request_of_call(&call));
            if self.tracks_calls() {
                self.store.delete(&keys::call_error(&call));
            }
            if self.semantics.streams_chunks() {
                self.store.delete(&keys::call_stream(&call));
            }
        }
    }

    pub(super) fn store_request(&mut self, request: &RequestRecord) {
        self.write_request(request, false);
    }

    pub(super) fn write_request(&mut self, request: &RequestRecord, is_new: bool) {
        let bytes = keys::encode_record(request);
        self.meta.link(keys::REQUEST, &bytes);
        self.put_request_key(&keys::request(request.message.stamp.id), bytes, is_new);
    }

    pub(super) fn put_request_key(&mut self, key: &[u8], value: Bytes, is_new: bool) {
        if is_new {
            self.store.put_new(key, value);
        } else {
            self.store.put(key, value);
        }
    }
}
