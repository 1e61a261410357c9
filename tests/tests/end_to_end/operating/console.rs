//! Tests how a node serves the web console. The console's own tests are in `node/console/tests`.

use tests::cluster::{HttpClient, troupe_binary};
use tests::services::Process;

use super::*;

fn with_settings(settings: &str) -> Cluster {
    Cluster::single(&Options {
        settings: format!("shards = 1\n{settings}"),
        ..Options::default()
    })
}

#[test]
fn other_sites_can_link_to_the_console_but_cannot_frame_or_read_it() {
    let cluster = with_settings("trace_url = \"http://localhost:16686/trace/{trace}\"");
    let node = cluster.any().http();
    let from_other_site = |path: &str, mode: &str| {
        node.call_with(
            "GET",
            path,
            &[("Sec-Fetch-Site", "cross-site"), ("Sec-Fetch-Mode", mode)],
            "",
        )
    };
    let policy = |path: &str| {
        let page = from_other_site(path, "navigate").expect(200);
        assert_eq!(page.media_type, "text/html");
        let mut headers = page.headers.into_iter();
        headers
            .find(|(name, _)| name == "content-security-policy")
            .unwrap()
            .1
    };
    let first = policy("/console/ns/default/instances/Order/17");
    assert!(
        first.contains("script-src 'self';") && first.contains("frame-ancestors 'none'"),
        "{first}"
    );
    assert_ne!(first, policy("/"), "each page has its own nonce");
    from_other_site("/console/", "cors").expect_problem(403, "E-foreign-page");
    from_other_site("/v1/instances", "navigate").expect_problem(403, "E-foreign-page");
    node.get("/console/assets/missing.js")
        .expect_problem(404, "E-no-path");
    assert_eq!(
        node.get("/v1/info").text_of("trace_url"),
        "http://localhost:16686/trace/{trace}"
    );
    assert_eq!(
        node.get("/v1/namespaces").body["namespaces"],
        json!(["default"])
    );
}

#[test]
fn the_console_can_be_turned_off_and_a_trace_url_must_have_its_placeholder() {
    let cluster = with_settings("console = false");
    for path in ["/", "/console/"] {
        cluster
            .any()
            .http()
            .get(path)
            .expect_problem(404, "E-no-path");
    }
    let refused = troupe(&[
        "node",
        "--print-config",
        "--trace-url",
        "javascript:{trace}",
    ]);
    let errors = refused.expect_code(1).stderr;
    assert!(
        errors.contains("expected an HTTP URL that contains {trace}"),
        "{errors}"
    );
}

#[test]
fn the_kept_demo_has_failing_orders_and_stops_cleanly() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("demo.log");
    let mut command = std::process::Command::new(troupe_binary());
    let mut demo = Process::start(command.args(["demo", "--limit", "20", "--keep"]), &log);
    let node = until("the link to the console", 4 * TIMEOUT, || {
        assert_eq!(demo.ended(), None, "{}", demo.last_output());
        let output = std::fs::read_to_string(&log).unwrap();
        let (url, _) = output.split_once("node-1 at ")?.1.split_once("/console")?;
        Some(HttpClient::new(url))
    });
    let order = |key: &str| {
        node.get(&format!("/v1/ns/shop/workers/Order/instances/{key}"))
            .body
    };
    until("orders in every status", TIMEOUT, || {
        let statuses = ["1", "5", "7", "62"].map(|key| order(key)["status"].clone());
        let error = order("17")["calls"][0]["last_error"].to_string();
        let is_stuck = error.contains("card network unavailable");
        (statuses == ["completed", "failed", "suspended", "waiting"] && is_stuck).then_some(())
    });
    assert_eq!(order("1")["model"], "workflow");
    let output = std::fs::read_to_string(&log).unwrap();
    for line in [
        "the sender of 12 unanswered requests",
        "ok   the bank's ledger has 12 charges and 4 refunds",
    ] {
        assert!(output.contains(line), "{output}");
    }
    assert!(demo.terminate(TIMEOUT).unwrap().success());
}
