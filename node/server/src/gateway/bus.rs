//! Accepts messages from NATS clients on `troupe.CLUSTER.NAMESPACE.worker.NAME[.KEY]`, and responds after the commit.
//!
//! All nodes subscribe in one queue group, so exactly one gateway handles each request.

use std::sync::Arc;

use bytes::Bytes;
use cluster_raft::rpc::subscribe_with_retry;
use futures::StreamExt;
use serde_json::json;
use tokio::task::JoinHandle;
use transport::{Address, BusError, BusMessage, Headers, Route, SubscribeOptions};

use super::{Delivery, Gateway, GatewayError, SendCall, Wait};

/// The header with which a client waits for the worker's reply instead of the commit.
const WAIT: &str = "Troupe-Wait";

/// The response header with an HTTP status: 200 for the worker's reply, 202 for an accepted message, or an error.
const STATUS: &str = "Troupe-Status";

/// The queue group shared by all gateways of a cluster.
const QUEUE_GROUP: &str = "doors";

/// Serves requests from the bus until the node stops.
pub async fn serve_bus(gateway: &Arc<Gateway>) -> Result<JoinHandle<()>, BusError> {
    let gateway = Arc::clone(gateway);
    let pattern = gateway.groups.subjects().all_workers();
    let options = SubscribeOptions::default().queue_group(QUEUE_GROUP);
    let mut requests = subscribe_with_retry(&*gateway.bus, pattern, options).await?;
    Ok(tokio::spawn(async move {
        while let Some(message) = requests.next().await {
            let gateway = Arc::clone(&gateway);
            tokio::spawn(async move { response(&gateway, &message).await });
        }
    }))
}

async fn response(gateway: &Gateway, message: &BusMessage) {
    // The bus authorizes a request's subject but not its reply subject. Responding on a cluster subject would let the
    // client use this node's permissions to reach a worker or service.
    if let Some(reply) = &message.reply
        && let Ok(route) = gateway.groups.subjects().parse(reply.as_str())
        && !matches!(route, Route::Answer { .. })
    {
        tracing::warn!(target: "audit", subject = %message.subject, %reply, "audit: refused, because the reply subject belongs to the cluster");
        return;
    }
    let (status, body) = match admit(gateway, message).await {
        Ok(response) => response,
        Err(error) => {
            let problem = error.problem();
            let status = problem.status;
            (status, serde_json::to_value(problem).unwrap_or_default())
        }
    };
    if message.reply.is_some() {
        let payload = Bytes::from(body.to_string());
        let mut headers = Headers::new();
        let result = headers.set(STATUS, status.to_string());
        result.expect("a number is a valid header value");
        // Ignore a failure: a client that gets no response can retry with the same idempotency key.
        let _ = gateway.bus.respond(message, headers, payload).await;
    }
}

async fn admit(
    gateway: &Gateway,
    message: &BusMessage,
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
    let mut admitted = gateway
        .send(&SendCall {
            to,
            body,
            existing: false,
            expects_reply: waits,
            from_subscription: false,
            delivery,
        })
        .await?;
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
        Ok(Route::Worker(address)) => Ok(gateway.stored(address)),
        _ => Err(GatewayError::BadRequest(format!(
            "{subject} is not a worker subject"
        ))),
    }
}
