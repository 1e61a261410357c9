//! Channels between shards.
//!
//! The source numbers parcels without gaps and retains them until they are acknowledged. The target stores one
//! watermark per channel, and accepts each number once, in order.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use transport::{Incarnation, ShardId};

use crate::entries::action::{Action, ChannelBatch};
use crate::hash::linked;
use crate::invariants::{Violation, require};
use crate::keys::{self, decode};
use crate::message::Parcel;
use crate::record::OutboundRecord;
use crate::shard::ShardError;
use crate::shard::state::incarnations::Incarnations;
use crate::store::{StateRead, StateStore};

/// The remote end of a channel.
pub(in crate::shard) type RemoteEnd = (ShardId, Incarnation);

/// The shards that share this shard's group, and the parcels that the current command has sent to them.
#[derive(Default)]
pub(crate) struct Neighbours {
    pub(crate) shards: Range<u32>,
    /// Each parcel with its target and its encoding. The group empties the queue after every command.
    pub(crate) parcels: VecDeque<(ShardId, Parcel, Bytes)>,
}

/// All channels from and to this shard.
#[derive(Default)]
pub(crate) struct Channels {
    outbound: BTreeMap<RemoteEnd, Outbound>,
    /// The number of the last parcel accepted from each source.
    inbound: BTreeMap<RemoteEnd, u64>,
    /// The sources whose number the current entry has changed.
    received: Vec<RemoteEnd>,
}

struct Outbound {
    record: OutboundRecord,
    /// Parcels added by the current entry.
    fresh: Vec<Bytes>,
    changed: bool,
}

impl Channels {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Channels, ShardError> {
        let mut channels = Channels::default();
        for (key, bytes) in crate::shard::scan_all(store, keys::OUTBOUND)? {
            let record: OutboundRecord = decode(&key, &bytes)?;
            let remote = (record.target, record.target_incarnation);
            let outbound = Outbound {
                record,
                fresh: Vec::new(),
                changed: false,
            };
            channels.outbound.insert(remote, outbound);
        }
        for (key, bytes) in crate::shard::scan_all(store, keys::INBOUND)? {
            let (source, incarnation, last) = decode(&key, &bytes)?;
            channels.inbound.insert((source, incarnation), last);
        }
        Ok(channels)
    }

    /// Adds a parcel to the channel to `target`.
    pub(crate) fn put(
        &mut self,
        store: &mut dyn StateStore,
        target: ShardId,
        target_incarnation: Incarnation,
        parcel: Bytes,
    ) {
        let outbound = self.outbound_to((target, target_incarnation));
        let record = &mut outbound.record;
        let key = keys::parcel(target, target_incarnation, record.next);
        store.put_new(&key, parcel.clone());
        record.next += 1;
        record.chain = linked(&record.chain, keys::PARCEL, &parcel);
        outbound.fresh.push(parcel);
        outbound.changed = true;
    }

    fn outbound_to(&mut self, remote: RemoteEnd) -> &mut Outbound {
        self.outbound.entry(remote).or_insert_with(|| Outbound {
            record: OutboundRecord {
                target: remote.0,
                target_incarnation: remote.1,
                next: 1,
                acked: 0,
                chain: [0; 16],
            },
            fresh: Vec::new(),
            changed: true,
        })
    }

    /// Takes the next number for a parcel that the target accepts at once, which acknowledges all earlier ones.
    pub(crate) fn skip(&mut self, store: &mut dyn StateStore, remote: RemoteEnd) -> u64 {
        self.acked(store, remote, u64::MAX);
        let outbound = self.outbound_to(remote);
        // The leader numbers these back from the channel's end, and the target has them.
        outbound.fresh.clear();
        outbound.changed = true;
        outbound.record.acked += 1;
        outbound.record.next += 1;
        outbound.record.acked
    }

    /// Deletes acknowledged parcels. Acknowledgements may be repeated or late.
    pub(crate) fn acked(&mut self, store: &mut dyn StateStore, remote: RemoteEnd, through: u64) {
        let Some(outbound) = self.outbound.get_mut(&remote) else {
            return;
        };
        let record = &mut outbound.record;
        let through = through.min(record.next - 1);
        while record.acked < through {
            record.acked += 1;
            store.delete(&keys::parcel(remote.0, remote.1, record.acked));
            outbound.changed = true;
        }
    }

    /// Returns the number of the next parcel expected from `source`.
    pub(crate) fn expects(&self, source: RemoteEnd) -> u64 {
        self.inbound.get(&source).map_or(1, |last| last + 1)
    }

    /// Records that all parcels from `source` up to `last` were accepted.
    pub(crate) fn mark_received(&mut self, source: RemoteEnd, last: u64) {
        self.inbound.insert(source, last);
        if !self.received.contains(&source) {
            self.received.push(source);
        }
    }

    /// Returns the number of a channel's next parcel.
    pub(crate) fn next(&self, remote: RemoteEnd) -> u64 {
        self.outbound.get(&remote).map_or(1, |one| one.record.next)
    }

    /// Returns how many parcels after `through` the target has acknowledged.
    pub(crate) fn acked_beyond(&self, remote: RemoteEnd, through: u64) -> u64 {
        let acked = self.outbound.get(&remote).map_or(0, |one| one.record.acked);
        acked.saturating_sub(through)
    }

