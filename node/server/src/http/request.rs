//! Extractors for path parameters, query strings, bodies, trace context and idempotency keys.
//!
//! Invalid input becomes a `GatewayError` with a code, and body sizes are bounded.

mod form;
mod multipart;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use axum::body::BodyDataStream;
use axum::extract::{FromRequest, FromRequestParts, Query, RawPathParams, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName};
use bytes::{Bytes, BytesMut};
use cluster::codes;
use cluster::outcome::Rejection;
use cluster_raft::ports::http::charset;
use futures::StreamExt;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use tokio::sync::OwnedSemaphorePermit;
use transport::TraceContext;

use super::Context;
use crate::gateway::{Delivery, GatewayError, Wait};

/// The maximum number of items in a page.
pub(super) const PAGE_MAX: usize = 1000;
/// The maximum body size, enough for a start with the largest configuration and message.
const BODY_BYTES_MAX: usize = 18 * 1024 * 1024;
/// The maximum size of a body with scripts, enough for the largest script and its packages as JSON strings.
const SCRIPTS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The size above which reading a body needs one of the [`LARGE_BODIES`] permits.
const LARGE_BYTES: usize = 256 * 1024;
/// The number of large bodies processed concurrently. Others wait.
pub(super) const LARGE_BODIES: usize = 16;
/// The timeout for each chunk of a body, because a stalled client holds a permit that others need.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a large body waits for a permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How much of an oversized body is drained before responding. A client that is still writing would miss the response.
const READ_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Returns the size of a page if the request has no `limit`.
pub(super) fn page_default() -> usize {
    100
}

#[derive(Clone)]
pub(super) struct PathParameters(BTreeMap<String, String>);

impl PathParameters {
    pub(super) fn get(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Returns the namespace; `default` if the path has none.
    pub(super) fn namespace(&self) -> &str {
        self.0.get("namespace").map_or("default", String::as_str)
    }
}

impl FromRequestParts<Context> for PathParameters {
    type Rejection = GatewayError;

    async fn from_request_parts(
        parts: &mut Parts,
        state: &Context,
    ) -> Result<PathParameters, GatewayError> {
        let parameters = RawPathParams::from_request_parts(parts, state).await;
        let parameters = parameters.map_err(|error| GatewayError::BadRequest(error.to_string()))?;
        Ok(PathParameters(
            parameters
                .iter()
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
        ))
    }
}

/// Like [`Query`], but rejects with a coded error.
pub(super) struct Parameters<T>(pub T);

impl<T: DeserializeOwned + Send> FromRequestParts<Context> for Parameters<T> {
    type Rejection = GatewayError;

    async fn from_request_parts(
        parts: &mut Parts,
        state: &Context,
    ) -> Result<Parameters<T>, GatewayError> {
        match Query::<T>::from_request_parts(parts, state).await {
            Ok(Query(parameters)) => Ok(Parameters(parameters)),
            Err(error) => Err(GatewayError::BadRequest(error.body_text())),
        }
    }
}

/// A complete request body within the size limit.
pub(super) struct Body {
    bytes: Bytes,
    /// Whether the body is a URL-encoded form.
    is_form: bool,
    /// The `Content-Type` header, if the body is a multipart form.
    multipart: Option<String>,
    /// The `charset` parameter of the `Content-Type` header.
    charset: Option<String>,
    /// The permit for a large body, held until the handler drops the body.
    _permit: Option<OwnedSemaphorePermit>,
}

impl FromRequest<Context> for Body {
    type Rejection = GatewayError;

    async fn from_request(request: Request, context: &Context) -> Result<Body, GatewayError> {
        Body::read(request, context, BODY_BYTES_MAX).await
    }
}

/// A request body that contains scripts, and therefore has a higher size limit.
pub(super) struct ScriptsBody(pub(super) Body);

impl FromRequest<Context> for ScriptsBody {
    type Rejection = GatewayError;

