//! Reads the positions of channels and their unacknowledged parcels, for the leader to send.

use transport::{Incarnation, ShardId};

use crate::entries::action::ChannelBatch;
use crate::keys::{self, QueryError, decode};
use crate::limits::{CHANNEL_BATCH_PARCELS, PAGE_ROWS_MAX};
use crate::record::OutboundRecord;
use crate::store::StateRead;

/// The sender's position in a channel, the ordered stream of parcels from one shard to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ChannelHead {
    /// The receiving shard.
    pub target: ShardId,
    /// The incarnation (recovery generation) of the receiving shard.
    pub target_incarnation: Incarnation,
    /// The number of the next parcel, from 1.
    pub next: u64,
    /// The number of the last acknowledged parcel; 0 for none.
    pub acked: u64,
}

/// Returns all outbound channels of this shard.
pub fn channels(reader: &dyn StateRead) -> Result<Vec<ChannelHead>, QueryError> {
    let mut heads = Vec::new();
    let mut from = vec![keys::OUTBOUND];
    loop {
        let page = reader.scan(&from, Some(&[keys::OUTBOUND + 1]), PAGE_ROWS_MAX)?;
        for (key, bytes) in &page {
            let record: OutboundRecord = decode(key, bytes)?;
            heads.push(ChannelHead {
                target: record.target,
                target_incarnation: record.target_incarnation,
                next: record.next,
                acked: record.acked,
            });
        }
        match page.last() {
            Some((key, _)) if page.len() == PAGE_ROWS_MAX => {
                from = crate::store::successor(key);
            }
            _ => return Ok(heads),
        }
    }
}

/// Returns the number of the last parcel added to the channel to `target`; 0 for none.
pub fn sent(reader: &dyn StateRead, target: ShardId) -> Result<u64, QueryError> {
    let heads = channels(reader)?;
    let to_target = heads.iter().filter(|head| head.target == target);
    let latest = to_target.max_by_key(|head| head.target_incarnation);
    Ok(latest.map_or(0, |head| head.next - 1))
}

/// Returns the number of the last parcel accepted from `source`; 0 for none.
pub fn received(reader: &dyn StateRead, source: ShardId) -> Result<u64, QueryError> {
    let from = keys::inbound(source, Incarnation(0));
    let until = keys::inbound(ShardId(source.0 + 1), Incarnation(0));
    let mut latest = 0;
    // There is one record per incarnation of the source, latest last.
    for (key, bytes) in reader.scan(&from, Some(&until), PAGE_ROWS_MAX)? {
        let (_, _, last): (ShardId, Incarnation, u64) = decode(&key, &bytes)?;
        latest = last;
    }
    Ok(latest)
}

/// Returns the number of the shard's last backup cut; 0 before the first.
pub fn last_cut(reader: &dyn StateRead) -> Result<u64, QueryError> {
    match reader.get(&[keys::CUT])? {
        Some(bytes) => decode(&[keys::CUT], &bytes),
        None => Ok(0),
    }
}

/// Returns consecutive parcels from number `first`: at least one, and as many as fit into `bytes_max`. Returns `None`
/// if there are none.
pub fn channel(
    reader: &dyn StateRead,
    target: ShardId,
    target_incarnation: Incarnation,
    first: u64,
    bytes_max: usize,
) -> Result<Option<ChannelBatch>, QueryError> {
    let from = keys::parcel(target, target_incarnation, first);
    let until = keys::parcel(target, target_incarnation, u64::MAX);
    let page = super::page(reader, &from, Some(&until), CHANNEL_BATCH_PARCELS)?;
    let mut parcels = Vec::new();
    let mut bytes = 0;
    let mut number = first;
    for (key, parcel) in page {
        // Acknowledged parcels are deleted, so the batch may start after `first`.
        if parcels.is_empty() {
            number = crate::keys::number_of(&key)?;
        }
        bytes += parcel.len();
        if !parcels.is_empty() && bytes > bytes_max {
            break;
        }
        parcels.push(parcel);
    }
    if parcels.is_empty() {
        return Ok(None);
    }
    Ok(Some(ChannelBatch {
        target,
        target_incarnation,
        first: number,
        parcels,
        // Read the backup cut after the parcels, so that it is at least as recent as all of them.
        cut: last_cut(reader)?,
    }))
}
