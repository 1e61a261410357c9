//! Tests of new shard incarnations, including recovery from a stale state. Every message must arrive exactly once,
//! except for those in the lost part of a log.

mod permits;

use super::*;
use crate::codes;
use crate::entries::command::{ChannelAcked, Deliver};
use crate::store::Pair;

const SHARDS: u32 = 3;

/// All shards of a small cluster, with leader actions driven by the test.
struct World {
    shards: Vec<Bench>,
    /// The incarnation of each shard in the shard map.
    incarnations: Vec<Incarnation>,
    random: u64,
}

fn key_in(shard: u32) -> String {
    let mut keys = (0..).map(|at: u32| at.to_string());
    let is_there = |key: &String| {
        crate::shard_of(&address(&format!("Counter/{key}")), SHARDS) == ShardId(shard)
    };
    keys.find(is_there).unwrap()
}

fn counter(shard: u32) -> String {
    format!("Counter/{}", key_in(shard))
}

fn open(shard: u32, incarnation: u32, pairs: Vec<Pair>, index: u64) -> Bench {
    let identity = ShardIdentity {
        shard: ShardId(shard),
        incarnation: Incarnation(incarnation),
        ..identity(SHARDS)
    };
    let stores = MemoryStores::new(FlushMode::EveryUnits(1));
    let mut store = stores.open(GroupId(shard + 1)).unwrap();
    if index > 0 {
        store
            .replace(index, &mut pairs.into_iter().map(Ok))
            .unwrap();
    }
    let mut bench = Bench::of(SHARDS);
    bench.shard = Shard::open_with(identity, store, Arc::new(ModelEngine)).unwrap();
    bench.index = index;
    bench.sequence = u64::from(shard) * 1_000_000 + u64::from(incarnation) * 10_000;
    bench
}

impl World {
    fn new(seed: u64) -> World {
        let shards = (0..SHARDS).map(|shard| {
            let mut bench = open(shard, 1, Vec::new(), 0);
            bench.deploy(&program());
            bench
        });
        World {
            shards: shards.collect(),
            incarnations: vec![Incarnation(1); SHARDS as usize],
            random: seed,
        }
    }

