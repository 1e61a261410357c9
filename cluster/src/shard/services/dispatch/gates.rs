//! Enforces the limits of services and HTTP hosts, by granting permits in the home shard of each limit.
//!
//! One shard counts all attempts, so a limit is exact however many shards send requests. Waiting permits take turns like
//! the requests of a dispatcher. A shard without the limit grants at once, so shards may learn of it in any order.

use std::collections::BTreeMap;

use transport::{Address, Stamp};

use super::fair_queue::{TurnQueue, Turns};
use crate::hash;
use crate::invariants::{Violation, require};
use crate::keys;
use crate::limits::RATE_CATCH_UP_MS;
use crate::message::{Caller, Parcel, PermitId, PermitNotice, PermitStep};
use crate::record::{GateRecord, Permit, ServiceLimit};
use crate::shard::state::queue::Job;
use crate::shard::state::table::Table;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Routing, ShardError, Workers};
use crate::store::{StateRead, StateStore};

/// The permits that wait at one limit.
struct Waiting {
    queue: TurnQueue,
    ids: BTreeMap<u64, PermitId>,
}

/// All limits, and the permits of those whose home is this shard.
pub(super) struct Gates {
    pub(super) records: Table<Address, GateRecord>,
    permits: Table<(Address, PermitId), Permit>,
    waiting: BTreeMap<Address, Waiting>,
}

impl Gates {
    pub(super) fn load(store: &dyn StateRead, turns: &mut Turns) -> Result<Gates, ShardError> {
        let permits: Table<(Address, PermitId), Permit> = Table::load(store, keys::PERMITS)?;
        let mut waiting = BTreeMap::new();
        for ((target, id), permit) in permits.iter().filter(|(_, it)| !it.is_granted) {
            enqueue(&mut waiting, turns, target, *id, permit);
        }
        Ok(Gates {
            records: Table::load(store, keys::GATES)?,
            permits,
            waiting,
        })
    }

    pub(super) fn write(&mut self, store: &mut dyn StateStore) {
        self.records.write(store);
        self.permits.write(store);
    }

    pub(super) fn hash(&self, hasher: &mut blake3::Hasher) {
        self.records.hash(hasher);
        self.permits.hash(hasher);
    }

    /// Checks that each limit counts its permits.
    pub(super) fn validate(&self) -> Result<(), Violation> {
        let mut counted = 0;
        for (target, record) in self.records.iter() {
            let permits = self.permits.iter().filter(|((of, _), _)| of == target);
            let granted = permits.filter(|(_, permit)| permit.is_granted).count() as u64;
            let waiting = self.waiting.get(target).map_or(0, |it| it.ids.len()) as u64;
            require!(
                (record.active, record.waiting) == (granted, waiting),
                "the limit of {target} must count its {granted} granted and {waiting} waiting permits"
            );
            counted += granted + waiting;
        }
        require!(
            self.permits.iter().len() as u64 == counted,
            "every permit must be granted or queued at a limit"
        );
        Ok(())
    }

    /// Grants the next permit, if the limit allows it now.
    fn grant_next(
        &mut self,
        turns: &mut Turns,
        target: &Address,
        now_ms: u64,
    ) -> Option<(PermitId, Stamp)> {
        self.records
            .get(target)?
            .due_ms()
            .filter(|due_ms| *due_ms <= now_ms)?;
        let record = self.records.get_mut(target)?;
        let waiting = self.waiting.get_mut(target)?;
        let id = waiting
            .ids
            .remove(&waiting.queue.pop(turns, &mut record.next)?)?;
        record.active += 1;
        record.waiting -= 1;
        if let Some(rate) = record.limit.rate {
            let interval_us = rate.interval_us();
            let earliest_us = micros(now_ms.saturating_sub(RATE_CATCH_UP_MS));
            record.next_grant_us =
                (record.next_grant_us.max(earliest_us)).saturating_add(interval_us);
        }
        let permit = self.permits.get_mut(&(target.clone(), id))?;
        permit.is_granted = true;
        Some((id, permit.cause.clone()))
    }
}

impl GateRecord {
    /// Returns the time from which the next permit can be granted; `None` if none waits, or one must be released first.
    fn due_ms(&self) -> Option<u64> {
        let has_room = (self.limit.concurrency).is_none_or(|max| self.active < max.get());
        (self.waiting > 0 && has_room).then_some(self.next_grant_us.div_ceil(1000))
    }
}

fn micros(ms: u64) -> u64 {
    ms.saturating_mul(1000)
}

fn enqueue(
    all: &mut BTreeMap<Address, Waiting>,
    turns: &mut Turns,
    target: &Address,
    id: PermitId,
    permit: &Permit,
) {
    let waiting = all.entry(target.clone()).or_insert_with(|| Waiting {
        queue: TurnQueue::new(&keys::encode_record(target)),
        ids: BTreeMap::new(),
    });
    waiting.queue.add(turns, permit.caller, permit.number);
    waiting.ids.insert(permit.number, id);
}

impl Workers {
    /// Replaces a limit, or removes it if it limits nothing.
    pub(crate) fn set_service_limit(
        &mut self,
        target: &Address,
        limit: ServiceLimit,
    ) -> Result<(), ShardError> {
        let records = &mut self.dispatchers.gates.records;
        let record = records.get_or_insert_with(target, GateRecord::default);
        if record.limit.rate != limit.rate {
            // The interval of a lower rate must not delay the first request under the new one.
            record.next_grant_us = limit
                .rate
                .map_or(0, |_| micros(self.routing.records.now_ms));
        }
        record.limit = limit;
        self.grant_permits(target)?;
        if limit == ServiceLimit::default() {
            let gates = &mut self.dispatchers.gates;
            let keys = gates.permits.iter().map(|(key, _)| key);
            let granted: Vec<_> = keys.filter(|(of, _)| of == target).cloned().collect();
            granted.iter().for_each(|key| gates.permits.remove(key));
            gates.records.remove(target);
            gates.waiting.remove(target);
        }
        Ok(())
    }

