//! Extractors for path parameters, query strings, bodies, trace context and idempotency keys.
//!
//! Invalid input becomes a `GatewayError` with a code, and body sizes are bounded.

mod form;
mod multipart;

use std::collections::BTreeMap;
use std::time::Duration;

use axum::body::{BodyDataStream, HttpBody};
use axum::extract::{FromRequest, FromRequestParts, Query, RawPathParams, Request};
use axum::http::header::{CONTENT_ENCODING, CONTENT_TYPE};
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
use crate::content_coding::{self, CodingError};
use crate::gateway::{Delivery, GatewayError, Wait};

/// The maximum number of items in a page.
pub(super) const PAGE_MAX: usize = 1000;
/// The maximum body size, enough for a start with the largest configuration and message.
const BODY_BYTES_MAX: usize = 18 * 1024 * 1024;
/// The maximum size of a body with scripts, enough for the largest script and its packages as JSON strings.
const SCRIPTS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The size above which reading a body needs a reservation of memory.
const LARGE_BYTES: usize = 256 * 1024;
/// The timeout for each chunk of a body, because a stalled client holds memory that others need.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a large body waits for memory.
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
    /// The content, after decompression.
    bytes: Bytes,
    /// The body as it arrived, if it was compressed.
    compressed: Option<Bytes>,
    /// Whether the body must be JSON, because its `Content-Type` declares that.
    must_be_json: bool,
    /// Whether the body is a URL-encoded form.
    is_form: bool,
    /// The `Content-Type` header, if the body is a multipart form.
    multipart: Option<String>,
    /// The `charset` parameter of the `Content-Type` header.
    charset: Option<String>,
    /// The memory of a large body, held until the handler drops the body.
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
        let content_type = request.headers().get(CONTENT_TYPE);
        let content_type = content_type.and_then(|value| value.to_str().ok());
        let media_type = content_type.map_or("", media_type);
        // That alone is not proof: `curl -d` declares a form for JSON.
        let is_declared_form = media_type.eq_ignore_ascii_case("application/x-www-form-urlencoded");
        let charset = content_type.and_then(charset::of).map(str::to_owned);
        let multipart =
            content_type.filter(|_| media_type.eq_ignore_ascii_case("multipart/form-data"));
        let multipart = multipart.map(str::to_owned);
        let must_be_json = is_json(media_type);
        let codings = codings(request.headers());
        // The size of a compressed body is known only afterwards.
        let declared = request
            .body()
            .size_hint()
            .exact()
            .filter(|_| codings.is_none());
        let needed = declared.map_or(max, |bytes| bytes.min(max as u64) as usize);
        let mut body = request.into_body().into_data_stream();
        let (mut kept, mut read, mut permit) = (BytesMut::new(), 0, None);
        while let Some(part) = next_part(&mut body).await? {
            if read > LARGE_BYTES && permit.is_none() {
                permit = Some(reserve(context, needed).await?);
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
        let (mut bytes, mut compressed) = (kept.freeze(), None);
        if let Some(codings) = codings.filter(|_| !is_plain_text(&bytes)) {
            // Any compressed body may turn out to be large.
            let held = match permit.take() {
                Some(held) => held,
                None => reserve(context, max).await?,
            };
            let (plain, held) = decompress(codings, bytes.clone(), max, held).await?;
            permit = (read.max(plain.len()) > LARGE_BYTES).then_some(held);
            compressed = Some(std::mem::replace(&mut bytes, plain));
        }
        let used = bytes.len() + compressed.as_ref().map_or(0, Bytes::len);
        let permit = permit.map(|mut held| held.split(used).unwrap_or(held));
        Ok(Body {
            is_form: is_declared_form && is_form(&bytes),
            multipart: multipart.filter(|_| !looks_like_json(&bytes)),
            must_be_json: must_be_json && !bytes.is_empty(),
            charset,
            bytes,
            compressed,
            _permit: permit,
        })
    }
}

/// Returns the values of `Content-Encoding`, unless the body is not encoded.
fn codings(headers: &HeaderMap) -> Option<String> {
    let values = headers.get_all(CONTENT_ENCODING).iter();
    let values: Vec<_> = values
        .map(|value| String::from_utf8_lossy(value.as_bytes()))
        .filter(|value| !value.is_empty() && !value.eq_ignore_ascii_case("identity"))
        .collect();
    (!values.is_empty()).then(|| values.join(","))
}

/// Returns whether a body is evidently not compressed. Some clients name their charset in `Content-Encoding`, and some
/// proxies leave the header on a body that they have decompressed.
fn is_plain_text(bytes: &[u8]) -> bool {
    let is_control = |byte: &u8| *byte < b' ' && !byte.is_ascii_whitespace();
    std::str::from_utf8(bytes).is_ok() && !bytes.iter().any(is_control)
}

