//! Decides how much of its log a replica keeps after a snapshot.
//!
//! Every replica keeps `keep_entries`. A leader also keeps the entries that a lagging or absent member lacks, so that
//! the member needs no snapshot after a restart. The groups of a node share one byte limit for this. It does not apply to
//! a member that is responding, which could otherwise never finish catching up under heavy writes. Nothing extra is kept
//! if the disk is nearly full.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::store::GroupId;
use openraft::{Instant as _, LogIdOptionExt};
use parking_lot::Mutex;

use super::Metrics;
use super::timing::Timing;
use crate::log::{self, Log};
use crate::types::ReplicaId;

/// The minimum number of entries to purge at a time.
const PURGE_BATCH: u64 = 256;

/// The minimum size that an entry counts for. It limits the default 256 MiB to about a million entries, and thereby the
/// log's index in memory and the time to catch up.
const ENTRY_BYTES_MIN: u32 = 256;

/// The most entries that are kept for a responding member, because the log's index is in memory.
const CATCH_UP_ENTRIES_MAX: u64 = 8 << 20;

/// The silence after which a member no longer counts as receiving a snapshot.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The log that a node's leaders keep for other members.
pub(crate) struct Retention {
    log: Log,
    keep_entries: u64,
    keep_bytes: u64,
    kept_bytes: Mutex<BTreeMap<GroupId, u64>>,
}

impl Retention {
    pub(crate) fn new(log: Log, timing: &Timing) -> Arc<Self> {
        Arc::new(Self {
            log,
            keep_entries: timing.keep_entries,
            keep_bytes: timing.keep_bytes,
            kept_bytes: Mutex::default(),
        })
    }
}

/// One replica's share of the [`Retention`], which is returned on drop.
pub(super) struct Share {
    retention: Arc<Retention>,
    group: GroupId,
    /// The current term, and the log's first index at its start.
    term_start: Option<(u64, u64)>,
}

impl Share {
    pub(super) fn new(retention: Arc<Retention>, group: GroupId) -> Self {
        Self {
            retention,
            group,
            term_start: None,
        }
    }

    /// Returns the last index to purge now, if any, given a snapshot of the first `snapshot_end` entries.
    pub(super) fn purge_through(&mut self, metrics: &Metrics, snapshot_end: u64) -> Option<u64> {
        let first = metrics.purged.next_index();
        let end = snapshot_end.saturating_sub(self.retention.keep_entries);
        let mut wanted = self.wanted(metrics, first);
        wanted.retain(|(from, _)| *from < end);
        wanted.sort_unstable();
        let end = self.reserve(&wanted, end);
        (end >= first + PURGE_BATCH).then(|| end - 1)
    }

    /// Returns the first index that each member needs and whether it is responding, or nothing on a follower.
    fn wanted(&mut self, metrics: &Metrics, first: u64) -> Vec<(u64, bool)> {
        let Some(matched) = &metrics.replication else {
            return Vec::new();
        };
        let term = metrics.current_term;
        let known = self.term_start.filter(|(known, _)| *known == term);
        let (_, start) = *self.term_start.insert(known.unwrap_or((term, first)));
        let others = matched.iter().filter(|(id, _)| **id != metrics.id);
        let wanted = others.filter_map(|(id, matched)| {
            // The position of a member that has not responded in this term, such as the last leader, is unknown.
            let next = matched.map_or(start, |matched| matched.index() + 1);
            let is_responding = is_responding(metrics, *id);
            // A member behind the log's start needs a snapshot. The log is useful to it only once that is on its way.
            (next >= first || is_responding).then_some((next.max(first), is_responding))
        });
        wanted.collect()
    }

    /// Reserves the entries from the earliest of `wanted` that fits the limit up to `end`, and returns their start.
    fn reserve(&self, wanted: &[(u64, bool)], end: u64) -> u64 {
        let Retention {
            log, keep_bytes, ..
        } = &*self.retention;
        let has_space = !wanted.is_empty() && log.has_ample_space();
        let mut kept = self.retention.kept_bytes.lock();
        kept.remove(&self.group);
        let available = keep_bytes.saturating_sub(kept.values().sum());
        let group = log::GroupId(u64::from(self.group.0));
        for (from, is_responding) in wanted.iter().filter(|_| has_space) {
            let bytes = log.bytes_of(group, *from..end, ENTRY_BYTES_MIN);
            if bytes <= available || *is_responding && end - from <= CATCH_UP_ENTRIES_MAX {
                kept.insert(self.group, bytes);
                return *from;
            }
        }
        end
    }
}

fn is_responding(metrics: &Metrics, member: ReplicaId) -> bool {
    let acknowledged = metrics.heartbeat.as_ref();
    let at = acknowledged.and_then(|all| *all.get(&member)?);
    at.is_some_and(|at| at.elapsed() < SILENCE_MAX)
}

/// Returns the last index of the snapshot that no responding member still needs from the log, if any.
pub(crate) fn last_replicated(metrics: &Metrics) -> Option<u64> {
    let members = metrics.replication.iter().flatten();
    let responding = members.filter(|(id, _)| is_responding(metrics, **id));
    let matched = responding.map(|(_, matched)| matched.index());
    matched.fold(metrics.snapshot.index(), Option::min)
}

