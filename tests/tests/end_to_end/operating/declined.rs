//! Tests what becomes of a run whose request the node's settings decline.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;

use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

const SCRIPT: &str = r#"import { saga, step, workflow } from "troupe";
const post = (host, path) => async () => (await fetch(`http://${host}:PORT/${path}`, { method: "POST" })).status;
const [allowed, declined] = ["127.0.0.1", "localhost"].map(host => path => post(host, path));
export const Redirected = workflow(async () => await step("pay", allowed("redirect"), { idempotent: false }));
export const Cancelled = workflow(async () => saga(async () => await step("pay", declined("charge"), { undo: declined("refund") })));
export const Guarded = workflow(async () => {
  try { await declined("work")(); } finally { await allowed("cleanup")(); }
});"#;

/// Starts a server that redirects `/redirect` to another host name. Returns its port and the paths of its requests.
fn serve() -> (u16, mpsc::Receiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (port, (sender, paths)) = (listener.local_addr().unwrap().port(), mpsc::channel());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head = String::from_iter(lines.take_while(|line| !line.is_empty()));
            let Some(path) = head.split(' ').nth(1) else {
                continue;
            };
            sender.send(path.to_owned()).unwrap();
            let status = if path == "/redirect" { 303 } else { 200 };
            let headers = format!(
                "location: http://localhost:{port}/\r\nconnection: close\r\ncontent-length: 0"
            );
            write!(stream, "HTTP/1.1 {status} OK\r\n{headers}\r\n\r\n").unwrap();
        }
    });
    (port, paths)
}

#[test]
fn a_declined_request_is_sent_once_after_the_fix_and_never_after_a_cancel() {
    let (port, paths) = serve();
    let settings = format!("http_allow = ['127.0.0.1:{port}']\n");
    let mut cluster = Cluster::single(&Options {
        settings,
        ..Options::default()
    });
    cluster.deploy(&[("a.js", &SCRIPT.replace("PORT", &port.to_string()))]);
    let url = cluster.any().url();
    let run = |words: &[&str]| troupe(&[words, &["--url", &url]].concat());
    let await_status = |worker: &str, status: &str| {
        until(status, TIMEOUT, || {
            (run(&["get", worker, "-o", "json"]).json()["status"] == status).then_some(())
        });
    };
    for worker in ["Redirected", "Cancelled", "Guarded"] {
        run(&["start", worker, "--key", "default"]).expect_code(0);
        await_status(worker, "suspended");
    }
    run(&["problems"]).prints(&["a.js:5", "http_allow"]);
    run(&["resume", "Guardd", "--suspended"]).expect_code(1);
    run(&["cancel", "Cancelled"]).expect_code(0);
    await_status("Cancelled", "cancelled");

    cluster.nodes[0].kill();
    cluster.nodes[0].start_with(&["--http-allow", "*"]);
    cluster.nodes[0].await_ready();
    run(&["resume", "Redirected"])
        .expect_code(1)
        .reports(&["E0362"]);
    run(&["resume", "Guarded"]).expect_code(0);
    await_status("Guarded", "completed");
    assert_eq!(
        Vec::from_iter(paths.try_iter()),
        ["/redirect", "/work", "/cleanup"]
    );
}
