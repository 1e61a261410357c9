//! Batches commands into entries and proposes them to a group.
//!
//! Commands that arrive during an append share the next entry, as far as `queue` allows. Entries get their timestamp and
//! random seed only here. Background work is split into "slices" with an instruction budget; each slice is throttled by
//! `pacing` and gets its own entry.

mod pacing;
mod queue;

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use cluster::store::GroupId;
use cluster::{EntryStamp, SystemState};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;
use transport::Address;

use super::Group;
use crate::clock::ShardTime;
use crate::errors::{ProposeError, group_name, propose_error};
use crate::latencies::{Latencies, seconds};
use crate::limits::ProposerLimits;
use crate::log::Log;
use crate::payloads::Claim;
use crate::ports::{Clock, Entropy};
use crate::spans::CommitObserver;
use crate::state_machine::machine::{Background, Cost, Protocol};
use crate::state_machine::memory::Memory;
use crate::types::EntryData;
use pacing::Meter;
pub use pacing::Pacer;
use queue::{Queue, Queued};
use vm::Semantics;

/// How often paused background work checks whether the state store's flushes have caught up.
const DISK_POLL: Duration = Duration::from_millis(10);

/// The number of waiting proposals at which a second entry starts while one is in flight.
const OVERLAP_PROPOSALS_MIN: usize = 16;

/// The outcomes of a proposal's commands, and the cost of applying the entry that contained them.
type ProposalResult<P> = Result<(Vec<<P as Protocol>::Outcome>, Cost), ProposeError>;

struct Proposal<P: Protocol> {
    commands: Vec<P::Command>,
    bytes: usize,
    /// Set if the commands are too large for the log and are already stored on a quorum. They get their own entry.
    external: Option<Claim>,
    /// Whether this is a slice of background work, which gets its own entry so that its cost can be measured.
    is_slice: bool,
    arrived_at: Instant,
    reply: oneshot::Sender<ProposalResult<P>>,
}

impl<P: Protocol> Queued for Proposal<P> {
    fn client_target(&self) -> Option<&Address> {
        self.commands.iter().find_map(P::client_target)
    }

    fn arrived_at(&self) -> Instant {
        self.arrived_at
    }
}

/// An entry that has been applied.
struct Applied {
    cost: Cost,
    /// The number of its proposals, unless it was a slice or a large payload, which say nothing about other entries.
    proposals: Option<usize>,
}

/// Accepts proposals for one group. Clones share the queue.
pub struct Proposer<P: Protocol> {
    group: Group,
    queue: mpsc::Sender<Proposal<P>>,
    limits: Arc<ProposerLimits>,
    memory: Arc<Memory>,
    pacer: Arc<Pacer>,
    meter: Arc<Meter>,
    protocol: PhantomData<P>,
}

impl<P: Protocol> Clone for Proposer<P> {
    fn clone(&self) -> Self {
        Self {
            group: self.group.clone(),
            queue: self.queue.clone(),
            limits: Arc::clone(&self.limits),
            memory: Arc::clone(&self.memory),
            pacer: Arc::clone(&self.pacer),
            meter: Arc::clone(&self.meter),
            protocol: PhantomData,
        }
    }
}

/// The dependencies of a proposer.
pub struct ProposerParts<C> {
    /// The group to propose to.
    pub group: Group,
    /// The clock for spans.
    pub clock: Arc<dyn Clock>,
    /// The source of each entry's timestamp.
    pub time: Arc<ShardTime>,
    /// The source of each entry's random seed.
    pub entropy: Arc<dyn Entropy>,
    /// The limits on proposals.
    pub limits: Arc<ProposerLimits>,
    /// The observer that is notified of commits.
    pub observer: Arc<dyn CommitObserver<C>>,
    /// The latency histograms.
    pub latencies: Latencies,
    /// The log, checked for free disk space.
    pub log: Log,
    /// The memory budget, checked for unflushed state.
    pub memory: Arc<Memory>,
    /// Schedules background work.
    pub pacer: Arc<Pacer>,
    /// For a group of shards, the system state, which says what kinds of entries all nodes can read.
    pub states: Option<watch::Receiver<Arc<SystemState>>>,
    /// The number of threads on which this node can apply an entry.
    pub threads: u32,
}

