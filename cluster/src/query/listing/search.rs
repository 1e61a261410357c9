//! Finds one page of a shard's instances with a bounded amount of work.
//!
//! Instances are stored by address and indexed by start time. A search walks the ranges that have the requested order,
//! and tests the conditions that those ranges do not cover. If a short walk finds little, and a range of the other order
//! selects only a few instances, it reads that range instead and sorts the result.

use serde::{Deserialize, Serialize};

use super::filter::{Filter, Order, Position};
use super::ranges::{Entry, Merged, Range, end_of, invalid_key, workers_under};
use crate::keys::index::{self as index_keys, ALL_WORKERS, PROGRESS, Term};
use crate::keys::{self, QueryError, decode};
use crate::large;
use crate::query::instance_counts::is_complete;
use crate::query::instances::{InstanceView, summary, view};
use crate::query::labels::labels_of_slot;
use crate::record::{CountProgress, DisplayStatus};
use crate::store::{StateRead, successor};

/// The maximum number of instances that a search sorts.
pub(super) const SORTED_MAX: usize = 1000;
/// The maximum work of reading instance records in order to sort them.
const SORT_WORK_MAX: u64 = 4 * SORTED_MAX as u64;
/// The work of the walk that precedes sorting. It fills the page if most instances match.
pub(super) const SHORT_WALK_WORK: u64 = 600;
/// The number of entries up to which terms are counted, to find the one with the fewest.
const PROBED_MAX: usize = 128;
/// The work of a point read, in units of one scanned entry.
pub(super) const READ_WORK: u64 = 6;
/// The bytes of an instance record that count as one unit of work.
const BYTES_PER_WORK: usize = 512;

/// A request for the next instances of a list.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Search {
    /// The conditions.
    pub filter: Filter,
    /// The order.
    pub order: Order,
    /// The position after which to start.
    pub after: Option<Position>,
    /// The maximum number of instances.
    pub limit: usize,
    /// The amount of work after which the search stops, in units of one scanned index entry.
    pub work_max: u64,
}

/// The result of a [`Search`].
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SearchResult {
    /// The matching instances, in order.
    pub positions: Vec<Position>,
    /// The last position that was examined; `None` if the search reached the end.
    pub stopped_at: Option<Position>,
    /// The work that it took.
    pub work: u64,
    /// Whether instances may be missing, because the shard is still building its indexes.
    pub is_indexing: bool,
}

/// Returns how far the shard has built its indexes.
pub(crate) fn index_progress(reader: &dyn StateRead) -> Result<CountProgress, QueryError> {
    let bytes = reader.get(&PROGRESS)?;
    bytes.map_or(Ok(CountProgress::None), |bytes| decode(&PROGRESS, &bytes))
}

/// Returns whether the shard has started to build its indexes.
pub fn has_indexes(reader: &dyn StateRead) -> Result<bool, QueryError> {
    Ok(index_progress(reader)? != CountProgress::None)
}

/// An instance that may match.
struct Candidate {
    position: Position,
    /// Whether it meets the conditions other than labels; `None` if only its record can tell.
    matches: Option<bool>,
}

/// The kind of entry in a set of ranges.
#[derive(Clone, Copy)]
enum Kind<'a> {
    /// Instance records.
    Records,
    /// The entries of an index by address.
    Addresses,
    /// The entries of the index by start time for one term, or else for all statuses.
    Starts(Option<Term<'a>>),
}

struct Searcher<'a> {
    reader: &'a dyn StateRead,
    search: &'a Search,
    found: SearchResult,
}

/// Returns the next instances of a list.
pub fn search(reader: &dyn StateRead, search: &Search) -> Result<SearchResult, QueryError> {
    let is_indexed = index_progress(reader)? == CountProgress::All;
    let is_by_address = search.order == Order::Address;
    let mut searcher = Searcher {
        reader,
        search,
        found: SearchResult {
            is_indexing: !is_indexed && !is_by_address,
            ..SearchResult::default()
        },
    };
    let (kind, ranges) = if is_by_address {
        searcher.by_address(search.after.as_ref())?
    } else {
        searcher.by_start(search.after.as_ref())?
    };
    let mut merged = Merged::new(reader, ranges, search.order == Order::Newest);
    if is_indexed && may_sort(search) {
        searcher.collect(SHORT_WALK_WORK, |searcher| searcher.next(kind, &mut merged))?;
        if searcher.found.stopped_at.is_none() || searcher.found.positions.len() >= search.limit {
            return Ok(searcher.found);
        }
        let other = if is_by_address {
            searcher.by_start(None)?
        } else {
            searcher.by_address(None)?
        };
        if let Some(few) = searcher.sorted(other)? {
            let mut few = few.into_iter();
            searcher.collect(search.work_max, |_| Ok(few.next()))?;
            return Ok(searcher.found);
        }
    }
    searcher.collect(search.work_max, |searcher| searcher.next(kind, &mut merged))?;
    Ok(searcher.found)
}

