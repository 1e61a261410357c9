//! Service requests as the leader sends them, and their results as the log records them.
//!
//! [`is_retryable`] defines the retryable status codes for both services and HTTP.

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, Stamp};
use vm::data::{ErrorKind, PropertyTable};
pub use vm::is_retryable;
use vm::{CallId, Data, StepKey};

use crate::codes;
use crate::limits::BODY_BYTES_MAX;
use crate::message::Body;
use crate::record::Rate;

/// How long servers are assumed to retain idempotency keys: one day, as payment providers do.
const KEY_RETENTION_MS: u64 = 24 * 60 * 60 * 1000;

/// A request for the leader to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispatch {
    /// The service.
    pub service: Address,
    /// The stamp of the message, whose id identifies the request.
    pub stamp: Stamp,
    /// The sender.
    pub from: Option<Address>,
    /// The request body.
    pub body: Body,
    /// The call that waits for the reply; `None` for a one-way message.
    pub call: Option<CallId>,
    /// The idempotency key, which is the same for all attempts of a step.
    pub key: StepKey,
    /// The attempt number, from 1.
    pub attempt: u32,
    /// Whether the service may already have received a request with this idempotency key.
    pub may_repeat: bool,
    /// Whether this very attempt may have been sent already. No history shows such a repetition.
    pub repeats_attempt: bool,
    /// The maximum number of attempts; `None` to retry until the request expires.
    pub attempts: Option<u32>,
    /// The expiry time, in milliseconds of shard time.
    pub until_ms: u64,
    /// The call's `timeout` as a deadline, in milliseconds of shard time. The request is not sent after it.
    pub deadline_ms: Option<u64>,
    /// The token that authorizes a later reply through a webhook.
    pub token: Option<[u8; 32]>,
    /// Whether the leader may send the request, and what its report can prove.
    pub clearance: Clearance,
    /// The time at which a queued request first left with a new key, in milliseconds of shard time.
    pub released_ms: Option<u64>,
    /// The permit of the attempt, if its service or host has a rate.
    pub permit: Option<Box<RatePermit>>,
}

/// A permit under a rate. If sending would exceed the rate, the leader reports [`RequestEvent::Renew`] instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RatePermit {
    /// The service, or the host as `Http/HOST`.
    pub target: Address,
    /// The rate of the target.
    pub rate: Rate,
    /// Identifies the permit among those of the request.
    pub number: u64,
    /// Whether the request may have been sent under this permit already.
    pub is_used: bool,
}

/// The leader's permission to send a request. The number counts the returns of the request to its shard, so that a
/// repeated report has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Clearance {
    /// The request may be sent, but the shard cannot rule out another attempt of its call.
    Shared,
    /// No other attempt of the call can have been processed, so the leader may report [`RequestEvent::Unsent`].
    Sole(u32),
    /// The shard counts the request as unsent. The leader must commit [`RequestEvent::Release`] before sending it.
    Withheld(u32),
}

impl Dispatch {
    /// Returns the attempt number for the service, which includes the earlier tries of a step.
    #[must_use]
    pub fn overall_attempt(&self) -> u32 {
        self.attempt
            .saturating_add(self.call.map_or(0, CallId::earlier_sends))
    }

    /// Returns the deadline of a call that has a `timeout` of its own.
    #[must_use]
    pub fn own_deadline_ms(&self) -> Option<u64> {
        self.deadline_ms
            .filter(|deadline_ms| !is_default_deadline(*deadline_ms, &self.stamp, self.attempts))
    }

    /// Returns whether the service must not receive the request twice.
    #[must_use]
    pub fn is_at_most_once(&self) -> bool {
        self.call.is_some_and(CallId::is_at_most_once)
    }

    /// Returns the error that takes the place of this attempt if the service might act on the request a second time.
    #[must_use]
    pub fn repeat_error(&self, now_ms: u64) -> Option<ServiceError> {
        if !(self.may_repeat && self.is_at_most_once()) {
            return self.expired_key_error(now_ms);
        }
        let error = ServiceError::unrepeatable(&self.service);
        if self.service.name() != "Http" {
            return Some(error);
        }
        let request = self.body.data().unwrap_or_default();
        Some(error.with_error_reply("Http", request.property("tag")))
    }