    async fn from_request(request: Request, context: &Context) -> Result<Self, GatewayError> {
        Body::read(request, context, SCRIPTS_BYTES_MAX)
            .await
            .map(ScriptsBody)
    }
}

impl Body {
    async fn read(request: Request, context: &Context, max: usize) -> Result<Body, GatewayError> {
        let is_declared_form = declares(request.headers(), "application/x-www-form-urlencoded");
        let content_type = request.headers().get("content-type");
        let content_type = content_type.and_then(|value| value.to_str().ok());
        let charset = content_type.and_then(charset::of).map(str::to_owned);
        let multipart = content_type.filter(|_| declares(request.headers(), "multipart/form-data"));
        let multipart = multipart.map(str::to_owned);
        let mut body = request.into_body().into_data_stream();
        let (mut kept, mut read, mut permit) = (BytesMut::new(), 0, None);
        while let Some(part) = next_part(&mut body).await? {
            if read > LARGE_BYTES && permit.is_none() {
                permit = Some(acquire_permit(context).await?);
            }
            read += part.len();
            if read > READ_BYTES_MAX {
                break;
            }
            if read <= max {
                kept.extend_from_slice(&part);
            }
        }
        if read > max {
            return Err(GatewayError::TooLarge { max });
        }
        Ok(Body {
            is_form: is_declared_form && is_form(&kept),
            multipart: multipart.filter(|_| !looks_like_json(&kept)),
            charset,
            bytes: kept.freeze(),
            _permit: permit,
        })
    }
}

/// Returns whether the body has this media type. That alone is not proof: `curl -d` declares a form for JSON.
fn declares(headers: &HeaderMap, wanted: &str) -> bool {
    let content_type = headers.get("content-type");
    let content_type = content_type
        .and_then(|content_type| content_type.to_str().ok())
        .unwrap_or("");
    let media_type = content_type.split(';').next().unwrap_or("").trim();
    media_type.eq_ignore_ascii_case(wanted)
}

/// Returns whether a body looks like form fields rather than JSON, even malformed JSON.
fn is_form(bytes: &[u8]) -> bool {
    !looks_like_json(bytes) && bytes.contains(&b'=')
}

fn looks_like_json(bytes: &[u8]) -> bool {
    let begins = bytes.trim_ascii_start().first();
    begins.is_none_or(|first| matches!(first, b'{' | b'[' | b'"'))
}

async fn next_part(body: &mut BodyDataStream) -> Result<Option<Bytes>, GatewayError> {
    let broken = |why: String| GatewayError::BadBody(format!("incomplete request body: {why}"));
    match tokio::time::timeout(CHUNK_TIMEOUT, body.next()).await {
        Ok(part) => part.transpose().map_err(|error| broken(error.to_string())),
        Err(_) => Err(broken(format!(
            "no data received for {} s",
            CHUNK_TIMEOUT.as_secs()
        ))),
    }
}

async fn acquire_permit(context: &Context) -> Result<OwnedSemaphorePermit, GatewayError> {
    let permits = Arc::clone(&context.large_bodies);
    match tokio::time::timeout(PERMIT_TIMEOUT, permits.acquire_owned()).await {
        Ok(permit) => Ok(permit.expect("the large-body semaphore is never closed")),
        Err(_) => Err(GatewayError::Refused(Rejection {
            code: codes::BUSY.to_owned(),
            message: format!("the limit of {LARGE_BODIES} concurrent large requests is reached"),
            retry_after_ms: Some(1_000),
        })),
    }
}

impl Body {
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns whether the body is a URL-encoded or multipart form.
    pub(super) fn is_form(&self) -> bool {
        self.is_form || self.multipart.is_some()
    }

    /// Parses the body as a message.
    pub(super) fn message(&self, context: &Context) -> Result<vm::Data, GatewayError> {
        match self.is_form() {
            true => self.form(),
            false => context.gateway()?.read_message(self.text()?.as_bytes()),
        }
    }

    /// Parses a webhook body: as a form, as JSON (like the `Http` service parses responses), or as a string. Returns
    /// `None` if it is not text.
    pub(super) fn parse_foreign(
        &self,
        context: &Context,
    ) -> Result<Option<vm::Data>, GatewayError> {
        if self.is_form() {
            return self.form().map(Some);
        }
        let text = self.text().ok();
        text.map(|text| json_or_string(&text, context)).transpose()
    }

