//! Deduplicates gateway requests by the gateway's sequence number and the client's idempotency key.
//!
//! A request takes effect once, and every repetition gets the stored outcome. That makes the text of a rejection part
//! of the replicated state; see `wording`.

mod gateways;
pub(crate) mod idempotency;
pub(super) mod operations;

use transport::{Address, MessageId, Stamp};

use crate::codes;
use crate::entries::command::GatewayHeader;
use crate::entries::outcome::{Outcome, Progress, Receipt, Rejection};
use crate::keys;
use crate::record::{Failure, InstanceStatus, MessageFate};
use crate::shard::state::rounds::Work;
use crate::shard::{Records, Routing, Shard, ShardError, TrackedRequest, Workers};
use gateways::Lookup;

pub(crate) use gateways::RequestWindows;
pub(crate) use idempotency::NextExpiry;

impl Shard {
    /// Runs a request unless it is a duplicate. `act` performs or rejects it.
    pub(crate) fn request(
        &mut self,
        gateway: &GatewayHeader,
        target: &Address,
        act: impl FnOnce(&mut Workers) -> Result<Option<Rejection>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &self.workers.routing.records;
        let (home, here) = (records.shard_of(target), records.identity.shard);
        if home != here {
            let message =
                format!("{target} belongs to shard {home}, but the request reached shard {here}");
            return Ok(Outcome::Rejected(Rejection::new(
                codes::WRONG_SHARD,
                message,
            )));
        }
        self.own_request(gateway, Some(target), act)
    }

    /// Like [`Shard::request`], without the check that this shard owns the target.
    pub(crate) fn own_request(
        &mut self,
        gateway: &GatewayHeader,
        target: Option<&Address>,
        act: impl FnOnce(&mut Workers) -> Result<Option<Rejection>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &mut self.workers.routing.records;
        let width = records.limits.gateway_window;
        let known = self
            .gateways
            .lookup(&*records.store, gateway.origin, width)?;
        #[cfg(debug_assertions)]
        let known = if records.is_mutant(crate::shard::Mutant::SkipGatewayDedup) {
            Lookup::New
        } else {
            known
        };
        if let Lookup::Answered(outcome) = known {
            return Ok(repeated(outcome));
        }
        let idempotency = gateway.idempotency.as_ref().zip(target);
        let scope =
            idempotency.map(|(idempotency, target)| idempotency::scope(target, &idempotency.key));
        if let (Some(scope), Some(idempotency)) = (&scope, &gateway.idempotency) {
            let now_ms = records.now_ms;
            records.expiry.sweep(&mut *records.store, now_ms)?;
            let known = idempotency::lookup(&*records.store, scope, idempotency, now_ms)?;
            if let Some(outcome) = known {
                let outcome = repeated(outcome);
                self.remember(gateway, &outcome);
                return Ok(outcome);
            }
        }
        let outcome = self.act(gateway, target, act)?;
        self.remember(gateway, &outcome);
        let accepted = matches!(outcome, Outcome::Accepted(_));
        if let (Some(scope), Some(idempotency), true) = (scope, &gateway.idempotency, accepted) {
            let records = &mut self.workers.routing.records;
            let is_webhook = idempotency.is_of_webhook() && records.semantics.retains_webhook_ids();
            let retention_ms = if is_webhook {
                crate::limits::WEBHOOK_ID_MS
            } else {
                records.limits.idempotency_ms
            };
            let expires_ms = records.now_ms.saturating_add(retention_ms);
            idempotency::remember(
                &mut *records.store,
                &mut records.meta,
                &scope,
                idempotency.digest,
                expires_ms,
                &outcome,
            )?;
            records.expiry.note(expires_ms);
        }
        Ok(outcome)
    }

    fn act(
        &mut self,
        gateway: &GatewayHeader,
        target: Option<&Address>,
        act: impl FnOnce(&mut Workers) -> Result<Option<Rejection>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &mut self.workers.routing.records;
        records.meta.hybrid = records
            .meta
            .hybrid
            .merge(gateway.stamp.time, records.now_ms);
        records.tracked = Some(TrackedRequest {
            message: gateway.stamp.id,
            instance: target.filter(|target| target.key().is_some()).cloned(),
            progress: Progress::Queued,
            can_reject: true,
            rejection: None,
            round: None,
        });
        let rejection = act(&mut self.workers)?;
        let mut tracked = self.workers.routing.records.tracked.take();
        let later = tracked
            .as_mut()
            .and_then(|tracked| tracked.rejection.take());
        let rejection = rejection.or(later);
        if rejection.is_none()
            && let Some((cause, round)) = tracked.as_ref().and_then(|tracked| tracked.round)
        {
            let records = &mut self.workers.routing.records;
            records.set_round(Work::Request(cause), round + 1)?;
        }
        Ok(match (rejection, tracked) {
            (Some(rejection), _) => Outcome::Rejected(rejection),
            (None, Some(tracked)) => Outcome::Accepted(Receipt {
                message: gateway.stamp.id,
                instance: tracked.instance,
                progress: tracked.progress,
                duplicate: false,
            }),
            (None, None) => Outcome::Done,
        })
    }

