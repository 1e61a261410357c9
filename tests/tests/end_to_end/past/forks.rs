//! Tests forks, which re-run recorded history from a chosen step. A fork without changes must match the history, and a
//! fork with a change must differ only in the effects of that change.

use std::path::Path;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::services::Process;
use tests::wait::{TIMEOUT, until};

/// Transfers between accounts, with delays and random ids.
pub(super) const BANK: &str = "
export const Account = act(() => withState(() => ({ balance: 100, seen: [] }), account =>
  whileLoop(() => waitFor(m => m.type, m => whenState(readState(m, m => m.type === 'PAY'),
    sequence(() => [
      modifyState(account, computeState([m], m => s => ({ balance: s.balance - m.amount, seen: [...s.seen, m.id] }))),
      send(Account, readState(m, m => ({ type: 'GET', account: m.to, amount: m.amount, id: m.id }))),
      reply(m, computeState(account, s => ({ left: s.balance }))),
    ]),
    modifyState(account, computeState([m], m => s => ({ balance: s.balance + m.amount, seen: [...s.seen, m.id] }))))))),
  { daemon: true, key: m => m.account });

export const Transfer = act((self, { complete }) => waitFor(m => m.from, m => sequence(() => [
  delay(30),
  call(Account, computeState([m], m => ({ type: 'PAY', account: m.from, to: m.to, amount: m.amount, id: uuid() })), left => sequence(() => [
    delay(30),
    complete(left),
  ])),
])));
";

fn fork(cluster: &Cluster, instance: &str, request: &Value) -> Value {
    let (name, key) = instance.split_once('/').unwrap();
    let path = format!("/v1/workers/{name}/instances/{key}/fork");
    cluster.any().http().post(&path, request).expect(200).body
}

/// Returns the total balance in a fork response. `side` is `then` for the real history or `now` for the fork.
fn sum(forked: &Value, side: &str) -> i64 {
    let instances = forked["instances"].as_array().unwrap().iter();
    let balances = instances.map(|one| one[side][0]["balance"].as_i64().unwrap_or(0));
    balances.sum()
}

#[test]
fn an_unchanged_fork_matches_history_from_every_step() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let node = cluster.any().http();
    let transfer = |from: &str, to: &str, amount: u64, wait: &str| {
        let message = json!({ "from": from, "to": to, "amount": amount });
        let path = format!("/v1/workers/Transfer/messages?wait={wait}");
        node.post(&path, &message)
    };
    // Run the transfers one at a time, because history does not record the order of simultaneous messages.
    for (from, to, amount) in [("ann", "bob", 10), ("bob", "carl", 20), ("carl", "ann", 5)] {
        transfer(from, to, amount, "outcome").expect(200);
    }
    let last = transfer("ann", "carl", 40, "outcome").expect(200);
    let last = last.text_of("instance");
    until("all money to arrive", TIMEOUT, || {
        let page = node.get("/v1/workers/Account/instances").expect(200).body;
        let instances = page["instances"].as_array().unwrap().iter();
        let steps: u64 = instances.map(|one| one["step"].as_u64().unwrap()).sum();
        (steps == 3 + 2 * 4).then_some(())
    });
    for (instance, steps) in [("Account/ann", 5), (last.as_str(), 4)] {
        for step in 1..=steps {
            let request = json!({ "at": step.to_string(), "for_ms": 60_000, "live": true });
            let forked = fork(&cluster, instance, &request);
            assert_eq!(
                forked["then"],
                json!([]),
                "{instance} at {step}: {forked:#}"
            );
            assert_eq!(forked["now"], json!([]), "{instance} at {step}: {forked:#}");
            assert_eq!(forked["warnings"], Value::Null, "{instance} at {step}");
            for one in forked["instances"].as_array().unwrap() {
                assert_eq!(one["then"], one["now"], "{instance} at {step}: {forked:#}");
            }
        }
    }
    let request = json!({ "at": "1", "for_ms": 60_000, "replace": { "2": { "from": "ann", "to": "carl", "amount": 1 } } });
    let forked = fork(&cluster, &last, &request);
    assert_eq!(sum(&forked, "then"), sum(&forked, "now"), "{forked:#}");
    assert_eq!(forked["now"][0]["message"]["amount"], 1, "{forked:#}");
    // The fork pays bob instead of carl. The comparison must still include carl, whom only the real history paid.
    let request = json!({ "at": "1", "for_ms": 60_000, "replace": { "2": { "from": "ann", "to": "bob", "amount": 40 } } });
    let forked = fork(&cluster, &last, &request);
    assert_eq!(
        (sum(&forked, "then"), sum(&forked, "now")),
        (300, 300),
        "{forked:#}"
    );
    // A fork does not affect the cluster.
    let ann = node
        .get("/v1/workers/Account/instances/ann")
        .expect(200)
        .body;
    assert_eq!(ann["state"][0]["balance"], 55);
}