    fn random_below(&mut self, bound: u64) -> u64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.random >> 33) % bound
    }

    /// Makes a counter in shard `from` send an increment to a counter in shard `to`.
    fn add(&mut self, from: u32, to: u32) {
        let add = Do::Send("Counter".into(), Some(key_in(to)), vec![Do::Add(1)]);
        self.shards[from as usize].send(&counter(from), &[add]);
    }

    /// Copies the state of a replica at this point.
    fn copy(&self, shard: u32) -> (Vec<Pair>, u64) {
        let bench = &self.shards[shard as usize];
        let pairs = bench.shard.store().scan(&[1], None, 100_000).unwrap();
        (pairs, bench.index)
    }

    /// Recovers a shard from a copy, in a new incarnation.
    fn recover(&mut self, shard: u32, (pairs, index): (Vec<Pair>, u64)) {
        let incarnation = self.incarnations[shard as usize].0 + 1;
        self.incarnations[shard as usize] = Incarnation(incarnation);
        let mut bench = open(shard, incarnation, pairs, index);
        assert!(bench.shard.awaits_incarnation());
        assert_eq!(bench.shard.rebuild_actions().unwrap(), []);
        let outcome = bench.one(Command::BeginIncarnation(Incarnation(incarnation)));
        assert_eq!(outcome, Outcome::Done);
        assert!(!bench.shard.awaits_incarnation());
        assert_eq!(
            bench.one(Command::BeginIncarnation(Incarnation(incarnation))),
            Outcome::Done
        );
        self.shards[shard as usize] = bench;
    }

    /// Performs one outstanding action of a shard. Returns false if there is none.
    fn drive(&mut self, shard: u32) -> bool {
        let owed = self.shards[shard as usize].shard.rebuild_actions().unwrap();
        let owed: Vec<&Action> = owed
            .iter()
            .filter(|action| matches!(action, Action::Send(_) | Action::Handshake(_)))
            .collect();
        if owed.is_empty() {
            return false;
        }
        let at = self.random_below(owed.len() as u64) as usize;
        match owed[at] {
            Action::Handshake(other) => self.handshake(shard, *other),
            Action::Send(batch) => {
                let own = *self.shards[shard as usize].shard.identity();
                let deliver = Command::Deliver(Deliver {
                    source: own.shard,
                    source_incarnation: own.incarnation,
                    target_incarnation: batch.target_incarnation,
                    first: batch.first,
                    parcels: batch.parcels.clone(),
                });
                let target = batch.target.0 as usize;
                let answer = self.shards[target].one(deliver);
                // The acknowledgement may be lost.
                if let Outcome::ChannelExpects(next) = answer
                    && self.random_below(3) > 0
                {
                    self.shards[shard as usize].one(Command::ChannelAcked(ChannelAcked {
                        target: batch.target,
                        target_incarnation: batch.target_incarnation,
                        through: next - 1,
                    }));
                }
            }
            other => panic!("unexpected action: {other:?}"),
        }
        true
    }

    fn handshake(&mut self, shard: u32, other: ShardId) {
        let own = *self.shards[shard as usize].shard.identity();
        let target = (other, self.incarnations[other.0 as usize]);
        let store = self.shards[shard as usize].shard.store();
        let handshake =
            crate::shard::pending_handshake(store, (own.shard, own.incarnation), target).unwrap();
        let handshake = Command::Handshake(handshake.expect("a handshake is pending"));
        match self.shards[other.0 as usize].one(handshake) {
            Outcome::HandshakeAck(handshake_ack) if self.random_below(3) > 0 => {
                assert_eq!(
                    self.shards[shard as usize].one(Command::HandshakeAck(handshake_ack)),
                    Outcome::Done
                );
            }
            Outcome::HandshakeAck(_) => {}
            other => panic!("{other:?}"),
        }
    }

    fn settle(&mut self) {
        for _ in 0..100_000 {
            let open: Vec<u32> = (0..SHARDS)
                .filter(|shard| self.has_pending_actions(*shard))
                .collect();
            if open.is_empty() {
                return;
            }
            let shard = open[self.random_below(open.len() as u64) as usize];
            self.drive(shard);
        }
        panic!("the shards do not settle");
    }

    fn has_pending_actions(&self, shard: u32) -> bool {
        let owed = self.shards[shard as usize].shard.rebuild_actions().unwrap();
        let counts = |action: &Action| matches!(action, Action::Send(_) | Action::Handshake(_));
        owed.iter().any(counts)
    }

    fn count(&self, shard: u32) -> i64 {
        let bench = &self.shards[shard as usize];
        match bench.status(&counter(shard)) {
            "none" => 0,
            _ => bench.count(&counter(shard)),
        }
    }
}

#[test]
fn new_incarnations_lose_and_duplicate_nothing() {
    for seed in 0..60 {
        let mut world = World::new(seed);
        let mut sent = [0_i64; SHARDS as usize];
        for _ in 0..120 {
            let (from, to) = (world.random_below(3) as u32, world.random_below(3) as u32);
            match world.random_below(20) {
                0 => {
                    let copy = world.copy(from);
                    world.recover(from, copy);
                }
                1..9 if from != to => {
                    world.add(from, to);
                    sent[to as usize] += 1;
                }
                _ => drop(world.drive(from)),
            }
        }
        world.settle();
        let counted: Vec<i64> = (0..SHARDS).map(|shard| world.count(shard)).collect();
        assert_eq!(
            counted, sent,
            "seed {seed}, incarnations {:?}",
            world.incarnations
        );
    }
}

