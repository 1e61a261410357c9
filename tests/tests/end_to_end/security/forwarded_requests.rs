//! Tests what an unsecured node answers through a proxy or a tunnel. The SDK's tests cover the live socket.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, Response, troupe_binary};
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

/// Passes the bytes of one connection on, as `socat` does. With `fork`, a child without the listener does that, and with `unix`
/// the relay also has a Unix socket, whose clients are unknown.
const RELAY: &str = r#"
import os, select, socket, sys
host, target, mode = sys.argv[1:]
listener = socket.create_server((host, 0))
print(listener.getsockname()[1], flush=True)
if mode == "unix":
    unix = socket.socket(socket.AF_UNIX)
    unix.bind("")
    unix.listen()
client, _ = listener.accept()
if mode == "fork":
    if os.fork():
        sys.exit(os.wait()[1])
    listener.close()
node = socket.create_connection(("127.0.0.1", int(target)))
while data := (source := select.select([client, node], [], [])[0][0]).recv(65536):
    (node if source is client else client).sendall(data)
"#;

struct Relay {
    process: Child,
    port: u16,
}

impl Relay {
    fn start(host: &str, target: u16, mode: &str) -> Relay {
        let mut command = Command::new("python3");
        command.args(["-c", RELAY, host, &target.to_string(), mode]);
        let mut process = command.stdout(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(process.stdout.take().unwrap()).lines();
        let port = lines.next().unwrap().unwrap().parse().unwrap();
        Relay { process, port }
    }

    /// Sends the same bytes as a local client, and returns the response.
    fn whoami(&self, node: u16) -> String {
        let mut connection = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let head = format!(
            "GET /v1/whoami HTTP/1.1\r\nHost: 127.0.0.1:{node}\r\nConnection: close\r\n\r\n"
        );
        connection.write_all(head.as_bytes()).unwrap();
        let mut response = String::new();
        connection.read_to_string(&mut response).unwrap();
        response
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }
}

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

#[test]
fn a_relay_that_other_machines_can_reach_gets_only_a_redirect() {
    let cluster = start("");
    let url = cluster.any().url();
    let node: u16 = url.rsplit(':').next().unwrap().parse().unwrap();
    let inner = Relay::start("127.0.0.1", node, "plain");
    let exposed = [
        Relay::start("0.0.0.0", node, "plain"),
        Relay::start("0.0.0.0", node, "fork"),
        Relay::start("0.0.0.0", inner.port, "plain"),
        Relay::start("127.0.0.1", node, "unix"),
    ];
    for relay in &exposed {
        let response = relay.whoami(node);
        assert!(response.starts_with("HTTP/1.1 307"), "{response}");
        let mut lines = response.lines();
        let location = lines.find_map(|it| it.strip_prefix("location: ")).unwrap();
        assert!(location.starts_with("http://127.") && !location.starts_with(&url));
        let direct = HttpClient::new(location.strip_suffix("/v1/whoami").unwrap());
        assert_eq!(direct.get("/v1/whoami").body["may"], json!(["admin"]));
        for headers in [PROXY, [("Host", "localhost")]] {
            get(&direct, "/v1/whoami", &headers).expect_problem(403, "E-unsecured");
        }
    }
    let local = Relay::start("127.0.0.1", node, "plain").whoami(node);
    assert!(local.starts_with("HTTP/1.1 200"), "{local}");
}

#[test]
fn the_command_line_follows_that_redirect() {
    let cluster = start("");
    cluster.deploy(&[("shop.ts", SHOP)]);
    let listener = OwnedFd::from(TcpListener::bind("0.0.0.0:0").unwrap());
    let mut command = Command::new(troupe_binary());
    command.args([
        "call",
        "Inbox/all",
        "webhook",
        "--url",
        &cluster.any().url(),
    ]);
    let output = command.stdin(listener).output().unwrap();
    drop(command);
    assert!(output.status.success(), "{output:?}");
    let inbox = cluster.any().http().get("/v1/workers/Inbox/instances/all");
    assert!(inbox.text.contains(r#""count":1"#), "{}", inbox.text);
}
