//! Collects the facts of one turn for its history step, within a size limit.

use transport::MessageId;
use vm::{CallContext, Intent};

use crate::builtin::BuiltIn;
use crate::engine::{Effect, Target};
use crate::message::Body;
use crate::record::{CallRecord, Fact, HandlerError, RecordedRequest};

/// The size of the largest request whose arguments are recorded, in bytes.
const REQUEST_BYTES_MAX: usize = 512;
/// The approximate size of all facts of a step, in bytes.
const FACTS_BYTES_MAX: usize = 256 << 10;
/// The size of a fact without its texts and request, in bytes.
const FACT_BYTES: usize = 64;
/// The length of a handler's error message in history, in bytes.
const ERROR_BYTES_MAX: usize = 4096;

/// The facts of a turn so far.
#[derive(Default)]
pub(crate) struct FactLog {
    pub facts: Vec<Fact>,
    bytes: usize,
    /// Sorted by the position of their effect.
    contexts: Vec<(u32, CallContext)>,
    /// Whether one-way messages to instances are calls, as they are for async workers.
    includes_messages: bool,
}

impl FactLog {
    pub(crate) fn new(mut contexts: Vec<(u32, CallContext)>, includes_messages: bool) -> FactLog {
        contexts.sort_by_key(|(position, _)| *position);
        FactLog {
            contexts,
            includes_messages,
            ..FactLog::default()
        }
    }

    /// Records an effect if it makes or abandons a call.
    pub(crate) fn add_effect(&mut self, position: u32, message: MessageId, effect: &Effect) {
        let (to, request, call, key) = match effect {
            Effect::Send {
                to: Some(to),
                body,
                intent,
            } => {
                let key = match *intent {
                    Intent::Withdraw(call) => return self.add(Fact::Abandoned(call.number), 0),
                    Intent::Request(_, options) => Some(options.key),
                    Intent::Step(key) | Intent::Repeat(key) | Intent::OneWay(Some(key), _) => {
                        Some(key)
                    }
                    Intent::Call(_) => None,
                    Intent::Send | Intent::Existing | Intent::OneWay(None, _)
                        if self.includes_messages =>
                    {
                        None
                    }
                    _ => return,
                };
                if is_internal(to) {
                    return;
                }
                (to, request_of(to, body), intent.call_id(), key)
            }
            Effect::Spawn {
                child,
                config,
                call,
                ..
            } => (child, RecordedRequest::Child(small(config)), *call, None),
            _ => return,
        };
        let found = self
            .contexts
            .binary_search_by_key(&position, |(position, _)| *position);
        let context = found
            .map(|at| std::mem::take(&mut self.contexts[at].1))
            .unwrap_or_default();
        let target = match &to.key {
            Some(key) => [&to.name, "/", key].concat(),
            None => to.name.clone(),
        };
        let request_bytes = match &request {
            RecordedRequest::Message(body) | RecordedRequest::Child(Some(body)) => {
                body.bytes().len()
            }
            RecordedRequest::Method(Some(method)) => method.len(),
            _ => 0,
        };
        let bytes = request_bytes + target.len() + context.step.as_ref().map_or(0, String::len);
        let number = call.map(|call| call.number);
        self.add(
            Fact::Call(CallRecord {
                number,
                message,
                target,
                request,
                key,
                context,
            }),
            bytes,
        );
    }

    pub(crate) fn add_handler_error(&mut self, mut failed: HandlerError) {
        let message = &mut failed.error.message;
        message.truncate(message.floor_char_boundary(ERROR_BYTES_MAX));
        let bytes = crate::keys::encode_record(&failed).len();
        self.add(Fact::HandlerFailed(failed), bytes);
    }

    fn add(&mut self, fact: Fact, bytes: usize) {
        if self.bytes <= FACTS_BYTES_MAX {
            self.bytes += FACT_BYTES + bytes;
            self.facts.push(if self.bytes <= FACTS_BYTES_MAX {
                fact
            } else {
                Fact::Truncated
            });
        }
    }
}

fn is_internal(to: &Target) -> bool {
    to.name.starts_with(vm::worker::OUTBOX_PREFIX)
        || to
            .key
            .as_ref()
            .is_some_and(|key| key.starts_with(vm::worker::LIMITER_PREFIX))
}

fn small(body: &Body) -> Option<Body> {
    (body.bytes().len() <= REQUEST_BYTES_MAX).then(|| Body::from_bytes(body.bytes().clone()))
}

fn request_of(to: &Target, body: &Body) -> RecordedRequest {
    let data = || body.data().unwrap_or_default();
    if matches!(BuiltIn::of(&to.name), Some(BuiltIn::Http)) {
        return RecordedRequest::of_http(&data());
    }
    small(body).map_or_else(
        || RecordedRequest::method_of(&data()),
        RecordedRequest::Message,
    )
}