    /// Returns the error for the repeat of an HTTP write whose idempotency key the server may have forgotten.
    fn expired_key_error(&self, now_ms: u64) -> Option<ServiceError> {
        let age_ms = now_ms.saturating_sub(self.released_ms.unwrap_or(self.stamp.time.millis()));
        if !self.may_repeat || age_ms <= KEY_RETENTION_MS || self.service.name() != "Http" {
            return None;
        }
        let request = self.body.data().ok()?;
        let text = |name| Some(request.property(name)?.as_text()?.to_string_lossy());
        let (method, url) = (text("method")?.to_ascii_uppercase(), text("url")?);
        let message = format!(
            "{method} {url} may have been sent more than a day ago, so the server may no longer recognise its \
             idempotency key"
        );
        matches!(method.as_str(), "POST" | "PATCH").then(|| {
            ServiceError::new(codes::OUTCOME_UNKNOWN, message, false)
                .with_error_reply("Http", request.property("tag"))
        })
    }
}

/// The time for which a former leader claims a request to `Http` that it is still finishing. It renews the claim.
pub const HANDOVER_LEASE_MS: u64 = 10_000;

/// Returns whether a request to `Http` may stay open for minutes, as a call to a language model does.
#[must_use]
pub fn is_long_request(request: &Data) -> bool {
    request.property("idleTimeout").is_some()
        || request.property("stream") == Some(&Data::Boolean(true))
}

/// Returns whether a deadline is that of a call with `retry` or `otherwise` but no `timeout`: one day per attempt, plus
/// backoff. The request does not record this, so any deadline of about a day per attempt counts.
pub(crate) fn is_default_deadline(deadline_ms: u64, sent: &Stamp, attempts: Option<u32>) -> bool {
    const HOUR_MS: u64 = 60 * 60 * 1000;
    let each_ms =
        deadline_ms.saturating_sub(sent.time.millis()) / u64::from(attempts.unwrap_or(1).max(1));
    (23 * HOUR_MS..26 * HOUR_MS).contains(&each_ms)
}

/// An operator's action on an open call. Variants may only be appended, because they are logged.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CallAction {
    /// Send the call's request again now.
    Retry,
    /// End the call with this reply.
    Answer(Body),
    /// End the call with a non-retryable error that has this message.
    Fail(String),
}

impl CallAction {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            CallAction::Retry => 0,
            CallAction::Answer(reply) => reply.bytes().len(),
            CallAction::Fail(message) => message.len(),
        }
    }
}

/// A report on a service request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// The id of the request's message.
    pub request: MessageId,
    /// The reported event.
    pub event: RequestEvent,
}

/// A report from a service host, which is a process that connects to a node instead of the bus.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostReport {
    /// The service that the host is authorized to provide. The report has no effect on another service's request.
    pub service: Address,
    /// The id of the request's message.
    pub request: MessageId,
    /// The host's id for the execution of the handler, if that execution streams chunks.
    pub stream: Option<u64>,
    /// The reported event.
    pub event: HostEvent,
}

/// An event that a service host reports.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HostEvent {
    /// An event that services on the bus report as well.
    Request(RequestEvent),
    /// The next chunks of a stream.
    Chunks {
        /// The index of the first chunk in its stream.
        offset: u64,
        /// An array of the chunks.
        chunks: Body,
        /// The time until the next attempt, in milliseconds.
        for_ms: u64,
    },
    /// An error that ends the request, even if its status is retryable.
    FinalError(ServiceError),
}

impl HostEvent {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            HostEvent::Request(event) => event.bytes(),
            HostEvent::FinalError(error) => error.bytes(),
            HostEvent::Chunks { chunks, .. } => chunks.bytes().len(),
        }
    }
}

/// The `type` of the progress report that contains chunks.
pub(crate) const CHUNKS_TYPE: &str = "chunks";

/// Returns the progress report in which a caller receives chunks, or `None` if they are nested too deeply for that.
#[must_use]
pub fn chunk_report(attempt: u32, offset: u64, chunks: Data) -> Option<Data> {
    let fields = [
        ("type", Data::text(CHUNKS_TYPE)),
        ("attempt", Data::Number(f64::from(attempt))),
        ("offset", Data::Number(offset as f64)),
        ("chunks", chunks),
    ];
    Data::object_from(fields).ok()
}