/// After a recovery from a stale replica, only the messages that the shard accepted since then are lost.
#[test]
fn a_shard_recovered_from_a_stale_state_reconnects() {
    for seed in 0..40 {
        let mut world = World::new(seed);
        world.add(0, 1);
        world.add(1, 0);
        world.settle();
        let copy = world.copy(0);
        // The recovery will lose this part of the log: two increments sent to shard 1, and one accepted from it.
        world.add(0, 1);
        world.add(0, 1);
        world.add(1, 0);
        world.settle();
        assert_eq!((world.count(0), world.count(1)), (2, 3));
        world.recover(0, copy);
        assert_eq!(world.count(0), 1);
        // The shards keep sending messages before the handshake has taken place.
        world.add(0, 1);
        world.add(1, 0);
        world.add(2, 0);
        world.settle();
        assert_eq!(
            world.count(1),
            4,
            "seed {seed}: accepted messages remain, and new ones arrive"
        );
        assert_eq!(
            world.count(0),
            3,
            "seed {seed}: one message from shard 1 is lost"
        );
    }
}

#[test]
fn lost_parcels_are_reported() {
    let mut world = World::new(1);
    world.add(1, 0);
    world.settle();
    let copy = world.copy(0);
    world.add(1, 0);
    world.add(1, 0);
    while world.has_pending_actions(1) {
        world.drive(1);
    }
    world.recover(0, copy);
    let store = world.shards[0].shard.store();
    let own = (ShardId(0), Incarnation(2));
    let handshake =
        crate::shard::pending_handshake(store, own, (ShardId(1), Incarnation(1))).unwrap();
    let handshake = Command::Handshake(handshake.unwrap());
    match world.shards[1].one(handshake.clone()) {
        Outcome::HandshakeAck(handshake_ack) => assert_eq!(handshake_ack.lost, 2),
        other => panic!("{other:?}"),
    }
    match world.shards[1].one(handshake) {
        Outcome::HandshakeAck(handshake_ack) => assert_eq!(handshake_ack.lost, 0, "reported once"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn parcels_from_an_earlier_incarnation_are_rejected() {
    let mut world = World::new(1);
    world.add(0, 1);
    let old = world.shards[0].shard.rebuild_actions().unwrap();
    let Some(Action::Send(batch)) = old.first().cloned() else {
        panic!("{old:?}");
    };
    let copy = world.copy(0);
    world.recover(0, copy);
    world.settle();
    assert_eq!(world.count(1), 1);
    let late = world.shards[1].one(Command::Deliver(Deliver {
        source: ShardId(0),
        source_incarnation: Incarnation(1),
        target_incarnation: Incarnation(1),
        first: batch.first,
        parcels: batch.parcels,
    }));
    assert_eq!(rejection(late).code, codes::WRONG_INCARNATION);
    assert_eq!(world.count(1), 1);
}

#[test]
fn recovery_resumes_a_shard_without_a_majority() {
    let mut world = World::new(1);
    let verdict = crate::entries::agreement::Verdict {
        unit: 1,
        hash: None,
        reported: Vec::new(),
    };
    world.shards[0].one(Command::Agreed(verdict));
    let rejected = world.shards[0].send(&counter(0), &[Do::Add(1)]);
    assert_eq!(rejection(rejected).code, codes::DISAGREEMENT);
    let copy = world.copy(0);
    world.recover(0, copy);
    receipt(world.shards[0].send(&counter(0), &[Do::Add(1)]));
    world.add(0, 2);
    world.settle();
    assert_eq!((world.count(0), world.count(2)), (1, 1));
}

#[test]
fn a_log_replayed_from_its_start_begins_in_the_first_incarnation() {
    let mut bench = open(0, 3, Vec::new(), 0);
    assert!(bench.shard.awaits_incarnation());
    assert_eq!(bench.shard.identity().incarnation, Incarnation(1));
    bench.one(Command::BeginIncarnation(Incarnation(2)));
    assert!(bench.shard.awaits_incarnation());
    bench.one(Command::BeginIncarnation(Incarnation(3)));
    assert!(!bench.shard.awaits_incarnation());
    bench.one(Command::BeginIncarnation(Incarnation(2)));
    assert_eq!(bench.shard.identity().incarnation, Incarnation(3));
}
