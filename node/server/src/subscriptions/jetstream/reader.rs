//! One epoch of a stream subscription: takes over the position, and routes the stream's messages to their shards.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::sync::Arc;

use cluster::ProgramId;
use cluster::record::StreamMark;
use cluster::system::GapCause;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use serde_json::json;
use tokio::sync::mpsc;
use transport::{Address, Subject};

use super::consumer::{
    AFTER_UPGRADE, Consumer, ConsumerInfo, StreamError, StreamInfo, stream_info,
};
use super::delivery::{Delivery, Routed};
use super::losses::Losses;
use super::position::{locate, take_over};
use super::push;
use super::source::Source;
use super::stored_message::{StoredMessage, acknowledge};
use super::window::Window;
use crate::gateway::{Gateway, GatewayError, InstanceSelector};
use crate::subscriptions::feed::{DEPLOY_WINDOW, body};
use crate::subscriptions::status::SubscriptionStatus;

/// The number of messages that a consumer delivers without their acknowledgements: more than a window and a pull.
const UNACKNOWLEDGED_MAX: u64 = 4096;

pub(super) struct Reader<'a> {
    pub(super) gateway: &'a Arc<Gateway>,
    pub(super) name: &'a Address,
    pub(super) stream: &'a str,
    pub(super) program: ProgramId,
    pub(super) status: &'a SubscriptionStatus,
}

/// The decision about a message that has been read.
enum Verdict {
    Deliver(Routed),
    /// An earlier reader has delivered it.
    Skip(Option<Subject>),
    /// No worker can ever accept it.
    Terminate(Option<Subject>, GatewayError),
}

/// The part of the reader that runs scripts, and so needs a thread that may block.
struct Router {
    gateway: Arc<Gateway>,
    selector: InstanceSelector,
    accepted: BTreeSet<StreamMark>,
}

impl Router {
    fn route(&self, stored: StoredMessage) -> Result<(StreamMark, Verdict), GatewayError> {
        let (gateway, StoredMessage { mark, message }) = (&*self.gateway, stored);
        if self.accepted.contains(&mark) {
            return Ok((mark, Verdict::Skip(message.reply)));
        }
        let body = match body(gateway, &message.payload).and_then(|it| gateway.body(it)) {
            Ok(body) => body,
            Err(error) => return Ok((mark, Verdict::Terminate(message.reply, error))),
        };
        let trace = message.headers.trace().ok().flatten();
        let routed = Routed {
            message: gateway.stream_message(&self.selector, mark, body, trace.as_ref())?,
            reply: message.reply,
            publisher: trace.map(|it| it.span_id),
        };
        Ok((mark, Verdict::Deliver(routed)))
    }
}

