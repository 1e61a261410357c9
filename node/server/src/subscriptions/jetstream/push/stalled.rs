//! Unblocks a consumer whose oldest message stays unacknowledged.
//!
//! The client library drops its connection if a subject or header is not UTF-8, so such a message never arrives,
//! however often it is redelivered. This module fetches it through the JetStream API instead and delivers it under its
//! usual idempotency key, so it reaches the worker once even if a redelivery succeeds too.

use transport::Address;

use super::message::{DedupKey, process};
use crate::subscriptions::feed::IN_FLIGHT;
use crate::subscriptions::jetstream::consumer::{Consumer, ConsumerInfo, StreamError};
use crate::subscriptions::jetstream::stored_message::StoredMessage;
use crate::subscriptions::status::SubscriptionStatus;

/// Processes the unacknowledged messages of a stalled consumer, oldest first, until none is left or there is no
/// progress.
///
/// # Errors
/// If a message cannot be fetched or the worker does not accept it.
pub(super) async fn resolve(
    consumer: &Consumer<'_>,
    status: &SubscriptionStatus,
    (name, dedup_key): (&Address, DedupKey),
    mut info: ConsumerInfo,
) -> Result<(), StreamError> {
    for _ in 0..IN_FLIGHT {
        let through = info.acked_through();
        let Some(stored) = StoredMessage::fetch(consumer, through + 1).await? else {
            break;
        };
        let sequence = stored.mark.sequence;
        let processed = process(
            consumer.gateway,
            status,
            name,
            (consumer.stream, dedup_key),
            stored.message,
        )
        .await;
        processed.map_err(|error| {
            StreamError::Refused(format!("stream message {sequence} was rejected: {error}"))
        })?;
        // Wait before checking progress, because the NATS server processes acknowledgements asynchronously.
        tokio::time::sleep(ACKNOWLEDGE_PAUSE).await;
        info = consumer.info().await?;
        if info.num_ack_pending == 0 || info.acked_through() == through {
            break;
        }
    }
    Ok(())
}

const ACKNOWLEDGE_PAUSE: std::time::Duration = std::time::Duration::from_millis(20);
