//! The log's single writer: drains the queue into one write and one flush, then completes the requests.
//!
//! After a failed write or flush, nothing more is written and all pending and future requests fail. The writer runs on
//! a thread, as a task, or step by step.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;

use bytes::Bytes;

use super::checkpoint::{self, WrittenGroup};
use super::compaction::{Compaction, Move};
use super::format::{
    BATCH_BYTES, BatchHead, HEADER_BYTES, Kind, SegmentHeader, frame, record_bytes, segment_name,
};
use super::index::Location;
use super::read::read_location;
use super::segments::Need;
use super::state::{Operation, ReadySegment, Request, Segment, Shared};
use super::{GroupId, LogError};
use crate::ports::disk::DiskFile;

/// The segment that is written to.
pub(super) struct Active {
    pub(super) file: Arc<dyn DiskFile>,
    pub(super) header: SegmentHeader,
    /// The offset at which the next batch is written.
    pub(super) end: u32,
    /// Whether the segment has no batch yet.
    pub(super) fresh: bool,
    /// Whether the next batch must start a new segment, because this one has different limits or is being wiped.
    pub(super) outgrown: bool,
    /// The previous segment's sequence number and end offset, or (0, 0).
    pub(super) previous: (u32, u32),
}

impl Active {
    pub(super) fn begin(ready: ReadySegment, previous: (u32, u32)) -> Self {
        Self {
            file: ready.file,
            header: ready.header,
            end: HEADER_BYTES as u32,
            fresh: true,
            outgrown: false,
            previous,
        }
    }

    pub(super) fn segment(&self) -> Segment {
        Segment {
            file: Arc::clone(&self.file),
            seed: self.header.seed(),
            live_records: 0,
            live_bytes: 0,
        }
    }
}

/// Writes a node's log. Nothing is written unless it is run or stepped.
pub struct LogWriter {
    pub(super) shared: Arc<Shared>,
    pub(super) active: Active,
    pub(super) batch: u64,
    /// The metadata of each group as of the last write, for the checkpoint record of the next segment.
    pub(super) written: BTreeMap<GroupId, WrittenGroup>,
    /// Whether the writer also maintains the files, because there is no housekeeper.
    pub(super) maintains_files: bool,
    pub(super) compaction: Compaction,
    pub(super) buffer: Vec<u8>,
}

/// The content of one write.
#[derive(Default)]
struct Batch {
    requests: Vec<Request>,
    committed: Vec<(GroupId, Option<Bytes>)>,
    moves: Vec<(Move, Bytes)>,
}

impl Batch {
    fn record_bytes(&self) -> usize {
        let requests: usize = self
            .requests
            .iter()
            .map(|request| request.operation.record_bytes())
            .sum();
        let committed: usize = self
            .committed
            .iter()
            .map(|(_, mark)| record_bytes(mark.as_ref().map_or(0, Bytes::len)))
            .sum();
        let moves: usize = self
            .moves
            .iter()
            .map(|(_, bytes)| record_bytes(bytes.len()))
            .sum();
        BATCH_BYTES + requests + committed + moves
    }
}

impl LogWriter {
    /// Writes, flushes and completes one batch of queued requests. Returns false if there was nothing to do.
    pub fn step(&mut self) -> bool {
        let Some(batch) = self.drain() else {
            return false;
        };
        self.commit(batch);
        let mut state = self.shared.lock();
        state.is_writing = false;
        let maintains = self.maintains_files && state.needs_maintenance();
        drop(state);
        if maintains {
            // A failure is stored in `State::shortage`, which makes later appends fail.
            let _ = self.shared.maintain(Need::Ahead);
        }
        true
    }

    /// Runs on the calling thread until the log is closed and everything is written.
    pub fn run(&mut self) {
        loop {
            if self.step() {
                continue;
            }
            let mut state = self.shared.lock();
            if !state.queue.is_empty() || state.is_write_due {
                continue;
            }
            if state.closing {
                break;
            }
            self.shared.work.wait(&mut state);
            drop(state);
            // Let other threads add to the batch. On an idle machine this returns immediately.
            std::thread::yield_now();
        }
        // The log may have been closed after the last step, which then left the pending commit markers unwritten.
        while self.step() {}
    }

