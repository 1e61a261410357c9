//! Coalesces commit index updates and piggybacks them on appends.
//!
//! Entries are never delayed or reordered. In a busy group the commit index is delayed by a bounded time, which saves a
//! message per entry and lets followers apply larger batches. It is sent immediately if entries are rare or another
//! node is waiting for it.

use std::time::Duration;

use futures::stream::{self, Fuse};
use futures::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::types::{Config, LogId, units};

type Append = AppendEntriesRequest<Config>;

/// The highest applied-entry count that a request on a follower waits for. Commits up to it are sent immediately.
#[derive(Debug, Clone)]
pub(crate) struct Awaited(watch::Sender<u64>);

impl Default for Awaited {
    fn default() -> Self {
        Self(watch::Sender::new(0))
    }
}

impl Awaited {
    /// Records that a request is waiting until `units` entries are applied.
    pub(crate) fn raise(&self, units: u64) {
        self.0.send_if_modified(|awaited| {
            let is_more = units > *awaited;
            *awaited = units.max(*awaited);
            is_more
        });
    }
}

/// Forwards the append requests of `input`. While entries arrive less than `linger` apart, advances the commit index at
/// most once per `linger`.
pub(super) fn coalesce<S>(
    input: S,
    awaited: &Awaited,
    linger: Duration,
) -> impl Stream<Item = Append> + Unpin + Send + use<S>
where
    S: Stream<Item = Append> + Unpin + Send,
{
    let coalescer = Coalescer {
        input: input.fuse(),
        changes: awaited.0.subscribe(),
        awaited: awaited.clone(),
        linger,
        last_entry: None,
        is_busy: false,
        sent: None,
        sent_at: None,
        delayed: None,
    };
    Box::pin(stream::unfold(coalescer, Coalescer::next))
}

struct Coalescer<S> {
    input: Fuse<S>,
    awaited: Awaited,
    changes: watch::Receiver<u64>,
    linger: Duration,
    /// When the last entry was forwarded.
    last_entry: Option<Instant>,
    /// Whether the last two entries were at most `linger` apart, so that another is likely soon.
    is_busy: bool,
    /// The commit index last sent to the peer.
    sent: Option<LogId>,
    /// When the commit index was last sent.
    sent_at: Option<Instant>,
    /// The delayed commit index, as an empty request that follows all sent entries.
    delayed: Option<Append>,
}

impl<S: Stream<Item = Append> + Unpin> Coalescer<S> {
    async fn next(mut self) -> Option<(Append, Self)> {
        while let Some(request) = self.arrived().await {
            let now = Instant::now();
            if !request.entries.is_empty() {
                let last = self.last_entry.replace(now);
                self.is_busy = last.is_some_and(|last| now - last <= self.linger);
            }
            if request.leader_commit > self.sent && !self.is_due(now) {
                if let Some(request) = self.delay(request) {
                    return Some((request, self));
                }
                continue;
            }
            self.sent = self.sent.max(request.leader_commit);
            self.sent_at = Some(now);
            self.delayed = None;
            return Some((request, self));
        }
        self.delayed.take().map(|delayed| (delayed, self))
    }

    /// Returns the next request, or the delayed one once it is due.
    async fn arrived(&mut self) -> Option<Append> {
        let (Some(_), Some(sent_at)) = (&self.delayed, self.sent_at) else {
            return self.input.next().await;
        };
        let sent = units(self.sent);
        tokio::select! {
            biased;
            next = self.input.next() => next,
            _ = self.changes.wait_for(|units| *units > sent) => self.delayed.take(),
            () = sleep_until(sent_at + self.linger) => self.delayed.take(),
        }
    }

    fn is_due(&self, now: Instant) -> bool {
        let is_awaited = || *self.awaited.0.borrow() > units(self.sent);
        let is_late = |sent_at: Instant| now >= sent_at + self.linger;
        !self.is_busy || self.sent_at.is_none_or(is_late) || is_awaited()
    }

