//! Sends a snapshot in chunks and reassembles it on the receiver's disk.
//!
//! Chunks are stored once and in order, and are resent after a network error. A new transfer replaces an unfinished one.
//! Only a complete snapshot is
//! installed. Each side holds one chunk in memory, and sending is rate-limited.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster::store::{Pair, StoreView};
use openraft::errors::RPCError;
use openraft::network::RPCTypes;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::Instant;
use tracing::Instrument;
use transport::RaftChannel;

use super::failures::{call_error, network_error, refused};
use super::messages::{ReplicaAddress, Request, Response, WireChunk};
use super::{CallError, Network};
use crate::limits::install_time;
use crate::operation::{Operation, OperationKind};
use crate::ports::blocking;
use crate::state_machine::host::{Raft, Snapshot, SnapshotData, SnapshotMeta};
use crate::state_machine::spool::Spool;
use crate::types::{Config, NodeId, Vote};

/// A failed chunk would otherwise start the whole transfer again.
const CHUNK_RETRIES: u32 = 5;
const CHUNK_RETRY_DELAY: Duration = Duration::from_millis(500);

/// The source of transfer ids.
static TRANSFERS: AtomicU64 = AtomicU64::new(1);

pub(super) struct Incoming {
    transfer: u64,
    next: u32,
    bytes: u64,
    spool: Spool,
}

impl Incoming {
    pub(super) fn bytes(&self) -> u64 {
        self.bytes
    }
}

/// Counts of a node's outgoing snapshots.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OutgoingStatistics {
    /// Snapshots being sent.
    pub sending: u64,
    /// Snapshots waiting for a slot.
    pub waiting: u64,
    /// Snapshots that have had to wait since the node started.
    pub waited: u64,
}

/// The concurrency and rate limits of a node's outgoing snapshots. A node that returns after a long absence needs a
/// snapshot of every shard, which must not slow down the others.
pub(super) struct Outgoing {
    slots: Semaphore,
    waiting: AtomicU64,
    sending: AtomicU64,
    waited: AtomicU64,
    bytes_per_second: u64,
    /// The earliest time at which the rate limit allows the next chunk.
    due: Mutex<Option<Instant>>,
}

impl Outgoing {
    pub(super) fn new(at_a_time: usize, bytes_per_second: u64) -> Self {
        Self {
            slots: Semaphore::new(at_a_time.max(1)),
            waiting: AtomicU64::new(0),
            sending: AtomicU64::new(0),
            waited: AtomicU64::new(0),
            bytes_per_second: bytes_per_second.max(1),
            due: Mutex::new(None),
        }
    }

    /// Waits until another snapshot may be sent. The counter guard is returned first, so it is dropped first.
    async fn acquire_slot(&self) -> (Counted<'_>, SemaphorePermit<'_>) {
        if self.slots.available_permits() == 0 {
            self.waited.fetch_add(1, Ordering::Relaxed);
        }
        let waiting = Counted::new(&self.waiting);
        let permit = self.slots.acquire().await;
        drop(waiting);
        let permit = permit.expect("the semaphore is never closed");
        (Counted::new(&self.sending), permit)
    }

    /// Waits until the rate limit allows `bytes` more.
    async fn throttle(&self, bytes: u64) {
        let takes = Duration::from_micros(bytes.saturating_mul(1_000_000) / self.bytes_per_second);
        let due = {
            let mut due = self.due.lock();
            let now = Instant::now();
            let next = due.map_or(now, |due| due.max(now)) + takes;
            *due = Some(next);
            next
        };
        tokio::time::sleep_until(due).await;
    }

    pub(super) fn counts(&self) -> OutgoingStatistics {
        let count = |of: &AtomicU64| of.load(Ordering::Relaxed);
        OutgoingStatistics {
            sending: count(&self.sending),
            waiting: count(&self.waiting),
            waited: count(&self.waited),
        }
    }
}

/// Increments a counter until it is dropped.
struct Counted<'a>(&'a AtomicU64);