    /// Runs as a task until the log is closed and everything is written. Awaits `pause` before each batch, to simulate
    /// disk latency.
    pub async fn drive<F: Future<Output = ()>>(mut self, mut pause: impl FnMut() -> F) {
        while self.wait_for_work().await {
            pause().await;
            while self.step() {
                pause().await;
            }
        }
        // Write the commit markers that are pending at close.
        while self.step() {}
    }

    /// Waits for a queued request. Returns false if the log is closed instead.
    async fn wait_for_work(&self) -> bool {
        poll_fn(|context| {
            self.shared.waker.register(context.waker());
            let state = self.shared.lock();
            match (state.queue.is_empty() && !state.is_write_due, state.closing) {
                (false, _) => Poll::Ready(true),
                (true, true) => Poll::Ready(false),
                (true, false) => Poll::Pending,
            }
        })
        .await
    }

    fn drain(&mut self) -> Option<Batch> {
        let limits = &self.shared.config.limits;
        let mut state = self.shared.lock();
        let is_due = std::mem::take(&mut state.is_write_due);
        if let Some(failure) = state.failure.clone() {
            state.committed_changed.clear();
            let requests = Vec::from(std::mem::take(&mut state.queue));
            drop(state);
            complete(requests, &Err(failure));
            return None;
        }
        let moves = self
            .compaction
            .take(&state, limits, self.active.header.sequence);
        let mut batch = Batch::default();
        let mut bytes = 0;
        while let Some(request) = state.queue.front() {
            bytes += request.operation.record_bytes();
            if bytes > limits.write_bytes_max as usize && !batch.requests.is_empty() {
                break;
            }
            batch.requests.extend(state.queue.pop_front());
        }
        let closing = state.closing && !state.committed_changed.is_empty();
        if batch.requests.is_empty() && moves.is_empty() && !closing && !is_due {
            return None;
        }
        // Without a prepared file, the change of segment could fail and take the batch's appends with it.
        self.active.outgrown |=
            state.is_wiped(self.active.header.sequence) && state.files.ready.is_some();
        // A commit marker must not reach the disk before its entries, which may still be queued.
        let marked = if state.queue.is_empty() {
            std::mem::take(&mut state.committed_changed)
        } else {
            Default::default()
        };
        for group in marked {
            if let Some(entry) = state.groups.get(&group) {
                batch.committed.push((group, entry.marks.committed.clone()));
            }
        }
        state.is_writing = true;
        drop(state);
        batch.moves = self.read_moves(moves);
        Some(batch)
    }

    /// Reads the entries that compaction will copy. Unreadable ones stay in their old segment.
    fn read_moves(&mut self, moves: Vec<Move>) -> Vec<(Move, Bytes)> {
        let mut read = Vec::with_capacity(moves.len());
        for moved in moves {
            match read_location(&moved.source) {
                Ok(Some(bytes)) => read.push((moved, bytes)),
                outcome => {
                    let file = segment_name(moved.source.location.segment);
                    tracing::error!(%file, ?outcome, "compaction cannot read a live entry");
                    self.compaction.abandon(moved.source.location.segment);
                }
            }
        }
        read
    }

    fn commit(&mut self, batch: Batch) {
        let bytes = batch.record_bytes();
        let free_bytes = (self.active.header.segment_bytes - self.active.end) as usize;
        if (bytes > free_bytes || self.active.outgrown)
            && !self.active.fresh
            && let Err(error) = self.begin_next_segment()
        {
            self.reject(batch, &error);
            return;
        }
        let batch_locations = self.encode(&batch);
        if let Err(error) = self.write() {
            self.fail(batch, &error);
            return;
        }
        self.settle(&batch, batch_locations);
        self.compaction.paused = false;
        complete(batch.requests, &Ok(()));
    }

