//! The spans of programs that a replica has computed and that no leader is known to have exported.

use std::collections::VecDeque;
use std::sync::Arc;

use cluster::action::SpanBatch;
use parking_lot::Mutex;
use vm::spans::EndedSpan;

use crate::types::NodeId;

/// The size of a backlog beyond which its oldest spans are dropped. That is about 120,000 ordinary spans, which
/// outlasts an outage of the collector for 10 seconds at 5,000 spans per second, with a notice for each.
const BYTES_MAX: usize = 48 << 20;

/// The backlog of one replica, ordered by log entry.
#[derive(Debug, Default)]
pub struct SpanBacklog(Mutex<Backlog>);

#[derive(Debug, Default)]
struct Backlog {
    batches: VecDeque<Pending>,
    bytes: usize,
    dropped: u64,
    /// The last entry whose spans a leader has exported.
    exported: u64,
    /// The last entry that had spans.
    last: u64,
}

/// The node that led a group when it logged an entry. After a failover, another node exports that entry's spans.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Leader {
    /// Its id.
    pub node: NodeId,
    /// Its name.
    pub name: Arc<str>,
}

/// Spans of one run, with the leader under which they ended.
#[derive(Debug, PartialEq)]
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
    fn pop_if(&mut self, is_wanted: impl FnOnce(&mut Pending) -> bool) -> Option<Pending> {
        let pending = self.batches.pop_front_if(is_wanted)?;
        self.bytes -= pending.bytes;
        Some(pending)
    }
}

impl SpanBacklog {
    /// Adds the spans of an entry together, so that no chunk ends in the middle of an entry.
    pub(crate) fn add(&self, unit: u64, leader: Option<&Leader>, batches: Vec<SpanBatch>) {
        let mut backlog = self.0.lock();
        backlog.last = unit;
        for batch in batches {
            let bytes = batch.spans.iter().map(span_bytes).sum();
            backlog.bytes += bytes;
            let leader = leader.cloned();
            let batch = LedBatch { batch, leader };
            backlog.batches.push_back(Pending { unit, bytes, batch });
        }
        while backlog.bytes > BYTES_MAX
            && let Some(oldest) = backlog.pop_if(|_| true)
        {
            backlog.dropped += oldest.batch.batch.spans.len() as u64;
        }
    }

    /// Forgets the spans of the entries up to `unit`, which a leader has exported or counted as dropped.
    pub(crate) fn mark_exported(&self, unit: u64) {
        let mut backlog = self.0.lock();
        backlog.exported = backlog.exported.max(unit);
        if backlog.batches.front().is_some_and(|it| it.unit <= unit) {
            backlog.dropped = 0;
        }
        while backlog.pop_if(|pending| pending.unit <= unit).is_some() {}
    }

    /// Removes the spans of the oldest entries, until they have `bytes_min`.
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
        (!batches.is_empty() || dropped > 0).then_some(Chunk {
            batches,
            unit,
            dropped,
        })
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
    use transport::{Address, Namespace, RunId};
    use vm::spans::{Ending, Operation, Span, SpanContext, Trace};

    use super::*;

    fn batch(spans: usize) -> SpanBatch {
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
        SpanBatch {
            instance: Address::instance(Namespace::default(), "A", "1").unwrap(),
            worker: "A".to_owned(),
            run: RunId([1; 16]),
            spans: vec![span; spans],
        }
    }

    #[test]
    fn a_new_leader_exports_only_what_the_old_one_has_not() {
        let follower = SpanBacklog::default();
        follower.add(3, None, vec![batch(1)]);
        follower.add(5, None, vec![batch(2), batch(3)]);
        follower.add(6, None, vec![batch(4)]);
        follower.mark_exported(3);
        let is_done = follower.progress();
        let taken = follower.take(1).unwrap().batches.into_iter();
        assert!(taken.map(|it| it.batch).eq([batch(2), batch(3)]));
        assert_eq!(follower.take(1).unwrap().unit, 6);
        assert!(follower.take(1).is_none() && !is_done());
        follower.mark_exported(6);
        assert!(is_done());
    }

    #[test]
    fn a_full_backlog_counts_what_it_drops() {
        let backlog = SpanBacklog::default();
        (1..=200).for_each(|unit| backlog.add(unit, None, vec![batch(1000)]));
        let chunk = backlog.take(usize::MAX).unwrap();
        assert!(chunk.dropped > 0);
        assert_eq!(chunk.dropped + 1000 * chunk.batches.len() as u64, 200_000);
    }
}
