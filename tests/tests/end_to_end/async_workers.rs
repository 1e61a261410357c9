//! Tests actors and workflows through the command line, HTTP and the bus: replies, inspection, the past and tests.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{Cluster, CommandOutput, Options, run, troupe_binary};
use tests::nats_client::NatsClient;
use tests::wait::{TIMEOUT, until};

const SHOP: &str = "import { actor, remote, service, sleep, until, workflow } from 'troupe';
let calls = 0;
export const Counter = actor(class {
  total = 0;
  add(amount) {
    calls += 1;
    if (amount < 0) throw Object.assign(new RangeError('negative'), { amount });
    return this.total += amount;
  }
  get double() { return 2 * this.total; }
  forget() { Promise.reject(new Error('lost')); }
  async burn() { await sleep('1s'); throw new Error('burnt'); }
  ask(key) { return remote(Counter, key).ask('a'); }
}, { labels: s => ({ size: s.total > 2 ? 'large' : 'small' }) });

async function shipment(order, notice) {
  await until(() => notice.carrier, { timeout: '7d' });
  return `${order} by ${notice.carrier}`;
}

export const Order = workflow(class {
  async run(input) {
    const price = await remote(Counter, 'sold').add(input.cents);
    const shipped = await shipment(input.id, this);
    return { price, shipped };
  }
  shipped({ carrier }) { this.carrier = carrier; }
});

export const Quote = workflow(async () => await service('Bank').rate('EUR') + 1);
";

/// Runs a command whose arguments are separated by `|` if it has one, and otherwise by spaces.
fn troupe(cluster: Option<&Cluster>, directory: &Path, words: &str) -> CommandOutput {
    let mut command = Command::new(troupe_binary());
    command.envs(cluster.map(|cluster| ("TROUPE_URL", cluster.any().url())));
    let separator = if words.contains('|') { '|' } else { ' ' };
    run(command.current_dir(directory).args(words.split(separator)))
}

fn shop() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("shop.js"), SHOP).unwrap();
    directory
}

#[test]
fn an_actor_replies_to_the_clients_that_wait() {
    let (cluster, directory) = (Cluster::single(&Options::default()), shop());
    cluster.deploy(&[("shop.js", SHOP)]);
    let troupe = |words: &str| troupe(Some(&cluster), directory.path(), words);
    assert_eq!(troupe("call Counter/apples add 3").expect_code(0).json(), 3);
    assert_eq!(
        troupe("send Counter/apples add 1 --wait reply --existing")
            .expect_code(0)
            .json(),
        4
    );
    let refused = troupe("call Counter/apples add -1").expect_code(1).stderr;
    assert!(
        refused.contains("negative") && refused.contains(r#""amount":-1"#),
        "{refused}"
    );
    let unknown = troupe("call Counter/apples subtract").expect_code(1).stderr;
    assert!(unknown.contains("E0351"), "{unknown}");

    let http = cluster.any().http();
    check_http_replies(&http);
    assert_eq!(
        troupe("get Counter/apples --query double")
            .expect_code(0)
            .json(),
        10
    );
    let shown = troupe("get Counter/apples --verbose").expect_code(0);
    shown.prints(&[
        r#"{"total":5}"#,
        "size=large",
        "bytes stored",
        "modified objects of shop.js",
    ]);
    troupe("call Counter/apples forget").expect_code(0);
    troupe("logs Counter/apples")
        .expect_code(0)
        .prints(&["lost"]);
    // The other one is the error of the message without a caller.
    let metric =
        r#"troupe_worker_unhandled_rejections_total{namespace="default",worker="Counter"} 2"#;
    until("the metric", TIMEOUT, || {
        http.get("/metrics").text.contains(metric).then_some(())
    });
    troupe("verify Counter").expect_code(0);

    check_deadlock(&troupe);
}

fn check_http_replies(http: &tests::cluster::HttpClient) {
    let add = |amount: i32| json!({ "type": "add", "args": [amount] });
    let path = "/v1/workers/Counter/instances/apples/messages";
    assert_eq!(
        http.post(&format!("{path}?wait=reply"), &add(1))
            .expect(200)
            .body,
        5
    );
    let problem = http.post(&format!("{path}?wait=reply"), &add(-2));
    let error = &problem.expect_problem(422, "E-handler-failed").body["value"];
    assert_eq!(
        (&error["name"], &error["amount"]),
        (&json!("RangeError"), &json!(-2))
    );
    let letters = || http.get("/v1/dead-letters").expect(200).text;
    assert!(!letters().contains("negative"));
    http.post(&format!("{path}?wait=turn"), &add(-3))
        .expect(200);
    assert!(letters().contains("negative"));
}

fn check_deadlock(troupe: &dyn Fn(&str) -> CommandOutput) {
    troupe("send Counter/a ask b").expect_code(0);
    until("`troupe get` to report the deadlock", TIMEOUT, || {
        troupe("get Counter/b")
            .stdout
            .contains("deadlock")
            .then_some(())
    });
    troupe("get Counter/b").prints(&["a reply from Counter/a", "called by Counter/a"]);
}

#[test]
fn an_actor_replies_on_the_bus() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[("shop.js", SHOP)]);
    let mut client = NatsClient::connect(cluster.bus().port());
    client.subscribe("counted", None);
    for (amount, status, pointer) in [(2, "200", ""), (-2, "422", "/value/amount")] {
        let subject = "troupe.test.default.worker.Counter.pears";
        let message = json!({ "type": "add", "args": [amount] }).to_string();
        client.publish_with(
            subject,
            Some("counted"),
            &[("Troupe-Wait", "reply")],
            &message,
        );
        let answer = client.next(TIMEOUT).expect("the reply comes on the bus");
        assert_eq!(answer.header("Troupe-Status"), Some(status));
        let body: Value = serde_json::from_str(&answer.payload).unwrap();
        assert_eq!(body.pointer(pointer), Some(&json!(amount)), "{body}");
    }
}

