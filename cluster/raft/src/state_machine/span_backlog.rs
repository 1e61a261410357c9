//! The spans of programs that a replica has computed and that no leader is known to have exported.
//!
//! A leader reports an export by the last entry that it covers, so every replica that can lead must have all earlier
//! spans. The backlog is therefore also in the store, through which it survives restarts and travels in snapshots. Spans
//! that are exported before the store's next flush never reach the disk.

mod records;

use std::collections::VecDeque;
use std::sync::Arc;

use cluster::action::SpanBatch;
use cluster::store::{StateRead, StateStore, StoreError};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use vm::spans::EndedSpan;

use self::records::Records;
use crate::types::NodeId;

/// The size of a backlog beyond which its oldest spans are dropped. That is about 120,000 ordinary spans, which
/// outlasts an outage of the collector for 10 seconds at 5,000 spans per second, with a notice for each.
const BYTES_MAX: usize = 48 << 20;

/// The backlog of one replica, ordered by log entry.
#[derive(Debug, Default)]
pub struct SpanBacklog(Mutex<Backlog>);

#[derive(Debug, Default)]
struct Backlog {
    /// The spans that this node has not taken.
    batches: VecDeque<Pending>,
    records: Records,
    bytes: usize,
    dropped: u64,
    /// The last entry whose spans a leader has exported.
    exported: u64,
    /// The last entry that had spans.
    last: u64,
}

/// The node that led a group when it logged an entry. After a failover, another node exports that entry's spans.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Leader {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: Arc<str>,
}

/// Spans of one run, with the leader under which they ended.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct LedBatch {
    /// The spans.
    pub batch: SpanBatch,
    /// The leader, unless it had already left the group.
    pub leader: Option<Leader>,
}

#[derive(Debug)]
struct Pending {
    unit: u64,
    bytes: usize,
    batch: LedBatch,
}

/// The part of a backlog that the leader exports at once.
#[derive(Debug)]
pub(crate) struct Chunk {
    pub(crate) batches: Vec<LedBatch>,
    /// The last entry that the chunk covers.
    pub(crate) unit: u64,
    /// The number of spans that were lost before it.
    pub(crate) dropped: u64,
}

/// Returns roughly how much memory a span needs.
#[must_use]
pub fn span_bytes(span: &EndedSpan) -> usize {
    let error = span.error.as_ref();
    let texts = error.map_or(0, |it| it.message.len() + it.stack.len());
    400 + texts
        + span
            .record
            .as_ref()
            .map_or(0, |it| it.shape().byte_count as usize)
}

impl Backlog {
    fn push(&mut self, unit: u64, batches: Vec<LedBatch>) {
        self.last = unit;
        for batch in batches {
            let bytes = batch.batch.spans.iter().map(span_bytes).sum();
            self.bytes += bytes;
            self.batches.push_back(Pending { unit, bytes, batch });
        }
    }

    fn pop_if(&mut self, is_wanted: impl FnOnce(&mut Pending) -> bool) -> Option<Pending> {
        let pending = self.batches.pop_front_if(is_wanted)?;
        self.bytes -= pending.bytes;
        Some(pending)
    }
}

impl SpanBacklog {
    /// Replaces the backlog with the one in a store that has just been opened or installed.
    pub(crate) fn load(&self, store: &dyn StateRead) -> Result<(), StoreError> {
        let mut backlog = Backlog::default();
        let records = Records::load(store, |unit, batches| backlog.push(unit, batches))?;
        backlog.records = records;
        let mut current = self.0.lock();
        // Those who wait for earlier spans are done, unless the store still has them.
        backlog.exported = match backlog.records.first_unit() {
            Some(first) => first - 1,
            None => current.last,
        };
        *current = backlog;
        Ok(())
    }

    /// Adds the spans of an entry together, so that no chunk ends in the middle of an entry. Without a store, they are
    /// only kept in memory.
    pub(crate) fn add(
        &self,
        unit: u64,
        batches: Vec<LedBatch>,
        mut store: Option<&mut dyn StateStore>,
    ) {
        let mut backlog = self.0.lock();
        if let Some(store) = &mut store {
            backlog.records.insert(*store, unit, &batches);
        }
        backlog.push(unit, batches);
        while backlog.bytes > BYTES_MAX
            && let Some(oldest) = backlog.pop_if(|_| true)
        {
            if backlog.dropped == 0 {
                tracing::warn!(
                    "dropping the oldest spans of a group, because its leader has not exported them"
                );
            }
            backlog.dropped += oldest.batch.batch.spans.len() as u64;
            if let Some(store) = &mut store {
                backlog.records.remove_through(*store, oldest.unit);
            }
        }
    }

    /// Forgets the spans of the entries up to `unit`, which a leader has exported or counted as dropped.
    pub(crate) fn mark_exported(&self, unit: u64, store: &mut dyn StateStore) {
        let mut backlog = self.0.lock();
        backlog.records.remove_through(store, unit);
        backlog.exported = backlog.exported.max(unit);
        if backlog.batches.front().is_some_and(|it| it.unit <= unit) {
            backlog.dropped = 0;
        }
        while backlog.pop_if(|pending| pending.unit <= unit).is_some() {}
    }

