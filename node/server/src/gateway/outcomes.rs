//! Converts the stored results of messages to the types of the API.

use api::{CallErrorView, ErrorView, JsonText, Outcome, StackFrame};
use cluster::message::Body;
use cluster::query::calls::RequestStatus;
use cluster::record::{
    AttemptError, Failure, MessageFate, MessageRecord, RequestState, TurnOutcome,
};
use transport::ShardId;
use vm::Data;

use super::GatewayError;

/// One shard's record of a message.
#[derive(Clone, Debug)]
pub struct MessageInfo {
    /// The shard.
    pub shard: ShardId,
    /// The record.
    pub record: MessageRecord,
    /// The message's `type`, or the kind of input.
    pub kind: String,
}

impl MessageInfo {
    /// Ranks how far the message got in this shard: 0 if only forwarded, 1 if still waiting, 2 if finished.
    #[must_use]
    pub fn rank(&self) -> u8 {
        match self.record.fate {
            MessageFate::Routed { .. } => 0,
            MessageFate::Service { .. }
            | MessageFate::Waiting
            | MessageFate::Queued
            | MessageFate::Delayed { .. } => 1,
            _ => 2,
        }
    }
}

/// Converts a stored value to JSON.
pub(crate) fn value(body: &Body) -> Result<JsonText, GatewayError> {
    let data = vm::ErrorOrigin::removed_from(vm::reserved::without_progress(&data(body)?));
    Ok(JsonText::of(data.to_json()))
}

/// Decodes a stored value.
pub(crate) fn data(body: &Body) -> Result<Data, GatewayError> {
    body.data().map_err(|error| GatewayError::Unavailable {
        detail: format!("cannot decode a stored value: {error}"),
        unknown: false,
    })
}

pub(crate) fn failure(failure: &Failure) -> ErrorView {
    let frame = |line: &cluster::record::StackLine| StackFrame {
        function: line.function.clone(),
        file: line.file.clone(),
        line: line.line,
        column: line.column,
    };
    let value = failure.value.as_deref();
    ErrorView {
        code: failure.code.clone(),
        message: failure.message.clone(),
        value: value.and_then(|json| JsonText::parse(json).ok()),
        stack: failure.stack.iter().map(frame).collect(),
    }
}

pub(crate) fn attempt_error(error: AttemptError) -> CallErrorView {
    CallErrorView {
        at_ms: error.at_ms,
        code: error.code,
        status: error.status,
        message: error.message,
    }
}

/// Returns the public status of a service request, and the time of its next attempt.
pub(crate) fn request_state(request: &RequestStatus) -> (&'static str, Option<u64>) {
    let (status, due_ms) = match request.state {
        RequestState::Ready => ("pending", None),
        RequestState::BackingOff(due_ms) => ("backing-off", Some(due_ms)),
        RequestState::Accepted(due_ms) => ("working", Some(due_ms)),
        RequestState::Held => ("held", None),
    };
    (status, due_ms.filter(|due_ms| *due_ms < request.expires_ms))
}

/// Returns the public name of a turn's outcome, and its error.
pub(crate) fn turn_outcome(outcome: &TurnOutcome) -> (&'static str, Option<&Failure>) {
    match outcome {
        TurnOutcome::Waiting => ("taken", None),
        TurnOutcome::Dropped => ("dropped", None),
        TurnOutcome::Late => ("late", None),
        TurnOutcome::Completed => ("completed", None),
        TurnOutcome::Failed(failure) if failure.code == vm::CANCELLED => ("cancelled", None),
        TurnOutcome::Failed(failure) => ("failed", Some(failure)),
        TurnOutcome::Trapped(failure) => ("undone", Some(failure)),
        TurnOutcome::Suspended(failure) => ("suspended", Some(failure)),
        TurnOutcome::Killed => ("killed", None),
    }
}

/// Returns the outcome `kept`: the message stays in the mailbox until the script is ready to receive it.
pub(crate) fn kept() -> Outcome {
    Outcome {
        status: "kept".to_owned(),
        result: None,
        error: None,
        dead_letter: None,
    }
}

/// Converts the stored status of a message to the API's outcome; `None` while the message is pending.
pub(crate) fn outcome_of(fate: &MessageFate) -> Option<Outcome> {
    let plain = |status: &str| Outcome {
        status: status.to_owned(),
        result: None,
        error: None,
        dead_letter: None,
    };
    Some(match fate {
        MessageFate::Applied { outcome, .. } => {
            let (_, error) = turn_outcome(outcome);
            let status = match outcome {
                TurnOutcome::Waiting => "waiting",
                TurnOutcome::Dropped => "dropped",
                TurnOutcome::Late => "late",
                TurnOutcome::Completed => "completed",
                TurnOutcome::Failed(_) | TurnOutcome::Trapped(_) => "failed",
                TurnOutcome::Suspended(_) => "suspended",
                TurnOutcome::Killed => "killed",
            };
            Outcome {
                error: error.map(failure),
                ..plain(status)
            }
        }
        MessageFate::Late => plain("late"),
        MessageFate::Subscribed => plain("subscribed"),
        MessageFate::Unsubscribed => plain("unsubscribed"),
        MessageFate::Repeated => plain("repeated"),
        MessageFate::Withdrawn => plain("withdrawn"),
        MessageFate::Started { .. } => plain("waiting"),
        MessageFate::Acknowledged { .. } => plain("acknowledged"),
        MessageFate::Killed { .. } => plain("killed"),
        MessageFate::DeadLetter { code, .. } => Outcome {
            error: Some(ErrorView {
                code: code.clone(),
                message: "the message became a dead letter".to_owned(),
                value: None,
                stack: Vec::new(),
            }),
            ..plain("dead-letter")
        },
        MessageFate::Waiting
        | MessageFate::Routed { .. }
        | MessageFate::Emitted { .. }
        | MessageFate::Delayed { .. }
        | MessageFate::Queued
        | MessageFate::Service { .. } => return None,
    })
}
