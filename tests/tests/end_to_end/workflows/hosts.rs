//! Tests the path from a write to an undeclared host, through a suspension, to the deploy that declares the host.

use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

const SCRIPT: &str = "import { step, until, workflow } from 'troupe';
export const Report = workflow(class {
  isDue = false;
  async run(url) {
    await until(() => this.isDue);
    return step('open', async () => {
      const response = await fetch(url, { method: 'POST' });
      if (!response.ok) throw new Error('no issue');
      return 'VERSION';
    });
  }
  begin() { this.isDue = true; }
});";

fn deploy_request(version: &str, hosts: &Value) -> Value {
    let manifest = json!({ "name": "shop", "entries": ["shop.js"], "hosts": hosts });
    json!({
        "files": [{ "name": "shop.js", "source": SCRIPT.replace("VERSION", version) }],
        "modules": [{ "name": "troupe.project.json", "source": manifest.to_string() }],
    })
}

fn deploy(node: &HttpClient, version: &str, hosts: &Value) {
    let request = deploy_request(version, hosts);
    node.post("/v1/programs", &request).expect(200);
}

fn await_status(node: &HttpClient, key: &str, status: &str) -> Value {
    until(status, TIMEOUT, || {
        let instance = node
            .get(&format!("/v1/workers/Report/instances/{key}"))
            .body;
        (instance["status"] == status).then_some(instance)
    })
}

#[test]
fn a_deploy_that_declares_a_host_continues_the_runs_that_have_stopped_for_it() {
    let is_down = AtomicBool::new(false);
    let provider = HttpServer::start(move |_| {
        let status = if is_down.fetch_not(Ordering::Relaxed) {
            "204 No Content"
        } else {
            "502 Bad Gateway"
        };
        Some(format!("HTTP/1.1 {status}\r\ncontent-length: 0\r\n\r\n"))
    });
    let cluster = Cluster::single(&Options {
        settings: format!("http_allow = [\"{}\"]\n", provider.host()),
        ..Options::default()
    });
    let node = cluster.any().http();
    let begin = |key: &str| {
        node.post(
            &format!("/v1/workers/Report/instances/{key}/messages"),
            &json!({ "type": "begin" }),
        )
    };
    deploy(&node, "old", &json!({}));
    for key in ["before", "after"] {
        let input = json!({ "key": key, "config": format!("http://{}/", provider.host()) });
        node.post("/v1/workers/Report/instances", &input);
    }

    begin("before");
    assert_eq!(
        await_status(&node, "before", "suspended")["error"]["code"],
        "E0362"
    );
    let listed = node.get("/v1/problems").body;
    assert_eq!(
        listed["undeclared_hosts"],
        json!([{ "host": "127.0.0.1", "worker": "Report" }])
    );
    assert_eq!(provider.requests().len(), 1);

    deploy(
        &node,
        "new",
        &json!({ "127.0.0.1": { "idempotent": true } }),
    );
    assert_eq!(await_status(&node, "before", "completed")["result"], "old");
    // This run has the old program too, but stops only after the deploy.
    begin("after");
    assert_eq!(await_status(&node, "after", "completed")["result"], "old");
    let requests = provider.requests();
    assert_eq!(requests.len(), 4);
    assert_eq!(
        requests[0].header("idempotency-key"),
        requests[1].header("idempotency-key")
    );
    assert_eq!(
        node.get("/v1/problems").body["undeclared_hosts"],
        Value::Null
    );
}

#[test]
fn a_declaration_is_not_withdrawn_while_runs_would_keep_it() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let hosts = |is_idempotent: bool| json!({ "127.0.0.1": { "idempotent": is_idempotent } });
    deploy(&node, "same", &hosts(true));
    node.post("/v1/workers/Report/instances", &json!({ "key": "a" }));
    await_status(&node, "a", "waiting");
    let mut request = deploy_request("same", &hosts(false));
    request["migrate"] = json!({ "follow": true });
    let refused = node.post("/v1/programs", &request);
    assert!(refused.status >= 400, "{}", refused.text);
    assert!(
        refused
            .text
            .contains("would still resend writes to 127.0.0.1")
    );
    request["migrate"] = json!({});
    node.post("/v1/programs", &request).expect(200);
}

#[test]
fn a_run_that_backs_off_stops_visibly_after_a_migration_withdraws_the_declaration() {
    let provider = HttpServer::start(|_| {
        Some("HTTP/1.1 502 Bad Gateway\r\ncontent-length: 0\r\n\r\n".to_owned())
    });
    let cluster = Cluster::single(&Options {
        settings: format!("http_allow = [\"{}\"]\n", provider.host()),
        ..Options::default()
    });
    let node = cluster.any().http();
    let request = |version: &str, is_idempotent: bool| {
        let hosts = json!({ "127.0.0.1": { "idempotent": is_idempotent } });
        let mut request = deploy_request(version, &hosts);
        let source = request["files"][0]["source"].as_str().unwrap();
        let slow = source.replace(
            "    });",
            "    }, { retry: { backoff: '1h', most: '1h' } });",
        );
        request["files"][0]["source"] = json!(slow);
        request["migrate"] = json!({});
        request
    };
    node.post("/v1/programs", &request("old", true)).expect(200);
    let input = json!({ "key": "a", "config": format!("http://{}/", provider.host()) });
    node.post("/v1/workers/Report/instances", &input);
    let path = "/v1/workers/Report/instances/a";
    node.post(&format!("{path}/messages"), &json!({ "type": "begin" }));
    until("the backoff", TIMEOUT, || {
        (node.get(path).body["calls"][0]["attempts"].as_u64()).filter(|it| *it > 0)
    });
    node.post("/v1/programs", &request("new", false))
        .expect(200);
    let moved = node.get(path);
    let call = moved.body["calls"][0]["id"].as_str().expect(&moved.text);
    node.post(&format!("{path}/calls/{call}/retry"), &Value::Null);
    let stopped = await_status(&node, "a", "suspended");
    assert_eq!(stopped["error"]["code"], "E0362");
    assert_eq!(provider.requests().len(), 1);
}