#[test]
fn invalid_forks_and_unanswered_calls_are_reported() {
    let cluster = Cluster::single(&Options::default());
    let endless = "export const Clock = act(() => whileLoop(() => delay(1)), { daemon: true });
export const Asks = act(() => waitFor(m => true, m => call(Nobody, m)));";
    cluster.deploy(&[("clock.js", endless)]);
    let node = cluster.any().http();
    let path = "/v1/workers/Clock/instances/default/fork";
    node.post(path, &json!({ "at": "soon", "for_ms": 1 }))
        .expect_problem(400, "E-bad-request");
    node.post(path, &json!({ "at": "1", "for_ms": 3_600_000_000_u64 }))
        .expect_problem(422, "E-sandbox-full");
    let sent = node.post(
        "/v1/workers/Asks/messages?wait=turn",
        &json!({ "price": "apples" }),
    );
    let instance = sent.expect(200).text_of("instance");
    let unanswered = fork(&cluster, &instance, &json!({ "at": "1", "for_ms": 1000 }));
    assert_eq!(
        unanswered["unanswered"][0]["to"], "Nobody",
        "{unanswered:#}"
    );
    let request = json!({ "at": "1", "for_ms": 1000, "answers": { "Nobody": 3 } });
    let answered = fork(&cluster, &instance, &request);
    assert_eq!(
        answered["instances"][0]["status"], "completed",
        "{answered:#}"
    );
}

#[test]
fn subscriptions_limits_and_cancels_are_reproduced_and_a_restart_is_reported() {
    let cluster = Cluster::single(&Options::default());
    let script = "
export const Stock = act(() => withState(() => 0, n => whileLoop(() => waitFor(m => true, () => modifyState(n, x => x + 1))), { as: 'n' }), { daemon: true });
export const Order = act(() => withState(() => 0, seen => sequence([
  waitForValue(stateOf(worker('Stock', 'default'), 'n'), n => n >= 1, () => modifyState(seen, x => 1)),
  waitFor(m => m.never),
])), { limit: { runs: 1 } });";
    cluster.deploy(&[("stock.js", script)]);
    let node = cluster.any().http();
    let order = "/v1/workers/Order/instances/1";
    node.post(
        "/v1/workers/Order/instances?wait=turn",
        &json!({ "key": "1" }),
    )
    .expect(200);
    until("the first value", TIMEOUT, || {
        (node.get(order).body["step"] == 3).then_some(())
    });
    node.post("/v1/workers/Stock/messages?wait=turn", &json!({}))
        .expect(200);
    until("the second value", TIMEOUT, || {
        (node.get(order).body["state"][0] == 1).then_some(())
    });
    node.delete(&format!("{order}?undo=true&wait=outcome"))
        .expect(200);
    for step in 1..=4 {
        let request = json!({ "at": step.to_string(), "for_ms": 60_000, "live": true });
        let forked = fork(&cluster, "Order/1", &request);
        assert_eq!(forked["warnings"], Value::Null, "step {step}: {forked:#}");
        for one in forked["instances"].as_array().unwrap() {
            assert_eq!(one["status"], one["status_then"], "step {step}: {forked:#}");
        }
    }
    node.post(&format!("{order}/restart"), &json!({}))
        .expect(200);
    let forked = fork(&cluster, "Order/1", &json!({ "at": "4", "for_ms": 60_000 }));
    assert!(
        forked["warnings"]
            .to_string()
            .contains("differs from the history of Order/1"),
        "{forked:#}"
    );
}

#[test]
fn a_fork_reaches_a_child_that_was_killed_or_became_idle_before_the_fork_point() {
    let cluster = Cluster::single(&Options::default());
    let script = "
export const Quiet = act(() => waitFor(() => true), { idle: 200 });
export const Parent = act((self, { config, complete }) => spawn(Quiet, null, child => sequence([
  whenState(readState(config, config => config.kills), kill(child)),
  waitFor(() => true),
  waitFor(() => true),
  call(child, {}, complete, { timeout: '50s', otherwise: error => complete(readState(error, error => error.code)) }),
])));";
    cluster.deploy(&[("ended.js", script)]);
    let node = cluster.any().http();
    for (key, kills, children) in [("killer", true, 1), ("idler", false, 2)] {
        let start = json!({ "key": key, "config": { "kills": kills } });
        node.post("/v1/workers/Parent/instances?wait=turn", &start)
            .expect(200);
        until("the child to end", TIMEOUT, || {
            let page = node.get("/v1/workers/Quiet/instances").expect(200).body;
            let instances = page["instances"].as_array().unwrap().iter();
            let ended = instances.filter(|one| one["step"] == 2);
            (ended.count() == children).then_some(())
        });
        let parent = format!("/v1/workers/Parent/instances/{key}");
        node.post(&format!("{parent}/messages?wait=turn"), &json!({}))
            .expect(200);
        let step = node.get(&parent).body["step"].to_string();
        node.post(&format!("{parent}/messages?wait=outcome"), &json!({}))
            .expect(200);
        let request = json!({ "at": step, "for_ms": 60_000, "live": true });
        let forked = fork(&cluster, &format!("Parent/{key}"), &request);
        assert_eq!(forked["warnings"], Value::Null, "{key}: {forked:#}");
        assert_eq!(forked["instances"][0]["status"], "completed", "{forked:#}");
    }
}

