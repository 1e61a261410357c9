//! Tests of a host's limit across shards, also when one of them is recovered from a stale state.

use super::super::dispatch::limits::limit;
use super::super::dispatch::turns::{BATCHES, in_flight};
use super::super::scripts::send_json;
use super::super::stored;
use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::dispatch::{RequestEvent, ServiceReport};

const HOST: &str = "Http/x.example";

fn home() -> u32 {
    crate::shard_of(&address(HOST), SHARDS).0
}

impl World {
    fn with_limit(seed: u64, concurrency: u64) -> World {
        let mut world = World::new(seed);
        for bench in &mut world.shards {
            bench.reopen(Arc::new(ScriptEngine));
            bench.one(Command::SetSemantics(vm::semantics::LATEST));
            stored::deploy(bench, BATCHES, vm::semantics::LATEST);
            bench.one(limit(HOST, concurrency, 0));
        }
        world
    }

    fn request(&mut self, shard: u32, count: u32) {
        let message = format!(r#"{{ "tag": "a", "count": {count}, "url": "http://x.example" }}"#);
        let instance = format!("News/{}", key_in(shard));
        send_json(&mut self.shards[shard as usize], &instance, &message);
    }

    /// Delivers all parcels, and returns the shard and the id of each request in flight.
    fn sent(&mut self) -> Vec<(u32, MessageId)> {
        while (0..SHARDS).any(|shard| self.drive(shard)) {}
        let of = |shard: u32| {
            let requests = in_flight(&self.shards[shard as usize]).into_iter();
            requests.map(move |request| (shard, request.stamp.id))
        };
        (0..SHARDS).flat_map(of).collect()
    }

    fn answer(&mut self, (shard, request): (u32, MessageId)) {
        let event = RequestEvent::Answer(None);
        self.shards[shard as usize].one(Command::ServiceReport(ServiceReport { request, event }));
    }

    fn recover_scripts(&mut self, shard: u32, copy: (Vec<Pair>, u64)) {
        self.recover(shard, copy);
        self.shards[shard as usize].reopen(Arc::new(ScriptEngine));
    }
}

#[test]
fn all_shards_together_keep_the_concurrency_of_a_host() {
    let mut world = World::with_limit(1, 2);
    (0..SHARDS).for_each(|shard| world.request(shard, 20));
    for left in (1..=60).rev() {
        let sent = world.sent();
        assert_eq!(sent.len(), left.min(2));
        let (at, shard) = (world.random_below(sent.len() as u64), world.random_below(3));
        world.answer(sent[at as usize]);
        world.shards[shard as usize].reopen(Arc::new(ScriptEngine));
    }
    assert_eq!(world.sent(), []);
}

#[test]
fn a_shard_that_loses_its_requests_releases_their_permits() {
    let (mut world, lost) = (World::with_limit(1, 1), (home() + 1) % SHARDS);
    let copy = world.copy(lost);
    world.request(lost, 3);
    assert_eq!(world.sent().len(), 1);
    world.request(home(), 1);
    world.recover_scripts(lost, copy);
    assert_eq!(world.sent().first().map(|(shard, _)| *shard), Some(home()));
}

#[test]
fn a_home_shard_that_loses_waiting_permits_is_asked_again() {
    let mut world = World::with_limit(1, 1);
    let copy = world.copy(home());
    world.request((home() + 1) % SHARDS, 2);
    let first = world.sent()[0];
    world.recover_scripts(home(), copy);
    world.answer(first);
    let sent = world.sent();
    assert!(sent.len() == 1 && sent[0] != first);
}
