//! Tests the service socket frame by frame. `tests/sdk` tests it through the SDKs.

use std::collections::VecDeque;
use std::net::TcpStream;
use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::wait::{TIMEOUT, until};
use tungstenite::client::IntoClientRequest;
use tungstenite::{HandshakeError, Message, WebSocket};

pub(crate) const READER: (&str, &str) = (
    "reader.js",
    r#"
import { call, emit, workflow } from "troupe";
export const Reader = workflow(async input => call("Model", { input }, { timeout: "1h", progress: emit }));
"#,
);

/// A service host that a test drives by hand.
pub(crate) struct Host {
    socket: WebSocket<TcpStream>,
    frames: VecDeque<Value>,
}

impl Host {
    /// Opens the socket, or returns the status of the rejection.
    #[expect(clippy::panic_in_result_fn, reason = "other errors fail the test")]
    pub(crate) fn open(
        url: &str,
        service: &str,
        headers: &[(&'static str, &str)],
    ) -> Result<Host, u16> {
        let address = url.trim_start_matches("http://");
        let mut request = format!("ws://{address}/v1/services/{service}/connect")
            .into_client_request()
            .unwrap();
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().unwrap());
        }
        match tungstenite::client(request, TcpStream::connect(address).unwrap()) {
            Ok((socket, _)) => Ok(Host {
                socket,
                frames: VecDeque::new(),
            }),
            Err(HandshakeError::Failure(tungstenite::Error::Http(response))) => {
                Err(response.status().as_u16())
            }
            Err(error) => panic!("{error}"),
        }
    }

    pub(crate) fn connect(url: &str, concurrency: u32) -> Host {
        Host::open(url, "Model", &[])
            .unwrap()
            .hello(concurrency, &[])
    }

    pub(crate) fn hello(mut self, concurrency: u32, running: &[&Value]) -> Host {
        self.send(&json!({ "type": "hello", "version": 1, "concurrency": concurrency, "running": running }));
        self.expect("welcome");
        self
    }

    pub(crate) fn send(&mut self, frame: &Value) {
        self.socket.send(Message::text(frame.to_string())).unwrap();
    }

    fn next(&mut self, timeout: Duration) -> Option<Value> {
        let deadline = std::time::Instant::now() + timeout;
        self.socket
            .get_ref()
            .set_read_timeout(Some(timeout))
            .unwrap();
        while self.frames.is_empty() && std::time::Instant::now() < deadline {
            if let Message::Text(text) = self.socket.read().ok()? {
                self.frames.extend(
                    text.lines()
                        .map(|line| serde_json::from_str::<Value>(line).unwrap()),
                );
            }
        }
        self.frames.pop_front()
    }

    #[track_caller]
    pub(crate) fn expect(&mut self, kind: &str) -> Value {
        let frame = self.next(TIMEOUT).expect("a frame");
        assert_eq!(frame["type"], kind, "{frame}");
        frame
    }

    /// Answers a request and returns whether the caller wanted the answer.
    pub(crate) fn answer(&mut self, request: &Value, value: &Value) -> bool {
        self.send(&json!({ "type": "answer", "id": request["id"], "seq": 1, "value": value }));
        self.expect("ack")["wanted"] == true
    }

    fn emit(&mut self, request: &Value, offset: u64, chunks: &[u32]) {
        self.send(&json!({ "type": "chunks", "id": request["id"], "seq": offset, "stream": 7, "offset": offset, "chunks": chunks }));
    }
}

fn start(node: &HttpClient, key: &str) {
    node.post(
        "/v1/workers/Reader/instances",
        &json!({ "key": key, "input": key }),
    )
    .expect(202);
}

fn result(node: &HttpClient, key: &str) -> Value {
    node.get(&format!(
        "/v1/workers/Reader/instances/{key}/result?wait=20000"
    ))
    .expect(200)
    .body
}

