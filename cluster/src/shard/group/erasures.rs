//! Repeats, during a restore, the erasures that happened after the backup.
//!
//! A backup has the list of its own erasures. An entry that it lacks is therefore later, and no clocks are compared.

use std::collections::{BTreeMap, BTreeSet};

use transport::{Address, HybridTime, MessageId, ShardId, Stamp};

use super::ShardGroup;
use crate::entries::command::{Command, Erase, EraseStep};
use crate::entries::entry::{Entry, EntryStamp};
use crate::entries::outcome::Outcome;
use crate::keys::{self, decode};
use crate::large;
use crate::record::{AddressHash, DeadLetter, ErasureRecord, ErasureScope, InstanceRecord};
use crate::shard::{Shard, ShardError};
use crate::store::{StateRead, StateStore, successor};

/// The number of rows that are read at a time. Each can have megabytes.
const PAGE_ROWS: usize = 64;

impl ShardGroup {
    /// Applies and lists those of `erasures` that the group has not listed, and returns their number. The group must
    /// have all shards. It commits the store, so it must never run on a replica.
    ///
    /// # Errors
    /// Fails if the store fails or a record is corrupt.
    pub fn repeat_erasures(
        &mut self,
        erasures: &[(ShardId, ErasureRecord)],
        entropy: [u8; 16],
    ) -> Result<usize, ShardError> {
        let mut missing = Vec::new();
        for (shard, erasure) in erasures {
            let Some(at) = self.position(*shard) else {
                continue;
            };
            let key = keys::erasures::listed(erasure);
            if self.members[at].shard.store().get(&key)?.is_none() {
                missing.push((*shard, at, erasure));
            }
        }
        if missing.is_empty() {
            return Ok(0);
        }
        let wanted = missing.iter().map(|(_, _, it)| it.instance).collect();
        let mut addresses = BTreeMap::new();
        for shard in self.each() {
            find_addresses(shard, &wanted, &mut addresses)?;
        }
        for (shard, at, erasure) in &missing {
            if let Some(target) = addresses.get(&erasure.instance) {
                self.repeat(*shard, &first_step(target, erasure), entropy)?;
            }
            // The shard does this itself only if it has the instance, and a recent semantics version.
            let records = &mut self.members[*at].shard.workers.routing.records;
            records.list_erasure(erasure);
            records.mark_erasure();
            self.apply_and_commit(*shard, Command::Continue, entropy)?;
        }
        Ok(missing.len())
    }

    fn repeat(
        &mut self,
        home: ShardId,
        erase: &Erase,
        entropy: [u8; 16],
    ) -> Result<(), ShardError> {
        self.run_steps(home, erase.clone(), entropy)?;
        if erase.step == EraseStep::Find {
            for shard in self.shards().map(ShardId) {
                let step = EraseStep::DeadLetters(0);
                let erase = Erase {
                    step,
                    ..erase.clone()
                };
                self.run_steps(shard, erase, entropy)?;
            }
        }
        Ok(())
    }

    fn run_steps(
        &mut self,
        shard: ShardId,
        mut erase: Erase,
        entropy: [u8; 16],
    ) -> Result<(), ShardError> {
        loop {
            match self.apply_and_commit(shard, Command::Erase(erase.clone()), entropy)? {
                Some(Outcome::Erased(erased)) if let Some(next) = erased.next => erase.step = next,
                _ => return Ok(()),
            }
        }
    }

    fn apply_and_commit(
        &mut self,
        shard: ShardId,
        command: Command,
        entropy: [u8; 16],
    ) -> Result<Option<Outcome>, ShardError> {
        let time_ms = self.time_ms();
        let mut applied = self.apply(&Entry {
            stamp: EntryStamp { time_ms, entropy },
            commands: vec![Command::Select(shard), command],
        })?;
        let store = self.store_mut();
        store.commit(store.committed() + 1)?;
        Ok(applied.outcomes.pop())
    }
}

/// The stamp has the time of the original request, so that the shard lists the same entry.
fn first_step(target: &Address, erasure: &ErasureRecord) -> Erase {
    let id = MessageId(crate::hash::record(&keys::encode_record(erasure)).to_le_bytes());
    Erase {
        target: target.clone(),
        stamp: Stamp::root(id, HybridTime::new(erasure.at_ms, 0), None),
        force: true,
        step: match erasure.scope {
            ErasureScope::Instance => EraseStep::Find,
            ErasureScope::History => EraseStep::History,
        },
    }
}

/// Finds the addresses that have these hashes. Delayed messages and step results outlive their instance, but each has
/// a timer that names it.
fn find_addresses(
    shard: &Shard,
    wanted: &BTreeSet<AddressHash>,
    found: &mut BTreeMap<AddressHash, Address>,
) -> Result<(), ShardError> {
    let store: &dyn StateRead = shard.store();
    for family in [keys::INSTANCE, keys::TIMER, keys::DEAD_LETTER] {
        let mut from = vec![family];
        loop {
            let page = store.scan(&from, Some(&[family + 1]), PAGE_ROWS)?;
            let Some((last, _)) = page.last() else { break };
            from = successor(last);
            for (key, bytes) in page {
                let addresses = match family {
                    keys::INSTANCE => {
                        let bytes = large::assemble(store, &key, bytes)?;
                        vec![decode::<InstanceRecord>(&key, &bytes)?.address]
                    }
                    keys::TIMER => vec![decode(&key, &bytes)?],
                    _ => {
                        let message = decode::<DeadLetter>(&key, &bytes)?.message;
                        message.from.into_iter().chain([message.to]).collect()
                    }
                };
                let hashed = addresses.into_iter().map(|it| (AddressHash::of(&it), it));
                found.extend(hashed.filter(|(hash, _)| wanted.contains(hash)));
            }
        }
    }
    Ok(())
}
