//! Converts a host's frames to reports, commits them, and follows chunks to the worker that receives them.

use std::time::Duration;

use api::JsonText;
use api::socket::{HostFrame, HostFrameType};
use cluster::dispatch::{HostEvent, HostReport, RequestEvent, ServiceError, chunk_report};
use cluster::message::Body;
use cluster::outcome::Receipt;
use cluster::record::MessageFate;
use cluster::{Command, Outcome, codes};
use cluster_raft::state_machine::events::Topic;
use tokio::time::Instant;
use transport::{Address, MessageId};
use vm::Data;
use vm::Semantics;

use super::ServiceHosts;
use crate::gateway::queries::Message;
use crate::gateway::{Consistency, GatewayError, Wakeup};

/// How long a batch of chunks postpones the next attempt, like a heartbeat.
const CHUNKS_LEASE_MS: u64 = 30_000;
/// The length at which an error message is truncated.
const MESSAGE_CHARS_MAX: usize = 4_000;
/// How long [`ServiceHosts::is_processed`] waits.
const PROCESSING_WAIT: Duration = Duration::from_secs(10);

/// The reason why a frame has no event.
pub(super) enum Invalid {
    /// The frame lacks this field, which violates the protocol.
    Missing(&'static str),
    /// The handler's value cannot be delivered, which fails the call.
    Value(String),
}

/// Returns the event that a `working`, `chunks`, `answer`, `error` or `defer` frame reports.
pub(super) fn event_of(frame: &HostFrame) -> Result<HostEvent, Invalid> {
    let body = |what: &str, json: &JsonText| {
        parse(what, json)
            .and_then(|data| encode(what, data))
            .map_err(Invalid::Value)
    };
    let event = match frame.r#type {
        HostFrameType::Answer => RequestEvent::Answer(
            frame
                .value
                .as_ref()
                .map(|value| body("reply", value))
                .transpose()?,
        ),
        HostFrameType::Error => {
            let message = frame
                .message
                .as_ref()
                .and_then(|json| parse("message", json).ok());
            let message = message
                .as_ref()
                .and_then(Data::as_text)
                .map(|text| text.to_string_lossy());
            let status = frame.status.unwrap_or(500);
            let message =
                message.unwrap_or_else(|| format!("the service returned status {status}"));
            let error = service_error(status, &message, frame.body.as_ref());
            if frame.r#final {
                return Ok(HostEvent::FinalError(error));
            }
            RequestEvent::Error(ServiceError {
                retry_after_ms: frame.retry_after_ms,
                ..error
            })
        }
        HostFrameType::Chunks => {
            frame.stream.ok_or(Invalid::Missing("stream"))?;
            let offset = frame.offset.ok_or(Invalid::Missing("offset"))?;
            let json = frame
                .chunks
                .as_ref()
                .filter(|json| json.as_str().starts_with('['));
            let chunks =
                parse("chunk", json.ok_or(Invalid::Missing("chunks"))?).map_err(Invalid::Value)?;
            let report = chunk_report(1, offset, chunks.clone());
            let report =
                report.ok_or_else(|| "the service's chunk is nested too deeply".to_owned());
            report
                .and_then(|report| encode("chunk", report))
                .map_err(Invalid::Value)?;
            return Ok(HostEvent::Chunks {
                offset,
                chunks: Body::from_data(chunks),
                for_ms: CHUNKS_LEASE_MS,
            });
        }
        _ => {
            let for_ms = frame.for_ms.ok_or(Invalid::Missing("for_ms"))?;
            match &frame.progress {
                Some(progress) => RequestEvent::Progress {
                    for_ms,
                    body: body("progress", progress)?,
                },
                None => RequestEvent::Working { for_ms },
            }
        }
    };
    Ok(HostEvent::Request(event))
}

/// Returns the permanent error for a value that cannot be delivered.
pub(super) fn rejected_value(reason: &str) -> HostEvent {
    HostEvent::Request(RequestEvent::Error(ServiceError::new(
        codes::SERVICE_ANSWER,
        reason,
        false,
    )))
}