fn chunks(node: &HttpClient, key: &str) -> Vec<Value> {
    let page = node
        .get(&format!("/v1/workers/Reader/instances/{key}/outbox"))
        .expect(200)
        .body;
    page["messages"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["message"]["chunks"].clone())
        .collect()
}

fn single() -> (Cluster, HttpClient, String) {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[READER]);
    let (node, url) = (cluster.any().http(), cluster.any().url());
    (cluster, node, url)
}

#[test]
fn requests_move_from_busy_draining_and_lost_hosts_to_idle_ones() {
    let (_cluster, node, url) = single();
    let mut busy = Host::connect(&url, 1);
    start(&node, "a");
    let held = busy.expect("request");
    busy.send(&json!({ "type": "working", "id": held["id"], "for_ms": 3_600_000 }));
    start(&node, "b");
    assert_eq!(
        busy.next(Duration::from_millis(300)),
        None,
        "the host has no room"
    );

    let mut idle = Host::connect(&url, 1);
    let moved = idle.expect("request");
    assert_eq!(
        (&moved["body"]["input"], &moved["attempt"]),
        (&json!("b"), &json!(1))
    );
    assert!(idle.answer(&moved, &json!(2)));
    assert_eq!(result(&node, "b")["result"], 2);

    busy.send(&json!({ "type": "drain" }));
    busy.expect("drain");
    drop(busy);
    let retried = idle.expect("request");
    assert_eq!(
        (&retried["key"], &retried["attempt"]),
        (&held["key"], &json!(2))
    );
    node.delete("/v1/workers/Reader/instances/a").expect(202);
    assert_eq!(idle.expect("cancel")["id"], retried["id"]);
    assert!(!idle.answer(&retried, &json!(1)));
}

#[test]
fn a_paused_worker_withholds_the_acknowledgement_of_chunks() {
    let (mut cluster, node, url) = single();
    let mut host = Host::connect(&url, 1);
    start(&node, "a");
    let request = host.expect("request");
    for (offset, paused) in (0..).zip(["/v1/workers/Reader/instances/a", "/v1/workers/Reader"]) {
        node.post_with(&format!("{paused}/pause"), &[], "")
            .expect(200);
        host.emit(&request, offset, &[offset as u32]);
        assert_eq!(host.next(Duration::from_millis(500)), None, "{paused}");
        node.post_with(&format!("{paused}/resume"), &[], "")
            .expect(200);
        assert_eq!(host.expect("ack")["wanted"], true);
    }

    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let mut host = Host::open(&url, "Model", &[])
        .unwrap()
        .hello(1, &[&request["id"]]);
    for offset in [1, 2] {
        host.emit(&request, offset, &[offset as u32]);
        assert_eq!(host.expect("ack")["wanted"], true);
    }
    assert!(host.answer(&request, &json!("done")));
    let node = cluster.any().http();
    assert_eq!(result(&node, "a")["result"], "done");
    assert_eq!(chunks(&node, "a"), [json!([0]), json!([1]), json!([2])]);
}