/// Decompresses on another thread, which holds the permit even if the client disconnects.
async fn decompress(
    codings: String,
    body: Bytes,
    max: usize,
    permit: OwnedSemaphorePermit,
) -> Result<(Bytes, OwnedSemaphorePermit), GatewayError> {
    let work = move || (content_coding::decode(&codings, &body, max), permit);
    match tokio::task::spawn_blocking(work).await {
        Ok((Ok(plain), permit)) => Ok((plain, permit)),
        Ok((Err(CodingError::TooLarge), _)) => Err(GatewayError::TooLarge { max }),
        Ok((Err(error), _)) => Err(GatewayError::BadBody(error.to_string())),
        Err(error) => Err(GatewayError::Unavailable {
            detail: format!("decompression was interrupted: {error}"),
            unknown: false,
        }),
    }
}

fn media_type(content_type: &str) -> &str {
    content_type.split(';').next().unwrap_or("").trim()
}

/// Returns whether the media type is JSON, or based on it like `application/cloudevents+json`.
fn is_json(media_type: &str) -> bool {
    let last = media_type.rsplit(['/', '+']).next();
    last.is_some_and(|last| last.eq_ignore_ascii_case("json"))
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

async fn reserve(context: &Context, bytes: usize) -> Result<OwnedSemaphorePermit, GatewayError> {
    let reservation = context.bodies.requests.reserve(bytes);
    tokio::time::timeout(PERMIT_TIMEOUT, reservation).await.map_err(|_| {
        GatewayError::Refused(Rejection {
            code: codes::BUSY.to_owned(),
            message: "other large requests are using this node's memory for them, which is half of `worker_memory_mib`".to_owned(),
            retry_after_ms: Some(1_000),
        })
    })
}

impl Body {
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Returns the body as it arrived, if it was compressed.
    pub(super) fn compressed(&self) -> Option<&[u8]> {
        self.compressed.as_deref()
    }

    /// Lets [`Body::parse_foreign`] accept invalid JSON, for a receiver that parses the bytes itself.
    pub(super) fn allow_invalid_json(&mut self) {
        self.must_be_json = false;
    }

    /// Returns whether the body is a URL-encoded or multipart form.
    pub(super) fn is_form(&self) -> bool {
        self.is_form || self.multipart.is_some()
    }

    /// Parses the body as a message.
    pub(super) fn message(&self, context: &Context) -> Result<vm::Data, GatewayError> {
        if self.is_form() {
            self.form()
        } else {
            context.gateway()?.read_message(self.text()?.as_bytes())
        }
    }

    /// Parses the body as a message for a worker.
    pub(super) async fn message_to(
        &self,
        to: &transport::Address,
        context: &Context,
    ) -> Result<vm::Data, GatewayError> {
        if self.is_form() {
            return self.form();
        }
        context
            .gateway()?
            .read_message_to(to, self.text()?.as_bytes())
            .await
    }

    /// Parses a webhook body: as a form, as JSON (like the `Http` service parses responses), or as a string. Returns
    /// `None` if it is not text. Invalid JSON is an error if the body declares JSON: its sender would not repeat an
    /// accepted delivery, and its receiver would ignore a string.
    pub(super) fn parse_foreign(
        &self,
        context: &Context,
    ) -> Result<Option<vm::Data>, GatewayError> {
        if self.is_form() {
            return self.form().map(Some);
        }
        match self.text() {
            Ok(text) => self.json_or_string(&text, context).map(Some),
            Err(error) if self.must_be_json => Err(error),
            Err(_) => Ok(None),
        }
    }

    /// Like [`Body::parse_foreign`], but falls back to Latin-1, which maps each byte to one character and so loses
    /// nothing.
    pub(super) fn parse_lenient(&self, context: &Context) -> Result<vm::Data, GatewayError> {
        if self.is_form() {
            return self.form();
        }
        let latin1 = |_| self.bytes.iter().map(|byte| char::from(*byte)).collect();
        let text: std::borrow::Cow<'_, str> = self.text().unwrap_or_else(latin1);
        self.json_or_string(&text, context)
    }

    fn json_or_string(&self, text: &str, context: &Context) -> Result<vm::Data, GatewayError> {
        let limits = context.gateway()?.limits();
        match vm::data::parse_foreign_json(text, limits, false) {
            Err(error) if error.too_large || self.must_be_json => {
                Err(GatewayError::of_json(&error, limits))
            }
            Err(_) => Ok(vm::Data::text(text)),
            Ok(value) => Ok(value),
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
