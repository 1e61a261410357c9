//! The built-in services, which the leader of the sender's shard performs.
//!
//! A failed request produces an error with a code, and every reply fits in a message. The shard owns the queues and the
//! backoff.

mod bus;
mod http;
mod log;
mod request;

use cluster::dispatch::{Dispatch, ServiceError, Word};
use cluster::limits::BODY_BYTES_MAX;
use cluster::{Body, BuiltIn};
use vm::Data;

use super::DriverParts;
use crate::ports::http::BAD_REQUEST;

/// An error from a built-in service.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Fault {
    code: &'static str,
    message: String,
    /// Whether a retry may succeed.
    passing: bool,
}

impl Fault {
    fn request(message: impl Into<String>) -> Self {
        Self {
            code: BAD_REQUEST,
            message: message.into(),
            passing: false,
        }
    }
}

/// The result of a request to a built-in service.
enum Performed {
    /// Success without a reply.
    Done,
    /// Success with a reply of these fields.
    Said(Vec<(&'static str, Data)>),
    /// The reply will arrive by webhook. Contains the immediate response, if any.
    Begun(Option<Vec<(&'static str, Data)>>),
    /// An error. If no retry remains, the sender gets the fields as a reply, or the error if there are none.
    Refused(Box<ServiceError>, Option<Vec<(&'static str, Data)>>),
    /// The service is temporarily unavailable, and the request is retried.
    Later(String),
}

/// Returns whether a service's requests are performed sequentially, in send order.
pub(super) const fn is_ordered(service: BuiltIn) -> bool {
    match service {
        BuiltIn::Bus | BuiltIn::Log => true,
        // A slow server must not hold up the requests to others.
        BuiltIn::Http => false,
    }
}

/// Performs one request. Returns the report and the error for the span.
pub(super) async fn perform(
    parts: &DriverParts,
    service: BuiltIn,
    request: &Dispatch,
) -> (Word, Option<String>) {
    let body = match request.body.data() {
        Ok(body) => body,
        Err(error) => return failed(service, None, &Fault::request(error.to_string())),
    };
    let performed = match service {
        BuiltIn::Http => http::perform(parts, request, &body).await,
        BuiltIn::Bus => bus::perform(parts, request, &body).await,
        BuiltIn::Log => {
            log::perform(parts, request, &body);
            Ok(Performed::Done)
        }
    };
    let tag = body.property("tag");
    match performed {
        Ok(Performed::Done) => (Word::Answer(None), None),
        Ok(Performed::Later(reason)) => {
            let attempt = request.attempt;
            let why = Some(reason.clone());
            (Word::Silence { attempt, reason }, why)
        }
        Ok(Performed::Said(fields)) => match answer(fields, tag) {
            Some(answer) => (Word::Answer(Some(answer)), None),
            None => failed(service, tag, &too_large()),
        },
        Ok(Performed::Begun(fields)) => {
            let for_ms = request.until_ms.saturating_sub(parts.time.now_ms());
            match fields.map(|fields| answer(fields, tag)) {
                Some(Some(body)) => (Word::Progress { for_ms, body }, None),
                Some(None) => failed(service, tag, &too_large()),
                None => (Word::Working { for_ms }, None),
            }
        }
        Ok(Performed::Refused(mut error, fields)) => {
            if let Some(fields) = fields {
                error.answer = answer(fields, tag);
                if error.answer.is_none() {
                    return failed(service, tag, &too_large());
                }
            }
            let why = Some(error.message.clone());
            (Word::Error(*error), why)
        }
        Err(fault) => failed(service, tag, &fault),
    }
}

fn too_large() -> Fault {
    Fault {
        code: "E-http-too-large",
        message: format!(
            "the response does not fit in a message: as a value it exceeds {BODY_BYTES_MAX} bytes or is nested \
             too deeply"
        ),
        passing: false,
    }
}

/// Returns the report of a failure, including the error message that the sender gets by default, and the error for the
/// span.
fn failed(service: BuiltIn, tag: Option<&Data>, fault: &Fault) -> (Word, Option<String>) {
    let fields = vec![
        ("type", Data::text("error")),
        ("service", Data::text(service.name())),
        ("code", Data::text(fault.code)),
        ("message", Data::text(fault.message.as_str())),
        ("passing", Data::Boolean(fault.passing)),
    ];
    // Omit the tag if the message is too large with it.
    let said = answer(fields.clone(), tag).or_else(|| answer(fields, None));
    let why = format!("{}: {}", fault.code, fault.message);
    let mut error = ServiceError::new(fault.code, fault.message.as_str(), fault.passing);
    error.answer = said;
    (Word::Error(error), Some(why))
}

/// Builds a reply from `fields` and the request's tag. Returns `None` if it is too large.
fn answer(mut fields: Vec<(&'static str, Data)>, tag: Option<&Data>) -> Option<Body> {
    if let Some(tag) = tag {
        fields.push(("tag", tag.clone()));
    }
    let named = fields.into_iter().map(|(key, value)| (key.into(), value));
    let body = Body::from_data(Data::object(named.collect()).ok()?);
    (body.bytes().len() <= BODY_BYTES_MAX).then_some(body)
}
