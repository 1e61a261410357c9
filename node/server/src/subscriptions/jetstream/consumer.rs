//! A minimal JetStream API client for durable consumers.
//!
//! Errors distinguish a missing stream or consumer from other failures. See "JetStream wire API" on docs.nats.io
//! (`$JS.API.CONSUMER.…`, `$JS.API.STREAM.INFO`).

use std::time::Duration;

use bytes::Bytes;
use cluster::record::StreamMark;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use transport::{Address, BusError, Headers, Subject};

use crate::gateway::{Gateway, GatewayError};

/// How long JetStream waits for an acknowledgement before redelivering. Longer than the gateway tries to commit.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_secs(30);
const CALL_DEADLINE: Duration = Duration::from_secs(5);
/// JetStream's `err_code` for a missing message, which has the same status as a missing stream.
const NO_MESSAGE: u64 = 10_037;
/// The description of a pull consumer that has replaced a push consumer.
pub(super) const AFTER_UPGRADE: &str = "Continues the consumer of an earlier release of Troupe";

/// A failed JetStream operation.
#[derive(Debug, thiserror::Error)]
pub(super) enum StreamError {
    /// The stream or consumer does not exist.
    #[error("{0}")]
    Gone(String),
    /// The stream has no such message.
    #[error("no message found")]
    NoMessage,
    /// JetStream rejected the request or is unavailable.
    #[error("{0}")]
    Refused(String),
}

impl StreamError {
    pub(super) fn refused(reason: impl std::fmt::Display) -> StreamError {
        StreamError::Refused(reason.to_string())
    }
}

impl From<GatewayError> for StreamError {
    fn from(error: GatewayError) -> StreamError {
        StreamError::refused(error)
    }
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
    ack_floor: Sequences,
    #[serde(default)]
    delivered: Sequences,
    /// Whether a node subscribes to the deliveries of a push consumer.
    #[serde(default)]
    pub(super) push_bound: bool,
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
    #[serde(default)]
    description: String,
}

#[derive(Debug, Default, Deserialize)]
struct Sequences {
    stream_seq: u64,
}

impl ConsumerInfo {
    /// Returns the sequence number up to which all messages are acknowledged.
    pub(super) fn acked_through(&self) -> u64 {
        // Before its first acknowledgement, a consumer may report 0 even if it started later in the stream.
        let skipped = self.config.opt_start_seq.saturating_sub(1);
        self.ack_floor.stream_seq.max(skipped)
    }

    /// Returns the sequence number up to which all messages have been delivered at least once.
    pub(super) fn delivered_through(&self) -> u64 {
        self.delivered.stream_seq.max(self.acked_through())
    }
}

impl<'d> Consumer<'d> {
    /// Returns a worker's consumer, whose name is unique to the cluster, namespace and worker.
    pub(super) fn pulling(gateway: &'d Gateway, name: &Address, stream: &'d str) -> Consumer<'d> {
        let subject = gateway.groups().subjects().stream(name);
        Consumer {
            gateway,
            stream,
            name: format!("{subject}.pull").replace('.', "+"),
        }
    }

    /// Fetches the consumer's status.
    pub(super) async fn info(&self) -> Result<ConsumerInfo, StreamError> {
        self.call("INFO", None).await
    }

    /// Creates the consumer, with further settings in `config`. It starts after the sequence number `through`.
    pub(super) async fn create(
        &self,
        stream: &StreamInfo,
        mut config: Value,
        through: u64,
    ) -> Result<ConsumerInfo, StreamError> {
        config["durable_name"] = json!(self.name);
        config["deliver_policy"] = json!("all");
        config["ack_policy"] = json!("explicit");
        config["ack_wait"] = json!(ACKNOWLEDGE_WITHIN.as_nanos() as u64);
        config["max_deliver"] = json!(-1);
        config["replay_policy"] = json!("instant");
        if through > 0 && !stream.is_work_queue() {
            config["deliver_policy"] = json!("by_start_sequence");
            config["opt_start_seq"] = json!(through + 1);
        }
        let settings = json!({ "stream_name": self.stream, "config": config });
        let created = self.call("DURABLE.CREATE", Some(&settings)).await?;
        if stream_info(self.gateway, self.stream).await?.created != stream.created {
            // The position does not apply to the new stream.
            self.remove().await?;
            return Err(StreamError::Gone("the stream was recreated".to_owned()));
        }
        Ok(created)
    }

    /// Like [`Consumer::info`], but returns `None` if the consumer does not exist.
    pub(super) async fn find(&self) -> Result<Option<ConsumerInfo>, StreamError> {
        match self.info().await {
            Err(StreamError::Gone(_)) => Ok(None),
            known => known.map(Some),
        }
    }

    /// Returns the position of a consumer that has replaced a push consumer. A backup from before that upgrade has no position,
    /// although its workers have processed a part of the stream.
    pub(super) async fn position_after_upgrade(&self) -> Result<Option<u64>, StreamError> {
        let info = self.find().await?;
        let info = info.filter(|it| it.config.description == AFTER_UPGRADE);
        Ok(info.map(|it| it.acked_through()))
    }

    /// Requests messages, which arrive at `inbox`.
    pub(super) async fn pull(&self, inbox: Subject, request: &Value) -> Result<(), StreamError> {
        let subject = format!("$JS.API.CONSUMER.MSG.NEXT.{}.{}", self.stream, self.name);
        let subject = Subject::new(&subject).map_err(StreamError::refused)?;
        let (bus, payload) = (self.gateway.bus(), Bytes::from(request.to_string()));
        let sent = bus.publish_with_reply(subject, inbox, Headers::new(), payload);
        sent.await.map_err(StreamError::refused)
    }

    /// Returns a subject on which a message can be acknowledged without its delivery.
    pub(super) fn reply_subject(&self, mark: StreamMark) -> Subject {
        let (stream, name) = (self.stream, &self.name);
        let StreamMark { sequence, time_ns } = mark;
        Subject::received(&format!(
            "$JS.ACK.{stream}.{name}.1.{sequence}.0.{time_ns}.0"
        ))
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
    state: StreamState,
}