    /// Delays the request's commit index. Returns its entries, if any, with the previously sent commit index.
    fn delay(&mut self, mut request: Append) -> Option<Append> {
        let entries = std::mem::take(&mut request.entries);
        let last = entries.last().map(|entry| entry.log_id);
        let forwarded = Append {
            vote: request.vote,
            prev_log_id: request.prev_log_id,
            leader_commit: self.sent,
            entries,
        };
        request.prev_log_id = last.or(request.prev_log_id);
        self.delayed = Some(request);
        last.map(|_| forwarded)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
    use tokio::time::{advance, timeout};

    use super::*;
    use crate::types::{Entry, EntryData, LeaderId, Payload, Vote};

    const LINGER: Duration = Duration::from_millis(20);
    const SOON: Duration = Duration::from_millis(8);

    fn id(index: u64) -> LogId {
        let leader = LeaderId {
            term: 1,
            node_id: 1.into(),
        };
        LogId::new(leader, index)
    }

    /// The previous index, the appended index, and the commit index.
    type Indexes = (u64, Option<u64>, u64);

    fn append((previous, entry, committed): Indexes) -> Append {
        let entry = entry.map(|index| Entry {
            log_id: id(index),
            payload: Payload::Normal(EntryData(Bytes::new())),
        });
        Append {
            vote: Vote::new_committed(1, 1.into()),
            prev_log_id: Some(id(previous)),
            entries: entry.into_iter().collect(),
            leader_commit: Some(id(committed)),
        }
    }

    fn indexes(append: &Append) -> Indexes {
        let index = |id: Option<LogId>| id.unwrap().index();
        let entry = append.entries.last().map(|entry| entry.log_id.index());
        (
            index(append.prev_log_id),
            entry,
            index(append.leader_commit),
        )
    }

    struct Peer {
        sender: UnboundedSender<Append>,
        coalescer: std::pin::Pin<Box<dyn Stream<Item = Append> + Send>>,
        awaited: Awaited,
    }

    impl Peer {
        fn new() -> Self {
            let (sender, mut requests) = unbounded_channel();
            let awaited = Awaited::default();
            let input = stream::poll_fn(move |context| requests.poll_recv(context));
            let coalescer = Box::pin(coalesce(input, &awaited, LINGER));
            Self {
                sender,
                coalescer,
                awaited,
            }
        }

        /// Returns a peer that has entry 6, was last sent commit index 4, and receives entries frequently.
        async fn busy() -> Self {
            let mut peer = Self::new();
            for (previous, index, committed) in [(4, 5, 4), (5, 6, 4)] {
                let entry = (previous, Some(index), committed);
                assert_eq!(peer.pass(entry).await, entry);
                advance(SOON).await;
            }
            peer
        }

        fn submit(&self, request: Indexes) {
            self.sender.send(append(request)).unwrap();
        }

        async fn next(&mut self) -> Indexes {
            indexes(&self.coalescer.next().await.unwrap())
        }

        async fn pass(&mut self, request: Indexes) -> Indexes {
            self.submit(request);
            self.next().await
        }

        /// Returns whether no request passes within a millisecond.
        async fn holds(&mut self) -> bool {
            let pause = Duration::from_millis(1);
            timeout(pause, self.coalescer.next()).await.is_err()
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_commit_index_is_sent_with_a_later_entry() {
        let mut peer = Peer::busy().await;
        peer.submit((6, None, 5));
        assert!(peer.holds().await);
        let masked = peer.pass((6, Some(7), 5)).await;
        assert_eq!(masked, (6, Some(7), 4), "entries do not wait");
        advance(LINGER).await;
        let sent = (7, Some(8), 7);
        assert_eq!(peer.pass(sent).await, sent);
        drop(peer.sender);
        assert!(peer.coalescer.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn an_overdue_commit_index_is_sent_alone() {
        let mut peer = Peer::busy().await;
        let before = Instant::now();
        assert_eq!(peer.pass((6, Some(7), 6)).await, (6, Some(7), 4));
        assert_eq!(peer.next().await, (7, None, 6));
        assert!(before.elapsed() <= LINGER);
        assert!(peer.holds().await, "nothing is sent twice");
        peer.submit((7, None, 7));
        assert!(peer.holds().await);
        drop(peer.sender);
        let last = indexes(&peer.coalescer.next().await.unwrap());
        assert_eq!(last, (7, None, 7), "nothing is held at the end");
        assert!(peer.coalescer.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn a_quiet_group_does_not_delay_the_commit_index() {
        let mut peer = Peer::new();
        for index in [5, 6, 7] {
            for request in [(index - 1, Some(index), index - 1), (index, None, index)] {
                peer.submit(request);
                let passed = timeout(Duration::ZERO, peer.coalescer.next()).await;
                assert_eq!(indexes(&passed.unwrap().unwrap()), request);
            }
            advance(LINGER * 2).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn an_awaited_commit_index_is_sent_immediately() {
        let mut peer = Peer::busy().await;
        let before = Instant::now();
        peer.submit((6, None, 5));
        assert!(peer.holds().await);
        // Waiting for 7 applied entries means waiting for index 6.
        peer.awaited.raise(7);
        assert_eq!(peer.next().await, (6, None, 5));
        let sent = (6, Some(7), 6);
        assert_eq!(peer.pass(sent).await, sent);
        peer.submit((7, None, 7));
        assert!(peer.holds().await, "no request is waiting for more");
        assert!(before.elapsed() < LINGER);
    }
}
