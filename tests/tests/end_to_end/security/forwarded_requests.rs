//! Tests what an unsecured node answers through a proxy or a tunnel. The SDK's tests cover the live socket.

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, Response};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

const PUBLIC_URL: &str = "https://shop.tunnel.example";
const TUNNEL: [(&str, &str); 1] = [("Host", "shop.tunnel.example")];
const PROXY: [(&str, &str); 1] = [("X-Forwarded-For", "192.0.2.7")];

const SHOP: &str = r#"
import { actor, call, workflow } from "troupe";

export const Inbox = actor(class {
  count = 0;
  webhook(): void { this.count++; }
}, { key: () => "all" });

export const Export = workflow(async (url: string) =>
  call("Http", { url, method: "POST", body: {}, webhook: "notify" }, { timeout: "1h" }));
"#;

fn start(settings: &str) -> Cluster {
    Cluster::single(&Options {
        settings: format!("public_url = \"{PUBLIC_URL}\"\n{settings}"),
        ..Options::default()
    })
}

fn get(node: &HttpClient, path: &str, headers: &[(&str, &str)]) -> Response {
    node.call_with("GET", path, headers, "")
}

#[test]
fn every_route_without_its_own_proof_is_refused() {
    let cluster = start("");
    let node = cluster.any().http();
    let document = node.get("/openapi.json").expect(200).body;
    let mut answered = Vec::new();
    for (template, operations) in document["paths"].as_object().unwrap() {
        let path = template.replace(['{', '}'], "");
        for method in ["get", "post", "delete"] {
            if operations.get(method).is_none() {
                continue;
            }
            let codes = [TUNNEL, PROXY].map(|headers| {
                let response = node.call_with(&method.to_uppercase(), &path, &headers, "");
                response.body["code"].clone()
            });
            if codes != ["E-unsecured", "E-unsecured"] {
                answered.push(template.as_str());
            }
        }
    }
    answered.sort_unstable();
    assert_eq!(
        answered,
        [
            "/v1/answers/{answer}",
            "/v1/live",
            "/v1/ns/{namespace}/webhooks/{webhook}",
            "/v1/webhooks/{webhook}"
        ]
    );
    for path in [
        "/",
        "/console/",
        "/v1/ns/shop/instances",
        "/v1/live/../whoami",
    ] {
        let refused = get(&node, path, &TUNNEL).expect_problem(403, "E-unsecured");
        assert!(refused.text_of("hint").contains("--secrets"));
    }
    assert_eq!(node.get("/v1/whoami").body["may"], json!(["admin"]));
}

#[test]
fn a_callback_arrives_through_the_tunnel() {
    let provider = HttpServer::start(|_| Some("HTTP/1.1 204 No Content\r\n\r\n".to_owned()));
    let cluster = start(&format!("http_allow = [\"{}\"]\n", provider.host()));
    cluster.deploy(&[("shop.ts", SHOP)]);
    let node = cluster.any().http();
    let input = json!({ "key": "a", "config": format!("http://{}/", provider.host()) });
    node.post("/v1/workers/Export/instances", &input);
    let request = until("the request", TIMEOUT, || provider.requests().pop());
    let body: Value = serde_json::from_str(&request.body).unwrap();
    let path = body["notify"].as_str().unwrap().strip_prefix(PUBLIC_URL);
    let answered = node.post_with(path.unwrap(), &TUNNEL, "{}");
    assert!(answered.status < 300, "{}", answered.text);
    until("the result", TIMEOUT, || {
        let instance = node.get("/v1/workers/Export/instances/a");
        (instance.body["status"] == "completed").then_some(())
    });
}

#[test]
fn a_webhook_whose_token_cannot_be_checked_is_refused() {
    let cluster = start("");
    let node = cluster.any().http();
    let manifest = json!({
        "name": "shop",
        "entries": ["shop.ts"],
        "webhooks": { "events": { "worker": "Inbox", "scheme": "token" } },
    });
    let request = json!({
        "files": [{ "name": "shop.ts", "source": SHOP }],
        "modules": [{ "name": "troupe.project.json", "source": manifest.to_string() }],
    });
    node.post("/v1/programs", &request).expect(200);
    node.post_with("/v1/webhooks/events", &TUNNEL, "{}")
        .expect_problem(403, "E-unsecured");
    node.post("/v1/webhooks/events", &json!({})).expect(200);
}

#[test]
fn an_open_node_trusts_the_clients_of_a_proxy() {
    let cluster = start("open = true\n");
    let identity = get(&cluster.any().http(), "/v1/whoami", &TUNNEL).expect(200);
    assert_eq!(identity.body["may"], json!(["admin"]));
}

#[test]
fn a_worker_that_fetches_its_own_node_counts_as_a_proxy() {
    let cluster = start("http_allow = [\"*\"]\n");
    let preview = "import { actor } from 'troupe';
        export const Preview = actor(class { async load(url) { return (await fetch(url)).status; } });";
    cluster.deploy(&[("preview.js", preview)]);
    let message = json!({ "type": "load", "args": [format!("{}/v1/whoami", cluster.any().url())] });
    let reply = cluster.any().http().post(
        "/v1/workers/Preview/instances/a/messages?wait=reply",
        &message,
    );
    assert_eq!(reply.expect(200).body, json!(403));
}
