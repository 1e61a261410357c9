//! Tests the manual clock and the JSON output of `troupe dev`.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{HttpClient, troupe_binary};
use tests::services::Process;
use tests::wait::{TIMEOUT, until};

use crate::services::socket::Host;

/// Each tick passes through another shard and a service before the next timer is set.
const SCRIPT: &str = r#"
import { actor, call, remote, sleep, workflow } from "troupe";
export const Echo = actor(class { echo(value) { return value; } });
export const Ticker = workflow(async () => {
  const [start, hours] = [Date.now(), []];
  for (let tick = 0; tick < 3; tick++) {
    await sleep("1h");
    await call("Model", {}, { timeout: "1s" });
    hours.push(await remote(Echo, `${tick}`).echo((Date.now() - start) / 3600000));
  }
  return hours;
});
"#;

pub(crate) fn dev(directory: &Path, log: &str, workers: &[&str]) -> (Process, String) {
    let mut command = Command::new(troupe_binary());
    command.args([
        "dev",
        "a.js",
        "--http",
        "127.0.0.1:0",
        "--clock",
        "manual",
        "--output",
        "json",
    ]);
    let dev = Process::start(command.current_dir(directory), &directory.join(log));
    let event: Value = until("the deploy", TIMEOUT, || {
        dev.last_output()
            .lines()
            .find_map(|line| serde_json::from_str(line).ok())
    });
    assert_eq!(
        (&event["event"], &event["workers"]),
        (&json!("ready"), &json!(workers))
    );
    (dev, event["url"].as_str().unwrap().to_owned())
}

#[test]
fn the_clock_fires_timers_in_order_waits_for_services_and_survives_a_kill() {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("a.js"), SCRIPT).unwrap();
    let (mut process, url) = dev(directory.path(), "first.log", &["Echo", "Ticker"]);
    let advance = |url: &str, body: Value| HttpClient::new(url).post("/v1/dev/clock", &body);
    HttpClient::new(&url)
        .post("/v1/workers/Ticker/instances", &json!({ "key": "a" }))
        .expect(202);
    let before = advance(&url, json!({ "advance": "59m" })).expect(200).body;
    process.kill();

    let (_process, url) = dev(directory.path(), "second.log", &["Echo", "Ticker"]);
    assert_eq!(
        HttpClient::new(&url).get("/v1/dev/clock").expect(200).body,
        before
    );
    let mut host = Host::connect(&url, 1);
    let busy = advance(&url, json!({ "advance": "2d", "timeout_ms": 2000 }))
        .expect_problem(409, "E-clock-busy");
    assert!(busy.text.contains("Model"), "{}", busy.text);
    std::thread::scope(|scope| {
        let advanced = scope.spawn(|| advance(&url, json!({ "advance": "2d" })).expect(200));
        for _ in 0..3 {
            let request = host.expect("request");
            assert!(host.answer(&request, &Value::Null));
        }
        advanced.join().unwrap();
    });
    let result = HttpClient::new(&url)
        .get("/v1/workers/Ticker/instances/a/result")
        .expect(200);
    assert_eq!(result.body["result"], json!([1, 2, 3]));
    for wrong in [
        json!({}),
        json!({ "advance": "soon" }),
        json!({ "advance": -1 }),
        json!({ "to_ms": u64::MAX }),
    ] {
        advance(&url, wrong).expect_problem(400, "E-bad-request");
    }
}
