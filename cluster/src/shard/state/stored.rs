//! Reads and writes the record of one instance.
//!
//! A small record is written whole. A large one is written in segments, so that the cost of a write depends on what has
//! changed. Which form is used depends only on the record's size, because the two forms have different hashes.

use bytes::Bytes;
use vm::SegmentCache;
use vm::Semantics;

use crate::engine::Run;
use crate::hash;
use crate::keys::{self, QueryError};
use crate::large::{self, Layout, PIECE_BYTES, Segments};
use crate::record::InstanceRecord;
use crate::store::StateStore;

/// The size from which the timers are a segment of their own. The record then has no summary, which each turn would write.
const SEPARATE_TIMERS_BYTES_MIN: usize = 4 << 10;

/// Returns the size from which a record is segmented. Below it, the additional rows would cost more than they save.
fn segmented_bytes_min(semantics: Semantics) -> usize {
    if semantics.stores_inputs_once() {
        16 << 10
    } else if semantics.segments_instances() {
        32 << 10
    } else {
        usize::MAX
    }
}

/// The stored form of an instance, as it was last read or written.
#[derive(Default)]
pub(super) struct Stored {
    /// The record's share of the state hash; `None` if it has never been written.
    pub hash: Option<u128>,
    pub record_bytes: usize,
    pub run_bytes: usize,
    /// `None` if the record is a single value.
    large: Option<Box<Large>>,
}

struct Large {
    layout: Layout,
    cache: SegmentCache,
}

impl Large {
    fn of(layout: Layout) -> Option<Box<Large>> {
        let cache = SegmentCache::default();
        (!matches!(layout, Layout::Pieces(0))).then(|| Box::new(Large { layout, cache }))
    }
}

impl Stored {
    pub(super) fn read(
        store: &dyn StateStore,
        key: &[u8],
    ) -> Result<Option<(InstanceRecord, Stored)>, QueryError> {
        let Some((bytes, layout)) = large::get_with_layout(store, key)? else {
            return Ok(None);
        };
        let record: InstanceRecord = keys::decode(key, &bytes)?;
        let stored = Stored {
            hash: Some(match &layout {
                Layout::Pieces(_) => hash::record(&bytes),
                Layout::Segments(segments) => segments.hash(),
            }),
            record_bytes: bytes.len(),
            run_bytes: record.snapshot.as_ref().map_or(0, Bytes::len),
            large: Large::of(layout),
        };
        Ok(Some((record, stored)))
    }

    pub(super) fn delete(&self, store: &mut dyn StateStore, key: &[u8]) {
        store.delete(key);
        if let Some(large) = &self.large {
            large.layout.delete(store, key);
        }
    }

    /// Encodes a run, in several segments if its record is segmented.
    pub(super) fn segments_of(&mut self, run: &dyn Run) -> Vec<Bytes> {
        match self.large.as_deref_mut() {
            Some(Large {
                layout: Layout::Segments(_),
                cache,
            }) => run.segments(cache),
            _ => vec![run.snapshot()],
        }
    }

    /// Writes a record. If `run` is given, it replaces the record's snapshot, which is left empty.
    pub(super) fn write(
        &mut self,
        store: &mut dyn StateStore,
        key: &[u8],
        record: &mut InstanceRecord,
        run: Option<&dyn Run>,
        semantics: Semantics,
    ) {
        let is_large = |bytes: usize| bytes >= segmented_bytes_min(semantics);
        // Encode first in the form that the record had, which it usually keeps.
        if !is_large(self.record_bytes) {
            let bytes = self.encode_whole(record, run);
            if !is_large(bytes.len()) {
                return self.put_whole(store, key, bytes);
            }
        }
        let (layout, mut cache) = match self.large.take() {
            Some(large) => (large.layout, large.cache),
            None => (Layout::Pieces(0), SegmentCache::default()),
        };
        let snapshot = match run {
            Some(run) => Some(run.segments(&mut cache)),
            None => {
                cache = SegmentCache::default();
                record.snapshot.clone().map(|snapshot| match &layout {
                    Layout::Segments(stored) => stored.split_like_rows(snapshot),
                    Layout::Pieces(_) => vec![snapshot],
                })
            }
        };
        self.run_bytes = snapshot.iter().flatten().map(Bytes::len).sum();
        let (segments, summary) = encode_segments(record, snapshot);
        self.record_bytes = segments.iter().map(Bytes::len).sum();
        if !is_large(self.record_bytes) {
            layout.delete(store, key);
            return self.put_whole(store, key, segments.concat().into());
        }
        let mut stored = match layout {
            Layout::Segments(stored) => stored,
            pieces => {
                pieces.delete(store, key);
                Segments::new(record.slot)
            }
        };
        stored.put(store, key, segments, summary);
        self.hash = Some(stored.hash());
        let layout = Layout::Segments(stored);
        self.large = Some(Box::new(Large { layout, cache }));
    }

