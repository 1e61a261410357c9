//! Events for an observer in the same process, such as the sandbox.
//!
//! Events are collected in order, and no stored state depends on them.

use transport::{Address, MessageId};
use vm::{CallId, Data, Intent};

use crate::address::is_limiter;
use crate::engine::{Thrown, TurnResult};
use crate::message::{Body, Message};
use crate::record::{Failure, InstanceRecord, TurnInput};
use crate::shard::state::cache::Instance;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, Shard, ShardError};

/// An event in a shard.
#[derive(Clone, Debug)]
pub enum Event {
    /// A worker sent a message.
    Sent {
        /// The message.
        message: MessageId,
        /// The sender.
        from: Address,
        /// The recipient as the worker specified it; `None` for its own output.
        to: Option<Address>,
        /// The message body.
        body: Body,
        /// The kind of message.
        intent: Intent,
    },
    /// A message without a key was routed to an instance.
    Routed {
        /// The message.
        message: MessageId,
        /// The instance.
        instance: Address,
    },
    /// A worker spawned a child.
    Spawned {
        /// The parent.
        parent: Address,
        /// The child.
        child: Address,
        /// Its configuration.
        config: Body,
        /// The call that receives its result.
        call: Option<CallId>,
    },
    /// A message became a dead letter.
    DeadLetter {
        /// The message.
        message: Box<Message>,
        /// The error.
        cause: Failure,
    },
    /// A turn failed.
    Failed {
        /// The instance.
        instance: Address,
        /// The error.
        failure: Failure,
        /// The value passed to `fail` or thrown.
        value: Option<Data>,
        /// When the instance continues, in milliseconds of shard time; `None` if its run has ended.
        restarts_at_ms: Option<u64>,
    },
    /// A bug suspended a run.
    Suspended {
        /// The instance.
        instance: Address,
        /// The error.
        failure: Failure,
    },
    /// A reply came after its call had ended, and was dropped.
    Late {
        /// The caller.
        to: Address,
        /// The reply body.
        body: Body,
    },
    /// A handler of a class worker replied to a client.
    Responded {
        /// The instance.
        from: Address,
        /// The handler's result or error.
        body: Body,
    },
    /// The runtime added a note to history, such as an unhandled rejection.
    Note {
        /// The instance.
        instance: Address,
        /// The note.
        line: String,
    },
    /// A line of `console.log`.
    Console {
        /// The instance that wrote it.
        instance: Address,
        /// The line.
        line: String,
    },
}

impl Shard {
    /// Starts collecting events for [`Shard::take_events`].
    pub fn collect_events(&mut self) {
        self.workers.routing.records.events.get_or_insert_default();
    }

    /// Returns the events since the last call.
    pub fn take_events(&mut self) -> Vec<Event> {
        self.workers
            .routing
            .records
            .events
            .as_mut()
            .map(std::mem::take)
            .unwrap_or_default()
    }
}

impl Routing {
    /// Emits the event for a reply to a client, if it is the result of a class's handler.
    pub(in crate::shard) fn emit_responded(
        &mut self,
        record: &InstanceRecord,
        body: &Body,
    ) -> Result<(), ShardError> {
        if self.records.events.is_none() {
            return Ok(());
        }
        let program = self.program(record.program)?;
        let facts = program.and_then(|program| program.worker(&record.worker));
        if facts.is_some_and(|facts| facts.class) {
            self.records.emit_event(|| Event::Responded {
                from: record.address.clone(),
                body: body.clone(),
            });
        }
        Ok(())
    }
}

impl Records {
    pub(in crate::shard) fn emit_event(&mut self, event: impl FnOnce() -> Event) {
        if let Some(events) = &mut self.events {
            events.push(event());
        }
    }

    pub(in crate::shard) fn emit_sent(
        &mut self,
        from: &Address,
        message: MessageId,
        to: Option<&Address>,
        body: &Body,
        intent: Intent,
    ) {
        // Withdrawals and requests to a limiter are internal, not messages of the worker.
        if !(matches!(intent, Intent::Withdraw(_)) || to.is_some_and(is_limiter)) {
            self.emit_event(|| Event::Sent {
                message,
                from: from.clone(),
                to: to.cloned(),
                body: body.clone(),
                intent,
            });
        }
    }

    /// Emits the events for a turn's console output and notes, and for a late reply.
    pub(in crate::shard) fn emit_notes(
        &mut self,
        instance: &Instance,
        trigger: &TurnTrigger,
        ran: &TurnResult,
    ) {
        let address = &instance.record.address;
        if let (true, TurnInput::Reply { body, .. }) = (ran.late, &trigger.input) {
            self.emit_late(address, body);
        }
        for line in &ran.console {
            self.emit_event(|| Event::Console {
                instance: address.clone(),
                line: line.clone(),
            });
        }
        for line in &ran.remarks.notes {
            self.emit_event(|| Event::Note {
                instance: address.clone(),
                line: line.clone(),
            });
        }
    }

    pub(in crate::shard) fn emit_late(&mut self, to: &Address, body: &Body) {
        self.emit_event(|| Event::Late {
            to: to.clone(),
            body: body.clone(),
        });
    }

    pub(in crate::shard) fn emit_failed(
        &mut self,
        instance: &Instance,
        thrown: &Thrown,
        restarts_at_ms: Option<u64>,
    ) {
        self.emit_event(|| Event::Failed {
            instance: instance.record.address.clone(),
            failure: thrown.failure.clone(),
            value: thrown.value.clone(),
            restarts_at_ms,
        });
    }
}
