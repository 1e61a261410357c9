//! Reads messages by id, and this shard's part of a story.
//!
//! The ids of a story's messages start with a common tag, so finding them needs no index.

use transport::MessageId;
use vm::StepKey;

use super::instances::history;
use super::kinds::type_of;
use super::receipts;
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::Body;
use crate::record::{
    Fact, HistoryRecord, MessageFate, MessageRecord, ReplyRecord, StoredMessage, TurnInput,
    TurnOutcome,
};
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

/// A method that throws keeps its changes, so its turn commits although its message has failed.
fn outcome_for_message(turn: &HistoryRecord) -> TurnOutcome {
    let failure = turn
        .details
        .facts
        .iter()
        .find_map(|fact| match (fact, &turn.input) {
            (Fact::HandlerFailed(failed), TurnInput::Message { body, .. })
                if failed.is_dead_letter && type_of(body).as_ref() == Some(&failed.handler) =>
            {
                Some(&failed.error)
            }
            _ => None,
        });
    match (&turn.outcome, failure) {
        (TurnOutcome::Waiting, Some(failure)) => TurnOutcome::Failed(failure.clone()),
        (outcome, _) => outcome.clone(),
    }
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
    let outcome = outcome_for_message(&turn);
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
            outcome,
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

/// The webhook secrets of a shard. Each is created by the first `Http` request that can use it.
#[derive(Clone, Copy)]
pub struct WebhookSecrets {
    /// The secret from before `hides_entropy`, which the seed of a turn may reveal.
    pub(crate) legacy: Option<WebhookSecret>,
    pub(crate) current: Option<WebhookSecret>,
}

impl WebhookSecrets {
    /// Returns the store key of the current secret.
    pub(crate) fn current_key() -> Vec<u8> {
        [keys::webhook_secret(), vec![1]].concat()
    }

    /// Returns the only token that is valid for a step. A step that has an address from the legacy secret keeps it.
    pub fn token(
        &self,
        reader: &dyn StateRead,
        step: StepKey,
    ) -> Result<Option<[u8; 32]>, QueryError> {
        let is_legacy = self.is_legacy(reader, step)?;
        let secret = if is_legacy { self.legacy } else { self.current };
        Ok(secret.map(|secret| secret.token(step)))
    }

    pub(crate) fn is_legacy(
        &self,
        reader: &dyn StateRead,
        step: StepKey,
    ) -> Result<bool, QueryError> {
        if self.legacy.is_none() || self.current.is_none() {
            return Ok(self.current.is_none());
        }
        Ok(receipts::message(
            reader,
            &receipts::scope_of_step(step),
            receipts::LEGACY_ADDRESS,
        )?
        .is_some())
    }
}

/// Reads the shard's webhook secrets.
pub fn webhook_secrets(reader: &dyn StateRead) -> Result<WebhookSecrets, QueryError> {
    let secret = |bytes: bytes::Bytes| <[u8; 32]>::try_from(&*bytes).ok().map(WebhookSecret);
    Ok(WebhookSecrets {
        legacy: reader.get(&keys::webhook_secret())?.and_then(secret),
        current: reader.get(&WebhookSecrets::current_key())?.and_then(secret),
    })
}
