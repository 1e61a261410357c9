//! Tests of the order of a service's requests: turns between callers, priorities, failovers and the upgrade.

use super::*;
use crate::limits::ShardLimits;
use crate::shard::commands::tests::stored;

/// Two workers that make `count` calls for each message. A request is `{ tag, url }`. They are stored,
/// so that they also run under earlier semantics versions, and leave every retry to the dispatcher.
pub(in crate::shard::commands::tests) const BATCHES: &str = "'use edition 2';
const batch = async () => {
  const { tag, count = 1, priority, url } = await receive(m => m.tag);
  const to = url ? Http : Mail;
  await Promise.all(Array.from({ length: count }, () => call(to, { tag, url }, { priority })));
};
export const News = act(async () => batch());
export const Reset = act(async () => batch());
";

/// Creates a shard whose services have a window of `window` requests at first.
pub(super) fn batches(semantics: Semantics, window: u64) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(semantics));
    bench.one(Command::Configure(Box::new(ShardLimits {
        service_window: window,
        ..ShardLimits::default()
    })));
    let script = if semantics.shares_services() {
        BATCHES.to_owned()
    } else {
        BATCHES.replace(", { priority }", "")
    };
    stored::deploy(&mut bench, &script, semantics);
    bench
}

/// Starts a batch of calls to `Mail`, and returns the requests that are sent at once.
pub(super) fn start(bench: &mut Bench, instance: &str, tag: &str, count: u32) -> Vec<Dispatch> {
    send_json(
        bench,
        instance,
        &format!(r#"{{ "tag": "{tag}", "count": {count} }}"#),
    );
    bench.dispatched()
}

pub(super) fn tags(requests: &[Dispatch]) -> String {
    let tag = |request: &Dispatch| {
        request
            .body
            .data()
            .unwrap()
            .property("tag")
            .unwrap()
            .to_json()
    };
    requests
        .iter()
        .map(tag)
        .collect::<String>()
        .replace('"', "")
}

/// Returns the requests that a new leader sends.
pub(in crate::shard::commands::tests) fn in_flight(bench: &Bench) -> Vec<Dispatch> {
    let actions = bench.shard.rebuild_actions().unwrap().into_iter();
    let request = |action| match action {
        Action::Dispatch(request) => Some(request),
        _ => None,
    };
    actions.filter_map(request).collect()
}

/// Answers requests in the order in which they are sent, and returns their tags.
fn serve(bench: &mut Bench, reopens: bool) -> String {
    let mut sent = in_flight(bench);
    let mut at = 0;
    while let Some(request) = sent.get(at).cloned() {
        if reopens {
            let hash = bench.shard.state_hash();
            bench.reopen(Arc::new(ScriptEngine));
            assert_eq!(bench.shard.state_hash(), hash);
        }
        assert!(report(bench, &request, answer("1")));
        sent.extend(bench.dispatched());
        at += 1;
    }
    assert_eq!(query::requests_waiting(bench.shard.store()).unwrap(), []);
    assert_eq!(
        query::rows::<(), ()>(bench.shard.store(), keys::TURNS).unwrap(),
        []
    );
    tags(&sent)
}

#[test]
fn workers_take_turns_and_so_do_the_key_groups_of_each() {
    for reopens in [false, true] {
        let mut bench = batches(vm::semantics::LATEST, 1);
        start(&mut bench, "News/{a}1", "a", 3);
        start(&mut bench, "News/{a}2", "A", 2);
        start(&mut bench, "News/b", "b", 2);
        start(&mut bench, "Reset/r", "r", 3);
        assert_eq!(serve(&mut bench, reopens), "aarbrarbAA");
    }
}

#[test]
fn the_requests_to_one_host_take_turns() {
    let mut bench = batches(vm::semantics::LATEST, 1);
    send_json(
        &mut bench,
        "News/a",
        r#"{ "tag": "a", "count": 5, "url": "http://x/1" }"#,
    );
    send_json(
        &mut bench,
        "Reset/r",
        r#"{ "tag": "r", "url": "http://x/2" }"#,
    );
    assert_eq!(serve(&mut bench, true), "aaraaa");
}

#[test]
fn higher_priorities_go_first() {
    let mut bench = batches(vm::semantics::LATEST, 1);
    send_json(
        &mut bench,
        "News/l",
        r#"{ "tag": "l", "count": 3, "priority": "low" }"#,
    );
    send_json(
        &mut bench,
        "News/n",
        r#"{ "tag": "n", "count": 2, "priority": "normal" }"#,
    );
    send_json(
        &mut bench,
        "News/h",
        r#"{ "tag": "h", "count": 2, "priority": "high" }"#,
    );
    assert_eq!(serve(&mut bench, true), "lhhnnll");
}

#[test]
fn a_priority_is_an_unknown_option_before_semantics_version_6() {
    let mut bench = batches(Semantics::new(5), 1);
    stored::deploy(&mut bench, BATCHES, Semantics::new(5));
    assert_eq!(start(&mut bench, "News/a", "a", 1), []);
    let view = format!("{:?}", bench.view("News/a").unwrap().error);
    assert!(view.contains("priority"), "{view}");
}

#[test]
fn a_withdrawn_batch_gives_up_its_turns() {
    let mut bench = batches(vm::semantics::LATEST, 1);
    let first = start(&mut bench, "Reset/r", "r", 3);
    start(&mut bench, "News/a", "a", 20);
    report(&mut bench, &first[0], answer("1"));
    assert_eq!(tags(&bench.dispatched()), "ra");
    bench.kill("News/a");
    assert_eq!(serve(&mut bench, true), "rr");
}

#[test]
fn a_new_leader_repeats_exactly_the_requests_that_were_sent() {
    let mut bench = batches(vm::semantics::LATEST, 4);
    let sent = start(&mut bench, "News/a", "a", 10);
    start(&mut bench, "Reset/r", "r", 1);
    // The window shrinks below the number of requests in flight.
    report(&mut bench, &sent[0], error(429));
    bench.reopen(Arc::new(ScriptEngine));
    let ids = |all: &[Dispatch]| all.iter().map(|it| it.stamp.id).collect::<Vec<_>>();
    assert_eq!(ids(&in_flight(&bench)), ids(&sent[1..]));
    report(&mut bench, &sent[1], answer("1"));
    report(&mut bench, &sent[2], answer("1"));
    assert!(bench.dispatched().iter().all(|request| !request.may_repeat));
    assert_eq!(tags(&in_flight(&bench)), "aaar");
}

#[test]
fn requests_from_before_the_upgrade_are_served_in_turns() {
    let upgraded = |reopens: bool| {
        let mut bench = batches(Semantics::new(5), 2);
        let sent = start(&mut bench, "News/a", "a", 6);
        start(&mut bench, "Reset/r", "r", 1);
        report(&mut bench, &sent[0], answer("1"));
        assert_eq!(tags(&bench.dispatched()), "aa", "version 5 has no turns");
        if reopens {
            bench.reopen(Arc::new(ScriptEngine));
        }
        bench.one(Command::SetSemantics(Semantics::new(6)));
        assert_eq!(bench.dispatched(), [], "nothing is sent twice");
        bench
    };
    let mut bench = upgraded(false);
    assert_eq!(bench.shard.state_hash(), upgraded(true).shard.state_hash());
    assert_eq!(serve(&mut bench, true), "aaaara");
}

#[test]
fn descendants_take_the_turns_of_their_tenant() {
    const TREE: &str = "import { call, sleep, spawn, workflow } from 'troupe';
const Leaf = workflow(async ({ tag }) => { await sleep(tag === 'a' ? 10 : 20); await call('Mail', { tag }); });
const Branch = workflow(async input => spawn(Leaf, input));
export const Root = workflow(async ({ tag, count, size }) =>
  Promise.all(Array.from({ length: count }, () => spawn(Branch, { tag, padding: 'x'.repeat(size) }))));
export { Branch, Leaf };";
    let latest = vm::semantics::LATEST;
    // A large run is stored in segments.
    for (semantics, size, expected) in [
        (Semantics::new(6), 0, "aaaab"),
        (latest, 0, "aabaa"),
        (latest, 40_000, "aabaa"),
    ] {
        let mut bench = batches(semantics, 1);
        if semantics == latest {
            deploy(&mut bench, "b.js", TREE);
        } else {
            stored::deploy(&mut bench, TREE, semantics);
        }
        for (key, tag, count) in [("{a}1", "a", 2), ("{a}2", "a", 2), ("b", "b", 1)] {
            let input = format!(r#"{{ "tag": "{tag}", "count": {count}, "size": {size} }}"#);
            bench.start_with(&format!("Root/{key}"), Some(body(&input)));
        }
        bench.reopen(Arc::new(ScriptEngine));
        bench.advance(10);
        bench.advance(10);
        assert_eq!(serve(&mut bench, true), expected, "{size}");
    }
}
