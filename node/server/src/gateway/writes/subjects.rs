//! Submits the messages of a NATS subject. Concurrent requests could overtake each other, so they share one proposal.

use cluster::command::{Command, SendRequest};
use cluster::outcome::Outcome;
use transport::{Address, TraceContext};

use super::span::RequestSpan;
use crate::gateway::route::refusal;
use crate::gateway::{Delivery, Gateway, GatewayError};

/// The command for a message, with its span.
pub(crate) struct SubjectMessage<'a> {
    command: Command,
    span: Option<RequestSpan<'a>>,
}

impl Gateway {
    /// Prepares a message to the worker `name`.
    pub(crate) fn subject_message<'a>(
        &'a self,
        name: &'a Address,
        value: vm::Data,
        trace: Option<TraceContext>,
    ) -> Result<SubjectMessage<'a>, GatewayError> {
        let body = self.body(value)?;
        let gateway = self.header(trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::BusMessage(SendRequest {
            gateway,
            to: name.clone(),
            from: None,
            body,
        });
        let delivery = Delivery {
            trace,
            ..Delivery::default()
        };
        let span = RequestSpan::start(self.spans.as_deref(), (name, &stamp), &delivery, &command);
        Ok(SubjectMessage { command, span })
    }

    /// Commits messages in order, and returns the errors of those that the shard has rejected.
    ///
    /// It proposes only once, and only as the leader, because a retry could put them behind the messages of a new leader.
    pub(crate) async fn submit_in_order(
        &self,
        name: &Address,
        messages: Vec<SubjectMessage<'_>>,
    ) -> Result<Vec<GatewayError>, GatewayError> {
        let (commands, spans): (Vec<_>, Vec<_>) =
            messages.into_iter().map(|it| (it.command, it.span)).unzip();
        let shard = self.shard_of(name)?;
        let outcomes = self.groups.propose(shard, commands).await;
        let context = format!("shard {shard} did not accept the messages");
        let outcomes = outcomes.map_err(|error| refusal(error, &context))?;
        let mut errors = Vec::new();
        for (outcome, span) in outcomes.into_iter().zip(spans) {
            let error = match outcome {
                Outcome::Rejected(rejection) => Some(GatewayError::Refused(rejection)),
                _ => None,
            };
            if let Some(span) = span {
                span.end(error.as_ref());
            }
            errors.extend(error);
        }
        Ok(errors)
    }
}
