//! [`TurnTrigger`]: the input of a turn, and its conversions from and to a message.

use transport::Stamp;
use vm::{CallId, Intent};

use crate::message::{Body, Message};
use crate::record::TurnInput;

/// The input of a turn, with its stamp and delivery details.
pub(crate) struct TurnTrigger {
    pub stamp: Stamp,
    pub input: TurnInput,
    pub hops: u32,
    /// The mailbox position of the message, to which it returns if it is deferred.
    pub number: Option<u64>,
    pub started_run: bool,
    /// The body of a call before it was adapted to its method. A deferred call may meet another version.
    pub as_sent: Option<Box<Body>>,
}

impl TurnTrigger {
    /// Returns whether a run can continue without this input if its turn throws.
    pub(in crate::shard) fn is_message_or_progress(&self) -> bool {
        matches!(
            self.input,
            TurnInput::Message { .. } | TurnInput::Progress { .. }
        )
    }

    /// Wraps an input that is not a message.
    pub(crate) fn input(stamp: Stamp, input: TurnInput) -> TurnTrigger {
        TurnTrigger {
            stamp,
            input,
            hops: 0,
            number: None,
            started_run: false,
            as_sent: None,
        }
    }

    pub(crate) fn message(message: Message) -> TurnTrigger {
        let Message { from, body, .. } = message;
        let call = match message.intent.without_started_run() {
            Intent::Call(call) => Some(call),
            Intent::CallExisting => Some(CallId::WAITING_CLIENT),
            _ => None,
        };
        TurnTrigger {
            stamp: message.stamp,
            input: match message.intent {
                Intent::Reply(call) => TurnInput::Reply { from, body, call },
                Intent::Emit(watch, version) => TurnInput::SourceUpdate {
                    from,
                    body,
                    watch,
                    version,
                },
                Intent::Progress(call) => TurnInput::Progress { from, body, call },
                _ => TurnInput::Message { from, body, call },
            },
            hops: message.hops,
            number: None,
            started_run: matches!(message.intent, Intent::StartedRun(_)),
            as_sent: None,
        }
    }

    /// Marks a client's message as a call, so that replying to it is not an error.
    pub(super) fn allow_client_reply(mut self) -> TurnTrigger {
        if let TurnInput::Message {
            from: None, call, ..
        } = &mut self.input
        {
            *call = call.or(Some(CallId::CLIENT));
        }
        self
    }

    /// Returns the input without the mark of a waiting client, if it has one. Only class workers know the mark; others
    /// receive it if a deploy changed the worker while the message was on its way.
    pub(super) fn without_waiting_client(&self) -> Option<TurnTrigger> {
        let TurnInput::Message {
            from: None,
            body,
            call: Some(CallId::WAITING_CLIENT),
        } = &self.input
        else {
            return None;
        };
        let body = body.clone();
        let call = Some(CallId::CLIENT);
        Some(TurnTrigger {
            stamp: self.stamp.clone(),
            input: TurnInput::Message {
                from: None,
                body,
                call,
            },
            as_sent: None,
            ..*self
        })
    }

    /// Returns the same call with the message that its method gets.
    pub(super) fn adapted(&self, message: vm::Data) -> TurnTrigger {
        let mut input = self.input.clone();
        let mut as_sent = None;
        if let TurnInput::Message { body, .. } = &mut input {
            as_sent = Some(Box::new(body.clone()));
            *body = Body::from_data(message)
                .with_cause(body.cause())
                .with_span(body.span());
        }
        TurnTrigger {
            stamp: self.stamp.clone(),
            input,
            as_sent,
            ..*self
        }
    }

    /// Converts the input back to a message for the instance `to`.
    pub(crate) fn as_message(&self, to: &transport::Address) -> Option<Message> {
        let (from, body, intent) = match &self.input {
            TurnInput::Message { from, body, call } => {
                let call = call.filter(|call| *call != CallId::CLIENT);
                let intent = call.map_or(Intent::Send, Intent::Call);
                let intent = if self.started_run {
                    intent.having_started_run()
                } else {
                    intent
                };
                (from, body, intent)
            }
            TurnInput::Reply { from, body, call } => (from, body, Intent::Reply(*call)),
            TurnInput::SourceUpdate {
                from,
                body,
                watch,
                version,
            } => (from, body, Intent::Emit(*watch, *version)),
            _ => return None,
        };
        Some(Message {
            stamp: self.stamp.clone(),
            from: from.clone(),
            to: to.clone(),
            program: None,
            hops: self.hops,
            body: self.as_sent.as_deref().unwrap_or(body).clone(),
            intent,
        })
    }

    /// Returns whether a run can be suspended on this input. A restart with state fails instead, which keeps that state
    /// safe, and a cancellation must always make progress.
    pub(super) fn can_suspend(&self) -> bool {
        match &self.input {
            TurnInput::Restart { states, .. } => states.as_ref().is_none_or(Vec::is_empty),
            TurnInput::Cancel { .. } => false,
            _ => true,
        }
    }
}
