//! Checks that a leader never serves reads under its lease once a leader of a later term has, as they could be stale.
//!
//! The check is by shard, so it also covers a parent and its child, whose terms continue from the split.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use transport::ShardId;

use crate::SHARDS;
use crate::machine::Machine;

const SAMPLE_EVERY_MS: u64 = 3;

#[derive(Default)]
struct Samples {
    taken: u64,
    /// The confirmed samples since the last check: a shard, the sample's number, and the Raft term of the lease.
    confirmed: Vec<(ShardId, u64, u64)>,
}

#[derive(Default)]
pub(crate) struct Leases {
    samples: Arc<Mutex<Samples>>,
    /// The terms of each shard's samples, by their number.
    terms: BTreeMap<ShardId, BTreeMap<u64, u64>>,
}

impl Leases {
    /// Checks the samples so far and takes new ones. Must not be called during a recovery, which recreates Raft groups.
    pub(crate) fn step(&mut self, now_ms: u64, machines: &[Machine]) {
        let confirmed = std::mem::take(&mut self.samples.lock().unwrap().confirmed);
        for (shard, number, term) in confirmed {
            let terms = self.terms.entry(shard).or_default();
            let before = terms
                .range(..number)
                .next_back()
                .map_or(term, |(_, term)| *term);
            let after = terms.range(number..).next().map_or(term, |(_, term)| *term);
            assert!(
                before <= term && term <= after,
                "leaders of shard {shard} served reads in the terms {before}, {term} and {after}, in this order"
            );
            terms.insert(number, term);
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
            let (groups, samples) = (Arc::clone(&groups), Arc::clone(&self.samples));
            let layout = groups.system().borrow().layout();
            incarnation.runtime.spawn(async move {
                let term = groups.lease(shard).await?;
                let number = {
                    let mut samples = samples.lock().unwrap();
                    samples.taken += 1;
                    samples.taken
                };
                // A parent's leader may hold a lease before it applies the split, but must then refuse the read.
                if layout.founding_shards(shard).is_empty() {
                    groups.read(shard, true).await.ok()?;
                }
                samples
                    .lock()
                    .unwrap()
                    .confirmed
                    .push((shard, number, term));
                Some(())
            });
        }
    }
}
