//! Accepts messages from NATS clients on `troupe.CLUSTER.NAMESPACE.worker.NAME[.KEY]`, and responds after the commit.
//!
//! All nodes subscribe in one queue group, so exactly one gateway handles each request.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::codes;
use cluster_raft::rpc::subscribe_with_retry;
use futures::StreamExt;
use serde_json::json;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use transport::{Address, BusError, BusMessage, Headers, Route, Subject, SubscribeOptions};

use super::{Delivery, Gateway, GatewayError, SendCall, Wait};

/// The header with which a client waits for the worker's reply instead of the commit.
const WAIT: &str = "Troupe-Wait";

/// The response header with an HTTP status: 200 for the worker's reply, 202 for an accepted message, or an error.
const STATUS: &str = "Troupe-Status";

/// The queue group shared by all gateways of a cluster.
const QUEUE_GROUP: &str = "doors";

/// The memory for messages without a reply subject that wait for the end of an overload, and the least that one takes.
const HELD_BYTES_MAX: usize = 64 << 20;
const HELD_BYTES_MIN: usize = 2 << 10;
/// How long such a message is retried.
const HOLD_TIME: Duration = Duration::from_secs(600);

/// Serves requests from the bus until the node stops.
pub async fn serve_bus(gateway: &Arc<Gateway>) -> Result<JoinHandle<()>, BusError> {
    let gateway = Arc::clone(gateway);
    let pattern = gateway.groups.subjects().all_workers();
    let options = SubscribeOptions::default().queue_group(QUEUE_GROUP);
    let mut requests = subscribe_with_retry(&*gateway.bus, pattern, options).await?;
    let held_bytes = Arc::new(Semaphore::new(HELD_BYTES_MAX));
    Ok(tokio::spawn(async move {
        while let Some(message) = requests.next().await {
            let (gateway, held_bytes) = (Arc::clone(&gateway), Arc::clone(&held_bytes));
            tokio::spawn(async move {
                match &message.reply {
                    Some(reply) => respond(&gateway, &message, reply).await,
                    None => deliver(&gateway, &message, &held_bytes).await,
                }
            });
        }
    }))
}

/// Admits a message whose publisher would not learn of a rejection, and so cannot back off and send it again.
async fn deliver(gateway: &Gateway, message: &BusMessage, held_bytes: &Semaphore) {
    let deadline = Instant::now() + HOLD_TIME;
    let bytes = u32::try_from(message.payload.len() + HELD_BYTES_MIN).unwrap_or(u32::MAX);
    let mut permit = None;
    let mut may_wait = true;
    while let Err(error) = admit(gateway, message, may_wait).await {
        let problem = error.problem();
        let is_overload = [codes::BUSY, codes::DISK_BEHIND].contains(&problem.code.as_str());
        if !is_overload || !may_wait {
            tracing::warn!(subject = %message.subject, code = problem.code, "a message without a reply subject has failed");
            return;
        }
        permit = permit.or_else(|| held_bytes.try_acquire_many(bytes).ok());
        may_wait = permit.is_some() && Instant::now() < deadline;
        if !may_wait {
            continue;
        }
        let delay_ms = error.retry_after_ms().unwrap_or(0).max(100);
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
    }
}

async fn respond(gateway: &Gateway, message: &BusMessage, reply: &Subject) {
    // The bus authorizes a request's subject but not its reply subject. Responding on a cluster subject would let the
    // client use this node's permissions to reach a worker or service.
    if let Ok(route) = gateway.groups.subjects().parse(reply.as_str())
        && !matches!(route, Route::Answer { .. })
    {
        tracing::warn!(target: "audit", subject = %message.subject, %reply, "audit: refused, because the reply subject belongs to the cluster");
        return;
    }
    let (status, body) = match admit(gateway, message, true).await {
        Ok(response) => response,
        Err(error) => {
            let problem = error.problem();
            let status = problem.status;
            (status, serde_json::to_value(problem).unwrap_or_default())
        }
    };
    let payload = Bytes::from(body.to_string());
    let mut headers = Headers::new();
    let result = headers.set(STATUS, status.to_string());
    result.expect("a number is a valid header value");
    // Ignore a failure: a client that gets no response can retry with the same idempotency key.
    let _ = gateway.bus.respond(message, headers, payload).await;
}

/// With `may_wait`, a message to a bare name is rejected while its instance is busy.
async fn admit(
    gateway: &Gateway,
    message: &BusMessage,
    may_wait: bool,
) -> Result<(u16, serde_json::Value), GatewayError> {
    let to = target(gateway, message)?;
    let body = gateway.read_message_to(&to, &message.payload).await?;
    let delivery = Delivery {
        trace: message.headers.trace().ok().flatten(),
        idempotency_key: message.headers.get("Idempotency-Key").map(str::to_owned),
        wait: match message.headers.get(WAIT) {
            Some("reply") => Wait::Reply,
            None | Some("commit") => Wait::Commit,
            Some(other) => {
                let detail =
                    format!("invalid {WAIT} header `{other}`; expected `reply` or `commit`");
                return Err(GatewayError::BadRequest(detail));
            }
        },
    };
    let waits = delivery.wait == Wait::Reply;
    let call = SendCall {
        to,
        body,
        existing: false,
        expects_reply: waits,
        from_subscription: false,
        delivery,
    };
    let mut admitted = if may_wait {
        gateway.send(&call).await?
    } else {
        gateway.send_unchecked(&call).await?
    };
    if waits && let Some(replied) = gateway.wait_for_reply(&mut admitted).await? {
        let value = replied.value(&admitted)?;
        let value = serde_json::from_str(value.as_str()).unwrap_or_default();
        return Ok((200, value));
    }
    let accepted = json!({
        "message": admitted.receipt.message.to_string(),
        "instance": admitted.receipt.instance.as_ref().map(|instance| instance.to_string()),
        "duplicate": admitted.is_duplicate(),
    });
    Ok((202, accepted))
}

fn target(gateway: &Gateway, message: &BusMessage) -> Result<Address, GatewayError> {
    let subject = message.subject.to_string();
    match gateway.groups.subjects().parse(&subject) {
        Ok(Route::Worker(address)) => gateway.client_address(address),
        _ => Err(GatewayError::BadRequest(format!(
            "{subject} is not a worker subject"
        ))),
    }
}
