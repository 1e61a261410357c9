//! Consumes a stream as the last release does, while its nodes may take over, and then hands the position to the shards.
//!
//! A push consumer holds the position. Its messages pass through the shard of the worker's name, which recognises a
//! redelivery by its idempotency key. The consumer is polled because JetStream sends idle heartbeats to only one member of a
//! queue group.

mod message;
mod stalled;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use serde_json::json;
use transport::{Address, SubscribeOptions};

use super::consumer::{Consumer, ConsumerInfo, StreamError, stream_info};
use super::stored_message::StoredMessage;
use crate::gateway::Gateway;
use crate::subscriptions::feed::{IN_FLIGHT, RETRY_DELAY};
use crate::subscriptions::status::SubscriptionStatus;
use message::{DedupKey, process};
use vm::Semantics;

/// How often the consumer's status is polled.
const CHECK_EVERY: Duration = Duration::from_secs(5);
/// The maximum delay between attempts to create the consumer.
const BACKOFF_MAX: Duration = Duration::from_secs(10);

/// Consumes a stream for a worker until the task is aborted.
pub(super) async fn consume(
    gateway: Arc<Gateway>,
    name: Address,
    stream: String,
    status: Arc<SubscriptionStatus>,
) {
    let mut listener = Listener {
        gateway: &gateway,
        name: &name,
        stream: &stream,
        status: &status,
        progress: None,
        backoff: RETRY_DELAY,
    };
    loop {
        let Err(error) = listener.listen().await;
        status.set_failing(&error.to_string());
        tokio::time::sleep(listener.backoff).await;
        listener.backoff = (2 * listener.backoff).min(BACKOFF_MAX);
    }
}

/// Returns the consumers that a worker may have.
pub(super) fn consumers<'d>(
    gateway: &'d Gateway,
    name: &Address,
    stream: &'d str,
) -> [Consumer<'d>; 2] {
    [DedupKey::Number, DedupKey::Time].map(|dedup_key| consumer(gateway, name, stream, dedup_key))
}

/// Finishes the messages that a worker's push consumer has delivered, if it has one. Returns the sequence number up to which
/// all messages have then reached their shards.
pub(super) async fn drain(
    gateway: &Gateway,
    name: &Address,
    stream: &str,
    status: &SubscriptionStatus,
) -> Result<Option<u64>, StreamError> {
    for dedup_key in [DedupKey::Number, DedupKey::Time] {
        let consumer = consumer(gateway, name, stream, dedup_key);
        let Some(info) = consumer.find().await? else {
            continue;
        };
        if info.push_bound {
            let reason = "the previous subscriber of the stream has not stopped yet";
            return Err(StreamError::refused(reason));
        }
        let (mut through, last) = (info.acked_through(), info.delivered_through());
        while let Some(stored) = StoredMessage::fetch(&consumer, through + 1).await?
            && stored.mark.sequence <= last
        {
            through = stored.mark.sequence;
            process(gateway, status, name, (stream, dedup_key), stored.message).await?;
        }
        // A batch must not overtake a message that the shard of the name has forwarded.
        let home = gateway.shard_of(name)?;
        for shard in gateway.shards().into_iter().filter(|it| *it != home) {
            if gateway.await_channel(home, shard).await?.is_none() {
                let reason = format!("earlier messages have not reached shard {shard} yet");
                return Err(StreamError::Refused(reason));
            }
        }
        return Ok(Some(last));
    }
    Ok(None)
}

/// Returns a worker's consumer, whose name is unique to the cluster, namespace and worker. The separator in the name
/// (`_` or `+`) records which [`DedupKey`] the consumer uses.
fn consumer<'d>(
    gateway: &'d Gateway,
    name: &Address,
    stream: &'d str,
    dedup_key: DedupKey,
) -> Consumer<'d> {
    let subject = gateway.groups().subjects().stream(name);
    let separator = match dedup_key {
        DedupKey::Number => "_",
        DedupKey::Time => "+",
    };
    Consumer {
        gateway,
        stream,
        name: subject.as_str().replace('.', separator),
    }
}

/// The state of one worker's stream subscription.
struct Listener<'d> {
    gateway: &'d Arc<Gateway>,
    name: &'d Address,
    stream: &'d str,
    status: &'d SubscriptionStatus,
    progress: Option<StreamProgress>,
    backoff: Duration,
}

