//! The messages of a stream, as a consumer delivers them or as the JetStream API returns them by number.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use cluster::record::StreamMark;
use serde::Deserialize;
use serde_json::json;
use transport::{BusMessage, Headers, Subject};

use super::consumer::{Consumer, StreamError, call_api, nanos_of};
use crate::gateway::Gateway;

/// A message with its location in the stream.
pub(super) struct StoredMessage {
    pub(super) mark: StreamMark,
    /// The message. The acknowledgement is sent to its reply subject.
    pub(super) message: BusMessage,
}

#[derive(Deserialize)]
struct Fetched {
    message: Encoded,
}

#[derive(Deserialize)]
struct Encoded {
    subject: String,
    seq: u64,
    /// The headers in their wire format, in Base64.
    #[serde(default)]
    hdrs: String,
    /// The payload, in Base64.
    #[serde(default)]
    data: String,
    /// The time at which the stream stored the message, in RFC 3339 format.
    time: String,
}

impl StoredMessage {
    /// Returns the message of a delivery. Returns `None` for a status message of the server, and for a late delivery from the
    /// worker's previous stream, which uses the same subjects.
    pub(super) fn delivered(message: BusMessage, stream: &str) -> Option<StoredMessage> {
        let mark = mark_of(message.reply.as_ref()?, stream)?;
        Some(StoredMessage { mark, message })
    }

    /// Fetches the first message at or after a sequence number, if there is one.
    pub(super) async fn fetch(
        consumer: &Consumer<'_>,
        first: u64,
    ) -> Result<Option<StoredMessage>, StreamError> {
        let call = format!("STREAM.MSG.GET.{}", consumer.stream);
        let wanted = json!({ "seq": first, "next_by_subj": ">" });
        let encoded = match call_api::<Fetched>(consumer.gateway, &call, Some(&wanted)).await {
            Err(StreamError::NoMessage) => return Ok(None),
            fetched => fetched?.message,
        };
        let sequence = encoded.seq;
        let (Some(time_ns), Ok(payload)) = (nanos_of(&encoded.time), STANDARD.decode(encoded.data))
        else {
            return Err(StreamError::Refused(format!(
                "JetStream returned message {sequence} in an unknown format"
            )));
        };
        let mark = StreamMark { sequence, time_ns };
        let message = BusMessage {
            subject: Subject::received(&encoded.subject),
            reply: Some(consumer.reply_subject(mark)),
            headers: parse_headers(&STANDARD.decode(encoded.hdrs).unwrap_or_default()),
            payload: payload.into(),
        };
        Ok(Some(StoredMessage { mark, message }))
    }
}

/// Acknowledges a message with `+ACK` or `+TERM`. If that is lost, the redelivery is recognised and acknowledged.
pub(super) async fn acknowledge(gateway: &Gateway, reply: Subject, verdict: &'static str) {
    let verdict = Bytes::from_static(verdict.as_bytes());
    if let Err(error) = gateway.bus().publish(reply, Headers::new(), verdict).await {
        tracing::debug!(%error, "cannot acknowledge a stream message");
    }
}

/// Keeps the headers that are valid, as the bus does for a delivery.
fn parse_headers(bytes: &[u8]) -> Headers {
    let mut headers = Headers::new();
    for line in String::from_utf8_lossy(bytes).lines().skip(1) {
        if let Some((name, value)) = line.split_once(':')
            && headers.get(name).is_none()
        {
            let _ = headers.set(name.to_owned(), value.trim());
        }
    }
    headers
}

/// Parses a reply subject, `$JS.ACK.STREAM.CONSUMER.DELIVERED.SEQUENCE.CONSUMER_SEQUENCE.TIME.PENDING`. Some clusters insert a
/// domain and an account before the stream.
fn mark_of(reply: &Subject, stream: &str) -> Option<StreamMark> {
    let tokens: Vec<&str> = reply.as_str().split('.').collect();
    let (sequence, time) = match tokens.as_slice() {
        ["$JS", "ACK", name, _, _, sequence, _, time, _] if *name == stream => (sequence, time),
        ["$JS", "ACK", _, _, name, _, _, sequence, _, time, _, ..] if *name == stream => {
            (sequence, time)
        }
        _ => return None,
    };
    Some(StreamMark {
        sequence: sequence.parse().ok()?,
        time_ns: time.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mark_is_parsed_from_the_reply_subject() {
        let mark = |text: &str| mark_of(&Subject::new(text).unwrap(), "ORDERS");
        let expected = StreamMark {
            sequence: 42,
            time_ns: 1_700_000_000,
        };
        for text in [
            "$JS.ACK.ORDERS.c.1.42.7.1700000000.0",
            "$JS.ACK.hub.ACCOUNT.ORDERS.c.1.42.7.1700000000.0.x",
        ] {
            assert_eq!(mark(text), Some(expected));
        }
        assert_eq!(mark("$JS.ACK.ORDERS.c.1"), None);
        assert_eq!(mark("$JS.ACK.REFUNDS.c.1.42.7.1700000000.0"), None);
        assert_eq!(mark("orders.new"), None);
    }

    #[test]
    fn a_fetched_message_keeps_its_trace_beside_an_unreadable_header() {
        let parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-1111111111111111-01";
        let rest = format!("\r\ntraceparent: {parent}\r\n\r\n");
        let headers = parse_headers(&[b"NATS/1.0\r\nCity: Z\xfc", rest.as_bytes()].concat());
        assert_eq!(headers.get("traceparent"), Some(parent));
    }
}
