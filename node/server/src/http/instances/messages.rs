//! `POST …/messages`: sends a message to a worker name or an instance.

use api::Accepted;
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, HeaderName, StatusCode};
use axum::response::{IntoResponse, Response};
use cluster::command::Due;
use cluster::outcome::Progress;
use cluster::record::MessageFate;
use serde::Deserialize;

use crate::gateway::{Admitted, Delivery, GatewayError, SendCall, Wait};
use crate::http::Context;
use crate::http::preferences::WaitLimit;
use crate::http::request::{Body, Parameters, PathParameters, WaitName, delivery};

/// `?wait=&start=&delay_ms=&at_ms=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SendParameters {
    /// The event to wait for before responding (default `commit`). After 60 seconds the response is 202.
    #[serde(default)]
    #[param(inline)]
    wait: WaitName,
    /// Whether the message may start a run (default `allowed`).
    #[serde(default)]
    #[param(inline)]
    start: StartName,
    /// Delivers the message after this many milliseconds. Until then, it can be cancelled.
    delay_ms: Option<u64>,
    /// Like `delay_ms`, with a time in Unix milliseconds.
    at_ms: Option<u64>,
}

impl SendParameters {
    /// Returns when a delayed message is due.
    fn due(&self, now_ms: impl FnOnce() -> u64) -> Result<Option<Due>, GatewayError> {
        let invalid = |reason: &str| Err(GatewayError::BadRequest(reason.to_owned()));
        let (due, delay_ms) = match (self.delay_ms, self.at_ms) {
            (None, None) => return Ok(None),
            (Some(_), Some(_)) => return invalid("pass either `delay_ms` or `at_ms`"),
            (Some(delay_ms), None) => (Due::After(delay_ms), delay_ms),
            (None, Some(..AT_MS_MIN)) => {
                return invalid("`at_ms` is before 1974; expected milliseconds, not seconds");
            }
            (None, Some(at_ms)) => (Due::At(at_ms), at_ms.saturating_sub(now_ms())),
        };
        if delay_ms > DELAY_MS_MAX {
            return invalid("the delay exceeds 100 years; expected milliseconds");
        }
        if self.wait != WaitName::Commit {
            return invalid(
                "a delayed message needs `wait=commit`; wait for it with `GET /v1/messages/{id}`",
            );
        }
        Ok(Some(due))
    }
}

/// Bounds that catch a time in the wrong unit, which would deliver a message at once or never.
const AT_MS_MIN: u64 = 126_230_400_000;
const DELAY_MS_MAX: u64 = 100 * 365 * 24 * 3_600_000;

/// Whether a message may start a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
enum StartName {
    /// The message starts a run if the worker allows it.
    #[default]
    Allowed,
    /// The message is rejected unless a run exists.
    Never,
}

type AcceptedResult = Result<(StatusCode, Json<Accepted>), GatewayError>;

/// The response header with the id of the message that a reply belongs to.
const MESSAGE: HeaderName = HeaderName::from_static("troupe-message");