#[test]
fn bad_frames_close_the_socket_and_bad_values_fail_the_call() {
    let (_cluster, node, url) = single();
    node.get("/v1/services/Model/connect")
        .expect_problem(400, "E-bad-request");
    assert_eq!(Host::open(&url, "Http", &[]).err(), Some(400));
    assert_eq!(
        Host::open(&url, "Model", &[("origin", "https://other.example")]).err(),
        Some(403)
    );
    let id = "8b1000000001a302469f12212d7bad45";
    for (after_hello, frame, cause) in [
        (false, json!({ "type": "drain" }), "must be `hello`"),
        (
            false,
            json!({ "type": "hello", "version": 2, "concurrency": 1 }),
            "version 2",
        ),
        (true, json!([]), "invalid frame"),
        (true, json!({ "type": "shrug" }), "shrug"),
        (true, json!({ "type": "answer", "id": "7" }), "`id`"),
        (
            true,
            json!({ "type": "chunks", "id": id, "stream": 1, "offset": 0, "chunks": 5 }),
            "`chunks`",
        ),
    ] {
        let host = Host::open(&url, "Model", &[]).unwrap();
        let mut host = if after_hello {
            host.hello(0, &[])
        } else {
            host
        };
        host.send(&frame);
        let fault = host.expect("fault");
        assert!(
            fault["code"] == "E-bad-frame" && fault["detail"].as_str().unwrap().contains(cause),
            "{fault}"
        );
    }

    let mut host = Host::connect(&url, 1);
    start(&node, "a");
    let (id, deep) = (
        host.expect("request")["id"].clone(),
        "[".repeat(5_000) + &"]".repeat(5_000),
    );
    let frame = format!(r#"{{"type":"answer","id":{id},"seq":1,"value":{deep}}}"#);
    host.socket.send(Message::text(frame)).unwrap();
    assert!(
        host.expect("ack")["error"]
            .as_str()
            .unwrap()
            .contains("the service's reply")
    );
    let error = until("the suspension", TIMEOUT, || {
        let run = node.get("/v1/workers/Reader/instances/a").body;
        (run["status"] == "suspended").then(|| run["error"].to_string())
    });
    assert!(
        error.contains("cannot deliver the service's reply"),
        "{error}"
    );
}

#[test]
fn a_handler_outlives_its_node_and_a_deferred_request_its_host() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[READER]);
    let leader = cluster.leader_of_shard(
        cluster::shard_of(
            &transport::Address::bare(transport::Namespace::default(), "Model").unwrap(),
            16,
        )
        .0,
    );
    let (url, node) = (
        cluster.nodes[(leader + 1) % 3].url(),
        cluster.nodes[(leader + 2) % 3].http(),
    );
    let mut host = Host::connect(&cluster.nodes[leader].url(), 1);
    start(&node, "a");
    let request = host.expect("request");
    host.emit(&request, 0, &[0]);
    host.expect("ack");
    host.emit(&request, 1, &[1]);
    cluster.nodes[leader].kill();

    let mut host = Host::open(&url, "Model", &[])
        .unwrap()
        .hello(0, &[&request["id"]]);
    host.emit(&request, 1, &[1]);
    assert_eq!(host.expect("ack")["wanted"], true);
    host.send(&json!({ "type": "defer", "id": request["id"], "seq": 2, "for_ms": 3_600_000 }));
    assert_eq!(host.expect("ack")["wanted"], true);
    drop(host);

    let id = request["id"].as_str().unwrap();
    let answer = |service: &str, value: u32| {
        node.post(
            &format!("/v1/services/{service}/requests/{id}/answer"),
            &json!(value),
        )
    };
    answer("Other", 5).expect_problem(410, "E-late-answer");
    answer("Model", 5).expect(200);
    answer("Model", 5).expect(200);
    answer("Model", 6).expect_problem(410, "E-late-answer");
    assert_eq!(result(&node, "a")["result"], 5);
    assert_eq!(chunks(&node, "a"), [json!([0]), json!([1])]);
}

#[test]
fn a_request_that_a_new_leader_sends_again_is_reported() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[READER]);
    let mut host = Host::connect(&cluster.nodes[0].url(), 1);
    start(&cluster.any().http(), "a");
    let first = host.expect("request");
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let mut host = Host::connect(&cluster.nodes[0].url(), 1);
    assert_eq!(host.expect("request")["key"], first["key"]);
    until("the report", TIMEOUT, || {
        let doctor = tests::cluster::troupe(&["doctor", "--url", &cluster.any().url()]);
        (doctor
            .stdout
            .contains("of the requests to the service Model"))
        .then_some(())
    });
    assert!(
        cluster.nodes[0]
            .output()
            .contains(first["key"].as_str().unwrap())
    );
}
