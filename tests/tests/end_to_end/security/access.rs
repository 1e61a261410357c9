//! Tests that every route rejects anonymous and unauthorized clients, and that access rules reload without interrupting
//! requests.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, run, troupe_binary};
use tests::wait;

use crate::scripts::COUNTER;
use crate::services::socket::Host;

/// Routes that need no authentication.
const PUBLIC: [&str; 4] = ["/healthz", "/readyz", "/openapi.json", "/v1/sign-in"];

/// Creates a client and returns its token.
pub(super) fn token(directory: &Path, name: &str, may: &[&str]) -> String {
    let mut command = Command::new(troupe_binary());
    command.args(["secrets", "token"]).arg(directory).arg(name);
    for permission in may {
        command.args(["--may", permission]);
    }
    run(&mut command).expect_code(0).stdout.trim().to_owned()
}

pub(super) fn start_secured() -> (Cluster, tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    let admin = token(directory.path(), "ann", &["admin"]);
    let cluster = Cluster::single(&Options {
        settings: format!("secrets = {:?}\n", directory.path()),
        ..Options::default()
    });
    (cluster, directory, admin)
}

fn call(node: &HttpClient, method: &str, path: &str, token: Option<&str>) -> (u16, String) {
    let bearer = token.map(|token| format!("Bearer {token}"));
    let headers: Vec<(&str, &str)> = bearer
        .iter()
        .map(|value| ("Authorization", value.as_str()))
        .collect();
    let answer = node.call_with(method, path, &headers, "{}");
    (
        answer.status,
        answer.body["code"].as_str().unwrap_or_default().to_owned(),
    )
}

