//! Publishes a group's events (turns, ended runs, outputs and replies) to local subscribers, on every replica.
//!
//! Events follow their commit and arrive in log order. A subscriber that lags gets an error and must read the state.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::Action;
use cluster::action::{OutputEvent, RunEnded, TurnEvent};
use parking_lot::Mutex;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};
use transport::{Address, MessageId};

/// An event of a shard.
#[derive(Debug, Clone, PartialEq)]
pub enum ShardEvent {
    /// A worker instance handled a message or timer.
    Turn(Arc<TurnEvent>),
    /// A run ended.
    RunEnded(Arc<RunEnded>),
    /// A root instance emitted a value.
    Output(Arc<OutputEvent>),
    /// A client's message has a reply.
    Replied(MessageId),
}

impl ShardEvent {
    /// Returns the event for an action, if it has one.
    #[must_use]
    pub fn of(action: &Action) -> Option<Self> {
        match action {
            Action::Turn(turn) => Some(Self::Turn(Arc::new(turn.clone()))),
            Action::RunEnded(ended) => Some(Self::RunEnded(Arc::new(ended.clone()))),
            Action::Output(output) => Some(Self::Output(Arc::new(output.clone()))),
            Action::Replied(message) => Some(Self::Replied(*message)),
            _ => None,
        }
    }
}

/// A subset of a shard's events.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Topic {
    /// The event for the worker's handling of the given message.
    Turn(MessageId),
    /// The ends of an instance's runs.
    Ends(Address),
    /// The outputs of an instance.
    Output(Address),
    /// The turns of an instance and the ends of its runs, as recorded in its history.
    Steps(Address),
    /// The reply to a client's message.
    Reply(MessageId),
}

impl Topic {
    fn of(event: &ShardEvent) -> [Option<Self>; 2] {
        match event {
            ShardEvent::Turn(turn) => [
                Some(Self::Turn(turn.stamp.id)),
                Some(Self::Steps(turn.instance.clone())),
            ],
            ShardEvent::RunEnded(ended) => [
                Some(Self::Ends(ended.instance.clone())),
                Some(Self::Steps(ended.instance.clone())),
            ],
            ShardEvent::Output(output) => [Some(Self::Output(output.instance.clone())), None],
            ShardEvent::Replied(message) => [Some(Self::Reply(*message)), None],
        }
    }
}

/// The number of events by which a topic's subscriber may lag.
const TOPIC_CAPACITY: usize = 16;

/// Distributes a shard's events. Subscribers are indexed by topic, so the cost of an event does not depend on the
/// subscribers of other topics.
pub struct EventBoard {
    sender: Mutex<broadcast::Sender<ShardEvent>>,
    capacity: usize,
    topics: Mutex<BTreeMap<Topic, broadcast::Sender<ShardEvent>>>,
}

/// A subscription to one topic.
pub struct TopicSubscription {
    board: Arc<EventBoard>,
    topic: Topic,
    // `None` only during drop.
    receiver: Option<broadcast::Receiver<ShardEvent>>,
}

impl EventBoard {
    /// Creates a board whose subscribers may lag by `capacity` events.
    #[must_use]
    pub fn new(capacity: usize) -> Arc<Self> {
        let capacity = capacity.max(1);
        Arc::new(Self {
            sender: Mutex::new(broadcast::channel(capacity).0),
            capacity,
            topics: Mutex::default(),
        })
    }

    /// Closes all subscriptions, because some of their shards have left the group, or the group has left this node.
    pub(crate) fn close_subscriptions(&self) {
        self.topics.lock().clear();
        *self.sender.lock() = broadcast::channel(self.capacity).0;
    }

    /// Sends an event to its subscribers.
    pub fn publish(&self, event: ShardEvent) {
        let topics = self.topics.lock();
        if !topics.is_empty() {
            let topics_of = Topic::of(&event).into_iter().flatten();
            for listeners in topics_of.filter_map(|topic| topics.get(&topic)) {
                // An error means that the last subscriber is being dropped.
                let _ = listeners.send(event.clone());
            }
        }
        drop(topics);
        // An error means that there are no subscribers.
        let _ = self.sender.lock().send(event);
    }

