//! Runs an external service on the demo's bus, with the protocol that a service on NATS uses.

use anyhow::Context;
use serde::Deserialize;
use serde_json::Value;
use transport::headers::IDEMPOTENCY_KEY;
use transport::{Address, Bus, BusMessage, Headers, Pattern, SubscribeOptions};

use super::cluster::Cluster;

/// A call of a service's method.
#[derive(Deserialize)]
pub(super) struct Request {
    #[serde(rename = "type")]
    pub method: String,
    pub args: Value,
    #[serde(skip)]
    pub idempotency_key: String,
}

#[derive(Debug, PartialEq)]
pub(super) enum Response {
    Result(Value),
    /// An HTTP status and a message.
    Error(u16, &'static str),
    /// No reply is sent, as if the network had lost it.
    Lost,
}

/// Answers the requests to `service` in a background task.
pub(super) async fn serve(
    cluster: &Cluster,
    service: &Address,
    handler: impl Fn(&Request) -> Response + Send + Sync + 'static,
) -> anyhow::Result<()> {
    let groups = cluster.any_node()?.components.gateway.groups();
    let pattern = Pattern::new(groups.subjects().service(service).as_str())?;
    let bus = cluster.service_bus();
    let mut messages = bus.subscribe(pattern, SubscribeOptions::default()).await?;
    tokio::spawn(async move {
        while let Some(message) = messages.receive().await {
            let response = match parse(&message) {
                Ok(request) => handler(&request),
                Err(_) => Response::Error(400, "expected a method call with an idempotency key"),
            };
            if let Err(error) = respond(bus.as_ref(), &message, response).await {
                tracing::error!(%error, "a service of the demo cannot answer a request");
            }
        }
    });
    Ok(())
}

fn parse(message: &BusMessage) -> anyhow::Result<Request> {
    let key = message.headers.get(IDEMPOTENCY_KEY);
    Ok(Request {
        idempotency_key: key.context("no idempotency key")?.to_owned(),
        ..serde_json::from_slice(&message.payload)?
    })
}

async fn respond(bus: &dyn Bus, request: &BusMessage, response: Response) -> anyhow::Result<()> {
    let mut headers = Headers::new();
    let body = match response {
        Response::Result(result) => result.to_string(),
        Response::Error(status, message) => {
            headers.set("Nats-Service-Error-Code", status.to_string())?;
            headers.set("Nats-Service-Error", message)?;
            String::new()
        }
        Response::Lost => return Ok(()),
    };
    Ok(bus.respond(request, headers, body.into()).await?)
}
