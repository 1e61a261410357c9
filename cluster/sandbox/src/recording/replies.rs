//! Recorded replies of services and unrecorded instances, matched to the calls of changed scripts.
//!
//! A call gets the reply of the first recorded call with the same target and body, preferably one of the same
//! caller. Each reply is used once.

use std::collections::{BTreeMap, BTreeSet};

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::{Body, BuiltIn};
use transport::{Address, MessageId};
use vm::{CallId, Data, Intent};

use super::value::comparable;
use super::{Input, Recording, RecordingError};
use crate::ExternalServices;
use crate::event::data;
use crate::http_status::http_error;

/// A call to a service or instance that is not simulated.
#[derive(Clone, Debug, PartialEq)]
pub struct ExternalCall {
    /// The caller.
    pub from: Address,
    /// The target.
    pub to: Address,
    /// The request body.
    pub message: Data,
    pub(super) call: CallId,
    /// The shard's request, if the target is a service.
    pub(super) request: Option<MessageId>,
    /// The most attempts that the options of a call to a service allow.
    pub(super) attempts: Option<u32>,
}

struct RecordedCall {
    from: String,
    call: CallId,
    /// The simulated call that has matched an earlier attempt. No other call may match this one.
    retry_of: Option<CallId>,
    to: String,
    message: Data,
    attempts: Option<u32>,
    /// The progress reports and the reply, if any, that the call received, in order.
    responses: Vec<Response>,
}

/// A recorded progress report or reply.
pub(super) struct Response {
    /// Milliseconds after the call.
    pub(super) after_ms: u64,
    pub(super) body: Data,
    pub(super) is_final: bool,
}

impl ExternalCall {
    /// Returns the intent for a response to this call: a reply if `is_final`, otherwise a progress report.
    pub(super) fn intent(&self, is_final: bool) -> Intent {
        if is_final {
            Intent::Reply(self.call)
        } else {
            Intent::Progress(self.call)
        }
    }
}

/// The recorded calls that have not been matched yet.
pub(super) struct RecordedReplies {
    calls: Vec<RecordedCall>,
    /// The services of which a call has matched although it allows another number of attempts.
    pub(super) changed_retries: BTreeSet<String>,
}

impl RecordedReplies {
    /// Collects the recorded calls whose target is not simulated.
    pub(super) fn of(
        recording: &Recording,
        is_simulated: &dyn Fn(&str) -> bool,
    ) -> Result<RecordedReplies, RecordingError> {
        let mut recorded = Vec::new();
        for (at, step) in recording.steps.iter().enumerate() {
            for sent in &step.sent {
                let Some(call) = sent.call.filter(|_| !is_simulated(&sent.to)) else {
                    continue;
                };
                let later = recording.steps[at..]
                    .iter()
                    .filter(|later| later.of == step.of);
                let mut responses = Vec::new();
                for later in later {
                    let (message, is_final) = match &later.input {
                        Input::Reply {
                            message, call: of, ..
                        } if *of == call => (message, true),
                        Input::Progress {
                            message, call: of, ..
                        } if *of == call => (message, false),
                        _ => continue,
                    };
                    let body = message.data().map_err(RecordingError::Unreadable)?;
                    // The service has not replied. Changed code may wait longer, or not recall the request.
                    if call.0.recall_code(&body).is_some() {
                        break;
                    }
                    responses.push(Response {
                        after_ms: later.time.saturating_sub(step.time),
                        body,
                        is_final,
                    });
                    if is_final {
                        break;
                    }
                }
                let message = sent.message.data().map_err(RecordingError::Unreadable)?;
                recorded.push(RecordedCall {
                    from: step.of.clone(),
                    call: call.0,
                    retry_of: None,
                    to: sent.to.clone(),
                    message: comparable(&message.to_plain()),
                    attempts: sent.attempts,
                    responses,
                });
            }
        }
        Ok(RecordedReplies {
            calls: recorded,
            changed_retries: BTreeSet::new(),
        })
    }

    /// Removes the calls to services whose replies are overridden.
    pub(super) fn remove_overridden(&mut self, overrides: &BTreeMap<String, Data>) {
        self.calls
            .retain(|recorded| !overrides.contains_key(name_of(&recorded.to)));
    }

    /// Removes the first recorded call with the same target and body, if any, and returns its responses.
    pub(super) fn take(&mut self, external_call: &ExternalCall) -> Option<Vec<Response>> {
        let to = external_call.to.to_string();
        let message = comparable(&external_call.message.to_plain());
        // A call to an instance of a worker that was not recorded reaches the simulation's services without its key.
        let is_equal = |recorded: &RecordedCall| {
            (recorded.to == to || name_of(&recorded.to) == to)
                && recorded.message == message
                && recorded
                    .retry_of
                    .is_none_or(|call| call == external_call.call)
        };
        let from = external_call.from.to_string();
        let own = self
            .calls
            .iter()
            .position(|recorded| recorded.from == from && is_equal(recorded));
        let at = own.or_else(|| self.calls.iter().position(is_equal))?;
        let taken = self.calls.remove(at);
        let default = BuiltIn::of(name_of(&to)).map(|_| 1);
        if external_call.request.is_some() && external_call.attempts != taken.attempts.or(default) {
            self.changed_retries.insert(to);
        }
        for retry in self
            .calls
            .iter_mut()
            .filter(|other| other.call == taken.call)
        {
            retry.retry_of = Some(external_call.call);
        }
        Some(taken.responses)
    }
}

/// Returns the `NAME` of `NAME` or `NAME/KEY`.
fn name_of(address: &str) -> &str {
    address.split('/').next().unwrap_or_default()
}

#[derive(Default)]
pub(super) struct CallCollector {
    /// Calls not yet processed by the simulation.
    pub(super) calls: Vec<ExternalCall>,
    /// Names that received a message and belong to no deployed worker.
    pub(super) names: BTreeSet<String>,
    /// The response to all requests of `Http`, if a fork overrides it.
    pub(super) http_response: Option<Data>,
}

impl ExternalServices for CallCollector {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        self.names.insert(request.service.name().to_owned());
        let (Some(call), Some(from)) = (request.call, request.from.clone()) else {
            return Some(RequestEvent::Answer(None));
        };
        // A status that is an error gets here once for each attempt. Any other response is supplied like a reply.
        let response = self
            .http_response
            .clone()
            .map(|it| RequestEvent::Answer(Some(Body::from_data(it))));
        if let Some(error) = response.and_then(|response| http_error(request, &response)) {
            return Some(RequestEvent::Error(error));
        }
        // Collect only the first attempt. Its recorded reply is already scheduled when the shard retries the call.
        let external_call = ExternalCall {
            from,
            to: request.service.clone(),
            message: data(&request.body),
            call,
            request: Some(request.stamp.id),
            attempts: request.attempts,
        };
        if request.attempt == 1 {
            self.calls.push(external_call);
        }
        // A silent request would be retried, and would count against the service's concurrency limit.
        Some(RequestEvent::Working {
            for_ms: vm::limits::DELAY_MAX_MS as u64,
        })
    }

    fn abandon(&mut self, _: MessageId) {}
}
