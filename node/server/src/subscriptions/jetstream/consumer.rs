//! A minimal JetStream API client for durable push consumers.
//!
//! Errors distinguish a missing stream or consumer from other failures. See "JetStream wire API" on docs.nats.io
//! (`$JS.API.CONSUMER.…`, `$JS.API.STREAM.INFO`).

use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use transport::{BusError, Headers, Subject};

use super::super::feed::IN_FLIGHT;
use crate::gateway::Gateway;

/// How long JetStream waits for an acknowledgement before redelivering. Longer than the gateway tries to commit.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_secs(30);
const CALL_DEADLINE: Duration = Duration::from_secs(5);

/// A failed JetStream operation.
#[derive(Debug, thiserror::Error)]
pub(super) enum StreamError {
    /// The stream or consumer does not exist.
    #[error("{0}")]
    Gone(String),
    /// JetStream rejected the request or is unavailable.
    #[error("{0}")]
    Refused(String),
}

/// A handle to a consumer, which may not exist yet.
pub(super) struct Consumer<'d> {
    pub(super) gateway: &'d Gateway,
    pub(super) stream: &'d str,
    pub(super) name: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct ConsumerInfo {
    /// The creation time, which distinguishes consumers with the same name.
    pub(super) created: String,
    ack_floor: AckFloor,
    /// The number of delivered but unacknowledged messages.
    #[serde(default)]
    pub(super) num_ack_pending: u64,
    #[serde(default)]
    config: ConsumerConfig,
}

#[derive(Debug, Default, Deserialize)]
struct ConsumerConfig {
    #[serde(default)]
    opt_start_seq: u64,
}

#[derive(Debug, Deserialize)]
struct AckFloor {
    stream_seq: u64,
}

impl ConsumerInfo {
    /// Returns the sequence number up to which all messages are acknowledged.
    pub(super) fn acked_through(&self) -> u64 {
        // Before its first acknowledgement, a consumer may report 0 even if it started later in the stream.
        let skipped = self.config.opt_start_seq.saturating_sub(1);
        self.ack_floor.stream_seq.max(skipped)
    }
}

impl Consumer<'_> {
    /// Fetches the consumer's status.
    pub(super) async fn info(&self) -> Result<ConsumerInfo, StreamError> {
        self.call("INFO", None).await
    }

    /// Creates the consumer, delivering to `subject` from sequence number `first`.
    pub(super) async fn create(
        &self,
        subject: &Subject,
        first: u64,
    ) -> Result<ConsumerInfo, StreamError> {
        let mut config = json!({
            "durable_name": self.name,
            "deliver_subject": subject.as_str(),
            "deliver_group": self.name,
            "deliver_policy": "all",
            "ack_policy": "explicit",
            "ack_wait": ACKNOWLEDGE_WITHIN.as_nanos() as u64,
            "max_ack_pending": IN_FLIGHT,
            "max_deliver": -1,
            "replay_policy": "instant",
        });
        if first > 1 {
            config["deliver_policy"] = json!("by_start_sequence");
            config["opt_start_seq"] = json!(first);
        }
        let settings = json!({ "stream_name": self.stream, "config": config });
        self.call("DURABLE.CREATE", Some(&settings)).await
    }

    /// Deletes the consumer if it exists.
    pub(super) async fn remove(&self) -> Result<(), StreamError> {
        match self.call::<Value>("DELETE", None).await {
            Ok(_) | Err(StreamError::Gone(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn call<T: DeserializeOwned>(
        &self,
        verb: &str,
        body: Option<&Value>,
    ) -> Result<T, StreamError> {
        let call = format!("CONSUMER.{verb}.{}.{}", self.stream, self.name);
        call_api(self.gateway, &call, body).await
    }
}

#[derive(Debug, Deserialize)]
pub(super) struct StreamInfo {
    /// The creation time, which distinguishes streams with the same name.
    pub(super) created: String,
    config: StreamConfig,
}

#[derive(Debug, Deserialize)]
struct StreamConfig {
    retention: String,
}

impl StreamInfo {
    /// Returns whether the stream deletes acknowledged messages. Its consumers must start at the first message.
    pub(super) fn is_work_queue(&self) -> bool {
        self.config.retention == "workqueue"
    }
}

/// Fetches the status of a stream.
pub(super) async fn stream_info(
    gateway: &Gateway,
    stream: &str,
) -> Result<StreamInfo, StreamError> {
    match call_api(gateway, &format!("STREAM.INFO.{stream}"), None).await {
        Err(StreamError::Gone(_)) => Err(StreamError::Gone(format!(
            "stream {stream} does not exist; it will be consumed once it is created"
        ))),
        known => known,
    }
}

pub(super) async fn call_api<T: DeserializeOwned>(
    gateway: &Gateway,
    call: &str,
    body: Option<&Value>,
) -> Result<T, StreamError> {
    let refused = |error: &dyn std::fmt::Display| StreamError::Refused(error.to_string());
    let subject = Subject::new(&format!("$JS.API.{call}")).map_err(|error| refused(&error))?;
    let payload = body.map_or(Bytes::new(), |body| Bytes::from(body.to_string()));
    let request = gateway
        .bus()
        .request(subject, Headers::new(), payload, CALL_DEADLINE);
    let response = request.await.map_err(|error| match error {
        BusError::NoResponders { .. } => {
            refused(&"JetStream is not enabled; start the NATS server with `--jetstream`")
        }
        error => refused(&error),
    })?;
    read(&response.payload)
}

/// Parses an API response, which may be an error.
fn read<T: DeserializeOwned>(payload: &[u8]) -> Result<T, StreamError> {
    let response: Value = serde_json::from_slice(payload).map_err(|error| {
        StreamError::Refused(format!("JetStream returned invalid JSON: {error}"))
    })?;
    if let Some(error) = response.get("error") {
        let description = error["description"].as_str().unwrap_or("unknown error");
        return Err(match error["code"].as_u64() {
            Some(404) => StreamError::Gone(description.to_owned()),
            _ => StreamError::Refused(format!("JetStream error: {description}")),
        });
    }
    serde_json::from_value(response)
        .map_err(|error| StreamError::Refused(format!("unexpected JetStream response: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn not_found_is_distinguished_from_other_errors() {
        let info = br#"{"created":"2026-12-18T10:00:00.5Z","ack_floor":{"stream_seq":7},"x":1}"#;
        assert_eq!(read::<ConsumerInfo>(info).unwrap().acked_through(), 7);
        let gone = br#"{"error":{"code":404,"err_code":10014,"description":"consumer not found"}}"#;
        assert!(matches!(
            read::<ConsumerInfo>(gone),
            Err(StreamError::Gone(description)) if description == "consumer not found"
        ));
        for other in [
            br#"{"error":{"code":503,"description":"temporarily unavailable"}}"#.as_slice(),
            b"{}",
            b"no JSON",
        ] {
            let read = read::<ConsumerInfo>(other);
            assert!(matches!(read, Err(StreamError::Refused(_))), "{read:?}");
        }
    }
}
