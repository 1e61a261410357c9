//! Finds one page of a worker's instances in the order of a label, with a bounded amount of work.
//!
//! A search walks the index of that label. If a short walk finds little, and the conditions on another label select only
//! a few instances, it reads those instead and sorts them.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::Address;

use super::conditions::{Condition, intervals_of};
use super::filter::Filter;
use super::ranges::{Merged, Range, invalid_key};
use super::search::{READ_WORK, SHORT_WALK_WORK, SORTED_MAX};
use crate::keys::QueryError;
use crate::keys::index::{by_label, key_at_position, label_position};
use crate::query::instances::{summary, view};
use crate::query::labels::labels_of_slot;
use crate::query::waits;
use crate::record::CountProgress;
use crate::store::{StateRead, successor};

/// A request for the next instances in the order of a label. Requires semantics version 7.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct LabelSearch {
    /// The worker.
    pub worker: Address,
    /// The conditions other than those on labels.
    pub filter: Filter,
    /// The required wait state, which `filter` does not carry between nodes.
    pub wait_state: Option<vm::waiting::WaitState>,
    /// All conditions on labels.
    pub conditions: Vec<Condition>,
    /// The label by which to sort. Instances without it are left out.
    pub label: String,
    /// Whether the greatest value comes first.
    pub is_descending: bool,
    /// The position after which to start.
    pub after: Option<Vec<u8>>,
    /// The maximum number of instances.
    pub limit: usize,
    /// The amount of work after which the search stops, in units of one scanned index entry.
    pub work_max: u64,
}

/// The result of a [`LabelSearch`]. Positions compare as bytes.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LabelMatches {
    /// The matching instances with their positions, in order.
    pub found: Vec<(Vec<u8>, Address)>,
    /// The last position that was examined; `None` if the search reached the end.
    pub stopped_at: Option<Vec<u8>>,
    /// Whether instances may be missing, because the shard is still building the index.
    pub is_indexing: bool,
}

impl LabelSearch {
    /// Compares two positions. The lesser one comes first in the list.
    #[must_use]
    pub fn compare(&self, one: &[u8], other: &[u8]) -> std::cmp::Ordering {
        if self.is_descending {
            other.cmp(one)
        } else {
            one.cmp(other)
        }
    }

    /// Executes the search on a shard.
    pub fn run(&self, reader: &dyn StateRead) -> Result<LabelMatches, QueryError> {
        let mut matches = LabelMatches {
            is_indexing: waits::progress(reader)? != CountProgress::All,
            ..LabelMatches::default()
        };
        let ranges = self.ranges(&self.label, self.after.as_deref());
        let mut entries = Merged::new(reader, ranges, self.is_descending);
        let (mut work, mut has_probed) = (0, false);
        while let Some(entry) = entries.next()? {
            let address = self.address_at(&entry.suffix)?;
            // The instance may have moved since its entry was read.
            if self
                .position_of(reader, &address)?
                .is_some_and(|it| it == entry.suffix)
            {
                matches.found.push((entry.suffix.to_vec(), address));
            }
            work += 1 + 2 * READ_WORK;
            if matches.found.len() >= self.limit || work >= self.work_max {
                matches.stopped_at = Some(entry.suffix.to_vec());
                break;
            }
            if work >= SHORT_WALK_WORK
                && !std::mem::replace(&mut has_probed, true)
                && let Some(few) = self.few_candidates(reader)?
            {
                return self.sorted(reader, few, &matches);
            }
        }
        Ok(matches)
    }

    /// Returns the ranges of a label's index that may have matches after a position.
    fn ranges(&self, label: &str, after: Option<&[u8]>) -> Vec<Range> {
        let prefix = by_label(&self.worker, label);
        let range = |(mut from, mut until): (Vec<u8>, Vec<u8>)| {
            match after {
                Some(after) if self.is_descending => until = until.min(after.to_vec()),
                Some(after) => from = from.max(successor(after)),
                None => {}
            }
            Range {
                prefix_bytes: prefix.len(),
                from: [&prefix[..], &from].concat(),
                until: [&prefix[..], &until].concat(),
            }
        };
        intervals_of(label, &self.conditions)
            .into_iter()
            .map(range)
            .collect()
    }

    fn address_at(&self, position: &[u8]) -> Result<Address, QueryError> {
        let address = key_at_position(position).and_then(|key| self.worker.with_key(key).ok());
        address.ok_or_else(|| invalid_key(position))
    }

    /// Returns the position of an instance, if it meets all conditions.
    fn position_of(
        &self,
        reader: &dyn StateRead,
        address: &Address,
    ) -> Result<Option<Vec<u8>>, QueryError> {
        let Some(record) = summary(reader, address)? else {
            return Ok(None);
        };
        let labels = labels_of_slot(reader, record.slot)?;
        let matches = self.conditions.iter().all(|it| it.is_met_by(&labels))
            && self.filter.matches(&view(record))
            && (self.wait_state.is_none() || waits::state(reader, address)? == self.wait_state);
        Ok(label_position(&labels, &self.label, address).filter(|_| matches))
    }

    /// Returns the instances that the conditions on some other label select, if they are few enough to sort.
    fn few_candidates(&self, reader: &dyn StateRead) -> Result<Option<Vec<Address>>, QueryError> {
        let others = self.conditions.iter().map(|it| &it.label);
        let others: BTreeSet<&String> = others.filter(|label| **label != self.label).collect();
        let mut fewest: Option<Vec<Address>> = None;
        'labels: for label in others {
            let mut entries = Merged::new(reader, self.ranges(label, None), false);
            let mut candidates = Vec::new();
            while let Some(entry) = entries.next()? {
                if candidates.len() == fewest.as_ref().map_or(SORTED_MAX, Vec::len) {
                    continue 'labels;
                }
                candidates.push(self.address_at(&entry.suffix)?);
            }
            fewest = Some(candidates);
        }
        Ok(fewest)
    }

    /// Replaces the matches with the first ones among all candidates.
    fn sorted(
        &self,
        reader: &dyn StateRead,
        candidates: Vec<Address>,
        matches: &LabelMatches,
    ) -> Result<LabelMatches, QueryError> {
        let is_ahead = |position: &Vec<u8>| {
            let after = self.after.as_ref();
            after.is_none_or(|after| self.compare(after, position).is_lt())
        };
        let mut found = Vec::new();
        for address in candidates {
            let position = self.position_of(reader, &address)?.filter(is_ahead);
            found.extend(position.map(|position| (position, address)));
        }
        found.sort_by(|(one, _), (other, _)| self.compare(one, other));
        found.truncate(self.limit);
        let last = found.last().filter(|_| found.len() == self.limit);
        Ok(LabelMatches {
            stopped_at: last.map(|(position, _)| position.clone()),
            found,
            ..*matches
        })
    }
}
