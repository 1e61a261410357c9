//! Tests the headers that clients behind a proxy rely on. `tests/sdk` runs the SDKs and commands behind nginx.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};

const IDLE: &str = r#"
import { sleep, workflow } from "troupe";
export const Idle = workflow(async () => { await sleep("1h"); });
"#;

/// A command tree, whose key can be started again with another number of rows. It emits 500 of them in each turn.
const ROWS: &str = r#"
const range = length => Array.from({ length }, (_, index) => index);
const pages = rows => range(Math.ceil(rows / 500)).map(page => range(Math.min(500, rows - 500 * page)));
export const Rows = act((self, { config, outbox }) => forEach(readState(config, pages), page =>
  sequence([forEach(page, row => send(outbox, row)), delay(1)])));
"#;

/// Returns the whole response to a request without a body, in lower case.
fn exchange(cluster: &Cluster, request: &str, headers: &str) -> String {
    let url = cluster.any().url();
    let host = url.trim_start_matches("http://");
    let mut stream = TcpStream::connect(host).unwrap();
    write!(
        stream,
        "{request} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n{headers}\r\n\r\n"
    )
    .unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response.to_lowercase()
}

#[test]
fn a_response_repeats_the_request_id_and_a_client_can_shorten_its_wait() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("idle.js", IDLE)]);
    let unknown = exchange(&cluster, "GET /v1/nothing", "Troupe-Request-Id: 17");
    assert!(unknown.contains("troupe-request-id: 17\r\n"), "{unknown}");
    let start = "POST /v1/workers/Idle/instances?wait=outcome";
    let shortened = exchange(&cluster, start, "Prefer: wait=0.3");
    assert!(shortened.starts_with("http/1.1 202"), "{shortened}");
    let kept_alive = exchange(&cluster, start, "Prefer: wait=2, troupe-keep-alive");
    for part in ["x-accel-buffering: no", ":\n\n", "id: 202\ndata: {"] {
        assert!(kept_alive.contains(part), "{part:?} in {kept_alive}");
    }
}

#[test]
fn a_stream_reports_that_the_start_of_its_run_is_pruned() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("rows.js", ROWS)]);
    let (node, outbox) = (cluster.any().http(), "/v1/workers/Rows/instances/a/outbox");
    let run = |rows: u32| {
        let body = json!({ "key": "a", "config": rows });
        node.post("/v1/workers/Rows/instances?wait=outcome", &body)
            .expect(200)
            .text_of("run")
    };
    let read = |run: &str| {
        exchange(
            &cluster,
            &format!("GET {outbox}?run={run}"),
            "Accept: text/event-stream",
        )
    };
    let (short, long) = (run(3), run(9_999));
    assert!(read(&short).contains("troupe-output-gap: 1-3\r\n"));
    let complete = read(&long);
    assert!(complete.contains("x-accel-buffering: no") && !complete.contains("troupe-output-gap"));
    node.get(&format!("{outbox}?after=1-20000"))
        .expect_problem(410, "E-gone");
    let url = cluster.any().url();
    let listed = troupe(&["outbox", "Rows/a", "--limit", "1", "--url", &url]);
    listed
        .expect_code(0)
        .reports(&["before 1-3 is not retained"]);
}