    fn begin_next_segment(&mut self) -> Result<(), LogError> {
        let ready = self.shared.lock().files.ready.take();
        let ready = match ready {
            Some(ready) => ready,
            None => {
                self.shared.maintain(Need::Now)?;
                let made = self.shared.lock().files.ready.take();
                made.ok_or(LogError::Closed)?
            }
        };
        let previous = (self.active.header.sequence, self.active.end);
        self.active = Active::begin(ready, previous);
        let mut state = self.shared.lock();
        let sequence = self.active.header.sequence;
        state.segments.insert(sequence, self.active.segment());
        state.statistics.segments_begun += 1;
        state.files.wanted = false;
        Ok(())
    }

    /// Encodes the batch into the buffer and returns the future location of each entry.
    fn encode(&mut self, batch: &Batch) -> BatchLocations {
        let header = self.active.header;
        let seed = header.seed();
        self.batch += 1;
        self.buffer.clear();
        let (previous_sequence, previous_end) = if self.active.fresh {
            self.active.previous
        } else {
            (0, 0)
        };
        let head = BatchHead {
            mark: header.mark(),
            previous_sequence,
            previous_end,
        };
        let node_wide = GroupId(0);
        let number = self.batch;
        frame(
            &mut self.buffer,
            seed,
            Kind::Batch,
            node_wide,
            number,
            &head.encode(),
        );
        if self.active.fresh {
            let checkpoint = checkpoint::encode(&self.written);
            frame(
                &mut self.buffer,
                seed,
                Kind::Checkpoint,
                node_wide,
                0,
                &checkpoint,
            );
        }
        let mut batch_locations = BatchLocations::default();
        // Entries copied by compaction come first, because a later record of this batch may drop them.
        for (moved, bytes) in &batch.moves {
            let (group, index) = (moved.source.group, moved.source.index);
            batch_locations
                .moves
                .push(self.frame_entry(Kind::Moved, group, index, bytes));
        }
        for request in &batch.requests {
            self.frame_request(request, &mut batch_locations.entries);
        }
        for (group, mark) in &batch.committed {
            let payload = mark.as_deref().unwrap_or_default();
            frame(&mut self.buffer, seed, Kind::Committed, *group, 0, payload);
            self.written.entry(*group).or_default().marks.committed = mark.clone();
        }
        batch_locations
    }

    fn frame_entry(&mut self, kind: Kind, group: GroupId, index: u64, bytes: &[u8]) -> Location {
        let start = self.buffer.len();
        let header = &self.active.header;
        frame(&mut self.buffer, header.seed(), kind, group, index, bytes);
        Location {
            segment: header.sequence,
            offset: self.active.end + start as u32,
            length: (self.buffer.len() - start) as u32,
        }
    }

    fn frame_request(&mut self, request: &Request, locations: &mut Vec<Location>) {
        let seed = self.active.header.seed();
        let group = request.group;
        match &request.operation {
            Operation::Append { first, entries, .. } => {
                for (index, entry) in (*first..).zip(entries) {
                    locations.push(self.frame_entry(Kind::Entry, group, index, entry));
                }
                let written = self.written.entry(group).or_default();
                written.append(*first, first + entries.len() as u64);
            }
            Operation::Truncate { from, .. } => {
                frame(&mut self.buffer, seed, Kind::Truncate, group, *from, &[]);
                self.written.entry(group).or_default().truncate_from(*from);
            }
            Operation::Purge { index, marker, .. } => {
                frame(&mut self.buffer, seed, Kind::Purge, group, *index, marker);
                let written = self.written.entry(group).or_default();
                written.purge(*index, marker.clone());
            }
            Operation::Vote(vote) => {
                frame(&mut self.buffer, seed, Kind::Vote, group, 0, vote);
                self.written.entry(group).or_default().marks.vote = Some(vote.clone());
            }
            Operation::RemoveGroup { .. } => {
                frame(&mut self.buffer, seed, Kind::RemoveGroup, group, 0, &[]);
                self.written.remove(&group);
            }
        }
    }