#[test]
fn a_waiting_workflow_is_inspected_debugged_forked_and_recorded() {
    let (cluster, directory) = (Cluster::single(&Options::default()), shop());
    cluster.deploy(&[("shop.js", SHOP)]);
    let troupe = |words: &str| troupe(Some(&cluster), directory.path(), words);
    troupe(r#"start Order --key o1 --input {"id":"o1","cents":40}"#).expect_code(0);
    let waiting = until("the order to wait for its shipment", TIMEOUT, || {
        Some(troupe("get Order/o1"))
            .filter(|shown| shown.stdout.contains("waits for a condition, until"))
    });
    waiting.prints(&["at shipment (shop.js:17)", "shop.js:24"]);
    troupe(r#"send Order/o1 {"type":"shipped","carrier":"ship"} --wait outcome"#)
        .expect_code(0)
        .prints(&["o1 by ship"]);

    let debug = |words: &str| troupe(&format!("debug|Order/o1|--do|{words}")).expect_code(0);
    debug("at 2; print [order, price, input.id]")
        .prints(&["at shipment (shop.js:17)", r#"["o1",40,"o1"]"#]);
    debug("at 3; in; print carrier + '!'; next").prints(&[
        "1 of 3  shop.js:27",
        r#""ship!""#,
        "2 of 3  shop.js:18",
    ]);
    troupe("debug|Counter/sold|--do|at 2; in; next; print this.total + amount + calls")
        .expect_code(0)
        .prints(&["41"]);
    troupe("verify Order").expect_code(0);
    troupe("replay Counter/sold").expect_code(0).prints(&["40"]);
    troupe(r#"fork Order/o1 --at 2 --message {"type":"shipped","carrier":"air"}"#)
        .expect_code(0)
        .prints(&["o1 by air"]);

    troupe(r#"fork Counter/sold --at 2 --message {"type":"add","args":[2]}"#)
        .expect_code(0)
        .prints(&["client", "42"]);

    troupe("record Order/o1 --to whole --hide carrier").expect_code(0);
    troupe("record Order/o1 --from 3 --to midway").expect_code(0);
    let hidden = troupe("record Order/o1 --from 3 --to hidden --hide carrier");
    assert!(hidden.expect_code(1).stderr.contains("holds its heap"));
    troupe("test").expect_code(0).prints(&["2 passed"]);
    let changed = SHOP.replace(" by ", " via ");
    std::fs::write(directory.path().join("shop.js"), changed).unwrap();
    let failed = troupe("test whole.test.js").expect_code(1);
    failed.prints(&["at step 3 ends its turn with a different outcome", "o1 via"]);
}

const TESTS: &str = "import { Counter, Order, Quote } from './shop.js';
test('calls', async () => {
  const counter = new Counter({ key: 'a' });
  expect(await counter.call({ type: 'add', args: [3] })).toBe(3);
  const error = await counter.call({ type: 'add', args: [-1] }).catch(error => error);
  expect([error instanceof RangeError, error.message, error.amount]).toEqual([true, 'negative', -1]);
  expect([counter.getState(), counter.query('double')]).toEqual([{ total: 3 }, 6]);
});
test('stubs', async () => {
  const quote = new Quote();
  await quote.answer('Bank', { rate: currency => currency.length });
  expect(quote.result).toBe(4);
});
test('throws without a caller', async () => {
  const counter = new Counter({ key: 'a' });
  await counter.processMessage({ type: 'burn' });
  await counter.advance(2000);
  expect(counter.deadLetters.length).toBe(1);
});
test('is refused by a worker', async () => {
  const order = new Order({ input: { cents: -1 } });
  await order.answer('Counter', { add: amount => refuse(Object.assign(new RangeError('negative'), { amount })) });
  expect([order.status, order.error.code, order.error.message]).toEqual(['failed', 'E0330', 'negative']);
});
test('forgets', () => new Counter({ key: 'a' }).call({ type: 'forget' }));
";

#[test]
fn actors_and_workflows_run_and_are_tested_without_a_cluster() {
    let directory = shop();
    let troupe = |words: &str| troupe(None, directory.path(), words);
    let write = |name: &str, text: &str| std::fs::write(directory.path().join(name), text).unwrap();
    write(
        "adds.jsonl",
        "{\"type\":\"add\",\"args\":[2]}\n{\"type\":\"add\",\"args\":[-1]}\n",
    );
    troupe("run shop.js --worker Counter --messages adds.jsonl")
        .expect_code(0)
        .prints(&[
            r#""to":"client","message":2}"#,
            r#""to":"client","error":{"name":"RangeError","message":"negative""#,
            r#""state":[{"total":2}]"#,
        ]);
    let listing = troupe("check shop.js --emit ops").expect_code(0);
    listing.prints(&["worker Counter", "shipment", "Suspend"]);

    write("shop.test.js", TESTS);
    troupe("test")
        .expect_code(1)
        .prints(&["4 passed", "1 failed", "never handled", "lost"]);
}

#[test]
fn the_mock_of_a_worker_receives_and_returns_the_types_that_the_worker_would() {
    let directory = tempfile::tempdir().unwrap();
    let script = "import { actor, remote, workflow } from 'troupe';
export const Echo = actor(class { echo(value) { return value; } });
export const Main = workflow(async () => {
  const sent = [new Date(0), Infinity, 5n, new Map([[1, new Set([2])]]), new Uint8Array([7]), new RangeError('no'), undefined];
  const [date, limit, big, map, bytes, error, nothing] = await remote(Echo, 'a').echo(sent);
  return [date.getTime(), limit > 1, big === 5n, map.get(1).has(2), bytes[0], error.name, nothing === undefined];
});";
    let tests = "import { Main } from './a.js';
test('types', async () => {
  const main = new Main();
  await main.answer('Echo/a', { echo: value => (expect(value[0]).toEqual(new Date(0)), value) });
  console.log(JSON.stringify(main.result));
});";
    std::fs::write(directory.path().join("a.js"), script).unwrap();
    std::fs::write(directory.path().join("a.test.js"), tests).unwrap();
    for command in ["run a.js --worker Main", "test"] {
        let output = troupe(None, directory.path(), command);
        output
            .expect_code(0)
            .prints(&[r#"[0,true,true,true,7,"RangeError",true]"#]);
    }
}
