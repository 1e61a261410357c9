//! Checks that a leader never serves reads under its lease once a leader of a later term has, as they could be stale.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use transport::ShardId;

use crate::SHARDS;
use crate::machine::Machine;

const SAMPLE_EVERY_MS: u64 = 3;

/// A shard, and the Raft term in which a machine held the shard's read lease.
type Seen = (ShardId, u64);

#[derive(Default)]
pub(crate) struct Leases {
    /// The leases sampled since the last check, oldest first.
    seen: Arc<Mutex<Vec<Seen>>>,
    latest: BTreeMap<ShardId, u64>,
}

impl Leases {
    /// Checks the samples so far and takes new ones. Must not be called during a recovery, which recreates Raft groups.
    pub(crate) fn step(&mut self, now_ms: u64, machines: &[Machine]) {
        for (shard, term) in std::mem::take(&mut *self.seen.lock().unwrap()) {
            let latest = self.latest.entry(shard).or_default();
            assert!(
                term >= *latest,
                "the leader of term {term} of shard {shard} serves reads after the leader of term {latest}"
            );
            *latest = term;
        }
        if now_ms.is_multiple_of(SAMPLE_EVERY_MS) {
            machines.iter().for_each(|machine| self.sample(machine));
        }
    }

    fn sample(&self, machine: &Machine) {
        let (Some(groups), Some(incarnation)) = (machine.groups(), &machine.incarnation) else {
            return;
        };
        let led = (0..SHARDS)
            .map(ShardId)
            .filter(|shard| groups.leads(*shard));
        for shard in led.collect::<Vec<_>>() {
            let (groups, seen) = (Arc::clone(&groups), Arc::clone(&self.seen));
            incarnation.runtime.spawn(async move {
                let term = groups.lease(shard).await;
                seen.lock().unwrap().extend(term.map(|term| (shard, term)));
            });
        }
    }
}
