//! Reads the work that a shard has left, so that a test clock can wait for it before it moves on.

use std::collections::BTreeSet;

use bytes::Bytes;
use transport::{Address, MessageId, Namespace, ShardId};

use super::{channels, isolation, services};
use crate::keys::{self, QueryError, RequestSection};
use crate::record::{Claim, ControlRecord, LaneRecord, Ticket};
use crate::store::StateRead;

/// The work that a shard has left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PendingWork {
    /// The [`state_version`]. It is read first, so the other fields are consistent if
    /// a later read has the same version.
    pub version: Option<Bytes>,
    /// The due time of the earliest timer, in milliseconds of shard time.
    pub next_timer_ms: Option<u64>,
    /// Whether jobs are queued that neither a pause nor a quota can hold back.
    pub has_jobs: bool,
    /// The number of parcels sent to each other shard.
    pub sent: Vec<(ShardId, u64)>,
    /// The services with requests that are in flight or ready to be sent.
    pub requested: Vec<Address>,
}

/// Returns a value that changes whenever the shard's state does.
pub fn state_version(reader: &dyn StateRead) -> Result<Option<Bytes>, QueryError> {
    Ok(reader.get(&[keys::META])?)
}

/// Returns the due time of a shard's earliest timer.
pub(crate) fn earliest_timer_ms(reader: &dyn StateRead) -> Result<Option<u64>, QueryError> {
    let first = reader
        .scan(&[keys::TIMER], Some(&[keys::TIMER + 1]), 1)?
        .pop();
    Ok(first.and_then(|(key, _)| Some(u64::from_be_bytes(*key.get(1..)?.first_chunk()?))))
}

/// One page of a search for the timers of retention that are due.
#[derive(Debug)]
pub struct ExpiredPage {
    /// Their keys, for `Command::Expire`.
    pub timers: Vec<Bytes>,
    /// The key of the last due timer of any kind that the search has seen, unless there was none.
    pub last: Option<Bytes>,
}

/// Searches the next `limit` timers that are due at `now_ms` for those that end a retention.
pub fn expired(
    reader: &dyn StateRead,
    now_ms: u64,
    after: Option<&[u8]>,
    limit: usize,
) -> Result<ExpiredPage, QueryError> {
    let from = after.map_or_else(|| vec![keys::TIMER], crate::store::successor);
    let until = keys::timer(now_ms.saturating_add(1), 0, 0, 0);
    let due = reader.scan(&from, Some(&until), limit)?;
    let last = due.last().map(|(key, _)| key.clone());
    let due_keys = due.into_iter().map(|(key, _)| key);
    let timers = due_keys.filter(|key| keys::is_retention_timer(key));
    Ok(ExpiredPage {
        timers: timers.collect(),
        last,
    })
}

/// Returns the work that a shard has left.
pub fn pending_work(reader: &dyn StateRead) -> Result<PendingWork, QueryError> {
    let version = state_version(reader)?;
    let first =
        |from: &[u8], until: &[u8]| Ok::<_, QueryError>(reader.scan(from, Some(until), 1)?.pop());
    let claims = isolation::rows::<MessageId, Claim>(reader, keys::CLAIMS)?.into_iter();
    let unpermitted = claims
        .filter_map(|(id, claim)| (!claim.is_granted).then_some(id))
        .collect();
    let mut requested = Vec::new();
    for (service, _) in services::requests_waiting(reader)? {
        let slot = services::dispatcher(reader, &service)?.map_or(0, |dispatcher| dispatcher.slot);
        if awaits_response(reader, slot, &unpermitted)? {
            requested.push(service);
        }
    }
    let channels = channels::channels(reader)?.into_iter();
    Ok(PendingWork {
        version,
        next_timer_ms: earliest_timer_ms(reader)?,
        has_jobs: first(&[keys::QUEUE], &[keys::QUEUE + 1])?.is_some() || has_free_lane(reader)?,
        sent: channels.map(|head| (head.target, head.next - 1)).collect(),
        requested,
    })
}

/// Returns whether a dispatcher has a request that needs a response. One that waits for a permit may need time instead.
fn awaits_response(
    reader: &dyn StateRead,
    slot: u64,
    unpermitted: &BTreeSet<MessageId>,
) -> Result<bool, QueryError> {
    if unpermitted.is_empty() {
        let from = keys::requests(slot, RequestSection::Ready);
        let until = keys::requests_end(slot, RequestSection::Ready);
        return Ok(!reader.scan(&from, Some(&until), 1)?.is_empty());
    }
    let tickets =
        isolation::values::<Ticket>(reader, &keys::requests(slot, RequestSection::Ticket))?;
    if tickets.is_empty() {
        return awaits_response(reader, slot, &BTreeSet::new());
    }
    Ok(tickets
        .iter()
        .any(|it| it.is_open && !unpermitted.contains(&it.id)))
}

fn has_free_lane(reader: &dyn StateRead) -> Result<bool, QueryError> {
    let controls = isolation::rows::<Address, ControlRecord>(reader, keys::CONTROLS)?;
    let quotas = isolation::quotas(reader)?;
    let has_quota = |namespace: &Namespace| quotas.iter().any(|(limited, _)| limited == namespace);
    let is_paused = |name: &Address| {
        controls
            .iter()
            .any(|(worker, control)| worker == name && control.is_paused)
    };
    let lanes = isolation::rows::<Option<Address>, LaneRecord>(reader, keys::LANES)?;
    Ok(lanes.iter().any(|(name, lane)| {
        lane.queued() > 0
            && name
                .as_ref()
                .is_none_or(|name| !is_paused(name) && !has_quota(name.namespace()))
    }))
}
