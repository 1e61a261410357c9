//! Tests of shard time with manually controlled clocks.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use cluster::system::{Member, MemberState, SemanticsRange};

use super::*;

const MS: u64 = 1_000_000;
const HOUR_MS: u64 = 3_600_000;
const START_MS: u64 = 1_700_000_000_000;

struct ManualClock {
    wall: AtomicU64,
    monotonic: AtomicU64,
}

impl ManualClock {
    fn at(wall_ms: u64) -> Arc<Self> {
        Arc::new(Self {
            wall: AtomicU64::new(wall_ms * MS),
            monotonic: AtomicU64::new(0),
        })
    }

    fn advance(&self, ms: u64) {
        self.wall.fetch_add(ms * MS, Ordering::Relaxed);
        self.monotonic.fetch_add(ms * MS, Ordering::Relaxed);
    }

    fn set(&self, wall_ms: u64) {
        self.wall.store(wall_ms * MS, Ordering::Relaxed);
    }

    fn wall_ms(&self) -> u64 {
        self.wall.load(Ordering::Relaxed) / MS
    }
}

impl Clock for ManualClock {
    fn unix_nanos(&self) -> u64 {
        self.wall.load(Ordering::Relaxed)
    }

    fn monotonic_nanos(&self) -> u64 {
        self.monotonic.load(Ordering::Relaxed)
    }
}

/// Returns node 1 of a cluster with `members` nodes.
fn node(hands: &Arc<ManualClock>, members: u64) -> Arc<NodeTime> {
    let clock: Arc<dyn Clock> = Arc::clone(hands) as _;
    let time = NodeTime::new(clock, 1, Duration::from_millis(2_500));
    let member = |id: u64| Member {
        id: transport::NodeId(id),
        name: id.to_string(),
        http: String::new(),
        state: MemberState::Active,
        semantics: SemanticsRange::default(),
    };
    let members: BTreeMap<_, _> = (1..=members).map(member).map(|one| (one.id, one)).collect();
    let state = SystemState {
        members,
        ..SystemState::default()
    };
    // A receiver keeps the last value when its sender is gone.
    time.follow(watch::channel(Arc::new(state)).1);
    time
}

/// Advances time in steps of 100 ms, with reports from two peers, and returns the final shard time.
fn run(hands: &ManualClock, node: &NodeTime, shard: &ShardTime, steps: u64, true_ms: u64) -> u64 {
    let mut last = shard.now_ms();
    for step in 1..=steps {
        hands.advance(100);
        for other in [2, 3] {
            node.record_peer_clock(other, (true_ms + step * 100) * MS);
        }
        let now = shard.now_ms();
        assert!(now >= last, "time goes back: {last} to {now}");
        last = now;
    }
    last
}

#[test]
fn a_single_node_goes_by_its_own_clock() {
    let hands = ManualClock::at(START_MS);
    let shard = ShardTime::new(node(&hands, 1));
    assert_eq!(shard.now_ms(), START_MS);
    hands.advance(700);
    assert_eq!(shard.now_ms(), START_MS + 700);
    hands.set(START_MS + 30_000 - 100);
    hands.advance(100);
    assert_eq!(
        shard.now_ms(),
        START_MS + 30_000,
        "a corrected clock is followed"
    );
    hands.set(START_MS);
    hands.advance(8_000);
    assert_eq!(shard.now_ms(), START_MS + 37_000, "slower, not back");
}

#[test]
fn a_large_step_is_ignored_and_reported_while_it_lasts() {
    for (stepped_ms, report) in [
        (START_MS + 8_760 * HOUR_MS, "365 days ahead"),
        (START_MS - 5 * HOUR_MS, "5 hours behind"),
    ] {
        let hands = ManualClock::at(START_MS);
        let node = node(&hands, 1);
        let shard = ShardTime::new(Arc::clone(&node));
        assert_eq!(shard.now_ms(), START_MS);
        hands.set(stepped_ms);
        hands.advance(3_000);
        assert_eq!([shard.now_ms(), node.cluster_ms()], [START_MS + 3_000; 2]);
        assert!(node.problem().unwrap().contains(report));
        hands.set(START_MS + 3_000);
        assert_eq!(node.problem(), None);
    }
}

#[test]
fn a_restarted_node_takes_the_time_of_a_running_one_even_against_the_majority() {
    let (running, restarted) = (
        ManualClock::at(START_MS),
        ManualClock::at(START_MS + HOUR_MS),
    );
    let (running, node) = (node(&running, 1), node(&restarted, 3));
    assert_eq!(running.cluster_ms(), START_MS);
    node.record_standing(2, running.wall(), running.standing());
    node.record_peer_clock(2, running.wall());
    node.record_peer_clock(3, restarted.wall_ms() * MS);
    assert_eq!(node.cluster_ms(), START_MS);
}

