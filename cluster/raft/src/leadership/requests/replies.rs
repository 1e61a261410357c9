//! Parses the replies of services on the bus.
//!
//! Errors are recognised by the headers of the NATS service convention. Request headers that a service echoes are
//! ignored.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use cluster::Body;
use cluster::codes;
use cluster::dispatch::{RequestEvent, ServiceError};
use cluster::limits::BODY_BYTES_MAX;
use transport::BusMessage;
use vm::Data;

use crate::ports::http::retry_after_ms;

/// The header with the time that the service still needs, such as `30s`.
const WORKING: &str = "Troupe-Working";
/// The header with an HTTP-style status code.
const ERROR_CODE: &str = "Nats-Service-Error-Code";
/// The header with the error message.
const ERROR: &str = "Nats-Service-Error";
/// The header with the earliest retry time, in seconds or as a date.
const RETRY_AFTER: &str = "Retry-After";

/// Parses a service's message into a reply, an error or a progress update.
pub(super) fn parse_report(message: &BusMessage, now_ms: u64) -> RequestEvent {
    if let Some(error) = error(message, now_ms) {
        return RequestEvent::Error(error);
    }
    let unreadable =
        |reason| RequestEvent::Error(ServiceError::new(codes::SERVICE_ANSWER, reason, false));
    let payload = Some(&*message.payload).filter(|payload| !payload.is_empty());
    let Some(working) = message.headers.get(WORKING) else {
        let body = payload.map(from_json).transpose();
        return body.map_or_else(unreadable, RequestEvent::Answer);
    };
    let Some(for_ms) = vm::duration_ms(working) else {
        return unreadable(format!(
            "invalid duration in `{WORKING}: {working}`; expected a value such as `30s`"
        ));
    };
    let note = payload.map(|payload| checked_body(any_payload(payload).1));
    match note {
        None => RequestEvent::Working { for_ms },
        Some(Ok(body)) => RequestEvent::Progress { for_ms, body },
        Some(Err(reason)) => unreadable(reason),
    }
}

/// Decodes a payload as JSON, a string or Base64, and returns it with the field name that an `Http` response would use.
fn any_payload(payload: &[u8]) -> (&'static str, Data) {
    match vm::data::decode_text(payload) {
        Ok(text) => {
            let value = vm::data::parse_foreign_json(&text, &vm::Limits::default(), true);
            ("body", value.unwrap_or_else(|_| Data::text(&*text)))
        }
        Err(_) => ("base64", Data::text(BASE64.encode(payload))),
    }
}

/// Returns the error that a reply's headers signal, if any. The payload only supplies details.
fn error(message: &BusMessage, now_ms: u64) -> Option<ServiceError> {
    let code = message.headers.get(ERROR_CODE);
    let text = message.headers.get(ERROR);
    code.or(text)?;
    // A non-numeric code still indicates an error.
    let status = code.and_then(|code| code.parse().ok()).unwrap_or(500);
    if (200..300).contains(&status) {
        return None;
    }
    let reason = text.map_or_else(
        || format!("the service returned status {status}"),
        str::to_owned,
    );
    let retry_after = message.headers.get(RETRY_AFTER);
    let details =
        (!message.payload.is_empty()).then(|| Data::object_from([any_payload(&message.payload)]));
    Some(ServiceError {
        status: Some(status),
        retry_after_ms: retry_after.and_then(|text| retry_after_ms(text, now_ms)),
        details: details.and_then(|details| checked_body(details.ok()?).ok()),
        ..ServiceError::new(codes::SERVICE_ERROR, reason, false)
    })
}

pub(crate) fn to_json(body: &Body) -> Result<Bytes, String> {
    match body.data() {
        Ok(data) => Ok(Bytes::from(data.to_json())),
        Err(error) => Err(format!("cannot decode the message: {error}")),
    }
}

/// Parses a JSON reply, which must fit in a message.
pub(crate) fn from_json(payload: &[u8]) -> Result<Body, String> {
    let text = vm::data::decode_text(payload)
        .map_err(|error| format!("the service's reply is not valid text: {error}"))?;
    let data = vm::data::parse_foreign_json(&text, &vm::Limits::default(), true)
        .map_err(|error| format!("the service's reply is not valid JSON: {error}"))?;
    checked_body(data)
}