/// An event in the processing of a service request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestEvent {
    /// The request succeeded, optionally with a reply.
    Answer(Option<Body>),
    /// The service accepted the request and is working on it.
    Working {
        /// The time until the next attempt, in milliseconds.
        for_ms: u64,
    },
    /// The request failed.
    Error(ServiceError),
    /// An attempt got no response.
    NoResponse {
        /// The attempt.
        attempt: u32,
        /// The error from the bus.
        reason: String,
    },
    /// Like `Working`, with a progress report.
    Progress {
        /// The time until the next attempt, in milliseconds.
        for_ms: u64,
        /// The reported progress.
        body: Body,
    },
    /// The leader with this [`Clearance::Sole`] has reached no receiver, and gives its clearance up.
    Unsent(u32),
    /// The leader with this [`Clearance::Withheld`] is about to send the request.
    Release(u32),
    /// The leader gives up a [`RatePermit`]. The attempt is dispatched again when it has another.
    Renew {
        /// The number of the permit.
        permit: u64,
        /// Whether the request may have been sent under it.
        is_used: bool,
    },
    /// A leader that is about to step down keeps waiting for a response. Repeating the event only asks whether that is
    /// still needed. Requires semantics version 7.
    Lease(Lease),
    /// The attempt of a lease, which was sent with this clearance, has reached no handler. Requires semantics version 7.
    Returned(Lease, Clearance),
}

/// A former leader's claim on an attempt that it has sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The attempt.
    pub attempt: u32,
    /// The time at which the claim ends, in milliseconds since 1970.
    pub until_ms: u64,
}

impl RequestEvent {
    /// Returns the approximate size in bytes.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match self {
            RequestEvent::Answer(body) => length(body.as_ref()),
            RequestEvent::Error(error) => error.bytes(),
            RequestEvent::Progress { body, .. } => body.bytes().len(),
            RequestEvent::Working { .. }
            | RequestEvent::NoResponse { .. }
            | RequestEvent::Unsent(_)
            | RequestEvent::Renew { .. }
            | RequestEvent::Lease(_)
            | RequestEvent::Returned(..)
            | RequestEvent::Release(_) => 0,
        }
    }
}

fn length(body: Option<&Body>) -> usize {
    body.map_or(0, |body| body.bytes().len())
}

/// Builds the reply of a built-in service from `fields` and the request's tag. Returns `None` if it is too large.
#[must_use]
pub fn built_in_reply(mut fields: Vec<(&'static str, Data)>, tag: Option<&Data>) -> Option<Body> {
    fields.extend(tag.map(|tag| ("tag", tag.clone())));
    let named = fields.into_iter().map(|(key, value)| (key.into(), value));
    let body = Body::from_data(Data::object(named.collect()).ok()?);
    (body.bytes().len() <= BODY_BYTES_MAX).then_some(body)
}

/// An error of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceError {
    /// A stable code, with a page under `docs/errors`.
    pub code: String,
    /// The service's HTTP-style status code.
    pub status: Option<u16>,
    /// The error message.
    pub message: String,
    /// Whether the same request may succeed later.
    pub passing: bool,
    /// The delay before a retry, in milliseconds.
    pub retry_after_ms: Option<u64>,
    /// An object with additional fields from the service.
    pub details: Option<Body>,
    /// A reply that the sender receives instead of the error if the request is not retried.
    pub answer: Option<Body>,
}

impl ServiceError {
    /// Creates the error of a request that is sent at most once, and that may have arrived.
    #[must_use]
    pub fn unrepeatable(service: &Address) -> ServiceError {
        let message = format!(
            "the request to {service} may have been delivered, and is not sent again because a repetition is \
             not known to be safe"
        );
        ServiceError::new(codes::OUTCOME_UNKNOWN, message, false)
    }

    /// Creates an error that originates in the runtime.
    pub fn new(code: &str, message: impl Into<String>, passing: bool) -> ServiceError {
        ServiceError {
            code: code.to_owned(),
            status: None,
            message: message.into(),
            passing,
            retry_after_ms: None,
            details: None,
            answer: None,
        }
    }