    fn remember(&mut self, gateway: &GatewayHeader, outcome: &Outcome) {
        let records = &mut self.workers.routing.records;
        let width = records.limits.gateway_window;
        let (store, meta) = (&mut *records.store, &mut records.meta);
        self.gateways
            .remember(store, meta, gateway.origin, width, outcome);
    }
}

impl Routing {
    /// Rejects a gateway request while the run queue is too long.
    pub(crate) fn busy(&self) -> Option<Rejection> {
        let (jobs, records) = (self.queue.len(), &self.records);
        (jobs > records.limits.queue_soft).then(|| Rejection {
            code: codes::BUSY.to_owned(),
            message: records.wording().queue_busy(jobs, records.identity.shard),
            retry_after_ms: Some(1000),
        })
    }
}

impl Workers {
    /// Rejects a gateway request while the instance's mailbox is too long.
    pub(crate) fn mailbox_busy(
        &mut self,
        address: &Address,
    ) -> Result<Option<Rejection>, ShardError> {
        if address.key().is_none() {
            return Ok(None);
        }
        let waiting = self.mailbox_length(address)?;
        let records = &self.routing.records;
        let (messages, is_busy) = if records.semantics.protects_mailboxes() {
            let (waiting, queued) = (waiting.unwrap_or(0), self.routing.queued_for(address));
            (
                waiting + queued,
                records.limits.is_mailbox_busy(waiting, queued),
            )
        } else {
            let is_busy = waiting.is_some_and(|it| it >= records.limits.mailbox_soft);
            (waiting.unwrap_or(0), is_busy)
        };
        Ok(is_busy.then(|| Rejection {
            code: codes::BUSY.to_owned(),
            message: records.wording().mailbox_busy(messages, address),
            retry_after_ms: Some(1000),
        }))
    }

    /// Returns the number of messages in an instance's mailbox, or `None` if the instance does not exist.
    pub(crate) fn mailbox_length(&mut self, address: &Address) -> Result<Option<u64>, ShardError> {
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(None);
        };
        let waiting = instance.record.mailbox.waiting;
        self.cache.put(handle, instance);
        Ok(Some(waiting))
    }

    /// Returns whether the instance is running, or `None` if it does not exist.
    pub(crate) fn is_running(&mut self, address: &Address) -> Result<Option<bool>, ShardError> {
        let status = self.status_of(address)?;
        Ok(status.map(|status| status == InstanceStatus::Running))
    }

    /// Returns the instance's status, or `None` if it does not exist.
    pub(crate) fn status_of(
        &mut self,
        address: &Address,
    ) -> Result<Option<InstanceStatus>, ShardError> {
        let Some((handle, instance)) = self.take(address)? else {
            return Ok(None);
        };
        let status = instance.record.status;
        self.cache.put(handle, instance);
        Ok(Some(status))
    }
}

impl Records {
    /// Rejects the current client request if `message` is its message and a rejection can be returned to its sender.
    /// Returns whether the request was rejected.
    pub(crate) fn reject_tracked(&mut self, message: MessageId, cause: &Failure) -> bool {
        let tracked = self.tracked.as_mut();
        let is_current =
            |tracked: &&mut TrackedRequest| tracked.can_reject && tracked.message == message;
        let Some(tracked) = tracked.filter(is_current) else {
            return false;
        };
        tracked.rejection = Some(Rejection::new(&cause.code, cause.message.clone()));
        true
    }

    /// Sets whether a rejection can be returned to the sender of the current request.
    pub(crate) fn set_can_reject(&mut self, can_reject: bool) {
        if let Some(tracked) = &mut self.tracked {
            tracked.can_reject = can_reject;
        }
    }

    /// Records the instance that the current request reached.
    pub(crate) fn track_instance(&mut self, instance: &Address) {
        if let Some(tracked) = &mut self.tracked {
            tracked.instance = Some(instance.clone());
        }
    }

    /// Gives a message of the current request a record, unless its delivery has already left one.
    pub(crate) fn note_if_queued(&mut self, stamp: &Stamp, to: &Address) -> Result<(), ShardError> {
        let Some(tracked) = self.tracked.as_ref().filter(|it| it.rejection.is_none()) else {
            return Ok(());
        };
        let is_delivered = tracked.message == stamp.id && tracked.progress != Progress::Queued;
        if !is_delivered
            && self.semantics.records_queued_messages()
            && self.store.get(&keys::message(stamp.id))?.is_none()
        {
            let to = tracked.instance.as_ref().unwrap_or(to).clone();
            self.note(stamp, None, &to, MessageFate::Queued);
        }
        Ok(())
    }

    /// Records that the current request was forwarded to another shard.
    pub(crate) fn track_forwarded(&mut self) {
        if let Some(tracked) = &mut self.tracked {
            tracked.progress = Progress::Forwarded;
        }
    }
}

fn repeated(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Accepted(receipt) => Outcome::Accepted(Receipt {
            duplicate: true,
            ..receipt
        }),
        other => other,
    }
}
