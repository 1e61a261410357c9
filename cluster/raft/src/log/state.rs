//! The state shared by the handles, the writer and the housekeeper. Its lock is never held during I/O.
//!
//! A request's changes are readable as soon as it is accepted. The space that it frees is counted only after its record
//! is flushed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::Bytes;
use futures::task::AtomicWaker;
use parking_lot::{Condvar, Mutex, MutexGuard};

use super::cache::Cache;
use super::config::{Completion, LogConfig, LogStatistics};
use super::format::{SegmentHeader, record_bytes};
use super::index::{Dropped, GroupIndex};
use super::{GroupId, LogError};
use crate::ports::disk::{Disk, DiskFile};

pub(super) struct Shared {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) config: LogConfig,
    state: Mutex<State>,
    /// The writer's thread waits here for requests.
    pub(super) work: Condvar,
    /// Signals the housekeeper thread that files need maintenance, and the writer that a new segment is ready.
    pub(super) files: Condvar,
    /// Wakes a writer that is driven as a task.
    pub(super) waker: AtomicWaker,
}

impl Shared {
    pub(super) fn new(disk: Arc<dyn Disk>, config: LogConfig, state: State) -> Self {
        Self {
            disk,
            config,
            state: Mutex::new(state),
            work: Condvar::new(),
            files: Condvar::new(),
            waker: AtomicWaker::new(),
        }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, State> {
        // No callback runs under the lock, so poisoning means a bug that was already reported. Keep serving the other
        // groups.
        self.state.lock()
    }

    pub(super) fn wake_writer(&self) {
        self.work.notify_one();
        self.waker.wake();
    }
}

/// The mutable state of a log, guarded by the lock in `Shared`.
#[derive(Default)]
pub(super) struct State {
    pub(super) groups: BTreeMap<GroupId, Group>,
    pub(super) cache: Cache,
    pub(super) queue: VecDeque<Request>,
    /// Whether the writer has taken a batch that is not complete yet.
    pub(super) is_writing: bool,
    /// Whether the writer must write a batch even without a request, to advance a wipe.
    pub(super) is_write_due: bool,
    /// The groups whose commit marker is included in the next write.
    pub(super) committed_changed: BTreeSet<GroupId>,
    /// Segments that hold records, oldest first; the last one is written to.
    pub(super) segments: BTreeMap<u32, Segment>,
    /// Bytes of live entries in all segments.
    pub(super) live_bytes: u64,
    pub(super) files: Files,
    pub(super) failure: Option<LogError>,
    /// The reason why appends are currently rejected.
    pub(super) shortage: Option<LogError>,
    pub(super) closing: bool,
    pub(super) statistics: LogStatistics,
    /// The number of the last flushed batch.
    pub(super) flushed_batch: u64,
    next_ticket: u32,
}

/// The prepared, retired and spare files.
#[derive(Default)]
pub(super) struct Files {
    /// Whether the active segment is full enough to prepare the next one.
    pub(super) wanted: bool,
    /// The prepared next segment.
    pub(super) ready: Option<ReadySegment>,
    /// Whether a thread is preparing `ready`.
    pub(super) preparing: bool,
    /// Sequence of the next segment to prepare.
    pub(super) next_sequence: u32,
    /// Segments without live entries, oldest first, to be reused or removed in this order.
    pub(super) retired: VecDeque<u32>,
    /// Whether retiring a segment failed. No later one is retired then, because the order matters.
    pub(super) stuck: bool,
    /// Names of files that can become segments.
    pub(super) spares: Vec<String>,
    /// During a wipe, the first sequence whose segment is certain to get a new file.
    pub(super) wipe_below: Option<u32>,
}

/// A segment with a flushed header and no record.
pub(super) struct ReadySegment {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) header: SegmentHeader,
}

pub(super) struct Segment {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) seed: u32,
    pub(super) live_records: u64,
    pub(super) live_bytes: u64,
}

/// The in-memory state of one group.
#[derive(Default)]
pub(super) struct Group {
    pub(super) index: GroupIndex,
    pub(super) marks: Marks,
}

