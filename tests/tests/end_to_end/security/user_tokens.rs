//! Tests who can issue a token for a user, and that a user's text cannot select a secret. The SDK's tests cover the socket.

use std::path::Path;

use serde_json::{Value, json};
use tests::cluster::{HttpClient, Response};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

use super::access::{start_secured, token};
use super::secrets::{SECRET, create_secrets, start_with_secret};
use crate::stored_programs::{ASYNC_ACT, Stored};

const KEY: &str = "0123456789abcdef0123456789abcdef";

fn post(node: &HttpClient, path: &str, token: &str, body: &Value) -> Response {
    let bearer = format!("Bearer {}", token.trim());
    node.post_with(path, &[("Authorization", &bearer)], &body.to_string())
}

fn issue(node: &HttpClient, issuer: &str, grant: &Value) -> Response {
    let request = json!({ "user": "ann", "allow": [grant] });
    post(node, "/v1/user-tokens", issuer, &request)
}

fn adding_to(worker: &str) -> Value {
    json!({ "worker": worker, "key": "a", "methods": ["add"] })
}

/// Gives the node a key, and returns a token for a user.
pub(super) fn enable_and_issue(node: &HttpClient, secrets: &Path, issuer: &str) -> String {
    std::fs::write(secrets.join("user-tokens.key"), KEY).unwrap();
    until("a token", TIMEOUT, || {
        let issued = issue(node, issuer, &adding_to("Board"));
        (issued.status == 200).then(|| issued.text_of("token"))
    })
}

#[test]
fn a_token_is_never_wider_than_its_issuer() {
    let (cluster, directory, admin) = start_secured();
    let node = cluster.any().http();
    let without_key = issue(&node, &admin, &adding_to("Board")).expect(403);
    assert!(without_key.text.contains("user-tokens.key"));
    let backend = token(directory.path(), "backend", &["send default/Board"]);
    enable_and_issue(&node, directory.path(), &backend);
    for wider in [
        adding_to("Ledger"),
        json!({ "worker": "Board", "key": "a", "values": [{ "name": "cards" }] }),
        json!({ "worker": "Board", "key": "a", "output": true }),
        json!({ "reactive": "Total" }),
    ] {
        issue(&node, &backend, &wider).expect_problem(403, "E-not-allowed");
        issue(&node, &admin, &wider).expect(200);
    }
    for invalid in [
        json!({ "worker": "Board", "methods": ["add"] }),
        json!({ "worker": "Board", "key_prefix": "ann", "methods": ["add"] }),
        json!({ "worker": "Board", "key": "a" }),
    ] {
        issue(&node, &admin, &invalid).expect(400);
    }
}

#[test]
fn a_program_with_guessable_placeholders_needs_consent() {
    let directory = tempfile::tempdir().unwrap();
    let secrets = directory.path().join("secrets");
    let admin = create_secrets(&secrets, "secrets = { bank = {} }");
    std::fs::write(secrets.join("user-tokens.key"), KEY).unwrap();
    let flags = ["--secrets", secrets.to_str().unwrap()];
    let stored = Stored::open_folder(ASYNC_ACT, "./node-1", &flags);
    let node = stored.http();
    let refused = until("the end of the upgrade", TIMEOUT, || {
        Some(issue(&node, &admin, &adding_to("Board"))).filter(|it| it.status != 409)
    });
    let refused = refused.expect(403);
    assert!(
        refused.text.contains("accept_guessable_placeholders"),
        "{}",
        refused.text
    );

    let rules = std::fs::read_to_string(secrets.join("access.toml")).unwrap();
    let consent = "[user_tokens]\naccept_guessable_placeholders = [\"default\"]\n";
    std::fs::write(secrets.join("access.toml"), rules + consent).unwrap();
    enable_and_issue(&node, &secrets, &admin);
}

#[test]
fn a_callers_text_does_not_select_a_secret() {
    const FORWARD: &str = r#"
        import { actor } from "troupe";
        export const Forward = actor(class {
          async send(url, key) {
            const body = new URLSearchParams({ key });
            await fetch(`${url}/${key}?key=${key}`, { method: "POST", body });
            await fetch(url, { method: "POST", body: JSON.stringify({ key }), headers: { "content-type": "application/json" } });
          }
        });"#;
    const GUESS: &str = "troupe_secret_0_4_bank";
    let server = HttpServer::start(|_| Some("HTTP/1.1 204 No Content\r\n\r\n".to_owned()));
    let (directory, host) = (tempfile::tempdir().unwrap(), server.host());
    let rule = format!("{{ hosts = \"{host}\", fields = [\"key\"], path = true }}");
    let rules = format!("http = [\"{host}\"]\nsecrets = {{ bank = {rule} }}");
    let (cluster, admin) = start_with_secret(directory.path(), &rules);
    let node = cluster.any().http();
    let files = json!({ "files": [{ "name": "forward.js", "source": FORWARD }] });
    post(&node, "/v1/programs", &admin, &files).expect(200);
    // A tree needs no consent either.
    let tree = "export const Tree = act(() => waitFor(m => m.end));";
    let files = json!({ "files": [{ "name": "tree.js", "source": tree }] });
    post(&node, "/v1/programs", &admin, &files).expect(200);
    enable_and_issue(&node, &directory.path().join("secrets"), &admin);

    let message = json!({ "type": "send", "args": [format!("http://{host}"), GUESS] });
    let path = "/v1/workers/Forward/instances/a/messages";
    post(&node, path, &admin, &message).expect(202);
    let requests = until("both requests", TIMEOUT, || {
        Some(server.requests()).filter(|all| all.len() == 2)
    });
    let received = format!("{requests:?}");
    assert_eq!(received.matches(GUESS).count(), 4, "{received}");
    assert!(!received.contains(SECRET), "{received}");
}