impl<C> ProposerParts<C> {
    fn supports(&self, feature: fn(Semantics) -> bool) -> bool {
        let states = self.states.as_ref();
        states.is_some_and(|states| feature(states.borrow().semantics))
    }

    /// Returns whether the next entry should use several threads, given the average time of recent turns.
    fn prefers_parallel(&self, turn_nanos: u64) -> bool {
        self.threads > 1
            && turn_nanos >= self.limits.parallel_turn_nanos_min
            && self.supports(Semantics::applies_in_parallel)
    }
}

impl<P: Protocol> Proposer<P> {
    /// Starts the batching task, which ends when all clones are dropped.
    #[must_use]
    pub fn start(parts: ProposerParts<P::Command>) -> Self {
        let (queue, proposals) = mpsc::channel(parts.limits.queue_proposals_max);
        let proposer = Self {
            group: parts.group.clone(),
            queue,
            limits: Arc::clone(&parts.limits),
            memory: Arc::clone(&parts.memory),
            pacer: Arc::clone(&parts.pacer),
            meter: Arc::default(),
            protocol: PhantomData,
        };
        tokio::spawn(make_entries::<P>(parts, proposals));
        proposer
    }

    /// Proposes commands, which stay together and in order, and waits for their outcomes.
    pub async fn propose(
        &self,
        mut commands: Vec<P::Command>,
    ) -> Result<Vec<P::Outcome>, ProposeError> {
        if let Some((kind, _)) = commands.last_mut().and_then(P::slice) {
            // Boxed, to keep the future of every other proposal small.
            return Box::pin(self.propose_slice(kind, commands)).await;
        }
        if commands.iter().any(P::is_from_client) {
            self.pacer.note_client();
        }
        let (outcomes, cost) = self.enqueue(commands, false).await?;
        self.meter.note_foreground(cost);
        Ok(outcomes)
    }

    async fn propose_slice(
        &self,
        kind: Background,
        mut commands: Vec<P::Command>,
    ) -> Result<Vec<P::Outcome>, ProposeError> {
        // Client requests are rejected while flushing lags, so queued background work must not add to the lag.
        while kind == Background::Backlog && self.memory.behind().is_some() {
            tokio::time::sleep(DISK_POLL).await;
        }
        let propose = |budget| {
            if let Some((_, instructions)) = commands.last_mut().and_then(P::slice) {
                *instructions = budget;
            }
            self.enqueue(commands, true)
        };
        self.pacer.run(kind, &self.meter, propose).await
    }

    async fn enqueue(&self, commands: Vec<P::Command>, is_slice: bool) -> ProposalResult<P> {
        let bytes: usize = commands.iter().map(P::size).sum();
        let group = self.group.id();
        if bytes > self.limits.command_bytes_max {
            return Err(ProposeError::TooLarge {
                bytes,
                bytes_max: self.limits.command_bytes_max,
            });
        }
        if let Some(bytes) = self.memory.behind()
            && commands.iter().any(P::is_from_client)
        {
            return Err(ProposeError::Behind {
                group: group_name(group),
                bytes,
                retry_after_ms: self.limits.retry_after_ms,
            });
        }
        let external = if bytes >= self.limits.payload_bytes_min {
            Some(self.replicate_payload(&commands).await?)
        } else {
            None
        };
        let (reply, receiver) = oneshot::channel();
        let proposal = Proposal {
            commands,
            bytes,
            external,
            is_slice,
            arrived_at: Instant::now(),
            reply,
        };
        match self.queue.try_send(proposal) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(_)) => return Err(overloaded(group, &self.limits)),
            Err(mpsc::error::TrySendError::Closed(_)) => return Err(closed(group)),
        }
        receiver.await.map_err(|_| closed(group))?
    }

    /// Stores large commands in a file on a quorum, outside the log. Small proposals continue meanwhile.
    async fn replicate_payload(&self, commands: &[P::Command]) -> Result<Claim, ProposeError> {
        if !self.group.leads() {
            return Err(ProposeError::NotLeader {
                group: group_name(self.group.id()),
                hint: self.group.leader(),
            });
        }
        let encoded = P::encode_commands(commands);
        let payload = encoded.map_err(|reason| ProposeError::Unavailable { reason })?;
        let deadline = Duration::from_millis(self.limits.append_deadline_ms);
        self.group.replicate_payload(payload, deadline).await
    }
}