    /// Replaces a granted permit with one that waits, at the same position in the order of arrival.
    pub(super) fn renew_permit(
        &mut self,
        ask: PermitNotice,
        caller: Caller,
        earlier: u64,
    ) -> Result<(), ShardError> {
        let gates = &mut self.dispatchers.gates;
        let id = PermitId {
            number: earlier,
            ..ask.id
        };
        let key = (ask.target.clone(), id);
        let granted = gates.permits.get(&key).filter(|permit| permit.is_granted);
        let position = granted.map(|permit| permit.number);
        if position.is_some()
            && let Some(record) = gates.records.get_mut(&ask.target)
        {
            record.active -= 1;
            gates.permits.remove(&key);
        }
        self.ask_gate(ask, caller, position)
    }

    /// Queues a request for a permit, by default behind all others.
    pub(super) fn ask_gate(
        &mut self,
        ask: PermitNotice,
        caller: Caller,
        position: Option<u64>,
    ) -> Result<(), ShardError> {
        let gates = &mut self.dispatchers.gates;
        let turns = &mut self.dispatchers.turns;
        let target = &ask.target;
        let key = (ask.target.clone(), ask.id);
        let is_granted = gates.permits.get(&key).map(|permit| permit.is_granted);
        let record = match (gates.records.get_mut(target), is_granted) {
            (Some(record), None) => record,
            (Some(_), Some(false)) => return Ok(()),
            (None, _) | (_, Some(true)) => {
                return (self.routing).send_permit(&ask.stamp, target, ask.id, PermitStep::Grant);
            }
        };
        if record.waiting == 0 && record.limit.rate.is_some() {
            // Idle time earns no burst.
            record.next_grant_us = record
                .next_grant_us
                .max(micros(self.routing.records.now_ms));
        }
        let permit = Permit {
            cause: ask.stamp,
            caller,
            number: position.unwrap_or(record.next),
            is_granted: false,
        };
        record.next += 1;
        record.waiting += 1;
        enqueue(&mut gates.waiting, turns, target, ask.id, &permit);
        gates.permits.get_or_insert_with(&key, || permit);
        self.grant_permits(target)
    }

    /// Removes a permit, whether it is granted or waits.
    pub(super) fn release_permit(
        &mut self,
        target: &Address,
        id: PermitId,
    ) -> Result<(), ShardError> {
        let gates = &mut self.dispatchers.gates;
        let turns = &mut self.dispatchers.turns;
        let key = (target.clone(), id);
        let (Some(permit), Some(record)) = (gates.permits.get(&key), gates.records.get_mut(target))
        else {
            return Ok(());
        };
        if permit.is_granted {
            record.active -= 1;
        } else if let Some(waiting) = gates.waiting.get_mut(target) {
            waiting.queue.remove(turns, permit.caller, permit.number);
            waiting.ids.remove(&permit.number);
            record.waiting -= 1;
        }
        gates.permits.remove(&key);
        self.grant_permits(target)
    }

    /// Grants the permits that a limit allows, and sets a timer if its rate holds back the next one.
    pub(crate) fn grant_permits(&mut self, target: &Address) -> Result<(), ShardError> {
        let gates = &mut self.dispatchers.gates;
        let turns = &mut self.dispatchers.turns;
        let now_ms = self.routing.records.now_ms;
        while let Some((id, cause)) = gates.grant_next(turns, target, now_ms) {
            self.routing
                .send_permit(&cause, target, id, PermitStep::Grant)?;
        }
        if let Some(due_ms) = gates.records.get(target).and_then(GateRecord::due_ms) {
            // Setting the same timer again replaces it, and one that is no longer needed grants nothing.
            let slot = hash::record(&keys::encode_record(target)) as u64;
            let store = &mut *self.routing.records.store;
            self.timers
                .set(store, TimerKind::Gate, slot, 0, due_ms, target);
        }
        Ok(())
    }

    /// Sends all grants again. A shard that no longer knows one releases it.
    pub(super) fn repeat_grants(&mut self) -> Result<(), ShardError> {
        let permits = self.dispatchers.gates.permits.iter();
        for ((target, id), permit) in permits.filter(|(_, permit)| permit.is_granted) {
            self.routing
                .send_permit(&permit.cause, target, *id, PermitStep::Grant)?;
        }
        Ok(())
    }
}

impl Routing {
    /// Sends a grant to the shard of its request, and any other step to the home shard of the limit.
    pub(super) fn send_permit(
        &mut self,
        cause: &Stamp,
        target: &Address,
        id: PermitId,
        step: PermitStep,
    ) -> Result<(), ShardError> {
        let shard = match step {
            PermitStep::Grant => id.shard,
            PermitStep::Ask(_) | PermitStep::Renew { .. } | PermitStep::Release => {
                self.records.shard_of(target)
            }
        };
        let parcel = Parcel::Permit(PermitNotice {
            stamp: self.records.own_stamp(Some(cause)),
            target: target.clone(),
            id,
            step,
        });
        if shard == self.records.identity.shard {
            self.push(Job::Parcel(parcel));
            return Ok(());
        }
        self.send_to(shard, parcel)
    }
}
