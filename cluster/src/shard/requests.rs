//! Deduplicates gateway requests by the gateway's sequence number and the client's idempotency key.
//!
//! A request takes effect once, and every repetition gets the stored outcome. That makes the text of a rejection part
//! of the replicated state; see `wording`.

mod doors;
pub(crate) mod idempotency;

use transport::{Address, MessageId};

use crate::codes;
use crate::entries::command::DoorHeader;
use crate::entries::outcome::{Outcome, Progress, Receipt, Refusal};
use crate::record::{Failure, InstanceStatus};
use crate::shard::{Outbox, Records, Shard, ShardError, Watched, Workers};
use doors::Known;

pub(crate) use doors::Doors;
pub(crate) use idempotency::NextExpiry;

impl Shard {
    /// Runs a request unless it is a duplicate. `act` performs or rejects it.
    pub(crate) fn request(
        &mut self,
        door: &DoorHeader,
        target: &Address,
        act: impl FnOnce(&mut Workers) -> Result<Option<Refusal>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &self.workers.outbox.records;
        let (home, here) = (records.shard_of(target), records.identity.shard);
        if home != here {
            let what =
                format!("{target} belongs to shard {home}, but the request reached shard {here}");
            return Ok(Outcome::Refused(Refusal::new(codes::WRONG_SHARD, what)));
        }
        self.own_request(door, Some(target), act)
    }

    /// Like [`Shard::request`], without the check that this shard owns the target.
    pub(crate) fn own_request(
        &mut self,
        door: &DoorHeader,
        target: Option<&Address>,
        act: impl FnOnce(&mut Workers) -> Result<Option<Refusal>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &mut self.workers.outbox.records;
        let width = records.limits.door_window;
        let known = self.doors.known(&*records.store, door.origin, width)?;
        #[cfg(feature = "mutants")]
        let known = match records.is_mutant(crate::shard::Mutant::SkipDoorDedup) {
            true => Known::New,
            false => known,
        };
        if let Known::Answered(outcome) = known {
            return Ok(repeated(outcome));
        }
        let idempotency = door.idempotency.as_ref().zip(target);
        let scope =
            idempotency.map(|(idempotency, target)| idempotency::scope(target, &idempotency.key));
        if let (Some(scope), Some(idempotency)) = (&scope, &door.idempotency) {
            let now_ms = records.now_ms;
            records.expiry.sweep(&mut *records.store, now_ms)?;
            let known = idempotency::known(&*records.store, scope, idempotency, now_ms)?;
            if let Some(outcome) = known {
                let outcome = repeated(outcome);
                self.remember(door, &outcome);
                return Ok(outcome);
            }
        }
        let outcome = self.act(door, target, act)?;
        self.remember(door, &outcome);
        let accepted = matches!(outcome, Outcome::Accepted(_));
        if let (Some(scope), Some(idempotency), true) = (scope, &door.idempotency, accepted) {
            let records = &mut self.workers.outbox.records;
            let kept_ms = records.limits.idempotency_ms;
            let expires_ms = records.now_ms.saturating_add(kept_ms);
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
        door: &DoorHeader,
        target: Option<&Address>,
        act: impl FnOnce(&mut Workers) -> Result<Option<Refusal>, ShardError>,
    ) -> Result<Outcome, ShardError> {
        let records = &mut self.workers.outbox.records;
        records.meta.hybrid = records.meta.hybrid.merge(door.stamp.time, records.now_ms);
        records.watched = Some(Watched {
            message: door.stamp.id,
            instance: target.filter(|target| target.key().is_some()).cloned(),
            progress: Progress::Queued,
            is_told: true,
            refusal: None,
        });
        let refusal = act(&mut self.workers)?;
        let mut watched = self.workers.outbox.records.watched.take();
        let later = watched.as_mut().and_then(|watched| watched.refusal.take());
        Ok(match (refusal.or(later), watched) {
            (Some(refusal), _) => Outcome::Refused(refusal),
            (None, Some(watched)) => Outcome::Accepted(Receipt {
                message: door.stamp.id,
                instance: watched.instance,
                progress: watched.progress,
                duplicate: false,
            }),
            (None, None) => Outcome::Done,
        })
    }

    fn remember(&mut self, door: &DoorHeader, outcome: &Outcome) {
        let records = &mut self.workers.outbox.records;
        let width = records.limits.door_window;
        let (store, meta) = (&mut *records.store, &mut records.meta);
        self.doors
            .remember(store, meta, door.origin, width, outcome);
    }
}

impl Outbox {
    /// Rejects a gateway request while the run queue is too long.
    pub(crate) fn busy(&self) -> Option<Refusal> {
        let (jobs, records) = (self.queue.len(), &self.records);
        (jobs > records.limits.queue_soft).then(|| Refusal {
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
    ) -> Result<Option<Refusal>, ShardError> {
        if address.key().is_none() {
            return Ok(None);
        }
        let Some((place, instance)) = self.take(address)? else {
            return Ok(None);
        };
        let waiting = instance.record.mailbox.waiting;
        self.hot.put(place, instance);
        Ok(
            (waiting >= self.outbox.records.limits.mailbox_soft).then(|| Refusal {
                code: codes::BUSY.to_owned(),
                message: self.outbox.records.wording().mailbox_busy(waiting, address),
                retry_after_ms: Some(1000),
            }),
        )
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
        let Some((place, instance)) = self.take(address)? else {
            return Ok(None);
        };
        let status = instance.record.status;
        self.hot.put(place, instance);
        Ok(Some(status))
    }
}

impl Records {
    /// Rejects the current gateway request if `message` belongs to it and its sender would receive the rejection.
    /// Returns whether it did.
    pub(crate) fn refuse_watched(&mut self, message: MessageId, cause: &Failure) -> bool {
        let watched = self.watched.as_mut();
        let is_it = |watched: &&mut Watched| watched.is_told && watched.message == message;
        let Some(watched) = watched.filter(is_it) else {
            return false;
        };
        watched.refusal = Some(Refusal::new(&cause.code, cause.message.clone()));
        true
    }

    /// Sets whether the sender of the current request would receive a rejection.
    pub(crate) fn tell_watched(&mut self, is_told: bool) {
        if let Some(watched) = &mut self.watched {
            watched.is_told = is_told;
        }
    }

    /// Records the instance that the current request reached.
    pub(crate) fn watch_at(&mut self, instance: &Address) {
        if let Some(watched) = &mut self.watched {
            watched.instance = Some(instance.clone());
        }
    }

    /// Records that the current request was forwarded to another shard.
    pub(crate) fn watch_forwarded(&mut self) {
        if let Some(watched) = &mut self.watched {
            watched.progress = Progress::Forwarded;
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
