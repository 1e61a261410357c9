//! Builds the records of a run's calls from its history, in which one step has the request and a later one the outcome.

use std::collections::BTreeMap;

use api::{CallErrorView, CallRecordPage, CallRecordView, CallRequestView, JsonText, StepCallView};
use axum::http::StatusCode;
use cluster::BuiltIn;
use cluster::record::{
    CallRecord, Fact, HistoryRecord, InstanceStatus, RecordedRequest, TurnInput,
};
use transport::{Address, MessageId};
use vm::{CallId, Data};

use super::Inspection;
use super::details::{call_id, error_view};
use crate::gateway::{Consistency, GatewayError};

/// The number of a run's latest steps that are searched for calls.
const STEPS_MAX: u64 = 2000;
/// The total size of the inputs after which the search stops.
const INPUT_BYTES_MAX: usize = 32 << 20;
/// The number of calls after which the search stops.
const CALLS_MAX: usize = 10_000;

impl Inspection {
    /// Returns the calls that a run had made by the step `until`, which defaults to the latest one.
    ///
    /// # Errors
    /// If the instance does not exist, or its shard or program cannot be read.
    pub async fn call_records(
        &self,
        address: &Address,
        until: Option<u64>,
    ) -> Result<CallRecordPage, GatewayError> {
        let Some(view) = self
            .gateway
            .latest_run(address, Consistency::Linearisable)
            .await?
        else {
            return Err(self.gateway.unknown_instance(address).await);
        };
        let last = until.map_or(view.step, |until| until.min(view.step));
        let mut calls = Calls::default();
        if let Some(end) = self.step(address, last).await? {
            let (first, _) = self.start_of_run(&view, &end).await?;
            self.read_calls(
                address,
                first.max(last.saturating_sub(STEPS_MAX)),
                last,
                &mut calls,
            )
            .await?;
            if end.1.run != view.run || view.status != InstanceStatus::Running {
                calls
                    .records
                    .iter_mut()
                    .for_each(|call| abandon(call, end.1.time_ms));
            }
        }
        (calls.records).retain(|call| call.request.target != vm::reserved::STORED_RESULTS);
        let program = self.gateway.program(view.program, address).await?;
        Ok(CallRecordPage {
            calls: calls.records,
            is_partial: !calls.is_complete,
            repeats_on_restart: program.worker(&view.worker).is_some_and(|worker| {
                !worker.options.daemon || (worker.is_async() && worker.class().is_none())
            }),
        })
    }

    async fn read_calls(
        &self,
        address: &Address,
        mut next: u64,
        last: u64,
        calls: &mut Calls,
    ) -> Result<(), GatewayError> {
        let (shard, mut bytes) = (self.gateway.shard_of(address)?, 0);
        while next <= last && bytes < INPUT_BYTES_MAX && calls.records.len() < CALLS_MAX {
            let steps = self
                .history(shard, address, next, (last + 1 - next) as usize)
                .await?;
            let Some((end, _)) = steps.last() else { break };
            // Steps can be pruned between two pages.
            calls.is_complete &= steps.first().is_some_and(|(first, _)| *first == next);
            next = end + 1;
            for (number, step) in &steps {
                bytes += step.bytes();
                calls.add(*number, step);
            }
        }
        calls.is_complete &= next > last;
        Ok(())
    }
}

#[derive(Default)]
struct Calls {
    records: Vec<CallRecordView>,
    by_number: BTreeMap<u64, usize>,
    by_request: BTreeMap<MessageId, usize>,
    is_complete: bool,
}

impl Calls {
    fn add(&mut self, number: u64, step: &HistoryRecord) {
        match &step.input {
            TurnInput::Start { .. } | TurnInput::Restart { .. } => self.is_complete = true,
            TurnInput::Attempt { note, .. } if cluster::parse_attempt_note(note).1.is_some() => {
                if let Some(at) = step
                    .stamp
                    .cause
                    .and_then(|request| self.by_request.get(&request))
                {
                    self.records[*at].attempts += 1;
                }
            }
            TurnInput::Reply {
                from: Some(from),
                call,
                ..
            } if call.run == step.run.0 && !cluster::is_limiter(from) => {
                let at = self
                    .by_number
                    .get(&call.number)
                    .copied()
                    .unwrap_or_else(|| {
                        let request = CallRequestView {
                            id: Some(call_id(call)),
                            target: from.to_string(),
                            ..CallRequestView::default()
                        };
                        self.push(number, step, Some(call.number), request)
                    });
                if let Some(StepCallView {
                    outcome: Some(outcome),
                    error,
                    ..
                }) = answered_call(step)
                {
                    let record = &mut self.records[at];
                    (record.outcome, record.error, record.ended_ms) =
                        (outcome, error, Some(step.time_ms));
                }
            }
            _ => {}
        }
        for fact in &step.details.facts {
            match fact {
                Fact::Call(call) => self.add_attempt(number, step, call),
                Fact::Abandoned(call) => {
                    if let Some(at) = self.by_number.get(call) {
                        abandon(&mut self.records[*at], step.time_ms);
                    }
                }
                Fact::Truncated => self.is_complete = false,
                Fact::HandlerFailed(_) | Fact::Checkpoint | Fact::Table(_) => {}
            }
        }
    }

