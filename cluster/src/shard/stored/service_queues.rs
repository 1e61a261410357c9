//! The service queues of semantics version 1, which old logs still need. Later versions use `dispatch`.
//!
//! An external service has one queue, in the home shard of its name; a built-in service has one in every shard. A
//! message is retried until it is acknowledged or expires. An unresponsive service backs off exponentially and blocks
//! no other.
//!
//! The error texts in this file are stored under version 1, and must not change.

use std::collections::BTreeMap;

use transport::{Address, MessageId};

use crate::builtin::BuiltIn;
use crate::codes;
use crate::entries::action::{Action, ServiceCall};
use crate::keys::{self, decode, number_of};
use crate::message::Message;
use crate::record::{Failure, MessageFate, ServiceItem, ServiceRecord};
use crate::shard::state::timers::TimerKind;
use crate::shard::{Routing, ShardError, Workers};
use crate::store::{StateRead, StateStore};

/// The in-memory state of one service.
pub(crate) struct Service {
    pub(crate) record: ServiceRecord,
    /// The first messages of the queue, which may be in flight concurrently.
    window: BTreeMap<u64, ServiceItem>,
    changed: bool,
}

#[derive(Default)]
pub(crate) struct Services {
    all: BTreeMap<Address, Service>,
}

impl Services {
    pub(crate) fn load(store: &dyn StateRead, window: u64) -> Result<Services, ShardError> {
        let mut services = Services::default();
        for (key, bytes) in crate::shard::scan_all(store, keys::SERVICE)? {
            let record: ServiceRecord = decode(&key, &bytes)?;
            let mut service = Service {
                record,
                window: BTreeMap::new(),
                changed: false,
            };
            service.fill(store, window)?;
            let address = service.record.service.clone();
            services.all.insert(address, service);
        }
        Ok(services)
    }

    pub(crate) fn write(&mut self, store: &mut dyn StateStore) {
        for (address, service) in &mut self.all {
            if std::mem::take(&mut service.changed) {
                store.put(
                    &keys::service(address),
                    keys::encode_record(&service.record),
                );
            }
        }
    }

    pub(crate) fn names(&self) -> Vec<Address> {
        self.all.keys().cloned().collect()
    }

    /// Returns the requests that the leader may send now.
    pub(crate) fn outstanding(&self) -> Vec<Action> {
        let awake = self
            .all
            .values()
            .filter(|service| service.record.backoff_until_ms.is_none());
        awake.flat_map(|service| service.calls(0)).collect()
    }

    pub(crate) fn hash(&self, hasher: &mut blake3::Hasher) {
        for service in self.all.values() {
            hasher.update(&keys::encode_record(&service.record));
        }
    }
}

impl Service {
    /// Loads queued messages until `width` are in flight. Returns a lower bound for the numbers of the added ones.
    fn fill(&mut self, store: &dyn StateRead, width: u64) -> Result<u64, ShardError> {
        let after = self.window.last_key_value().map_or(0, |(last, _)| *last);
        let capacity = width.saturating_sub(self.window.len() as u64) as usize;
        let slot = self.record.slot;
        if capacity > 0 && self.record.waiting > self.window.len() as u64 {
            let from = keys::service_item(slot, after + 1);
            let until = keys::service_item(slot, u64::MAX);
            for (key, bytes) in store.scan(&from, Some(&until), capacity)? {
                self.window.insert(number_of(&key)?, decode(&key, &bytes)?);
            }
        }
        Ok(after + 1)
    }

    fn calls(&self, from: u64) -> Vec<Action> {
        let items = self.window.range(from..).map(|(_, item)| item);
        let call = |item: &ServiceItem| {
            Action::Perform(ServiceCall {
                service: self.record.service.clone(),
                stamp: item.message.stamp.clone(),
                from: item.message.from.clone(),
                body: item.message.body.clone(),
                attempt: item.attempts,
                expires_ms: item.expires_ms,
            })
        };
        items.map(call).collect()
    }
}

impl Routing {
    /// Returns whether the address is a built-in service that no worker replaces. Each shard performs those requests
    /// itself, so that no shard handles the I/O of all.
    pub(crate) fn is_performed_here(&self, to: &Address) -> bool {
        to.key().is_none() && BuiltIn::of(to.name()).is_some() && self.programs.active(to).is_none()
    }
}

