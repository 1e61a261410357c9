//! Tests that every route rejects anonymous and unauthorized clients, and that access rules reload without interrupting
//! requests.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, run, troupe_binary};
use tests::wait;

use crate::scripts::COUNTER;
use crate::turn;

/// Routes that need no authentication.
const FREE: [&str; 3] = ["/healthz", "/readyz", "/openapi.json"];

/// Creates a client and returns its token.
pub(super) fn token(folder: &Path, name: &str, may: &[&str]) -> String {
    let mut command = Command::new(troupe_binary());
    command.args(["secrets", "token"]).arg(folder).arg(name);
    for right in may {
        command.args(["--may", right]);
    }
    run(&mut command).expect_code(0).stdout.trim().to_owned()
}

pub(super) fn closed() -> (Cluster, tempfile::TempDir, String) {
    let folder = tempfile::tempdir().unwrap();
    let admin = token(folder.path(), "ann", &["admin"]);
    let cluster = Cluster::single(&Options {
        settings: format!("secrets = {:?}\n", folder.path()),
        ..Options::default()
    });
    (cluster, folder, admin)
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
fn every_call_is_refused_to_whom_it_is_not_allowed() {
    let _turn = turn();
    let (cluster, folder, admin) = closed();
    let other = token(folder.path(), "other", &["deploy elsewhere"]);
    let node = cluster.any().http();
    wait::until("the rules to be read", wait::PATIENCE, || {
        (call(&node, "GET", "/v1/whoami", Some(&other)).0 == 200).then_some(())
    });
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
        // None of these exist, so permitted requests change nothing.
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
            let stranger = call(&node, method, &path, None);
            let foreign = call(&node, method, &path, Some(&other));
            let expected = match path.as_str() {
                path if FREE.contains(&path) => (200, 200),
                "/v1/whoami" => (401, 200),
                // A webhook address is its own credential, and this one is invalid.
                "/v1/answers/{answer}" => (404, 404),
                _ => (401, 403),
            };
            if (stranger.0, foreign.0) != expected {
                wrong.push(format!("{method} {path}: {stranger:?} {foreign:?}"));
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
fn rules_are_replaced_while_requests_go_on() {
    let _turn = turn();
    let (cluster, folder, admin) = closed();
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
    let shop = token(folder.path(), "shop", &["send default/Counter"]);
    wait::until("the new client", wait::PATIENCE, || {
        (send(&shop) == 202).then_some(())
    });
    // The `send` permission also allows reading a message's outcome, but nothing else.
    let unknown = "/v1/messages/8b1000000001a302469f12212d7bad45";
    assert_eq!(call(&node, "GET", unknown, Some(&shop)).0, 200);
    let state = "/v1/workers/Counter/instances/a";
    assert_eq!(call(&node, "GET", state, Some(&shop)).0, 403);
    // Adding a second token keeps the first one valid.
    let second = token(folder.path(), "shop", &[]);
    wait::until("the second token", wait::PATIENCE, || {
        assert_eq!(send(&shop), 202, "the first token is still valid");
        (send(&second) == 202).then_some(())
    });
    let path = folder.path().join("access.toml");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("{text}\n[who.wrong]\nmay = [\"rule\"]\n")).unwrap();
    wait::until("the invalid file to be logged", wait::PATIENCE, || {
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
    let _turn = turn();
    let folder = tempfile::tempdir().unwrap();
    let start = |arguments: &[&str]| {
        let mut command = Command::new(troupe_binary());
        command.args(["node", "--http", "0.0.0.0:0", "--data"]);
        run(command.arg(folder.path().join("data")).args(arguments))
    };
    let refused = start(&[]).expect_code(1);
    assert!(refused.stderr.contains("E-open"), "{}", refused.stderr);
    assert!(
        refused.stderr.contains("--secrets DIR"),
        "{}",
        refused.stderr
    );
}
