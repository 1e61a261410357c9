//! Tests of the `limit` option.

mod deadlocks;

use super::calls::Pair;
use super::next_runs::{emitted, replays, version_2_bench as bench};
use super::scripts::{body, deploy, send_json};
use super::*;
use crate::entries::command::{ChannelAcked, Handshake};
use crate::keys;
use vm::Semantics;

const JOB: &str = "
export const Job = act((self, { outbox, fail }) => waitFor(m => true, m => sequence(() => [
  send(outbox, 'begins'),
  waitFor(m => m.end, m => whenState(readState(m, m => m.end === 'fail'), fail('asked to'))),
])), { limit: { runs: 2, per: 'group' } });
export const All = act((self, { outbox }) => sequence(() => [send(outbox, 'begins'), waitFor(m => m.end)]), { limit: { runs: 2 } });
";

/// Returns the instances in `all` that the limiter has allowed to start.
fn started<'a>(bench: &Bench, all: &[&'a str]) -> Vec<&'a str> {
    let started = all.iter().filter(|of| !emitted(bench, of).is_empty());
    started.copied().collect()
}

#[test]
fn each_end_frees_a_slot_for_the_oldest_waiting_run() {
    let mut bench = bench(JOB);
    let all = [
        "Job/{a}1", "Job/{a}2", "Job/{a}3", "Job/{a}4", "Job/{a}5", "Job/{a}6",
    ];
    for job in all {
        send_json(&mut bench, job, r#"{ "go": 1 }"#);
    }
    assert_eq!(started(&bench, &all), all[..2]);
    assert_eq!(bench.status(all[2]), "running", "it waits for a slot");
    receipt(bench.kill(all[3]));
    send_json(&mut bench, all[0], r#"{ "end": "well" }"#);
    assert_eq!(started(&bench, &all), all[..3]);
    send_json(&mut bench, all[1], r#"{ "end": "fail" }"#);
    assert_eq!(bench.status(all[1]), "failed");
    receipt(bench.kill(all[2]));
    assert_eq!(
        started(&bench, &all),
        [all[0], all[1], all[2], all[4], all[5]]
    );
    for job in [all[0], all[1], all[4], all[5]] {
        replays(&bench, job);
    }
}

#[test]
fn a_limit_with_a_shorter_time_holds_for_runs_that_wait() {
    let job = |every: &str| {
        format!(
            "export const Job = act((self, {{ outbox }}) => waitFor(m => true, send(outbox, 'begins')), {{ limit: {{ starts: 1, every: '{every}' }} }});"
        )
    };
    let mut bench = bench(&job("1h"));
    let all = ["Job/a", "Job/b", "Job/c"];
    for job in &all[..2] {
        send_json(&mut bench, job, "{}");
    }
    bench.advance(10_000);
    assert_eq!(started(&bench, &all[..2]), all[..1]);
    deploy(&mut bench, "test.js", &job("2s"));
    send_json(&mut bench, all[2], "{}");
    bench.advance(1);
    assert_eq!(
        started(&bench, &all),
        all[..2],
        "the one-hour window no longer applies"
    );
    bench.advance(2000);
    assert_eq!(started(&bench, &all), all);
}

#[test]
fn key_groups_are_limited_separately() {
    let mut bench = bench(JOB);
    let all = [
        "Job/{a}1", "Job/{a}2", "Job/{a}3", "Job/{b}1", "Job/{b}2", "Job/{b}3",
    ];
    for job in all {
        send_json(&mut bench, job, r#"{ "go": 1 }"#);
    }
    assert_eq!(started(&bench, &all), [all[0], all[1], all[3], all[4]]);
}

#[test]
fn runs_of_all_shards_share_one_limiter() {
    for again in [false, true] {
        let mut pair = Pair::new(&[("test.js", JOB)]);
        let keys = [0, 1, 0, 1].map(|shard| (shard as usize, Pair::key_in("All", shard)));
        let jobs = keys.iter().enumerate();
        let jobs: Vec<(usize, String)> = jobs
            .map(|(at, (shard, key))| (*shard, format!("All/{{{key}}}{at}")))
            .collect();
        for (shard, job) in &jobs {
            send_json(&mut pair.0[*shard], job, r#"{ "go": 1 }"#);
            pair.settle(again);
        }
        let started = |pair: &Pair| {
            let started =
                |(shard, job): &&(usize, String)| !emitted(&pair.0[*shard], job).is_empty();
            jobs.iter().filter(started).count()
        };
        assert_eq!(started(&pair), 2);
        let (shard, job) = &jobs[0];
        send_json(&mut pair.0[*shard], job, r#"{ "end": 1 }"#);
        pair.settle(again);
        assert_eq!(started(&pair), 3);
    }
}

/// Returns two shards and the index of the one with the limiter of `All`, after `far_runs` remote runs and one local
/// run have requested a slot.
fn with_full_limiter(far_runs: u32) -> (Pair, usize, String) {
    let mut pair = Pair::new(&[("test.js", JOB)]);
    let home = crate::shard_of(&address("All/~limit:All"), 2).0;
    let (here, there) = (home as usize, 1 - home as usize);
    let far = Pair::key_in("All", 1 - home);
    for job in 0..far_runs {
        let job = format!("All/{{{far}}}{job}");
        send_json(&mut pair.0[there], &job, r#"{ "go": 1 }"#);
        pair.settle(false);
    }
    let near = format!("All/{}", Pair::key_in("All", home));
    send_json(&mut pair.0[here], &near, r#"{ "go": 1 }"#);
    assert!(
        emitted(&pair.0[here], &near).is_empty(),
        "both slots are in use"
    );
    (pair, here, near)
}

/// Announces a new incarnation of the other shard to the shard with the limiter.
fn handshake(pair: &mut Pair, here: usize) {
    let handshake_ack = pair.0[here].one(Command::Handshake(Handshake {
        source: ShardId(1 - here as u32),
        incarnation: Incarnation(2),
        target_incarnation: Incarnation(1),
        positions: Vec::new(),
    }));
    assert!(
        matches!(handshake_ack, Outcome::HandshakeAck(_)),
        "{handshake_ack:?}"
    );
}

#[test]
fn a_limiter_frees_the_slots_of_a_recovered_shard() {
    let (mut pair, here, near) = with_full_limiter(2);
    handshake(&mut pair, here);
    assert_eq!(emitted(&pair.0[here], &near).len(), 1);
}

#[test]
fn a_repeated_handshake_frees_no_further_slots() {
    let (mut pair, here, near) = with_full_limiter(4);
    for time in ["first", "again"] {
        handshake(&mut pair, here);
        let started = emitted(&pair.0[here], &near).len();
        assert_eq!(started, 0, "{time}: two earlier runs hold the slots");
    }
}

#[test]
fn a_run_repeats_its_request_to_a_recovered_limiter() {
    let mut pair = Pair::new(&[("test.js", JOB)]);
    let home = crate::shard_of(&address("All/~limit:All"), 2).0;
    let (here, there) = (home as usize, 1 - home as usize);
    let far = format!("All/{}", Pair::key_in("All", 1 - home));
    send_json(&mut pair.0[there], &far, r#"{ "go": 1 }"#);
    // The replica that accepted the request is lost.
    for action in pair.0[there].shard.rebuild_actions().unwrap() {
        if let Action::Send(batch) = action {
            pair.0[there].one(Command::ChannelAcked(ChannelAcked {
                target: batch.target,
                target_incarnation: batch.target_incarnation,
                through: batch.first + batch.parcels.len() as u64 - 1,
            }));
        }
    }
    pair.settle(false);
    assert!(emitted(&pair.0[there], &far).is_empty());

    let incarnation = Incarnation(2);
    assert_eq!(
        pair.0[here].one(Command::BeginIncarnation(incarnation)),
        Outcome::Done
    );
    let (own, other) = (
        (ShardId(home), incarnation),
        (ShardId(1 - home), Incarnation(1)),
    );
    let owed = crate::shard::pending_handshake(pair.0[here].shard.store(), own, other).unwrap();
    let Outcome::HandshakeAck(handshake_ack) = pair.0[there].one(Command::Handshake(owed.unwrap()))
    else {
        panic!("the handshake failed");
    };
    pair.0[here].one(Command::HandshakeAck(handshake_ack));
    pair.settle(false);
    assert_eq!(emitted(&pair.0[there], &far).len(), 1);
}

const PACED: &str =
    "export const Job = act((self, { outbox }) => waitFor(m => true, send(outbox, 1)),
  { limit: { starts: 3, every: 1000 } });";

/// Returns the start times of runs if one arrives at 0 and six at 900. The shard switches to `version` at 800.
fn start_times(first_version: u32, version: u32) -> Vec<u64> {
    let mut bench = bench(PACED);
    bench.one(Command::SetSemantics(Semantics::new(first_version)));
    let all = [
        "Job/0", "Job/1", "Job/2", "Job/3", "Job/4", "Job/5", "Job/6",
    ];
    let mut times = Vec::new();
    for time_ms in (0..=3000).step_by(100) {
        match time_ms {
            0 => drop(send_json(&mut bench, all[0], "1")),
            800 => drop(bench.one(Command::SetSemantics(Semantics::new(version)))),
            900 => all[1..]
                .iter()
                .for_each(|job| drop(send_json(&mut bench, job, "1"))),
            1500 => bench.reopen(Arc::new(crate::engine::script::ScriptEngine)),
            _ => {}
        }
        let known: Vec<&str> = all
            .into_iter()
            .filter(|job| bench.view(job).is_some())
            .collect();
        times.resize(started(&bench, &known).len(), time_ms);
        bench.advance(100);
    }
    times
}

#[test]
fn no_window_has_more_starts_than_the_rate() {
    let sliding = [0, 900, 900, 1000, 1900, 1900, 2000];
    assert_eq!(start_times(4, 4), sliding);
    assert_eq!(start_times(3, 4), sliding, "across an upgrade");
    assert_eq!(start_times(3, 3), [0, 900, 900, 1000, 1000, 1000, 2000]);
}

#[test]
fn an_unused_limiter_leaves_no_records() {
    let mut bench = bench(
        "export const Job = act((self, { outbox }) => send(outbox, 1), { limit: { runs: 1, starts: 2, every: 100 } });",
    );
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    let all = ["Job/1", "Job/2", "Job/3"];
    for job in all {
        receipt(bench.start_with(job, Some(body("1"))));
    }
    assert_eq!(started(&bench, &all), all[..2]);
    bench.advance(100);
    assert_eq!(started(&bench, &all), all);
    bench.advance(100);
    let store = bench.shard.store();
    for family in [
        keys::LIMITER,
        keys::LIMITER_QUEUE,
        keys::SLOT_REQUEST,
        keys::LIMITER_STARTS,
        keys::SLOT_HOLDER,
    ] {
        let left = store.scan(&[family], Some(&[family + 1]), 1).unwrap();
        assert!(left.is_empty(), "{}", char::from(family));
    }
}

#[test]
fn a_restarted_run_requests_a_new_slot() {
    let mut bench = bench(
        "export const Job = act((self, { outbox, fail }) => sequence(() => [
           send(outbox, 'begins'), waitFor(m => m.end), fail('asked to'),
         ]), { limit: { runs: 1 }, restart: { from: 'start', backoff: 10 } });",
    );
    let times = |bench: &Bench| ["Job/a", "Job/b"].map(|of| emitted(bench, of).len());
    send_json(&mut bench, "Job/a", r#"{ "end": 1 }"#);
    send_json(&mut bench, "Job/b", r#"{ "go": 1 }"#);
    assert_eq!(
        times(&bench),
        [1, 0],
        "it keeps its slot during the backoff"
    );
    bench.advance(10);
    assert_eq!(times(&bench), [1, 1], "it queues behind the waiting run");
    send_json(&mut bench, "Job/b", r#"{ "end": 1 }"#);
    bench.advance(10);
    assert_eq!(times(&bench), [2, 1]);
}
