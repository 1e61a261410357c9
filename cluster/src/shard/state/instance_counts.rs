//! Counts a shard's instances by status and their mailbox messages, and indexes the instances that may need attention.
//!
//! The counts match the stored records, up to the key that the initial count has reached. An instance whose status and
//! mailbox size do not change costs nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use transport::{Address, Namespace};

use crate::keys::{self, decode};
use crate::large;
use crate::record::{CountProgress, DisplayStatus, InstanceCounts, InstanceRecord};
use crate::shard::state::queue::Job;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{Pair, StateRead, StateStore, successor};

/// The number of existing instances that one job of the initial count visits.
const COUNTED_PER_JOB: usize = 256;

/// An instance's contribution to the counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::shard) struct Tally {
    display_status: DisplayStatus,
    /// The number of its mailbox messages.
    waiting: u64,
}

impl Tally {
    pub(in crate::shard) fn of(record: &InstanceRecord) -> Tally {
        Tally {
            display_status: record.display_status(),
            waiting: record.mailbox.waiting,
        }
    }
}

/// The instance and mailbox counts of each worker.
#[derive(Default)]
pub(crate) struct Counts {
    counted: CountProgress,
    names: BTreeMap<Vec<u8>, (Address, InstanceCounts)>,
    changed: BTreeSet<Vec<u8>>,
    /// The number of mailbox messages for each name.
    backlog: BTreeMap<Vec<u8>, (Address, u64)>,
    /// The keys of `backlog` that this entry changed.
    backlog_changed: BTreeSet<Vec<u8>>,
}

impl Counts {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Counts, ShardError> {
        let key = [keys::INSTANCE_COUNTS];
        let Some(bytes) = store.get(&key)? else {
            return Ok(Counts::default());
        };
        Ok(Counts {
            counted: decode(&key, &bytes)?,
            names: read(
                store,
                keys::all_instance_counts(),
                &keys::instance_counts_end(),
            )?,
            changed: BTreeSet::new(),
            backlog: read(store, keys::backlogs(), &[keys::INSTANCE_COUNTS + 1])?,
            backlog_changed: BTreeSet::new(),
        })
    }

    /// Updates the counts for the instance stored under `key`. `None` means that it is new or was removed.
    pub(in crate::shard) fn update(
        &mut self,
        store: &mut dyn StateStore,
        (key, address): (&[u8], &Address),
        before: Option<Tally>,
        now: Option<Tally>,
    ) {
        if before != now && self.counted.covers(key) {
            self.count(store, address, before, now);
        }
    }

    fn count(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        before: Option<Tally>,
        now: Option<Tally>,
    ) {
        let [removed, added] = [before, now].map(|tally| tally.map_or(0, |tally| tally.waiting));
        if removed != added {
            let name = keys::backlog(address);
            let new = || (address.without_key(), 0);
            let (_, waiting) = self.backlog.entry(name.clone()).or_insert_with(new);
            // Saturate, because messages that were queued before counting was introduced were never added.
            *waiting = (*waiting + added).saturating_sub(removed);
            self.backlog_changed.insert(name);
        }
        let [before, now] = [before, now].map(|tally| tally.map(|tally| tally.display_status));
        if before != now {
            self.change_status(store, address, before, now);
        }
    }

    fn change_status(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        before: Option<DisplayStatus>,
        now: Option<DisplayStatus>,
    ) {
        if let Some(before) = before.filter(|display_status| display_status.is_indexed()) {
            store.delete(&keys::by_status(before, address));
        }
        if let Some(now) = now.filter(|display_status| display_status.is_indexed()) {
            store.put(&keys::by_status(now, address), keys::encode_record(address));
        }
        let name = keys::instance_counts(address);
        let new = || (address.without_key(), InstanceCounts::default());
        let (_, counts) = self.names.entry(name.clone()).or_insert_with(new);
        if let Some(before) = before {
            *counts.of(before) -= 1;
        }
        if let Some(now) = now {
            *counts.of(now) += 1;
        }
        self.changed.insert(name);
    }