fn overloaded(group: GroupId, limits: &ProposerLimits) -> ProposeError {
    ProposeError::Overloaded {
        group: group_name(group),
        retry_after_ms: limits.retry_after_ms,
    }
}

fn closed(group: GroupId) -> ProposeError {
    ProposeError::Unavailable {
        reason: format!("{} is being closed on this node", group_name(group)),
    }
}

/// Appends queued proposals, so that those arriving during an append share the next entry. Batching matters because
/// each entry passes through about ten tasks and threads.
///
/// A second entry starts before the first is applied once enough commands wait to pay for it. The log and the network
/// then work while the apply thread does. The two entries may commit in either order.
async fn make_entries<P: Protocol>(
    parts: ProposerParts<P::Command>,
    mut proposals: mpsc::Receiver<Proposal<P>>,
) {
    let limits = &parts.limits;
    let mut queue = Queue::<Proposal<P>>::new();
    let mut in_flight = FuturesUnordered::new();
    let mut turn_nanos = 0;
    loop {
        let wanted = match in_flight.len() {
            0 => 1,
            1 => OVERLAP_PROPOSALS_MIN.min(queue.entry_limit()),
            _ => usize::MAX,
        };
        let mut applied: Option<Applied> = None;
        if queue.waiting.len() < wanted {
            // A proposal wakes this task only if it could start an entry.
            let is_listening = wanted < usize::MAX;
            tokio::select! {
                biased;
                Some(result) = in_flight.next() => applied = result,
                next = proposals.recv(), if is_listening => match next {
                    Some(proposal) => queue.waiting.push_back(proposal),
                    None => break,
                },
            }
            if in_flight.is_empty() {
                // Let runnable tasks add their proposals to this entry. This costs nothing on an idle node.
                tokio::task::yield_now().await;
            }
        } else {
            queue.arrange();
            let limit = queue.entry_limit();
            let batch = take_batch::<P>(&mut queue.waiting, limit, limits);
            let prefers_parallel = parts.prefers_parallel(turn_nanos);
            in_flight.push(append::<P>(&parts, batch, prefers_parallel));
        }
        while queue.waiting.len() < limits.queue_proposals_max
            && let Ok(more) = proposals.try_recv()
        {
            queue.waiting.push_back(more);
        }
        // A group that commits nothing is not overloaded, and its clients must get another error.
        if let Some(Applied { cost, proposals }) = applied {
            turn_nanos = cost.turn_nanos;
            if let Some(count) = proposals {
                queue.note_applied(count, Duration::from_nanos(cost.nanos));
            }
            for rejected in queue.shed() {
                // Sending fails if the caller stopped waiting.
                let _ = rejected
                    .reply
                    .send(Err(overloaded(parts.group.id(), limits)));
            }
        }
    }
}

/// Takes at least one proposal, and more while the entry stays within its limits.
fn take_batch<P: Protocol>(
    waiting: &mut VecDeque<Proposal<P>>,
    proposals_max: usize,
    limits: &ProposerLimits,
) -> Vec<Proposal<P>> {
    let (mut bytes, mut commands) = (0, 0);
    let mut batch = Vec::new();
    while let Some(next) = waiting.front() {
        bytes += next.bytes;
        commands += next.commands.len();
        let is_full = bytes > limits.entry_bytes || commands > limits.entry_commands_max;
        let is_alone = next.external.is_some() || next.is_slice;
        if (is_full || is_alone) && !batch.is_empty() {
            break;
        }
        batch.extend(waiting.pop_front());
        if is_alone || batch.len() >= proposals_max {
            break;
        }
    }
    batch
}

