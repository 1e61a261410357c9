//! Tests debugging a faulty payment: `troupe debug` finds the cause in another worker, and `troupe record` creates a
//! regression test.

use std::path::Path;
use std::process::Command;

use serde_json::json;
use tests::cluster::{Cluster, CommandOutput, Options, run, troupe_binary};

/// An account worker with a bug: it allows an overdraft.
const BANK: &str = "
export const Account = act((self, { config }) => withState(() => ({ balance: 100 }), account =>
  whileLoop(() => waitFor(m => m.type === 'pay', m => sequence(() => [
    modifyState(account, computeState([m], m => s => ({ ...s, balance: s.balance - m.amount }))),
    reply(m, computeState(account, s => ({ paid: true, left: s.balance }))),
  ])))), { daemon: true, key: m => m.owner });

export const Payment = act((self, { complete }) => waitFor(m => m.to, m =>
  call(worker('Account', 'ann'), readState(m, m => ({ type: 'pay', owner: 'ann', amount: m.amount, mail: m.mail })), answer =>
    complete(readState(answer, a => a)))));
";

/// Returns the script with the bug fixed.
fn fixed() -> String {
    let pays = "modifyState(account, computeState([m], m => s => ({ ...s, balance: s.balance - m.amount }))),
    reply(m, computeState(account, s => ({ paid: true, left: s.balance }))),";
    let checks =
        "whenState(computeState([account, m], (s, m) => s.balance >= m.amount), sequence(() => [
      modifyState(account, computeState([m], m => s => ({ ...s, balance: s.balance - m.amount }))),
      reply(m, computeState(account, s => ({ paid: true, left: s.balance }))),
    ]), reply(m, computeState(account, s => ({ paid: false, left: s.balance })))),";
    let text = BANK.replace(pays, checks);
    assert_ne!(text, BANK);
    text
}

fn troupe(cluster: &Cluster, directory: &Path, arguments: &[&str]) -> CommandOutput {
    run(Command::new(troupe_binary())
        .current_dir(directory)
        .env("TROUPE_URL", cluster.any().url())
        .args(arguments))
}

#[test]
fn a_payment_that_went_wrong_becomes_a_test() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    let troupe = |arguments: &[&str]| troupe(&cluster, directory.path(), arguments);
    write("bank.js", BANK);
    let node = cluster.any().http();
    let pay = |amount: u64| {
        let message = json!({ "to": "bob", "amount": amount, "mail": "ann@example.org" });
        let sent = node.post("/v1/workers/Payment/messages?wait=outcome", &message);
        sent.expect(200).text_of("message")
    };
    pay(30);
    let wrong = pay(120);

    let recorded = troupe(&[
        "record",
        "--story",
        &wrong,
        "--to",
        "overdraft",
        "--hide",
        "mail",
    ]);
    recorded
        .expect_code(0)
        .prints(&["overdraft.story.json", "passes"]);
    let story = std::fs::read_to_string(directory.path().join("overdraft.story.json")).unwrap();
    assert!(!story.contains("ann@example"), "{story}");
    assert!(
        !story.contains("\"amount\":30"),
        "an unrelated payment was recorded"
    );
    troupe(&["record", "--story", &wrong, "--to", "overdraft"]).expect_code(1);

    write(
        "bank.js",
        &BANK.replace("amount: m.amount", "amount: m.amount + 1"),
    );
    let failed = troupe(&["test"]).expect_code(1);
    failed.prints(&[
        "at step 2, bank.js:9 produces a different call to Account/ann",
        "+   amount: 121",
    ]);

    write("bank.js", &fixed());
    troupe(&["test"])
        .expect_code(1)
        .prints(&["Account/ann at step 3"]);
    let expects = "import story from './overdraft.story.json';
test('an account is not overdrawn', async () => {
  const run = await play(story);
  expect(run.worker('Account/ann').getState()).toEqual({ balance: 70 });
  expect(run.worker('Payment').result).toEqual({ paid: false, left: 70 });
  expect(run).not.toEndAsRecorded();
});";
    write("overdraft.test.js", expects);
    troupe(&["test"]).expect_code(0).prints(&["1 passed"]);

    write("overdraft.story.json", &story.replace("120", "20"));
    troupe(&["test"])
        .expect_code(1)
        .prints(&["E-recording", "was modified"]);
    write("overdraft.story.json", &story[..story.len() / 2]);
    troupe(&["test"]).expect_code(2).prints(&["invalid JSON"]);
}