/// Builds the error of a service. Details that cannot be delivered are omitted.
pub(crate) fn service_error(status: u16, message: &str, body: Option<&JsonText>) -> ServiceError {
    let details =
        body.and_then(|body| Data::object_from([("body", parse("error", body).ok()?)]).ok());
    let message: String = message.chars().take(MESSAGE_CHARS_MAX).collect();
    ServiceError {
        status: Some(status),
        details: details.and_then(|details| encode("error", details).ok()),
        ..ServiceError::new(codes::SERVICE_ERROR, message, false)
    }
}

fn parse(what: &str, json: &JsonText) -> Result<Data, String> {
    vm::data::parse_foreign_json(json.as_str(), &vm::Limits::default(), true)
        .map_err(|error| format!("cannot deliver the service's {what}: {error}"))
}

fn encode(what: &str, data: Data) -> Result<Body, String> {
    let (body, max) = (Body::from_data(data), cluster::limits::BODY_BYTES_MAX);
    match body.bytes().len() {
        bytes if bytes > max => Err(format!(
            "the service's {what} has {bytes} bytes, which exceeds the message limit of {max} bytes"
        )),
        _ => Ok(body),
    }
}

impl ServiceHosts {
    /// Commits a report. The outcome is `Wanted`, or `Accepted` with the message that carries chunks to the caller.
    pub(super) async fn commit(&self, report: HostReport) -> Result<Outcome, GatewayError> {
        let shard = self.gateway.shard_of(&report.service)?;
        match self
            .gateway
            .propose(shard, Command::HostReport(report))
            .await?
        {
            Outcome::Rejected(rejection) => Err(GatewayError::Refused(rejection)),
            outcome => Ok(outcome),
        }
    }

    /// Ends a request that a handler has deferred, with a result or an error.
    ///
    /// # Errors
    /// If the call no longer waits, or the shard is unavailable.
    pub(crate) async fn finish(
        &self,
        service: Address,
        request: MessageId,
        result: Result<&JsonText, ServiceError>,
    ) -> Result<(), GatewayError> {
        self.check_supported()?;
        let event = match result {
            Ok(json) => {
                let reply = parse("reply", json).map_err(GatewayError::BadBody)?;
                HostEvent::Request(RequestEvent::Answer(Some(self.gateway.reply_body(reply)?)))
            }
            // Unlike a service's immediate 409, this one cannot mean that an earlier attempt is still in progress.
            Err(error) if error.status == Some(409) => HostEvent::FinalError(error),
            Err(error) => HostEvent::Request(RequestEvent::Error(error)),
        };
        match self
            .commit(HostReport {
                service,
                request,
                stream: None,
                event,
            })
            .await?
        {
            Outcome::Wanted(true) => Ok(()),
            _ => Err(GatewayError::LateReply),
        }
    }

    /// Fails while a node of the cluster runs a release that cannot apply reports.
    pub(crate) fn check_supported(&self) -> Result<(), GatewayError> {
        if self.gateway.supports(Semantics::streams_chunks) {
            Ok(())
        } else {
            Err(self.gateway.upgrade_in_progress())
        }
    }

    /// Waits a while for the caller to process a batch of chunks, and returns whether it has.
    pub(super) async fn is_processed(&self, batch: &Receipt) -> Result<bool, GatewayError> {
        let Some(caller) = &batch.instance else {
            return Ok(true);
        };
        let (gateway, deadline) = (&self.gateway, Instant::now() + PROCESSING_WAIT);
        let shard = gateway.shard_of(caller)?;
        let mut listener = gateway.listen(shard, Topic::Turn(batch.message));
        let mut consistency = listener.initial_consistency();
        loop {
            let record = gateway
                .query_shard(shard, Message(batch.message), consistency)
                .await?;
            let is_queued = match record {
                Some((record, _)) if record.fate != MessageFate::Waiting => return Ok(true),
                record => record.is_some(),
            };
            match listener.next(deadline).await {
                Wakeup::Event(_) => return Ok(true),
                Wakeup::Poll => consistency = Consistency::Linearisable,
                // The record of a processed message can be pruned.
                Wakeup::TimedOut => return Ok(!is_queued),
            }
        }
    }
}