/// Only command trees have `idle`, `restart`, and a `key` for runs that end.
const SHARD_STATE: &str = "
export const Tab = act(() => withState(() => ({ n: 0 }), tab => whileLoop(() => waitFor(() => true, add => sequence([
  modifyState(tab, tab => ({ n: tab.n + 1 })),
  reply(add, readState(tab, tab => tab.n)),
])))), { daemon: true, key: () => '1', idle: '10s' });
export const Guest = act((self, { complete }) => sequence([
  call(worker('Tab', '1'), {}),
  delay('8s'),
  waitFor(() => true, time => delay(time)),
  call(worker('Tab', '1'), {}, complete),
]));
export const Cart = act((self, { complete }) => waitFor(() => true, m =>
  sequence([delay('1s'), complete(readState(m, m => m.n))])), { key: () => '1' });
export const Retry = act((self, { fail }) => sequence([delay('1s'), fail('no')]), { restart: { attempts: 3 } });
export const Courier = act(() => delay('20s'));
export const Order = act(() => spawn(Courier, null, { result: noop() }));
export const Slow = act((self, { outbox }) => saga(() => sequence([
  compensate(noop(), sequence([delay('4s'), send(outbox, 'undone')])),
  delay('1h'),
])));
const awaitUndo = then => waitFor(() => true, then, { timeout: '9s', otherwise: then('not undone') });
export const Boss = act((self, { complete }) => waitFor(() => true, m => whenState(readState(m, m => m.within),
  spawn(Slow, null, child => withState(() => null, first => sequence([
    race([
      sequence([delay(readState(m, m => m.pause)), modifyState(first, () => 'pause')]),
      sequence([delay(500), modifyState(first, () => 'limit')]),
    ]),
    cancel(child, { within: readState(m, m => m.within) }),
    awaitUndo(report => complete([first, report])),
  ]))),
  complete('no child'),
)));
export const Owner = act((self, { complete }) => spawn(Slow, null, child =>
  waitFor(() => true, within => sequence([cancel(child, { within }), awaitUndo(complete)]))));";

/// Starts a node on a manual clock, and lets the workers of [`SHARD_STATE`] run to their end.
fn past_runs(directory: &Path) -> (Process, HttpClient) {
    std::fs::write(directory.join("a.js"), SHARD_STATE).unwrap();
    let workers = [
        "Tab", "Guest", "Cart", "Retry", "Courier", "Order", "Slow", "Boss", "Owner",
    ];
    let (process, url) = crate::testing::clock::dev(directory, "log", &workers);
    let node = HttpClient::new(&url);
    let post = |path: &str, body: Value| node.post(&format!("/v1/workers/{path}"), &body);
    let advance = |time: &str| {
        node.post("/v1/dev/clock", &json!({ "advance": time }))
            .expect(200)
    };
    for name in ["Guest", "Retry", "Order", "Boss", "Owner"] {
        post(&format!("{name}/instances"), json!({ "key": "1" })).expect(202);
    }
    for n in 1..=3 {
        post("Cart/messages", json!({ "n": n })).expect(202);
    }
    post(
        "Boss/instances/1/messages",
        json!({ "within": "2s", "pause": 900 }),
    )
    .expect(202);
    advance("9s");
    post("Guest/instances/1/messages", json!(0)).expect(202);
    post("Owner/instances/1/messages", json!("2s")).expect(202);
    post("Order/instances/1/cancel", json!({}));
    advance("30s");
    (process, node)
}

/// Forks with the later inputs, for longer than the retention.
fn live_fork(node: &HttpClient, of: &str, mut request: Value) -> Value {
    (request["live"], request["for_ms"]) = (json!(true), json!(8 * 86_400_000));
    let path = format!("/v1/workers/{}/fork", of.replace('/', "/instances/"));
    node.post(&path, &request).expect(200).body
}

