//! Tests the built-in services against a real HTTP server, a NATS subscriber and a node's log.

mod absent;
mod charges;
mod open_calls;
pub(crate) mod socket;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::nats_client::NatsClient;
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::{TIMEOUT, until};

/// Forwards each request to the service that the message names, and stores the replies.
const GATE: (&str, &str) = (
    "gate.js",
    r#"
export const Gate = act(() =>
  withState(() => [], answers =>
    whileLoop(() =>
      when(m => m.to === "Http",
        m => send(Http, readState(m, m => m.request)),
        m => whenState(readState(m, m => m.to === "Bus"),
          send(Bus, readState(m, m => m.request)),
          whenState(readState(m, m => m.to === "Log"),
            send(Log, readState(m, m => m.request)),
            modifyState(answers, computeState([m], m => list => [...list, m]))))))),
  { daemon: true, key: m => m.key });
"#,
);

/// Returns options that allow requests to `server`.
fn allowing(server: &HttpServer) -> Options {
    Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    }
}

fn send_via_worker(node: &HttpClient, to: &str, request: &Value) -> Value {
    let body = json!({ "to": to, "request": request });
    let path = "/v1/workers/Gate/instances/a/messages?wait=turn";
    node.post(path, &body).expect(200).body
}

/// Waits for `count` replies and returns them.
fn answers(node: &HttpClient, count: usize) -> Vec<Value> {
    until("a reply from a service", TIMEOUT, || {
        let view = node.get("/v1/workers/Gate/instances/a").expect(200).body;
        let list = view["state"][0].as_array().unwrap().clone();
        (list.len() >= count).then_some(list)
    })
}

fn respond(request: &RecordedRequest) -> Option<String> {
    let echo = json!({ "method": request.method, "body": request.body }).to_string();
    match request.path.as_str() {
        "/break" => None,
        "/away" => Some("HTTP/1.1 302 Found\r\nlocation: http://other.example/\r\n\r\n".to_owned()),
        _ => Some(format!(
            "HTTP/1.1 201 Created\r\ncontent-type: application/json\r\ncontent-length: {}\r\n\r\n{echo}",
            echo.len()
        )),
    }
}

#[test]
fn http_answers_with_a_response_or_an_error_that_survives_the_node() {
    let server = HttpServer::start(respond);
    let mut cluster = Cluster::single(&allowing(&server));
    assert_eq!(cluster.deploy(&[GATE])["unserved"], json!([]));
    let node = cluster.any().http();
    let url = |path: &str| format!("http://{}{path}", server.host());
    let order = json!({ "method": "POST", "url": url("/orders"), "body": { "n": 1 }, "tag": [7] });
    let receipt = send_via_worker(&node, "Http", &order);
    let response = answers(&node, 1).remove(0);
    assert_eq!(response["type"], "response");
    assert_eq!(
        (&response["status"], &response["tag"]),
        (&json!(201), &json!([7]))
    );
    assert_eq!(
        response["body"],
        json!({ "method": "POST", "body": "{\"n\":1}" })
    );
    let seen = server.requests().remove(0);
    let key = seen.header("idempotency-key").unwrap().to_owned();
    assert_eq!(key.len(), 32, "{key}");
    let trace = receipt["trace"].as_str().unwrap();
    assert!(
        seen.header("traceparent").unwrap().contains(trace),
        "{seen:?}"
    );

    let errors = [
        (json!({ "url": url("/break") }), "E-http-connection"),
        (json!({ "url": url("/away") }), "E-http-not-allowed"),
        (
            json!({ "url": "http://other.example/" }),
            "E-http-not-allowed",
        ),
        (json!({ "ulr": 1 }), "E-service-request"),
    ];
    for (number, (request, code)) in errors.iter().enumerate() {
        send_via_worker(&node, "Http", request);
        let error = answers(&node, number + 2).pop().unwrap();
        assert_eq!(
            (&error["type"], &error["code"]),
            (&json!("error"), &json!(code)),
            "{error}"
        );
    }
    let before = (answers(&node, 5), server.requests().len());
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    assert_eq!(
        (answers(&node, 5), server.requests().len()),
        before,
        "a request was repeated after the restart"
    );
}

