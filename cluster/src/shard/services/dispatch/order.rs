//! Controls the order and concurrency of service requests.
//!
//! A `send` to an external service blocks the instance's later messages to that service until it is answered, accepted
//! or abandoned. Senders never block each other.

use crate::shard::Workers;
use transport::Address;

use super::ShardError;
use super::deliveries::Delivery;
use crate::builtin::BuiltIn;
use crate::entries::action::Action;
use crate::keys::{self, decode};
use crate::limits::SERVICE_CONCURRENCY_MAX;
use crate::message::Message;
use crate::record::{RequestRecord, RequestState};

impl Workers {
    /// Queues a new request behind its sender's earlier ones. If the store is known to have none of its keys, `is_new`
    /// keeps a request that ends soon off the disk.
    pub(crate) fn enter_request(
        &mut self,
        request: RequestRecord,
        is_new: bool,
    ) -> Result<(), ShardError> {
        let service = request.message.to.without_key();
        let id = request.message.stamp.id;
        if let Some(call) = request.message.intent.call_id() {
            let key = keys::request_of_call(&call);
            self.routing
                .records
                .put_request_key(&key, keys::encode_record(&id), is_new);
        }
        let dispatcher = self.dispatcher(&service);
        dispatcher.record.waiting += 1;
        dispatcher.changed = true;
        let slot = dispatcher.record.slot;
        if let Some(sender) = ordered_sender(&request.message) {
            let holder = keys::request_holder(slot, &sender);
            if self.routing.records.store.get(&holder)?.is_some() {
                self.dispatchers.deliveries.set(&request, Delivery::Queued);
                return self.hold_request(request, slot, &sender);
            }
            if is_blocking(&request.message) {
                self.routing
                    .records
                    .store
                    .put(&holder, keys::encode_record(&id));
            }
        }
        let request = self.index_as_ready(request);
        self.routing.records.write_request(&request, is_new);
        let earlier = self.routing.records.actions.len();
        self.send_ready_with(&service, Some(&request))?;
        // Adding the row first would cost every request a write.
        let sends_it =
            |action: &Action| matches!(action, Action::Dispatch(sent) if sent.stamp.id == id);
        if !self.routing.records.actions[earlier..].iter().any(sends_it) {
            self.dispatchers.deliveries.set(&request, Delivery::Queued);
        }
        Ok(())
    }

    fn hold_request(
        &mut self,
        request: RequestRecord,
        slot: u64,
        sender: &Address,
    ) -> Result<(), ShardError> {
        let number = self.next_request_number(&request.message);
        let id = keys::encode_record(&request.message.stamp.id);
        self.routing
            .records
            .store
            .put(&keys::request_held(slot, sender, number), id);
        self.routing.records.store_request(&RequestRecord {
            state: RequestState::Held,
            number,
            ..request
        });
        Ok(())
    }

    /// Unblocks the sender's requests that waited for `message`, up to and including the next blocking one.
    pub(super) fn release_sender(&mut self, message: &Message) -> Result<(), ShardError> {
        let Some(sender) = ordered_sender(message) else {
            return Ok(());
        };
        let slot = self.dispatchers.slot(&message.to.without_key());
        let holder = keys::request_holder(slot, &sender);
        let id = keys::encode_record(&message.stamp.id);
        if self.routing.records.store.get(&holder)?.as_ref() != Some(&id) {
            return Ok(());
        }
        self.routing.records.store.delete(&holder);
        let from = keys::requests_held(slot, &sender);
        let until = keys::request_held(slot, &sender, u64::MAX);
        while let Some((key, bytes)) = self
            .routing
            .records
            .store
            .scan(&from, Some(&until), 1)?
            .pop()
        {
            self.routing.records.store.delete(&key);
            let Some(request) = self.routing.records.open_request(decode(&key, &bytes)?)? else {
                continue;
            };
            let holds = is_blocking(&request.message);
            if holds {
                self.routing.records.store.put(&holder, bytes);
            }
            self.ready_request(request)?;
            if holds {
                break;
            }
        }
        Ok(())
    }

    /// Increases the concurrency of a service that has responded.
    pub(super) fn widen(&mut self, service: &Address) {
        if is_external(service) {
            let dispatcher = self.dispatcher(service);
            dispatcher.record.concurrency =
                (dispatcher.record.concurrency + 1).min(SERVICE_CONCURRENCY_MAX);
            dispatcher.changed = true;
        }
    }

    /// Halves the concurrency of an overloaded service.
    pub(super) fn narrow(&mut self, service: &Address) {
        if is_external(service) {
            let dispatcher = self.dispatcher(service);
            dispatcher.record.concurrency = (dispatcher.record.concurrency / 2).max(1);
            dispatcher.changed = true;
        }
    }
}

/// Returns whether a service is not built in. Only external services get ordering and adaptive concurrency.
pub(super) fn is_external(service: &Address) -> bool {
    BuiltIn::of(service.name()).is_none()
}

/// Returns the sender whose messages must stay in order. Clients have no ordering.
pub(super) fn ordered_sender(message: &Message) -> Option<Address> {
    if is_external(&message.to) {
        message.from.clone()
    } else {
        None
    }
}

/// Returns whether a message blocks its sender's later ones. A call does not, because the caller itself waits.
fn is_blocking(message: &Message) -> bool {
    message.intent.call_id().is_none()
}