impl Drop for Share {
    fn drop(&mut self) {
        self.retention.kept_bytes.lock().remove(&self.group);
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use openraft::metrics::SerdeInstant;
    use openraft_rt_tokio::TokioInstant;

    use super::*;
    use crate::limits::LogLimits;
    use crate::log::{LogConfig, LogThreads};
    use crate::ports::disk::MemoryDisk;
    use crate::types::{LeaderId, LogId};

    /// The end of each group's log and snapshot. A follower purges all but 100 of these entries.
    const END: u64 = 2_100;

    /// Returns two groups that may together keep 1,500 further entries.
    fn two_groups() -> ([Share; 2], LogThreads) {
        let limits = LogLimits {
            segment_bytes: 1 << 20,
            write_bytes_max: 256 << 10,
            ..LogLimits::default()
        };
        let config = LogConfig {
            node: 1,
            stamp: 0,
            limits,
            cipher: Default::default(),
        };
        let (log, threads) = Log::start(Arc::new(MemoryDisk::new(1 << 30)), config).unwrap();
        let timing = Timing {
            keep_entries: 100,
            keep_bytes: 1_500 * u64::from(ENTRY_BYTES_MIN),
            ..Timing::default()
        };
        let retention = Retention::new(log.clone(), &timing);
        let share = |number: u32| {
            let entries = vec![Bytes::from_static(b"entry"); END as usize];
            let group = log::GroupId(number.into());
            log.append(group, 0, entries, Box::new(drop)).unwrap();
            Share::new(Arc::clone(&retention), GroupId(number))
        };
        ([1, 2].map(share), threads)
    }

    fn id(index: u64) -> LogId {
        let node_id = 1.into();
        LogId::new(LeaderId { term: 1, node_id }, index)
    }

    /// Returns the metrics of a leader whose silent followers have the log up to `matched`.
    fn leader(matched: &[Option<u64>]) -> Metrics {
        let members = || (2..).map(Into::into).zip(matched);
        let mut metrics = Metrics::new_initial(1.into());
        metrics.replication = Some(members().map(|(one, at)| (one, at.map(id))).collect());
        metrics.heartbeat = Some(members().map(|(one, _)| (one, None)).collect());
        metrics
    }

    #[test]
    fn a_leader_keeps_the_log_for_the_furthest_member_within_the_limit() {
        let ([mut share, _], _threads) = two_groups();
        let mut purged = |metrics| share.purge_through(&metrics, END);
        assert_eq!(purged(Metrics::new_initial(1.into())), Some(1_999));
        assert_eq!(purged(leader(&[Some(2_099), Some(2_050)])), Some(1_999));
        assert_eq!(purged(leader(&[Some(900), Some(499)])), Some(499));
        assert_eq!(purged(leader(&[Some(900), Some(498)])), Some(900));
    }

    #[test]
    fn groups_share_the_limit_and_return_their_part() {
        let ([mut first, mut second], _threads) = two_groups();
        let lagging = leader(&[Some(999)]);
        assert_eq!(first.purge_through(&lagging, END), Some(999));
        assert_eq!(second.purge_through(&lagging, END), Some(1_999));
        first.purge_through(&leader(&[Some(2_099)]), END);
        assert_eq!(second.purge_through(&lagging, END), Some(999));
        drop(second);
        assert_eq!(first.purge_through(&lagging, END), Some(999));
    }

    #[tokio::test]
    async fn the_limit_does_not_apply_to_a_member_that_responds() {
        let ([mut share, _], _threads) = two_groups();
        let mut metrics = leader(&[Some(299)]);
        assert_eq!(share.purge_through(&metrics, END), Some(1_999));
        let now = SerdeInstant::new(TokioInstant::now());
        metrics.heartbeat = Some([(2.into(), Some(now))].into());
        assert_eq!(share.purge_through(&metrics, END), Some(299));
    }

    #[tokio::test]
    async fn only_a_member_that_responds_holds_back_the_purge_of_payloads() {
        let mut metrics = leader(&[Some(299), None]);
        metrics.snapshot = Some(id(END));
        assert_eq!(last_replicated(&metrics), Some(END));
        let now = Some(SerdeInstant::new(TokioInstant::now()));
        metrics.heartbeat = Some([(2.into(), now)].into());
        assert_eq!(last_replicated(&metrics), Some(299));
        metrics.heartbeat = Some([(2.into(), now), (3.into(), now)].into());
        assert_eq!(last_replicated(&metrics), None);
    }

    #[tokio::test]
    async fn a_member_that_needs_a_snapshot_counts_only_while_it_responds() {
        let ([mut share, _], _threads) = two_groups();
        let mut metrics = leader(&[None]);
        metrics.purged = Some(id(599));
        assert_eq!(share.purge_through(&metrics, END), None);
        metrics.purged = Some(id(999));
        assert_eq!(share.purge_through(&metrics, END), Some(1_999));
        let now = SerdeInstant::new(TokioInstant::now());
        metrics.heartbeat = Some([(2.into(), Some(now))].into());
        assert_eq!(share.purge_through(&metrics, END), None);
    }
}