    /// Returns whether there are any subscribers.
    #[must_use]
    pub fn is_watched(&self) -> bool {
        self.sender.lock().receiver_count() > 0 || !self.topics.lock().is_empty()
    }

    /// Subscribes to all future events.
    #[must_use]
    pub fn subscribe(&self) -> broadcast::Receiver<ShardEvent> {
        self.sender.lock().subscribe()
    }

    /// Subscribes to the future events of one topic.
    #[must_use]
    pub fn listen(self: &Arc<Self>, topic: Topic) -> TopicSubscription {
        let mut topics = self.topics.lock();
        let sender = topics
            .entry(topic.clone())
            .or_insert_with(|| broadcast::channel(TOPIC_CAPACITY).0);
        TopicSubscription {
            board: Arc::clone(self),
            receiver: Some(sender.subscribe()),
            topic,
        }
    }
}

impl TopicSubscription {
    /// Returns the next event without waiting.
    ///
    /// # Errors
    /// `Empty` if there is none, `Lagged` if this subscriber missed events.
    pub fn try_next(&mut self) -> Result<ShardEvent, TryRecvError> {
        match &mut self.receiver {
            Some(receiver) => receiver.try_recv(),
            None => Err(TryRecvError::Closed),
        }
    }

    /// Waits for the next event.
    ///
    /// # Errors
    /// `Lagged` if this subscriber missed events.
    pub async fn next(&mut self) -> Result<ShardEvent, RecvError> {
        match &mut self.receiver {
            Some(receiver) => receiver.recv().await,
            None => Err(RecvError::Closed),
        }
    }
}

impl Drop for TopicSubscription {
    fn drop(&mut self) {
        // Drop the receiver first, so that the last subscriber sees a count of zero.
        self.receiver = None;
        let mut topics = self.board.topics.lock();
        if topics
            .get(&self.topic)
            .is_some_and(|sender| sender.receiver_count() == 0)
        {
            topics.remove(&self.topic);
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster::record::InstanceStatus;
    use transport::{Namespace, RunId};

    use super::*;

    fn ended(key: &str) -> ShardEvent {
        ShardEvent::RunEnded(Arc::new(RunEnded {
            instance: address(key),
            run: RunId([1; 16]),
            status: InstanceStatus::Completed,
            result: None,
            error: None,
        }))
    }

    fn address(key: &str) -> Address {
        Address::instance(Namespace::default(), "A", key).unwrap()
    }

    #[test]
    fn a_topic_reaches_its_subscribers_and_is_removed_after_them() {
        let board = EventBoard::new(4);
        assert!(!board.is_watched());
        let mut first = board.listen(Topic::Ends(address("a")));
        let mut second = board.listen(Topic::Ends(address("a")));
        let other = board.listen(Topic::Output(address("a")));
        board.publish(ended("b"));
        board.publish(ended("a"));
        assert_eq!(first.try_next(), Ok(ended("a")));
        assert_eq!(first.try_next(), Err(TryRecvError::Empty));
        drop(first);
        assert_eq!(second.try_next(), Ok(ended("a")));
        assert!(board.is_watched());
        let mut steps = board.listen(Topic::Steps(address("a")));
        board.publish(ended("a"));
        assert_eq!(steps.try_next(), Ok(ended("a")));
        drop((second, other, steps));
        assert!(!board.is_watched());
    }

    #[test]
    fn a_slow_subscriber_gets_a_lag_error() {
        let board = EventBoard::new(4);
        let mut slow = board.listen(Topic::Ends(address("a")));
        (0..=TOPIC_CAPACITY).for_each(|_| board.publish(ended("a")));
        assert!(matches!(slow.try_next(), Err(TryRecvError::Lagged(_))));
    }
}
