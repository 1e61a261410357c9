//! Sends messages ("parcels") from this shard to one other shard, in order, until the target has committed them.
//!
//! One batch is in flight at a time, and the target discards duplicates. Its response names the next parcel to send,
//! which is read from the store if it is not buffered. Progress is recorded lazily in this shard's log. Batches and
//! acknowledgements carry their shard's last backup number ("cut"), which keeps backups consistent across shards.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::action::ChannelBatch;
use cluster::command::{ChannelAcked, Deliver};
use cluster::cut::{expected, marked};
use cluster::limits::{CHANNEL_BATCH_BYTES, CHANNEL_BATCH_PARCELS};
use cluster::{Command, Parcel, query};
use tokio::sync::mpsc;
use tokio::time::Instant;
use transport::{Incarnation, ShardId};

use super::{DriverParts, log_unreadable};
use crate::spans;

/// Messages that an applied entry queued for delivery to another shard.
pub(super) struct Announced {
    pub(super) batch: ChannelBatch,
    /// The time at which the entry was applied, in Unix nanoseconds.
    pub(super) at_unix_nanos: u64,
}

/// A channel's target: shard and incarnation.
type Target = (ShardId, Incarnation);

/// Delivers the messages from `announced` to the shard `target` while this node is the leader.
pub(super) async fn run(
    parts: Arc<DriverParts>,
    target: Target,
    announced: mpsc::UnboundedReceiver<Announced>,
) {
    let mut pump = Pump {
        parts,
        target,
        announced,
        buffer: ParcelBuffer::default(),
        next: 0,
        end: 0,
        acknowledged: 0,
        acknowledge_at: None,
        at_unix_nanos: 0,
        own_cut: 0,
        target_cut: 0,
        has_unannounced: true,
    };
    while pump.step().await.is_some() {}
}

#[derive(Default)]
struct ParcelBuffer {
    first: u64,
    parcels: Vec<Bytes>,
    bytes: usize,
}

impl ParcelBuffer {
    fn end(&self) -> u64 {
        self.first + self.parcels.len() as u64
    }

    /// Buffers a batch if it is contiguous and fits. Other parcels are read from the store later.
    fn add(&mut self, batch: ChannelBatch, bytes_max: usize) {
        if self.parcels.is_empty() {
            self.first = batch.first;
        }
        if batch.first != self.end() || self.bytes > bytes_max {
            return;
        }
        self.bytes += batch.parcels.iter().map(Bytes::len).sum::<usize>();
        self.parcels.extend(batch.parcels);
    }

    /// Removes and returns a batch that starts at `next`, or nothing if that parcel is not buffered.
    fn take(&mut self, next: u64) -> Vec<Bytes> {
        if next < self.first || next >= self.end() {
            *self = Self::default();
            return Vec::new();
        }
        self.parcels.drain(..(next - self.first) as usize);
        let mut bytes = 0;
        let fits = self.parcels.iter().take_while(|parcel| {
            bytes += parcel.len();
            bytes <= CHANNEL_BATCH_BYTES
        });
        let count = fits.count().clamp(1, CHANNEL_BATCH_PARCELS);
        let parcels: Vec<Bytes> = self
            .parcels
            .drain(..count.min(self.parcels.len()))
            .collect();
        self.first = next + parcels.len() as u64;
        self.bytes = self.parcels.iter().map(Bytes::len).sum();
        parcels
    }
}

struct Pump {
    parts: Arc<DriverParts>,
    target: Target,
    announced: mpsc::UnboundedReceiver<Announced>,
    buffer: ParcelBuffer,
    /// The sequence number of the next message to send, or 0 before the first batch is queued.
    next: u64,
    /// The sequence number of the last queued message, plus one.
    end: u64,
    /// The number of the last parcel recorded as delivered.
    acknowledged: u64,
    acknowledge_at: Option<Instant>,
    at_unix_nanos: u64,
    /// The number of the last backup that this shard is known to have marked in its log.
    own_cut: u64,
    /// The number of the last backup that the target shard has marked in its log.
    target_cut: u64,
    /// Whether the store may have more messages to send. A new leader is only notified of the first batch.
    has_unannounced: bool,
}

impl Pump {
    /// Performs one step. Returns `None` when leadership ends.
    async fn step(&mut self) -> Option<()> {
        while let Ok(announced) = self.announced.try_recv() {
            self.enqueue(announced);
        }
        if self.next < self.end {
            self.send().await;
            return Some(());
        }
        if self.has_unannounced && self.next > 0 {
            self.load_unannounced();
            return Some(());
        }
        match self.acknowledge_at {
            None => {
                let announced = self.announced.recv().await?;
                self.enqueue(announced);
            }
            Some(at) => match tokio::time::timeout_at(at, self.announced.recv()).await {
                Ok(announced) => self.enqueue(announced?),
                Err(_) => self.acknowledge().await,
            },
        }
        Some(())
    }

    /// Loads from the store the next messages that were queued before this node became the leader.
    fn load_unannounced(&mut self) {
        let (target, incarnation) = self.target;
        let reader = &*self.parts.reader;
        match query::channel(reader, target, incarnation, self.next, CHANNEL_BATCH_BYTES) {
            Ok(Some(batch)) => {
                self.end = self.end.max(batch.first + batch.parcels.len() as u64);
                self.buffer
                    .add(batch, self.parts.limits.channel_memory_bytes);
            }
            Ok(None) => self.has_unannounced = false,
            Err(error) => {
                log_unreadable(self.parts.shard, "a channel", &error);
                self.has_unannounced = false;
            }
        }
    }

