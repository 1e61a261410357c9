//! Samples instance snapshots during a run, and checks that replaying history reproduces them byte for byte.

use std::collections::BTreeMap;

use bytes::Bytes;
use cluster::Shard;
use cluster::query::{self, PointInTime};
use cluster::record::TurnInput;
use cluster::replay::Replay;
use transport::{Address, Namespace, RunId};

use crate::simulation::scripts::{TILLS, engine};

/// The number of log entries between two samples.
const EVERY: u64 = 5;
/// The maximum number of instances in a shard.
const INSTANCES: usize = 100;

/// The sampled snapshots, by shard, instance and step.
#[derive(Default)]
pub(crate) struct Past(BTreeMap<(usize, Address, u64), (Bytes, RunId)>);

/// Checks that every turn is ordered after the turn that caused it, so that point-in-time views are consistent.
pub(crate) fn causes_come_first(shards: &[&Shard]) {
    let mut taken = BTreeMap::new();
    let mut effects = Vec::new();
    for shard in shards {
        let (store, namespace) = (shard.store(), Namespace::default());
        for view in query::instances(store, &namespace, None, None, INSTANCES).unwrap() {
            for (step, record) in query::history(store, &view.address, 0, 1000).unwrap() {
                let at = query::executed_at(store, &view.address, step)
                    .unwrap()
                    .unwrap();
                let last =
                    query::last_step_at(store, &view.address, PointInTime::Turn(at)).unwrap();
                assert!(
                    last >= Some(step),
                    "{} must have reached step {step} by then",
                    view.address
                );
                // If a message is processed more than once, use its first turn.
                taken.entry(record.stamp.id).or_insert(at);
                // Skip start steps: a message that starts a run is processed after the start that it caused.
                if !matches!(record.input, TurnInput::Start { .. }) {
                    effects.extend(record.stamp.cause.map(|cause| (cause, at)));
                }
            }
        }
    }
    let known = effects
        .iter()
        .filter_map(|(cause, at)| Some((taken.get(cause)?, at)));
    for (cause, effect) in known {
        assert!(cause < effect, "{effect} is not after its cause {cause}");
    }
}

impl Past {
    /// Samples an instance on a replica that has just applied this entry.
    pub(crate) fn sample(&mut self, number: usize, shard: &Shard, index: u64) {
        if !index.is_multiple_of(EVERY) {
            return;
        }
        let namespace = Namespace::default();
        let all = query::instances(shard.store(), &namespace, None, None, INSTANCES).unwrap();
        let Some(at) = (index / EVERY).checked_rem(all.len() as u64) else {
            return;
        };
        let view = &all[at as usize];
        if let Some(run) = &view.snapshot {
            let key = (number, view.address.clone(), view.step);
            self.0.insert(key, (run.clone(), view.run));
        }
    }

    /// Replays each instance's history up to its sampled steps. Returns the number of states compared.
    pub(crate) fn check(&self, shards: &[&Shard]) -> u64 {
        let engine = engine();
        let (mut replays, mut compared) = (BTreeMap::new(), 0);
        for ((number, address, step), (seen, run)) in &self.0 {
            let store = shards[*number].store();
            let record_at = |step| query::history(store, address, step, 1).unwrap().pop();
            let is_retained = record_at(1).is_some_and(|(first, _)| first == 1)
                && record_at(*step).is_some_and(|(_, record)| record.run == *run);
            // Retention, pruning and erasure remove the history of other instances, some of which then start again.
            if !is_retained && !TILLS.contains(&address.name()) {
                continue;
            }
            compared += 1;
            let limits = shards[*number].limits().turn.clone();
            let new = || (Replay::new(&*engine, address.clone(), limits), 0);
            let (replay, done) = replays.entry(address).or_insert_with(new);
            // A kill or an idle timeout runs no script and ends the replay, but the instance still shows its last state.
            let is_stopped = record_at(*step).is_some_and(|(_, record)| {
                matches!(record.input, TurnInput::Kill { .. } | TurnInput::Idle)
            });
            while *done < *step - u64::from(is_stopped) {
                let steps = query::history(store, address, *done + 1, 1).unwrap();
                let (at, record) = steps.first().expect("no history is pruned here");
                if let TurnInput::Start { program, .. }
                | TurnInput::Restart { program, .. }
                | TurnInput::Migrated { program, .. } = &record.input
                {
                    let bytes = query::installed_program(store, *program).unwrap();
                    replay.add_program(*program, &bytes.unwrap()).unwrap();
                }
                replay.step(*at, record, &vm::tables::NoRows).unwrap();
                *done = *at;
            }
            assert_eq!(replay.replayed().first_difference, None, "{address}");
            assert_eq!(
                replay.snapshot().as_ref(),
                Some(seen),
                "{address} after step {step}"
            );
        }
        compared
    }
}
