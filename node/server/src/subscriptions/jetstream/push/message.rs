//! Delivers one stream message to a worker and acknowledges it.
//!
//! The idempotency key consists of the message's sequence number and timestamp, so it stays unique if the stream is
//! recreated.

use bytes::Bytes;
use cluster::codes;
use cluster::record::StreamMark;
use transport::{Address, BusMessage, Headers};

use crate::gateway::{Gateway, GatewayError};
use crate::subscriptions::feed::{RETRY_DELAY, deliver};
use crate::subscriptions::jetstream::stored_message::StoredMessage;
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

impl DedupKey {
    fn of(self, stream: &str, mark: StreamMark) -> String {
        let StreamMark { sequence, time_ns } = mark;
        match self {
            DedupKey::Number => format!("jetstream:{stream}:{sequence}"),
            DedupKey::Time => format!("jetstream:{stream}:{sequence}:{time_ns}"),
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
    message: BusMessage,
) -> Result<(), GatewayError> {
    let Some(StoredMessage { mark, message }) = &StoredMessage::delivered(message, stream) else {
        tracing::warn!(worker = %name, stream, "ignoring a message that did not come from the stream");
        return Ok(());
    };
    let send = |key: DedupKey| deliver(gateway, name, message, Some(key.of(stream, *mark)));
    let mut sent = send(dedup_key).await;
    if dedup_key == DedupKey::Number && sent.as_ref().is_err_and(is_key_reused) {
        sent = send(DedupKey::Time).await;
    }
    let sequence = mark.sequence;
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
    fn the_keys_are_those_of_the_last_release() {
        let mark = StreamMark {
            sequence: 42,
            time_ns: 1_700_000_000,
        };
        assert_eq!(
            DedupKey::Time.of("ORDERS", mark),
            "jetstream:ORDERS:42:1700000000"
        );
        assert_eq!(DedupKey::Number.of("ORDERS", mark), "jetstream:ORDERS:42");
    }
}