    /// Removes the spans of the oldest entries, until they have `bytes_min`. The chunk is empty if only the report of an
    /// earlier one is missing.
    pub(crate) fn take(&self, bytes_min: usize) -> Option<Chunk> {
        let mut backlog = self.0.lock();
        let (mut batches, mut bytes, mut unit) = (Vec::new(), 0, 0);
        while let Some(pending) = backlog.pop_if(|next| bytes < bytes_min || next.unit == unit) {
            (bytes, unit) = (bytes + pending.bytes, pending.unit);
            batches.push(pending.batch);
        }
        if backlog.batches.is_empty() {
            unit = backlog.last;
        }
        let dropped = std::mem::take(&mut backlog.dropped);
        (backlog.exported < unit || dropped > 0).then_some(Chunk {
            batches,
            unit,
            dropped,
        })
    }

    /// Returns the last entry that had spans.
    pub(crate) fn last_unit(&self) -> u64 {
        self.0.lock().last
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().batches.is_empty()
    }

    /// Returns a test of whether all spans that exist now have been exported.
    pub(crate) fn progress(&self) -> impl Fn() -> bool {
        let last = self.0.lock().last;
        move || self.0.lock().exported >= last
    }
}

#[cfg(test)]
mod tests {
    use cluster::store::memory::{FlushMode, MemoryStores};
    use cluster::store::{GroupId, StoreProvider};
    use transport::{Address, Namespace, RunId};
    use vm::spans::{Ending, Operation, Span, SpanContext, SpanError, Trace};

    use super::*;

    fn empty_store() -> Box<dyn StateStore> {
        let stores = MemoryStores::new(FlushMode::EveryUnits(1));
        stores.open(GroupId(1)).unwrap()
    }

    fn batch(spans: usize) -> LedBatch {
        let trace = Trace {
            id: [1; 16],
            is_external: false,
        };
        let context = SpanContext {
            trace,
            id: [1; 8],
            time_us: 0,
        };
        let span = EndedSpan {
            span: Span {
                context,
                parent: None,
                link: None,
                operation: Operation::Run,
            },
            end_us: 1,
            ending: Ending::Finished,
            error: None,
            record: None,
        };
        let batch = SpanBatch {
            instance: Address::instance(Namespace::default(), "A", "1").unwrap(),
            worker: "A".to_owned(),
            run: RunId([1; 16]),
            spans: vec![span; spans],
        };
        LedBatch {
            batch,
            leader: None,
        }
    }

    #[test]
    fn a_restarted_leader_exports_exactly_what_its_predecessor_has_not() {
        let (follower, mut store) = (SpanBacklog::default(), empty_store());
        follower.add(3, vec![batch(1)], Some(&mut *store));
        follower.add(5, vec![batch(2), batch(3)], Some(&mut *store));
        follower.add(6, vec![batch(4)], Some(&mut *store));
        follower.mark_exported(3, &mut *store);

        let leader = SpanBacklog::default();
        leader.load(&*store).unwrap();
        let is_done = leader.progress();
        assert_eq!(leader.take(1).unwrap().batches, [batch(2), batch(3)]);
        assert_eq!(leader.take(1).unwrap().batches, [batch(4)]);
        let repeated_report = leader.take(1).unwrap();
        assert!(repeated_report.batches.is_empty() && repeated_report.unit == 6 && !is_done());
        leader.mark_exported(6, &mut *store);
        assert!(is_done() && leader.take(1).is_none());
        assert_eq!(store.scan(&[0], None, 1).unwrap(), []);
    }

    #[test]
    fn an_entry_can_have_more_spans_than_fit_into_a_value() {
        let mut large = batch(9000);
        let error = SpanError::new("E", &"x".repeat(2000), "");
        (large.batch.spans.iter_mut()).for_each(|span| span.error = Some(error.clone()));
        let (backlog, mut store) = (SpanBacklog::default(), empty_store());
        backlog.add(1, vec![large], Some(&mut *store));
        store.commit(1).unwrap();
        let before = backlog.take(1).unwrap().batches;
        backlog.load(&*store).unwrap();
        assert!(backlog.take(1).unwrap().batches == before);
    }

    #[test]
    fn a_full_backlog_counts_what_it_drops_and_deletes_it() {
        let (backlog, mut store) = (SpanBacklog::default(), empty_store());
        (1..=200).for_each(|unit| backlog.add(unit, vec![batch(1000)], Some(&mut *store)));
        let chunk = backlog.take(usize::MAX).unwrap();
        assert!(chunk.dropped > 0);
        assert_eq!(chunk.dropped + 1000 * chunk.batches.len() as u64, 200_000);
        assert_eq!(
            store.scan(&[0], None, 200).unwrap().len(),
            chunk.batches.len()
        );
    }
}
