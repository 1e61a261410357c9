//! The facts that a history step records since semantics version 5: the version itself, calls and handler errors.
//!
//! They are stored with their step and pruned with it, so they add nothing to the size of a run.

use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use transport::MessageId;
use vm::Semantics;
use vm::{CallContext, Data, KeyOrigin, StepKey};

use super::Failure;
use crate::message::Body;

/// The newest semantics version whose steps do not record their version.
pub const LAST_UNRECORDED_SEMANTICS: Semantics = Semantics::new(4);

/// The maximum length of a method's name in bytes.
const METHOD_BYTES_MAX: usize = 200;

/// The parts of a history step that follow its fixed fields in the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepDetails {
    /// The versions under which the step may have run. It is exactly one if the step recorded it.
    pub semantics: RangeInclusive<Semantics>,
    /// The facts, in the order in which they occurred.
    pub facts: Vec<Fact>,
}

impl Default for StepDetails {
    fn default() -> StepDetails {
        StepDetails {
            semantics: vm::semantics::OLDEST..=LAST_UNRECORDED_SEMANTICS,
            facts: Vec::new(),
        }
    }
}

/// An event within a turn. Variants are only ever appended: they are stored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fact {
    /// The turn made a call, or another attempt of one. A later step has the outcome.
    Call(CallRecord),
    /// The run stopped waiting for the call with this number.
    Abandoned(u64),
    /// A handler ended with an error.
    HandlerFailed(HandlerError),
    /// The turn had more facts than a step can hold.
    Truncated,
    /// The step is no migration: it records the run without its unreachable objects. Since semantics version 8.
    Checkpoint,
    /// The step has changed a table. Since semantics version 8.
    Table(TableChange),
}

/// The commit of a step to a table. What undoes it is stored with the table, and removed with the step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableChange {
    /// The version to which it has led.
    pub version: vm::tables::Version,
    /// The number of changed rows.
    pub rows: u64,
    pub(crate) undo_parts: u32,
    pub(crate) undo_bytes: u64,
}

/// A request to a service or worker, or the start of a child.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallRecord {
    /// The call's number within the run; `None` if the run does not wait for a reply.
    pub number: Option<u64>,
    /// The id of the request, which is the cause of the notes on its attempts.
    pub message: MessageId,
    /// The recipient, as `NAME` or `NAME/KEY`.
    pub target: String,
    /// The request.
    pub request: RecordedRequest,
    /// The idempotency key, if the recipient may be a service.
    pub key: Option<StepKey>,
    /// The step that made the call, and the origin of its key.
    pub context: CallContext,
}

impl CallRecord {
    /// Returns the public name of the reason why the call has its key.
    #[must_use]
    pub const fn key_origin(&self) -> &'static str {
        match self.context.key_origin {
            KeyOrigin::New => "new",
            KeyOrigin::Explicit => "explicit",
            KeyOrigin::Repeated => "repeated",
            KeyOrigin::Inherited => "inherited",
            KeyOrigin::Renewed => "renewed",
        }
    }
}

/// The part of a request that history stores. A replay of the step yields the rest.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RecordedRequest {
    /// The whole message.
    Message(Body),
    /// Only the method, if the message has one.
    Method(Option<String>),
    /// The start of a child, with its configuration unless that is large.
    Child(Option<Body>),
}

impl RecordedRequest {
    /// Returns the called method.
    #[must_use]
    pub fn method(&self) -> Option<String> {
        match self {
            RecordedRequest::Message(body) => text_of(&body.data().ok()?, "type"),
            RecordedRequest::Method(method) => method.clone(),
            RecordedRequest::Child(_) => None,
        }
    }

    pub(crate) fn method_of(message: &Data) -> RecordedRequest {
        RecordedRequest::Method(text_of(message, "type"))
    }

    /// Keeps the method, host and path. All other parts of an HTTP request may contain credentials.
    #[must_use]
    pub fn of_http(request: &Data) -> RecordedRequest {
        let url = request.property("url").and_then(Data::as_text);
        RecordedRequest::Method(url.map(|url| {
            let url = url.to_string_lossy();
            let url = url.split(['?', '#']).next().unwrap_or_default();
            let url = url.split_once("://").map_or(url, |(_, rest)| rest);
            let authority = url.split('/').next().unwrap_or_default();
            let url = &url[authority.rfind('@').map_or(0, |at| at + 1)..];
            let url = &url[..url.floor_char_boundary(METHOD_BYTES_MAX)];
            text_of(request, "method")
                .map_or_else(|| url.to_owned(), |method| format!("{method} {url}"))
        }))
    }
}

fn text_of(message: &Data, property: &str) -> Option<String> {
    let mut text = message.property(property)?.as_text()?.to_string_lossy();
    text.truncate(text.floor_char_boundary(METHOD_BYTES_MAX));
    Some(text)
}

/// The error of a handler.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandlerError {
    /// The name of the method.
    pub handler: String,
    /// The error.
    pub error: Failure,
    /// Whether the handler's message became a dead letter, because no caller received the error.
    pub is_dead_letter: bool,
}
