//! Tests that the token which a caller sends for `matchesSecret` is accepted but not stored, and that nothing which is
//! stored can take its place.

use std::path::Path;

use serde_json::{Value, json};
use tests::cluster::{Cluster, run, troupe_binary};

use super::secrets::{SECRET, start_with_secret, with_secret};

const DOOR: &str = r#"import { actor, matchesSecret, workflow } from "troupe";
    const { BANK } = process.env;
    const check = (secret, token) => matchesSecret(secret, token);
    export const Door = actor(class {
      open(header) { this.header = header; return check(BANK, header.slice("Bearer ".length)); }
      again() { return this.open(this.header); }
    });
    export const Visit = workflow(async ({ token }) => check(BANK, token));"#;

struct Node {
    cluster: Cluster,
    bearer: String,
}

impl Node {
    fn start(directory: &Path, rule: &str, script: &str) -> Node {
        let (cluster, token) =
            start_with_secret(directory, &format!("secrets = {{ bank = {rule} }}"));
        std::fs::write(directory.join("token"), &token).unwrap();
        let bearer = format!("Bearer {}", token.trim());
        let node = Node { cluster, bearer };
        let manifest = json!({ "variables": { "BANK": { "secret": "bank" } } }).to_string();
        let files = json!({
            "files": [{ "name": "door.js", "source": script }],
            "modules": [{ "name": "troupe.project.json", "source": manifest }],
        });
        node.post("/v1/programs", &files);
        node
    }

    fn post(&self, path: &str, body: &Value) -> Value {
        let headers = [("Authorization", self.bearer.as_str())];
        let response = self
            .cluster
            .any()
            .http()
            .post_with(path, &headers, &body.to_string());
        response.expect(200).body
    }

    fn call(&self, method: &str, arguments: &[&str]) -> Value {
        let message = json!({ "type": method, "args": arguments });
        self.post("/v1/workers/Door/instances/1/messages?wait=reply", &message)
    }

    fn open(&self, token: &str) -> Value {
        self.call("open", &[&format!("Bearer {token}")])
    }

    fn backup(&self, directory: &Path) -> String {
        let mut command = std::process::Command::new(troupe_binary());
        command.env("TROUPE_TOKEN_FILE", directory.join("token"));
        command.args(["backup", "--url", &self.cluster.any().url(), "--to"]);
        run(command.arg(directory.join("backup"))).expect_code(0);
        String::from_utf8_lossy(&std::fs::read(directory.join("backup")).unwrap()).into_owned()
    }
}

#[test]
fn a_callers_token_is_accepted_but_not_stored() {
    let directory = tempfile::tempdir().unwrap();
    // Only the script shows that this secret is compared.
    let mut node = Node::start(directory.path(), "{ hmac = true }", DOOR);
    assert_eq!(node.open(SECRET), true);
    node.cluster.nodes[0].kill();
    node.cluster.nodes[0].restart();
    assert_eq!(node.call("again", &[]), true);
    let input = json!({ "config": { "token": SECRET } });
    let visit = node.post("/v1/workers/Visit/instances?wait=outcome", &input);
    assert_eq!(visit["outcome"]["result"], true, "{visit}");

    let backup = node.backup(directory.path());
    assert!(!backup.contains(SECRET), "the backup has the token");
    assert_eq!(
        with_secret(&node.cluster.any().data()),
        Vec::<String>::new()
    );

    let (_, stored) = backup.rsplit_once("Bearer ").unwrap();
    let stored = &stored[..stored.find("_caller").unwrap() + "_caller".len()];
    for forged in [stored, "[secret]", "troupe_secret_0_4_bank", &SECRET[1..]] {
        assert_eq!(node.open(forged), false, "{forged}");
    }
    let headers = [("Authorization", node.bearer.as_str())];
    let path = format!("/v1/workers/Door/instances/{stored}/messages");
    node.cluster
        .any()
        .http()
        .post_with(&path, &headers, r#"{"type":"again"}"#)
        .expect(400);

    assert_eq!(node.open(SECRET), true);
    std::fs::write(
        directory.path().join("secrets/bank"),
        "rotated-7d41c09be25a",
    )
    .unwrap();
    assert_eq!(node.call("again", &[]), false);
    assert_eq!(node.open("rotated-7d41c09be25a"), true);
}

#[test]
fn a_secret_that_no_script_compares_arrives_as_it_was_sent() {
    // An account's id is often kept as a secret, and the provider's events repeat it.
    const LENGTH: &str = r#"import { actor } from "troupe";
        export const Door = actor(class { length(account) { return [account.length, !!process.env.BANK]; } });"#;
    let directory = tempfile::tempdir().unwrap();
    let node = Node::start(directory.path(), "{ hmac = true }", LENGTH);
    assert_eq!(node.call("length", &[SECRET]), json!([SECRET.len(), true]));
}
