//! The built-in `Http` service.
//!
//! It turns `{ method?, url, headers?, body? | base64?, timeout?, ok?, raw?, redirect?, tag? }` into a request, and the
//! response into `{ type: "response", status, url, headers, body | base64, tag? }`. Every attempt sends the step's key
//! as `Idempotency-Key` and the message's trace as `traceparent`.

mod form;
mod outcome;
mod stream;
mod webhook;

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use cluster::dispatch::{Clearance, Dispatch, ServiceError};
use transport::{HopKind, MessageId, Namespace, TraceContext};
use vm::{Data, StepKey};

use super::request::Fields;
use super::{Performed, ServiceFault};
use crate::leadership::DriverParts;
use crate::leadership::exchange::Exchange;
use crate::limits::DriverLimits;
use crate::ports::http::{HttpError, HttpRequest, HttpResponse, charset};
use outcome::AcceptedStatuses;
pub use stream::OpenStreams;

const FIELDS: [&str; 15] = [
    "method",
    "url",
    "headers",
    "body",
    "base64",
    "timeout",
    "ok",
    "webhook",
    "interim",
    "raw",
    "redirect",
    "stream",
    "idleTimeout",
    "standard",
    "placeholders",
];

/// Headers that scripts may not set, because the HTTP client or tracing sets them.
const OWN_HEADERS: [&str; 10] = [
    "connection",
    "content-length",
    "host",
    "keep-alive",
    "te",
    "traceparent",
    "tracestate",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// How the body of a response appears in the reply.
#[derive(Clone, Copy)]
enum BodyFormat {
    /// Decoded according to its content type.
    Parsed,
    /// The exact bytes: a string if they are UTF-8, and Base64 otherwise.
    Raw,
}

impl BodyFormat {
    /// Parses the `raw` field.
    fn read(fields: &Fields<'_>) -> Result<BodyFormat, ServiceFault> {
        match fields.get("raw") {
            None | Some(Data::Boolean(false)) => Ok(BodyFormat::Parsed),
            Some(Data::Boolean(true)) => Ok(BodyFormat::Raw),
            Some(_) => Err(fields.invalid("raw", "`true` or `false`")),
        }
    }
}

/// Performs the request that a message describes. For a webhook, a failure becomes an error of the call and is never
/// delivered as its reply.
pub(super) async fn perform(
    parts: &DriverParts,
    call: &Dispatch,
    body: &Data,
    exchange: &Exchange,
) -> Result<Performed, ServiceFault> {
    if stream::acknowledge(parts, body).await {
        return Ok(Performed::Done);
    }
    let done = send_request(parts, call, body, exchange).await;
    match done {
        Err(fault) if webhook::is_wanted(body) => {
            let error = ServiceError::new(fault.code, fault.message, fault.is_retryable);
            Ok(Performed::Failed(Box::new(error), None))
        }
        done => done,
    }
}

async fn send_request(
    parts: &DriverParts,
    call: &Dispatch,
    body: &Data,
    exchange: &Exchange,
) -> Result<Performed, ServiceFault> {
    let hooked = webhook::with_callback_url((parts.http.public_url(), parts.shard), call, body)?;
    let body = hooked.as_ref().unwrap_or(body);
    // The server's spans become children of this call's span.
    let of_attempt = || call.stamp.trace.child(call.stamp.id, HopKind::Effect);
    let trace = crate::leadership::program_spans::context_of(parts, &call.stamp, &call.body)
        .unwrap_or_else(of_attempt);
    let mut request = request((&trace, call.key), body, &parts.limits)?;
    request.namespace = call.service.namespace().clone();
    if body.property("timeout").is_none_or(Data::is_nullish) {
        let mut time_ms = time_of_attempt_ms(call, parts.time.now_ms());
        if hooked.is_some() {
            // The call's timeout is for the webhook callback, which can take far longer than this response may.
            time_ms = time_ms.min(parts.limits.http_deadline_ms_max);
        }
        request.deadline = request.deadline.max(Duration::from_millis(time_ms));
    }
    let fields = Fields::read("Http", body, &FIELDS)?;
    let format = BodyFormat::read(&fields)?;
    let options = stream::configure(parts, call, &fields, &mut request)?;
    if options.may_stream && stream::has_begun(parts, call) {
        return Ok(stream::fail_lost(parts, (call, exchange)).await);
    }
    let wanted = accepted_statuses(call, &fields, hooked.is_some())?;
    if let Some(error) = call.repeat_error(parts.time.now_ms()) {
        return Err(ServiceFault {
            code: cluster::codes::OUTCOME_UNKNOWN,
            message: error.message,
            is_retryable: false,
        });
    }
    let is_last = call.attempts.is_none_or(|most| call.attempt >= most);
    let url = request.url.clone();
    match parts.http.open(request, options).await {
        Ok((head, Some(body))) => Ok(Box::pin(stream::forward(
            parts,
            (call, exchange),
            &head,
            body,
            options,
        ))
        .await),
        Ok((response, None)) => {
            exchange.keep(response.body.clone());
            let now_ms = parts.time.now_ms();
            let performed = outcome::performed(call, &wanted, &response, format, now_ms);
            Ok(match (hooked, performed) {
                (Some(_), Performed::Replied(fields)) => Performed::AwaitingWebhook(Some(fields)),
                (_, performed) => performed,
            })
        }
        // The server may have received the request and may still call the webhook.
        Err(error) if hooked.is_some() && is_last && error.is_outcome_unknown() => {
            Ok(Performed::AwaitingWebhook(None))
        }
        Err(error) => {
            let mut error = service_error(call, &url, &error);
            if wanted.delivers_errors() {
                error = error.with_error_reply("Http", body.property("tag"));
            }
            Ok(Performed::Failed(Box::new(error), None))
        }
    }
}

fn accepted_statuses(
    call: &Dispatch,
    fields: &Fields<'_>,
    has_webhook: bool,
) -> Result<AcceptedStatuses, ServiceFault> {
    // Without `attempts`, the shard cannot raise errors in the caller, so every HTTP status counts as a reply.
    let wanted = match call.attempts {
        Some(_) => AcceptedStatuses::read(fields)?,
        None => AcceptedStatuses::Any,
    };
    Ok(match wanted {
        AcceptedStatuses::Any if has_webhook => AcceptedStatuses::Success(Vec::new()),
        wanted => wanted,
    })
}

/// Converts the error of a request without a response. It has `sent: false` if no attempt of the call has arrived.
fn service_error(call: &Dispatch, url: &str, error: &HttpError) -> ServiceError {
    let is_only_attempt = !call.may_repeat || matches!(call.clearance, Clearance::Sole(_));
    let is_unsent = error.is_unsent(url) && is_only_attempt;
    let details = Data::object_from([("sent", Data::Boolean(false))]).ok();
    ServiceError {
        details: details.filter(|_| is_unsent).map(cluster::Body::from_data),
        ..ServiceError::new(error.code(), error.to_string(), error.is_retryable())
    }
}

/// Returns this attempt's share of the call's remaining time, or zero if the call has no `timeout`.
fn time_of_attempt_ms(call: &Dispatch, now_ms: u64) -> u64 {
    /// Makes the call's own timeout fire before the HTTP client's, so that scripts always see the same error.
    const MARGIN_MS: u64 = 1_000;
    let Some(deadline_ms) = call.own_deadline_ms() else {
        return 0;
    };
    let later = call.attempts.unwrap_or(1).saturating_sub(call.attempt);
    let share_ms = deadline_ms.saturating_sub(now_ms) / (u64::from(later) + 1);
    share_ms.saturating_add(MARGIN_MS)
}

/// Builds the request that a message describes.
fn request(
    (trace, key): (&TraceContext, StepKey),
    body: &Data,
    limits: &DriverLimits,
) -> Result<HttpRequest, ServiceFault> {
    let fields = Fields::read("Http", body, &FIELDS)?;
    let method = fields.text("method")?.unwrap_or_else(|| "GET".to_owned());
    let method = method.to_ascii_uppercase();
    let (mut headers, secrets) = fields.headers()?;
    // HTTP header names are case-insensitive.
    headers
        .iter_mut()
        .for_each(|(name, _)| name.make_ascii_lowercase());
    let named =
        |headers: &[(String, String)], name: &str| headers.iter().any(|(known, _)| known == name);
    let names = headers.iter().map(|(name, _)| name);
    let mut names = names.chain(secrets.iter().map(|header| &header.name));
    if let Some(name) = names.find(|name| OWN_HEADERS.contains(&name.as_str())) {
        return Err(ServiceFault::request(format!(
            "the header `{name}` is set by Http; remove it"
        )));
    }
    let (payload, media_type) = payload(&fields, &mut headers)?;
    if !payload.is_empty() && matches!(method.as_str(), "GET" | "HEAD") {
        return Err(ServiceFault::request(format!(
            "a {method} request cannot have a body; specify a `method` such as \"POST\""
        )));
    }
    // `fetch` names the type of every body that has one.
    let is_standard = fields.get("standard") == Some(&Data::Boolean(true));
    if let Some(media_type) =
        media_type.filter(|_| !is_standard && !named(&headers, "content-type"))
    {
        headers.push(("content-type".to_owned(), media_type.to_owned()));
    }
    if !named(&headers, "idempotency-key") {
        let key = MessageId(key.0).to_string();
        headers.push(("idempotency-key".to_owned(), key));
    }
    headers.push(("traceparent".to_owned(), trace.traceparent()));
    if let Some(state) = &trace.state {
        headers.push(("tracestate".to_owned(), state.as_str().to_owned()));
    }
    Ok(HttpRequest {
        namespace: Namespace::default(),
        method,
        url: fields.required("url")?,
        headers,
        secrets,
        placeholders: fields.get("placeholders").map(placeholders),
        body: payload,
        deadline: deadline(&fields, limits)?,
        response_bytes_max: limits.http_response_bytes,
        redirects_max: redirects_max(&fields, limits)?,
    })
}

fn placeholders(list: &Data) -> Vec<String> {
    let texts = list.as_array().unwrap_or_default().iter();
    let texts = texts.filter_map(Data::as_text);
    texts.map(|text| text.to_string_lossy()).collect()
}

/// Returns the request body and its default content type.
fn payload(
    fields: &Fields<'_>,
    headers: &mut [(String, String)],
) -> Result<(Bytes, Option<&'static str>), ServiceFault> {
    match (fields.get("body"), fields.text("base64")?) {
        (Some(_), Some(_)) => Err(ServiceFault::request(
            "a request cannot have both `body` and `base64`",
        )),
        (None, None) => Ok((Bytes::new(), None)),
        (None, Some(text)) => match BASE64.decode(text) {
            Ok(bytes) => Ok((Bytes::from(bytes), Some("application/octet-stream"))),
            Err(error) => Err(ServiceFault::request(format!(
                "`base64` is not valid Base64: {error}"
            ))),
        },
        (Some(Data::Text(text)), None) => {
            let text = text.to_string_lossy();
            Ok((Bytes::from(text), Some("text/plain; charset=utf-8")))
        }
        (Some(value), None) => {
            let declared = headers.iter_mut().find(|(name, _)| name == "content-type");
            let form = declared.map(|(_, content_type)| form::encode(content_type, value));
            let text = form
                .transpose()?
                .flatten()
                .unwrap_or_else(|| value.to_json());
            Ok((Bytes::from(text), Some("application/json")))
        }
    }
}

fn deadline(fields: &Fields<'_>, limits: &DriverLimits) -> Result<Duration, ServiceFault> {
    let max = limits.http_deadline_ms_max;
    match fields.number("timeout")? {
        None => Ok(Duration::from_millis(limits.http_deadline_ms)),
        Some(ms) if ms >= 1.0 && ms <= max as f64 => Ok(Duration::from_millis(ms as u64)),
        Some(_) => Err(fields.invalid(
            "timeout",
            &format!("a number of milliseconds from 1 to {max}"),
        )),
    }
}

fn redirects_max(fields: &Fields<'_>, limits: &DriverLimits) -> Result<Option<u32>, ServiceFault> {
    match fields.text("redirect")?.as_deref() {
        None | Some("follow") => Ok(Some(limits.http_redirects_max)),
        Some("manual") => Ok(None),
        Some(_) => Err(fields.invalid("redirect", "\"follow\" or \"manual\"")),
    }
}

fn response_fields(response: &HttpResponse, format: BodyFormat) -> Vec<(&'static str, Data)> {
    let headers = response.headers.iter();
    let headers = headers.map(|(name, value)| (name.as_str().into(), Data::text(value.as_str())));
    let headers = Data::object(headers.collect()).unwrap_or_default();
    let mut fields = vec![
        ("type", Data::text("response")),
        ("status", Data::Number(f64::from(response.status))),
        ("url", Data::text(response.url.as_str())),
        ("headers", headers),
    ];
    fields.extend(
        response
            .status_text
            .as_deref()
            .map(|text| ("statusText", Data::text(text))),
    );
    if response.follows_write {
        fields.push(("followsWrite", Data::Boolean(true)));
    }
    match format {
        BodyFormat::Parsed => fields.extend(body_of(response)),
        BodyFormat::Raw => fields.push(match std::str::from_utf8(&response.body) {
            Ok(text) => ("body", Data::text(text)),
            Err(_) => ("base64", Data::text(BASE64.encode(&response.body))),
        }),
    }
    fields
}

/// Returns the body as a JSON value, a string or Base64. Text in a charset other than UTF-8 is returned in both forms.
fn body_of(response: &HttpResponse) -> Vec<(&'static str, Data)> {
    let mut headers = response.headers.iter();
    let content_type = headers.find(|(name, _)| name == "content-type");
    let content_type = content_type.map_or("", |(_, value)| value.as_str());
    let media_type = content_type.split(';').next().unwrap_or("").trim();
    // Media types are case-insensitive.
    let media_type = media_type.to_ascii_lowercase();
    let is_json = media_type == "application/json" || media_type.ends_with("+json");
    let declared = charset::of(content_type);
    let text = charset::decode(&response.body, declared).ok();
    let parse = |text: &str| vm::data::parse_foreign_json(text, &vm::Limits::default(), false).ok();
    let value = text.as_deref().filter(|_| is_json).and_then(parse);
    let base64 = || ("base64", Data::text(BASE64.encode(&response.body)));
    match (value, std::str::from_utf8(&response.body)) {
        (Some(value), _) if vm::data::decode_text(&response.body).is_ok() => vec![("body", value)],
        (Some(value), _) => vec![("body", value), base64()],
        (None, Ok(text)) => vec![("body", Data::text(text))],
        (None, Err(_)) => {
            let text = text.filter(|_| declared.is_some());
            let body = text.map(|text| ("body", Data::text(&*text)));
            body.into_iter().chain([base64()]).collect()
        }
    }
}

#[cfg(test)]
mod tests;
