//! Shard incarnations, and the handshake that reconnects channels between them.
//!
//! A shard starts a new incarnation when it is recovered from one replica or restored from a backup. Each channel from
//! and to it is then closed, and the parcels that the target has not accepted move to a new channel.
//!
//! Whichever end starts a new incarnation, and whenever it does, an accepted parcel is not sent again and an unaccepted
//! one is not lost. Nothing from an old incarnation is accepted after the handshake. The effects of a lost log tail are
//! not recovered.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::{Incarnation, ShardId};

use crate::codes;
use crate::entries::action::Action;
use crate::entries::agreement::Agreement;
use crate::entries::command::{ChannelPosition, Handshake, HandshakeAck};
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::shard::{Routing, Shard, ShardError};
use crate::store::StateRead;

/// The first incarnation of every shard.
pub(crate) const FIRST: Incarnation = Incarnation(1);

/// The incarnations of other shards as this shard knows them, and the state of handshakes with them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Incarnations {
    /// The incarnations of other shards, unless they are in their first.
    known: BTreeMap<ShardId, Incarnation>,
    /// The last parcel numbers that earlier incarnations accepted, by sender, sender's incarnation and own incarnation.
    closed: BTreeMap<(ShardId, Incarnation, Incarnation), u64>,
    /// The shards that have not yet acknowledged this shard's new incarnation.
    pub(crate) pending: BTreeMap<ShardId, PendingHandshake>,
}

/// A channel to a shard that knows only an earlier incarnation of this one. It is suspended until the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PendingHandshake {
    /// This shard's earlier incarnation, in which the channel's parcels were numbered.
    incarnation: Incarnation,
    /// The number of the first parcel added after that incarnation ended.
    end: u64,
}

impl Incarnations {
    pub(crate) fn read(store: &dyn StateRead) -> Result<Incarnations, ShardError> {
        match store.get(&[keys::INCARNATIONS])? {
            Some(bytes) => Ok(decode(&[keys::INCARNATIONS], &bytes)?),
            None => Ok(Incarnations::default()),
        }
    }

    /// Returns the incarnation of another shard.
    pub(crate) fn of(&self, shard: ShardId) -> Incarnation {
        self.known.get(&shard).copied().unwrap_or(FIRST)
    }

    /// Returns the last accepted parcel of each channel from `source`: the closed channels, and the open ones in `now`,
    /// which belong to this shard's incarnation `own`.
    pub(crate) fn positions(
        &self,
        source: ShardId,
        own: Incarnation,
        now: impl Iterator<Item = (Incarnation, u64)>,
    ) -> Vec<ChannelPosition> {
        let closed = self.closed.iter().filter(|((of, ..), _)| *of == source);
        let closed =
            closed.map(
                |((_, incarnation, target_incarnation), through)| ChannelPosition {
                    incarnation: *incarnation,
                    target_incarnation: *target_incarnation,
                    through: *through,
                },
            );
        let now = now.map(|(incarnation, through)| ChannelPosition {
            incarnation,
            target_incarnation: own,
            through,
        });
        closed.chain(now).collect()
    }

    /// Returns whether the channel to a shard is suspended until the handshake.
    pub(crate) fn is_suspended(&self, shard: ShardId) -> bool {
        self.pending.contains_key(&shard)
    }
}

/// Returns the number of the last parcel accepted on the channel between two incarnations, or 0.
fn through(
    positions: &[ChannelPosition],
    incarnation: Incarnation,
    target_incarnation: Incarnation,
) -> u64 {
    let mut known = positions.iter();
    let known = known
        .find(|one| (one.incarnation, one.target_incarnation) == (incarnation, target_incarnation));
    known.map_or(0, |one| one.through)
}

impl Shard {
    /// Returns whether the shard was opened for a new incarnation, but has not yet applied `BeginIncarnation`.
    #[must_use]
    pub fn awaits_incarnation(&self) -> bool {
        self.awaited > self.workers.routing.records.identity.incarnation
    }

    pub(crate) fn begin_incarnation(&mut self, incarnation: Incarnation) {
        let Routing {
            records,
            channels,
            incarnations,
            ..
        } = &mut self.workers.routing;
        let (here, old) = (records.identity.shard, records.identity.incarnation);
        if incarnation <= old {
            return;
        }
        let all = (0..records.identity.shard_count).map(ShardId);
        for shard in all.filter(|shard| *shard != here) {
            let end = channels.next((shard, incarnations.of(shard)));
            let pending = PendingHandshake {
                incarnation: old,
                end,
            };
            // After two recoveries without a handshake, the parcels still have the numbers of the oldest incarnation.
            incarnations.pending.entry(shard).or_insert(pending);
        }
        // The positions are kept for good, because a sender may learn of this incarnation much later.
        for ((source, incarnation), through) in channels.close_inbound(&mut *records.store) {
            incarnations
                .closed
                .insert((source, incarnation, old), through);
        }
        records.identity.incarnation = incarnation;
        records.meta.identity = records.identity;
        // Clear any disagreement between replicas: by recovering from this one, the operator chose the correct state.
        self.agreement = Agreement {
            unit: self.agreement.unit,
            chain: self.agreement.chain,
            ..Agreement::default()
        };
        let record = keys::encode_record(&self.agreement);
        let routing = &mut self.workers.routing;
        routing.records.store.put(&[keys::AGREEMENT], record);
        routing.store_incarnations();
        let pending = routing.incarnations.pending.keys();
        let handshake = pending.map(|shard| Action::Handshake(*shard));
        routing.records.actions.extend(handshake);
    }
}

