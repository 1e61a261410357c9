//! The spans of calls, one-way messages and children, which follow from a turn's input and effects in any worker.

use std::collections::BTreeSet;

use super::Recorder;
use crate::protocol::reserved::STORED_RESULTS;
use crate::protocol::spans::{Ending, Operation, Request, Span, SpanContext, SpanError, SpanKey};
use crate::protocol::{CallId, Effect, Intent, LIMITER_PREFIX, OUTBOX_PREFIX, Target};
use js::data::{Address, Data};

const HTTP: &str = "Http";
/// The service whose messages are log records, which belong to a span instead of having one.
const LOG: &str = "Log";
/// The maximum length of a method's name, in UTF-16 code units. A longer `type` is probably data.
const NAME_LENGTH_MAX: usize = 64;
const URL_BYTES_MAX: usize = 512;

fn text_of(message: &Data, property: &str, length_max: usize) -> Option<String> {
    let text = message.property(property)?.as_text()?;
    (text.len() <= length_max).then(|| text.to_string_lossy())
}

/// Returns the `type` of a message.
pub(crate) fn type_of(message: &Data) -> Option<String> {
    text_of(message, "type", NAME_LENGTH_MAX)
}

fn url_of(request: &Data) -> Option<String> {
    let url = request.property("url")?.as_text()?.to_string_lossy();
    let (scheme, rest) = url.split(['?', '#']).next()?.split_once("://")?;
    let authority = rest.split('/').next()?;
    let rest = &rest[authority.rfind('@').map_or(0, |at| at + 1)..];
    let mut url = format!("{scheme}://{rest}");
    url.truncate(url.floor_char_boundary(URL_BYTES_MAX));
    Some(url)
}

/// Returns whether a message only asks an actor when it is free for a scheduled call, and so calls no method.
pub(crate) fn is_schedule_probe(message: &Data) -> bool {
    let tick = message.property("schedule").and_then(Data::as_array);
    tick.is_some_and(|tick| tick.get(1) == Some(&Data::Boolean(false)))
}

impl Request {
    /// Returns whether this is the wait for the `limit` of a worker.
    #[must_use]
    pub fn is_for_limit(&self) -> bool {
        (self.target.key.as_ref()).is_some_and(|key| key.starts_with(LIMITER_PREFIX))
    }

    /// Returns whether the receiver is a part of the runtime, and not a worker or a service.
    #[must_use]
    pub fn is_for_runtime(&self) -> bool {
        self.target.name == STORED_RESULTS
    }

    fn of(effect: &Effect) -> Option<Request> {
        let new = |target: &Address, call: Option<CallId>| Request {
            target: target.clone(),
            method: None,
            url: None,
            call: call.map(|call| call.number),
            attempt: 1,
            status: None,
            is_child: false,
            is_undo: false,
        };
        let (to, message, intent) = match effect {
            Effect::Spawn { child, call, .. } => {
                return Some(Request {
                    is_child: true,
                    ..new(child, *call)
                });
            }
            Effect::Send {
                to: Target::Address(to),
                message,
                intent,
            } => (to, message, *intent),
            _ => return None,
        };
        let is_limiter = (to.key.as_ref()).is_some_and(|key| key.starts_with(LIMITER_PREFIX));
        let is_request = match intent {
            Intent::Call(_) | Intent::Request(..) => true,
            // A plain message to `Http` acknowledges a part of a stream.
            Intent::Send => !is_limiter && to.name != HTTP,
            Intent::Step(_) | Intent::Repeat(_) | Intent::OneWay(..) | Intent::Existing => {
                !is_limiter
            }
            _ => false,
        };
        if !is_request {
            return None;
        }
        let mut request = new(to, intent.call_id());
        if let Intent::Request(_, options) = intent {
            request.attempt = options.attempt;
        }
        if to.name == HTTP {
            request.method = text_of(message, "method", NAME_LENGTH_MAX);
            request.url = url_of(message);
        } else {
            request.method = type_of(message);
        }
        Some(request)
    }
}

