//! Applies the reports of service hosts, including their streams of chunks.
//!
//! Each execution of a handler that emits chunks has its own stream. A call has one current stream, whose chunks reach
//! the caller in order and once. A stream that starts later replaces it, and the replaced execution can then neither
//! add chunks nor answer. The last stream that a caller receives therefore never belongs to an abandoned execution that
//! is still running.

use serde::{Deserialize, Serialize};
use transport::MessageId;
use vm::Intent;

use super::ShardError;
use crate::entries::action::Action;
use crate::entries::dispatch::{HostEvent, HostReport, RequestEvent, ServiceReport, chunk_report};
use crate::entries::outcome::{Outcome, Progress, Receipt};
use crate::keys::{self, decode};
use crate::message::Body;
use crate::record::{RequestRecord, RequestState};
use crate::shard::{Records, Workers};

/// The current stream of a call.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct StreamRecord {
    /// The host's id for the stream.
    stream: u64,
    /// The number of streams that the call has had. `Troupe-Attempt` cannot serve, because a new leader repeats it.
    attempt: u32,
    /// The index of the next chunk.
    next: u64,
    /// The message that carries the latest batch to the caller.
    last: MessageId,
}

impl Workers {
    /// Applies a host's report. Returns `Accepted` with the message that carries chunks to the caller, or else `Wanted`.
    pub(crate) fn apply_host_report(&mut self, report: &HostReport) -> Result<Outcome, ShardError> {
        let records = &mut self.routing.records;
        let request = records.open_request(report.request)?;
        let mut current = None;
        if let Some(request) = &request {
            let is_stale = request.is_aborted() && matches!(report.event, HostEvent::Chunks { .. });
            if is_stale || request.message.to.without_key() != report.service {
                return Ok(Outcome::Wanted(false));
            }
            if let Some(stream) = report.stream {
                current = records.stream_of(request)?;
                let starts = matches!(report.event, HostEvent::Chunks { offset: 0, .. });
                if !starts && current.is_some_and(|current| current.stream != stream) {
                    return Ok(Outcome::Wanted(false));
                }
            }
            records.end_attempt(request, &report.event);
            self.dispatchers.deliveries.note_response(request);
        }
        match (&report.event, request, report.stream) {
            (HostEvent::Request(event), ..) => {
                let request = report.request;
                let event = event.clone();
                self.apply_report(&ServiceReport { request, event })
                    .map(Outcome::Wanted)
            }
            (HostEvent::FinalError(error), Some(request), _) => {
                let error = self.dispatchers.deliveries.final_error(&request, error);
                self.widen(&report.service);
                self.remove_request(&request)?;
                self.routing.reject_request(&request.message, &error)?;
                Ok(Outcome::Wanted(true))
            }
            (
                HostEvent::Chunks {
                    offset,
                    chunks,
                    for_ms,
                },
                Some(request),
                Some(stream),
            ) => {
                let outcome = self.forward_chunks(&request, current, stream, *offset, chunks)?;
                self.mark_accepted(request, *for_ms)?;
                Ok(outcome)
            }
            (HostEvent::FinalError(_) | HostEvent::Chunks { .. }, ..) => Ok(Outcome::Wanted(false)),
        }
    }

    /// Sends a batch of chunks to the caller, unless it was sent before.
    fn forward_chunks(
        &mut self,
        request: &RequestRecord,
        current: Option<StreamRecord>,
        stream: u64,
        offset: u64,
        chunks: &Body,
    ) -> Result<Outcome, ShardError> {
        let message = &request.message;
        // A `send` has no caller to receive them.
        let Some(call) = message.intent.call_id() else {
            return Ok(Outcome::Wanted(true));
        };
        let carried_by = |id| {
            Outcome::Accepted(Receipt {
                message: id,
                instance: message.from.clone(),
                progress: Progress::Queued,
                duplicate: false,
            })
        };
        let (attempt, next) = match current {
            Some(current) if current.stream != stream => (current.attempt.saturating_add(1), 0),
            Some(current) if offset < current.next => return Ok(carried_by(current.last)),
            Some(current) => (current.attempt, current.next),
            None => (1, 0),
        };
        let chunks = chunks.data().unwrap_or_default();
        let count = chunks.as_array().map_or(0, <[_]>::len) as u64;
        let Some(report) = chunk_report(attempt, offset, chunks).filter(|_| offset == next) else {
            return Ok(Outcome::Wanted(false));
        };
        let sent =
            self.routing
                .notify_sender(message, Body::from_data(report), Intent::Progress(call))?;
        let Some(last) = sent else {
            return Ok(Outcome::Wanted(true));
        };
        let record = keys::encode_record(&StreamRecord {
            stream,
            attempt,
            next: next + count,
            last,
        });
        let records = &mut self.routing.records;
        records.meta.link(keys::REQUEST, &record);
        records.store.put(&keys::call_stream(&call), record);
        Ok(carried_by(last))
    }
}

impl Records {
    fn stream_of(&self, request: &RequestRecord) -> Result<Option<StreamRecord>, ShardError> {
        let Some(key) = request
            .message
            .intent
            .call_id()
            .map(|call| keys::call_stream(&call))
        else {
            return Ok(None);
        };
        Ok(self
            .store
            .get(&key)?
            .map(|bytes| decode(&key, &bytes))
            .transpose()?)
    }

    /// Tells the leader that an attempt got its first response, which it does not see on the bus.
    fn end_attempt(&mut self, request: &RequestRecord, event: &HostEvent) {
        if request.state == RequestState::Ready {
            let error = match event {
                HostEvent::Request(RequestEvent::Error(error)) | HostEvent::FinalError(error) => {
                    Some(error.message.clone())
                }
                _ => None,
            };
            self.actions.push(Action::Reported {
                service: request.message.to.without_key(),
                request: request.message.stamp.id,
                error,
            });
        }
    }
}