    fn enqueue(&mut self, announced: Announced) {
        let batch = announced.batch;
        if self.next == 0 {
            self.next = batch.first;
            self.acknowledged = batch.first.saturating_sub(1);
        }
        self.end = self.end.max(batch.first + batch.parcels.len() as u64);
        self.at_unix_nanos = announced.at_unix_nanos;
        self.own_cut = self.own_cut.max(batch.cut);
        self.buffer
            .add(batch, self.parts.limits.channel_memory_bytes);
    }

    /// Sends a batch and advances to the parcel that the target expects next.
    async fn send(&mut self) {
        let Some(parcels) = self.batch() else {
            // The store has no parcels from here on, so all of them are acknowledged.
            self.next = self.end;
            return;
        };
        let spans = &self.parts.spans;
        let traced = spans.is_enabled().then(|| parcels.clone());
        // Send this shard's backup marker only if the target has not logged it yet.
        let cut = if self.own_cut > self.target_cut {
            self.own_cut
        } else {
            0
        };
        let deliver = Command::Deliver(Deliver {
            source: self.parts.shard,
            source_incarnation: self.parts.incarnation,
            target_incarnation: self.target.1,
            first: self.next,
            parcels,
        });
        let deadline = Duration::from_millis(self.parts.limits.channel_deadline_ms);
        let router = &self.parts.router;
        let sent = router
            .submit(self.target.0, marked(cut, deliver), deadline)
            .await;
        match sent.map(|outcomes| expected(&outcomes).ok_or(outcomes)) {
            Ok(Ok((next, cut))) => {
                self.target_cut = self.target_cut.max(cut);
                self.trace(&traced.unwrap_or_default(), next);
                self.delivered(next);
            }
            other => {
                tracing::debug!(target = %self.target.0, ?other, "failed to deliver a channel batch; retrying");
                let pause = Duration::from_millis(self.parts.limits.channel_retry_ms);
                tokio::time::sleep(pause).await;
            }
        }
        if self.acknowledge_at.is_some_and(|at| at <= Instant::now()) {
            self.acknowledge().await;
        }
    }

    /// Returns the next batch, from the buffer or the store.
    fn batch(&mut self) -> Option<Vec<Bytes>> {
        let buffered = self.buffer.take(self.next);
        if !buffered.is_empty() {
            return Some(buffered);
        }
        let (target, incarnation) = self.target;
        let reader = &*self.parts.reader;
        let first = self.next;
        match query::channel(reader, target, incarnation, first, CHANNEL_BATCH_BYTES) {
            Ok(Some(batch)) => {
                self.next = batch.first;
                self.own_cut = self.own_cut.max(batch.cut);
                self.end = self.end.max(batch.first + batch.parcels.len() as u64);
                Some(batch.parcels)
            }
            Ok(None) => None,
            Err(error) => {
                log_unreadable(self.parts.shard, "a channel", &error);
                None
            }
        }
    }

    /// Records that the target has all parcels before `next`.
    fn delivered(&mut self, next: u64) {
        self.next = next;
        if next > self.acknowledged + 1 && self.acknowledge_at.is_none() {
            let pause = Duration::from_millis(self.parts.limits.channel_acknowledge_ms);
            self.acknowledge_at = Some(Instant::now() + pause);
        }
    }

    async fn acknowledge(&mut self) {
        self.acknowledge_at = None;
        let through = self.next.saturating_sub(1);
        self.acknowledged = through;
        let acked = ChannelAcked {
            target: self.target.0,
            target_incarnation: self.target.1,
            through,
        };
        let acked = marked(self.target_cut, Command::ChannelAcked(acked));
        self.parts.propose_all(&acked).await;
    }

    fn trace(&self, parcels: &[Bytes], next: u64) {
        if next <= self.next {
            return;
        }
        let times = (self.at_unix_nanos, self.parts.clock.unix_nanos());
        for (bytes, number) in parcels.iter().zip(self.next..) {
            if let Ok(parcel) = Parcel::decode(bytes) {
                let leg = (self.parts.shard, number);
                spans::send(parcel.stamp(), leg, times, &*self.parts.spans);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn batch(first: u64, count: u64) -> ChannelBatch {
        ChannelBatch {
            target: ShardId(1),
            target_incarnation: Incarnation(1),
            first,
            parcels: (first..first + count)
                .map(|number| Bytes::from(number.to_string()))
                .collect(),
            cut: 0,
        }
    }

    #[test]
    fn buffered_parcels_are_sent_without_gaps() {
        let mut buffer = ParcelBuffer::default();
        buffer.add(batch(5, 3), 1_000);
        buffer.add(batch(8, 2), 1_000);
        buffer.add(batch(20, 1), 1_000);
        assert_eq!(buffer.end(), 10);
        assert_eq!(buffer.take(6), batch(6, 4).parcels);
        assert!(buffer.take(10).is_empty());
    }

    #[test]
    fn unbuffered_parcels_are_left_to_the_store() {
        let mut buffer = ParcelBuffer::default();
        buffer.add(batch(5, 3), 1_000);
        assert!(buffer.take(3).is_empty());
        buffer.add(batch(9, 1), 1_000);
        assert_eq!(buffer.take(9), batch(9, 1).parcels);
        buffer.add(batch(10, 50), 10);
        buffer.add(batch(60, 1), 10);
        assert_eq!(buffer.end(), 60);
    }
}
