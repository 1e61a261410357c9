//! Indexes and counts the runs by what they wait for, and lists those that may be part of a deadlock.
//!
//! An idle instance has no entry, and a turn that leaves it idle writes nothing here.

use std::collections::BTreeMap;

use transport::Address;
use vm::waiting::{WaitState, Waiting};

use super::Index;
use crate::keys::index::{
    DEADLOCKED, SUSPECTS, WAIT_COUNTS, WAITS, WAITS_PROGRESS, with_address, with_time,
};
use crate::keys::{self, decode};
use crate::query;
use crate::record::{
    CountProgress, InstanceRecord, InstanceStatus, ProblemKey, ProblemKind, ProblemMember,
    WaitCounts, WaitRecord,
};
use crate::shard::ShardError;
use crate::store::{StateRead, StateStore};

/// The state of the index of waits.
pub(in crate::shard) struct WaitIndex {
    pub progress: CountProgress,
    /// The changes of each worker's counts during this entry.
    changes: BTreeMap<Address, WaitCounts>,
}

impl WaitIndex {
    pub(super) fn load(store: &dyn StateRead) -> Result<WaitIndex, ShardError> {
        Ok(WaitIndex {
            progress: query::waits::progress(store)?,
            changes: BTreeMap::new(),
        })
    }

    pub(in crate::shard) fn set_progress(
        &mut self,
        store: &mut dyn StateStore,
        progress: CountProgress,
    ) {
        store.put(&WAITS_PROGRESS, keys::encode_record(&progress));
        self.progress = progress;
    }

    /// Counts a message that has begun or ceased to wait for the start of `to`.
    pub(in crate::shard) fn count_early(&mut self, to: &Address, change: i64) {
        if self.progress != CountProgress::None {
            self.changes
                .entry(to.without_key())
                .or_default()
                .early_messages += change;
        }
    }

    fn count(&mut self, address: &Address, record: &WaitRecord, change: i64) {
        if !record.is_held {
            let counts = self.changes.entry(address.without_key()).or_default();
            counts.states[record.state() as usize] += change;
        }
    }

    pub(super) fn write(&mut self, store: &mut dyn StateStore) -> Result<(), ShardError> {
        while let Some((worker, mut counts)) = self.changes.pop_first() {
            if counts == WaitCounts::default() {
                continue;
            }
            let key = with_address(&WAIT_COUNTS, &worker);
            if let Some(bytes) = store.get(&key)? {
                counts.add(&decode::<(Address, WaitCounts)>(&key, &bytes)?.1);
            }
            if counts == WaitCounts::default() {
                store.delete(&key);
            } else {
                store.put(&key, keys::encode_record(&(worker, counts)));
            }
        }
        Ok(())
    }
}

impl WaitRecord {
    /// Returns the record that follows `before`. `waiting` is `None` if the run is not decoded, and so has not changed.
    pub(in crate::shard) fn next(
        before: Option<&WaitRecord>,
        instance: &InstanceRecord,
        waiting: Option<Waiting>,
        now_ms: u64,
    ) -> Option<WaitRecord> {
        // Unlike a pause, a suspension always ends with a decoded run, from which the record can be computed again.
        if instance.status != InstanceStatus::Running || instance.is_suspended() {
            return None;
        }
        let waiting = waiting
            .or(before.map(|it| it.waiting))
            .filter(|it| it.state != WaitState::Idle)?;
        let is_held = instance.holds_inputs();
        let is_awaited =
            waiting.holds_others || instance.watcher.is_some() || instance.mailbox.waiting > 0;
        let is_suspect = waiting.awaits_runs && is_awaited && !is_held;
        let version = instance.step + instance.mailbox.next;
        let unchanged = before
            .and_then(|it| it.change)
            .filter(|(known, _)| *known == version);
        Some(WaitRecord {
            waiting,
            is_held,
            change: is_suspect.then_some(unchanged.unwrap_or((version, now_ms))),
            deadlock: before
                .filter(|_| is_suspect)
                .and_then(|it| it.deadlock.clone()),
        })
    }

    /// Iterates over the keys and times of the run in the lists of suspects and of deadlocked runs.
    fn listings(&self, address: &Address) -> impl Iterator<Item = (Vec<u8>, u64)> {
        let suspect = self.change.map(|(_, at_ms)| (SUSPECTS, at_ms));
        let deadlocked = self.deadlock.as_ref().map(|it| (DEADLOCKED, it.at_ms));
        let lists = suspect.into_iter().chain(deadlocked);
        lists.map(move |(list, at_ms)| (with_address(&with_time(&list, at_ms), address), at_ms))
    }

    fn problem(&self, address: &Address) -> Option<(ProblemKey, ProblemMember)> {
        let member = self.deadlock.clone()?;
        let group = ProblemKey {
            worker: address.without_key(),
            kind: ProblemKind::Deadlocked,
            code: vm::codes::CYCLE_OF_CALLS.code.to_owned(),
            location: None,
        };
        Some((group, member))
    }
}

impl Index {
    /// Replaces the entries of a run's waits.
    pub(in crate::shard) fn update_waits(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        before: Option<&WaitRecord>,
        now: Option<&WaitRecord>,
    ) {
        if let Some(before) = before {
            self.waits.count(address, before, -1);
            store.delete(&with_address(&WAITS, address));
            for (key, _) in before.listings(address) {
                store.delete(&key);
            }
            if let Some(problem) = before.problem(address) {
                self.leave_group(store, address, &problem);
            }
        }
        if let Some(now) = now {
            self.waits.count(address, now, 1);
            // With `put_new`, a short wait leaves no tombstones.
            store.put_new(&with_address(&WAITS, address), keys::encode_record(now));
            for (key, at_ms) in now.listings(address) {
                store.put_new(&key, keys::encode_record(&(at_ms, address)));
            }
            if let Some(problem) = now.problem(address) {
                self.join_group(store, address, &problem);
            }
        }
    }
}
