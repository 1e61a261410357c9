//! Publishes a request on the subject of its service.

use cluster::codes;
use cluster::dispatch::{Dispatch, ServiceError};
use cluster::message::Caller;
use transport::headers::{ATTEMPT, DEADLINE, IDEMPOTENCY_KEY};
use transport::{BusError, HeaderError, Headers, Subject};

use super::{DriverParts, replies};

/// The reason why a request was not published.
pub(super) enum PublishError {
    /// The request can never be sent.
    Permanent(Box<ServiceError>),
    /// The bus is temporarily unavailable.
    Transient(String),
}

pub(super) async fn publish(
    parts: &DriverParts,
    subject: Subject,
    request: &Dispatch,
) -> Result<(), PublishError> {
    let never = |code: &str, message: String| {
        let details = vm::Data::object_from([("sent", vm::Data::Boolean(false))]);
        PublishError::Permanent(Box::new(ServiceError {
            details: details.ok().map(cluster::Body::from_data),
            ..ServiceError::new(code, message, false)
        }))
    };
    let payload =
        replies::to_json(&request.body).map_err(|message| never(codes::BAD_BODY, message))?;
    let headers =
        headers(parts, request).map_err(|error| never(codes::BAD_BODY, error.to_string()))?;
    let endpoint = &parts.router.endpoint;
    let reply = endpoint
        .subjects
        .answer(parts.shard, &request.stamp.id.to_string());
    let bus = &endpoint.buses.traffic;
    let published = bus.publish_with_reply(subject, reply, headers, payload);
    published.await.map_err(|error| match error {
        BusError::TooLarge { .. } => {
            let service = &request.service;
            let message = format!("cannot send the message to the service {service}: {error}");
            never(codes::TOO_LARGE, message)
        }
        error => PublishError::Transient(error.to_string()),
    })
}

fn headers(parts: &DriverParts, request: &Dispatch) -> Result<Headers, HeaderError> {
    let mut headers =
        crate::leadership::program_spans::headers_of(parts, &request.stamp, &request.body)?;
    let attempt = if request.may_repeat {
        request.overall_attempt().max(2)
    } else {
        request.overall_attempt()
    };
    let key = transport::MessageId(request.key.0).to_string();
    headers.set(IDEMPOTENCY_KEY, key)?;
    headers.set(ATTEMPT, attempt.to_string())?;
    headers.set(DEADLINE, request.until_ms.to_string())?;
    let caller = Caller::new(request.from.as_ref(), request.call, &request.body);
    headers.set(Caller::HEADER, caller.to_header())?;
    Ok(headers)
}
