//! The built-in services, which the leader of the sender's shard performs.
//!
//! A failed request produces an error with a code, and every reply fits in a message. The shard owns the queues and the
//! backoff.

mod bus;
mod http;
mod log;
mod request;

use cluster::BuiltIn;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError, built_in_reply};
use cluster::limits::BODY_BYTES_MAX;
use vm::Data;

use super::DriverParts;
use super::exchange::Exchange;
use crate::ports::http::BAD_REQUEST;
pub use http::OpenStreams;

/// An error from a built-in service.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ServiceFault {
    code: &'static str,
    message: String,
    /// Whether a retry may succeed.
    is_retryable: bool,
}

impl ServiceFault {
    fn request(message: impl Into<String>) -> Self {
        Self {
            code: BAD_REQUEST,
            message: message.into(),
            is_retryable: false,
        }
    }
}

/// The result of a request to a built-in service.
enum Performed {
    /// Success without a reply.
    Done,
    /// Success with a reply of these fields.
    Replied(Vec<(&'static str, Data)>),
    /// The reply will arrive by webhook. Contains the immediate response, if any.
    AwaitingWebhook(Option<Vec<(&'static str, Data)>>),
    /// An error. If no retry remains, the sender gets the fields as a reply, or the error if there are none.
    Failed(Box<ServiceError>, Option<Vec<(&'static str, Data)>>),
    /// The service is temporarily unavailable, and the request is retried.
    Unavailable(String),
    /// The request has ended already, for this reason.
    Ended(String),
}

/// Returns whether a service's requests are performed sequentially, in send order.
pub(super) const fn is_ordered(service: BuiltIn) -> bool {
    match service {
        BuiltIn::Bus | BuiltIn::Log => true,
        // A slow server must not hold up the requests to others.
        BuiltIn::Http => false,
    }
}

/// Performs one request to a built-in service. Returns the event to commit and the error for the trace span.
pub(super) async fn perform(
    parts: &DriverParts,
    service: BuiltIn,
    request: &Dispatch,
    exchange: &Exchange,
) -> (RequestEvent, Option<String>) {
    let body = match request.body.data() {
        Ok(body) => body,
        Err(error) => return failed(service, None, &ServiceFault::request(error.to_string())),
    };
    let performed = match service {
        BuiltIn::Http => http::perform(parts, request, &body, exchange).await,
        BuiltIn::Bus => bus::perform(parts, request, &body).await,
        BuiltIn::Log => {
            log::perform(parts, request, &body);
            Ok(Performed::Done)
        }
    };
    let tag = body.property("tag");
    match performed {
        Ok(Performed::Done) => (RequestEvent::Answer(None), None),
        Ok(Performed::Ended(reason)) => {
            let error = ServiceError::new("E-http-connection", reason.as_str(), true);
            (RequestEvent::Error(error), Some(reason))
        }
        Ok(Performed::Unavailable(reason)) => {
            let attempt = request.attempt;
            let span_error = Some(reason.clone());
            (RequestEvent::NoResponse { attempt, reason }, span_error)
        }
        Ok(Performed::Replied(fields)) => match built_in_reply(fields, tag) {
            Some(answer) => (RequestEvent::Answer(Some(answer)), None),
            None => failed(service, tag, &too_large()),
        },
        Ok(Performed::AwaitingWebhook(fields)) => {
            let for_ms = request.until_ms.saturating_sub(parts.time.now_ms());
            match fields.map(|fields| built_in_reply(fields, tag)) {
                Some(Some(body)) => (RequestEvent::Progress { for_ms, body }, None),
                Some(None) => failed(service, tag, &too_large()),
                None => (RequestEvent::Working { for_ms }, None),
            }
        }
        Ok(Performed::Failed(mut error, fields)) => {
            if let Some(fields) = fields {
                error.answer = built_in_reply(fields, tag);
                if error.answer.is_none() {
                    return failed(service, tag, &too_large());
                }
            }
            let span_error = Some(error.message.clone());
            (RequestEvent::Error(*error), span_error)
        }
        Err(fault) => failed(service, tag, &fault),
    }
}

fn too_large() -> ServiceFault {
    ServiceFault {
        code: "E-http-too-large",
        message: format!(
            "the response does not fit in a message: as a value it exceeds {BODY_BYTES_MAX} bytes or is nested \
             too deeply"
        ),
        is_retryable: false,
    }
}

/// Converts a failure into the event to commit and the error for the trace span. The event includes the `error` message
/// that the sending worker receives by default.
fn failed(
    service: BuiltIn,
    tag: Option<&Data>,
    fault: &ServiceFault,
) -> (RequestEvent, Option<String>) {
    let span_error = format!("{}: {}", fault.code, fault.message);
    let error = ServiceError::new(fault.code, fault.message.as_str(), fault.is_retryable)
        .with_error_reply(service.name(), tag);
    (RequestEvent::Error(error), Some(span_error))
}
