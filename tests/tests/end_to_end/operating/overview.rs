//! Tests the routes and commands that give an overview: ordered lists, problems, activity, dead letter counts and the
//! backlogs of services.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, troupe};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

const ORDERS: &str = r#"
export const Order = act((self, { complete }) => withState(() => ({}), order => whileLoop(() =>
  waitFor(m => m.city, m => sequence(() => [
    modifyState(order, computeState([m], m => () => m.broken ? m.not.there : m)),
    whenState(readState(m, m => m.done), complete("done")),
  ])))), { key: m => m.id, labels: order => ({ city: order.city }) });
export const Note = act(() => waitFor(m => m.never));
"#;

const CALLERS: &str = r#"
export const Fetch = act((self, { config, complete }) =>
  call(Http, { url: config, ok: true }, complete, { timeout: "1h", retry: { attempts: 9, backoff: "1h" } }));
export const Mailer = act(() => sequence(() => [send(Mail, { n: 1 }), send(Mail, { n: 2 })]));
"#;

/// Reads all pages of a list, two rows at a time.
fn rows(node: &HttpClient, path: &str, field: &str) -> Vec<Value> {
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let page = node
            .get(&format!("{path}&limit=2{cursor}"))
            .expect(200)
            .body;
        all.extend(page[field].as_array().unwrap().clone());
        match page["next"].as_str() {
            Some(next) => cursor = format!("&cursor={next}"),
            None => return all,
        }
    }
}

fn keys(node: &HttpClient, path: &str) -> String {
    let rows = rows(node, path, "instances");
    let keys: Vec<&str> = rows
        .iter()
        .map(|row| row["key"].as_str().unwrap())
        .collect();
    keys.join(" ")
}

/// Creates a note and the orders `a1` to `b6`, each in a later millisecond than the one before.
fn create_orders(node: &HttpClient) {
    let started = |path: &str| {
        node.get(path).expect(200).body["started_ms"]
            .as_u64()
            .unwrap()
    };
    node.post(
        "/v1/workers/Note/instances?wait=turn",
        &json!({ "key": "a0" }),
    )
    .expect(200);
    let mut last_ms = started("/v1/workers/Note/instances/a0");
    for (number, key) in (1..).zip(["a1", "a2", "a3", "b4", "b5", "b6"]) {
        // Each shard has its own clock, and these may differ slightly.
        until("a later time", TIMEOUT, || {
            let now = std::time::UNIX_EPOCH.elapsed().unwrap();
            (now.as_millis() > u128::from(last_ms) + 20).then_some(())
        });
        let city = ["Bern", "Oslo"][number % 2];
        let message = json!({ "city": city, "broken": number % 3 == 0, "done": number == 4 });
        let path = format!("/v1/workers/Order/instances/{key}");
        node.post(&format!("{path}/messages?wait=turn"), &message)
            .expect(200);
        last_ms = started(&path);
    }
}

fn check_lists(node: &HttpClient) -> String {
    let all = rows(node, "/v1/instances?order=oldest", "instances");
    let (waiting, failed) = (&all[1], &all[3]);
    assert_eq!(
        (&waiting["labels"], &waiting["waits_at"]["line"]),
        (&json!({ "city": "Oslo" }), &json!(3))
    );
    assert!(
        failed["ended_ms"].is_u64() && failed["waits_at"].is_null(),
        "{failed}"
    );
    let (code, program) = (
        failed["error"]["code"].as_str().unwrap(),
        failed["program"].as_str().unwrap(),
    );
    let (since, before) = (&all[2]["started_ms"], &all[5]["started_ms"]);
    for (query, expected) in [
        ("", "b6 b5 b4 a3 a2 a1 a0"),
        ("&status=waiting", "b5 a2 a1 a0"),
        ("&status=completed", "b4"),
        ("&where=city=Oslo", "b5 a1"),
        ("&where=city=Rome", ""),
        ("&key_prefix=a", "a3 a2 a1 a0"),
        (&format!("&code={code}"), "b6 a3"),
        (
            &format!("&code={code}&key_prefix=b&program={}", &program[..8]),
            "b6",
        ),
        (&format!("&since_ms={since}&before_ms={before}"), "b4 a3 a2"),
        (&format!("&program={}", "0".repeat(64)), ""),
    ] {
        assert_eq!(
            keys(node, &format!("/v1/instances?order=newest{query}")),
            expected,
            "{query}"
        );
        let by_address = keys(node, &format!("/v1/instances?order=address{query}"));
        let mut by_address: Vec<&str> = by_address.split(' ').collect();
        by_address.sort_by(|one, other| other.cmp(one));
        assert_eq!(by_address.join(" "), expected, "{query}");
    }
    assert_eq!(
        keys(
            node,
            "/v1/workers/Order/instances?order=oldest&key_prefix=a"
        ),
        "a1 a2 a3"
    );
    for query in [
        "order=random",
        "program=xyz",
        "status=stuck",
        "where=city",
        "where=citty=Oslo",
        "sort=-citty",
        "order=newest&cursor=0:Order/a1",
        "order=newest&cursor=@1:Note/a0",
    ] {
        node.get(&format!("/v1/workers/Order/instances?{query}"))
            .expect(400);
    }
    code.to_owned()
}

