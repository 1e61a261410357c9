//! Tests the export of console output, the redaction of exported text, and a log reader that stalls.

use std::process::Command;

use serde_json::json;
use tests::cluster::{Node, troupe, troupe_binary};
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::{TIMEOUT, until};

const IMPORT: &str = r#"
import { FinalError, step, workflow } from "troupe";
export const Import = workflow(async ({ url }) => {
  console.log("downloading", url);
  const download = async () => { if (!(await fetch(url)).ok) throw new FinalError(`cannot get ${url}`); };
  return step("download", download).catch(() => "failed");
});
"#;

fn respond(request: &RecordedRequest) -> Option<String> {
    let is_export = request.path.starts_with("/v1/");
    let status = if is_export {
        "200 OK"
    } else {
        "402 Payment Required"
    };
    Some(format!(
        "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
    ))
}

fn deploy(node: &Node, source: &str) {
    let files = json!({ "files": [{ "name": "main.js", "source": source }] });
    node.http().post("/v1/programs", &files).expect(200);
}

#[test]
fn a_declined_download_is_reported_everywhere_without_its_signature() {
    let (directory, server) = (tempfile::tempdir().unwrap(), HttpServer::start(respond));
    let (host, mut node) = (server.host(), Node::new("node-1", directory.path(), &[]));
    let collector = format!("http://{host}/v1/traces");
    node.start_with(&[
        "--http-allow",
        &host,
        "--otlp",
        &collector,
        "--console-logs",
        "both",
        "--spans",
        "both",
    ]);
    node.await_ready();
    deploy(&node, IMPORT);
    let run = |arguments: &[&str]| {
        let output = troupe(&[arguments, &["--url", &node.url()]].concat());
        output.expect_code(0).stdout
    };
    let input = json!({ "url": format!("http://{host}/file?Signature=c2lnbmVk") }).to_string();
    run(&[
        "start", "Import", "--key", "1", "--input", &input, "--wait", "outcome",
    ]);
    for command in [&["calls", "list", "Import/1"][..], &["history", "Import/1"]] {
        let shown = run(command);
        assert!(shown.contains("HTTP 402 Payment Required"), "{shown}");
    }
    assert!(node.stop().success());

    let log = node.output();
    let lines: Vec<&str> = log
        .lines()
        .filter(|it| it.contains("downloading"))
        .collect();
    assert_eq!(lines.len(), 1, "{log}");
    assert!(
        lines[0].contains("Import/1") && lines[0].contains(" trace="),
        "{log}"
    );
    for path in ["/v1/logs", "/v1/traces"] {
        let requests = server.requests().into_iter().filter(|it| it.path == path);
        let exported: String = requests.map(|request| request.body).collect();
        assert!(exported.contains("Import/1"), "{path}");
        assert!(exported.contains("/file?Signature=REDACTED"), "{path}");
        assert!(!exported.contains("c2lnbmVk"), "{path}");
    }
}

#[test]
fn a_log_reader_that_stalls_neither_blocks_the_node_nor_keeps_it_from_stopping() {
    let directory = tempfile::tempdir().unwrap();
    let pipe = directory.path().join("pipe");
    assert!(
        Command::new("mkfifo")
            .arg(&pipe)
            .status()
            .unwrap()
            .success()
    );
    // Opened for both directions, the pipe has a reader that never reads.
    let mut node = Node::new("node-1", directory.path(), &[]);
    let (script, binary) = (r#"exec "$@" 2<>"$0""#, troupe_binary());
    node.program = [
        "sh",
        "-c",
        script,
        pipe.to_str().unwrap(),
        binary.to_str().unwrap(),
    ]
    .map(str::to_owned)
    .into();
    node.start_with(&["--console-logs", "log"]);
    node.await_ready();
    deploy(
        &node,
        "import { actor } from 'troupe'; export const Loud = actor(class { shout() { console.log('x'.repeat(60000)); } });",
    );
    for _ in 0..200 {
        let message = json!({ "type": "shout", "args": [] });
        node.http()
            .post("/v1/workers/Loud/instances/a/messages?wait=turn", &message)
            .expect(200);
    }
    until("dropped records", TIMEOUT, || {
        let metrics = node.http().get("/metrics").text;
        let mut counts = metrics
            .lines()
            .filter_map(|it| it.strip_prefix("troupe_log_records_dropped_total "));
        counts.find(|count| *count != "0").map(drop)
    });
    assert!(node.stop().success());
}