impl Routing {
    /// Handles another shard's announcement of a new incarnation.
    pub(crate) fn handshake(&mut self, handshake: &Handshake) -> Result<Outcome, ShardError> {
        let (source, own) = (handshake.source, self.records.identity.incarnation);
        if handshake.target_incarnation != own
            || handshake.incarnation < self.incarnations.of(source)
        {
            return Ok(Outcome::Rejected(Rejection::new(
                codes::WRONG_INCARNATION,
                format!(
                    "incarnation {} of shard {source} sent a handshake for incarnation {} of shard {}, which is \
                     in incarnation {own} and knows incarnation {} of the sender",
                    handshake.incarnation,
                    handshake.target_incarnation,
                    self.records.identity.shard,
                    self.incarnations.of(source)
                ),
            )));
        }
        let mut lost = 0;
        // A repeated handshake gets its answer again, but renumbering twice would drop or repeat parcels.
        if handshake.incarnation > self.incarnations.of(source) {
            lost = self.renumber(source, handshake.incarnation, &handshake.positions)?;
        }
        let now = self.channels.inbound_of(source);
        let positions = self.incarnations.positions(source, own, now);
        Ok(Outcome::HandshakeAck(HandshakeAck {
            target: self.records.identity.shard,
            target_incarnation: own,
            positions,
            lost,
        }))
    }

    /// Handles another shard's acknowledgement of this shard's new incarnation.
    pub(crate) fn handshake_ack(&mut self, handshake_ack: &HandshakeAck) -> Result<(), ShardError> {
        if self.incarnations.is_suspended(handshake_ack.target) {
            self.renumber(
                handshake_ack.target,
                handshake_ack.target_incarnation,
                &handshake_ack.positions,
            )?;
        }
        Ok(())
    }

    /// Moves the parcels that `shard` has not accepted to a new channel to `incarnation`. Returns the number of parcels
    /// that `shard` had acknowledged and then lost.
    fn renumber(
        &mut self,
        shard: ShardId,
        incarnation: Incarnation,
        positions: &[ChannelPosition],
    ) -> Result<u64, ShardError> {
        let pending = self.incarnations.pending.remove(&shard);
        let numbered_in = pending.map_or(self.records.identity.incarnation, |pending| {
            pending.incarnation
        });
        let from = (shard, self.incarnations.of(shard));
        let through = through(positions, numbered_in, from.1);
        let end = pending.map_or(u64::MAX, |pending| pending.end);
        let lost = self.channels.acked_beyond(from, through);
        // The other shard may have accepted numbers that this one has lost with its log and has used again since.
        // Parcels from `end` on are new, whatever `through` says.
        let keeps = |number: u64| number > through || number >= end;
        self.channels
            .renumber(&mut *self.records.store, from, (shard, incarnation), keeps)?;
        self.incarnations.known.insert(shard, incarnation);
        self.store_incarnations();
        Ok(lost)
    }

    fn store_incarnations(&mut self) {
        let record = keys::encode_record(&self.incarnations);
        self.records.store.put(&[keys::INCARNATIONS], record);
    }
}

/// Builds the handshake from `own` to the assumed incarnation of `target`. Returns `None` if the target has already
/// acknowledged it.
pub fn pending_handshake(
    reader: &dyn StateRead,
    own: (ShardId, Incarnation),
    target: (ShardId, Incarnation),
) -> Result<Option<Handshake>, QueryError> {
    let incarnations: Incarnations = match reader.get(&[keys::INCARNATIONS])? {
        Some(bytes) => decode(&[keys::INCARNATIONS], &bytes)?,
        None => return Ok(None),
    };
    if !incarnations.is_suspended(target.0) {
        return Ok(None);
    }
    let from = keys::inbound(target.0, Incarnation(0));
    let until = keys::inbound(ShardId(target.0.0 + 1), Incarnation(0));
    let mut now = Vec::new();
    for (key, bytes) in reader.scan(&from, Some(&until), PAGE_ROWS_MAX)? {
        let (_, incarnation, through): (ShardId, Incarnation, u64) = decode(&key, &bytes)?;
        now.push((incarnation, through));
    }
    Ok(Some(Handshake {
        source: own.0,
        incarnation: own.1,
        target_incarnation: target.1,
        positions: incarnations.positions(target.0, own.1, now.into_iter()),
    }))
}
