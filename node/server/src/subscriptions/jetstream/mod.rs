//! Consumes a JetStream stream for a worker: each message once, in order for its key, and no faster than its instance accepts it.
//!
//! One node reads the stream (`source`), selects the instances, and sends each shard its messages in batches (`delivery`). The
//! shards store the position (`position`), so the consumer only moves messages and can be replaced at any time. The operator
//! creates the stream.

mod consumer;
mod delivery;
mod losses;
mod position;
mod push;
mod reader;
mod source;
mod stored_message;
mod window;

use std::sync::Arc;
use std::time::Duration;

use cluster::ProgramId;
use tokio::time::Instant;
use transport::Address;

use super::feed::{DEPLOY_WINDOW, RETRY_DELAY};
use super::status::SubscriptionStatus;
use crate::gateway::Gateway;
use consumer::{Consumer, StreamError, stream_info};
use reader::Reader;

/// The maximum delay between attempts to read a stream.
const BACKOFF_MAX: Duration = Duration::from_secs(10);
/// How often a deploy checks whether its reader has begun.
const CHECK_EVERY: Duration = Duration::from_millis(50);

/// Consumes a stream for a worker until the task is aborted. `program` is `None` while nodes of the last release may take over.
pub(super) async fn consume(
    gateway: Arc<Gateway>,
    name: Address,
    stream: String,
    program: Option<ProgramId>,
    status: Arc<SubscriptionStatus>,
) {
    let Some(program) = program else {
        return push::consume(gateway, name, stream, status).await;
    };
    let reader = Reader {
        gateway: &gateway,
        name: &name,
        stream: &stream,
        program,
        status: &status,
    };
    let mut backoff = RETRY_DELAY;
    loop {
        let started = Instant::now();
        let Err(error) = reader.read().await;
        status.set_failing(&error.to_string());
        if started.elapsed() > BACKOFF_MAX {
            backoff = RETRY_DELAY;
        }
        tokio::time::sleep(backoff).await;
        backoff = (2 * backoff).min(BACKOFF_MAX);
    }
}

/// Waits until a new subscription has begun, if its stream would discard messages before that. A later start reports a gap.
pub(super) async fn await_first_reader(gateway: &Gateway, name: &Address, stream: &str) {
    // The consumer proves nothing, because a NATS cluster lists it before it holds messages back.
    let start = async {
        loop {
            match stream_info(gateway, stream).await {
                Ok(info) if !info.needs_interest() => return,
                Err(StreamError::Gone(_)) => return,
                _ if position::has_floor(gateway, name, stream).await => return,
                _ => tokio::time::sleep(CHECK_EVERY).await,
            }
        }
    };
    let _ = tokio::time::timeout(2 * DEPLOY_WINDOW, start).await;
}

/// Deletes the consumer of a worker whose subscription has been removed, unless the stream would then delete its backlog.
pub(super) async fn delete_consumer(gateway: Arc<Gateway>, name: Address, stream: String) {
    let pulling = Consumer::pulling(&gateway, &name, &stream);
    let pushing = push::consumers(&gateway, &name, &stream);
    let deletion = async {
        if stream_info(&gateway, &stream).await?.needs_interest() {
            let consumer = &pulling.name;
            tracing::warn!(worker = %name, stream, consumer, "the stream keeps messages for this consumer until you delete it");
            return Ok(());
        }
        for consumer in pushing.iter().chain([&pulling]) {
            consumer.remove().await?;
        }
        Ok(())
    };
    match deletion.await {
        Ok(()) | Err(StreamError::Gone(_)) => {}
        Err(error) => {
            tracing::warn!(worker = %name, stream, %error, "cannot delete the worker's consumer");
        }
    }
}
