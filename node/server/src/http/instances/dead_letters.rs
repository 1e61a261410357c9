//! `/v1/dead-letters`: lists, counts, retries and discards dead letters.

use api::{
    DeadLetterCounts, DeadLetterFilter, DeadLetterPage, DeadLetterRef, DeadLetterView,
    DeadLettersResult,
};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use cluster::codes;
use cluster::outcome::Rejection;
use cluster::query::LetterFilter;
use cluster::record::DeadLetter;
use serde::Deserialize;
use transport::{Namespace, ShardId};

use crate::administration::{DeadLetterAction, DeadLetterId};
use crate::gateway::queries::DeadLetters;
use crate::gateway::{GatewayError, check_error_code, outcomes};
use crate::http::Context;
use crate::http::request::{
    Body, PAGE_MAX, Parameters, PathParameters, WaitName, delivery, page_default,
};

/// `?from=&after=&limit=` and the fields of a filter.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ListParameters {
    /// The lowest dead letter number to list in each shard.
    #[serde(default)]
    from: u64,
    /// The last dead letter of the previous page, as `SHARD/NUMBER`.
    after: Option<String>,
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// Lists only messages to this worker or instance.
    to: Option<String>,
    /// Lists only dead letters with this error code.
    code: Option<String>,
    /// Lists only dead letters from this time on, in milliseconds since 1970.
    since_ms: Option<u64>,
    /// Lists only dead letters before this time, in milliseconds since 1970.
    before_ms: Option<u64>,
}

/// `GET /v1/dead-letters`
pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ListParameters>,
) -> Result<Json<DeadLetterPage>, GatewayError> {
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let after = parameters.after.as_deref().map(parse_id).transpose()?;
    let filter = DeadLetterFilter {
        to: parameters.to,
        code: parameters.code,
        since_ms: parameters.since_ms,
        before_ms: parameters.before_ms,
    };
    let namespace = Namespace::new(path.namespace())?;
    let begin = (after, parameters.from);
    let found = context
        .administration()?
        .dead_letters(&namespace, &filter, begin, limit);
    let found = found.await?;
    if found.is_empty() && after.is_none() {
        check_error_code(filter.code.as_deref())?;
    }
    let last = found.last().filter(|_| found.len() == limit);
    let next = last.map(|((shard, number), _)| format!("{}/{number}", shard.0));
    let now_ms = context.gateway()?.groups().wall_ms();
    let letters = found
        .iter()
        .map(|((shard, number), letter)| view((*shard, *number), letter, now_ms));
    Ok(Json(DeadLetterPage {
        dead_letters: letters.collect::<Result<_, _>>()?,
        next,
    }))
}

/// The fields of a filter.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct CountParameters {
    /// Counts only messages to this worker or instance.
    to: Option<String>,
    /// Counts only dead letters with this error code.
    code: Option<String>,
    /// Counts only dead letters from this time on, in milliseconds since 1970.
    since_ms: Option<u64>,
    /// Counts only dead letters before this time, in milliseconds since 1970.
    before_ms: Option<u64>,
}

/// `GET /v1/dead-letters/counts`
pub(in crate::http) async fn count(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<CountParameters>,
) -> Result<Json<DeadLetterCounts>, GatewayError> {
    let gateway = context.gateway()?;
    let namespace = Namespace::new(path.namespace())?;
    let filter = LetterFilter {
        to: parameters.to.map(|to| gateway.stored_text(&namespace, &to)),
        namespace,
        code: parameters.code,
        since_ms: parameters.since_ms,
        before_ms: parameters.before_ms,
    };
    gateway.count_dead_letters(filter).await.map(Json)
}