#[test]
fn an_unchanged_fork_keeps_the_order_of_a_mailbox_and_the_cause_of_a_cancel() {
    let directory = tempfile::tempdir().unwrap();
    let (_process, node) = past_runs(directory.path());
    let couriers = node.get("/v1/workers/Courier/instances").expect(200).body;
    let courier = format!(
        "Courier/{}",
        couriers["instances"][0]["key"].as_str().unwrap()
    );
    for (of, at) in [("Guest/1", "3"), ("Cart/1", "2"), (&courier, "1")] {
        let forked = live_fork(&node, of, json!({ "at": at }));
        assert_eq!(forked["warnings"], Value::Null, "{of}: {forked:#}");
    }
    let expired = live_fork(&node, "Guest/1", json!({ "at": "1" }));
    assert_eq!(
        expired["instances"][1]["now"],
        json!([{ "n": 2 }]),
        "{expired:#}"
    );
    let warnings = live_fork(&node, "Retry/1", json!({ "at": "2" }))["warnings"].to_string();
    assert!(
        warnings.contains("has failed before the fork point"),
        "{warnings}"
    );
}

#[test]
fn a_changed_fork_has_the_deadlines_that_a_node_would_have() {
    let directory = tempfile::tempdir().unwrap();
    let (_process, node) = past_runs(directory.path());
    let replaced = |of: &str, at: u64, message: Value| {
        let request = json!({ "at": at.to_string(), "replace": { (at + 1).to_string(): message } });
        live_fork(&node, of, request)
    };
    // The tab was last used 9 seconds before this message, so it ends before a call 3 seconds later.
    let late = replaced("Guest/1", 3, json!(3000));
    assert_eq!(late["instances"][0]["result"], 1, "{late:#}");
    // Neither the recorded time limit of the undo nor the recorded time of a timer applies to other values.
    let patient = replaced("Boss/1", 1, json!({ "within": "8s", "pause": 200 }));
    assert_eq!(
        patient["instances"][0]["result"],
        json!(["pause", "undone"]),
        "{patient:#}"
    );
    let owner = replaced("Owner/1", 1, json!("8s"));
    assert_eq!(owner["instances"][0]["result"], "undone", "{owner:#}");
    assert!(
        late["warnings"].to_string().contains("Guest/1 runs longer"),
        "{late:#}"
    );
    let childless = replaced("Boss/1", 1, json!({}));
    assert_eq!(
        childless["instances"][1]["status"], "absent",
        "{childless:#}"
    );
    assert_eq!(childless["warnings"], Value::Null, "{childless:#}");
}

#[test]
fn a_changed_fork_checks_an_http_status_and_lists_a_new_child() {
    let cluster = Cluster::single(&Options::default());
    let script = "
export const Refund = act((self, { config, complete }) => complete(config));
export const Order = act(() => waitFor(() => true, url => withState(() => now(), start => call(Http, { url, ok: true }, noop(), {
  retry: { attempts: 3, backoff: '10s' },
  otherwise: error => spawn(Refund, computeState([error, start], (error, start) => [error.status, now() - start]), { result: noop() }),
}))));";
    cluster.deploy(&[("order.js", script)]);
    let start = json!({ "key": "1" });
    cluster
        .any()
        .http()
        .post("/v1/workers/Order/instances?wait=turn", &start)
        .expect(200);
    for (status, after_ms) in [(402, 0), (503, 20_000)] {
        let answers = json!({ "Http": { "status": status } });
        let request = json!({ "at": "1", "for_ms": 60_000, "messages": ["http://127.0.0.1/"], "answers": answers });
        let forked = fork(&cluster, "Order/1", &request);
        assert_eq!(forked["warnings"], Value::Null, "{forked:#}");
        assert_eq!(
            forked["instances"][1]["result"],
            json!([status, after_ms]),
            "{forked:#}"
        );
    }
}

#[test]
fn a_fork_warns_if_a_change_alters_the_attempts_of_a_recorded_call() {
    let cluster = Cluster::single(&Options::default());
    let script = "
const fetchWith = attempts => call(Http, { url: 'not a URL' }, noop(), { retry: { attempts }, otherwise: noop() });
export const Order = act(() => waitFor(() => true, m =>
  whenState(readState(m, m => m.attempts === 2), fetchWith(2), fetchWith(5))));";
    cluster.deploy(&[("order.js", script)]);
    let node = cluster.any().http();
    let path = "/v1/workers/Order/instances/1/messages?wait=outcome";
    node.post(path, &json!({ "attempts": 2 })).expect(200);
    for (attempts, warns) in [(2, false), (5, true)] {
        let request =
            json!({ "at": "1", "replace": { "2": { "attempts": attempts, "other": 1 } } });
        let forked = live_fork(&node, "Order/1", request);
        let warnings = forked["warnings"].to_string();
        assert_eq!(warnings.contains("another `retry`"), warns, "{forked:#}");
    }
}
