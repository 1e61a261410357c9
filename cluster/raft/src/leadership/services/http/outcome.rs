//! Classifies an HTTP response as a reply or an error.
//!
//! Without `ok`, every response is a reply once no retry remains, whatever its status. The shard decides on retries.

use cluster::Body;
use cluster::dispatch::{Dispatch, ServiceError, may_pass};
use vm::Data;

use super::super::request::Fields;
use super::super::{Fault, Performed};
use super::said;
use crate::ports::http::{HttpResponse, retry_after_ms};

/// The error code for a status that the request does not accept.
const STATUS: &str = "E-http-status";

/// The statuses that count as replies.
pub(super) enum Wanted {
    /// Any status.
    Any,
    /// A 2xx status or one of these.
    Success(Vec<u16>),
}

impl Wanted {
    /// Parses the `ok` field.
    pub(super) fn read(fields: &Fields<'_>) -> Result<Wanted, Fault> {
        let wrong = || fields.not("ok", "`true` or an array of statuses such as [404]");
        let status = |value: &Data| match value {
            Data::Number(number) if (100.0..600.0).contains(number) && number.fract() == 0.0 => {
                Ok(*number as u16)
            }
            _ => Err(wrong()),
        };
        match fields.get("ok") {
            None | Some(Data::Boolean(false)) => Ok(Wanted::Any),
            Some(Data::Boolean(true)) => Ok(Wanted::Success(Vec::new())),
            Some(list) => {
                let items = list.as_array().ok_or_else(wrong)?;
                let also = items.iter().map(status).collect::<Result<_, _>>()?;
                Ok(Wanted::Success(also))
            }
        }
    }

    fn takes(&self, status: u16) -> bool {
        match self {
            Wanted::Any => true,
            Wanted::Success(also) => (200..300).contains(&status) || also.contains(&status),
        }
    }

    /// Returns whether a transport error is delivered to the sender as a message.
    pub(super) const fn tells_errors(&self) -> bool {
        matches!(self, Wanted::Any)
    }
}

/// Classifies a response.
pub(super) fn performed(
    request: &Dispatch,
    wanted: &Wanted,
    response: &HttpResponse,
    now_ms: u64,
) -> Performed {
    let status = response.status;
    let passes = may_pass(status, request.may_repeat);
    let is_wanted = wanted.takes(status);
    if is_wanted && !(passes && wanted.tells_errors()) {
        return Performed::Said(said(response));
    }
    let mut headers = response.headers.iter();
    let retry_after = headers.find(|(name, _)| name == "retry-after");
    let what = format!("{} returned status {status}", response.url);
    let details = said(response).into_iter();
    let details = details.filter(|(name, _)| !matches!(*name, "type" | "status"));
    let details = Data::object(details.map(|(name, value)| (name.into(), value)).collect());
    let error = ServiceError {
        status: Some(status),
        retry_after_ms: retry_after.and_then(|(_, value)| retry_after_ms(value, now_ms)),
        details: details.ok().map(Body::from_data),
        ..ServiceError::new(STATUS, what, passes)
    };
    Performed::Refused(Box::new(error), is_wanted.then(|| said(response)))
}
