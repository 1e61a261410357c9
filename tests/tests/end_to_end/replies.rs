//! Tests replies from workers to clients: over HTTP on any node, on the bus, and on the command line.

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options, troupe};
use tests::nats_client::NatsClient;
use tests::wait::{TIMEOUT, until};

const SHOP: (&str, &str) = (
    "shop.js",
    r#"
export const Prices = act(self => withState(() => ({ lamp: 5 }), prices => whileLoop(() =>
  waitFor(m => m.item, m => sequence(() => [
    whenState(readState(m, m => m.later), delay(300)),
    whenState(readState(m, m => !m.silent), reply(m, computeState([prices, m], (p, m) => ({ cents: p[m.item] })))),
  ])))), { daemon: true, key: m => "one" });
export const Nothing = act(() => when(m => true, () => noop()), { key: m => "one" });
export const Double = act((self, { complete, fail }) => waitFor(m => true, m =>
  whenState(readState(m, m => m > 0), complete(readState(m, m => 2 * m)), fail("too small"))));
export const Order = act((self, { fail }) => waitFor(m => true, fail({ message: "sold out", item: "teapot" })));
export const Folder = act(() => spawn(Folder, 1, { result: noop() }), { limit: { runs: 2 } });
"#,
);

#[test]
fn any_node_gives_a_client_the_reply_of_a_worker() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[SHOP]);
    let call = |node: usize, worker: &str, body: &Value, key: &str| {
        let path = format!("/v1/workers/{worker}/messages?wait=reply");
        let headers = [("Idempotency-Key", key)];
        cluster.nodes[node]
            .http()
            .post_with(&path, &headers, &body.to_string())
    };
    for node in 0..3 {
        let key = |description: &str| format!("{description} {node}");
        let lamp = json!({ "item": "lamp" });
        assert_eq!(
            call(node, "Prices", &lamp, &key("lamp")).expect(200).body,
            json!({ "cents": 5 })
        );
        let later = json!({ "item": "lamp", "later": true });
        for _ in 0..2 {
            let answer = call(node, "Prices", &later, &key("later")).expect(200);
            assert_eq!(
                answer.body,
                json!({ "cents": 5 }),
                "a repeated request gets the same reply"
            );
        }
        assert_eq!(
            call(node, "Double", &json!(21), &key("21"))
                .expect(200)
                .body,
            json!(42)
        );
        for (worker, body, why) in [
            ("Prices", json!({ "other": 1 }), "dropped"),
            (
                "Prices",
                json!({ "item": "lamp", "silent": true }),
                "without calling `reply`",
            ),
            ("Double", json!(-1), "too small"),
        ] {
            let rejected = call(node, worker, &body, &key(why));
            assert!(rejected.text.contains(why), "{}", rejected.text);
            rejected.expect_problem(422, "E-no-reply");
        }
    }
    check_replies_on_the_bus(cluster.bus().port());
}

fn check_replies_on_the_bus(port: u16) {
    let mut client = NatsClient::connect(port);
    client.subscribe("prices.asked", None);
    let (subject, headers) = (
        "troupe.test.default.worker.Prices",
        [("Troupe-Wait", "reply")],
    );
    client.publish_with(
        subject,
        Some("prices.asked"),
        &headers,
        r#"{ "item": "lamp" }"#,
    );
    let answer = client.next(TIMEOUT).expect("the reply comes on the bus");
    assert_eq!(answer.payload, r#"{"cents":5}"#);
    let status = ("Troupe-Status".to_owned(), "200".to_owned());
    assert!(answer.headers.contains(&status), "{answer:?}");

    let subject = "troupe.test.default.worker.Order";
    client.publish_with(subject, Some("prices.asked"), &headers, "1");
    let answer = client.next(TIMEOUT).expect("the error comes on the bus");
    let problem: Value = serde_json::from_str(&answer.payload).unwrap();
    assert_eq!(problem["value"]["item"], "teapot", "{problem}");
}

#[test]
fn clients_get_the_value_of_a_failure_and_the_reason_for_a_deadlock() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[SHOP]);
    let (http, url) = (cluster.any().http(), cluster.any().url());
    for (wait, pointer) in [
        ("reply", "/value/item"),
        ("turn", "/outcome/error/value/item"),
        ("outcome", "/outcome/error/value/item"),
    ] {
        let path = format!("/v1/workers/Order/messages?wait={wait}");
        let body = http.post_with(&path, &[], "1").body;
        assert_eq!(body.pointer(pointer), Some(&json!("teapot")), "{body}");
    }
    let shell = |words: &str| {
        let words: Vec<&str> = words.split(' ').chain(["--url", &url]).collect();
        let ran = troupe(&words);
        ran.stdout + &ran.stderr
    };
    for command in [
        "call Order 1",
        "start Order --key a --message 1 --wait outcome",
        "result Order/a",
        "get Order/a",
    ] {
        let printed = shell(command);
        assert!(
            printed.contains(r#""item":"teapot""#),
            "{command}: {printed}"
        );
    }

    shell("start Folder --key top");
    until("`troupe get` to report the deadlock", TIMEOUT, || {
        let printed = shell("get Folder/top");
        printed
            .contains("deadlock  Folder/top waits for Folder/")
            .then_some(())
    });
}

#[test]
fn the_command_line_prints_a_reply_and_nothing_else() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[SHOP]);
    let url = cluster.any().url();
    let called = troupe(&["call", "Prices", r#"{ "item": "lamp" }"#, "--url", &url]);
    assert_eq!(called.expect_code(0).json(), json!({ "cents": 5 }));
    let sent = [
        "send",
        "Prices",
        r#"{ "item": "lamp" }"#,
        "--wait",
        "reply",
        "--url",
        &url,
    ];
    assert_eq!(troupe(&sent).expect_code(0).json(), json!({ "cents": 5 }));
    let nothing = troupe(&["call", "Nothing", "{}", "--url", &url]).expect_code(1);
    let why = "without a `reply` or a result";
    assert!(nothing.stderr.contains(why), "{}", nothing.stderr);
    troupe(&["pause", "Prices/one", "--url", &url]).expect_code(0);
    let lamp = r#"{ "item": "lamp" }"#;
    let late = troupe(&["call", "Prices", lamp, "--timeout", "300ms", "--url", &url]);
    let late = late.expect_code(1).stderr;
    assert!(late.contains("timed out waiting for a reply"), "{late}");
    troupe(&["resume", "Prices/one", "--url", &url]).expect_code(0);
    let rejected = troupe(&["call", "Prices", "{}", "--url", &url]).expect_code(1);
    assert!(
        rejected.stderr.contains("did not reply: dropped"),
        "{}",
        rejected.stderr
    );
}
