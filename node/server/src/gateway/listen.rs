//! Waits for shard events: a message was processed, a run ended, or an instance produced output.
//!
//! Events alone are not enough: a listener can lag, some changes (such as dead letters) publish no event, and the node
//! may hold no replica. The listener therefore also prompts its caller to poll the state, with exponential backoff.
//! Before each poll it subscribes again, because a split or a move may have put the shard in another replica.

use std::time::Duration;

use cluster_raft::Groups;
use cluster_raft::state_machine::events::{ShardEvent, Topic, TopicSubscription};
use tokio::sync::broadcast::error::RecvError;
use tokio::time::Instant;
use transport::ShardId;

use super::route::Backoff;
use super::{Consistency, Gateway};

/// The initial polling interval if a local replica publishes events.
const FALLBACK_POLL_MIN: Duration = Duration::from_millis(20);
/// The maximum polling interval if a local replica publishes events.
const FALLBACK_POLL_MAX: Duration = Duration::from_millis(500);
/// The initial polling interval without a local replica.
const POLL_MIN: Duration = Duration::from_millis(2);
/// The maximum polling interval without a local replica.
const POLL_MAX: Duration = Duration::from_millis(100);

/// The reason why a listener woke up.
#[derive(Debug, PartialEq)]
pub(crate) enum Wakeup {
    Event(ShardEvent),
    /// The caller should poll the state.
    Poll,
    /// The deadline has passed.
    TimedOut,
}

/// A subscription to one topic of one shard.
pub struct Listener {
    shard: ShardId,
    topic: Topic,
    events: Option<TopicSubscription>,
    backoff: Backoff,
    groups: Option<Groups>,
}

impl Gateway {
    /// Subscribes to a shard's future events. To learn of earlier events, read the shard's state afterwards.
    pub(crate) fn listen(&self, shard: ShardId, topic: Topic) -> Listener {
        let events = self.groups.listen(shard, topic.clone());
        Listener {
            groups: Some(self.groups.clone()),
            ..Listener::new(shard, topic, events)
        }
    }
}

impl std::fmt::Debug for Listener {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Listener({}, {:?})", self.shard, self.topic)
    }
}

impl Listener {
    fn new(shard: ShardId, topic: Topic, events: Option<TopicSubscription>) -> Listener {
        Listener {
            shard,
            topic,
            backoff: backoff(events.is_some()),
            events,
            groups: None,
        }
    }

    /// Subscribes to the replica that has the shard now. The poll that follows covers any unread events.
    fn resubscribe(&mut self) {
        let Some(groups) = &self.groups else {
            return;
        };
        let events = groups.listen(self.shard, self.topic.clone());
        if events.is_some() != self.events.is_some() {
            self.backoff = backoff(events.is_some());
        }
        self.events = events;
    }

    pub(crate) fn shard(&self) -> ShardId {
        self.shard
    }

    pub(super) fn is_of(&self, shard: ShardId, topic: &Topic) -> bool {
        self.shard == shard && self.topic == *topic
    }

    /// Returns the consistency needed for the first read. With a local replica a local read suffices, because anything
    /// that it has not applied yet will arrive as an event.
    pub(crate) fn initial_consistency(&self) -> Consistency {
        match self.events {
            Some(_) => Consistency::Local,
            None => Consistency::Linearisable,
        }
    }

    /// Returns an event that has already arrived, if any.
    pub(crate) fn try_next(&mut self) -> Option<ShardEvent> {
        // Ignore the error for missed events, because the caller reads the shard's state next.
        self.events.as_mut()?.try_next().ok()
    }

    /// Skips the short intervals between polls, if a local replica publishes events.
    pub(super) fn poll_rarely(&mut self) {
        if self.events.is_some() {
            self.backoff = Backoff::new(FALLBACK_POLL_MAX, FALLBACK_POLL_MAX);
        }
    }

    /// Waits for an event. Returns `None` if the caller has to rely on the polls of another listener.
    pub(super) async fn next_event(&mut self) -> Option<ShardEvent> {
        self.events.as_mut()?.next().await.ok()
    }

    /// Waits for an event or for the next time to poll.
    pub(crate) async fn next(&mut self, deadline: Instant) -> Wakeup {
        let Some(at) = self.backoff.next(deadline) else {
            return Wakeup::TimedOut;
        };
        if let Some(events) = self.events.as_mut() {
            match tokio::time::timeout_at(at, events.next()).await {
                Ok(Ok(one)) => return Wakeup::Event(one),
                Ok(Err(RecvError::Lagged(_))) => return Wakeup::Poll,
                Ok(Err(RecvError::Closed)) => {
                    (self.events, self.backoff) = (None, backoff(false));
                    return Wakeup::Poll;
                }
                Err(_) => {}
            }
        }
        tokio::time::sleep_until(at).await;
        self.resubscribe();
        Wakeup::Poll
    }
}

fn backoff(has_events: bool) -> Backoff {
    if has_events {
        Backoff::new(FALLBACK_POLL_MIN, FALLBACK_POLL_MAX)
    } else {
        Backoff::new(POLL_MIN, POLL_MAX)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use cluster::action::RunEnded;
    use cluster::record::InstanceStatus;
    use cluster_raft::state_machine::events::EventBoard;
    use transport::{Address, Namespace, RunId};

    use super::*;

    pub(crate) fn instance() -> Address {
        Address::instance(Namespace::default(), "A", "a").unwrap()
    }

    fn ended(number: u8) -> ShardEvent {
        ShardEvent::RunEnded(Arc::new(RunEnded {
            instance: instance(),
            run: RunId([number; 16]),
            status: InstanceStatus::Completed,
            result: None,
            error: None,
        }))
    }

    fn listener(board: Option<&Arc<EventBoard>>) -> Listener {
        let topic = Topic::Ends(instance());
        let events = board.map(|board| board.listen(topic.clone()));
        Listener::new(ShardId(0), topic, events)
    }

    fn late() -> Instant {
        Instant::now() + Duration::from_secs(20)
    }

    #[tokio::test]
    async fn events_arrive_before_and_while_waiting() {
        let board = EventBoard::new(8);
        let mut listener = listener(Some(&board));
        board.publish(ended(1));
        assert_eq!(listener.try_next(), Some(ended(1)));
        assert_eq!(listener.try_next(), None);
        let later = tokio::spawn(async move { board.publish(ended(2)) });
        assert_eq!(listener.next(late()).await, Wakeup::Event(ended(2)));
        later.await.unwrap();
    }

    #[tokio::test]
    async fn a_lagging_listener_polls() {
        let board = EventBoard::new(8);
        let mut listener = listener(Some(&board));
        (0..100).for_each(|number| board.publish(ended(number)));
        assert_eq!(listener.next(late()).await, Wakeup::Poll);
        assert!(matches!(listener.next(late()).await, Wakeup::Event(_)));
    }

    #[tokio::test]
    async fn a_listener_without_events_polls() {
        let board = EventBoard::new(8);
        let started = Instant::now();
        assert_eq!(listener(Some(&board)).next(late()).await, Wakeup::Poll);
        assert!(started.elapsed() >= FALLBACK_POLL_MIN);
        assert_eq!(listener(None).next(late()).await, Wakeup::Poll);
        assert_eq!(listener(None).next(Instant::now()).await, Wakeup::TimedOut);
    }
}