#[test]
fn a_clock_that_drifts_away_in_small_steps_never_outvotes_the_others() {
    let (right, drifting) = (ManualClock::at(START_MS), ManualClock::at(START_MS));
    let (peer, node) = (node(&right, 1), node(&drifting, 3));
    for step in 0..20 {
        assert_eq!(peer.cluster_ms(), right.wall_ms());
        for other in [2, 3] {
            node.record_standing(other, peer.wall(), peer.standing());
            node.record_peer_clock(other, peer.wall());
        }
        drifting.set(right.wall_ms() + step * 30_000);
        [&right, &drifting]
            .iter()
            .for_each(|hands| hands.advance(100));
        assert!(node.cluster_ms() <= right.wall_ms() + 500, "step {step}");
    }
    assert!(node.problem().is_some());
}

#[test]
fn a_node_an_hour_ahead_stays_near_the_median() {
    let hands = ManualClock::at(START_MS + HOUR_MS);
    let node = node(&hands, 3);
    let shard = ShardTime::new(Arc::clone(&node));
    shard.observe(START_MS);
    assert_eq!(
        shard.now_ms(),
        START_MS,
        "the local clock is ignored until a peer reports"
    );
    let now = run(&hands, &node, &shard, 300, START_MS);
    let ahead = now - (START_MS + 30_000);
    assert!(ahead <= 500, "{ahead} ms ahead");
    let (off, most) = node.ahead().unwrap();
    assert_eq!((off, most), ((HOUR_MS * MS).into(), (500 * MS).into()));
    assert_eq!(node.trusted_ms(), START_MS + 30_500);
}

#[test]
fn a_node_an_hour_behind_leads_time_with_the_median_too() {
    let hands = ManualClock::at(START_MS - HOUR_MS);
    let node = node(&hands, 3);
    let shard = ShardTime::new(Arc::clone(&node));
    shard.observe(START_MS);
    let now = run(&hands, &node, &shard, 300, START_MS);
    assert!((START_MS + 30_000).abs_diff(now) <= 500);
}

#[test]
fn a_clock_that_steps_back_stops_no_time() {
    let hands = ManualClock::at(START_MS);
    let node = node(&hands, 3);
    let shard = ShardTime::new(Arc::clone(&node));
    let before = run(&hands, &node, &shard, 10, START_MS);
    hands.set(START_MS - HOUR_MS);
    let now = run(&hands, &node, &shard, 100, START_MS + 1_000);
    assert!(now >= before + 8_000, "{} ms in 10 s", now - before);
}

#[test]
fn a_restart_continues_from_the_last_stamp_until_peers_report() {
    // Shard time is ahead of every clock, as after a leader whose clock was fast but within the limit.
    let hands = ManualClock::at(START_MS);
    let node = node(&hands, 3);
    let shard = ShardTime::new(Arc::clone(&node));
    shard.observe(START_MS + 400);
    hands.advance(10);
    assert_eq!(shard.now_ms(), START_MS + 410);
    let now = run(&hands, &node, &shard, 100, START_MS + 10);
    assert_eq!(
        now,
        START_MS + 10_010,
        "time converges on the clocks without going backwards"
    );
}

#[test]
fn a_new_leader_continues_from_the_last_stamp() {
    let (first, second) = (
        ManualClock::at(START_MS + 450),
        ManualClock::at(START_MS - 450),
    );
    let old = ShardTime::new(node(&first, 1));
    let new = ShardTime::new(node(&second, 1));
    let mut last = 0;
    for step in 0..20 {
        for hands in [&first, &second] {
            hands.advance(50);
        }
        let leader = if step < 10 { &old } else { &new };
        let stamp = leader.now_ms();
        assert!(stamp >= last);
        last = stamp;
        old.observe(stamp);
        new.observe(stamp);
    }
}

#[test]
fn a_member_that_has_heard_nobody_never_trusts_its_clock() {
    let hands = ManualClock::at(START_MS + HOUR_MS);
    let shard = ShardTime::new(node(&hands, 2));
    shard.observe(START_MS);
    hands.advance(60_000);
    assert_eq!(shard.now_ms(), START_MS + 60_000);
}

#[test]
fn non_members_and_silent_nodes_are_ignored() {
    let hands = ManualClock::at(START_MS);
    let node = node(&hands, 2);
    let shard = ShardTime::new(Arc::clone(&node));
    node.record_peer_clock(77, (START_MS - HOUR_MS) * MS);
    node.record_peer_clock(2, (START_MS - 2_000) * MS);
    assert_eq!(shard.now_ms(), START_MS - 1_500);
    assert_eq!(node.ahead_of(2).unwrap(), 0);
    hands.advance(2_600);
    let (off, _) = node.ahead().unwrap_or((0, 0));
    assert_eq!(off, 0, "no peer remains to compare with");
    assert_eq!(node.ahead_of(2), None);
}
