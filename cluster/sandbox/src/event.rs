//! Converts shard events into sandbox events.
//!
//! A message to a bare worker name is reported with the instance that received it.

use std::collections::BTreeMap;

use cluster::action::RunEnded;
use cluster::message::Body;
use cluster::record::Failure;
use cluster::shard::Event as ShardEvent;
use transport::{Address, MessageId};
use vm::error::StackFrame;
use vm::worker::OUTBOX_PREFIX;
use vm::{CallId, Data, Intent, ScriptError};

/// The recipient that is shown for the reply of a class worker to a client.
pub(crate) const CLIENT: &str = "client";

/// An event in the sandbox. Times are virtual milliseconds from the start.
#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    /// A worker sent a message.
    Sent {
        /// Time of the event.
        at_ms: u64,
        /// The sender.
        from: Address,
        /// `outbox`, `client` for the reply of a class, `NAME/KEY` of an instance, or the bare name of a service.
        to: String,
        /// The message body.
        message: Data,
        /// The kind of message.
        intent: Intent,
    },
    /// A worker spawned a child.
    Spawned {
        /// Time of the event.
        at_ms: u64,
        /// The parent.
        parent: Address,
        /// The child.
        child: Address,
        /// The child's configuration.
        config: Data,
        /// The parent's call that waits for the child's result, if any.
        call: Option<CallId>,
    },
    /// A message could not be delivered, or the turn that processed it failed.
    DeadLetter {
        /// Time of the event.
        at_ms: u64,
        /// The sender, or `None` for a client.
        from: Option<Address>,
        /// The recipient.
        to: Address,
        /// The message body.
        message: Data,
        /// The kind of message.
        intent: Intent,
        /// The error.
        cause: ScriptError,
    },
    /// A worker failed. It restarts later if its `restart` option allows it.
    Failed {
        /// Time of the event.
        at_ms: u64,
        /// The instance that failed.
        worker: Address,
        /// The error.
        error: ScriptError,
        /// Time of the restart, if any.
        restarts_at_ms: Option<u64>,
    },
    /// A bug suspended a run.
    Suspended {
        /// Time of the event.
        at_ms: u64,
        /// The instance.
        worker: Address,
        /// The error.
        error: ScriptError,
    },
    /// A reply was dropped because the caller no longer waited for it.
    Late {
        /// Time of the event.
        at_ms: u64,
        /// The caller.
        to: Address,
        /// The reply body.
        message: Data,
    },
    /// The runtime added a note to an instance's history, such as an unhandled rejection.
    Note {
        /// Time of the event.
        at_ms: u64,
        /// The instance.
        worker: Address,
        /// The note.
        line: String,
    },
    /// A worker called `console.log`.
    Console {
        /// Time of the event.
        at_ms: u64,
        /// The instance that logged.
        worker: Address,
        /// The logged line.
        line: String,
    },
}

/// Events not yet taken, and the outcomes of ended runs.
#[derive(Default)]
pub(crate) struct Log {
    events: Vec<Event>,
    /// For each message sent to a worker name and not yet routed to an instance, the index of its `Sent` event.
    bare: BTreeMap<MessageId, usize>,
    /// The last failure of each instance, including the thrown value, which the shard does not store.
    pub(crate) failures: BTreeMap<Address, ScriptError>,
    /// The last ended run of each instance, retained after the shard prunes the instance.
    pub(crate) ends: BTreeMap<Address, RunEnded>,
}

impl Log {
    pub(crate) fn take(&mut self) -> Vec<Event> {
        self.bare.clear();
        std::mem::take(&mut self.events)
    }

    pub(crate) fn end(&mut self, ended: RunEnded) {
        self.ends.insert(ended.instance.clone(), ended);
    }

