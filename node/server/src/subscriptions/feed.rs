//! Delivers messages from NATS to a worker as the last release does, while its nodes may take over.
//!
//! The leader of the name's shard submits them in the order in which they arrive. Rejected ones are logged and counted, but those
//! that a change of leader loses cannot be.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use transport::{Address, BusMessage, Pattern, SubscribeOptions};

use super::status::SubscriptionStatus;
use crate::gateway::{Delivery, Gateway, GatewayError, SendCall, Wait};

/// The maximum number of uncommitted messages per subscription.
pub(super) const IN_FLIGHT: usize = 64;

/// The most messages in one proposal, and the size above which a message has its own. Their product fits into an entry.
const BATCH_MESSAGES: usize = 256;
const BATCHED_BYTES_MAX: usize = 4 << 10;

/// The delay before a failed subscription is retried.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A first reader that begins this soon is part of the deploy, which waits for it.
pub(super) const DEPLOY_WINDOW: Duration = Duration::from_secs(2);

/// Delivers a subject's messages to a worker until aborted. A queue group prevents duplicates if two nodes overlap.
pub(super) async fn consume(
    gateway: Arc<Gateway>,
    name: Address,
    subject: String,
    status: Arc<SubscriptionStatus>,
) {
    let pattern = match Pattern::new(&subject) {
        Ok(pattern) => pattern,
        Err(error) => return status.set_failing(&error.to_string()),
    };
    loop {
        let group = gateway.groups().subjects().stream(&name).to_string();
        let options = SubscribeOptions::default().queue_group(group);
        match gateway.bus().subscribe(pattern.clone(), options).await {
            Ok(messages) => {
                status.set_healthy();
                let mut batches = messages.ready_chunks(BATCH_MESSAGES);
                while let Some(batch) = batches.next().await {
                    let are_small = |one: &BusMessage, other: &BusMessage| {
                        one.payload.len().max(other.payload.len()) <= BATCHED_BYTES_MAX
                    };
                    for part in batch.chunk_by(are_small) {
                        submit(&gateway, &name, part, &status).await;
                    }
                }
            }
            Err(error) => status.set_failing(&error.to_string()),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

async fn submit(
    gateway: &Gateway,
    name: &Address,
    batch: &[BusMessage],
    status: &SubscriptionStatus,
) {
    let report = |error: &GatewayError, count: usize| {
        (0..count).for_each(|_| status.count_rejected());
        tracing::warn!(worker = %name, count, %error, "cannot deliver a subscription message to the worker");
    };
    let prepare = |message: &BusMessage| {
        let trace = message.headers.trace().ok().flatten();
        let value = body(gateway, &message.payload);
        let prepared = value.and_then(|value| gateway.subject_message(name, value, trace));
        prepared.inspect_err(|error| report(error, 1)).ok()
    };
    let messages: Vec<_> = batch.iter().filter_map(prepare).collect();
    let count = messages.len();
    if count == 0 {
        return;
    }
    match gateway.submit_in_order(name, messages).await {
        Ok(rejections) => rejections.iter().for_each(|error| report(error, 1)),
        Err(error) => report(&error, count),
    }
}

/// Sends one message through the gateway and waits for the commit.
pub(super) async fn deliver(
    gateway: &Gateway,
    name: &Address,
    message: &BusMessage,
    idempotency_key: Option<String>,
) -> Result<(), GatewayError> {
    let delivery = Delivery {
        trace: message.headers.trace().ok().flatten(),
        idempotency_key,
        wait: Wait::Commit,
    };
    let call = SendCall {
        expects_reply: false,
        to: name.clone(),
        body: body(gateway, &message.payload)?,
        existing: false,
        from_subscription: true,
        delivery,
    };
    gateway.send_unchecked(&call).await.map(|_| ())
}

/// Parses a payload as JSON, or else as a string.
///
/// The publisher gets no response and cannot correct the payload, so parsing is lenient: long integer ids become
/// strings, and keys may start with `$`.
pub(super) fn body(gateway: &Gateway, payload: &[u8]) -> Result<vm::Data, GatewayError> {
    let text = vm::data::decode_text(payload);
    let text = text.map_err(|error| GatewayError::BadBody(error.to_string()))?;
    match vm::data::parse_foreign_json(&text, gateway.limits(), true) {
        Ok(value) => Ok(value),
        Err(_) if serde_json::from_str::<serde::de::IgnoredAny>(&text).is_err() => {
            Ok(vm::Data::from(&*text))
        }
        Err(error) => Err(GatewayError::of_json(&error, gateway.limits())),
    }
}
