//! Delivers messages from a NATS subject or stream to a worker through the gateway.
//!
//! Messages are submitted in the order in which they arrive. Rejected ones are logged and counted.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use transport::{Address, BusMessage, Pattern, SubscribeOptions};

use super::standing::Standing;
use crate::door::{Delivery, Door, DoorError, SendCall, Wait};

/// The maximum number of uncommitted messages per subscription.
pub(super) const IN_FLIGHT: usize = 64;

/// The delay before a failed subscription is retried.
pub(super) const PAUSE: Duration = Duration::from_secs(1);

/// Consumes a subject for a worker until the task is aborted. Nodes that do so at the same time share a queue group.
pub(super) async fn hear(door: Arc<Door>, name: Address, subject: String, standing: Arc<Standing>) {
    let pattern = match Pattern::new(&subject) {
        Ok(pattern) => pattern,
        Err(error) => return standing.hears_nothing(&error.to_string()),
    };
    loop {
        let group = door.groups().subjects().stream(&name).to_string();
        let options = SubscribeOptions::default().queue_group(group);
        match door.bus().subscribe(pattern.clone(), options).await {
            Ok(messages) => {
                standing.hears();
                let sent = messages.map(|message| {
                    let (door, name) = (&door, &name);
                    async move {
                        if let Err(error) = deliver(door, name, &message, None).await {
                            door.count_heard_refused();
                            tracing::warn!(
                                worker = %name, subject = %message.subject, %error,
                                "cannot deliver a subscription message to the worker"
                            );
                        }
                    }
                });
                sent.buffered(IN_FLIGHT).for_each(|()| async {}).await;
            }
            Err(error) => standing.hears_nothing(&error.to_string()),
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Sends one message through the gateway and waits for the commit.
pub(super) async fn deliver(
    door: &Door,
    name: &Address,
    message: &BusMessage,
    idempotency_key: Option<String>,
) -> Result<(), DoorError> {
    let delivery = Delivery {
        trace: message.headers.trace().ok().flatten(),
        idempotency_key,
        wait: Wait::Commit,
    };
    let call = SendCall {
        to: name.clone(),
        body: body(door, &message.payload)?,
        existing: false,
        heard: true,
        delivery,
    };
    door.send(&call).await.map(|_| ())
}

/// Parses a payload as JSON, or else as a string.
///
/// The publisher gets no response and cannot correct the payload, so parsing is lenient: long integer ids become
/// strings, and keys may start with `$`.
fn body(door: &Door, payload: &[u8]) -> Result<vm::Data, DoorError> {
    let text = vm::data::decode_text(payload);
    let text = text.map_err(|error| DoorError::BadBody(error.to_string()))?;
    match vm::data::parse_foreign_json(&text, door.limits(), true) {
        Ok(value) => Ok(value),
        Err(_) if serde_json::from_str::<serde::de::IgnoredAny>(&text).is_err() => {
            Ok(vm::Data::from(&*text))
        }
        Err(error) => Err(DoorError::of_json(&error, door.limits())),
    }
}
