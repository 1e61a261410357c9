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
use crate::entries::command::{Meet, Met, Taken};
use crate::entries::outcome::{Outcome, Refusal};
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::shard::{Outbox, Shard, ShardError};
use crate::store::StateRead;

/// The first incarnation of every shard.
pub(crate) const FIRST: Incarnation = Incarnation(1);

/// A shard's knowledge of other incarnations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lives {
    /// The incarnations of other shards, unless they are in their first.
    known: BTreeMap<ShardId, Incarnation>,
    /// The watermarks of this shard's earlier incarnations, by source, source incarnation, and own incarnation.
    closed: BTreeMap<(ShardId, Incarnation, Incarnation), u64>,
    /// The shards that have not yet acknowledged this shard's new incarnation.
    pub(crate) unmet: BTreeMap<ShardId, Unmet>,
}

/// A channel to a shard that knows only an earlier incarnation of this one. It is suspended until the handshake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Unmet {
    /// The incarnation in which its parcels were numbered.
    life: Incarnation,
    /// The first number that was assigned after that incarnation.
    end: u64,
}

impl Lives {
    pub(crate) fn read(store: &dyn StateRead) -> Result<Lives, ShardError> {
        match store.get(&[keys::LIVES])? {
            Some(bytes) => Ok(decode(&[keys::LIVES], &bytes)?),
            None => Ok(Lives::default()),
        }
    }

    /// Returns the incarnation of another shard.
    pub(crate) fn of(&self, shard: ShardId) -> Incarnation {
        self.known.get(&shard).copied().unwrap_or(FIRST)
    }

    /// Returns the positions of all channels from `source`: the closed ones, and those in `now` under incarnation
    /// `own`.
    pub(crate) fn taken(
        &self,
        source: ShardId,
        own: Incarnation,
        now: impl Iterator<Item = (Incarnation, u64)>,
    ) -> Vec<Taken> {
        let closed = self.closed.iter().filter(|((of, ..), _)| *of == source);
        let closed = closed.map(|((_, life, target_life), through)| Taken {
            life: *life,
            target_life: *target_life,
            through: *through,
        });
        let now = now.map(|(life, through)| Taken {
            life,
            target_life: own,
            through,
        });
        closed.chain(now).collect()
    }

    /// Returns whether the channel to a shard is suspended until the handshake.
    pub(crate) fn rests(&self, shard: ShardId) -> bool {
        self.unmet.contains_key(&shard)
    }
}

/// Returns the position of the channel between two incarnations.
fn through(taken: &[Taken], life: Incarnation, target_life: Incarnation) -> u64 {
    let mut known = taken.iter();
    let known = known.find(|one| (one.life, one.target_life) == (life, target_life));
    known.map_or(0, |one| one.through)
}

impl Shard {
    /// Returns whether the shard's log has yet to start the incarnation that it was opened for.
    #[must_use]
    pub fn awaits_life(&self) -> bool {
        self.awaited > self.workers.outbox.records.identity.incarnation
    }

    pub(crate) fn begin_life(&mut self, life: Incarnation) {
        let Outbox {
            records,
            channels,
            lives,
            ..
        } = &mut self.workers.outbox;
        let (here, old) = (records.identity.shard, records.identity.incarnation);
        if life <= old {
            return;
        }
        let all = (0..records.identity.shard_count).map(ShardId);
        for shard in all.filter(|shard| *shard != here) {
            let end = channels.next((shard, lives.of(shard)));
            let unmet = Unmet { life: old, end };
            lives.unmet.entry(shard).or_insert(unmet);
        }
        for ((source, life), through) in channels.close_inbound(&mut *records.store) {
            lives.closed.insert((source, life, old), through);
        }
        records.identity.incarnation = life;
        records.meta.identity = records.identity;
        // By choosing this replica, the operator has decided which state is correct.
        self.agreement = Agreement {
            unit: self.agreement.unit,
            chain: self.agreement.chain,
            ..Agreement::default()
        };
        let record = keys::encode_record(&self.agreement);
        let outbox = &mut self.workers.outbox;
        outbox.records.store.put(&[keys::AGREEMENT], record);
        outbox.keep_lives();
        let unmet = outbox.lives.unmet.keys();
        let meet = unmet.map(|shard| Action::Meet(*shard));
        outbox.records.actions.extend(meet);
    }
}