fn checked_body(data: Data) -> Result<Body, String> {
    let body = Body::from_data(data);
    let bytes = body.bytes().len();
    if bytes > BODY_BYTES_MAX {
        Err(format!(
            "the service's reply has {bytes} bytes, which exceeds the message limit of {BODY_BYTES_MAX} bytes"
        ))
    } else {
        Ok(body)
    }
}

#[cfg(test)]
mod tests {
    use transport::{Headers, Subject};

    use super::*;

    fn parse(headers: &[(&'static str, &str)], payload: &'static str) -> RequestEvent {
        let mut all = Headers::new();
        for (name, value) in headers {
            all.set(*name, *value).unwrap();
        }
        let message = BusMessage {
            subject: Subject::new("a").unwrap(),
            reply: None,
            headers: all,
            payload: Bytes::from_static(payload.as_bytes()),
        };
        parse_report(&message, 1_700_000_000_000)
    }

    #[test]
    fn replies_are_answers_work_in_progress_or_errors() {
        assert_eq!(parse(&[], ""), RequestEvent::Answer(None));
        assert!(matches!(
            parse(&[], "{\"a\":1}"),
            RequestEvent::Answer(Some(_))
        ));
        let for_ms = 30_000;
        let working = [("troupe-working", "30s")];
        assert_eq!(parse(&working, ""), RequestEvent::Working { for_ms });
        let body = from_json(b"{\"percent\":10}").unwrap();
        assert_eq!(
            parse(&working, "{\"percent\":10}"),
            RequestEvent::Progress { for_ms, body }
        );
        let RequestEvent::Error(error) = parse(
            &[("Nats-Service-Error-Code", "503"), ("Retry-After", "2")],
            "",
        ) else {
            panic!("no error");
        };
        assert_eq!(
            (error.status, error.retry_after_ms),
            (Some(503), Some(2_000))
        );
        assert!(matches!(parse(&[], "no JSON"), RequestEvent::Error(_)));
        assert!(matches!(
            parse(&[("Troupe-Working", "soon")], ""),
            RequestEvent::Error(_)
        ));
    }

    #[test]
    fn an_error_or_a_note_may_be_plain_text() {
        let RequestEvent::Error(error) =
            parse(&[("Nats-Service-Error-Code", "503")], "starting up")
        else {
            panic!("no error");
        };
        assert_eq!(error.status, Some(503));
        assert_eq!(
            error.summary(),
            "the service returned status 503: \"starting up\""
        );
        let body = Body::from_data(Data::text("half done"));
        let note = parse(&[("Troupe-Working", "1s")], "half done");
        assert_eq!(note, RequestEvent::Progress { for_ms: 1000, body });
    }

    #[test]
    fn a_long_id_keeps_its_digits() {
        let body = Body::from_data(Data::text("9007199254740993"));
        assert_eq!(
            parse(&[], "9007199254740993"),
            RequestEvent::Answer(Some(body))
        );
    }

    #[test]
    fn retry_after_accepts_seconds_or_a_date() {
        let now_ms = 1_700_000_000_000;
        assert_eq!(retry_after_ms(" 120 ", now_ms), Some(120_000));
        let in_ten_seconds = "Tue, 14 Nov 2023 22:13:30 GMT";
        assert_eq!(retry_after_ms(in_ten_seconds, now_ms), Some(10_000));
        let long_ago = "Wed, 21 Oct 2015 07:28:00 GMT";
        assert_eq!(retry_after_ms(long_ago, now_ms), Some(0));
        assert_eq!(retry_after_ms("soon", now_ms), None);
    }

    #[test]
    fn echoed_request_headers_are_ignored() {
        let echoed = [
            ("Idempotency-Key", "00"),
            ("Troupe-Attempt", "1"),
            ("Troupe-Deadline", "17"),
        ];
        assert_eq!(parse(&echoed, ""), RequestEvent::Answer(None));
    }
}
