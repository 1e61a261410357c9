//! Indexes a shard's instances by start time, counts the running ones by program, and groups those that have failed, are backing off or are suspended.
//!
//! The entries of an instance are a function of its record and labels, so they do not depend on how commands are
//! batched. They match the stored records up to the key that the initial build has reached. A turn that changes neither
//! the status, the error nor a label writes nothing here.

mod waits;

use std::collections::BTreeMap;

use bytes::Bytes;
use transport::Address;

use crate::keys::index::{self as index_keys, ALL_WORKERS, PROGRESS, Term, truncated};
use crate::keys::{self, decode};
use crate::limits::PAGE_BYTES_MAX;
use crate::message::ProgramId;
use crate::record::{
    CountProgress, DisplayStatus, Failure, InstanceRecord, InstanceStatus, LabelsRecord,
    ProblemKey, ProblemKind, ProblemMember,
};
use crate::shard::state::queue::Job;
use crate::shard::{Records, ShardError, Workers};
use crate::store::{StateRead, StateStore, successor};
use crate::{large, query};

/// The maximum number of existing instances that one job of the initial build visits.
const INDEXED_PER_JOB: usize = 64;

/// The cost of indexing an existing instance, as a multiple of the cost of a delivery.
const DELIVERIES_PER_INSTANCE: u64 = 4;

/// The indexed properties of an instance.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::shard) struct Facets {
    status: DisplayStatus,
    is_running: bool,
    started_ms: u64,
    program: ProgramId,
    error: Option<Box<ErrorFacets>>,
}

#[derive(Debug, PartialEq, Eq)]
struct ErrorFacets {
    code: String,
    /// The group of an instance that has failed or is backing off, and its entry there.
    problem: Option<(ProblemKey, ProblemMember)>,
}

impl Facets {
    pub(in crate::shard) fn of(record: &InstanceRecord) -> Facets {
        Facets {
            status: record.display_status(),
            is_running: record.status == InstanceStatus::Running,
            started_ms: record.started_ms,
            program: record.program,
            error: record
                .error
                .as_ref()
                .map(|error| ErrorFacets::of(record, error)),
        }
    }

    fn problem(&self) -> Option<&(ProblemKey, ProblemMember)> {
        self.error.as_ref()?.problem.as_ref()
    }

    /// Returns the instance's keys in the index by start time.
    fn keys(&self, address: &Address) -> impl Iterator<Item = Vec<u8>> {
        let status = Term::Status(self.status);
        let code = self
            .error
            .as_ref()
            .map(|error| (Term::Code(&error.code), address.name()));
        let terms = [(status, ALL_WORKERS), (status, address.name())]
            .into_iter()
            .chain(code);
        terms
            .map(move |(term, worker)| index_keys::by_start(term, worker, self.started_ms, address))
    }
}

impl ErrorFacets {
    #[cold]
    fn of(record: &InstanceRecord, error: &Failure) -> Box<ErrorFacets> {
        let (status, code) = (record.display_status(), truncated(&error.code));
        let problem = |kind| {
            let frame = error.stack.first();
            let group = ProblemKey {
                worker: record.address.without_key(),
                kind,
                code: code.to_owned(),
                location: frame.map(|frame| (truncated(&frame.file).to_owned(), frame.line)),
            };
            let member = ProblemMember {
                at_ms: record.ended_ms.unwrap_or(record.cause.time.millis()),
                key: record.address.key().unwrap_or_default().to_owned(),
                message: truncated(&error.message).to_owned(),
            };
            (group, member)
        };

        Box::new(ErrorFacets {
            code: code.to_owned(),
            problem: ProblemKind::of(status).map(problem),
        })
    }
}

fn member_key((group, member): &(ProblemKey, ProblemMember), address: &Address) -> Vec<u8> {
    let prefix = index_keys::with_time(&index_keys::problem_members(group), member.at_ms);
    index_keys::with_instance(prefix, address)
}

/// The state of the indexes.
pub(crate) struct Index {
    progress: CountProgress,
    /// The change in the size of each problem group during this entry. The sizes themselves stay in the store, because
    /// scripts can create any number of groups.
    growth: BTreeMap<ProblemKey, i64>,
    /// The change in the number of running instances during this entry, by the key of that number.
    running: BTreeMap<Vec<u8>, i64>,
    pub(in crate::shard) waits: waits::WaitIndex,
}

impl Index {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Index, ShardError> {
        Ok(Index {
            progress: query::index_progress(store)?,
            growth: BTreeMap::new(),
            running: BTreeMap::new(),
            waits: waits::WaitIndex::load(store)?,
        })
    }

    /// Returns whether the shard maintains the indexes and counts activity.
    pub(crate) fn is_enabled(&self) -> bool {
        !matches!(self.progress, CountProgress::None)
    }

    /// Updates the entries of the instance stored under `key`. `None` means that it is new or was removed.
    #[inline]
    pub(in crate::shard) fn update(
        &mut self,
        store: &mut dyn StateStore,
        (key, address): (&[u8], &Address),
        before: Option<&Facets>,
        now: Option<&Facets>,
    ) {
        if before == now || !self.progress.covers(key) {
            return;
        }
        if let Some(before) = before {
            self.remove(store, address, before);
        }
        if let Some(now) = now {
            self.add(store, address, now);
        }
    }

    fn add(&mut self, store: &mut dyn StateStore, address: &Address, facets: &Facets) {
        self.count(address, facets, 1);
        let program = keys::encode_record(&facets.program);
        for key in facets.keys(address) {
            // With `put_new`, a short run leaves no tombstones among the waiting instances.
            store.put_new(&key, program.clone());
        }
        if let Some(problem) = facets.problem() {
            self.join_group(store, address, problem);
        }
    }