    fn encode_whole(&mut self, record: &mut InstanceRecord, run: Option<&dyn Run>) -> Bytes {
        if let Some(run) = run {
            record.snapshot = Some(run.snapshot());
        }
        let bytes = keys::encode_record(&*record);
        self.record_bytes = bytes.len();
        self.run_bytes = record.snapshot.as_ref().map_or(0, Bytes::len);
        if run.is_some() {
            record.snapshot = None;
        }
        bytes
    }

    fn put_whole(&mut self, store: &mut dyn StateStore, key: &[u8], bytes: Bytes) {
        let pieces = match self.large.take().map(|large| large.layout) {
            Some(Layout::Pieces(pieces)) => pieces,
            Some(segments) => {
                segments.delete(store, key);
                0
            }
            None => 0,
        };
        self.hash = Some(hash::record(&bytes));
        let pieces = large::put(store, key, bytes, pieces, PIECE_BYTES);
        self.large = Large::of(Layout::Pieces(pieces));
    }
}

/// Returns the encoding of a record with this snapshot in segments, and its summary, which lacks the snapshot and `config`.
fn encode_segments(
    record: &mut InstanceRecord,
    snapshot: Option<Vec<Bytes>>,
) -> (Vec<Bytes>, Option<Bytes>) {
    let large_fields = (record.snapshot.take(), std::mem::take(&mut record.config));
    let timers = std::mem::take(&mut record.timers);
    let skeleton = keys::encode_record(&*record);
    (record.snapshot, record.config) = large_fields;
    record.timers = timers;

    // The snapshot, `config` and the timers each take one byte of the skeleton. The fields before them give their positions.
    let identity = (&record.address, record.slot, record.run, record.run_number);
    let progress = (record.step, record.history_first);
    let leading = (
        identity,
        record.status,
        record.program,
        &record.worker,
        progress,
    );
    let middle = (
        &record.outbox,
        &record.watcher,
        &record.mailbox,
        record.wake_queued,
    );
    let middle_at = keys::encode_record(&leading).len() + 2;
    let timers_at = middle_at + keys::encode_record(&middle).len() - 1;
    let timers = record
        .timers
        .encoded(|all| keys::encode_record(all).slice(1..));
    let trailing = skeleton.slice(timers_at + 1..);
    let snapshot_bytes = snapshot.as_ref();
    let snapshot_bytes = snapshot_bytes.map(|all| all.iter().map(Bytes::len).sum::<usize>());
    let config = record.config.bytes();
    // The tenant is the only part of the lineage that a record keeps.
    let tenant = record.config.stored_tenant();
    let length = keys::encode_record(&(tenant.len() + config.len()));
    let config_head = Bytes::from([&length[1..], &tenant[..]].concat());

    let mut segments = snapshot.unwrap_or_default();
    segments.insert(0, keys::encode_record(&(leading, snapshot_bytes)));
    segments.extend([config_head, config.clone()]);
    if timers.len() >= SEPARATE_TIMERS_BYTES_MIN {
        segments.extend([skeleton.slice(middle_at..timers_at), timers, trailing]);
        return (segments, None);
    }
    let summary = Bytes::from([&skeleton[..timers_at], &timers, &trailing].concat());
    segments.push(summary.slice(middle_at..));
    (segments, Some(summary))
}