/// A group's metadata, which is repeated at the start of each segment so that older segments can be removed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Marks {
    pub(super) vote: Option<Bytes>,
    /// The last purged index and its marker.
    pub(super) purged: Option<(u64, Bytes)>,
    pub(super) committed: Option<Bytes>,
}

impl Marks {
    /// Records a purge, unless a later one is already recorded.
    pub(super) fn purge(&mut self, index: u64, marker: Bytes) {
        if self
            .purged
            .as_ref()
            .is_none_or(|(known, _)| *known <= index)
        {
            self.purged = Some((index, marker));
        }
    }
}

/// A queued operation and its completion.
pub(super) struct Request {
    pub(super) group: GroupId,
    pub(super) operation: Operation,
    pub(super) done: Option<Completion>,
}

pub(super) enum Operation {
    Append {
        first: u64,
        ticket: u32,
        entries: Vec<Bytes>,
    },
    Truncate {
        from: u64,
        dropped: Dropped,
    },
    Purge {
        index: u64,
        marker: Bytes,
        dropped: Dropped,
    },
    Vote(Bytes),
    RemoveGroup {
        dropped: Dropped,
    },
}

impl Operation {
    /// Returns the size of this operation's records.
    pub(super) fn record_bytes(&self) -> usize {
        match self {
            Self::Append { entries, .. } => {
                entries.iter().map(|entry| record_bytes(entry.len())).sum()
            }
            Self::Truncate { .. } | Self::RemoveGroup { .. } => record_bytes(0),
            Self::Purge { marker, .. } => record_bytes(marker.len()),
            Self::Vote(vote) => record_bytes(vote.len()),
        }
    }

    pub(super) fn is_append(&self) -> bool {
        matches!(self, Self::Append { .. })
    }

    pub(super) fn dropped(&self) -> Option<&Dropped> {
        match self {
            Self::Truncate { dropped, .. }
            | Self::Purge { dropped, .. }
            | Self::RemoveGroup { dropped } => Some(dropped),
            Self::Append { .. } | Self::Vote(_) => None,
        }
    }
}

impl State {
    /// Returns a non-zero number that is unique among pending requests.
    pub(super) fn ticket(&mut self) -> u32 {
        self.next_ticket = self.next_ticket.checked_add(1).unwrap_or(1);
        self.next_ticket
    }

    /// Fails if the log is poisoned or closing.
    pub(super) fn check_writable(&self) -> Result<(), LogError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        if self.closing {
            return Err(LogError::Closed);
        }
        Ok(())
    }

    /// Counts a record as live in its segment.
    pub(super) fn add_live(&mut self, segment: u32, bytes: u32) {
        if let Some(segment) = self.segments.get_mut(&segment) {
            segment.live_records += 1;
            segment.live_bytes += u64::from(bytes);
            self.live_bytes += u64::from(bytes);
        }
    }

    /// Counts records as dead in their segment.
    pub(super) fn remove_live(&mut self, segment: u32, records: u64, bytes: u64) {
        if let Some(segment) = self.segments.get_mut(&segment) {
            debug_assert!(
                segment.live_records >= records,
                "dropped more records than were live"
            );
            segment.live_records = segment.live_records.saturating_sub(records);
            segment.live_bytes = segment.live_bytes.saturating_sub(bytes);
            self.live_bytes = self.live_bytes.saturating_sub(bytes);
        }
    }

    /// Evicts flushed entries from the cache until it fits in `bytes_max`.
    pub(super) fn evict(&mut self, bytes_max: u64) {
        let groups = &self.groups;
        self.cache.evict(bytes_max, |group, index| {
            groups
                .get(&group)
                .and_then(|group| group.index.get(index))
                .is_some_and(|location| !location.is_flushed())
        });
    }

    /// Retires the oldest segments while they have no live entries. The active segment is never retired.
    pub(super) fn retire_dead_segments(&mut self) {
        while self.segments.len() > 1
            && let Some(oldest) = self.segments.first_entry()
            && oldest.get().live_records == 0
        {
            let (sequence, _) = oldest.remove_entry();
            self.files.retired.push_back(sequence);
        }
    }
}