fn check_dead_letters(node: &HttpClient, code: &str) {
    let counts = node
        .get("/v1/dead-letters/counts?to=Order")
        .expect(200)
        .body;
    let groups = json!([{ "worker": "Order", "code": code, "letters": 2 }]);
    assert_eq!(
        counts,
        json!({ "letters": 2, "is_more": false, "groups": groups })
    );
    let letter = &node.get("/v1/dead-letters").expect(200).body["dead_letters"][1];
    let path = format!("/dead-letters/{}/{}", letter["shard"], letter["number"]);
    assert_eq!(node.get(&format!("/v1{path}")).expect(200).body, *letter);
    node.get(&format!("/v1/ns/other{path}")).expect(404);
    node.get("/v1/dead-letters/9999/1").expect(404);
}

#[test]
fn instances_are_listed_and_their_failures_are_grouped() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("orders.js", ORDERS)]);
    let (node, url) = (cluster.any().http(), cluster.any().url());
    create_orders(&node);
    let code = check_lists(&node);

    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat()).expect_code(0);
    let list = [
        "list",
        "--order",
        "newest",
        "--since",
        "1h",
        "--key-prefix",
        "b",
        "--code",
        &code,
    ];
    run(&list).prints(&["STARTED", "Order/b6"]);
    let problems = run(&["problems", "-o", "json"]).json()["problems"].clone();
    let [group] = problems.as_array().unwrap().as_slice() else {
        panic!("{problems}");
    };
    let shown = [
        "worker",
        "status",
        "code",
        "file",
        "line",
        "instances",
        "examples",
    ]
    .map(|field| &group[field]);
    assert_eq!(
        json!(shown),
        json!(["Order", "failed", code, "orders.js", 4, 2, ["b6", "a3"]])
    );
    run(&["problems", "Order"]).prints(&["orders.js:4", "Order/b6"]);
    assert_eq!(
        node.get("/v1/problems?worker=Note").expect(200).body["problems"],
        json!([])
    );

    let sums = |page: Value| {
        let minutes = page["minutes"].as_array().unwrap();
        let sum = |field: &str| {
            minutes
                .iter()
                .map(|minute| minute[field].as_u64().unwrap())
                .sum::<u64>()
        };
        ["turns", "starts", "failures"].map(sum)
    };
    assert_eq!(sums(node.get("/v1/activity").expect(200).body), [13, 7, 2]);
    assert_eq!(
        sums(run(&["activity", "Note", "-o", "json"]).json()),
        [1, 1, 0]
    );
    run(&["activity"]).prints(&["MINUTE", "FAILURES"]);

    check_dead_letters(&node, &code);
}

#[test]
fn the_open_requests_of_services_are_counted_and_listed() {
    let server =
        HttpServer::start(|_| Some("HTTP/1.1 503 Busy\r\ncontent-length: 0\r\n\r\n".to_owned()));
    let cluster = Cluster::single(&Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    });
    cluster.deploy(&[("callers.js", CALLERS)]);
    let (node, url) = (cluster.any().http(), cluster.any().url());
    for key in ["a", "b", "c", "d", "e"] {
        let start = json!({ "key": key, "config": format!("http://{}/", server.host()) });
        node.post("/v1/workers/Fetch/instances?wait=turn", &start)
            .expect(200);
    }
    node.post("/v1/workers/Mailer/instances?wait=turn", &json!({}))
        .expect(200);
    let requests = |service: &str| {
        rows(
            &node,
            &format!("/v1/services/{service}/requests?"),
            "requests",
        )
    };
    let (calls, mails) = until("all requests", TIMEOUT, || {
        let (calls, mails) = (requests("Http"), requests("Mail"));
        let failed = calls.iter().filter(|call| call["status"] == "backing-off");
        (failed.count() == 5 && mails.len() == 2).then_some((calls, mails))
    });
    let caller = calls[0]["from"]
        .as_str()
        .unwrap()
        .replace('/', "/instances/");
    let open = node.get(&format!("/v1/workers/{caller}")).expect(200).body["calls"][0].clone();
    assert_eq!(
        (&calls[0]["call"], &calls[0]["last_error"]),
        (&open["id"], &open["last_error"])
    );
    assert_eq!(
        (&mails[1]["status"], &mails[1]["message"]),
        (&json!("held"), &json!({ "n": 2 }))
    );

    let services = node.get("/v1/services?built_in=true").expect(200).body["services"].clone();
    let (http, mail) = (&services[0], &services[1]);
    assert_eq!(
        json!([
            http["name"],
            http["built_in"],
            http["backlog"],
            http["last_error"]["status"]
        ]),
        json!(["Http", true, 5, 503])
    );
    assert_eq!(
        json!([mail["name"], mail["backlog"], mail["oldest_ms"]]),
        json!(["Mail", 2, mails[0]["at_ms"]])
    );
    assert_eq!(
        node.get("/v1/services").expect(200).body["services"][0]["name"],
        "Mail"
    );
    node.get("/v1/services/Mail/requests?cursor=0:x")
        .expect(400);
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat()).expect_code(0);
    run(&["services", "--built-in"]).prints(&["BACKLOG", "built in", "503"]);
    run(&["services", "Http"]).prints(&["Fetch/e", "backing-off"]);
}
