//! Reads messages by id, and this shard's part of a story.
//!
//! The ids of a story's messages start with a common tag, so finding them needs no index.

use transport::MessageId;
use vm::StepKey;

use super::instances::history;
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::Body;
use crate::record::{MessageFate, MessageRecord, ReplyRecord, StoredMessage, TurnInput};
use crate::store::{StateRead, prefix_end, successor};

/// Returns this shard's record of a message.
pub fn message(reader: &dyn StateRead, id: MessageId) -> Result<Option<MessageRecord>, QueryError> {
    let key = keys::message(id);
    match reader.get(&key)? {
        Some(bytes) => complete(reader, decode(&key, &bytes)?, |_| true),
        None => Ok(None),
    }
}

/// Returns a worker's reply to the client that sent a message.
pub fn reply(reader: &dyn StateRead, message: MessageId) -> Result<Option<Body>, QueryError> {
    let key = keys::reply(message);
    let Some(bytes) = reader.get(&key)? else {
        return Ok(None);
    };
    let reply: ReplyRecord = decode(&key, &bytes)?;
    Ok(Some(reply.body))
}

/// Returns whether a message is an open service request.
pub fn is_open_request(reader: &dyn StateRead, id: MessageId) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::request(id))?.is_some())
}

/// Returns up to `limit` messages of the story that contains `id`, in id order, after `after`.
///
/// Two stories may share a tag, so the caller must compare the roots. Migration steps are omitted, because no message
/// caused them.
pub fn story(
    reader: &dyn StateRead,
    id: MessageId,
    after: Option<MessageId>,
    limit: usize,
) -> Result<Vec<MessageRecord>, QueryError> {
    let prefix = keys::messages_of(&id.story_tag());
    let mut from = match after {
        Some(after) => successor(&keys::message(after)),
        None => prefix.clone(),
    };
    let until = prefix_end(&prefix);
    let limit = limit.min(PAGE_ROWS_MAX);
    let follows = |input: &TurnInput| !matches!(input, TurnInput::Migrated { .. });
    let mut records = Vec::with_capacity(limit);
    // Keep scanning to make up for omitted records, so that only the last page is shorter than `limit`.
    while records.len() < limit {
        let page = reader.scan(&from, until.as_deref(), limit - records.len())?;
        let Some((last, _)) = page.last() else {
            break;
        };
        from = successor(last);
        for (key, bytes) in &page {
            records.extend(complete(reader, decode(key, bytes)?, follows)?);
        }
    }
    Ok(records)
}

/// Expands a stored message reference from history. Returns `None` if the step was pruned or `is_wanted` rejects it.
fn complete(
    reader: &dyn StateRead,
    stored: StoredMessage,
    is_wanted: impl Fn(&TurnInput) -> bool,
) -> Result<Option<MessageRecord>, QueryError> {
    let (address, step) = match stored {
        StoredMessage::Other(record) => return Ok(Some(*record)),
        StoredMessage::Applied(address, step) => (address, step),
    };
    let Some((_, turn)) = history(reader, &address, step, 1)?
        .into_iter()
        .find(|(found, turn)| *found == step && is_wanted(&turn.input))
    else {
        return Ok(None);
    };
    let from = match turn.input {
        TurnInput::Message { from, .. }
        | TurnInput::Reply { from, .. }
        | TurnInput::SourceUpdate { from, .. }
        | TurnInput::Progress { from, .. }
        | TurnInput::Attempt { from, .. }
        | TurnInput::Cancel { from }
        | TurnInput::Kill { from } => from,
        TurnInput::Start { .. }
        | TurnInput::Restart { .. }
        | TurnInput::Timer { .. }
        | TurnInput::Migrated { .. }
        | TurnInput::Idle => None,
    };
    Ok(Some(MessageRecord {
        stamp: turn.stamp,
        from,
        to: address,
        time_ms: turn.time_ms,
        fate: MessageFate::Applied {
            run: turn.run,
            step,
            outcome: turn.outcome,
        },
    }))
}

/// The key from which a shard derives the tokens in its webhook addresses.
#[derive(Clone, Copy)]
pub struct WebhookSecret(pub(crate) [u8; 32]);

impl WebhookSecret {
    /// Returns the webhook token of a step.
    #[must_use]
    pub fn token(&self, step: StepKey) -> [u8; 32] {
        *blake3::keyed_hash(&self.0, &step.0).as_bytes()
    }
}

/// Returns the shard's webhook secret, or `None` before its first `Http` request.
pub fn webhook_secret(reader: &dyn StateRead) -> Result<Option<WebhookSecret>, QueryError> {
    let secret = reader.get(&keys::webhook_secret())?;
    Ok(secret.and_then(|secret| <[u8; 32]>::try_from(&*secret).ok().map(WebhookSecret)))
}