impl Outbox {
    /// Handles another shard's announcement of a new incarnation.
    pub(crate) fn meet(&mut self, meet: &Meet) -> Result<Outcome, ShardError> {
        let (source, own) = (meet.source, self.records.identity.incarnation);
        if meet.target_incarnation != own || meet.incarnation < self.lives.of(source) {
            return Ok(Outcome::Refused(Refusal::new(
                codes::WRONG_INCARNATION,
                format!(
                    "incarnation {} of shard {source} sent a handshake for incarnation {} of shard {}, which is \
                     in incarnation {own} and knows incarnation {} of the sender",
                    meet.incarnation,
                    meet.target_incarnation,
                    self.records.identity.shard,
                    self.lives.of(source)
                ),
            )));
        }
        let mut forgotten = 0;
        if meet.incarnation > self.lives.of(source) {
            forgotten = self.renumber(source, meet.incarnation, &meet.taken)?;
        }
        let now = self.channels.inbound_of(source);
        let taken = self.lives.taken(source, own, now);
        Ok(Outcome::Met(Met {
            target: self.records.identity.shard,
            target_incarnation: own,
            taken,
            forgotten,
        }))
    }

    /// Handles another shard's acknowledgement of this shard's new incarnation.
    pub(crate) fn met(&mut self, met: &Met) -> Result<(), ShardError> {
        if self.lives.rests(met.target) {
            self.renumber(met.target, met.target_incarnation, &met.taken)?;
        }
        Ok(())
    }

    /// Moves the parcels that `shard` has not accepted to the channel to its given incarnation. Returns the number of
    /// parcels that it had acknowledged and then lost.
    fn renumber(
        &mut self,
        shard: ShardId,
        life: Incarnation,
        taken: &[Taken],
    ) -> Result<u64, ShardError> {
        let unmet = self.lives.unmet.remove(&shard);
        let numbered_in = unmet.map_or(self.records.identity.incarnation, |unmet| unmet.life);
        let from = (shard, self.lives.of(shard));
        let through = through(taken, numbered_in, from.1);
        let end = unmet.map_or(u64::MAX, |unmet| unmet.end);
        let forgotten = self.channels.acked_beyond(from, through);
        let keeps = |number: u64| number > through || number >= end;
        self.channels
            .renumber(&mut *self.records.store, from, (shard, life), keeps)?;
        self.lives.known.insert(shard, life);
        self.keep_lives();
        Ok(forgotten)
    }

    fn keep_lives(&mut self) {
        let record = keys::encode_record(&self.lives);
        self.records.store.put(&[keys::LIVES], record);
    }
}

/// Builds the handshake from `own` to the assumed incarnation of `target`. Returns `None` if the target has already
/// acknowledged it.
///
/// # Errors
///
/// Fails if the store fails or a record is corrupt.
pub fn meeting(
    reader: &dyn StateRead,
    own: (ShardId, Incarnation),
    target: (ShardId, Incarnation),
) -> Result<Option<Meet>, QueryError> {
    let lives: Lives = match reader.get(&[keys::LIVES])? {
        Some(bytes) => decode(&[keys::LIVES], &bytes)?,
        None => return Ok(None),
    };
    if !lives.rests(target.0) {
        return Ok(None);
    }
    let from = keys::inbound(target.0, Incarnation(0));
    let until = keys::inbound(ShardId(target.0.0 + 1), Incarnation(0));
    let mut now = Vec::new();
    for (key, bytes) in reader.scan(&from, Some(&until), PAGE_ROWS_MAX)? {
        let (_, life, through): (ShardId, Incarnation, u64) = decode(&key, &bytes)?;
        now.push((life, through));
    }
    Ok(Some(Meet {
        source: own.0,
        incarnation: own.1,
        target_incarnation: target.1,
        taken: lives.taken(target.0, own.1, now.into_iter()),
    }))
}