    fn count(&mut self, address: &Address, facets: &Facets, change: i64) {
        if facets.is_running {
            let mut key = index_keys::running(address);
            key.extend_from_slice(&facets.program.0);
            *self.running.entry(key).or_default() += change;
        }
    }

    pub(super) fn join_group(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        problem: &(ProblemKey, ProblemMember),
    ) {
        store.put_new(
            &member_key(problem, address),
            keys::encode_record(&problem.1),
        );
        *self.growth.entry(problem.0.clone()).or_default() += 1;
    }

    fn remove(&mut self, store: &mut dyn StateStore, address: &Address, facets: &Facets) {
        self.count(address, facets, -1);
        for key in facets.keys(address) {
            store.delete(&key);
        }
        if let Some(problem) = facets.problem() {
            self.leave_group(store, address, problem);
        }
    }

    pub(super) fn leave_group(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        problem: &(ProblemKey, ProblemMember),
    ) {
        store.delete(&member_key(problem, address));
        *self.growth.entry(problem.0.clone()).or_default() -= 1;
    }

    /// Writes the counts and the sizes of the problem groups that the entry changed.
    pub(in crate::shard) fn write(
        &mut self,
        store: &mut dyn StateStore,
        semantics: vm::Semantics,
    ) -> Result<(), ShardError> {
        self.waits.write(store)?;
        let changes = std::mem::take(&mut self.running).into_iter();
        for (key, change) in
            changes.filter(|(_, change)| *change != 0 && semantics.counts_programs())
        {
            let count = store.get(&key)?.map(|bytes| decode::<u64>(&key, &bytes));
            // Instances that started under an earlier semantics version were never added.
            match count
                .transpose()?
                .unwrap_or(0)
                .saturating_add_signed(change)
            {
                0 => store.delete(&key),
                count => store.put(&key, keys::encode_record(&count)),
            }
        }
        while let Some((group, growth)) = self.growth.pop_first() {
            let key = index_keys::problem(&group);
            let size = match store.get(&key)? {
                Some(bytes) => decode::<(ProblemKey, u64)>(&key, &bytes)?.1,
                None => 0,
            };
            match size.saturating_add_signed(growth) {
                0 => store.delete(&key),
                size => store.put(&key, keys::encode_record(&(group, size))),
            }
        }
        Ok(())
    }
}

impl Records {
    /// Adds or removes the entry of a label. This is idempotent, so it need not wait for the initial build.
    pub(in crate::shard) fn index_label(
        &mut self,
        record: &InstanceRecord,
        (name, value): (&String, &String),
        is_present: bool,
    ) {
        if !self.index.is_enabled() {
            return;
        }
        let address = &record.address;
        let key = index_keys::by_start(
            Term::Label(name, value),
            address.name(),
            record.started_ms,
            address,
        );
        if is_present {
            self.store.put(&key, Bytes::new());
        } else {
            self.store.delete(&key);
        }
    }

    /// Adds or removes an instance in the order of a label. Like [`Records::index_label`], this is idempotent.
    pub(in crate::shard) fn order_label(
        &mut self,
        address: &Address,
        (labels, name): (&LabelsRecord, &str),
        is_present: bool,
    ) {
        let position = index_keys::label_position(labels, name, address);
        let Some(position) = position.filter(|_| self.semantics.has_live_values()) else {
            return;
        };
        let mut key = index_keys::by_label(address, name);
        key.extend(position);
        if is_present {
            self.store.put(&key, Bytes::new());
        } else {
            self.store.delete(&key);
        }
    }

    /// Adds or removes the entries of all stored labels of an instance.
    pub(in crate::shard) fn index_labels(
        &mut self,
        record: &InstanceRecord,
        is_present: bool,
    ) -> Result<(), ShardError> {
        if self.index.is_enabled() {
            for label in &query::labels_of_slot(&*self.store, record.slot)?.labels {
                self.index_label(record, label, is_present);
            }
        }
        Ok(())
    }

    fn set_index_progress(&mut self, progress: CountProgress) {
        self.store.put(&PROGRESS, keys::encode_record(&progress));
        self.index.progress = progress;
    }
}

impl Workers {
    /// Enables the indexes, and starts to build them for the existing instances.
    pub(crate) fn start_indexing(&mut self) {
        let first = CountProgress::Before(index_keys::INSTANCES.0.to_vec());
        self.routing.records.set_index_progress(first);
        self.routing.push(Job::Index);
    }

    /// Indexes the next page of existing instances.
    pub(in crate::shard) fn index_more(&mut self) -> Result<(), ShardError> {
        let CountProgress::Before(mut from) = self.routing.records.index.progress.clone() else {
            return Ok(());
        };
        // Write cached instances first, so that the scan sees the changes of this entry.
        self.write_instances();
        let records = &mut self.routing.records;
        let until = index_keys::INSTANCES.1;
        let page = query::page(&*records.store, &from, Some(&until), INDEXED_PER_JOB)?;
        if page.is_empty() {
            records.set_index_progress(CountProgress::All);
            return Ok(());
        }
        let each = records
            .limits
            .delivery_instructions
            .saturating_mul(DELIVERIES_PER_INSTANCE);
        let mut read_bytes = 0;
        for (key, value) in page {
            let bytes = large::assemble(&*records.store, &key, value)?;
            let record: InstanceRecord = decode(&key, &bytes)?;
            records
                .index
                .add(&mut *records.store, &record.address, &Facets::of(&record));
            records.index_labels(&record, true)?;
            records.budget.spend(each);
            from = successor(&key);
            read_bytes += bytes.len();
            if read_bytes >= PAGE_BYTES_MAX {
                break;
            }
        }
        records.set_index_progress(CountProgress::Before(from));
        self.routing.push(Job::Index);
        Ok(())
    }
}
