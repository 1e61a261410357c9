//! Tests what becomes of a run whose request the node's settings decline.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::sync::mpsc;

use tests::cluster::{Cluster, Options, troupe};
use tests::services::HttpServer;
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

#[test]
fn a_write_is_not_repeated_when_the_target_of_its_redirect_fails() {
    let closed = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let bank = HttpServer::start(move |request| {
        let head = match request.path.strip_prefix("/pay") {
            Some("/closed") => format!("303 See Other\r\nlocation: http://{closed}/"),
            Some(status) => format!("303 See Other\r\nlocation: {status}"),
            None => format!("{} Refused", &request.path[1..]),
        };
        Some(format!(
            "HTTP/1.1 {head}\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
        ))
    });
    let script = r#"import { instanceKey, step, workflow } from "troupe";
export const Order = workflow(() => step("pay", async () => {
  const response = await fetch(`http://HOST/pay/${instanceKey()}`, { method: "POST" });
  if (!response.ok) throw new Error(`status ${response.status}`);
}, { idempotent: false }));"#;
    let cluster = Cluster::single(&Options {
        settings: format!("http_allow = ['{}', '{closed}']\n", bank.host()),
        ..Options::default()
    });
    cluster.deploy(&[("a.js", &script.replace("HOST", &bank.host()))]);
    let url = cluster.any().url();
    let run = |words: &[&str]| troupe(&[words, &["--url", &url]].concat());
    for target in ["closed", "401", "403", "429"] {
        let order = format!("Order/{target}");
        let await_suspension = || {
            until(&order, TIMEOUT, || {
                (run(&["get", &order, "-o", "json"]).json()["status"] == "suspended").then_some(())
            });
        };
        run(&["start", "Order", "--key", target]).expect_code(0);
        await_suspension();
        run(&["resume", &order]);
        await_suspension();
        let writes = bank
            .requests()
            .into_iter()
            .filter(|it| it.path == format!("/pay/{target}"));
        assert_eq!(writes.count(), 1, "{target}");
    }
}