    fn write(&mut self) -> Result<(), LogError> {
        let active = &mut self.active;
        // Recovery erases only this many bytes of a torn write, so no write may be larger.
        let reach = 2 * active.header.write_bytes_max as usize;
        if self.buffer.len() > reach {
            return Err(LogError::Limits {
                contradiction: format!(
                    "the checkpoint of {} groups does not fit in write_bytes_max ({})",
                    self.written.len(),
                    active.header.write_bytes_max
                ),
            });
        }
        let name = segment_name(active.header.sequence);
        active
            .file
            .write_at(u64::from(active.end), &self.buffer)
            .map_err(|cause| LogError::io("writing", &name, &cause))?;
        active
            .file
            .sync_data()
            .map_err(|cause| LogError::io("flushing", &name, &cause))?;
        active.end += self.buffer.len() as u32;
        active.fresh = false;
        Ok(())
    }

    /// Publishes a flushed batch: sets the entries' locations and frees the dropped records.
    fn settle(&mut self, batch: &Batch, batch_locations: BatchLocations) {
        let mut state = self.shared.lock();
        let mut locations = batch_locations.entries.into_iter();
        for request in &batch.requests {
            if let Operation::Append {
                first,
                ticket,
                entries,
            } = &request.operation
            {
                for (index, location) in (*first..).zip(locations.by_ref().take(entries.len())) {
                    state.locate_entry(request.group, index, *ticket, location);
                }
                state.statistics.entries += entries.len() as u64;
            }
            if let Some(dropped) = request.operation.dropped() {
                for (segment, records, bytes) in dropped.iter() {
                    state.remove_live(segment, records, bytes);
                }
            }
        }
        for ((moved, _), location) in batch.moves.iter().zip(batch_locations.moves) {
            state.locate_moved(moved, location);
        }
        state.flushed_batch = self.batch;
        state.statistics.flushes += 1;
        state.statistics.requests += batch.requests.len() as u64;
        state.statistics.entries_moved += batch.moves.len() as u64;
        state.statistics.bytes += self.buffer.len() as u64;
        state.evict(self.shared.config.limits.cache_bytes_max);
        state.retire_dead_segments();
        // Prepare the next segment once this one is a quarter full: soon enough for a busy node, never for an idle one.
        state.files.wanted = self.active.end >= self.active.header.segment_bytes / 4
            || state.is_wiped(self.active.header.sequence);
        // The first batch of a segment cannot change to the next one.
        state.is_write_due |=
            state.is_wiped(self.active.header.sequence) && state.files.ready.is_some();
        let maintain = state.needs_maintenance();
        drop(state);
        if maintain {
            self.shared.files.notify_all();
        }
        if batch
            .requests
            .iter()
            .any(|request| request.operation.is_append())
        {
            self.shared.measure_space();
        }
    }

    /// Fails a batch for which no new segment could be created, along with the queued appends that depend on it.
    fn reject(&mut self, batch: Batch, error: &LogError) {
        self.compaction.paused = true;
        let mut rejected = batch.requests;
        let mut state = self.shared.lock();
        for request in std::mem::take(&mut state.queue) {
            if request.operation.is_append() {
                rejected.push(request);
            } else {
                state.queue.push_back(request);
            }
        }
        for request in rejected
            .iter()
            .filter(|request| request.operation.is_append())
        {
            if let Some(group) = state.groups.get_mut(&request.group) {
                group.index.drop_waiting();
                let next = group.index.next();
                state.cache.truncate_from(request.group, next);
            }
        }
        drop(state);
        complete(rejected, &Err(error.clone()));
    }

    /// Poisons the log after a failed write or flush.
    fn fail(&mut self, batch: Batch, error: &LogError) {
        tracing::error!(%error, "the raft log has stopped");
        let poisoned = LogError::Poisoned {
            cause: error.to_string(),
        };
        let mut state = self.shared.lock();
        state.failure = Some(poisoned.clone());
        let waiting = std::mem::take(&mut state.queue);
        drop(state);
        complete(batch.requests, &Err(poisoned.clone()));
        complete(waiting, &Err(poisoned));
    }
}

/// The locations of a batch's entries, in order.
#[derive(Default)]
struct BatchLocations {
    moves: Vec<Location>,
    entries: Vec<Location>,
}

fn complete(requests: impl IntoIterator<Item = Request>, outcome: &Result<(), LogError>) {
    for done in requests.into_iter().filter_map(|request| request.done) {
        done(outcome.clone());
    }
}
