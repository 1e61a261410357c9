//! Delivers one stream message to a worker and acknowledges it.
//!
//! The idempotency key consists of the message's sequence number and timestamp, so it stays unique if the stream is
//! recreated.

use bytes::Bytes;
use cluster::codes;
use transport::{Address, BusMessage, Headers, Subject};

use super::super::feed::{PAUSE, deliver};
use crate::door::{Door, DoorError};

/// The fields that identify a redelivered message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum KnownBy {
    /// The sequence number alone. Consumers created by the first release of 0.1 keep using it, because their messages
    /// may have been committed under that key.
    Number,
    /// The sequence number and the stream's timestamp.
    Time,
}

/// The position of a message in its stream.
#[derive(Debug, PartialEq, Eq)]
struct Place<'s> {
    sequence: u64,
    /// The timestamp in Unix nanoseconds.
    time: &'s str,
}

impl Place<'_> {
    fn key(&self, stream: &str, known_by: KnownBy) -> String {
        let Place { sequence, time } = self;
        match known_by {
            KnownBy::Number => format!("jetstream:{stream}:{sequence}"),
            KnownBy::Time => format!("jetstream:{stream}:{sequence}:{time}"),
        }
    }
}

/// Delivers a message and acknowledges it.
///
/// # Errors
/// If delivery failed and the stream was asked to redeliver the message.
pub(super) async fn take(
    door: &Door,
    name: &Address,
    (stream, known_by): (&str, KnownBy),
    message: &BusMessage,
) -> Result<(), DoorError> {
    let Some(place) = message.reply.as_ref().and_then(place) else {
        tracing::warn!(worker = %name, stream, "ignoring a message that did not come from the stream");
        return Ok(());
    };
    let send = |known_by| deliver(door, name, message, Some(place.key(stream, known_by)));
    let mut sent = send(known_by).await;
    if known_by == KnownBy::Number && sent.as_ref().is_err_and(is_of_another) {
        sent = send(KnownBy::Time).await;
    }
    let sequence = place.sequence;
    let (answer, outcome) = match sent {
        Ok(()) => ("+ACK".to_owned(), Ok(())),
        Err(error) => {
            tracing::warn!(
                worker = %name, stream, sequence, %error,
                "cannot deliver a stream message to the worker"
            );
            if is_final(&error) {
                door.count_heard_refused();
                ("+TERM".to_owned(), Ok(()))
            } else {
                (
                    format!("-NAK {{\"delay\":{}}}", PAUSE.as_nanos()),
                    Err(error),
                )
            }
        }
    };
    let answered = door
        .bus()
        .respond(message, Headers::new(), Bytes::from(answer));
    if let Err(error) = answered.await {
        // The redelivery will be deduplicated.
        tracing::debug!(worker = %name, stream, sequence, %error, "cannot acknowledge a stream message");
    }
    outcome
}

/// Returns whether the sequence number was already used by an earlier stream with the same name.
fn is_of_another(error: &DoorError) -> bool {
    matches!(error, DoorError::Refused(refusal) if refusal.code == codes::KEY_REUSED)
}

/// Returns whether the error is permanent, so that redelivery is pointless.
fn is_final(error: &DoorError) -> bool {
    match error {
        DoorError::BadBody(_) | DoorError::TooLarge { .. } => true,
        DoorError::Refused(refusal) => refusal.code == codes::TOO_LARGE,
        _ => false,
    }
}

/// Parses a message's position from its reply subject,
/// `$JS.ACK.STREAM.CONSUMER.DELIVERED.SEQUENCE.CONSUMER_SEQUENCE.TIME.PENDING`. Some clusters insert a domain and an
/// account before the stream.
fn place(reply: &Subject) -> Option<Place<'_>> {
    let tokens: Vec<&str> = reply.as_str().split('.').collect();
    let (sequence, time) = match tokens.as_slice() {
        ["$JS", "ACK", _, _, _, sequence, _, time, _] => (sequence, time),
        ["$JS", "ACK", _, _, _, _, _, sequence, _, time, _, ..] => (sequence, time),
        _ => return None,
    };
    let sequence = sequence.parse().ok()?;
    Some(Place { sequence, time })
}

#[cfg(test)]
mod tests {
    use cluster::outcome::Refusal;

    use super::*;

    #[test]
    fn what_is_too_large_is_not_asked_for_again() {
        let refused = |code| DoorError::Refused(Refusal::new(code, ""));
        assert!(is_final(&DoorError::TooLarge { max: 1 }));
        assert!(is_final(&refused(codes::TOO_LARGE)));
        assert!(is_final(&DoorError::BadBody(String::new())));
        assert!(!is_final(&refused(codes::BUSY)));
        assert!(!is_final(&DoorError::NotReady));
    }

    #[test]
    fn the_place_of_a_message_stands_in_its_reply_subject() {
        let key = |text: &str, known_by| {
            let reply = Subject::new(text).unwrap();
            place(&reply).map(|place| place.key("ORDERS", known_by))
        };
        for text in [
            "$JS.ACK.ORDERS.c.1.42.7.1700000000.0",
            "$JS.ACK.hub.ACCOUNT.ORDERS.c.1.42.7.1700000000.0.x",
        ] {
            let by_time = key(text, KnownBy::Time);
            assert_eq!(by_time.as_deref(), Some("jetstream:ORDERS:42:1700000000"));
            let by_number = key(text, KnownBy::Number);
            assert_eq!(by_number.as_deref(), Some("jetstream:ORDERS:42"));
        }
        assert_eq!(key("$JS.ACK.ORDERS.c.1", KnownBy::Time), None);
        assert_eq!(key("orders.new", KnownBy::Time), None);
    }
}