fn is_output(effect: &Effect) -> bool {
    match effect {
        Effect::Send { to, .. } => match to {
            Target::Outbox => true,
            Target::Address(to) => to.name.starts_with(OUTBOX_PREFIX),
        },
        _ => false,
    }
}

fn status_of(status: Option<&Data>) -> Option<u16> {
    match status? {
        Data::Number(status) => Some(*status as u16),
        _ => None,
    }
}

/// Returns the HTTP status and the error of a reply.
fn outcome_of(reply: &Data, is_http: bool) -> (Option<u16>, Option<SpanError>) {
    let (fields, class) = match reply {
        Data::Error(error) => (error.properties(), Some(error.kind.name())),
        Data::Object(object) if is_http => {
            let is_error = type_of(reply).as_deref() == Some("error");
            (object.properties(), is_error.then_some("Error"))
        }
        _ => return (None, None),
    };
    let text = |name: &str| Some(fields.get(&name.into())?.as_text()?.to_string_lossy());
    let status = status_of(fields.get(&"status".into())).filter(|_| is_http);
    let error = match (status, class) {
        (Some(status @ 400..), _) => Some(SpanError::new(&status.to_string(), "", "")),
        (_, Some(class)) => {
            let kind = text("code").or_else(|| text("name"));
            let message = text("message").unwrap_or_default();
            Some(SpanError::new(
                kind.as_deref().unwrap_or(class),
                &message,
                "",
            ))
        }
        _ => None,
    };
    (status, error)
}

fn timeout_error() -> Option<SpanError> {
    Some(SpanError::new("timeout", "no reply arrived in time", ""))
}

impl Recorder {
    fn calls(&self) -> impl Iterator<Item = (usize, u64)> {
        let spans = self.open.spans.iter().enumerate();
        spans.filter_map(|(at, open)| match &open.span.operation {
            Operation::Request(request) => Some((at, request.call?)),
            _ => None,
        })
    }

    fn find_call(&self, number: u64) -> Option<usize> {
        Some(self.calls().find(|(_, known)| *known == number)?.0)
    }

    /// Begins the span of an effect if it is a request. Returns the span that its receiver continues.
    pub(crate) fn send(
        &mut self,
        around: Option<SpanKey>,
        effect: &Effect,
        is_undo: bool,
    ) -> Option<SpanContext> {
        // An output has no span of its own, because a run may emit one for each token.
        if is_output(effect) {
            return self.context_in(around);
        }
        let request = Request {
            is_undo,
            ..Request::of(effect)?
        };
        if let Some(at) = request.call.and_then(|number| self.find_call(number)) {
            self.end(self.open.spans[at].key, Ending::TimedOut, timeout_error());
        }
        let is_one_way = request.call.is_none();
        let around = self.open_try_in(around).or(around);
        let scheduled = self.scheduled_message(effect).filter(|_| is_one_way);
        if let Some(message) = scheduled.filter(|_| around.is_none()) {
            self.name_segment(message);
        }
        let key = if request.target.name == LOG || scheduled.is_some_and(is_schedule_probe) {
            None
        } else {
            self.begin(around, Operation::Request(Box::new(request)))
        };
        let Some((key, open)) = key.zip(self.open.spans.last()) else {
            return self.context_in(around);
        };
        let context = open.span.context;
        if is_one_way {
            self.end(key, Ending::Finished, None);
        }
        Some(context)
    }

    /// Returns the running try of a step. The runtime sends a write from its step, because it can outlive the try.
    fn open_try_in(&self, around: Option<SpanKey>) -> Option<SpanKey> {
        let at = self.position(around.filter(|_| self.names_all)?)?;
        let step = self.open.spans[at].span.context.id;
        let is_try =
            |span: &Span| span.parent == Some(step) && matches!(span.operation, Operation::Try(_));
        Some(
            self.open.spans[at..]
                .iter()
                .rfind(|it| is_try(&it.span))?
                .key,
        )
    }

