//! Receives a service's requests from the bus for one host, and queues them until the host has room.
//!
//! The subscription stays while the host is busy, because the leader checks only once a second for a service without
//! subscribers. A request that waits too long is returned to the leader, which publishes it again within the same
//! attempt, so that an idle host gets its chance. The leader's limit of outstanding requests bounds the queue.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::message::Caller;
use futures::FutureExt;
use tokio::time::Instant;
use transport::headers::{HOSTING, LEAVING, RETURNED};
use transport::{
    Address, BusError, BusMessage, Headers, MessageId, ShardId, SubscribeOptions, Subscription,
};

use super::fair_queue::FairQueue;
use crate::gateway::Gateway;

/// How long a request waits for each request in the queue. This bounds the rate at which a busy host returns requests.
const HOLD_PER_REQUEST: Duration = Duration::from_millis(20);
/// The longest wait in the queue, below the time after which the leader suspects that a node has lost the request.
const HOLD_MAX: Duration = Duration::from_secs(3);
/// How long to wait for the leader's confirmation before unsubscribing.
const LEAVE_DEADLINE: Duration = Duration::from_millis(500);
/// The time for messages that preceded the confirmation to pass through the bus adapter.
const LEAVE_SETTLE: Duration = Duration::from_millis(10);
/// How often the leader is notified of the host. A new leader must know of it before a request has gone unanswered for long.
const ANNOUNCE_EVERY: Duration = Duration::from_secs(2);

pub(super) struct Intake {
    gateway: Arc<Gateway>,
    service: Address,
    shard: ShardId,
    subscription: Option<Subscription>,
    next_announcement: Instant,
    /// The requests and their times of arrival.
    queue: FairQueue<(Instant, BusMessage)>,
}

impl Intake {
    pub(super) fn new(gateway: Arc<Gateway>, service: Address, shard: ShardId) -> Intake {
        Intake {
            gateway,
            service,
            shard,
            subscription: None,
            next_announcement: Instant::now(),
            queue: FairQueue::new(),
        }
    }

    /// Joins the service's queue group.
    pub(super) async fn join(&mut self) -> Result<(), BusError> {
        let subject = self.gateway.groups().subjects().service(&self.service);
        // The last token is the name, escaped for the bus.
        let group = subject.as_str().rsplit('.').next().unwrap_or_default();
        let options = SubscribeOptions::default().queue_group(group);
        self.subscription = Some(
            self.gateway
                .bus()
                .subscribe(subject.pattern(), options)
                .await?,
        );
        Ok(())
    }

    /// Returns when [`Intake::announce`] is due, if the host takes requests.
    pub(super) fn next_announcement(&self) -> Option<Instant> {
        self.subscription.as_ref().map(|_| self.next_announcement)
    }

    /// Notifies the leader that the service's requests pass through nodes, so that it repeats those that a lost node has held.
    pub(super) async fn announce(&mut self) {
        if self
            .next_announcement()
            .is_none_or(|due| due > Instant::now())
        {
            return;
        }
        self.next_announcement = Instant::now() + ANNOUNCE_EVERY;
        let subjects = self.gateway.groups().subjects();
        let notice = header(HOSTING, subjects.service(&self.service).as_str());
        let leader = subjects.answer(self.shard, "hosting");
        // The next announcement makes up for a lost one.
        let _ = self
            .gateway
            .bus()
            .publish(leader, notice, Bytes::new())
            .await;
    }

    /// Waits for requests and queues them. It can be cancelled without losing one.
    pub(super) async fn receive(&mut self) {
        let Some(subscription) = &mut self.subscription else {
            return std::future::pending().await;
        };
        match subscription.receive().await {
            Some(message) => self.push(message),
            None => self.subscription = None,
        }
        self.receive_buffered();
    }

    fn receive_buffered(&mut self) {
        while let Some(message) = self
            .subscription
            .as_mut()
            .and_then(|from| tokio::task::unconstrained(from.receive()).now_or_never()?)
        {
            self.push(message);
        }
    }

    fn push(&mut self, message: BusMessage) {
        // Other publishers on the subject send no stamp, and could not be answered.
        if let Ok(stamp) = message.headers.stamp() {
            // The requests of a leader that is not upgraded yet count as those of one caller.
            let caller = message
                .headers
                .get(Caller::HEADER)
                .and_then(Caller::from_header);
            let (made, item) = (stamp.time.packed(), (Instant::now(), message));
            self.queue
                .push(stamp.id, caller.unwrap_or_default(), made, item);
        }
    }

    /// Removes and returns the request whose turn it is.
    pub(super) fn pop(&mut self) -> Option<(MessageId, BusMessage)> {
        self.queue.pop().map(|(id, (_, message))| (id, message))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.len() == 0
    }

    pub(super) fn withdraw(&mut self, request: MessageId) {
        self.queue.remove(request);
    }

    /// Returns the requests that have waited too long to the leader.
    pub(super) async fn return_overdue(&mut self) {
        let hold = HOLD_PER_REQUEST
            .saturating_mul(self.queue.len() as u32)
            .min(HOLD_MAX);
        self.return_older_than(hold).await;
    }

    async fn return_older_than(&mut self, age: Duration) {
        for (_, request) in self.queue.extract(|(arrived, _)| arrived.elapsed() >= age) {
            // If this fails, the leader retries the request after its timeout.
            let _ = self
                .gateway
                .bus()
                .respond(&request, header(RETURNED, "true"), Bytes::new())
                .await;
        }
    }

    /// Leaves the queue group and returns all queued requests. The leader pauses meanwhile, so none is in transit.
    pub(super) async fn leave(&mut self) {
        if self.subscription.is_some() {
            let subjects = self.gateway.groups().subjects();
            let notice = header(LEAVING, subjects.service(&self.service).as_str());
            let leader = subjects.answer(self.shard, "leaving");
            // Without a leader, nothing is being published either.
            let _ = self
                .gateway
                .bus()
                .request(leader, notice, Bytes::new(), LEAVE_DEADLINE)
                .await;
            tokio::time::sleep(LEAVE_SETTLE).await;
        }
        self.receive_buffered();
        self.subscription = None;
        self.return_older_than(Duration::ZERO).await;
    }
}

fn header(name: &'static str, value: &str) -> Headers {
    let mut headers = Headers::new();
    headers
        .set(name, value.to_owned())
        .expect("constants and subjects are valid in headers");
    headers
}