/// Returns whether the ranges of the other order may be narrower than those of the search's own.
fn may_sort(Search { filter, order, .. }: &Search) -> bool {
    if *order != Order::Address {
        return !filter.key_prefix.is_empty();
    }
    // A single label or rare status has an index by address.
    let is_covered = match filter.terms().as_slice() {
        [] | [Term::Label(..)] => true,
        [Term::Status(status)] => status.is_indexed(),
        _ => false,
    };
    !is_covered || filter.since_ms.is_some() || filter.before_ms.is_some()
}

impl<'a> Searcher<'a> {
    /// Tests candidates until the page is full or `work` is spent.
    fn collect(
        &mut self,
        work: u64,
        mut next: impl FnMut(&mut Self) -> Result<Option<Candidate>, QueryError>,
    ) -> Result<(), QueryError> {
        let work_max = self.found.work.saturating_add(work);
        self.found.stopped_at = None;
        while let Some(candidate) = next(self)? {
            if self.accepts(&candidate)? {
                self.found.positions.push(candidate.position.clone());
            }
            if self.found.positions.len() >= self.search.limit || self.found.work >= work_max {
                self.found.stopped_at = Some(candidate.position);
                break;
            }
        }
        Ok(())
    }

    fn accepts(&mut self, candidate: &Candidate) -> Result<bool, QueryError> {
        let (filter, address) = (&self.search.filter, &candidate.position.address);
        if candidate.matches == Some(false) {
            return Ok(false);
        }
        if filter.wait_state.is_some() {
            self.found.work += READ_WORK;
            if crate::query::waits::state(self.reader, address)? != filter.wait_state {
                return Ok(false);
            }
        }
        for (name, value) in &filter.labels {
            self.found.work += READ_WORK;
            if self
                .reader
                .get(&keys::labelled((name, value), address))?
                .is_none()
            {
                return Ok(false);
            }
        }
        if !filter.conditions.is_empty() {
            self.found.work += 2 * READ_WORK;
            let labels = match summary(self.reader, address)? {
                Some(record) => labels_of_slot(self.reader, record.slot)?,
                None => return Ok(false),
            };
            if !filter.conditions.iter().all(|it| it.is_met_by(&labels)) {
                return Ok(false);
            }
        }
        if candidate.matches.is_some() {
            return Ok(true);
        }
        self.found.work += READ_WORK;
        let key = keys::instance(address);
        match self.reader.get(&key)? {
            Some(value) => Ok(self
                .decode(&key, value)?
                .is_some_and(|view| filter.matches(&view))),
            None => Ok(false),
        }
    }

    /// Returns `None` if the instance has been deleted since its value was read.
    fn decode(
        &mut self,
        key: &[u8],
        value: bytes::Bytes,
    ) -> Result<Option<InstanceView>, QueryError> {
        let Some(bytes) = large::summary(self.reader, key, value)? else {
            return Ok(None);
        };
        self.found.work += 1 + (bytes.len() / BYTES_PER_WORK) as u64;
        decode(key, &bytes).map(view).map(Some)
    }

    fn next(
        &mut self,
        kind: Kind<'_>,
        merged: &mut Merged<'_>,
    ) -> Result<Option<Candidate>, QueryError> {
        let Some(Entry { key, suffix, value }) = merged.next()? else {
            return Ok(None);
        };
        self.found.work += 1;
        let filter = &self.search.filter;
        let read = |bytes| {
            index_keys::read_instance(&filter.namespace, bytes).ok_or_else(|| invalid_key(&key))
        };
        let (started_ms, address, matches) = match kind {
            Kind::Records => {
                let Some(view) = self.decode(&key, value)? else {
                    return self.next(kind, merged);
                };
                let matches = filter.matches(&view);
                (view.started_ms, view.address, Some(matches))
            }
            Kind::Addresses => (0, read(&suffix)?, None),
            Kind::Starts(term) => {
                let (time, rest) = suffix
                    .split_first_chunk()
                    .ok_or_else(|| invalid_key(&key))?;
                let address = read(rest)?;
                let has_program = !matches!(term, Some(Term::Label(..)));
                let checks_program = has_program && !filter.program.is_empty();
                let is_excluded = !filter.matches_address(&address)
                    || checks_program && !filter.matches_program(decode(&key, &value)?);
                let matches = if is_excluded {
                    Some(false)
                } else {
                    covers(term, filter).then_some(true)
                };
                (u64::from_be_bytes(*time), address, matches)
            }
        };
        let position = Position {
            started_ms,
            address,
        };
        Ok(Some(Candidate { position, matches }))
    }

