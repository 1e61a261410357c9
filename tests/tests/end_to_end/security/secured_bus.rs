//! Tests NATS with the permissions from `access.toml`. Nodes, a service and a client all work, but the service and the
//! client can neither read nor publish traffic between nodes.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use serde_json::json;
use tests::cluster::{Cluster, Node, Options, run, troupe_binary};
use tests::nats_client::NatsClient;
use tests::services::NatsServer;
use tests::wait::{self, TIMEOUT};

const SHOP: &str = r#"
import { actor, call, step } from "troupe";

export const Shop = actor(class {
  quote({ item }) { return step("price", () => call("Prices", item)); }
});
"#;

const INBOX_OF_WEB: &str = "troupe.test.inbox.client.web.1";

/// Runs `troupe secrets` and returns its output.
fn secrets(arguments: &[&str], directory: &Path) -> String {
    let mut command = Command::new(troupe_binary());
    let (verb, rest) = arguments.split_first().unwrap();
    command.args(["secrets", verb]).arg(directory).args(rest);
    run(&mut command).expect_code(0).stdout.trim().to_owned()
}

/// Returns whether a client receives anything on a subject within two seconds.
fn receives(client: &mut NatsClient, subject: &str) -> bool {
    client.subscribe(subject, None);
    client.next(Duration::from_secs(2)).is_some()
}

