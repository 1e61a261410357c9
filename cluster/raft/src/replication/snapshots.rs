//! Sends a snapshot in chunks and reassembles it on the receiver's disk.
//!
//! Chunks are stored once and in order, and are resent after a network error. A new transfer replaces an unfinished one,
//! and reuses its unchanged chunks. Only a complete snapshot is installed. Each side holds one chunk in memory, and
//! sending is rate-limited.

use std::collections::VecDeque;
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
use super::resumption::{ChunkSummary, Received, align};
use super::{CallError, Network};
use crate::encryption;
use crate::limits::{SPOOL_FILE_BYTES, install_time};
use crate::operation::{Operation, OperationKind};
use crate::ports::blocking;
use crate::state_machine::host::{Raft, Snapshot, SnapshotData, SnapshotMeta};
use crate::state_machine::spool::Spool;
use crate::types::{Config, NodeId, SYSTEM, Vote};

/// A failed chunk would otherwise start the whole transfer again.
const CHUNK_RETRIES: u32 = 5;
const CHUNK_RETRY_DELAY: Duration = Duration::from_millis(500);
/// The wait for the response to the last chunk, after which the sender polls for the result of the installation.
const INSTALL_POLL_AFTER: Duration = Duration::from_secs(10);

/// The source of transfer ids.
static TRANSFERS: AtomicU64 = AtomicU64::new(1);

pub(super) struct Incoming {
    transfer: u64,
    next: u32,
    bytes: u64,
    spool: Spool,
    received: Received,
    /// When the latest chunk arrived.
    used: Instant,
}

