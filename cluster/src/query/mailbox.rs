//! Reads the messages that are queued for an instance.

use serde::{Deserialize, Serialize};
use transport::Address;

use super::instances::summary;
use super::isolation::queued_for;
use super::settings::{limits, semantics};
use crate::codes;
use crate::entries::outcome::Rejection;
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::Message;
use crate::store::{Pair, StateRead, prefix_end};

/// A message in a mailbox.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedMessage {
    /// Its position in the mailbox. Positions increase, with gaps.
    pub number: u64,
    /// Whether the instance has seen the message and deferred it to a later wait.
    pub is_deferred: bool,
    /// The message.
    pub message: Message,
}

/// Returns up to `limit` queued messages from position `from`, and whether more follow. `None` if the instance does not
/// exist.
pub fn mailbox(
    reader: &dyn StateRead,
    address: &Address,
    from: u64,
    limit: usize,
) -> Result<Option<(Vec<QueuedMessage>, bool)>, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(None);
    };
    let key = |number: u64| keys::mailbox(record.slot, number.max(record.mailbox.first));
    let until = key(u64::MAX);
    let page = super::page(reader, &key(from), Some(&until), limit.min(PAGE_ROWS_MAX))?;
    let queued = |(key, bytes): &Pair| {
        let number = number_of(key)?;
        Ok(QueuedMessage {
            number,
            is_deferred: number < record.mailbox.offered,
            message: decode(key, bytes)?,
        })
    };
    let messages: Vec<QueuedMessage> =
        page.iter().map(queued).collect::<Result<_, QueryError>>()?;
    let has_more = match messages.last() {
        Some(last) => !reader
            .scan(&key(last.number + 1), Some(&until), 1)?
            .is_empty(),
        None => false,
    };
    Ok(Some((messages, has_more)))
}

/// Returns the rejection that a client's message would get now because the instance has too many unprocessed ones.
pub fn mailbox_busy(
    reader: &dyn StateRead,
    address: &Address,
) -> Result<Option<Rejection>, QueryError> {
    let waiting = summary(reader, address)?.map_or(0, |record| record.mailbox.waiting);
    let queued = queued_for(reader, address)?;
    if !limits(reader)?.is_mailbox_busy(waiting, queued) {
        return Ok(None);
    }
    let wording = crate::wording::of(semantics(reader)?);
    Ok(Some(Rejection {
        code: codes::BUSY.to_owned(),
        message: wording.mailbox_busy(waiting + queued, address),
        retry_after_ms: Some(1000),
    }))
}

/// Returns a page of the messages that wait for the start of `to`, or of any of its runs if it has no key. Each has a
/// number, and the page begins `after` an instance and such a number.
pub fn early_messages(
    reader: &dyn StateRead,
    to: &Address,
    after: Option<&(Address, u64)>,
    limit: usize,
) -> Result<Vec<(u64, Message)>, QueryError> {
    let prefix = keys::early_to(to);
    let until = prefix_end(&prefix);
    let from = after.map(|(instance, number)| keys::early(instance, number.saturating_add(1)));
    let from = from.filter(|it| it.starts_with(&prefix)).unwrap_or(prefix);
    let page = super::page(reader, &from, until.as_deref(), limit.min(PAGE_ROWS_MAX))?;
    let numbered = |(key, bytes): &Pair| {
        let (_expires_ms, message): (u64, Message) = decode(key, bytes)?;
        Ok((number_of(key)?, message))
    };
    page.iter().map(numbered).collect()
}