#[test]
fn the_cause_of_a_wrong_payment_is_found_in_another_worker() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let node = cluster.any().http();
    for amount in [30, 120, 5] {
        let message = json!({ "to": "bob", "amount": amount });
        node.post("/v1/workers/Payment/messages?wait=outcome", &message)
            .expect(200);
    }
    let here = std::path::PathBuf::from(".");
    let debug = |words: &str| troupe(&cluster, &here, &["debug", "Account/ann", "--do", words]);
    debug("first s.balance < 0").expect_code(0).prints(&[
        "Account/ann  step 3 of 4",
        "balance 70 → -50",
        "bank.js:5",
        "reply to Payment/",
    ]);
    debug("first s.balance < 0; why; then 1; print s.balance")
        .expect_code(0)
        .prints(&[
            "Payment/",
            "bank.js:9  call(worker('Account', 'ann')",
            "-50",
        ]);
    debug("at 2; in; next; next; out; changed balance")
        .expect_code(0)
        .prints(&["modifyState(account", "balance 100 → 70", "step 2 of 4"]);
    for (words, expected) in [
        ("frist s", "`first`"),
        ("first s.a.b", "throws"),
        ("first (() => { while (true) {} })()", "instructions"),
        ("first s.balance > 1000", "no matching step"),
        ("at 4; next", "last step"),
        ("at soon", "is not a step, time or message id"),
    ] {
        let ended = debug(words).expect_code(1);
        assert!(ended.stderr.contains(expected), "{words}: {}", ended.stderr);
    }
}

#[test]
fn invalid_recording_requests_are_rejected() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let node = cluster.any().http();
    let message = json!({ "to": "bob", "amount": 5 });
    node.post("/v1/workers/Payment/messages?wait=outcome", &message)
        .expect(200);
    let record = |body| node.post("/v1/recordings", &body);
    record(json!({})).expect_problem(400, "E-bad-request");
    record(json!({ "instances": ["Account"] })).expect_problem(400, "E-bad-request");
    record(json!({ "instances": ["Account/carl"] })).expect_problem(404, "E-unknown-instance");
    record(json!({ "story": "0".repeat(32) })).expect_problem(404, "E-not-found");
    let hidden = json!({ "instances": ["Account/ann"], "hide": ["age"] });
    record(hidden).expect_problem(422, "E-not-hidden");
    let whole = record(json!({ "instances": ["Account/ann"] })).expect(200);
    assert_eq!(whole.body["steps"].as_array().unwrap().len(), 2);
    let payments = node.get("/v1/workers/Payment/instances").expect(200);
    let key = payments.body["instances"][0]["key"]
        .as_str()
        .unwrap()
        .to_owned();
    let path = format!("/v1/workers/Payment/instances/{key}/recording");
    node.post(&path, &json!({ "from": "3" }))
        .expect_problem(422, "E-late-start");
}

/// An order that is paid, then received.
const ORDER: &str = "
export const Order = act((self, { complete }) => withState(() => ({ sum: 0 }), order => sequence(() => [
  waitFor(m => m.type === 'ORDER', m => modifyState(order, computeState([m], m => s => ({ ...s, sum: m.sum })))),
  waitFor(m => m.type === 'PAID', () => send(Stock, computeState(order, s => ({ ship: s.sum.toFixed(2) })))),
  waitFor(m => m.type === 'RECEIVED', () => complete(order)),
])), { key: m => m.number });
";

#[test]
fn to_survive_predicts_whether_a_running_order_can_migrate() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("orders.js", ORDER)]);
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    let troupe = |arguments: &[&str]| troupe(&cluster, directory.path(), arguments);
    write("orders.js", ORDER);
    let node = cluster.any().http();
    for message in [
        json!({ "type": "ORDER", "number": 17, "sum": 12 }),
        json!({ "type": "PAID", "number": 17 }),
    ] {
        let path = "/v1/workers/Order/messages?wait=turn";
        node.post(path, &message).expect(200);
    }
    troupe(&["record", "Order/17", "--to", "order-17"]).expect_code(0);
    let survives = |words: &str| {
        let test = format!(
            "import {{ Order }} from './orders.js';
import story from './order-17.story.json';
test('running orders take this script', () => expect(Order).toSurvive(story{words}));"
        );
        write("running.test.js", &test);
        troupe(&["test", "running.test.js"])
    };
    survives("").expect_code(0).prints(&["1 passed"]);

    let change = |from: &str, to: &str| {
        let text = ORDER.replace(from, to);
        assert_ne!(text, ORDER);
        write("orders.js", &text);
    };
    change("{ ship:", "{ pack: true, ship:");
    survives("").expect_code(1).prints(&["--accept requests"]);
    survives(", { accept: 'requests' }")
        .expect_code(0)
        .prints(&[
            "1 passed",
            "note: Order/17 at step 3, orders.js:4 produces a different message to Stock",
        ]);
    change("sum: m.sum", "sum: `${m.sum}`");
    survives(", { accept: 'requests' }")
        .expect_code(1)
        .prints(&[
            "after step 1",
            "E0301",
            "orders.js:4:",
            "running.test.js:3:",
        ]);
    change(
        "'RECEIVED', () => complete(order)",
        "'DELIVERED', () => complete(1)",
    );
    survives("").expect_code(1).prints(&[
        "Order/17 could not migrate after step 3, while waiting at orders.js:5",
        "waitFor(m => m.type === 'RECEIVED'",
        "--place 5=",
    ]);
    survives(", { place: '5=5' }").expect_code(0);
    change("{ sum: 0 }", "{ sum: 0, limit: 5 }");
    survives(", { accept: 'requests' }")
        .expect_code(1)
        .prints(&["the state `order`", "--accept shape"]);
    survives(", { accept: ['requests', 'shape'] }").expect_code(0);
    survives(", { accept: 'all' }")
        .expect_code(1)
        .prints(&["invalid `accept` value `all`"]);
}