    /// Adds a shard event. `started_ms` is the shard time at which the sandbox started.
    pub(crate) fn add(&mut self, started_ms: u64, at_ms: u64, event: ShardEvent) {
        match &event {
            ShardEvent::Routed { message, instance } => self.route(*message, instance),
            ShardEvent::Sent {
                message,
                to: Some(to),
                ..
            } if to.key().is_none() => {
                self.bare.insert(*message, self.events.len());
            }
            _ => {}
        }
        let event = converted(started_ms, at_ms, event);
        if let Some(Event::Failed { worker, error, .. } | Event::Suspended { worker, error, .. }) =
            &event
        {
            self.failures.insert(worker.clone(), error.clone());
        }
        self.events.extend(event);
    }

    /// Replaces the bare name in a `Sent` event with the instance that the message was routed to.
    fn route(&mut self, message: MessageId, instance: &Address) {
        let at = self.bare.remove(&message);
        if let Some(Event::Sent { to, .. }) = at.and_then(|at| self.events.get_mut(at)) {
            *to = instance.to_string();
        }
    }
}

fn converted(started_ms: u64, at_ms: u64, event: ShardEvent) -> Option<Event> {
    Some(match event {
        ShardEvent::Routed { .. } => return None,
        ShardEvent::Sent {
            from,
            to,
            body,
            intent,
            ..
        } => Event::Sent {
            at_ms,
            from,
            to: recipient_name(to.as_ref()),
            message: data(&body),
            intent,
        },
        ShardEvent::Responded { from, body } => Event::Sent {
            at_ms,
            from,
            to: CLIENT.to_owned(),
            message: data(&body),
            intent: Intent::Reply(CallId::WAITING_CLIENT),
        },
        ShardEvent::Spawned {
            parent,
            child,
            config,
            call,
        } => Event::Spawned {
            at_ms,
            parent,
            child,
            config: data(&config),
            call,
        },
        ShardEvent::DeadLetter { message, cause } => Event::DeadLetter {
            at_ms,
            message: data(&message.body),
            from: message.from,
            to: message.to,
            intent: message.intent,
            cause: script_error(&cause, None),
        },
        ShardEvent::Failed {
            instance,
            failure,
            value,
            restarts_at_ms,
        } => Event::Failed {
            at_ms,
            worker: instance,
            error: script_error(&failure, value),
            restarts_at_ms: restarts_at_ms.map(|ms| ms.saturating_sub(started_ms)),
        },
        event => return diagnostic(at_ms, event),
    })
}

/// Converts the events that only inform the user.
fn diagnostic(at_ms: u64, event: ShardEvent) -> Option<Event> {
    Some(match event {
        ShardEvent::Suspended { instance, failure } => Event::Suspended {
            at_ms,
            worker: instance,
            error: script_error(&failure, None),
        },
        ShardEvent::Late { to, body } => Event::Late {
            at_ms,
            to,
            message: data(&body),
        },
        ShardEvent::Note { instance, line } => Event::Note {
            at_ms,
            worker: instance,
            line,
        },
        ShardEvent::Console { instance, line } => Event::Console {
            at_ms,
            worker: instance,
            line,
        },
        _ => return None,
    })
}

fn recipient_name(to: Option<&Address>) -> String {
    let named = to.filter(|to| !to.name().starts_with(OUTBOX_PREFIX));
    named.map_or_else(|| "outbox".to_owned(), Address::to_string)
}

/// Decodes a message body. Falls back to `undefined`, since invalid bodies are rejected before this point.
pub(crate) fn data(body: &Body) -> Data {
    body.data().unwrap_or_default()
}

pub(crate) fn script_error(failure: &Failure, value: Option<Data>) -> ScriptError {
    let frames = failure.stack.iter().map(|line| StackFrame {
        function: line.function.clone(),
        file: line.file.clone(),
        line: line.line,
        column: line.column,
    });
    ScriptError {
        code: failure.code.clone(),
        message: failure.message.clone(),
        stack: frames.collect(),
        value,
    }
}
