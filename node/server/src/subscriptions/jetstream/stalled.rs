//! Unblocks a consumer whose oldest message stays unacknowledged.
//!
//! The client library drops its connection if a subject or header is not UTF-8, so such a message never arrives,
//! however often it is redelivered. This module fetches it through the JetStream API instead and delivers it under its
//! usual idempotency key, so it reaches the worker once even if a redelivery succeeds too.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Deserialize;
use serde_json::json;
use transport::{Address, BusMessage, Headers, Subject};

use super::super::feed::IN_FLIGHT;
use super::consumer::{Consumer, ConsumerInfo, StreamError, call_api};
use super::message::{DedupKey, process};
use crate::subscriptions::status::SubscriptionStatus;

#[derive(Deserialize)]
struct Fetched {
    message: Stored,
}

/// A message as the stream stores it.
#[derive(Deserialize)]
struct Stored {
    subject: String,
    seq: u64,
    /// The payload, in Base64.
    #[serde(default)]
    data: String,
    /// The time at which the stream stored the message, in RFC 3339 format.
    time: String,
}

/// Processes the unacknowledged messages of a stalled consumer, oldest first, until none is left or there is no
/// progress.
///
/// # Errors
/// If a message cannot be fetched or the worker does not accept it.
pub(super) async fn resolve(
    consumer: &Consumer<'_>,
    status: &SubscriptionStatus,
    (name, dedup_key): (&Address, DedupKey),
    mut info: ConsumerInfo,
) -> Result<(), StreamError> {
    for _ in 0..IN_FLIGHT {
        let through = info.acked_through();
        let (sequence, message) = fetch(consumer, through + 1).await?;
        let processed = process(
            consumer.gateway,
            status,
            name,
            (consumer.stream, dedup_key),
            &message,
        )
        .await;
        processed.map_err(|error| {
            StreamError::Refused(format!("stream message {sequence} was rejected: {error}"))
        })?;
        // Wait before checking progress, because the NATS server processes acknowledgements asynchronously.
        tokio::time::sleep(ACKNOWLEDGE_PAUSE).await;
        info = consumer.info().await?;
        if info.num_ack_pending == 0 || info.acked_through() == through {
            break;
        }
    }
    Ok(())
}

const ACKNOWLEDGE_PAUSE: std::time::Duration = std::time::Duration::from_millis(20);

/// Fetches the first message at or after `first`, with the reply subject that a delivery would have.
async fn fetch(consumer: &Consumer<'_>, first: u64) -> Result<(u64, BusMessage), StreamError> {
    let Consumer {
        gateway,
        stream,
        name,
    } = consumer;
    let wanted = json!({ "seq": first, "next_by_subj": ">" });
    let fetched: Fetched =
        call_api(gateway, &format!("STREAM.MSG.GET.{stream}"), Some(&wanted)).await?;
    let Stored {
        subject,
        seq,
        data,
        time,
    } = fetched.message;
    let time = chrono::DateTime::parse_from_rfc3339(&time).ok();
    let time = time.and_then(|time| time.timestamp_nanos_opt());
    let (Some(time), Ok(payload)) = (time, STANDARD.decode(data)) else {
        return Err(StreamError::Refused(format!(
            "JetStream returned message {seq} in an unknown format"
        )));
    };
    let reply = format!("$JS.ACK.{stream}.{name}.1.{seq}.0.{time}.0");
    let message = BusMessage {
        subject: Subject::received(&subject),
        reply: Some(Subject::received(&reply)),
        headers: Headers::new(),
        payload: payload.into(),
    };
    Ok((seq, message))
}
