//! Frames: periodic snapshots in an instance's history, so that a past state can be computed without a full replay.
//!
//! Larger runs get frames less often, so that frames take only a few percent of the space of history.

use bytes::Bytes;

use crate::keys;
use crate::limits::{FRAME_BYTES_MAX, FRAME_EVERY};
use crate::record::{FrameRecord, InstanceRecord, InstanceStatus};
use crate::shard::Records;
use crate::shard::state::cache::Instance;
use crate::store::StateStore;

/// The largest run that gets a frame every [`FRAME_EVERY`] steps. Up to this size, the frame is small compared with the
/// steps, which take about 200 bytes each.
const SMALL_BYTES: usize = 3 << 10;

impl Records {
    /// Stores a snapshot of the run in history if one is due at this step.
    pub(in crate::shard) fn store_frame(&mut self, instance: &mut Instance) {
        let record = &instance.record;
        let is_due = record.step.is_multiple_of(FRAME_EVERY) && self.carries_over();
        if !is_due || record.status != InstanceStatus::Running {
            return;
        }
        let Some(segments) = instance.run_segments() else {
            return;
        };
        let bytes: usize = segments.iter().map(Bytes::len).sum();
        let rarer = bytes.div_ceil(SMALL_BYTES).next_power_of_two();
        let every = FRAME_EVERY.saturating_mul(rarer as u64);
        if bytes <= FRAME_BYTES_MAX && instance.record.step.is_multiple_of(every) {
            self.put_frame(&instance.record, segments.concat().into());
        }
    }

    /// Stores a snapshot of the run before a migration converts its state, so that the migration can be rolled back.
    pub(in crate::shard) fn store_unconverted(&mut self, instance: &Instance) {
        let snapshot = instance.run.as_ref().map(|run| run.snapshot());
        if let Some(snapshot) = snapshot.filter(|snapshot| snapshot.len() <= FRAME_BYTES_MAX) {
            self.put_frame(&instance.record, snapshot);
        }
    }

    fn put_frame(&mut self, record: &InstanceRecord, snapshot: Bytes) {
        let frame = FrameRecord {
            run: record.run,
            program: record.program,
            worker: record.worker.clone(),
            snapshot,
        };
        let key = keys::frame(record.slot, record.step);
        self.store.put(&key, keys::encode_record(&frame));
    }
}

/// Deletes the snapshot from which no replay can start once the oldest step is removed.
pub(in crate::shard) fn remove_frame(store: &mut dyn StateStore, record: &InstanceRecord) {
    let oldest = record.history_first;
    let is_last = oldest == record.step;
    let frames = [oldest.saturating_sub(1), oldest];
    for frame in &frames[..1 + usize::from(is_last)] {
        if *frame > 0 && frame.is_multiple_of(FRAME_EVERY) {
            store.delete(&keys::frame(record.slot, *frame));
        }
    }
}
