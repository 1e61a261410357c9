//! Messages and headers of ours as those of the client library, and back.
//! Before it: `bus`, with what is to be sent; `subscriber` and `inbox`, with what arrived.
//! After it: the other side.
//! Guarantees: what we send is read back equal; what foreign clients send is bounded.
//! Leaves to others: the meaning of headers (`transport::headers`).

use async_nats::{HeaderMap, HeaderName, HeaderValue, Message, StatusCode};
use transport::headers::NOBODY_LISTENS;
use transport::{BusMessage, Headers, Subject};

/// The headers to send; none where there are none, which saves the server work.
pub(crate) fn headers_to_send(headers: &Headers) -> Option<HeaderMap> {
    if headers.is_empty() {
        return None;
    }
    let mut map = HeaderMap::new();
    for (name, value) in headers.iter() {
        // `Headers` holds only names and values that are valid here; a name that the library
        // still refuses would be a header that no client can read.
        if let Ok(name) = name.parse::<HeaderName>() {
            map.insert(name, HeaderValue::from(value));
        }
    }
    Some(map)
}

/// A message as it arrived.
pub(crate) fn received(message: Message) -> BusMessage {
    let subject = Subject::received(message.subject.as_str());
    let reply = message.reply.map(|reply| Subject::received(reply.as_str()));
    if message.status == Some(StatusCode::NO_RESPONDERS) {
        return BusMessage::nobody_listens(subject);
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

/// The first value of every header that is within our limits; foreign clients may send others.
fn received_headers(map: &HeaderMap) -> Headers {
    let mut headers = Headers::new();
    for (name, values) in map.iter() {
        let name = name.to_string();
        // Only the server knows that nobody listens.
        if let Some(value) = values.first()
            && !name.eq_ignore_ascii_case(NOBODY_LISTENS)
        {
            let _ = headers.set(name, value.as_str());
        }
    }
    headers
}