impl Incoming {
    /// Appends the next chunk to the spool. Blocks.
    fn append(&mut self, pairs: &[Pair], reused: Option<ChunkSummary>) -> std::io::Result<()> {
        if let Some(reused) = reused {
            let position = self
                .received
                .find(&reused)
                .ok_or(std::io::ErrorKind::NotFound)?;
            self.spool.append_again(position);
        } else if let Some(summary) = ChunkSummary::of(pairs) {
            self.received.insert(summary, self.spool.append(pairs)?);
        }
        Ok(())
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
    match &sent {
        Ok(_) => network.stalls.completed((group.group(), target)),
        Err(error) => network
            .stalls
            .failed((group.group(), target), reason(error)),
    }
    sent
}

/// Returns the cause of an error, without the names of openraft's types around it.
fn reason(error: &RPCError<Config>) -> String {
    let text = error.to_string();
    let prefixes = ["Unreachable node: ", "NetworkError: "];
    let cause = prefixes.iter().find_map(|prefix| text.strip_prefix(prefix));
    cause.unwrap_or(&text).to_owned()
}

/// Returns the chunks that the receiver has from interrupted transfers. An error only makes the list shorter.
async fn received_chunks(
    network: &Network,
    group: ReplicaAddress,
    target: NodeId,
) -> VecDeque<ChunkSummary> {
    let mut chunks = VecDeque::<ChunkSummary>::new();
    while network.resumes_snapshots() {
        let after = chunks.back().map(|chunk| chunk.first.clone());
        let requests = [(group, Request::ListChunks(after.unwrap_or_default()))];
        let deadline = network.timing.chunk_deadline;
        let responses = network
            .call(target, RaftChannel::Snapshot, &requests, deadline)
            .await;
        match responses.ok().and_then(|mut responses| responses.pop()) {
            Some(Response::Chunks(page)) if !page.is_empty() => chunks.extend(page),
            _ => break,
        }
    }
    chunks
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
    let mut total_bytes = 0;
    let mut received = received_chunks(network, group, target).await;
    for number in 0.. {
        let mut pairs = page(Arc::clone(&view), after.take(), network.timing.chunk_bytes).await?;
        let reused = align(&mut pairs, &mut received);
        after = pairs.last().map(|(key, _)| key.clone());
        total_bytes += bytes_of(&pairs) as u64;
        let is_last = pairs.is_empty();
        if reused.is_some() {
            pairs.clear();
        }
        let chunk_bytes = bytes_of(&pairs) as u64;
        let chunk = WireChunk {
            transfer,
            number,
            vote: vote.into(),
            last: meta.last_log_id.map(Into::into),
            membership: (&meta.last_membership).into(),
            pairs,
            is_last,
        };
        let deadline = match (is_last, network.resumes_snapshots()) {
            (false, _) => network.timing.chunk_deadline,
            (true, true) => INSTALL_POLL_AFTER,
            // Older nodes cannot be asked for the result, so their response must arrive in time.
            (true, false) => network.timing.chunk_deadline + install_time(total_bytes),
        };
        let request = match reused {
            Some(reused) => Request::ReusedChunk(chunk, reused),
            None => Request::Chunk(chunk),
        };
        let receiver_vote = send_chunk(network, group, target, request, deadline).await?;
        if received.is_empty() && chunk_bytes > 0 {
            network.stalls.progressed((group.group(), target));
        }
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
    request: Request,
    deadline: Duration,
) -> Result<Vote, RPCError<Config>> {
    let last_of = match &request {
        Request::Chunk(chunk) if chunk.is_last => Some(chunk.transfer),
        _ => None,
    };
    let mut requests = [(group, request)];
    let mut failures = 0;
    let result = loop {
        let result = (network.call(target, RaftChannel::Snapshot, &requests, deadline)).await;
        if let Ok([Response::Installing | Response::Chunk(_)]) = result.as_deref() {
            network.stalls.answered((group.group(), target));
        }
        match result.as_deref() {
            Ok([Response::Installing]) => failures = 0,
            Ok(_) | Err(CallError::Closed) => break result,
            Err(_) if failures == CHUNK_RETRIES => break result,
            Err(_) => failures += 1,
        }
        // An installation takes as long as the receiver's disk needs. Giving up would start the transfer again.
        if let Some(transfer) = last_of {
            if !network.resumes_snapshots() {
                break result;
            }
            requests = [(group, Request::InstallResult(transfer))];
        }
        tokio::time::sleep(CHUNK_RETRY_DELAY).await;
    };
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

/// Lists some of the received chunks that start after a key.
pub(super) fn list(network: &Network, group: ReplicaAddress, after: &[u8]) -> Vec<ChunkSummary> {
    let mut all = network.incoming.lock();
    let Some(incoming) = all.get(&group) else {
        return Vec::new();
    };
    // Each interrupted transfer leaves its replaced chunks in the files.
    if after.is_empty() && incoming.spool.bytes() / 2 > incoming.received.bytes() + SPOOL_FILE_BYTES
    {
        let wasteful = all.remove(&group);
        drop(all);
        drop(wasteful);
        return Vec::new();
    }
    incoming.received.page(after)
}

impl Network {
    /// Deletes the files of the incoming snapshots that have stalled. Returns whether no other is left.
    pub(crate) fn discard_stalled_snapshots(&self) -> bool {
        let stall = 2 * self.timing.chunk_deadline;
        let mut all = self.incoming.lock();
        let stalled = Vec::from_iter(all.extract_if(.., |_, it| it.used.elapsed() > stall));
        let is_empty = all.is_empty();
        drop(all);
        drop(stalled);
        is_empty
    }
}

/// Stores a chunk, and installs the snapshot after the last one.
pub(super) async fn receive(
    network: &Network,
    group: ReplicaAddress,
    raft: &Raft,
    (chunk, reused): (WireChunk, Option<ChunkSummary>),
) -> Response {
    let (transfer, vote, last, is_last) = (chunk.transfer, chunk.vote, chunk.last, chunk.is_last);
    let membership = chunk.membership.clone();
    let incoming = match store(network, group, chunk, reused).await {
        Ok(incoming) => incoming,
        Err(response) => return response,
    };
    let progress = Arc::clone(&incoming.spool.progress);
    progress.store(incoming.bytes, Ordering::Relaxed);
    network.received_bytes.lock().insert(group, progress);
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
    let record = |response| network.installs.lock().insert(group, (transfer, response));
    record(Response::Installing);
    let installed = raft.install_full_snapshot(vote, snapshot).await;
    network.received_bytes.lock().remove(&group);
    operation.finish(&installed);
    let response = match installed {
        Ok(response) => Response::Chunk(response.vote.into()),
        Err(error) => failed(&error),
    };
    record(response.clone());
    response
}

/// Repeats the response to a transfer's last chunk.
pub(super) fn install_result(network: &Network, group: ReplicaAddress, transfer: u64) -> Response {
    match network.installs.lock().get(&group) {
        Some((known, response)) if *known == transfer => response.clone(),
        _ => Response::Restart,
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
    reused: Option<ChunkSummary>,
) -> Result<Incoming, Response> {
    let mut incoming = take_out(network, group, &chunk).ok_or(Response::Restart)?;
    // The response to its first delivery was lost.
    if chunk.number < incoming.next {
        return Ok(incoming);
    }
    let bytes = (reused.as_ref()).map_or(bytes_of(&chunk.pairs) as u64, |reused| reused.bytes);
    let bytes_max = network.timing.snapshot_bytes_max;
    if incoming.bytes + bytes > bytes_max {
        let reason = format!("the snapshot exceeds the limit of {bytes_max} bytes");
        return Err(Response::Failed(reason));
    }
    let cipher = (group.group() == SYSTEM).then(|| network.cipher.clone());
    let stored = blocking::run(move || {
        let noticed = cipher.map_or(Ok(()), |it| encryption::notice_pairs(&it, &chunk.pairs));
        let result = noticed.and_then(|()| incoming.append(&chunk.pairs, reused));
        (incoming, result)
    });
    let (mut incoming, result) = stored.await.map_err(|error| failed(&error))?;
    if let Err(error) = result {
        put_back(network, group, incoming);
        return Err(failed(&format!("cannot store the snapshot: {error}")));
    }
    incoming.next += 1;
    incoming.used = Instant::now();
    incoming.bytes += bytes;
    Ok(incoming)
}

/// Removes and returns a chunk's transfer, so that no lock is held during the write. Returns `None` if earlier chunks
/// are missing.
fn take_out(network: &Network, group: ReplicaAddress, chunk: &WireChunk) -> Option<Incoming> {
    let mut all = network.incoming.lock();
    if chunk.number > 0 {
        let known = all
            .get(&group)
            .filter(|one| one.transfer == chunk.transfer)?;
        let is_next = (chunk.number..=chunk.number.saturating_add(1)).contains(&known.next);
        return is_next.then(|| all.remove(&group)).flatten();
    }
    let earlier = all.remove(&group);
    drop(all);
    let (mut spool, received) = match earlier.filter(|_| network.resumes_snapshots()) {
        Some(earlier) => (earlier.spool, earlier.received),
        None => {
            let disk = Arc::clone(&network.spool_disk);
            (
                Spool::new(
                    disk,
                    network.timing.spool_free_bytes_min,
                    network.cipher.clone(),
                ),
                Received::default(),
            )
        }
    };
    spool.restart();
    Some(Incoming {
        transfer: chunk.transfer,
        next: 0,
        bytes: 0,
        spool,
        received,
        used: Instant::now(),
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