impl Workers {
    /// Adds a message to the queue of its target service.
    pub(crate) fn service_put(&mut self, message: Message) -> Result<(), ShardError> {
        let name = message.to.without_key();
        if !self.services.all.contains_key(&name) {
            self.routing.records.meta.slots += 1;
            let record = ServiceRecord {
                service: name.clone(),
                slot: self.routing.records.meta.slots,
                next: 1,
                waiting: 0,
                failures: 0,
                backoff_until_ms: None,
            };
            let service = Service {
                record,
                window: BTreeMap::new(),
                changed: true,
            };
            self.services.all.insert(name.clone(), service);
        }
        let Some(service) = self.services.all.get_mut(&name) else {
            return Ok(());
        };
        if service.record.waiting >= self.routing.records.limits.service_queue {
            let cause = Failure::new(
                codes::SERVICE_FULL,
                format!(
                    "{} messages wait for the service {name} already (limit `service_queue`)",
                    service.record.waiting
                ),
            );
            return self.routing.records.dead_letter(message, cause, None);
        }
        let item = ServiceItem {
            expires_ms: self
                .routing
                .records
                .now_ms
                .saturating_add(self.routing.records.limits.service_time_to_live_ms),
            attempts: 0,
            message,
        };
        let bytes = keys::encode_record(&item);
        self.routing.records.meta.link(keys::SERVICE_ITEM, &bytes);
        self.routing.records.store.put(
            &keys::service_item(service.record.slot, service.record.next),
            bytes,
        );
        service.record.next += 1;
        service.record.waiting += 1;
        service.changed = true;
        let message = item.message;
        self.routing
            .records
            .note_message(&message, MessageFate::Service { attempts: 0 });
        self.service_send(&name)
    }

    /// Sends queued messages up to the concurrency limit, unless the service is backing off.
    fn service_send(&mut self, name: &Address) -> Result<(), ShardError> {
        let Some(service) = self.services.all.get_mut(name) else {
            return Ok(());
        };
        let first = service.fill(
            &*self.routing.records.store,
            self.routing.records.limits.service_window,
        )?;
        if service.record.backoff_until_ms.is_none() {
            let calls = service.calls(first);
            self.routing.records.actions.extend(calls);
        }
        Ok(())
    }