impl<'a> Counted<'a> {
    fn new(of: &'a AtomicU64) -> Self {
        of.fetch_add(1, Ordering::Relaxed);
        Self(of)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Sends `snapshot`, waits until it is installed, and returns the receiver's vote.
pub(super) async fn send(
    network: &Network,
    group: ReplicaAddress,
    target: NodeId,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<Vote, RPCError<Config>> {
    let mut operation = Operation::start(OperationKind::SnapshotSend)
        .with_group(group.group())
        .with_nodes(Some(network.endpoint.local), Some(target));
    let span = operation.span();
    let sending = send_chunks(network, group, target, vote, snapshot, &mut operation);
    let sent = sending.instrument(span).await;
    operation.finish(&sent);
    sent
}

async fn send_chunks(
    network: &Network,
    group: ReplicaAddress,
    target: NodeId,
    vote: Vote,
    snapshot: Snapshot,
    operation: &mut Operation,
) -> Result<Vote, RPCError<Config>> {
    let Snapshot { meta, snapshot } = snapshot;
    let SnapshotData::View(view) = snapshot else {
        return Err(network_error("a received snapshot cannot be forwarded"));
    };
    let transfer = TRANSFERS.fetch_add(1, Ordering::Relaxed) ^ (network.endpoint.local << 32);
    let _slot = network.outgoing.acquire_slot().await;
    let mut after: Option<bytes::Bytes> = None;
    let mut sent_bytes = 0;
    for number in 0.. {
        let pairs = page(Arc::clone(&view), after.take(), network.timing.chunk_bytes).await?;
        after = pairs.last().map(|(key, _)| key.clone());
        let chunk_bytes = bytes_of(&pairs) as u64;
        let is_last = pairs.is_empty();
        let chunk = WireChunk {
            transfer,
            number,
            vote: vote.into(),
            last: meta.last_log_id.map(Into::into),
            membership: (&meta.last_membership).into(),
            pairs,
            is_last,
        };
        let deadline =
            network.timing.chunk_deadline + install_time(sent_bytes * u64::from(is_last));
        let receiver_vote = send_chunk(network, group, target, chunk, deadline).await?;
        sent_bytes += chunk_bytes;
        operation.add_bytes(chunk_bytes);
        if is_last {
            return Ok(receiver_vote);
        }
        network.outgoing.throttle(chunk_bytes).await;
    }
    Err(network_error("the snapshot has too many chunks"))
}

/// Reads a page on a blocking thread.
async fn page(
    view: Arc<dyn StoreView>,
    after: Option<bytes::Bytes>,
    bytes_max: usize,
) -> Result<Vec<Pair>, RPCError<Config>> {
    let read = blocking::run(move || view.page(after.as_deref(), bytes_max)).await;
    match read {
        Ok(Ok(pairs)) => Ok(pairs),
        Ok(Err(error)) => Err(network_error(&error.to_string())),
        Err(error) => Err(network_error(&error.to_string())),
    }
}

async fn send_chunk(
    network: &Network,
    group: ReplicaAddress,
    target: NodeId,
    chunk: WireChunk,
    deadline: Duration,
) -> Result<Vote, RPCError<Config>> {
    let is_last = chunk.is_last;
    let requests = [(group, Request::Chunk(chunk))];
    let call = || network.call(target, RaftChannel::Snapshot, &requests, deadline);
    let mut result = call().await;
    // The last chunk installs the snapshot, after which raft finds out by itself that it has arrived.
    for _ in 0..if is_last { 0 } else { CHUNK_RETRIES } {
        if matches!(result, Ok(_) | Err(CallError::Closed)) {
            break;
        }
        tokio::time::sleep(CHUNK_RETRY_DELAY).await;
        result = call().await;
    }
    let failed = |error| {
        call_error(
            error,
            RPCTypes::InstallSnapshot,
            network.endpoint.local,
            target,
        )
    };
    let response = result.map_err(failed)?.into_iter().next();
    match response {
        Some(Response::Chunk(vote)) => Ok(vote.into()),
        Some(Response::Restart) => Err(network_error("the receiver lost earlier chunks")),
        Some(response) => Err(refused(&response)),
        None => Err(failed(CallError::Closed)),
    }
}

fn bytes_of(pairs: &[Pair]) -> usize {
    pairs
        .iter()
        .map(|(key, value)| key.len() + value.len())
        .sum()
}

/// Stores a chunk, and installs the snapshot after the last one.
pub(super) async fn receive(
    network: &Network,
    group: ReplicaAddress,
    raft: &Raft,
    chunk: WireChunk,
) -> Response {
    let (vote, last, is_last) = (chunk.vote, chunk.last, chunk.is_last);
    let membership = chunk.membership.clone();
    let incoming = match store(network, group, chunk).await {
        Ok(incoming) => incoming,
        Err(response) => return response,
    };
    if !is_last {
        put_back(network, group, incoming);
        return Response::Chunk(vote);
    }
    let last_membership = match membership.try_into() {
        Ok(membership) => membership,
        Err(error) => return failed(&error),
    };
    let vote = Vote::from(vote);
    let mut operation = Operation::start(OperationKind::SnapshotInstall)
        .with_group(group.group())
        .with_nodes(
            Some(vote.leader_id.node_id.node()),
            Some(network.endpoint.local),
        );
    operation.add_bytes(incoming.bytes);
    let snapshot = Snapshot {
        meta: SnapshotMeta {
            last_log_id: last.map(Into::into),
            last_membership,
        },
        snapshot: SnapshotData::Received(incoming.spool, operation.span()),
    };
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    operation.finish(&installed);
    match installed {
        Ok(response) => Response::Chunk(response.vote.into()),
        Err(error) => failed(&error),
    }
}

fn failed(error: &impl std::fmt::Display) -> Response {
    Response::Failed(error.to_string())
}

/// Appends a chunk to the on-disk buffer of its incoming snapshot, and returns the transfer's state.
async fn store(
    network: &Network,
    group: ReplicaAddress,
    chunk: WireChunk,
) -> Result<Incoming, Response> {
    let mut incoming = take_out(network, group, &chunk).ok_or(Response::Restart)?;
    // The response to its first delivery was lost.
    if chunk.number < incoming.next {
        return Ok(incoming);
    }
    incoming.next += 1;
    incoming.bytes += bytes_of(&chunk.pairs) as u64;
    let bytes_max = network.timing.snapshot_bytes_max;
    if incoming.bytes > bytes_max {
        let reason = format!("the snapshot exceeds the limit of {bytes_max} bytes");
        return Err(Response::Failed(reason));
    }
    let kept = blocking::run(move || {
        incoming.spool.append(&chunk.pairs)?;
        Ok::<Incoming, std::io::Error>(incoming)
    });
    match kept.await {
        Ok(Ok(incoming)) => Ok(incoming),
        Ok(Err(error)) => Err(failed(&format!("cannot store the snapshot: {error}"))),
        Err(error) => Err(failed(&error)),
    }
}

/// Removes and returns a chunk's transfer, so that no lock is held during the write. Returns `None` if earlier chunks
/// are missing.
fn take_out(network: &Network, group: ReplicaAddress, chunk: &WireChunk) -> Option<Incoming> {
    let mut all = network.incoming.lock();
    let known = all.remove(&group);
    drop(all);
    if chunk.number == 0 {
        return Some(Incoming {
            transfer: chunk.transfer,
            next: 0,
            bytes: 0,
            spool: Spool::new(
                Arc::clone(&network.spool_disk),
                network.timing.spool_free_bytes_min,
            ),
        });
    }
    known.filter(|one| {
        one.transfer == chunk.transfer
            && (chunk.number..=chunk.number.saturating_add(1)).contains(&one.next)
    })
}

/// Restores the transfer that `take_out` removed, unless a later transfer has started meanwhile.
fn put_back(network: &Network, group: ReplicaAddress, incoming: Incoming) {
    if network.member(group).is_none() {
        return;
    }
    let mut all = network.incoming.lock();
    let abandoned = match all.get(&group) {
        Some(_) => Some(incoming),
        None => all.insert(group, incoming),
    };
    drop(all);
    drop(abandoned);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn snapshots_beyond_the_limit_wait_for_their_turn() {
        let outgoing = Outgoing::new(1, 1 << 20);
        let first = outgoing.acquire_slot().await;
        let mut second = std::pin::pin!(outgoing.acquire_slot());
        assert!(futures::poll!(second.as_mut()).is_pending());
        let counts = outgoing.counts();
        assert_eq!((counts.sending, counts.waiting, counts.waited), (1, 1, 1));
        drop(first);
        let _second = second.await;
        let counts = outgoing.counts();
        assert_eq!((counts.sending, counts.waiting, counts.waited), (1, 0, 1));
    }
}