    /// Returns the number of running instances in a namespace, as of the last write of instances.
    pub(in crate::shard) fn running_in(&self, namespace: &Namespace) -> u64 {
        let prefix = keys::instance_counts_of(namespace);
        let names = self.names.range(prefix.clone()..);
        let names = names.take_while(|(key, _)| key.starts_with(&prefix));
        names.map(|(_, (_, counts))| counts.running()).sum()
    }

    /// Returns whether the worker may have running or failed instances. Always true until all instances are counted.
    pub(in crate::shard) fn may_have_live(&self, name: &Address) -> bool {
        let counts = self.names.get(&keys::instance_counts(name));
        let mut counts = counts.map(|(_, counts)| *counts).unwrap_or_default();
        self.counted != CountProgress::All
            || counts.running() + *counts.of(DisplayStatus::Failed) > 0
    }

    /// Writes the counts that the entry changed.
    pub(in crate::shard) fn write(&mut self, store: &mut dyn StateStore) {
        for name in std::mem::take(&mut self.changed) {
            let current = self.names.get(&name);
            match current.filter(|(_, counts)| !counts.is_empty()) {
                Some(counts) => store.put(&name, keys::encode_record(counts)),
                None => {
                    self.names.remove(&name);
                    store.delete(&name);
                }
            }
        }
        for name in std::mem::take(&mut self.backlog_changed) {
            let current = self.backlog.get(&name);
            match current.filter(|(_, waiting)| *waiting > 0) {
                Some(waiting) => store.put(&name, keys::encode_record(waiting)),
                None => {
                    self.backlog.remove(&name);
                    store.delete(&name);
                }
            }
        }
    }

    fn set_progress(&mut self, store: &mut dyn StateStore, counted: CountProgress) {
        store.put(&[keys::INSTANCE_COUNTS], keys::encode_record(&counted));
        self.counted = counted;
    }
}

/// Reads the counts in a key range.
fn read<T: DeserializeOwned>(
    store: &dyn StateRead,
    from: Vec<u8>,
    until: &[u8],
) -> Result<BTreeMap<Vec<u8>, T>, ShardError> {
    let found = crate::shard::scan_range(store, from, until)?.into_iter();
    let read = |(key, bytes): Pair| Ok((key.to_vec(), decode(&key, &bytes)?));
    found.map(read).collect()
}

impl Records {
    pub(crate) fn counts_instances(&self) -> bool {
        self.semantics.counts_instances()
    }
}

impl Workers {
    /// Enables counting, and starts the initial count of existing instances.
    pub(crate) fn start_counting(&mut self) {
        let first = CountProgress::Before(vec![keys::INSTANCE]);
        self.counts
            .set_progress(&mut *self.routing.records.store, first);
        self.routing.push(Job::Count);
    }

    /// Counts the next page of existing instances.
    pub(in crate::shard) fn count_more(&mut self) -> Result<(), ShardError> {
        let CountProgress::Before(from) = self.counts.counted.clone() else {
            return Ok(());
        };
        // Write cached instances first, so that the scan sees the changes of this entry.
        self.write_instances();
        let until = [keys::INSTANCE + 1];
        let page = self
            .routing
            .records
            .store
            .scan(&from, Some(&until), COUNTED_PER_JOB)?;
        for (key, bytes) in &page {
            let record = large::assemble(&*self.routing.records.store, key, bytes.clone())?;
            let record: InstanceRecord = decode(key, &record)?;
            let tally = Some(Tally::of(&record));
            self.counts.count(
                &mut *self.routing.records.store,
                &record.address,
                None,
                tally,
            );
        }
        let each = self.routing.records.limits.delivery_instructions;
        self.routing
            .records
            .budget
            .spend(each.saturating_mul(page.len() as u64));
        match page.last() {
            Some((last, _)) if page.len() == COUNTED_PER_JOB => {
                let next = CountProgress::Before(successor(last));
                self.counts
                    .set_progress(&mut *self.routing.records.store, next);
                self.routing.push(Job::Count);
            }
            _ => self
                .counts
                .set_progress(&mut *self.routing.records.store, CountProgress::All),
        }
        Ok(())
    }
}
