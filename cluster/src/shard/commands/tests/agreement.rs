//! Tests of checkpoint verdicts, and of shards without a majority.

use super::random::{Log, Random, for_seeds};
use super::*;
use crate::codes;
use crate::entries::agreement::{Agreement, Verdict};
use crate::entries::outcome::StateHash;
use crate::limits::VERDICT_REPLICAS_MAX;

fn verdict(unit: u64, hash: Option<u8>) -> Verdict {
    Verdict {
        unit,
        hash: hash.map(|of| StateHash([of; 32])),
        reported: vec![
            (NodeId(1), StateHash([1; 32])),
            (NodeId(2), StateHash([2; 32])),
        ],
    }
}

#[test]
fn a_verdict_is_part_of_the_state_and_survives_a_reopening() {
    let stores = MemoryStores::new(FlushMode::EveryUnits(1));
    let open = || {
        let store = stores.open(GroupId(1)).unwrap();
        Shard::open_with(identity(1), store, Arc::new(ModelEngine)).unwrap()
    };
    let mut shard = open();
    let before = shard.state_hash();
    let entry = Entry {
        stamp: EntryStamp::default(),
        commands: vec![Command::Agreed(verdict(7, Some(1)))],
    };
    shard.apply(1, &entry).unwrap();
    shard.store_mut().commit(1).unwrap();
    let (agreement, hash) = (shard.agreement().clone(), shard.state_hash());
    assert_ne!(hash, before);
    assert_eq!((agreement.unit, agreement.count), (7, 1));
    drop(shard);
    let shard = open();
    assert_eq!((shard.agreement(), shard.state_hash()), (&agreement, hash));
    assert_eq!(Agreement::read(shard.store()).unwrap(), agreement);
}

#[test]
fn commands_are_rejected_until_there_is_a_majority() {
    let mut bench = Bench::new();
    bench.send("Counter/a", &[Do::Delay(1_000, vec![Do::Add(1)])]);
    let late = bench.send_command("Counter/b", &[Do::Add(1)]);
    let outcomes = bench.apply(vec![Command::Agreed(verdict(2, None)), late]);
    assert_eq!(outcomes[0], Outcome::Done);
    assert_eq!(rejection(outcomes[1].clone()).code, codes::DISAGREEMENT);
    assert!(bench.last.actions.is_empty(), "{:?}", bench.last.actions);
    assert_eq!(bench.shard.rebuild_actions().unwrap(), []);
    let rejected = rejection(bench.send("Counter/a", &[Do::Add(5)]));
    assert_eq!(rejected.code, codes::DISAGREEMENT);
    bench.now_ms += 5_000;
    assert_eq!(
        rejection(bench.one(Command::TimerFired)).code,
        codes::DISAGREEMENT
    );
    assert_eq!(
        bench.one(Command::Agreed(verdict(2, Some(2)))),
        Outcome::Done
    );
    assert_ne!(bench.shard.rebuild_actions().unwrap(), []);
    bench.one(Command::TimerFired);
    assert_eq!(bench.count("Counter/a"), 1, "the pending timer still fires");
}

#[test]
fn outdated_and_oversized_verdicts_change_nothing() {
    let mut bench = Bench::new();
    bench.one(Command::Agreed(verdict(9, Some(1))));
    let hash = bench.shard.state_hash();
    for old in [verdict(8, None), verdict(9, None), verdict(9, Some(2))] {
        assert_eq!(bench.one(Command::Agreed(old)), Outcome::Done);
    }
    let mut wide = verdict(10, None);
    wide.reported = vec![(NodeId(1), StateHash([1; 32])); VERDICT_REPLICAS_MAX + 1];
    let rejected = rejection(bench.one(Command::Agreed(wide)));
    assert_eq!(rejected.code, codes::MALFORMED);
    assert_eq!(bench.shard.state_hash(), hash);
}

#[test]
fn checkpoints_do_not_depend_on_batching_or_restarts() {
    for_seeds(20, |seed| {
        let log = Log::new(seed, 80);
        let mut random = Random(seed ^ 0x5eed);
        let whole = hashes(&log.entries(|_| false), usize::MAX);
        let single = hashes(&log.entries(|_| true), usize::MAX);
        let reopened = hashes(&log.entries(|_| random.below(2) == 0), 3);
        assert!(!whole.is_empty());
        assert_eq!(whole, single);
        assert_eq!(whole, reopened);
    });
}

/// Returns a replica's hash at each checkpoint and at the end. The replica reopens its store every `reopen_after`
/// entries.
fn hashes(entries: &[Entry], reopen_after: usize) -> Vec<StateHash> {
    let stores = MemoryStores::new(FlushMode::EveryUnits(1));
    let open = || {
        let store = stores.open(GroupId(1)).unwrap();
        Shard::open_with(identity(1), store, Arc::new(ModelEngine)).unwrap()
    };
    let mut shard = open();
    let mut hashes = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let index = at as u64 + 1;
        let applied = shard.apply(index, entry).unwrap();
        shard.store_mut().commit(index).unwrap();
        hashes.extend(applied.outcomes.iter().filter_map(|outcome| match outcome {
            Outcome::Checkpoint(hash) => Some(*hash),
            _ => None,
        }));
        if (at + 1) % reopen_after == 0 {
            drop(shard);
            shard = open();
        }
    }
    hashes.push(shard.state_hash());
    hashes
}
