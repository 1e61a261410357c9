//! Delivers messages from a NATS subject to a worker, through the shard of its name.
//!
//! Messages are submitted in the order in which they arrive. Rejected ones are logged and counted.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use transport::{Address, BusMessage, Pattern, SubscribeOptions};

use super::status::SubscriptionStatus;
use crate::gateway::{Delivery, Gateway, GatewayError, SendCall, Wait};

/// The maximum number of uncommitted messages per subscription.
pub(super) const IN_FLIGHT: usize = 64;

/// The delay before a failed subscription is retried.
pub(super) const RETRY_DELAY: Duration = Duration::from_secs(1);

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
                let sent = messages.map(|message| {
                    let (gateway, name, status) = (&gateway, &name, &status);
                    async move {
                        if let Err(error) = deliver(gateway, name, &message, None).await {
                            status.count_rejected();
                            tracing::warn!(
                                worker = %name, subject = %message.subject, %error,
                                "cannot deliver a subscription message to the worker"
                            );
                        }
                    }
                });
                sent.buffered(IN_FLIGHT).for_each(|()| async {}).await;
            }
            Err(error) => status.set_failing(&error.to_string()),
        }
        tokio::time::sleep(RETRY_DELAY).await;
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