    /// Returns the number of the last parcel accepted from each incarnation of `source`.
    pub(crate) fn inbound_of(&self, source: ShardId) -> impl Iterator<Item = (Incarnation, u64)> {
        let of = self
            .inbound
            .iter()
            .filter(move |(remote, _)| remote.0 == source);
        of.map(|((_, incarnation), through)| (*incarnation, *through))
    }

    /// Removes and returns the last accepted number of each inbound channel, because senders will renumber from 1.
    pub(crate) fn close_inbound(&mut self, store: &mut dyn StateStore) -> BTreeMap<RemoteEnd, u64> {
        let closed = std::mem::take(&mut self.inbound);
        for remote in closed.keys() {
            store.delete(&keys::inbound(remote.0, remote.1));
        }
        closed
    }

    /// Closes a channel, and moves the parcels that `keeps` selects to another one, in order.
    pub(crate) fn renumber(
        &mut self,
        store: &mut dyn StateStore,
        from: RemoteEnd,
        to: RemoteEnd,
        keeps: impl Fn(u64) -> bool,
    ) -> Result<(), ShardError> {
        let Some(old) = self.outbound.remove(&from) else {
            return Ok(());
        };
        let (first, end) = (old.record.acked + 1, old.record.next);
        let first = keys::parcel(from.0, from.1, first);
        let held = crate::shard::scan_range(store, first, &keys::parcel(from.0, from.1, end))?;
        store.delete(&keys::outbound(from.0, from.1));
        for (key, _) in &held {
            store.delete(key);
        }
        for (key, parcel) in held {
            if keeps(crate::keys::number_of(&key)?) {
                self.put(store, to.0, to.1, parcel);
            }
        }
        Ok(())
    }

    /// Writes the changed records and asks the leader to send new parcels, except to shards with a pending handshake.
    pub(crate) fn write(
        &mut self,
        store: &mut dyn StateStore,
        incarnations: &Incarnations,
        cut: u64,
        actions: &mut Vec<Action>,
    ) {
        for source in self.received.drain(..) {
            if let Some(last) = self.inbound.get(&source) {
                let record = keys::encode_record(&(source.0, source.1, last));
                store.put(&keys::inbound(source.0, source.1), record);
            }
        }
        for (remote, outbound) in &mut self.outbound {
            if !std::mem::take(&mut outbound.changed) {
                continue;
            }
            store.put(
                &keys::outbound(remote.0, remote.1),
                keys::encode_record(&outbound.record),
            );
            let parcels = std::mem::take(&mut outbound.fresh);
            if !parcels.is_empty() && !incarnations.is_suspended(remote.0) {
                actions.push(Action::Send(ChannelBatch {
                    target: remote.0,
                    target_incarnation: remote.1,
                    first: outbound.record.next - parcels.len() as u64,
                    parcels,
                    cut,
                }));
            }
        }
    }

    /// Returns each channel that has unacknowledged parcels and no pending handshake, with its oldest parcel's number.
    pub(crate) fn outstanding(
        &self,
        incarnations: &Incarnations,
    ) -> impl Iterator<Item = (RemoteEnd, u64)> {
        let open = self
            .outbound
            .iter()
            .filter(|(remote, _)| !incarnations.is_suspended(remote.0))
            .filter(|(_, outbound)| outbound.record.acked + 1 < outbound.record.next);
        open.map(|(remote, outbound)| (*remote, outbound.record.acked + 1))
    }

    /// Checks that the store has the channels' records and exactly their unacknowledged parcels.
    pub(crate) fn validate(&self, store: &dyn StateRead) -> Result<(), Violation> {
        let mut unacknowledged = Vec::new();
        for (&(target, incarnation), Outbound { record, fresh, .. }) in &self.outbound {
            require!(
                record.acked < record.next,
                "the channel to shard {target} must not acknowledge a parcel that it has not numbered"
            );
            require!(
                fresh.is_empty(),
                "the channel to shard {target} must pass its new parcels to the leader"
            );
            require!(
                store.get(&keys::outbound(target, incarnation))?
                    == Some(keys::encode_record(record)),
                "the channel to shard {target} must equal its stored record"
            );
            let numbers = record.acked + 1..record.next;
            unacknowledged.extend(numbers.map(|number| keys::parcel(target, incarnation, number)));
        }
        let stored = crate::shard::scan_all(store, keys::PARCEL)?;
        require!(
            stored.iter().map(|(key, _)| key).eq(&unacknowledged),
            "the store must have exactly the {} unacknowledged parcels; it has {}",
            unacknowledged.len(),
            stored.len()
        );
        for (&(source, incarnation), last) in &self.inbound {
            let record = keys::encode_record(&(source, incarnation, last));
            require!(
                store.get(&keys::inbound(source, incarnation))? == Some(record),
                "the watermark of the channel from shard {source} must be stored, or a restart would accept duplicates"
            );
        }
        Ok(())
    }

    /// Adds the channels to the state hash.
    pub(crate) fn hash(&self, hasher: &mut blake3::Hasher) {
        for outbound in self.outbound.values() {
            hasher.update(&keys::encode_record(&outbound.record));
        }
        hasher.update(&keys::encode_record(&self.inbound));
    }
}