    /// Removes a message that the service acknowledged, and returns it if it was still queued.
    pub(crate) fn service_done(
        &mut self,
        name: &Address,
        id: MessageId,
    ) -> Result<Option<Message>, ShardError> {
        let Some((number, item)) = self.service_find(name, id) else {
            return Ok(None);
        };
        let Some(service) = self.services.all.get_mut(name) else {
            return Ok(None);
        };
        service.record.failures = 0;
        let backoff_end = service.record.backoff_until_ms.take();
        let slot = service.record.slot;
        service.changed = true;
        if let Some(due_ms) = backoff_end {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Service,
                slot,
                0,
                due_ms,
            );
        }
        self.service_remove(name, number);
        if let (Some(_), Some(service)) = (backoff_end, self.services.all.get(name)) {
            let calls = service.calls(0);
            self.routing.records.actions.extend(calls);
        }
        self.service_send(name)?;
        Ok(Some(item.message))
    }

    /// Handles a timeout: backs off and retries, unless the message has expired.
    pub(crate) fn service_timed_out(
        &mut self,
        name: &Address,
        id: MessageId,
        reason: &str,
    ) -> Result<(), ShardError> {
        let Some((number, mut item)) = self.service_find(name, id) else {
            return Ok(());
        };
        item.attempts += 1;
        if item.expires_ms <= self.routing.records.now_ms {
            self.service_remove(name, number);
            let cause = Failure::new(
                codes::SERVICE_SILENT,
                format!(
                    "the service {name} did not acknowledge the message in {} attempts: {reason}",
                    item.attempts
                ),
            );
            self.routing
                .records
                .dead_letter(item.message, cause, None)?;
            return self.service_send(name);
        }
        let Some(service) = self.services.all.get_mut(name) else {
            return Ok(());
        };
        let slot = service.record.slot;
        let bytes = keys::encode_record(&item);
        self.routing.records.meta.link(keys::SERVICE_ITEM, &bytes);
        self.routing
            .records
            .store
            .put(&keys::service_item(slot, number), bytes);
        let attempts = item.attempts;
        let message = item.message.clone();
        service.window.insert(number, item);
        service.changed = true;
        // Requests that were in flight together and time out count as one failure.
        if service.record.backoff_until_ms.is_none() {
            service.record.failures += 1;
            let doublings = service.record.failures.min(32) - 1;
            let backoff_ms = self
                .routing
                .records
                .limits
                .service_backoff_min_ms
                .saturating_mul(1 << doublings)
                .min(self.routing.records.limits.service_backoff_max_ms);
            let due_ms = self.routing.records.now_ms.saturating_add(backoff_ms);
            service.record.backoff_until_ms = Some(due_ms);
            self.timers.set(
                &mut *self.routing.records.store,
                TimerKind::Service,
                slot,
                0,
                due_ms,
                name,
            );
        }
        self.routing.records.note_still_waiting(&message, attempts)
    }

    /// Turns an oversized message into a dead letter, so that those behind it can continue.
    pub(crate) fn service_too_large(
        &mut self,
        name: &Address,
        id: MessageId,
        reason: &str,
    ) -> Result<(), ShardError> {
        let Some((number, item)) = self.service_find(name, id) else {
            return Ok(());
        };
        self.service_remove(name, number);
        let cause = Failure::new(
            codes::TOO_LARGE,
            format!("the message cannot be sent to the service {name}: {reason}"),
        );
        self.routing
            .records
            .dead_letter(item.message, cause, None)?;
        self.service_send(name)
    }

    /// Resumes a service after its backoff.
    pub(crate) fn end_service_backoff(&mut self, name: &Address) -> Result<(), ShardError> {
        let now_ms = self.routing.records.now_ms;
        let Some(service) = self.services.all.get_mut(name) else {
            return Ok(());
        };
        if service
            .record
            .backoff_until_ms
            .is_none_or(|due| due > now_ms)
        {
            return Ok(());
        }
        service.record.backoff_until_ms = None;
        service.changed = true;
        let calls = service.calls(0);
        self.routing.records.actions.extend(calls);
        self.service_send(name)
    }

    /// Removes and returns all queued messages to a service, because a worker was deployed under its name.
    pub(crate) fn service_drain(&mut self, name: &Address) -> Result<Vec<Message>, ShardError> {
        let items = self.service_items(name)?.into_iter();
        Ok(items.map(|item| item.message).collect())
    }

    /// Deletes a queue and returns its items.
    pub(crate) fn service_items(&mut self, name: &Address) -> Result<Vec<ServiceItem>, ShardError> {
        let Some(mut service) = self.services.all.remove(name) else {
            return Ok(Vec::new());
        };
        let slot = service.record.slot;
        if let Some(due_ms) = service.record.backoff_until_ms.take() {
            self.timers.cancel(
                &mut *self.routing.records.store,
                TimerKind::Service,
                slot,
                0,
                due_ms,
            );
        }
        self.routing.records.store.delete(&keys::service(name));
        let from = keys::service_item(slot, 0);
        let until = keys::service_item(slot, u64::MAX);
        let mut items = Vec::new();
        for (key, bytes) in crate::shard::scan_range(&*self.routing.records.store, from, &until)? {
            items.push(decode(&key, &bytes)?);
            self.routing.records.store.delete(&key);
        }
        Ok(items)
    }

    fn service_find(&self, name: &Address, id: MessageId) -> Option<(u64, ServiceItem)> {
        let service = self.services.all.get(name)?;
        let found = service
            .window
            .iter()
            .find(|(_, item)| item.message.stamp.id == id);
        found.map(|(number, item)| (*number, item.clone()))
    }

    fn service_remove(&mut self, name: &Address, number: u64) {
        if let Some(service) = self.services.all.get_mut(name) {
            service.window.remove(&number);
            service.record.waiting -= 1;
            service.changed = true;
            self.routing
                .records
                .meta
                .link(keys::SERVICE_ITEM, &number.to_be_bytes());
            self.routing
                .records
                .store
                .delete(&keys::service_item(service.record.slot, number));
        }
    }
}
