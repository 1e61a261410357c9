//! Consumes a JetStream stream for a worker, through a durable push consumer.
//!
//! Each message reaches the worker once: it is acknowledged after its commit, and redeliveries are deduplicated. A lost
//! consumer is detected within [`CHECK_EVERY`] and recreated. It resumes after the last acknowledged message, or from
//! the start if the stream is new. The operator creates the stream.
//!
//! The consumer is polled because JetStream sends idle heartbeats to only one member of a queue group, and none to a
//! consumer that was created without them.

mod consumer;
mod message;
mod stalled;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use transport::{Address, SubscribeOptions};

use super::feed::{IN_FLIGHT, RETRY_DELAY};
use super::status::SubscriptionStatus;
use crate::gateway::Gateway;
use consumer::{Consumer, ConsumerInfo, StreamError, stream_info};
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

/// Deletes the consumer of a worker that no longer subscribes to the stream.
pub(super) async fn delete_consumer(gateway: Arc<Gateway>, name: Address, stream: String) {
    for dedup_key in [DedupKey::Number, DedupKey::Time] {
        let removed = consumer(&gateway, &name, &stream, dedup_key).remove().await;
        if let Err(error) = removed {
            tracing::warn!(worker = %name, stream, %error, "cannot delete the worker's consumer");
        }
    }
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
                let first = if stream.is_work_queue() {
                    1
                } else {
                    through + 1
                };
                let made = consumer.create(&subject, first).await?;
                self.check_unchanged(&consumer, &created).await?;
                made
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
            .map(|message| async move { process(gateway, status, name, from, &message).await });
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

    /// Deletes the new consumer if the stream was recreated meanwhile, because the old position does not apply to it.
    async fn check_unchanged(
        &self,
        consumer: &Consumer<'_>,
        expected: &str,
    ) -> Result<(), StreamError> {
        if stream_info(self.gateway, self.stream).await?.created == expected {
            return Ok(());
        }
        consumer.remove().await?;
        Err(StreamError::Gone("the stream was recreated".to_owned()))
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