/// Rejects the proposals for which the disk has no space, and returns the others.
fn reject_if_full<P: Protocol>(log: &Log, batch: Vec<Proposal<P>>) -> Vec<Proposal<P>> {
    let Some(reason) = log.shortage() else {
        return batch;
    };
    let has_reserve = log.has_maintenance_space();
    let (kept, rejected): (Vec<_>, Vec<_>) = batch
        .into_iter()
        .partition(|proposal| has_reserve && proposal.commands.iter().all(P::is_maintenance));
    for proposal in rejected {
        let reason = reason.clone();
        // Sending fails if the caller stopped waiting.
        let _ = proposal.reply.send(Err(ProposeError::Full { reason }));
    }
    kept
}

/// Appends one entry and replies to its proposals.
async fn append<P: Protocol>(
    parts: &ProposerParts<P::Command>,
    batch: Vec<Proposal<P>>,
    prefers_parallel: bool,
) -> Option<Applied> {
    let batch = reject_if_full::<P>(&parts.log, batch);
    if batch.is_empty() {
        return None;
    }
    let is_ordinary = batch.iter().all(|it| !it.is_slice && it.external.is_none());
    let proposals = is_ordinary.then_some(batch.len());
    let mut commands = Vec::new();
    let mut replies = Vec::with_capacity(batch.len());
    let mut external = None;
    for proposal in batch {
        external = external.or(proposal.external);
        replies.push((proposal.commands.len(), proposal.reply));
        commands.extend(proposal.commands);
    }
    // The commands of an external payload are already encoded.
    let may_add = prefers_parallel && external.is_none();
    let parallel = may_add
        .then(|| P::parallel(&commands, parts.threads))
        .flatten();
    let added = usize::from(parallel.is_some());
    commands.splice(..0, parallel);
    match write::<P>(parts, commands, external).await {
        Ok((outcomes, cost)) => {
            let mut outcomes = outcomes.into_iter().skip(added);
            for (count, reply) in replies {
                // Sending fails if the caller stopped waiting. Its retry is deduplicated by sequence number.
                let _ = reply.send(Ok((outcomes.by_ref().take(count).collect(), cost)));
            }
            Some(Applied { cost, proposals })
        }
        Err(error) => {
            for (_, reply) in replies {
                let _ = reply.send(Err(error.clone()));
            }
            None
        }
    }
}

async fn write<P: Protocol>(
    parts: &ProposerParts<P::Command>,
    commands: Vec<P::Command>,
    external: Option<Claim>,
) -> ProposalResult<P> {
    let group = parts.group.id();
    let observed = parts.observer.is_enabled().then(|| commands.clone());
    let count = commands.len();
    let start = parts.clock.unix_nanos();
    let mut entropy = [0; 16];
    parts.entropy.fill(&mut entropy);
    let stamp = EntryStamp {
        time_ms: parts.time.now_ms(),
        entropy,
    };
    let data = match &external {
        Some(claim) => Ok(claim
            .reference()
            .entry(&cluster::entry::encode_stamp(stamp))),
        None => P::encode(stamp, commands),
    };
    let mut data = data.map_err(|reason| ProposeError::Unavailable { reason })?;
    if parts.supports(Semantics::compresses_entries) {
        data = cluster::entry::compress(data);
    }
    let deadline = Duration::from_millis(parts.limits.append_deadline_ms);
    let written = parts.group.write(EntryData(data), deadline).await;
    let reply = written.map_err(|error| propose_error(group, error))?;
    let end = parts.clock.unix_nanos();
    parts
        .latencies
        .commits
        .observe(seconds(end.saturating_sub(start)));
    if let Some(commands) = observed {
        parts.observer.committed(&commands, start, end);
    }
    let outcomes = P::outcomes(&reply).map_err(|reason| ProposeError::Unavailable { reason })?;
    if outcomes.len() != count {
        return Err(ProposeError::Unknown {
            reason: format!("{count} commands produced {} outcomes", outcomes.len()),
        });
    }
    Ok((outcomes, P::cost(&reply)))
}
