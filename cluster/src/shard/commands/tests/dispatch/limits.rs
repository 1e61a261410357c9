//! Tests of the rate and the concurrency that an operator sets for a service or host.

use std::num::NonZeroU64;

use super::turns::{batches, in_flight, start, tags};
use super::*;
use crate::record::{Rate, ServiceLimit};

/// Returns the command that sets a limit. Zero stands for none.
pub(in crate::shard::commands::tests) fn limit(
    target: &str,
    concurrency: u64,
    per_second: u64,
) -> Command {
    let per_ms = NonZeroU64::new(1000).unwrap();
    let limit = ServiceLimit {
        concurrency: NonZeroU64::new(concurrency),
        rate: NonZeroU64::new(per_second).map(|requests| Rate { requests, per_ms }),
    };
    Command::LimitService(address(target), limit)
}

fn limited(target: &str, concurrency: u64, per_second: u64) -> Bench {
    let mut bench = batches(vm::semantics::LATEST, 16);
    bench.one(limit(target, concurrency, per_second));
    bench
}

/// Returns the granted and the waiting permits of the only limit.
fn permits(bench: &Bench) -> (u64, u64) {
    let gates = query::gates(bench.shard.store(), &Namespace::default()).unwrap();
    (gates[0].1.active, gates[0].1.waiting)
}

#[test]
fn accepted_requests_count_towards_the_concurrency_through_a_failover() {
    let mut bench = limited("Mail", 2, 0);
    let sent = start(&mut bench, "News/a", "a", 5);
    assert_eq!(sent.len(), 2);
    report(&mut bench, &sent[0], RequestEvent::Working { for_ms: 5000 });
    assert_eq!(bench.dispatched(), []);
    start(&mut bench, "Reset/r", "r", 1);
    let hash = bench.shard.state_hash();
    bench.reopen(Arc::new(ScriptEngine));
    assert_eq!(bench.shard.state_hash(), hash);
    assert_eq!((in_flight(&bench).len(), permits(&bench)), (1, (2, 4)));
    report(&mut bench, &sent[0], answer("1"));
    assert_eq!(tags(&bench.dispatched()), "a");
    report(&mut bench, &sent[1], answer("1"));
    assert_eq!(tags(&bench.dispatched()), "r");
}

#[test]
fn a_backoff_frees_the_permit_and_the_retry_needs_another() {
    let mut bench = limited("Mail", 1, 0);
    let first = start(&mut bench, "News/a", "a", 2).remove(0);
    report(&mut bench, &first, error(503));
    let second = bench.dispatched().remove(0);
    assert_ne!(second.stamp.id, first.stamp.id);
    bench.advance(200);
    assert_eq!((bench.dispatched(), permits(&bench)), (vec![], (1, 1)));
    report(&mut bench, &second, answer("1"));
    let retry = bench.dispatched().remove(0);
    assert_eq!((retry.stamp.id, retry.attempt), (first.stamp.id, 2));
}

#[test]
fn withdrawn_requests_free_their_permits() {
    let mut bench = limited("Mail", 2, 0);
    let sent = start(&mut bench, "News/a", "a", 30);
    report(&mut bench, &sent[0], RequestEvent::Working { for_ms: 5000 });
    start(&mut bench, "Reset/r", "r", 1);
    bench.kill("News/a");
    assert_eq!(
        (tags(&bench.dispatched()).as_str(), permits(&bench)),
        ("r", (1, 0))
    );
}

#[test]
fn a_rate_spaces_requests_evenly_through_a_failover() {
    let mut bench = limited("Mail", 0, 4);
    bench.advance(60_000);
    assert_eq!(
        start(&mut bench, "News/a", "a", 8).len(),
        1,
        "idle time earns no burst"
    );
    assert_eq!(bench.timer(), Some(bench.now_ms + 250));
    send_json(
        &mut bench,
        "News/h",
        r#"{ "tag": "h", "priority": "high" }"#,
    );
    for expected in ["h", "a", "a"] {
        bench.reopen(Arc::new(ScriptEngine));
        bench.advance(249);
        assert_eq!(bench.dispatched(), []);
        bench.advance(1);
        assert_eq!(tags(&bench.dispatched()), expected);
    }
    bench.advance(60_000);
    assert_eq!(bench.dispatched().len(), 1, "nor does an outage");
}

#[test]
fn a_high_rate_makes_up_for_late_timers() {
    let mut bench = limited("Mail", 0, 2000);
    start(&mut bench, "News/a", "a", 16);
    bench.advance(5);
    assert_eq!(bench.dispatched().len(), 10);
}