    /// Adds the `error` message that the sender of a request to a built-in service receives by default.
    #[must_use]
    pub fn with_error_reply(mut self, service: &str, tag: Option<&Data>) -> ServiceError {
        let mut fields = vec![
            ("type", Data::text("error")),
            ("service", Data::text(service)),
            ("code", Data::text(self.code.as_str())),
            ("message", Data::text(self.message.as_str())),
            ("passing", Data::Boolean(self.passing)),
        ];
        let details = self.details.as_ref().and_then(|body| body.data().ok());
        fields.extend(details.and_then(|it| Some(("sent", it.property("sent")?.clone()))));
        // Omit the tag if the message is too large with it.
        self.answer = built_in_reply(fields.clone(), tag).or_else(|| built_in_reply(fields, None));
        self
    }

    fn bytes(&self) -> usize {
        self.message.len() + length(self.details.as_ref()) + length(self.answer.as_ref())
    }

    /// Returns whether a retry may succeed. `is_repeat` is as for [`is_retryable`].
    pub(crate) fn is_transient(&self, is_repeat: bool) -> bool {
        self.passing
            || self
                .status
                .is_some_and(|status| is_retryable(status, is_repeat))
    }

    /// Returns the message and the start of the body, truncated to 500 characters.
    #[must_use]
    pub fn summary(&self) -> String {
        const CHARACTERS_MAX: usize = 500;
        let details = self.details.as_ref().and_then(|body| body.data().ok());
        let body = details.as_ref().and_then(|data| data.property("body"));
        let summary = match body.map(Data::to_json).filter(|json| json != "\"\"") {
            Some(body) => format!("{}: {body}", self.message),
            None => self.message.clone(),
        };
        match summary.char_indices().nth(CHARACTERS_MAX) {
            Some((end, _)) => format!("{}…", &summary[..end]),
            None => summary,
        }
    }

    /// Converts the error to the reply that a call receives: an error value, which a message can never be.
    #[must_use]
    pub fn to_body(&self) -> Body {
        let mut properties: PropertyTable<Data> = PropertyTable::default();
        let mut put = |name: &str, value: Data| properties.insert(name.into(), value);
        put("code", Data::text(self.code.as_str()));
        if let Some(status) = self.status {
            put("status", Data::Number(f64::from(status)));
        }
        put("message", Data::text(self.message.as_str()));
        put("passing", Data::Boolean(self.passing));
        if let Some(delay_ms) = self.retry_after_ms {
            put("retryAfter", Data::Number(delay_ms as f64));
        }
        let without_details = properties.clone();
        let details = self.details.as_ref().and_then(|body| body.data().ok());
        if let Some(Data::Object(details)) = &details {
            for (name, value) in details.properties().iter() {
                properties.insert(name.clone(), value.clone());
            }
        }
        // Details at the maximum nesting depth cannot be wrapped in an error.
        let error = Data::error(ErrorKind::Error, properties)
            .or_else(|_| Data::error(ErrorKind::Error, without_details));
        Body::from_data(error.expect("an error of strings and numbers is flat"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_table_defines_the_retryable_statuses() {
        for status in [408, 425, 429, 500, 502, 503, 504] {
            assert!(is_retryable(status, false), "{status}");
        }
        for status in [400, 401, 404, 409, 422, 501, 301] {
            assert!(!is_retryable(status, false), "{status}");
        }
        assert!(is_retryable(409, true));
    }

    #[test]
    fn an_error_becomes_an_error_value() {
        let error = ServiceError {
            status: Some(404),
            details: Some(Body::from_data(
                Data::object_from([("body", Data::text("gone"))]).unwrap(),
            )),
            ..ServiceError::new("E-service-error", "no such item", false)
        };
        let Data::Error(error) = error.to_body().data().unwrap() else {
            panic!("not an error");
        };
        let property = |name: &str| error.properties().get(&name.into()).cloned();
        assert_eq!(property("status"), Some(Data::Number(404.0)));
        assert_eq!(property("body"), Some(Data::text("gone")));
        assert_eq!(property("passing"), Some(Data::Boolean(false)));
    }
}