    fn add_attempt(&mut self, number: u64, step: &HistoryRecord, call: &CallRecord) {
        let at = match call.number.and_then(|call| self.by_number.get(&call)) {
            Some(&at) => {
                let record = &mut self.records[at];
                record.attempts += 1;
                (record.outcome, record.error, record.ended_ms) = ("open".to_owned(), None, None);
                at
            }
            None => self.push(number, step, call.number, request_view(step, call)),
        };
        self.by_request.insert(call.message, at);
    }

    fn push(
        &mut self,
        number: u64,
        step: &HistoryRecord,
        call: Option<u64>,
        request: CallRequestView,
    ) -> usize {
        let at = self.records.len();
        self.by_number.extend(call.map(|call| (call, at)));
        self.records.push(CallRecordView {
            request,
            step: number,
            started_ms: step.time_ms,
            ended_ms: None,
            attempts: 1,
            outcome: if call.is_some() { "open" } else { "sent" }.to_owned(),
            error: None,
        });
        at
    }
}

fn abandon(call: &mut CallRecordView, at_ms: u64) {
    if call.outcome == "open" {
        (call.outcome, call.ended_ms) = ("unknown".to_owned(), Some(at_ms));
    }
}

/// Returns the public id of a call of this step's run.
pub(crate) fn id_in(step: &HistoryRecord, number: u64) -> String {
    call_id(&CallId {
        run: step.run.0,
        number,
    })
}

/// Returns the call to which the input of a step belongs, with its outcome if the input is the reply.
pub(crate) fn answered_call(step: &HistoryRecord) -> Option<StepCallView> {
    let (call, reply, from) = match &step.input {
        TurnInput::Reply {
            call, body, from, ..
        } => (call, body.data().ok(), from.as_ref()),
        TurnInput::Progress { call, .. } => (call, None, None),
        _ => return None,
    };
    let is_http = from.is_some_and(|from| BuiltIn::of(from.name()) == Some(BuiltIn::Http));
    let response = reply.as_ref().filter(|_| is_http);
    let error = reply
        .as_ref()
        .and_then(|reply| error_view(reply, step.time_ms));
    let error = error.or_else(|| missing_response(response?, step.time_ms));
    let outcome = if error.is_some() {
        "failed"
    } else {
        "succeeded"
    };
    Some(StepCallView {
        id: call_id(call),
        started_ms: None,
        error: error.or_else(|| error_status(response?, step.time_ms)),
        outcome: reply.map(|_| outcome.to_owned()),
    })
}

/// Returns the error of a request without a response, which `Http` delivers as a reply to a call that accepts any status.
fn missing_response(reply: &Data, at_ms: u64) -> Option<CallErrorView> {
    let text = |name| Some(reply.property(name)?.as_text()?.to_string_lossy());
    text("type").filter(|kind| kind == "error")?;
    Some(CallErrorView {
        at_ms,
        code: text("code")?,
        status: None,
        message: text("message")?,
    })
}

/// Returns the error that the status of an HTTP response stands for. The script received that response, so the outcome
/// of the call remains `succeeded`.
fn error_status(response: &Data, at_ms: u64) -> Option<CallErrorView> {
    let Data::Number(status) = *response.property("status")? else {
        return None;
    };
    let status = StatusCode::from_u16(status as u16).ok()?;
    (status.as_u16() >= 400).then(|| CallErrorView {
        at_ms,
        code: "E-http-status".to_owned(),
        status: Some(status.as_u16()),
        message: format!(
            "HTTP {} {}",
            status.as_u16(),
            status.canonical_reason().unwrap_or_default()
        )
        .trim_end()
        .to_owned(),
    })
}

pub(crate) fn request_view(step: &HistoryRecord, call: &CallRecord) -> CallRequestView {
    let method = call.request.method();
    let message = match &call.request {
        RecordedRequest::Message(body) | RecordedRequest::Child(Some(body)) => body.data().ok(),
        _ => None,
    };
    let arguments = message.as_ref().map(|message| {
        message
            .property("args")
            .filter(|_| method.is_some())
            .unwrap_or(message)
    });
    CallRequestView {
        id: call.number.map(|number| id_in(step, number)),
        target: call.target.clone(),
        method: method.as_deref().map(crate::known_secrets::redact_summary),
        arguments: arguments.map(|arguments| JsonText::of(arguments.to_json())),
        key: call.key.map(|key| transport::hex(&key.0)),
        key_origin: call.key.map(|_| call.key_origin().to_owned()),
        step_name: call.context.step.clone(),
        is_undo: call.context.is_undo,
    }
}
