//! JetStream's interface, as far as a subscription needs it: a durable consumer that delivers to a subject of the
//! cluster, and what becomes of it. The listener comes before it, the server of the bus after it.
//! Guarantees: what is gone is told from what cannot be said now.
//! Leaves to others: when something is asked, and what follows.
//!
//! The protocol: docs.nats.io, "JetStream wire API" (`$JS.API.CONSUMER.…`, `$JS.API.STREAM.INFO`).

use std::time::Duration;

use bytes::Bytes;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use transport::{BusError, Headers, Subject};

use super::super::feed::IN_FLIGHT;
use crate::door::Door;

/// How long a message may be on its way into the log before the stream delivers it again: longer than the
/// door tries.
const ACKNOWLEDGE_WITHIN: Duration = Duration::from_secs(30);
/// How long the server may take to answer a call.
const CALL_DEADLINE: Duration = Duration::from_secs(5);

/// Why JetStream did not do what it was asked.
#[derive(Debug, thiserror::Error)]
pub(super) enum StreamError {
    /// There is no such stream or consumer.
    #[error("{0}")]
    Gone(String),
    /// It refuses, or cannot be asked now.
    #[error("{0}")]
    Refused(String),
}

/// A consumer by its name, there or not.
pub(super) struct Consumer<'d> {
    pub(super) door: &'d Door,
    pub(super) stream: &'d str,
    pub(super) name: String,
}

/// What a consumer says of itself.
#[derive(Debug, Deserialize)]
pub(super) struct ConsumerInfo {
    /// When it was made: tells it from an earlier one of its name.
    pub(super) created: String,
    ack_floor: AckFloor,
    /// Messages that were delivered and not acknowledged.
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
    /// The number up to which every message of the stream was acknowledged.
    pub(super) fn heard_through(&self) -> u64 {
        // Before its first acknowledgement, a consumer may report 0 wherever it started.
        let skipped = self.config.opt_start_seq.saturating_sub(1);
        self.ack_floor.stream_seq.max(skipped)
    }
}

impl Consumer<'_> {
    /// Looks whether it is there, and how far it is.
    pub(super) async fn info(&self) -> Result<ConsumerInfo, StreamError> {
        self.call("INFO", None).await
    }

    /// Makes it, to deliver to `subject` all messages of the stream from number `first` on.
    pub(super) async fn make(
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

    /// Takes it away. One that is not there is as good.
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
        ask(self.door, &call, body).await
    }
}

/// What a stream says of itself.
#[derive(Debug, Deserialize)]
pub(super) struct StreamInfo {
    /// When it was made: tells it from an earlier one of its name.
    pub(super) created: String,
    config: StreamConfig,
}

#[derive(Debug, Deserialize)]
struct StreamConfig {
    retention: String,
}

impl StreamInfo {
    /// Whether it forgets what was acknowledged. A consumer of such a stream begins at its first message and nowhere
    /// else.
    pub(super) fn is_work_queue(&self) -> bool {
        self.config.retention == "workqueue"
    }
}

/// Looks whether a stream is there.
pub(super) async fn stream_info(door: &Door, stream: &str) -> Result<StreamInfo, StreamError> {
    match ask(door, &format!("STREAM.INFO.{stream}"), None).await {
        Err(StreamError::Gone(_)) => Err(StreamError::Gone(format!(
            "there is no stream {stream}; it is heard once it is made"
        ))),
        known => known,
    }
}

/// Calls JetStream's interface.
pub(super) async fn ask<T: DeserializeOwned>(
    door: &Door,
    call: &str,
    body: Option<&Value>,
) -> Result<T, StreamError> {
    let refused = |error: &dyn std::fmt::Display| StreamError::Refused(error.to_string());
    let subject = Subject::new(&format!("$JS.API.{call}")).map_err(|error| refused(&error))?;
    let payload = body.map_or(Bytes::new(), |body| Bytes::from(body.to_string()));
    let asked = door
        .bus()
        .request(subject, Headers::new(), payload, CALL_DEADLINE);
    let answer = asked.await.map_err(|error| match error {
        BusError::NoResponders { .. } => {
            refused(&"the bus has no JetStream: a NATS server with `--jetstream` has it")
        }
        error => refused(&error),
    })?;
    read(&answer.payload)
}

/// What an answer says: errors come as answers too.
fn read<T: DeserializeOwned>(payload: &[u8]) -> Result<T, StreamError> {
    let answer: Value = serde_json::from_slice(payload)
        .map_err(|error| StreamError::Refused(format!("JetStream's answer is no JSON: {error}")))?;
    if let Some(error) = answer.get("error") {
        let said = error["description"].as_str().unwrap_or("an error");
        return Err(match error["code"].as_u64() {
            Some(404) => StreamError::Gone(said.to_owned()),
            _ => StreamError::Refused(format!("JetStream says: {said}")),
        });
    }
    serde_json::from_value(answer)
        .map_err(|error| StreamError::Refused(format!("JetStream's answer is unknown: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_gone_is_told_from_what_cannot_be_said_now() {
        let info = br#"{"created":"2026-12-18T10:00:00.5Z","ack_floor":{"stream_seq":7},"x":1}"#;
        assert_eq!(read::<ConsumerInfo>(info).unwrap().heard_through(), 7);
        let gone = br#"{"error":{"code":404,"err_code":10014,"description":"consumer not found"}}"#;
        assert!(matches!(
            read::<ConsumerInfo>(gone),
            Err(StreamError::Gone(said)) if said == "consumer not found"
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