#[test]
fn a_test_clock_does_not_wait_for_requests_that_wait_for_the_rate() {
    let requested = |bench: &Bench| query::pending_work(bench.shard.store()).unwrap().requested;
    let mut bench = limited("Mail", 0, 1);
    let first = start(&mut bench, "News/a", "a", 30).remove(0);
    assert_eq!(requested(&bench), [address("Mail")]);
    report(&mut bench, &first, answer("1"));
    assert_eq!(requested(&bench), []);
}

#[test]
fn raising_or_clearing_a_limit_sends_the_waiting_requests() {
    let mut bench = limited("Mail", 1, 1);
    let first = start(&mut bench, "News/a", "a", 6).remove(0);
    bench.one(limit("Mail", 3, 0));
    assert_eq!(bench.dispatched().len(), 2);
    bench.one(limit("Mail", 0, 0));
    assert_eq!(bench.dispatched().len(), 3);
    assert_eq!(
        query::gates(bench.shard.store(), &Namespace::default()).unwrap(),
        []
    );
    assert!(report(&mut bench, &first, answer("1")));
}

#[test]
fn the_limit_of_a_host_covers_its_ports_and_no_other_host() {
    let mut bench = limited("Http/x.example", 1, 0);
    let mut sent = Vec::new();
    let urls = [
        "https://x.example/a",
        "http://X.example.:81?b",
        "https://y.x.example",
    ];
    for (tag, url) in urls.iter().enumerate() {
        let message = format!(r#"{{ "tag": "{tag}", "url": "{url}" }}"#);
        send_json(&mut bench, &format!("News/{tag}"), &message);
        sent.extend(bench.dispatched());
    }
    assert_eq!(tags(&sent), "02");
    // The server has responded, and the call only waits for its webhook.
    report(&mut bench, &sent[0], RequestEvent::Working { for_ms: 5000 });
    assert_eq!(tags(&bench.dispatched()), "1");
}

#[test]
fn a_worker_that_takes_the_name_of_a_service_leaves_no_permits() {
    let mut bench = limited("Mail", 1, 0);
    start(&mut bench, "News/a", "a", 20);
    deploy(
        &mut bench,
        "b.js",
        "export const Mail = act(() => waitFor(m => m, m => reply(m, 1)));",
    );
    assert_eq!((bench.dispatched(), permits(&bench)), (vec![], (0, 0)));
}

/// Gives up the permit of a request, as a leader does.
pub(super) fn renew(bench: &mut Bench, request: &Dispatch) -> bool {
    let permit = request.permit.as_ref().unwrap();
    let event = RequestEvent::Renew {
        permit: permit.number,
        is_used: permit.is_used,
    };
    report(bench, request, event)
}

#[test]
fn renewed_permits_keep_their_order_and_yield_to_urgent_requests() {
    let mut bench = limited("Mail", 0, 1);
    let first = start(&mut bench, "News/a", "a", 3).remove(0);
    bench.advance(1000);
    let second = bench.dispatched().remove(0);
    assert!(renew(&mut bench, &second) && renew(&mut bench, &first));
    send_json(
        &mut bench,
        "News/h",
        r#"{ "tag": "h", "priority": "high" }"#,
    );
    bench.reopen(Arc::new(ScriptEngine));
    bench.advance(1000);
    assert_eq!(tags(&bench.dispatched()), "h");
    for earlier in [first, second] {
        bench.advance(1000);
        let sent = bench.dispatched();
        assert_eq!((sent.len(), sent[0].stamp.id), (1, earlier.stamp.id));
        assert_eq!((sent[0].attempt, sent[0].may_repeat), (1, false));
        assert!(!renew(&mut bench, &earlier), "the report is a duplicate");
    }
}

#[test]
fn the_repeats_of_a_new_leader_follow_the_rate_and_keep_their_concurrency() {
    let mut bench = limited("Mail", 2, 1);
    start(&mut bench, "News/a", "a", 2);
    bench.advance(1000);
    send_json(
        &mut bench,
        "News/h",
        r#"{ "tag": "h", "priority": "high" }"#,
    );
    let repeats = in_flight(&bench);
    assert!(repeats.iter().all(|request| renew(&mut bench, request)));
    report(
        &mut bench,
        &repeats[1],
        RequestEvent::Working { for_ms: 9000 },
    );
    bench.advance(1000);
    let repeat = bench.dispatched().remove(0);
    assert_eq!(repeat.stamp.id, repeats[0].stamp.id);
    assert!(repeat.may_repeat && !repeat.permit.unwrap().is_used);
    for _ in 0..2 {
        bench.advance(1000);
        assert_eq!((bench.dispatched(), permits(&bench)), (vec![], (2, 1)));
    }
}