/// `POST /v1/workers/{name}/messages`: routes the message by the worker's `key`, or starts a new run for it.
pub(in crate::http) async fn send_to_name(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<SendParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, GatewayError> {
    send(&context, &path, None, &parameters, &headers, &body).await
}

/// `POST /v1/workers/{name}/instances/{key}/messages`
pub(in crate::http) async fn send_to_instance(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<SendParameters>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, GatewayError> {
    let key = Some(path.get("key"));
    send(&context, &path, key, &parameters, &headers, &body).await
}

async fn send(
    context: &Context,
    path: &PathParameters,
    key: Option<&str>,
    parameters: &SendParameters,
    headers: &HeaderMap,
    body: &Body,
) -> Result<Response, GatewayError> {
    let gateway = context.gateway()?;
    let typed = gateway.address(path.namespace(), path.get("name"), key)?;
    let to = gateway.resolve_key(typed).await?;
    let call = SendCall {
        body: body.message_to(&to, context).await?,
        to,
        from_subscription: false,
        expects_reply: parameters.wait == WaitName::Reply || expects_reply(headers)?,
        existing: parameters.start == StartName::Never,
        delivery: delivery(headers, parameters.wait)?,
    };
    let mut admitted = match parameters.due(|| gateway.now_ms())? {
        Some(due) => Box::pin(gateway.send_later(&call, due)).await?,
        None => gateway.send(&call).await?,
    };
    let (mut delivery, limit) = (call.delivery, WaitLimit::of(headers));
    if delivery.wait == Wait::Reply {
        let replied = limit.apply(gateway.wait_for_reply(&mut admitted)).await;
        if let Some(replied) = replied.unwrap_or_else(abandon) {
            let id = admitted.receipt.message.to_string();
            let value = replied.value(&admitted)?;
            return Ok(([(MESSAGE, id)], Json(value)).into_response());
        }
        // The wait timed out or failed; report the message as accepted.
        delivery.wait = Wait::Commit;
    }
    let response = respond(context, &delivery, limit, admitted).await?;
    Ok(response.into_response())
}

/// Gives up a wait. The request is committed, so the error must not look like a rejection.
#[expect(clippy::needless_pass_by_value, reason = "passed to `unwrap_or_else`")]
fn abandon<T>(error: GatewayError) -> Option<T> {
    tracing::debug!(%error, "cannot wait for the outcome of a committed request");
    None
}

/// Returns whether the client has announced that it will fetch the reply in a later request.
pub(super) fn expects_reply(headers: &HeaderMap) -> Result<bool, GatewayError> {
    match headers.get(api::EXPECT_REPLY).map(|value| value.as_bytes()) {
        None | Some(b"false") => Ok(false),
        Some(b"true") => Ok(true),
        Some(_) => Err(GatewayError::BadRequest(format!(
            "invalid {} header; expected `true` or `false`",
            api::EXPECT_REPLY
        ))),
    }
}

/// Waits for the event that the client requested, and builds the response.
pub(in crate::http) async fn respond(
    context: &Context,
    delivery: &Delivery,
    limit: WaitLimit,
    mut admitted: Admitted,
) -> AcceptedResult {
    let gateway = context.gateway()?;
    let waited = limit
        .apply(gateway.wait(delivery.wait, &mut admitted))
        .await;
    let mut outcome = waited.unwrap_or_else(abandon);
    let receipt = &admitted.receipt;
    let mut trace = admitted.stamp.trace.trace_id;
    if admitted.is_duplicate()
        && let Some(known) = context
            .inspection()?
            .message(receipt.message)
            .await
            .unwrap_or_default()
    {
        trace = known.record.stamp.trace.trace_id;
        let found = gateway.outcome_of(&known.record.fate, known.shard).await;
        outcome = outcome.or(found.unwrap_or_else(abandon));
    }
    let (mut run, mut due) = (None, None);
    match &receipt.progress {
        Progress::Applied { run: found, .. } | Progress::Attached { run: found } => {
            run = Some(found.to_string());
        }
        Progress::Delayed { due_ms } => due = Some(*due_ms),
        Progress::DeadLetter { number, code } if outcome.is_none() => {
            let (number, code) = (*number, code.clone());
            let fate = MessageFate::DeadLetter { number, code };
            let found = gateway
                .outcome_of(&fate, gateway.shard_of(&admitted.to)?)
                .await;
            outcome = found.unwrap_or_else(abandon);
        }
        Progress::Queued | Progress::Forwarded | Progress::DeadLetter { .. } => {}
    }
    let accepted = Accepted {
        message: receipt.message.to_string(),
        trace: transport::hex(&trace),
        instance: receipt.instance.as_ref().map(ToString::to_string),
        run,
        first: admitted.first.map(|first| first.to_string()),
        duplicate: admitted.is_duplicate(),
        created: None,
        outcome,
        due_ms: due,
        left: None,
    };
    let status = match accepted.outcome {
        Some(_) if delivery.wait != Wait::Commit => StatusCode::OK,
        _ => StatusCode::ACCEPTED,
    };
    Ok((status, Json(accepted)))
}
