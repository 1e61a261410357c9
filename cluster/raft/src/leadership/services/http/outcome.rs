//! Classifies an HTTP response as a reply or an error.
//!
//! If the request has no `ok` field, any status counts as a reply once the shard has no retries left.

use cluster::Body;
use cluster::dispatch::{Dispatch, ServiceError, is_retryable};
use vm::Data;

use super::super::request::Fields;
use super::super::{Performed, ServiceFault};
use super::{BodyFormat, response_fields};
use crate::ports::http::{HttpResponse, retry_after_ms};

/// The error code for a status that the request does not accept.
const STATUS: &str = "E-http-status";

/// The statuses that count as replies.
pub(super) enum AcceptedStatuses {
    Any,
    /// A 2xx status or one of these.
    Success(Vec<u16>),
}

impl AcceptedStatuses {
    /// Parses the `ok` field.
    pub(super) fn read(fields: &Fields<'_>) -> Result<AcceptedStatuses, ServiceFault> {
        let wrong = || fields.invalid("ok", "`true` or an array of statuses such as [404]");
        let status = |value: &Data| match value {
            Data::Number(number) if (100.0..600.0).contains(number) && number.fract() == 0.0 => {
                Ok(*number as u16)
            }
            _ => Err(wrong()),
        };
        match fields.get("ok") {
            None | Some(Data::Boolean(false)) => Ok(AcceptedStatuses::Any),
            Some(Data::Boolean(true)) => Ok(AcceptedStatuses::Success(Vec::new())),
            Some(list) => {
                let items = list.as_array().ok_or_else(wrong)?;
                let also = items.iter().map(status).collect::<Result<_, _>>()?;
                Ok(AcceptedStatuses::Success(also))
            }
        }
    }

    fn accepts(&self, status: u16) -> bool {
        match self {
            AcceptedStatuses::Any => true,
            AcceptedStatuses::Success(also) => {
                (200..300).contains(&status) || also.contains(&status)
            }
        }
    }

    /// Returns whether a transport error is delivered to the sender as a message.
    pub(super) const fn delivers_errors(&self) -> bool {
        matches!(self, AcceptedStatuses::Any)
    }
}

pub(super) fn performed(
    request: &Dispatch,
    wanted: &AcceptedStatuses,
    response: &HttpResponse,
    format: BodyFormat,
    now_ms: u64,
) -> Performed {
    let status = response.status;
    let passes = is_retryable(status, request.may_repeat);
    let is_wanted = wanted.accepts(status);
    let reply = || {
        let mut fields = response_fields(response, format);
        // A step retries by itself, and cannot know that a new leader has sent its request a second time.
        if status >= 400 && request.may_repeat && request.attempt == 1 {
            fields.push(("repeated", Data::Boolean(true)));
        }
        fields
    };
    if is_wanted && !(passes && wanted.delivers_errors()) {
        return Performed::Replied(reply());
    }
    let mut headers = response.headers.iter();
    let retry_after = headers.find(|(name, _)| name == "retry-after");
    let message = format!("{} returned status {status}", response.url);
    let details = response_fields(response, format).into_iter();
    let details = details.filter(|(name, _)| !matches!(*name, "type" | "status"));
    let details = Data::object(details.map(|(name, value)| (name.into(), value)).collect());
    let error = ServiceError {
        status: Some(status),
        retry_after_ms: retry_after.and_then(|(_, value)| retry_after_ms(value, now_ms)),
        details: details.ok().map(Body::from_data),
        ..ServiceError::new(STATUS, message, passes)
    };
    Performed::Failed(
        Box::new(error),
        is_wanted.then(reply),
    )
}