#[test]
fn bus_clients_are_limited_to_their_permissions() {
    let directory = tempfile::tempdir().unwrap();
    let own = directory.path().join("secrets");
    let admin = secrets(&["new", "--admin", "ann"], &own);
    let prices = secrets(&["key", "prices", "--may", "serve default/Prices"], &own);
    let shop = secrets(&["key", "web", "--may", "send default/Shop"], &own);
    let users = secrets(&["nats", "--cluster", "test"], &own);
    let file = directory.path().join("nats.conf");
    std::fs::write(&file, users).unwrap();
    let options = Options {
        bus: vec!["--config".to_owned(), file.display().to_string()],
        settings: format!("secrets = {own:?}\n"),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    let port = cluster.bus().port();
    let node = cluster.any().http();
    let bearer = format!("Bearer {admin}");
    let files = json!({ "files": [{ "name": "shop.js", "source": SHOP }] });
    node.post_with(
        "/v1/programs",
        &[("Authorization", bearer.as_str())],
        &files.to_string(),
    )
    .expect(200);

    let mut service = NatsClient::connect_as(port, &prices);
    service.subscribe("troupe.test.default.service.Prices", Some("prices"));
    let mut client = NatsClient::connect_as(port, &shop);
    client.subscribe(INBOX_OF_WEB, None);
    client.publish_with(
        "troupe.test.default.worker.Shop",
        Some(INBOX_OF_WEB),
        &[("Troupe-Wait", "reply")],
        r#"{"type":"quote","item":"tea"}"#,
    );
    let request = service
        .next(TIMEOUT)
        .expect("the service receives the request");
    assert_eq!(request.payload, r#""tea""#);
    service.publish(request.reply.as_deref().unwrap(), None, "125");
    let answer = client.next(TIMEOUT).expect("the client receives the reply");
    assert_eq!(answer.payload, "125");

    let nodes = std::fs::read_to_string(own.join("bus.key")).unwrap();
    let mut insider = NatsClient::connect_as(port, nodes.trim());
    assert!(
        receives(&mut insider, "troupe.test.node.>"),
        "nodes exchange messages"
    );
    assert_cannot_reach_nodes(port, "prices", &prices);
    assert_cannot_reach_nodes(port, "web", &shop);
    // A client cannot receive the requests meant for a service.
    let mut thief = NatsClient::connect_as(port, &shop);
    thief.subscribe("troupe.test.default.service.Prices", None);
    client.publish(
        "troupe.test.default.worker.Shop",
        None,
        r#"{"type":"quote","item":"salt"}"#,
    );
    assert!(service.next(TIMEOUT).is_some());
    assert!(thief.next(Duration::from_millis(200)).is_none());
}

#[test]
fn a_program_cannot_read_the_replies_of_others_and_an_earlier_one_still_gets_its_own() {
    const ECHO: &str = r#"import { actor } from "troupe";
        export const Echo = actor(class { say({ text }) { return text; } });"#;
    let directory = tempfile::tempdir().unwrap();
    let own = directory.path().join("secrets");
    let admin = secrets(&["new", "--admin", "ann"], &own);
    let [web, other] =
        ["web", "other"].map(|name| secrets(&["key", name, "--may", "send default/Echo"], &own));
    // An earlier release has written this entry. Its key is then rotated.
    let key = nkeys::KeyPair::new_user().public_key();
    let rules = std::fs::read_to_string(own.join("access.toml")).unwrap();
    let entry = format!("[who.earlier]\nnkey = \"{key}\"\nmay = [\"send default/Echo\"]\n");
    std::fs::write(own.join("access.toml"), format!("{rules}\n{entry}")).unwrap();
    let earlier = secrets(&["key", "earlier"], &own);
    let file = directory.path().join("nats.conf");
    std::fs::write(&file, secrets(&["nats", "--cluster", "test"], &own)).unwrap();
    let options = Options {
        bus: vec!["--config".to_owned(), file.display().to_string()],
        settings: format!("secrets = {own:?}\n"),
        ..Options::default()
    };
    let mut cluster = Cluster::start(1, &options);
    let port = cluster.bus().port();
    let (node, bearer) = (cluster.any().http(), format!("Bearer {admin}"));
    let headers = [("Authorization", bearer.as_str())];
    let files = json!({ "files": [{ "name": "echo.js", "source": ECHO }] });
    node.post_with("/v1/programs", &headers, &files.to_string())
        .expect(200);

    let listen = |seed: &str, subject: &str| {
        let mut listener = NatsClient::connect_as(port, seed);
        listener.subscribe(subject, None);
        listener
    };
    let of_web = "troupe.test.inbox.client.web.>";
    let listeners = [
        listen(&other, of_web),
        listen(&earlier, of_web),
        listen(&other, "_INBOX.>"),
    ];
    assert_gets_reply(port, &web, INBOX_OF_WEB);
    assert_gets_reply(port, &earlier, "_INBOX.earlier.1");
    assert_gets_reply(port, &earlier, "troupe.test.inbox.client.earlier.1");
    for mut listener in listeners {
        assert!(listener.next(Duration::from_millis(100)).is_none());
    }
    wait::until("the earlier program among the problems", TIMEOUT, || {
        let status = node.call_with("GET", "/v1/cluster", &headers, "");
        status
            .body
            .to_string()
            .contains("`_INBOX.>`: earlier;")
            .then_some(())
    });
}

fn assert_gets_reply(port: u16, seed: &str, inbox: &str) {
    let mut program = NatsClient::connect_as(port, seed);
    let (subject, wait) = (
        "troupe.test.default.worker.Echo.1",
        [("Troupe-Wait", "reply")],
    );
    program.subscribe(inbox, None);
    program.publish_with(
        subject,
        Some(inbox),
        &wait,
        r#"{"type":"say","text":"private"}"#,
    );
    assert_eq!(program.next(TIMEOUT).expect(inbox).payload, r#""private""#);
}

fn assert_cannot_reach_nodes(port: u16, who: &str, seed: &str) {
    let mut program = NatsClient::connect_as(port, seed);
    assert!(!receives(&mut program, "troupe.test.node.>"), "{who}");
    assert!(!receives(&mut program, ">"), "{who}");
    // NATS drops the request, so no node replies.
    let inbox = format!("troupe.test.inbox.client.{who}.hello");
    program.subscribe(&inbox, None);
    program.publish("troupe.test.hello", Some(&inbox), "");
    let hello = program.next(Duration::from_secs(1));
    assert!(hello.is_none(), "{who}: {hello:?}");
}

#[test]
fn a_node_logs_a_rejected_bus_key_and_connects_with_a_new_one() {
    let directory = tempfile::tempdir().unwrap();
    let own = directory.path().join("secrets");
    secrets(&["new", "--admin", "ann"], &own);
    let users = secrets(&["nats", "--cluster", "test"], &own);
    let file = directory.path().join("nats.conf");
    std::fs::write(&file, users).unwrap();
    let right = std::fs::read_to_string(own.join("bus.key")).unwrap();
    let wrong = nkeys::KeyPair::new_user().seed().unwrap();
    std::fs::write(own.join("bus.key"), wrong).unwrap();
    let server = NatsServer::start_with(&["--config", file.to_str().unwrap()]);
    let arguments = ["--cluster", "test", "--bus", &server.url(), "--secrets"].map(str::to_owned);
    let arguments = [arguments.as_slice(), &[own.display().to_string()]].concat();
    let mut node = Node::new("node-1", &directory.path().join("node-1"), &arguments);
    node.start();
    wait::until("the rejection in the log", TIMEOUT, || {
        let output = node.output().to_lowercase();
        output.contains("authorization").then_some(())
    });
    std::fs::write(own.join("bus.key"), right).unwrap();
    node.await_ready();
}

#[test]
fn a_remote_bus_requires_credentials() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(troupe_binary());
    // This address is reserved for documentation. Nothing is sent to it, because the node exits before it connects.
    command.args([
        "node",
        "--http",
        "127.0.0.1:0",
        "--bus",
        "nats://192.0.2.1:4222",
        "--data",
    ]);
    let rejected = run(command.arg(directory.path().join("data"))).expect_code(1);
    for word in ["E-open", "troupe secrets new", "--open"] {
        assert!(rejected.stderr.contains(word), "{}", rejected.stderr);
    }
}
