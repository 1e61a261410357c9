//! Delivers one stream message to a worker and acknowledges it.
//!
//! The idempotency key consists of the message's sequence number and timestamp, so it stays unique if the stream is
//! recreated.

use bytes::Bytes;
use cluster::codes;
use transport::{Address, BusMessage, Headers, Subject};

use super::super::feed::{RETRY_DELAY, deliver};
use crate::gateway::{Gateway, GatewayError};
use crate::subscriptions::status::SubscriptionStatus;

/// The fields of a stream message that form its idempotency key, by which redeliveries are recognised.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DedupKey {
    /// The sequence number alone. Consumers created by the first release of 0.1 keep using it, because their messages
    /// may have been committed under that key.
    Number,
    /// The sequence number and the stream's timestamp.
    Time,
}

#[derive(Debug, PartialEq, Eq)]
struct StreamPosition<'s> {
    sequence: u64,
    /// The timestamp in Unix nanoseconds.
    time: &'s str,
}

impl StreamPosition<'_> {
    fn key(&self, stream: &str, dedup_key: DedupKey) -> String {
        let StreamPosition { sequence, time } = self;
        match dedup_key {
            DedupKey::Number => format!("jetstream:{stream}:{sequence}"),
            DedupKey::Time => format!("jetstream:{stream}:{sequence}:{time}"),
        }
    }
}

/// Delivers a message and acknowledges it.
///
/// # Errors
/// If delivery failed and the stream was asked to redeliver the message.
pub(super) async fn process(
    gateway: &Gateway,
    status: &SubscriptionStatus,
    name: &Address,
    (stream, dedup_key): (&str, DedupKey),
    message: &BusMessage,
) -> Result<(), GatewayError> {
    let Some(origin) = message.reply.as_ref().and_then(position) else {
        tracing::warn!(worker = %name, stream, "ignoring a message that did not come from the stream");
        return Ok(());
    };
    let send = |dedup_key| deliver(gateway, name, message, Some(origin.key(stream, dedup_key)));
    let mut sent = send(dedup_key).await;
    if dedup_key == DedupKey::Number && sent.as_ref().is_err_and(is_key_reused) {
        sent = send(DedupKey::Time).await;
    }
    let sequence = origin.sequence;
    let (ack, outcome) = match sent {
        Ok(()) => ("+ACK".to_owned(), Ok(())),
        Err(error) => {
            tracing::warn!(
                worker = %name, stream, sequence, %error,
                "cannot deliver a stream message to the worker"
            );
            if is_final(&error) {
                status.count_rejected();
                ("+TERM".to_owned(), Ok(()))
            } else {
                (
                    format!("-NAK {{\"delay\":{}}}", RETRY_DELAY.as_nanos()),
                    Err(error),
                )
            }
        }
    };
    let acked = gateway
        .bus()
        .respond(message, Headers::new(), Bytes::from(ack));
    if let Err(error) = acked.await {
        // The redelivery will be deduplicated.
        tracing::debug!(worker = %name, stream, sequence, %error, "cannot acknowledge a stream message");
    }
    outcome
}

/// Returns whether the sequence number was already used by an earlier stream with the same name.
fn is_key_reused(error: &GatewayError) -> bool {
    matches!(error, GatewayError::Refused(refusal) if refusal.code == codes::KEY_REUSED)
}

/// Returns whether the error is permanent, so that redelivery is pointless.
fn is_final(error: &GatewayError) -> bool {
    match error {
        GatewayError::BadBody(_) | GatewayError::TooLarge { .. } => true,
        GatewayError::Refused(refusal) => refusal.code == codes::TOO_LARGE,
        _ => false,
    }
}

/// Parses a message's position from its reply subject,
/// `$JS.ACK.STREAM.CONSUMER.DELIVERED.SEQUENCE.CONSUMER_SEQUENCE.TIME.PENDING`. Some clusters insert a domain and an
/// account before the stream.
fn position(reply: &Subject) -> Option<StreamPosition<'_>> {
    let tokens: Vec<&str> = reply.as_str().split('.').collect();
    let (sequence, time) = match tokens.as_slice() {
        ["$JS", "ACK", _, _, _, sequence, _, time, _] => (sequence, time),
        ["$JS", "ACK", _, _, _, _, _, sequence, _, time, _, ..] => (sequence, time),
        _ => return None,
    };
    let sequence = sequence.parse().ok()?;
    Some(StreamPosition { sequence, time })
}

#[cfg(test)]
mod tests {
    use cluster::outcome::Rejection;

    use super::*;

    #[test]
    fn oversized_messages_are_not_redelivered() {
        let refused = |code| GatewayError::Refused(Rejection::new(code, ""));
        assert!(is_final(&GatewayError::TooLarge { max: 1 }));
        assert!(is_final(&refused(codes::TOO_LARGE)));
        assert!(is_final(&GatewayError::BadBody(String::new())));
        assert!(!is_final(&refused(codes::BUSY)));
        assert!(!is_final(&GatewayError::NotReady));
    }

    #[test]
    fn the_position_is_parsed_from_the_reply_subject() {
        let key = |text: &str, dedup_key| {
            let reply = Subject::new(text).unwrap();
            position(&reply).map(|origin| origin.key("ORDERS", dedup_key))
        };
        for text in [
            "$JS.ACK.ORDERS.c.1.42.7.1700000000.0",
            "$JS.ACK.hub.ACCOUNT.ORDERS.c.1.42.7.1700000000.0.x",
        ] {
            let by_time = key(text, DedupKey::Time);
            assert_eq!(by_time.as_deref(), Some("jetstream:ORDERS:42:1700000000"));
            let by_number = key(text, DedupKey::Number);
            assert_eq!(by_number.as_deref(), Some("jetstream:ORDERS:42"));
        }
        assert_eq!(key("$JS.ACK.ORDERS.c.1", DedupKey::Time), None);
        assert_eq!(key("orders.new", DedupKey::Time), None);
    }
}
