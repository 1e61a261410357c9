//! Counts a shard's instances by status and their mailbox messages, and indexes the instances that may need attention.
//!
//! The counts match the stored records, up to the key that the initial count has reached. An instance whose status and
//! mailbox size do not change costs nothing.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use transport::{Address, Namespace};

use crate::keys::{self, decode};
use crate::large;
use crate::record::{Census, Counted, InstanceRecord, Standing};
use crate::shard::state::queue::Job;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{Pair, StateRead, StateStore, successor};

/// The number of existing instances that one job of the initial count visits.
const COUNTED_PER_JOB: usize = 256;

/// An instance's contribution to the counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::shard) struct Tally {
    standing: Standing,
    /// The number of its mailbox messages.
    waiting: u64,
}

impl Tally {
    pub(in crate::shard) fn of(record: &InstanceRecord) -> Tally {
        Tally {
            standing: record.standing(),
            waiting: record.mailbox.waiting,
        }
    }
}

/// The counts of all names.
#[derive(Default)]
pub(crate) struct Counts {
    counted: Counted,
    names: BTreeMap<Vec<u8>, (Address, Census)>,
    changed: BTreeSet<Vec<u8>>,
    /// The number of mailbox messages for each name.
    backlog: BTreeMap<Vec<u8>, (Address, u64)>,
    /// The keys of `backlog` that this entry changed.
    arrived: BTreeSet<Vec<u8>>,
}

impl Counts {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Counts, ShardError> {
        let key = [keys::CENSUS];
        let Some(bytes) = store.get(&key)? else {
            return Ok(Counts::default());
        };
        Ok(Counts {
            counted: decode(&key, &bytes)?,
            names: read(store, keys::censuses(), &keys::censuses_end())?,
            changed: BTreeSet::new(),
            backlog: read(store, keys::backlogs(), &[keys::CENSUS + 1])?,
            arrived: BTreeSet::new(),
        })
    }

    /// Updates the counts for the instance stored under `key`. `None` means that it is new or was removed.
    pub(in crate::shard) fn changes(
        &mut self,
        store: &mut dyn StateStore,
        (key, address): (&[u8], &Address),
        before: Option<Tally>,
        now: Option<Tally>,
    ) {
        let is_counted = match &self.counted {
            Counted::None => false,
            Counted::Before(until) => key < until.as_slice(),
            Counted::All => true,
        };
        if before != now && is_counted {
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
        let [gone, come] = [before, now].map(|tally| tally.map_or(0, |tally| tally.waiting));
        if gone != come {
            let name = keys::backlog(address);
            let new = || (address.without_key(), 0);
            let (_, waiting) = self.backlog.entry(name.clone()).or_insert_with(new);
            // Messages from before message counting existed were never added.
            *waiting = (*waiting + come).saturating_sub(gone);
            self.arrived.insert(name);
        }
        let [before, now] = [before, now].map(|tally| tally.map(|tally| tally.standing));
        if before != now {
            self.stand(store, address, before, now);
        }
    }

    fn stand(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        before: Option<Standing>,
        now: Option<Standing>,
    ) {
        if let Some(before) = before.filter(|standing| standing.is_listed()) {
            store.delete(&keys::standing(before, address));
        }
        if let Some(now) = now.filter(|standing| standing.is_listed()) {
            store.put(&keys::standing(now, address), keys::encode_record(address));
        }
        let name = keys::census(address);
        let new = || (address.without_key(), Census::default());
        let (_, census) = self.names.entry(name.clone()).or_insert_with(new);
        if let Some(before) = before {
            *census.of(before) -= 1;
        }
        if let Some(now) = now {
            *census.of(now) += 1;
        }
        self.changed.insert(name);
    }

    /// Returns the number of running instances in a namespace, as of the last write of instances.
    pub(in crate::shard) fn running_in(&self, namespace: &Namespace) -> u64 {
        let prefix = keys::censuses_of(namespace);
        let names = self.names.range(prefix.clone()..);
        let names = names.take_while(|(key, _)| key.starts_with(&prefix));
        names.map(|(_, (_, census))| census.running()).sum()
    }

    /// Returns false if no instance of the name is running or has failed.
    pub(in crate::shard) fn may_have_live(&self, name: &Address) -> bool {
        let census = self.names.get(&keys::census(name));
        let mut census = census.map(|(_, census)| *census).unwrap_or_default();
        self.counted != Counted::All || census.running() + *census.of(Standing::Failed) > 0
    }

    /// Writes the counts that the entry changed.
    pub(in crate::shard) fn write(&mut self, store: &mut dyn StateStore) {
        for name in std::mem::take(&mut self.changed) {
            let there = self.names.get(&name);
            match there.filter(|(_, census)| !census.is_empty()) {
                Some(census) => store.put(&name, keys::encode_record(census)),
                None => {
                    self.names.remove(&name);
                    store.delete(&name);
                }
            }
        }
        for name in std::mem::take(&mut self.arrived) {
            let there = self.backlog.get(&name);
            match there.filter(|(_, waiting)| *waiting > 0) {
                Some(waiting) => store.put(&name, keys::encode_record(waiting)),
                None => {
                    self.backlog.remove(&name);
                    store.delete(&name);
                }
            }
        }
    }

    fn reach(&mut self, store: &mut dyn StateStore, counted: Counted) {
        store.put(&[keys::CENSUS], keys::encode_record(&counted));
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
    /// Returns whether instances are counted.
    pub(crate) fn counts_instances(&self) -> bool {
        vm::semantics::counts_instances(self.semantics)
    }
}

impl Workers {
    /// Enables counting, and starts the initial count of existing instances.
    pub(crate) fn begin_to_count(&mut self) {
        let first = Counted::Before(vec![keys::INSTANCE]);
        self.counts.reach(&mut *self.outbox.records.store, first);
        self.outbox.push(Job::Count);
    }

    /// Counts the next page of existing instances.
    pub(in crate::shard) fn count_more(&mut self) -> Result<(), ShardError> {
        let Counted::Before(from) = self.counts.counted.clone() else {
            return Ok(());
        };
        // The changes of this entry are still only in memory.
        self.fold();
        let until = [keys::INSTANCE + 1];
        let page = self
            .outbox
            .records
            .store
            .scan(&from, Some(&until), COUNTED_PER_JOB)?;
        for (key, bytes) in &page {
            let (record, _) = large::whole(&*self.outbox.records.store, key, bytes.clone())?;
            let record: InstanceRecord = decode(key, &record)?;
            let tally = Some(Tally::of(&record));
            self.counts.count(
                &mut *self.outbox.records.store,
                &record.address,
                None,
                tally,
            );
        }
        let each = self.outbox.records.limits.delivery_instructions;
        self.outbox.records.spent = self
            .outbox
            .records
            .spent
            .saturating_add(each.saturating_mul(page.len() as u64));
        match page.last() {
            Some((last, _)) if page.len() == COUNTED_PER_JOB => {
                let next = Counted::Before(successor(last));
                self.counts.reach(&mut *self.outbox.records.store, next);
                self.outbox.push(Job::Count);
            }
            _ => self
                .counts
                .reach(&mut *self.outbox.records.store, Counted::All),
        }
        Ok(())
    }
}