    /// Returns the candidates that the walk has not reached, in order, or `None` if there are too many to sort.
    fn sorted(
        &mut self,
        (kind, ranges): (Kind<'_>, Vec<Range>),
    ) -> Result<Option<Vec<Candidate>>, QueryError> {
        let mut merged = Merged::new(self.reader, ranges, false);
        let (mut all, work_max) = (Vec::new(), self.found.work + SORT_WORK_MAX);
        while let Some(candidate) = self.next(kind, &mut merged)? {
            if all.len() == SORTED_MAX || self.found.work > work_max {
                return Ok(None);
            }
            all.extend(Some(candidate).filter(|one| one.matches != Some(false)));
        }
        let (order, after) = (self.search.order, &self.found.stopped_at);
        all.retain(|one| {
            after
                .as_ref()
                .is_none_or(|after| order.compare(after, &one.position).is_lt())
        });
        all.sort_by(|one, other| order.compare(&one.position, &other.position));
        Ok(Some(all))
    }

    /// Returns ranges that are ordered by address: those of a rare status or a label if possible, or else the records.
    /// Only the records have the start times that the other orders need.
    fn by_address(&self, after: Option<&Position>) -> Result<(Kind<'a>, Vec<Range>), QueryError> {
        let filter = &self.search.filter;
        let namespace = &filter.namespace;
        let uses_indexes = self.search.order == Order::Address;
        let rare = filter.status.filter(|status| status.is_indexed());
        let (kind, prefix) = match (rare, filter.labels.first()) {
            (Some(status), _) if uses_indexes && is_complete(self.reader)? => {
                (Kind::Addresses, keys::by_status_in(status, namespace))
            }
            (_, Some((name, value))) if uses_indexes => {
                (Kind::Addresses, keys::labelled_in((name, value), namespace))
            }
            _ if uses_indexes && filter.wait_state > Some(vm::waiting::WaitState::Idle) => (
                Kind::Addresses,
                index_keys::with_namespace(&index_keys::WAITS, namespace),
            ),
            _ => (Kind::Records, keys::instances_of(namespace)),
        };
        let of_worker = |name: &String| {
            index_keys::with_key_prefix(index_keys::with_worker(&prefix, name), &filter.key_prefix)
        };
        let starts = match &filter.worker {
            Some(name) => vec![of_worker(name)],
            None if filter.key_prefix.is_empty() => vec![prefix.clone()],
            None => workers_under(self.reader, &prefix)?
                .iter()
                .map(of_worker)
                .collect(),
        };
        let first = after
            .map(|after| successor(&index_keys::with_instance(prefix.clone(), &after.address)));
        let range = |start: Vec<u8>| Range {
            prefix_bytes: prefix.len(),
            until: end_of(&start),
            from: start.max(first.clone().unwrap_or_default()),
        };
        Ok((kind, starts.into_iter().map(range).collect()))
    }

    /// Returns the ranges of the index by start time for the term that has the fewest entries.
    fn by_start(&mut self, after: Option<&Position>) -> Result<(Kind<'a>, Vec<Range>), QueryError> {
        let terms = self.search.filter.terms();
        let mut best = (PROBED_MAX, terms.first().copied());
        for term in terms.iter().filter(|_| terms.len() > 1) {
            let mut merged = Merged::new(self.reader, self.ranges_of(*term, after)?, false);
            let mut count = 0;
            while count < best.0 && merged.next()?.is_some() {
                count += 1;
            }
            self.found.work += count as u64;
            if count < best.0 {
                best = (count, Some(*term));
            }
        }
        let mut ranges = Vec::new();
        let statuses = || DisplayStatus::ALL.map(Term::Status).to_vec();
        for term in best.1.map_or_else(statuses, |term| vec![term]) {
            ranges.extend(self.ranges_of(term, after)?);
        }
        Ok((Kind::Starts(best.1), ranges))
    }

    fn ranges_of(
        &self,
        term: Term<'_>,
        after: Option<&Position>,
    ) -> Result<Vec<Range>, QueryError> {
        let filter = &self.search.filter;
        let prefix = index_keys::term(&filter.namespace, term);
        let workers = match (&filter.worker, term) {
            (Some(name), _) => vec![name.clone()],
            (None, Term::Status(_)) => vec![ALL_WORKERS.to_owned()],
            (None, _) => workers_under(self.reader, &prefix)?,
        };
        let range = |worker: &String| {
            let prefix = index_keys::with_worker(&prefix, worker);
            let mut from = index_keys::with_time(&prefix, filter.since_ms.unwrap_or(0));
            let mut until = index_keys::with_time(&prefix, filter.before_ms.unwrap_or(u64::MAX));
            if let Some(after) = after {
                let key = index_keys::with_instance(
                    index_keys::with_time(&prefix, after.started_ms),
                    &after.address,
                );
                match self.search.order {
                    Order::Newest => until = until.min(key),
                    _ => from = from.max(successor(&key)),
                }
            }
            Range {
                prefix_bytes: prefix.len(),
                from,
                until,
            }
        };
        Ok(workers.iter().map(range).collect())
    }
}

/// Returns whether the entries of a term suffice to test a filter's status, code and program.
fn covers(term: Option<Term<'_>>, filter: &Filter) -> bool {
    let has_code = filter.code.is_some() || filter.is_cancelled;
    match term {
        None | Some(Term::Status(_)) => !has_code,
        Some(Term::Code(code)) => {
            // The index stores only the start of a long code.
            filter.status.is_none() && !filter.is_cancelled && index_keys::truncated(code) == code
        }
        Some(Term::Label(..)) => !has_code && filter.status.is_none() && filter.program.is_empty(),
    }
}
