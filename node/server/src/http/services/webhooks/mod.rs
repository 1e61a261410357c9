//! `POST /v1/webhooks/NAME`: delivers a provider's event to the worker that the rule names.
//!
//! A delivery is authenticated before its body is parsed or anything is proposed. Success is reported only after the
//! message is committed.

pub(in crate::http) mod callbacks;
mod endpoint;
pub(in crate::http) mod message;
mod signature;

use api::{Problem, WebhookReceipt};
use axum::Json;
use axum::extract::{FromRequest, Request, State};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use ring::hmac;

use crate::access::webhooks::Webhook;
use crate::access::{AccessRequest, Permission};
use crate::gateway::{GatewayError, WebhookCall};
use crate::http::request::{Body, PathParameters, trace};
use crate::http::{Context, authorization, problems};
use endpoint::Endpoint;
use signature::Signatures;

pub(in crate::http) async fn post(
    State(context): State<Context>,
    path: PathParameters,
    request: Request,
) -> Result<Json<WebhookReceipt>, Response> {
    let name = path.get("webhook");
    let forwarded = context.trust.forwarded(&request);
    let redirect = forwarded.as_ref().and_then(|it| it.redirect(&request));
    let (parts, body) = request.into_parts();
    let endpoint = Endpoint::find(&context, path.namespace(), name)
        .map_err(|problem| problems::response(&problem))?;
    let rule = &endpoint.rule;
    let proof = check_headers(&context, name, &endpoint, &parts).await?;
    if let Some(forwarded) = forwarded.filter(|_| proof.is_none()) {
        let problem = forwarded.problem("it cannot check the token that this webhook requires");
        return Err(redirect.unwrap_or_else(|| refuse(&context, name, &problem)));
    }
    let headers = parts.headers.clone();
    let body = Body::from_request(Request::from_parts(parts, body), &context).await;
    let mut body = body.map_err(|error| refuse_delivery(&context, name, error))?;
    if rule.raw {
        body.allow_invalid_json();
    }
    if let Some((signatures, keys)) = proof {
        let now_s = context.now_ms() / 1_000;
        let verify = |bytes: &[u8]| signatures.verify(&keys, bytes, now_s, rule.tolerance);
        // Providers differ in whether they sign a body before or after they compress it.
        let verified = match body.compressed().map(verify) {
            Some(Ok(())) => Ok(()),
            _ => verify(body.bytes()),
        };
        verified.map_err(|error| refuse(&context, name, &error.problem()))?;
    }
    let namespace = rule.worker.namespace().as_str();
    let counted = context.access.as_ref().and_then(|access| {
        let max = access.rules().policy(namespace)?.requests?;
        Some(access.in_flight.try_acquire(namespace, max))
    });
    if let Some(None) = counted {
        return Err(authorization::busy(namespace));
    }
    let receipt = deliver(&context, (name, rule), &headers, &body).await;
    let receipt = receipt.map_err(|error| refuse_delivery(&context, name, error))?;
    tracing::info!(target: "audit", webhook = name, id = receipt.message, duplicate = receipt.duplicate, ignored = receipt.ignored, "audit: webhook accepted");
    Ok(Json(receipt))
}

async fn deliver(
    context: &Context,
    (name, rule): (&str, &Webhook),
    headers: &HeaderMap,
    body: &Body,
) -> Result<WebhookReceipt, GatewayError> {
    let gateway = context.gateway()?;
    let parsed = message::parse(context, rule.scheme, headers, body)?;
    let Some(message) = message::webhook_message((name, rule), headers, body.bytes(), parsed)?
    else {
        return Ok(WebhookReceipt {
            message: String::new(),
            duplicate: false,
            ignored: true,
        });
    };
    let namespace = rule.worker.namespace().as_str();
    let to = gateway.address(namespace, rule.worker.name(), message.key.as_deref())?;
    let call = WebhookCall {
        to: gateway.resolve_key(to).await?,
        body: message.body,
        id: message.id.map(|id| format!("{name} {id}")),
        trace: trace(headers),
    };
    let admitted = gateway.deliver_webhook(call).await?;
    Ok(WebhookReceipt {
        message: admitted.receipt.message.to_string(),
        duplicate: admitted.is_duplicate(),
        ignored: false,
    })
}

/// Checks everything that does not need the body. Returns the signatures that remain to be verified, and their keys.
async fn check_headers(
    context: &Context,
    name: &str,
    endpoint: &Endpoint,
    parts: &Parts,
) -> Result<Option<(Signatures, Vec<hmac::Key>)>, Response> {
    let rule = &endpoint.rule;
    let signatures = Signatures::read(rule.scheme, &parts.headers);
    if let Some(signatures) = signatures.map_err(|error| refuse(context, name, &error.problem()))? {
        let keys = endpoint
            .keys(context)
            .map_err(|problem| refuse(context, name, &problem))?;
        return Ok(Some((signatures, keys)));
    }
    // On an unsecured node, every trusted client may send.
    if let Some(access) = &context.access {
        let wanted = AccessRequest {
            need: Permission::Send,
            namespace: rule.worker.namespace().as_str(),
            name: Some(rule.worker.name()),
        };
        authorization::require(access, parts, &wanted).await?;
    }
    Ok(None)
}

fn refuse(context: &Context, name: &str, problem: &Problem) -> Response {
    log_refusal(context, name, problem);
    problems::response(problem)
}

fn refuse_delivery(context: &Context, name: &str, error: GatewayError) -> Response {
    log_refusal(context, name, &error.problem());
    error.into_response()
}

/// Logs the cause, because providers rarely show their users the response.
fn log_refusal(context: &Context, name: &str, problem: &Problem) {
    let reason = format!("[webhook.{name}] {}: {:?}", problem.code, problem.detail);
    context.refused_webhooks.record("webhook", &reason);
}