    /// Returns the message of an effect if an actor's schedule sends it.
    fn scheduled_message<'e>(&self, effect: &'e Effect) -> Option<&'e Data> {
        let Effect::Send {
            to: Target::Address(to),
            message,
            ..
        } = effect
        else {
            return None;
        };
        let is_own = self.actor.as_ref() == Some(to);
        (self.names_all && is_own && message.property("schedule").is_some()).then_some(message)
    }

    /// Names the current segment after a scheduled method, if that is the first thing in it. A viewer names a trace after
    /// its root.
    fn name_segment(&mut self, message: &Data) {
        let segment = self.parent(None).map(|parent| parent.outermost.key);
        if let Some(at) = segment.and_then(|key| self.position(key))
            && let Some(method) = type_of(message)
        {
            let open = &mut self.open.spans[at];
            if open.is_segment && open.descendants == 0 && open.span.operation == Operation::Run {
                open.span.operation = Operation::Schedule(method);
            }
        }
    }

    /// Returns the context for a reply, which only tells the caller that its span must end after the callee's.
    pub(crate) fn reply_context(&self) -> Option<SpanContext> {
        // The outermost span may end after the reply has been made.
        let time_us = self.open.time_us + 2;
        self.current()
            .map(|current| SpanContext { time_us, ..current })
    }

    /// Ends the span of a call.
    pub(crate) fn receive_reply(&mut self, call: CallId, reply: &Data) {
        let Some(at) = self.find_call(call.number) else {
            return;
        };
        self.resume(at);
        if let Some(code) = call.recall_code(reply) {
            return self.end_unanswered(call.number, code != js::codes::RECALLED);
        }
        let open = &mut self.open.spans[at];
        let Operation::Request(request) = &mut open.span.operation else {
            return;
        };
        let (status, error) = outcome_of(reply, request.target.name == HTTP);
        request.status = status.or(request.status);
        let key = open.key;
        self.end(key, Ending::Finished, error);
        self.separate_delay(None);
    }

    /// Notes the status of a response that arrives in parts, the first of which is its head.
    pub(crate) fn receive_progress(&mut self, number: u64, report: &Data) {
        let Some(at) = self.find_call(number) else {
            return;
        };
        self.resume(at);
        if let Operation::Request(request) = &mut self.open.spans[at].span.operation
            && request.target.name == HTTP
            && request.status.is_none()
        {
            let head = report
                .property("chunks")
                .and_then(|it| it.as_array()?.first());
            request.status = status_of(head.unwrap_or(report).property("status"));
        }
    }

    /// Ends the span of a call that has timed out or that nothing waits for any more.
    pub(crate) fn end_unanswered(&mut self, number: u64, is_timeout: bool) {
        let Some(at) = self.find_call(number) else {
            return;
        };
        let key = self.open.spans[at].key;
        if is_timeout {
            self.resume(at);
            self.end(key, Ending::TimedOut, timeout_error());
        } else {
            self.end(key, Ending::Abandoned, None);
        }
    }

    /// Ends the spans of the calls that the run no longer waits for.
    pub(crate) fn end_withdrawn(&mut self, mut awaited: impl Iterator<Item = u64>, is_timer: bool) {
        let recorded = self.calls().count();
        // Most turns withdraw nothing, and a run can have thousands of calls.
        let first: Vec<u64> = awaited.by_ref().take(recorded).collect();
        if recorded == 0 || !is_timer && first.len() == recorded {
            return;
        }
        let awaited: BTreeSet<u64> = first.into_iter().chain(awaited).collect();
        let withdrawn = self.calls().filter(|(_, number)| !awaited.contains(number));
        for key in withdrawn
            .map(|(at, _)| self.open.spans[at].key)
            .collect::<Vec<_>>()
        {
            if is_timer {
                self.end(key, Ending::TimedOut, timeout_error())
            } else {
                self.end(key, Ending::Abandoned, None)
            };
        }
    }
}
