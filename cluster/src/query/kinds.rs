//! Labels a message in traces with its `type` field or the kind of its input.
//!
//! A message that is queued or was sent to a service is labelled `message`, because its body is not at hand.

use super::instances::history;
use super::{dead_letter, output};
use crate::keys::QueryError;
use crate::message::Body;
use crate::record::{MessageFate, MessageRecord, TurnInput};
use crate::store::StateRead;

/// The maximum number of characters of a `type` to show.
const TYPE_CHARS_MAX: usize = 64;

/// Returns the label of a message in this shard.
pub fn kind(reader: &dyn StateRead, message: &MessageRecord) -> Result<String, QueryError> {
    let (named, other) = match &message.fate {
        MessageFate::Applied { step, .. } => {
            let turn = history(reader, &message.to, *step, 1)?;
            match turn.into_iter().next().map(|(_, turn)| turn.input) {
                Some(TurnInput::Message { body, .. }) => (type_of(&body), "message"),
                Some(TurnInput::Reply { body, .. }) => (type_of(&body), "reply"),
                Some(TurnInput::Start { .. }) => (None, "start"),
                Some(TurnInput::Restart { .. }) => (None, "restart"),
                Some(TurnInput::Timer { .. }) => (None, "timer"),
                Some(TurnInput::Idle) => (None, "idle"),
                Some(TurnInput::Kill { .. }) => (None, "kill"),
                Some(TurnInput::SourceUpdate { .. }) => (None, "value"),
                Some(TurnInput::Progress { body, .. }) => (type_of(&body), "progress"),
                Some(TurnInput::Attempt { .. }) => (None, "attempt"),
                Some(TurnInput::Migrated { .. }) => (None, "moved"),
                Some(TurnInput::Cancel { .. }) => (None, "cancel"),
                None => (None, "message"),
            }
        }
        MessageFate::DeadLetter { number, .. } => {
            let letter = dead_letter(reader, *number)?;
            let named = letter.and_then(|letter| type_of(&letter.message.body));
            (named, "message")
        }
        MessageFate::Emitted { number } => {
            let page = output(reader, &message.to, *number, 1)?;
            let item = page.and_then(|page| page.items.into_iter().next());
            let value = item.filter(|item| item.number == *number);
            (value.and_then(|item| type_of(&item.record.body)), "output")
        }
        MessageFate::Started { .. } => (None, "start"),
        MessageFate::Killed { .. } => (None, "kill"),
        MessageFate::Late => (None, "reply"),
        MessageFate::Subscribed => (None, "subscribe"),
        MessageFate::Unsubscribed => (None, "unsubscribe"),
        MessageFate::Repeated => (None, "call"),
        MessageFate::Waiting
        | MessageFate::Delayed { .. }
        | MessageFate::Withdrawn
        | MessageFate::Queued
        | MessageFate::Routed { .. }
        | MessageFate::Service { .. }
        | MessageFate::Acknowledged { .. } => (None, "message"),
    };
    Ok(named.unwrap_or_else(|| other.to_owned()))
}

/// Returns the `type` field of a body, if it is a string.
pub(super) fn type_of(body: &Body) -> Option<String> {
    let body = body.data().ok()?;
    let named = body.property("type")?.as_text()?.to_string_lossy();
    let letters = named
        .chars()
        .map(|letter| if letter.is_control() { ' ' } else { letter });
    let shown: String = letters.take(TYPE_CHARS_MAX).collect();
    (!shown.trim().is_empty()).then_some(shown)
}
