//! Hears a stream of JetStream for a worker. JetStream is spoken to by messages on the bus, as its protocol
//! is: a durable consumer is made for the worker, which delivers to a subject of the cluster and wants an
//! acknowledgement for each message.
//! Guarantees: each message of the stream reaches the worker once. It is acknowledged after its commit, and known
//! when it comes again. Where the consumer is gone, because somebody removed it or its stream, or the server lost
//! its store, that is noticed within [`LOOK`], said, and mended: the same stream goes on where it was heard last, a
//! new one is heard from its beginning.
//! Leaves to others: the stream itself, which an operator makes.
//!
//! Why it asks for the consumer instead of having heartbeats sent: JetStream sends those to one listener of a
//! group, and gives none to a consumer that was made without.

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

/// How often it is looked whether the consumer is there.
const LOOK: Duration = Duration::from_secs(5);
/// The longest pause before a consumer that cannot be made is tried again.
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The version of what is in force from which every node knows messages by their time.
const BY_TIME_FROM: u32 = 2;

/// Hears a stream for a worker, until the task is aborted.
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

/// Takes the consumer of a worker away, which hears the stream no more.
pub(super) async fn forget(door: Arc<Door>, name: Address, stream: String) {
    for known_by in [KnownBy::Number, KnownBy::Time] {
        let removed = consumer(&door, &name, &stream, known_by).remove().await;
        if let Err(error) = removed {
            tracing::warn!(worker = %name, stream, %error, "the consumer of the worker was not removed");
        }
    }
}

/// The consumer of a worker. Its name is one token, other for each cluster, namespace and name, and says by what
/// its messages are known.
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

/// Listens for one worker.
struct Listener<'d> {
    door: &'d Arc<Door>,
    name: &'d Address,
    stream: &'d str,
    standing: &'d Standing,
    heard: Option<Heard>,
    pause: Duration,
}

/// How far a stream was heard.
struct Heard {
    /// When the stream was made.
    created: String,
    /// The number up to which all its messages were acknowledged when the consumer was there last.
    through: u64,
    known_by: KnownBy,
}

impl Listener<'_> {
    /// Listens until that comes to an end, and says why it did.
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
        // A message that is refused comes again; `watch` reports it if that goes on.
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

    /// By what messages are known: a consumer that is there goes on as it began, and a new one is for nodes that
    /// all know messages by their time.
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

    /// A stream that was made anew a moment ago must not be heard from where the one before was.
    async fn check_unchanged(
        &self,
        consumer: &Consumer<'_>,
        expected: &str,
    ) -> Result<(), StreamError> {
        if stream_info(self.door, self.stream).await?.created == expected {
            return Ok(());
        }
        consumer.remove().await?;
        Err(StreamError::Gone("the stream was made anew".to_owned()))
    }
}

/// Looks after the consumer, until it is gone.
async fn watch(
    consumer: &Consumer<'_>,
    name: &Address,
    known: &ConsumerInfo,
    heard: &mut Heard,
    standing: &Standing,
) -> StreamError {
    // The acknowledged prefix at the last look, if messages were pending then.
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
            Ok(_) => return StreamError::Gone("the consumer was made anew".to_owned()),
            Err(StreamError::Gone(said)) => {
                return StreamError::Gone(format!("{said}: it is made again"));
            }
            Err(error) => standing.hears_nothing(&error.to_string()),
        }
    }
}