/// `GET /v1/dead-letters/{shard}/{number}`
pub(in crate::http) async fn show(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<DeadLetterView>, GatewayError> {
    let (id, letter) = letter(&context, &path).await?;
    let now_ms = context.gateway()?.groups().wall_ms();
    view(id, &letter, now_ms).map(Json)
}

/// `POST /v1/dead-letters/retry`: resends all dead letters that match the filter in the body.
pub(in crate::http) async fn retry_all(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<DeadLettersResult>, GatewayError> {
    settle(&context, &path, &body, DeadLetterAction::Retry).await
}

/// `POST /v1/dead-letters/discard`: deletes all dead letters that match the filter in the body.
pub(in crate::http) async fn discard_all(
    State(context): State<Context>,
    path: PathParameters,
    body: Body,
) -> Result<Json<DeadLettersResult>, GatewayError> {
    settle(&context, &path, &body, DeadLetterAction::Discard).await
}

async fn settle(
    context: &Context,
    path: &PathParameters,
    body: &Body,
    action: DeadLetterAction,
) -> Result<Json<DeadLettersResult>, GatewayError> {
    let filter: DeadLetterFilter = body.json()?;
    let namespace = Namespace::new(path.namespace())?;
    let settled = context
        .administration()?
        .settle_dead_letters(&namespace, &filter, action);
    let letters = settled.await?;
    if letters == 0 {
        check_error_code(filter.code.as_deref())?;
    }
    Ok(Json(DeadLettersResult { letters }))
}

fn parse_id(text: &str) -> Result<DeadLetterId, GatewayError> {
    let parts = text
        .split_once('/')
        .and_then(|(shard, number)| Some((ShardId(shard.parse().ok()?), number.parse().ok()?)));
    parts.ok_or_else(|| {
        GatewayError::BadRequest(format!(
            "invalid dead letter id `{text}`; expected SHARD/NUMBER"
        ))
    })
}

fn view(
    (shard, number): DeadLetterId,
    letter: &DeadLetter,
    now_ms: u64,
) -> Result<DeadLetterView, GatewayError> {
    let message = &letter.message;
    Ok(DeadLetterView {
        shard: shard.0,
        number,
        id: message.stamp.id.to_string(),
        from: message.from.as_ref().map(ToString::to_string),
        to: message.to.to_string(),
        message: outcomes::value(&message.body)?,
        cause: outcomes::failure(&letter.cause),
        at_ms: letter.time_ms,
        may_repeat: cluster::query::may_repeat(letter, now_ms),
    })
}

/// `POST /v1/dead-letters/{shard}/{number}/retry`
pub(in crate::http) async fn retry(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
) -> Result<(StatusCode, Json<DeadLetterRef>), GatewayError> {
    let ((shard, number), _) = letter(&context, &path).await?;
    context
        .gateway()?
        .retry_dead_letter(shard, number, &delivery(&headers, WaitName::Commit)?)
        .await?;
    Ok((
        StatusCode::ACCEPTED,
        Json(DeadLetterRef {
            shard: shard.0,
            number,
        }),
    ))
}

/// `DELETE /v1/dead-letters/{shard}/{number}`
pub(in crate::http) async fn discard(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
) -> Result<(StatusCode, Json<DeadLetterRef>), GatewayError> {
    let ((shard, number), _) = letter(&context, &path).await?;
    context
        .gateway()?
        .discard_dead_letter(shard, number, &delivery(&headers, WaitName::Commit)?)
        .await?;
    Ok((
        StatusCode::OK,
        Json(DeadLetterRef {
            shard: shard.0,
            number,
        }),
    ))
}

/// Returns the dead letter that the path names, after checking that it belongs to the path's namespace.
async fn letter(
    context: &Context,
    path: &PathParameters,
) -> Result<(DeadLetterId, DeadLetter), GatewayError> {
    let (shard, number) = parse_id(&format!("{}/{}", path.get("shard"), path.get("number")))?;
    let (from, limit) = (number, 1);
    let wanted = DeadLetters { from, limit };
    let gateway = context.gateway()?;
    let found = if gateway.shards().contains(&shard) {
        gateway.read(shard, wanted).await?
    } else {
        Vec::new()
    };
    let is_here = |(at, letter): &(u64, DeadLetter)| {
        *at == number && letter.message.to.namespace().as_str() == path.namespace()
    };
    match found.into_iter().find(is_here) {
        Some((_, letter)) => Ok(((shard, number), letter)),
        None => Err(GatewayError::Refused(Rejection::new(
            codes::UNKNOWN_DEAD_LETTER,
            format!("shard {shard} has no dead letter {number}"),
        ))),
    }
}
