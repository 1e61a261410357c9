//! Converts messages and headers to and from the types of the NATS client library.
//!
//! Headers that Troupe sends round-trip unchanged. Headers from other clients are subject to Troupe's limits.

use async_nats::{HeaderMap, HeaderName, HeaderValue, Message, StatusCode};
use transport::headers::NO_RESPONDERS;
use transport::{BusMessage, Headers, Subject};

/// Converts outgoing headers. Returns `None` if there are none, which saves the server work.
pub(crate) fn headers_to_send(headers: &Headers) -> Option<HeaderMap> {
    if headers.is_empty() {
        return None;
    }
    let mut map = HeaderMap::new();
    for (name, value) in headers.iter() {
        // `Headers` holds only valid names. If the library rejects one anyway, no client could read it.
        if let Ok(name) = name.parse::<HeaderName>() {
            map.insert(name, HeaderValue::from(value));
        }
    }
    Some(map)
}

pub(crate) fn received(message: Message) -> BusMessage {
    let subject = Subject::received(message.subject.as_str());
    let reply = message.reply.map(|reply| Subject::received(reply.as_str()));
    if message.status == Some(StatusCode::NO_RESPONDERS) {
        return BusMessage::no_responders(subject);
    }
    let headers = message
        .headers
        .map_or_else(Headers::new, |map| received_headers(&map));
    BusMessage {
        subject,
        reply,
        headers,
        payload: message.payload,
    }
}

/// Keeps the first value of every header that is within the limits, and ignores the rest.
fn received_headers(map: &HeaderMap) -> Headers {
    let mut headers = Headers::new();
    for (name, values) in map.iter() {
        let name = name.to_string();
        // Drop the `NO_RESPONDERS` header, so that other clients cannot fake the server's notice.
        if let Some(value) = values.first()
            && !name.eq_ignore_ascii_case(NO_RESPONDERS)
        {
            let _ = headers.set(name, value.as_str());
        }
    }
    headers
}