#[derive(Debug, Deserialize)]
struct StreamState {
    messages: u64,
    first_seq: u64,
    first_ts: String,
    last_seq: u64,
    last_ts: String,
}

#[derive(Debug, Deserialize)]
struct StreamConfig {
    retention: String,
    #[serde(default)]
    first_seq: u64,
    mirror: Option<IgnoredAny>,
}

impl StreamInfo {
    /// Returns whether the stream deletes acknowledged messages. Its consumers must start at the first message.
    pub(super) fn is_work_queue(&self) -> bool {
        self.config.retention == "workqueue"
    }

    /// Returns whether the stream deletes the messages that no consumer waits for.
    pub(super) fn needs_interest(&self) -> bool {
        self.config.retention == "interest"
    }

    pub(super) fn created_ns(&self) -> u64 {
        nanos_of(&self.created).unwrap_or(0)
    }

    /// Returns the number up to which the stream has no messages left.
    pub(super) fn deleted_through(&self) -> u64 {
        self.state.first_seq.saturating_sub(1)
    }

    /// Returns the number before the first message that the stream ever had. A mirror or a restored copy does not reveal it.
    pub(super) fn origin(&self) -> Option<u64> {
        let has_older_message =
            self.state.messages > 0 && nanos_of(&self.state.first_ts) < nanos_of(&self.created);
        let is_copy = self.config.mirror.is_some() || has_older_message;
        (!is_copy).then(|| self.config.first_seq.saturating_sub(1))
    }

    /// Returns the mark of the last message that the stream has stored, even if that is deleted.
    pub(super) fn last(&self) -> StreamMark {
        StreamMark {
            sequence: self.state.last_seq,
            time_ns: nanos_of(&self.state.last_ts).unwrap_or(0),
        }
    }
}

/// Converts a time in RFC 3339 format to Unix nanoseconds.
pub(super) fn nanos_of(time: &str) -> Option<u64> {
    let time = chrono::DateTime::parse_from_rfc3339(time).ok()?;
    time.timestamp_nanos_opt()?.try_into().ok()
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
    let subject = Subject::new(&format!("$JS.API.{call}")).map_err(StreamError::refused)?;
    let payload = body.map_or(Bytes::new(), |body| Bytes::from(body.to_string()));
    let request = gateway
        .bus()
        .request(subject, Headers::new(), payload, CALL_DEADLINE);
    let response = request.await.map_err(|error| match error {
        BusError::NoResponders { .. } => StreamError::refused(
            "JetStream is not enabled; start the NATS server with `--jetstream`",
        ),
        error => StreamError::refused(error),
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
            _ if error["err_code"] == NO_MESSAGE => StreamError::NoMessage,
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
        let empty = br#"{"error":{"code":404,"err_code":10037,"description":"no message found"}}"#;
        assert!(matches!(read::<Value>(empty), Err(StreamError::NoMessage)));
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
