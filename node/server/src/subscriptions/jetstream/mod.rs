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

use super::feed::{IN_FLIGHT, PAUSE};
use super::standing::Standing;
use crate::door::Door;
use consumer::{Consumer, ConsumerInfo, StreamError, stream_info};
use message::{KnownBy, take};

/// How often the consumer's status is polled.
const LOOK: Duration = Duration::from_secs(5);
/// The maximum delay between attempts to create the consumer.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The first semantics version in which all nodes deduplicate by timestamp.
const BY_TIME_FROM: u32 = 2;

/// Consumes a stream for a worker until the task is aborted.
pub(super) async fn hear(door: Arc<Door>, name: Address, stream: String, standing: Arc<Standing>) {
    let mut listener = Listener {
        door: &door,
        name: &name,
        stream: &stream,
        standing: &standing,
        heard: None,
        pause: PAUSE,
    };
    loop {
        let Err(error) = listener.listen().await;
        standing.hears_nothing(&error.to_string());
        tokio::time::sleep(listener.pause).await;
        listener.pause = (2 * listener.pause).min(PAUSE_MAX);
    }
}

/// Deletes the consumer of a worker that no longer subscribes to the stream.
pub(super) async fn forget(door: Arc<Door>, name: Address, stream: String) {
    for known_by in [KnownBy::Number, KnownBy::Time] {
        let removed = consumer(&door, &name, &stream, known_by).remove().await;
        if let Err(error) = removed {
            tracing::warn!(worker = %name, stream, %error, "cannot delete the worker's consumer");
        }
    }
}

/// Returns a worker's consumer. Its name is a single token that is unique to the cluster, namespace and worker; the
/// separator encodes the deduplication key.
fn consumer<'d>(
    door: &'d Door,
    name: &Address,
    stream: &'d str,
    known_by: KnownBy,
) -> Consumer<'d> {
    let subject = door.groups().subjects().stream(name);
    let separator = match known_by {
        KnownBy::Number => "_",
        KnownBy::Time => "+",
    };
    Consumer {
        door,
        stream,
        name: subject.as_str().replace('.', separator),
    }
}

/// The state of one worker's stream subscription.
struct Listener<'d> {
    door: &'d Arc<Door>,
    name: &'d Address,
    stream: &'d str,
    standing: &'d Standing,
    heard: Option<Heard>,
    pause: Duration,
}

/// The progress through a stream.
struct Heard {
    /// The stream's creation time.
    created: String,
    /// The last known sequence number up to which all messages were acknowledged.
    through: u64,
    known_by: KnownBy,
}

impl Listener<'_> {
    /// Consumes the stream until an error occurs.
    async fn listen(&mut self) -> Result<Infallible, StreamError> {
        let stream = stream_info(self.door, self.stream).await?;
        let created = stream.created.clone();
        let before = self.heard.as_ref();
        let (known_by, through) = match before.filter(|heard| heard.created == created) {
            Some(heard) => (heard.known_by, heard.through),
            None => (self.known_by().await?, 0),
        };
        let consumer = consumer(self.door, self.name, self.stream, known_by);
        let subject = self.door.groups().subjects().stream(self.name);
        let options = SubscribeOptions::default().queue_group(consumer.name.clone());
        let messages = self.door.bus().subscribe(subject.pattern(), options).await;
        let messages = messages.map_err(|error| StreamError::Refused(error.to_string()))?;
        let info = match consumer.info().await {
            Err(StreamError::Gone(_)) => {
                let first = if stream.is_work_queue() {
                    1
                } else {
                    through + 1
                };
                let made = consumer.make(&subject, first).await?;
                self.check_unchanged(&consumer, &created).await?;
                made
            }
            known => known?,
        };
        self.standing.hears();
        self.pause = PAUSE;
        let heard = self.heard.insert(Heard {
            created,
            through: through.max(info.heard_through()),
            known_by,
        });
        let (door, name, from) = (self.door, self.name, (self.stream, known_by));
        // A rejected message is redelivered; `watch` reports it if that persists.
        let taken = messages.map(|message| async move { take(door, name, from, &message).await });
        tokio::select! {
            () = taken.buffered(IN_FLIGHT).for_each(|_| async {}) => {
                Err(StreamError::Refused("the bus ended the subscription".to_owned()))
            }
            lost = watch(&consumer, name, &info, heard, self.standing) => {
                self.door.subscriptions().count_renewed();
                Err(lost)
            }
        }
    }

    /// Chooses the deduplication key. An existing consumer keeps its key; a new one uses timestamps if all nodes
    /// support them.
    async fn known_by(&self) -> Result<KnownBy, StreamError> {
        if self.door.system().semantics < BY_TIME_FROM {
            return Ok(KnownBy::Number);
        }
        let before = consumer(self.door, self.name, self.stream, KnownBy::Number);
        match before.info().await {
            Ok(_) => Ok(KnownBy::Number),
            Err(StreamError::Gone(_)) => Ok(KnownBy::Time),
            Err(error) => Err(error),
        }
    }

    /// Deletes the new consumer if the stream was recreated meanwhile, because the old position does not apply to it.
    async fn check_unchanged(
        &self,
        consumer: &Consumer<'_>,
        expected: &str,
    ) -> Result<(), StreamError> {
        if stream_info(self.door, self.stream).await?.created == expected {
            return Ok(());
        }
        consumer.remove().await?;
        Err(StreamError::Gone("the stream was recreated".to_owned()))
    }
}

/// Monitors the consumer and resolves stalls until the consumer is lost.
async fn watch(
    consumer: &Consumer<'_>,
    name: &Address,
    known: &ConsumerInfo,
    heard: &mut Heard,
    standing: &Standing,
) -> StreamError {
    // The acknowledged prefix at the last check, if messages were pending then.
    let mut pending_after = None;
    loop {
        tokio::time::sleep(LOOK).await;
        match consumer.info().await {
            Ok(info) if info.created == known.created => {
                heard.through = info.heard_through();
                let now = (info.num_ack_pending > 0).then_some(heard.through);
                let is_stalled = now.is_some() && now == pending_after;
                pending_after = now;
                let resolved = match is_stalled {
                    true => stalled::resolve(consumer, (name, heard.known_by), info).await,
                    false => Ok(()),
                };
                match resolved {
                    Ok(()) => standing.hears(),
                    Err(error) => standing.hears_nothing(&error.to_string()),
                }
            }
            Ok(_) => return StreamError::Gone("the consumer was recreated".to_owned()),
            Err(StreamError::Gone(said)) => {
                return StreamError::Gone(format!("{said}; recreating it"));
            }
            Err(error) => standing.hears_nothing(&error.to_string()),
        }
    }
}