    /// Like [`Body::parse_foreign`], but falls back to Latin-1, which maps each byte to one character and so loses
    /// nothing.
    pub(super) fn parse_lenient(&self, context: &Context) -> Result<vm::Data, GatewayError> {
        match self.parse_foreign(context)? {
            Some(value) => Ok(value),
            None => {
                let text: String = self.bytes.iter().map(|byte| char::from(*byte)).collect();
                json_or_string(&text, context)
            }
        }
    }

    /// Decodes the body with its declared charset.
    fn text(&self) -> Result<std::borrow::Cow<'_, str>, GatewayError> {
        charset::decode(&self.bytes, self.charset.as_deref()).map_err(GatewayError::BadBody)
    }

    fn form(&self) -> Result<vm::Data, GatewayError> {
        let form = match &self.multipart {
            Some(content_type) => multipart::parse(self.bytes.clone(), content_type),
            None => form::parse(&self.bytes, self.charset.as_deref()),
        };
        form.map_err(GatewayError::BadBody)
    }

    pub(super) fn json<T: DeserializeOwned>(&self) -> Result<T, GatewayError> {
        let refused = |error: &dyn std::fmt::Display| GatewayError::BadBody(error.to_string());
        let text = vm::data::decode_text(&self.bytes).map_err(|error| refused(&error))?;
        serde_json::from_str(&text).map_err(|error| refused(&error))
    }
}

fn json_or_string(text: &str, context: &Context) -> Result<vm::Data, GatewayError> {
    let limits = context.gateway()?.limits();
    match vm::data::parse_foreign_json(text, limits, false) {
        Err(error) if error.too_large => Err(GatewayError::of_json(&error, limits)),
        Err(_) => Ok(vm::Data::text(text)),
        Ok(value) => Ok(value),
    }
}

/// Parses a JSON string as a message.
pub(super) fn message(text: &str, context: &Context) -> Result<vm::Data, GatewayError> {
    context.gateway()?.read_message(text.as_bytes())
}

/// Parses the value of `?run=`.
pub(super) fn run_id(text: &str) -> Result<transport::RunId, GatewayError> {
    text.parse()
        .map_err(|error| GatewayError::BadRequest(format!("invalid `run`: {error}")))
}

/// `?wait=`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct WaitParameter {
    /// The event to wait for before responding (default `commit`). After 60 seconds the response is 202.
    #[serde(default)]
    #[param(inline)]
    pub wait: WaitName,
}

/// The values of `?wait=`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub enum WaitName {
    /// The request is committed.
    #[default]
    Commit,
    /// The turn that processes the request has finished.
    Turn,
    /// The run has ended.
    Outcome,
    /// The worker has replied.
    Reply,
}

impl From<WaitName> for Wait {
    fn from(name: WaitName) -> Wait {
        match name {
            WaitName::Commit => Wait::Commit,
            WaitName::Turn => Wait::Turn,
            WaitName::Outcome => Wait::Outcome,
            WaitName::Reply => Wait::Reply,
        }
    }
}

static TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");
static TRACESTATE: HeaderName = HeaderName::from_static("tracestate");
static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

/// Reads the trace context of a request. W3C Trace Context requires a new trace if `traceparent` is invalid.
pub(super) fn trace(headers: &HeaderMap) -> Option<TraceContext> {
    let text = |name: &HeaderName| headers.get(name).and_then(|value| value.to_str().ok());
    TraceContext::parse(text(&TRACEPARENT)?, text(&TRACESTATE)).ok()
}

/// Reads the trace context and idempotency key of a write request.
pub(super) fn delivery(headers: &HeaderMap, wait: WaitName) -> Result<Delivery, GatewayError> {
    let idempotency_key = match headers.get(&IDEMPOTENCY_KEY) {
        None => None,
        Some(value) => Some(checked_key(value.to_str().ok())?),
    };
    Ok(Delivery {
        trace: trace(headers),
        idempotency_key,
        wait: wait.into(),
    })
}

fn checked_key(key: Option<&str>) -> Result<String, GatewayError> {
    let max = cluster::limits::IDEMPOTENCY_KEY_BYTES_MAX;
    match key {
        Some(key) if !key.is_empty() && key.len() <= max => Ok(key.to_owned()),
        _ => Err(GatewayError::BadRequest(format!(
            "invalid Idempotency-Key; expected 1 to {max} ASCII characters"
        ))),
    }
}