impl Reader<'_> {
    /// Reads the stream until an error occurs.
    pub(super) async fn read(&self) -> Result<Infallible, StreamError> {
        let Reader { gateway, name, .. } = *self;
        // A missing stream must not cause a command in every shard.
        stream_info(gateway, self.stream).await?;
        let selector = gateway.selector(name, self.program).await?;
        let position = take_over(gateway, name, self.stream).await?;
        let stream = stream_info(gateway, self.stream).await?;
        let consumer = Consumer::pulling(gateway, name, self.stream);
        let floor = match position.floor {
            Some(floor) => locate(&consumer, floor, &stream).await?,
            None => self.first_floor(&consumer, &stream).await?,
        };
        if let Some(since_ns) = (position.floor).and_then(|it| it.lost_since_ns(floor, &stream)) {
            (self
                .status
                .record_gap(gateway, GapCause::Replaced, since_ns, 0))
            .await;
        }
        let delivery = Delivery {
            gateway,
            program: self.program,
            reader: position.reader,
            created_ns: stream.created_ns(),
            window: Window::new(floor, position.cut),
            status: self.status,
        };
        delivery.store_floor().await?;
        // The stored floor lags behind the first batch.
        let before_first = position.accepted.first().map(|it| it.sequence - 1);
        let read = match floor.sequence {
            0 => stream.origin().or(before_first),
            sequence => Some(sequence),
        };
        let info = self.prepare_consumer(&consumer, &stream, floor).await?;
        let epoch = delivery.reader.epoch.number;
        let source = Source::open(&consumer, info, (name, epoch), floor).await?;
        self.status.set_healthy();

        let router = Arc::new(Router {
            gateway: Arc::clone(gateway),
            selector,
            accepted: position.accepted,
        });
        let (mut queues, mut shards) = (Vec::new(), FuturesUnordered::new());
        for shard in gateway.shards() {
            // The window bounds these queues.
            let (queue, arrivals) = mpsc::unbounded_channel();
            queues.push(queue);
            shards.push(delivery.serve(shard, arrivals));
        }
        tokio::select! {
            Some(ended) = shards.next() => ended,
            Err(error) = self.distribute(source, read, router, &delivery, &queues) => {
                if let StreamError::Gone(_) = error {
                    self.status.count_renewed();
                }
                Err(error)
            }
        }
    }

    /// Returns the floor of a worker for which the shards have none. Only an earlier release kept the position in the consumer.
    async fn first_floor(
        &self,
        consumer: &Consumer<'_>,
        stream: &StreamInfo,
    ) -> Result<StreamMark, StreamError> {
        let drained = push::drain(self.gateway, self.name, self.stream, self.status).await?;
        let Some(sequence) = drained.or(consumer.position_after_upgrade().await?) else {
            return self.begin(consumer, stream).await;
        };
        // The message itself may be deleted, and no message is later than the last.
        let last = stream_info(self.gateway, self.stream).await?.last();
        Ok(StreamMark { sequence, ..last })
    }

    /// Returns the floor of a new subscription. The messages that a stream has deleted before it were never meant for this worker.
    async fn begin(
        &self,
        consumer: &Consumer<'_>,
        stream: &StreamInfo,
    ) -> Result<StreamMark, StreamError> {
        let (gateway, start) = (self.gateway, StreamMark::default());
        let installed_ms = (gateway.system().programs.get(&self.program)).map(|it| it.installed_ms);
        let installed_ms = installed_ms.unwrap_or(0);
        let installed_ns = installed_ms * 1_000_000;
        if stream.created_ns() > installed_ns {
            return Ok(start);
        }
        // A stream with interest retention keeps discarding messages until the consumer exists.
        self.prepare_consumer(consumer, stream, start).await?;
        let current = stream_info(gateway, self.stream).await?;
        if current.created != stream.created {
            return Err(StreamError::Gone("the stream was recreated".to_owned()));
        }
        let waited_ms = (gateway.groups().clock().cluster_ms()).saturating_sub(installed_ms);
        let is_late = u128::from(waited_ms) > DEPLOY_WINDOW.as_millis();
        let sequence = current.deleted_through();
        if is_late
            && sequence > 0
            && stream.needs_interest()
            && current.last().time_ns > installed_ns
        {
            (self
                .status
                .record_gap(gateway, GapCause::Deleted, installed_ns, 0))
            .await;
        }
        Ok(StreamMark { sequence, ..start })
    }

    /// Creates the consumer if it is missing, and acknowledges the messages that an earlier reader left unacknowledged.
    async fn prepare_consumer(
        &self,
        consumer: &Consumer<'_>,
        stream: &StreamInfo,
        floor: StreamMark,
    ) -> Result<ConsumerInfo, StreamError> {
        // A work queue allows only one consumer, whereas a stream with interest retention deletes messages without any.
        let (mut pushing, mut description) = (Vec::new(), "");
        for earlier in push::consumers(self.gateway, self.name, self.stream) {
            if earlier.find().await?.is_none() {
                continue;
            }
            description = AFTER_UPGRADE;
            if stream.is_work_queue() {
                earlier.remove().await?;
            } else {
                pushing.push(earlier);
            }
        }
        let info = match consumer.find().await? {
            Some(info) => info,
            None => {
                let config =
                    json!({ "description": description, "max_ack_pending": UNACKNOWLEDGED_MAX });
                match consumer.create(stream, config, floor.sequence).await {
                    // The account or the stream may allow fewer, which only makes batches smaller.
                    Err(StreamError::Refused(_)) => {
                        let config = json!({ "description": description });
                        consumer.create(stream, config, floor.sequence).await?
                    }
                    created => created?,
                }
            }
        };
        for earlier in pushing {
            earlier.remove().await?;
        }
        let last = floor.sequence.min(info.delivered_through());
        let through = (info.acked_through()).max(last.saturating_sub(UNACKNOWLEDGED_MAX));
        for sequence in through + 1..=last {
            let reply = consumer.reply_subject(StreamMark { sequence, ..floor });
            acknowledge(self.gateway, reply, "+ACK").await;
        }
        Ok(info)
    }

    /// Passes the messages of the stream to the queues of their shards, as far as the window allows. `read` is the number of the last
    /// message before them.
    async fn distribute(
        &self,
        mut source: Source<'_>,
        read: Option<u64>,
        router: Arc<Router>,
        delivery: &Delivery<'_>,
        queues: &[mpsc::UnboundedSender<Routed>],
    ) -> Result<Infallible, StreamError> {
        let window = &delivery.window;
        let mut losses = Losses::new(delivery, &router.accepted, read);
        loop {
            losses.note_deleted(source.read_through()).await;
            losses.store_floor().await?;
            let messages = source.next(window.floor().0).await?;
            if messages.is_empty() {
                continue;
            }
            let router = Arc::clone(&router);
            let route_all = move || messages.into_iter().map(|it| router.route(it)).collect();
            let routed = tokio::task::spawn_blocking(route_all).await;
            let verdicts: Result<Vec<_>, GatewayError> = routed.map_err(StreamError::refused)?;
            for (mark, verdict) in verdicts? {
                losses.note_read(mark).await;
                let (reply, word) = match verdict {
                    Verdict::Deliver(routed) => {
                        window.add(mark, routed.message.bytes()).await;
                        let shard = self.gateway.shard_of(&routed.message.to)?;
                        let sent = queues[shard.0 as usize].send(routed);
                        sent.map_err(StreamError::refused)?;
                        continue;
                    }
                    Verdict::Skip(reply) => (reply, "+ACK"),
                    Verdict::Terminate(reply, error) => {
                        tracing::warn!(
                            worker = %self.name, stream = self.stream, sequence = mark.sequence, %error,
                            "cannot deliver a stream message to the worker"
                        );
                        self.status.count_rejected();
                        losses.note_invalid(mark).await;
                        (reply, "+TERM")
                    }
                };
                window.add(mark, 0).await;
                window.finish([mark], 0);
                if let Some(reply) = reply {
                    acknowledge(self.gateway, reply, word).await;
                }
            }
        }
    }
}