#[test]
fn no_host_is_allowed_by_default() {
    let server = HttpServer::start(respond);
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[GATE]);
    let node = cluster.any().http();
    send_via_worker(
        &node,
        "Http",
        &json!({ "url": format!("http://{}/", server.host()) }),
    );
    let error = answers(&node, 1).remove(0);
    assert_eq!(error["code"], "E-http-not-allowed");
    let hint = format!("--http-allow {}", server.host());
    assert!(
        error["message"].as_str().unwrap().contains(&hint),
        "{error}"
    );
    assert!(server.requests().is_empty());
}

#[test]
fn bus_publishes_to_real_subscribers() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[GATE]);
    let node = cluster.any().http();
    let mut subscriber = NatsClient::connect(cluster.bus().port());
    subscriber.subscribe("prices.>", None);
    for cents in 0..20 {
        let message = json!({ "subject": "prices.apples", "message": { "cents": cents }, "headers": { "unit": "kg" } });
        send_via_worker(&node, "Bus", &message);
    }
    for cents in 0..20 {
        let message = subscriber.next(TIMEOUT).expect("the published message");
        let payload: Value = serde_json::from_str(&message.payload).unwrap();
        assert_eq!(payload, json!({ "cents": cents }));
        assert_eq!(message.header("unit"), Some("kg"));
        for header in ["Troupe-Message-Id", "Troupe-Causation-Id", "traceparent"] {
            assert!(
                message.header(header).is_some(),
                "no {header} in {message:?}"
            );
        }
    }
    send_via_worker(
        &node,
        "Bus",
        &json!({ "subject": "troupe.test.node.1.raft.vote" }),
    );
    let error = answers(&node, 1).remove(0);
    assert_eq!(
        (&error["service"], &error["code"]),
        (&json!("Bus"), &json!("E-service-request"))
    );
}

#[test]
fn log_writes_a_record_that_names_its_turn() {
    let options = Options {
        settings: "log_format = \"json\"\n".to_owned(),
        ..Options::default()
    };
    let cluster = Cluster::single(&options);
    cluster.deploy(&[GATE]);
    let node = cluster.any().http();
    let record = json!({ "level": "warn", "message": "stock is low", "item": "apples", "left": 3 });
    let receipt = send_via_worker(&node, "Log", &record);
    let line = until("the record in the node's log", TIMEOUT, || {
        let output = cluster.nodes[0].output();
        let line = output.lines().find(|line| line.contains("stock is low"))?;
        serde_json::from_str::<Value>(line).ok()
    });
    assert_eq!(
        (&line["level"], &line["message"]),
        (&json!("WARN"), &json!("stock is low"))
    );
    assert_eq!(
        (&line["worker"], &line["trace"]),
        (&json!("Gate/a"), &receipt["trace"])
    );
    let history = node
        .get("/v1/workers/Gate/instances/a/history")
        .expect(200)
        .body;
    let events = history["events"].as_array().unwrap();
    let turn = events
        .iter()
        .find(|event| event["id"] == receipt["message"])
        .unwrap();
    assert_eq!((&line["run"], &line["step"]), (&turn["run"], &turn["step"]));
    let fields: Value = serde_json::from_str(line["record"].as_str().unwrap()).unwrap();
    assert_eq!(fields, json!({ "item": "apples", "left": 3 }));
}

/// Calls two services in sequence and completes with their replies.
const CALLER: (&str, &str) = (
    "caller.js",
    r#"
export const Caller = act((self, { complete }) => waitFor(m => m.url, m =>
  call(Http, computeState([m], m => ({ url: m.url })), response =>
    call(Bus, { subject: "called", message: 1 }, done =>
      complete(computeState([response, done], (r, done) => [r.status, done]))))));
"#,
);

