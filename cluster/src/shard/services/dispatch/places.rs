//! Moves requests between the sections of the request index.
//!
//! A request is in exactly one section, and every request that waits for a time has a timer.

use crate::shard::{Records, Workers};
use transport::{Address, MessageId};

use super::ShardError;
use super::order::ordered_sender;
use crate::keys::{self, decode};
use crate::message::Message;
use crate::record::{RequestPlace, RequestRecord};
use crate::shard::state::timers::TimerKind;

impl Workers {
    /// Marks a request as ready to send.
    pub(super) fn ready_request(&mut self, request: RequestRecord) -> Result<(), ShardError> {
        let number = self.next_place(&request.message);
        let slot = self.dispatchers.slot(&request.message.to.without_key());
        let id = keys::encode_record(&request.message.stamp.id);
        self.outbox
            .records
            .store
            .put(&keys::request_ready(slot, number), id);
        self.outbox.records.keep_request(&RequestRecord {
            place: RequestPlace::Ready,
            number,
            ..request
        });
        Ok(())
    }

    /// Makes a request wait until `due_ms`, in the given state.
    pub(super) fn time_request(
        &mut self,
        request: RequestRecord,
        place: RequestPlace,
        due_ms: u64,
    ) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        self.leave_place(&request);
        let number = self.next_place(&request.message);
        let slot = self.dispatchers.slot(&service);
        let id = keys::encode_record(&request.message.stamp.id);
        self.outbox
            .records
            .store
            .put(&keys::request_timed(slot, due_ms, number), id);
        self.timers.set(
            &mut *self.outbox.records.store,
            TimerKind::Service,
            slot,
            number,
            due_ms,
            &service,
        );
        self.outbox.records.keep_request(&RequestRecord {
            place,
            number,
            ..request
        });
        self.ask_more(&service)
    }

    /// Retries or abandons the requests of a service that are due.
    pub(crate) fn time_of_requests(&mut self, service: &Address) -> Result<(), ShardError> {
        let slot = self.dispatchers.slot(service);
        let from = keys::requests(slot, keys::RequestOrder::Timed);
        let until = keys::request_timed(slot, self.outbox.records.now_ms.saturating_add(1), 0);
        if slot == 0 {
            return Ok(());
        }
        for (key, bytes) in crate::shard::scan_range(&*self.outbox.records.store, from, &until)? {
            let id: MessageId = decode(&key, &bytes)?;
            let Some(mut request) = self.outbox.records.open_request(id)? else {
                continue;
            };
            if request.expires_ms <= self.outbox.records.now_ms {
                let reason = self.outbox.records.wording().request_expired();
                self.give_up_request(&request, reason)?;
                continue;
            }
            self.leave_place(&request);
            if matches!(request.place, RequestPlace::Taken(_)) {
                request.attempts += 1;
                let reason = "the service accepted the request, but did not reply in the time that it specified";
                self.outbox.records.note_silence(&request, reason);
            }
            self.ready_request(request)?;
        }
        self.ask_more(service)
    }

    /// Removes a request from its section of the index.
    pub(super) fn leave_place(&mut self, request: &RequestRecord) {
        let service = request.message.to.without_key();
        let slot = self.dispatchers.slot(&service);
        let number = request.number;
        match request.place {
            RequestPlace::Ready => {
                self.outbox
                    .records
                    .store
                    .delete(&keys::request_ready(slot, number));
                self.dispatcher(&service).remove(number);
            }
            RequestPlace::Resting(due_ms) | RequestPlace::Taken(due_ms) => {
                self.outbox
                    .records
                    .store
                    .delete(&keys::request_timed(slot, due_ms, number));
                let store = &mut *self.outbox.records.store;
                self.timers
                    .cancel(store, TimerKind::Service, slot, number, due_ms);
            }
            RequestPlace::Held => {
                if let Some(sender) = ordered_sender(&request.message) {
                    self.outbox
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
        self.leave_place(request);
        self.outbox.records.forget_request(request);
        let dispatcher = self.dispatcher(&service);
        dispatcher.record.waiting = dispatcher.record.waiting.saturating_sub(1);
        dispatcher.changed = true;
        self.release_sender(&request.message)?;
        self.ask_more(&service)
    }

    pub(super) fn next_place(&mut self, message: &Message) -> u64 {
        let dispatcher = self.dispatcher(&message.to.without_key());
        let number = dispatcher.record.next;
        dispatcher.record.next += 1;
        dispatcher.changed = true;
        number
    }
}

impl Records {
    /// Deletes the records of a request, except for its index entry.
    pub(super) fn forget_request(&mut self, request: &RequestRecord) {
        let id = request.message.stamp.id;
        self.meta.link(keys::REQUEST, &id.0);
        self.store.delete(&keys::request(id));
        if let Some(call) = request.message.intent.asks() {
            self.store.delete(&keys::request_of_call(&call));
            if self.tracks_calls() {
                self.store.delete(&keys::call_error(&call));
            }
        }
    }

    pub(super) fn keep_request(&mut self, request: &RequestRecord) {
        let bytes = keys::encode_record(request);
        self.meta.link(keys::REQUEST, &bytes);
        self.store
            .put(&keys::request(request.message.stamp.id), bytes);
    }
}