#[test]
fn every_route_rejects_unauthorized_clients() {
    let (cluster, directory, admin) = start_secured();
    let other = token(directory.path(), "other", &["deploy elsewhere"]);
    let node = cluster.any().http();
    wait::until("the rules to be read", wait::TIMEOUT, || {
        (call(&node, "GET", "/v1/whoami", Some(&other)).0 == 200).then_some(())
    });
    // A token for a user's page opens no route, even if an administrator has issued it.
    let user = super::user_tokens::enable_and_issue(&node, directory.path(), &admin);
    let document = node.get("/openapi.json").expect(200).body;
    let mut wrong = Vec::new();
    let paths = document["paths"].as_object().unwrap();
    for prefix in ["/v1", "/v1/ns/{namespace}"] {
        assert!(
            paths.contains_key(&format!("{prefix}/programs")),
            "{prefix}"
        );
    }
    for (path, item) in paths {
        // Fill the path parameters with resources that do not exist, so that even permitted requests change nothing.
        let path = path
            .replace("{namespace}", "shop")
            .replace("{shard}", "0")
            .replace("{number}", "77")
            .replace("{id}", "8b1000000001a302469f12212d7bad45");
        let path = path
            .replace("{name}", "Nobody")
            .replace("{key}", "none")
            .replace("{node}", "none");
        for method in ["get", "post", "delete"]
            .iter()
            .filter(|method| item[**method].is_object())
        {
            let anonymous = call(&node, method, &path, None);
            let foreign = call(&node, method, &path, Some(&other));
            let expected = match path.as_str() {
                path if PUBLIC.contains(&path) => (200, 200),
                "/v1/whoami" | "/v1/info" | "/v1/namespaces" => (401, 200),
                // This route is authorized by the token in its path rather than by a header, and this token is invalid.
                "/v1/answers/{answer}" => (404, 404),
                // Each webhook has its own authentication, and this one does not exist.
                "/v1/webhooks/{webhook}" | "/v1/ns/shop/webhooks/{webhook}" => (404, 404),
                // Users call this route to obtain a token, and this provider does not exist.
                "/v1/sign-in/{provider}/token" => (404, 404),
                // The token is in the first frame, and this request is not a WebSocket upgrade.
                "/v1/live" => (400, 400),
                // The permissions that this route needs depend on its body, which is invalid.
                path if path.ends_with("/user-tokens") => (401, 400),
                _ => (401, 403),
            };
            let as_user = call(&node, method, &path, Some(&user));
            if as_user.0 != expected.0 {
                wrong.push(format!("{method} {path} with a user token: {as_user:?}"));
            }
            if (anonymous.0, foreign.0) != expected {
                wrong.push(format!("{method} {path}: {anonymous:?} {foreign:?}"));
            }
            let is_safe = *method == "get" && !path.ends_with("backup");
            if is_safe && matches!(call(&node, method, &path, Some(&admin)).0, 401 | 403) {
                wrong.push(format!("{method} {path}: the administrator is rejected"));
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn rules_reload_without_interrupting_requests() {
    let (cluster, directory, admin) = start_secured();
    let node = cluster.any().http();
    let bearer = format!("Bearer {admin}");
    let files = json!({ "files": [{ "name": COUNTER.0, "source": COUNTER.1 }] });
    let headers = [("Authorization", bearer.as_str())];
    node.post_with("/v1/programs", &headers, &files.to_string())
        .expect(200);
    let add = json!({ "type": "add", "name": "a", "amount": 1 }).to_string();
    let send = |token: &str| -> Value {
        let bearer = format!("Bearer {token}");
        let sent = node.post_with(
            "/v1/workers/Counter/messages",
            &[("Authorization", &bearer)],
            &add,
        );
        json!(sent.status)
    };
    let shop = token(directory.path(), "shop", &["send default/Counter"]);
    wait::until("the new client", wait::TIMEOUT, || {
        (send(&shop) == 202).then_some(())
    });
    // The `send` permission also allows reading a message's outcome, but nothing else.
    let unknown = "/v1/messages/8b1000000001a302469f12212d7bad45";
    assert_eq!(call(&node, "GET", unknown, Some(&shop)).0, 200);
    let state = "/v1/workers/Counter/instances/a";
    assert_eq!(call(&node, "GET", state, Some(&shop)).0, 403);
    // Adding a second token keeps the first one valid.
    let second = token(directory.path(), "shop", &[]);
    wait::until("the second token", wait::TIMEOUT, || {
        assert_eq!(send(&shop), 202, "the first token is still valid");
        (send(&second) == 202).then_some(())
    });
    let path = directory.path().join("access.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("{text}\n[who.wrong]\nmay = [\"rule\"]\n")).unwrap();
    wait::until("the invalid file to be logged", wait::TIMEOUT, || {
        cluster.nodes[0]
            .output()
            .contains("keeping the previous ones")
            .then_some(())
    });
    assert_eq!(send(&second), 202, "an invalid file changes nothing");
    let audit = cluster.nodes[0].output();
    assert!(
        audit.contains("shop") && audit.contains("send default/Counter"),
        "{audit}"
    );
    assert!(
        !audit.contains(&shop) && !audit.contains(&admin),
        "a token is in the log"
    );
}

#[test]
fn a_node_without_rules_is_not_open_to_others() {
    let directory = tempfile::tempdir().unwrap();
    let start = |arguments: &[&str]| {
        let mut command = Command::new(troupe_binary());
        command.args(["node", "--http", "0.0.0.0:0", "--data"]);
        run(command.arg(directory.path().join("data")).args(arguments))
    };
    let rejected = start(&[]).expect_code(1);
    assert!(rejected.stderr.contains("E-open"), "{}", rejected.stderr);
    assert!(
        rejected.stderr.contains("--secrets DIR"),
        "{}",
        rejected.stderr
    );

    let mut tunnelled = Command::new(troupe_binary());
    tunnelled.args([
        "node",
        "--http",
        "127.0.0.1:0",
        "--public-url",
        "http://tunnel.example:4711",
        "--data",
    ]);
    let rejected = run(tunnelled.arg(directory.path().join("data"))).expect_code(1);
    assert!(rejected.stderr.contains("E-open"), "{}", rejected.stderr);
}

#[test]
fn a_service_socket_needs_the_serve_permission_for_as_long_as_it_is_open() {
    let (cluster, directory, _) = start_secured();
    let path = directory.path().join("access.toml");
    let operator = token(directory.path(), "ops", &["operate default"]);
    let without_model = std::fs::read_to_string(&path).unwrap();
    let model = token(directory.path(), "model", &["serve default/Model"]);
    let open = |service: &str, token: &str| {
        Host::open(
            &cluster.any().url(),
            service,
            &[("authorization", &format!("Bearer {token}"))],
        )
    };
    let mut host = wait::until("the new client", wait::TIMEOUT, || {
        open("Model", &model).ok()
    })
    .hello(1, &[]);
    assert_eq!(open("Bank", &model).err(), Some(403));
    assert_eq!(open("Model", &operator).err(), Some(403));
    assert_eq!(
        call(&cluster.any().http(), "GET", "/v1/instances", Some(&model)).0,
        403
    );

    std::fs::write(&path, without_model).unwrap();
    assert_eq!(host.expect("fault")["code"], "E-unknown-client");
}

#[test]
fn tokens_from_other_machines_need_encryption_or_consent() {
    let directory = tempfile::tempdir().unwrap();
    let secrets = directory.path().join("secrets");
    let mut create = Command::new(troupe_binary());
    run(create
        .args(["secrets", "new", "--admin", "ann"])
        .arg(&secrets))
    .expect_code(0);
    let mut start = Command::new(troupe_binary());
    start.args(["node", "--http", "0.0.0.0:0", "--secrets"]);
    start
        .arg(&secrets)
        .arg("--data")
        .arg(directory.path().join("data"));
    // A refused start must not make the next one look like that of an older node.
    for _ in 0..2 {
        run(&mut start)
            .expect_code(1)
            .reports(&["E-open", "--plain-http"]);
    }
}