const ORDER: (&str, &str) = (
    "order.js",
    r#"
export const Order = act((self, { outbox, complete }) => waitFor(m => m.url, m => call(Http,
  readState(m, m => ({ url: m.url, method: "POST", body: { cents: 5 }, webhook: "links.notify",
    interim: { "payment.state": ["open", "checking"] } })),
  paid => complete(paid), { progress: page => send(outbox, readState(page, p => p.body)), timeout: "1h" })),
  { key: m => m.id, reuse: "reject" });
"#,
);

#[test]
fn an_answer_is_posted_later_at_any_node() {
    let server = HttpServer::start(respond);
    let mut cluster = Cluster::start(3, &allowing(&server));
    cluster.deploy(&[ORDER]);
    let order = json!({ "id": 1, "url": format!("http://{}/links", server.host()) });
    let path = "/v1/workers/Order/messages?wait=turn";
    cluster.any().http().post(path, &order).expect(200);
    let request = until("the request", TIMEOUT, || {
        server.requests().into_iter().next()
    });
    let body: Value = serde_json::from_str(&request.body).unwrap();
    assert_eq!(body["cents"], 5);
    let notify = body["links"]["notify"].as_str().unwrap().to_owned();
    let at = notify.find("/v1/answers/").unwrap();
    assert!(
        cluster.urls().iter().any(|url| *url == notify[..at]),
        "{notify}"
    );
    let answers = &notify[at..];
    until("the response", TIMEOUT, || {
        let sent = cluster
            .any()
            .http()
            .get("/v1/workers/Order/instances/1/outbox");
        let sent = sent.expect(200).body["messages"].clone();
        sent.as_array()
            .is_some_and(|sent| sent.len() == 1)
            .then_some(())
    });
    let leader = cluster.leader_of("Order", "1");
    cluster.nodes[leader].kill();
    let node = cluster.nodes[(leader + 1) % 3].http();
    let paid = json!({ "paid": true });
    let forged = format!("{}0", &answers[..answers.len() - 1]);
    let forged = if forged == answers {
        answers.replace("0", "1")
    } else {
        forged
    };
    node.post(&forged, &paid).expect_problem(404, "E-not-found");
    assert_eq!(
        node.get(answers).status,
        405,
        "a GET must not complete the call"
    );
    let interim = |state: &str| json!({ "payment": { "state": state } });
    for state in ["open", "checking"] {
        node.post(answers, &interim(state)).expect(200);
    }
    until("the progress reports", TIMEOUT, || {
        let sent = node.get("/v1/workers/Order/instances/1/outbox").text;
        (sent.contains("\"open\"") && sent.contains("checking")).then_some(())
    });
    for _ in 0..2 {
        node.post(answers, &paid).expect(200);
    }
    let other = json!({ "paid": false });
    node.post(answers, &other)
        .expect_problem(410, "E-late-answer");
    let order = until("the end", TIMEOUT, || {
        let view = node.get("/v1/workers/Order/instances/1").expect(200).body;
        (view["status"] == "completed").then_some(view)
    });
    assert_eq!(order["result"], paid);
    assert_eq!(server.requests().len(), 1, "the request was sent again");
}

#[test]
fn a_call_of_a_service_gets_its_answer_as_reply() {
    let server = HttpServer::start(respond);
    let cluster = Cluster::single(&allowing(&server));
    cluster.deploy(&[CALLER]);
    let url = json!({ "url": format!("http://{}/", server.host()) });
    let path = "/v1/workers/Caller/messages?wait=outcome";
    let ended = cluster.any().http().post(path, &url).expect(200).body;
    assert_eq!(ended["outcome"]["result"], json!([201, null]), "{ended}");
}
