//! `POST /v1/webhooks/NAME`: delivers a provider's event to the worker that a rule in `access.toml` names.
//!
//! A delivery is authenticated before its body is parsed or anything is proposed. Success is reported only after the
//! message is committed.

pub(in crate::http) mod callbacks;
mod message;
mod signature;

use api::{Problem, WebhookReceipt};
use axum::Json;
use axum::extract::{FromRequest, Request, State};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use ring::hmac;

use crate::access::webhooks::Webhook;
use crate::access::{Access, AccessRequest, Permission};
use crate::gateway::{GatewayError, WebhookCall, unix_nanos};
use crate::http::request::{Body, PathParameters, trace};
use crate::http::{Context, authorization, problems};
use signature::Signatures;

pub(in crate::http) async fn post(
    State(context): State<Context>,
    path: PathParameters,
    request: Request,
) -> Result<Json<WebhookReceipt>, Response> {
    let (name, (parts, body)) = (path.get("webhook"), request.into_parts());
    let rules = context.access.as_ref().map(|access| access.rules());
    let rule = rules.as_ref().and_then(|rules| rules.webhooks.get(name));
    let (Some(access), Some(rules), Some(rule)) = (&context.access, &rules, rule) else {
        let response = problems::response(&unknown(&context, name));
        return Err(authorization::discard_body(body, response).await);
    };
    let proof = match check_headers(access, (name, rule), &parts).await {
        Ok(proof) => proof,
        Err(response) => return Err(authorization::discard_body(body, response).await),
    };
    let headers = parts.headers.clone();
    let body = Body::from_request(Request::from_parts(parts, body), &context).await;
    let mut body = body.map_err(|error| refuse_delivery(access, name, error))?;
    if rule.raw {
        body.allow_invalid_json();
    }
    if let Some((signatures, keys)) = proof {
        let now_s = unix_nanos() / 1_000_000_000;
        let verify = |bytes: &[u8]| signatures.verify(&keys, bytes, now_s, rule.tolerance);
        // Providers differ in whether they sign a body before or after they compress it.
        let verified = match body.compressed().map(verify) {
            Some(Ok(())) => Ok(()),
            _ => verify(body.bytes()),
        };
        verified.map_err(|error| refuse(access, name, &error.problem()))?;
    }
    let namespace = rule.worker.namespace().as_str();
    let max = rules.policy(namespace).and_then(|policy| policy.requests);
    let counted = max.map(|max| access.in_flight.try_acquire(namespace, max));
    if let Some(None) = counted {
        return Err(authorization::busy(namespace));
    }
    let delivered = async {
        let (gateway, message) = (
            context.gateway()?,
            message::build(&context, (name, rule), &headers, &body)?,
        );
        let to = gateway.address(namespace, rule.worker.name(), message.key.as_deref())?;
        let call = WebhookCall {
            to: gateway.resolve_key(to).await?,
            body: message.body,
            id: message.id.map(|id| format!("{name} {id}")),
            trace: trace(&headers),
        };
        gateway.deliver_webhook(call).await
    };
    let admitted = delivered.await;
    let admitted = admitted.map_err(|error| refuse_delivery(access, name, error))?;
    let receipt = WebhookReceipt {
        message: admitted.receipt.message.to_string(),
        duplicate: admitted.is_duplicate(),
    };
    tracing::info!(target: "audit", webhook = name, id = receipt.message, duplicate = receipt.duplicate, "audit: webhook accepted");
    Ok(Json(receipt))
}

/// Checks everything that does not need the body. Returns the signatures that remain to be verified, and their keys.
async fn check_headers(
    access: &Access,
    (name, rule): (&str, &Webhook),
    parts: &Parts,
) -> Result<Option<(Signatures, Vec<hmac::Key>)>, Response> {
    let signatures = Signatures::read(rule.scheme, &parts.headers);
    match signatures.map_err(|error| refuse(access, name, &error.problem()))? {
        Some(signatures) => {
            let keys = keys(access, rule).map_err(|problem| refuse(access, name, &problem))?;
            Ok(Some((signatures, keys)))
        }
        None => {
            let wanted = AccessRequest {
                need: Permission::Send,
                namespace: rule.worker.namespace().as_str(),
                name: Some(rule.worker.name()),
            };
            authorization::require(access, parts, &wanted).await?;
            Ok(None)
        }
    }
}

/// Reads the rule's secrets, one per line. A file may be missing during a rotation, as long as one secret remains.
fn keys(access: &Access, rule: &Webhook) -> Result<Vec<hmac::Key>, Box<Problem>> {
    let files: Vec<String> = rule
        .secrets
        .iter()
        .filter_map(|file| access.secret(file))
        .collect();
    let lines = files.iter().flat_map(|text| text.lines());
    let keys: Vec<hmac::Key> = lines
        .filter_map(|line| signature::key(rule.scheme, line.trim()))
        .collect();
    if !keys.is_empty() {
        return Ok(keys);
    }
    // The file's name is omitted, because an operator may have written the secret in its place.
    let detail = if files.is_empty() {
        "the file that `secret` names is missing from this node's secrets directory, or cannot be read"
    } else {
        "the file that `secret` names is empty, or its secret is not valid for the scheme"
    };
    Err(Box::new(Problem::new(
        503,
        "E-webhook-secret",
        "webhook secret unavailable",
        detail,
    )))
}

fn refuse(access: &Access, name: &str, problem: &Problem) -> Response {
    access.log_refused_webhook(name, problem);
    problems::response(problem)
}

/// Also logs the error, because providers rarely show their users the response.
fn refuse_delivery(access: &Access, name: &str, error: GatewayError) -> Response {
    access.log_refused_webhook(name, &error.problem());
    error.into_response()
}

fn unknown(context: &Context, name: &str) -> Problem {
    let problem = GatewayError::NotFound(format!("there is no webhook named `{name}`")).problem();
    problem.with_hint(match context.access {
        Some(_) => "add a [webhook.NAME] table to access.toml",
        None => "webhooks are defined in access.toml; start the node with --secrets",
    })
}