struct StreamProgress {
    /// The stream's creation time.
    created: String,
    /// The last known sequence number up to which all messages were acknowledged.
    through: u64,
    dedup_key: DedupKey,
}

impl Listener<'_> {
    /// Consumes the stream until an error occurs.
    async fn listen(&mut self) -> Result<Infallible, StreamError> {
        let stream = stream_info(self.gateway, self.stream).await?;
        let created = stream.created.clone();
        let before = self.progress.as_ref();
        let (dedup_key, through) = match before.filter(|progress| progress.created == created) {
            Some(progress) => (progress.dedup_key, progress.through),
            None => (self.dedup_key().await?, 0),
        };
        let consumer = consumer(self.gateway, self.name, self.stream, dedup_key);
        let subject = self.gateway.groups().subjects().stream(self.name);
        let options = SubscribeOptions::default().queue_group(consumer.name.clone());
        let messages = self
            .gateway
            .bus()
            .subscribe(subject.pattern(), options)
            .await;
        let messages = messages.map_err(|error| StreamError::Refused(error.to_string()))?;
        let info = match consumer.info().await {
            Err(StreamError::Gone(_)) => {
                let config = json!({
                    "deliver_subject": subject.as_str(),
                    "deliver_group": consumer.name,
                    "max_ack_pending": IN_FLIGHT,
                });
                let pulling = Consumer::pulling(self.gateway, self.name, self.stream);
                let through = pulling.position_after_upgrade().await?.unwrap_or(through);
                consumer.create(&stream, config, through).await?
            }
            known => known?,
        };
        self.status.set_healthy();
        self.backoff = RETRY_DELAY;
        let progress = self.progress.insert(StreamProgress {
            created,
            through: through.max(info.acked_through()),
            dedup_key,
        });
        let status = self.status;
        let (gateway, name, from) = (self.gateway, self.name, (self.stream, dedup_key));
        // A rejected message is redelivered; `watch` reports it if that persists.
        let processed = messages
            .map(|message| async move { process(gateway, status, name, from, message).await });
        tokio::select! {
            () = processed.buffered(IN_FLIGHT).for_each(|_| async {}) => {
                Err(StreamError::Refused("the bus ended the subscription".to_owned()))
            }
            lost = watch(&consumer, name, &info, progress, self.status) => {
                self.status.count_renewed();
                Err(lost)
            }
        }
    }

    /// Chooses how redeliveries are recognised. An existing consumer keeps its [`DedupKey`]; a new one includes
    /// timestamps if all nodes support that.
    async fn dedup_key(&self) -> Result<DedupKey, StreamError> {
        if !self
            .gateway
            .supports(Semantics::deduplicates_streams_by_time)
        {
            return Ok(DedupKey::Number);
        }
        let before = consumer(self.gateway, self.name, self.stream, DedupKey::Number);
        match before.info().await {
            Ok(_) => Ok(DedupKey::Number),
            Err(StreamError::Gone(_)) => Ok(DedupKey::Time),
            Err(error) => Err(error),
        }
    }
}

/// Polls the consumer, and unblocks it if acknowledgements stop advancing. Returns once it is deleted or recreated.
async fn watch(
    consumer: &Consumer<'_>,
    name: &Address,
    known: &ConsumerInfo,
    progress: &mut StreamProgress,
    status: &SubscriptionStatus,
) -> StreamError {
    // The acknowledged sequence number at the last check, if messages were pending. If unchanged, the consumer stalled.
    let mut pending_after = None;
    loop {
        tokio::time::sleep(CHECK_EVERY).await;
        match consumer.info().await {
            Ok(info) if info.created == known.created => {
                progress.through = info.acked_through();
                let now = (info.num_ack_pending > 0).then_some(progress.through);
                let is_stalled = now.is_some() && now == pending_after;
                pending_after = now;
                let resolved = if is_stalled {
                    stalled::resolve(consumer, status, (name, progress.dedup_key), info).await
                } else {
                    Ok(())
                };
                match resolved {
                    Ok(()) => status.set_healthy(),
                    Err(error) => status.set_failing(&error.to_string()),
                }
            }
            Ok(_) => return StreamError::Gone("the consumer was recreated".to_owned()),
            Err(StreamError::Gone(description)) => {
                return StreamError::Gone(format!("{description}; recreating it"));
            }
            Err(error) => status.set_failing(&error.to_string()),
        }
    }
}
