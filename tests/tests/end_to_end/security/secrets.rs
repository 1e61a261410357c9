//! Tests that a secret used in an HTTP call reaches the target server, but appears in no state, log, backup or data
//! file.

use std::path::Path;

use serde_json::json;
use tests::cluster::{Cluster, Options, run, troupe_binary};
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::{TIMEOUT, until};

pub(super) const SECRET: &str = "sk_live_0b5e7c9d2f4a6183";

const PAY: &str = r#"
import { actor, call, emit, step } from "troupe";

export const Pay = actor(class {
  async charge({ url }) {
    const headers = { authorization: { secret: "bank", prefix: "Bearer " } };
    const response = await step("charge", () => call("Http", { url, headers }));
    this.answer = response.body;
    emit(this.answer);
  }
}, { key: m => m.key });
"#;

const TREE_PAY: &str = r#"
export const Pay = act((self, { outbox }) => withState(() => null, answer => waitFor(m => m.url, order =>
  call(Http, { url: readState(order, m => m.url), headers: { authorization: { secret: "bank", prefix: "Bearer " } } },
    response => sequence(() => [
      modifyState(answer, readState(response, r => () => ({ answer: r.body }))), send(outbox, answer), waitFor(m => m.end)])))),
  { key: m => m.key });
"#;

/// Echoes the `Authorization` header, as a careless server might.
fn repeat(received: &RecordedRequest) -> Option<String> {
    let sent = received.header("authorization").unwrap_or("nothing");
    let length = sent.len();
    Some(format!(
        "HTTP/1.1 200 OK\r\ncontent-type: text/plain\r\ncontent-length: {length}\r\n\r\n{sent}"
    ))
}

/// Returns the files below a directory that contain the secret.
pub(super) fn with_secret(directory: &Path) -> Vec<String> {
    with_text(directory, SECRET)
}

/// Returns the files below a directory that contain a text.
pub(super) fn with_text(directory: &Path, text: &str) -> Vec<String> {
    // The running node may rename or delete a file during the scan. Skipping that file could miss the secret.
    until("a complete scan of the data", TIMEOUT, || {
        match scan(directory, text) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
            found => Some(found.unwrap()),
        }
    })
}

fn scan(directory: &Path, text: &str) -> std::io::Result<Vec<String>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(scan(&path, text)?);
        } else {
            let bytes = std::fs::read(&path)?;
            if String::from_utf8_lossy(&bytes).contains(text) {
                found.push(path.display().to_string());
            }
        }
    }
    Ok(found)
}

/// Starts a node that has the secret `bank`, with these rules for the namespace. Returns it with an admin's token.
pub(super) fn start_with_secret(directory: &Path, namespace: &str) -> (Cluster, String) {
    let own = directory.join("secrets");
    let token = create_secrets(&own, namespace);
    let cluster = Cluster::single(&Options {
        settings: format!("secrets = {own:?}\n"),
        ..Options::default()
    });
    (cluster, token)
}

/// Creates a directory with the secret `bank` and these rules for the default namespace. Returns a token of its admin.
pub(super) fn create_secrets(own: &Path, namespace: &str) -> String {
    let mut command = std::process::Command::new(troupe_binary());
    command.args(["secrets", "new"]).arg(own);
    let token = run(command.args(["--admin", "ann"])).expect_code(0).stdout;
    let rules = std::fs::read_to_string(own.join("access.toml")).unwrap();
    let rules = format!("{rules}\n[namespace.default]\n{namespace}\n");
    std::fs::write(own.join("access.toml"), rules).unwrap();
    std::fs::write(own.join("bank"), SECRET).unwrap();
    token
}

#[test]
fn a_worker_signs_and_verifies_with_a_secret_that_only_the_node_has() {
    const SIGN: &str = r#"import { workflow } from "troupe";
        export const Sign = workflow(async () => {
          const bytes = text => new TextEncoder().encode(text), hmac = { name: "HMAC", hash: "SHA-256" };
          const key = await crypto.subtle.importKey("raw", bytes(process.env.BANK), hmac, false, ["sign", "verify"]);
          const signature = new Uint8Array(await crypto.subtle.sign("HMAC", key, bytes("abc")));
          const verify = text => crypto.subtle.verify("HMAC", key, signature, bytes(text));
          return [[...signature].map(byte => byte.toString(16).padStart(2, "0")).join(""), await verify("abc"), await verify("abd")];
        });"#;
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) =
        start_with_secret(directory.path(), "secrets = { bank = { hmac = true } }");
    let node = cluster.any().http();
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("Authorization", bearer.as_str())];
    let manifest = json!({ "variables": { "BANK": { "secret": "bank" } } }).to_string();
    let files = json!({
        "files": [{ "name": "sign.js", "source": SIGN }],
        "modules": [{ "name": "troupe.project.json", "source": manifest }],
    });
    node.post_with("/v1/programs", &headers, &files.to_string())
        .expect(200);
    let run = node.post_with("/v1/workers/Sign/instances?wait=outcome", &headers, "{}");
    // From `printf abc | openssl dgst -sha256 -hmac SECRET`.
    let signature = "938950a25b88ca620086f40894759cf06e360ac640635f0549ca1bcae4dc6ec3";
    assert_eq!(
        run.body["outcome"]["result"],
        json!([signature, true, false]),
        "{}",
        run.body
    );
    assert_eq!(with_secret(&cluster.any().data()), Vec::<String>::new());
}

#[test]
fn a_known_key_is_neither_shown_nor_deployed() {
    const DOOR: &str = r#"import { actor, matchesSecret } from "troupe";
        export const Door = actor(class { open(token) { return matchesSecret(process.env.BANK, token); } });"#;
    let directory = tempfile::tempdir().unwrap();
    let (cluster, token) = start_with_secret(directory.path(), "secrets = { bank = {} }");
    let ignored = std::fs::read_to_string(directory.path().join("secrets/.gitignore"));
    assert_eq!(ignored.unwrap(), "*\n");
    let node = cluster.any().http();
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("Authorization", bearer.as_str())];
    let deploy = |bank| {
        let manifest = json!({ "variables": { "BANK": bank } }).to_string();
        let files = json!({
            "files": [{ "name": "door.js", "source": DOOR }],
            "modules": [{ "name": "troupe.project.json", "source": manifest }],
        });
        node.post_with("/v1/programs", &headers, &files.to_string())
    };
    let refused = deploy(json!(SECRET)).expect(400).body.to_string();
    assert!(
        refused.contains("`BANK` looks like an API key"),
        "{refused}"
    );
    deploy(json!({ "secret": "bank" })).expect(200);

    let token_file = directory.path().join("admin.token");
    std::fs::write(&token_file, &token).unwrap();
    let troupe = |arguments: &[&str]| {
        let mut command = std::process::Command::new(troupe_binary());
        command.env("TROUPE_URL", cluster.any().url());
        command.env("TROUPE_TOKEN_FILE", &token_file);
        run(command.current_dir(directory.path()).args(arguments))
    };
    let opened = troupe(&["call", "Door/1", "open", SECRET]).expect_code(0);
    assert_eq!(opened.json(), true);
    let history = troupe(&["history", "Door/1", "-o", "json"])
        .json()
        .to_string();
    assert!(
        history.contains("[secret]") && !history.contains(SECRET),
        "{history}"
    );
    let manifest = json!({ "variables": { "BANK": { "secret": "bank" } } }).to_string();
    std::fs::write(directory.path().join("troupe.project.json"), manifest).unwrap();
    std::fs::write(directory.path().join("door.js"), DOOR).unwrap();
    troupe(&["record", "Door/1", "--to", "open"]).expect_code(0);
    troupe(&["test", "open.test.js"]).expect_code(0);
    let with_key = with_secret(directory.path());
    assert_eq!(
        with_key,
        [directory.path().join("secrets/bank").display().to_string()]
    );
}

#[test]
fn a_secret_appears_in_no_state_log_or_backup() {
    check_secret_is_not_stored(PAY);
}

#[test]
fn a_secret_of_a_tree_appears_in_no_state_log_or_backup() {
    check_secret_is_not_stored(TREE_PAY);
}

fn check_secret_is_not_stored(script: &str) {
    let server = HttpServer::start(repeat);
    let directory = tempfile::tempdir().unwrap();
    let host = server.host();
    let rules = format!("http = [\"{host}\"]\nsecrets = {{ bank = \"{host}\" }}");
    let (cluster, token) = start_with_secret(directory.path(), &rules);
    let node = cluster.any().http();
    let bearer = format!("Bearer {}", token.trim());
    let headers = [("Authorization", bearer.as_str())];
    let files = json!({ "files": [{ "name": "pay.js", "source": script }] });
    node.post_with("/v1/programs", &headers, &files.to_string())
        .expect(200);
    let order = json!({ "type": "charge", "url": format!("http://{host}/charge"), "key": "a" });
    node.post_with("/v1/workers/Pay/messages", &headers, &order.to_string())
        .expect(202);

    let state = until("the server's response in the state", TIMEOUT, || {
        let shown = node.call_with("GET", "/v1/workers/Pay/instances/a", &headers, "");
        let state = shown.body["state"][0]["answer"].clone();
        state.is_string().then_some(state)
    });
    assert_eq!(state, "Bearer [secret]");
    let received = server.requests();
    assert_eq!(
        received[0].header("authorization"),
        Some(format!("Bearer {SECRET}").as_str())
    );

    let backup = directory.path().join("backup");
    let mut command = std::process::Command::new(troupe_binary());
    std::fs::write(directory.path().join("token"), &token).unwrap();
    command.env("TROUPE_TOKEN_FILE", directory.path().join("token"));
    command.args(["backup", "--url", &cluster.any().url(), "--to"]);
    run(command.arg(&backup)).expect_code(0);
    let backup = std::fs::read(backup).unwrap();
    let mut windows = backup.windows(SECRET.len());
    assert!(
        !windows.any(|window| window == SECRET.as_bytes()),
        "the backup contains the secret"
    );
    assert_eq!(with_secret(&cluster.any().data()), Vec::<String>::new());
    assert!(
        !cluster.any().output().contains(SECRET),
        "the log contains the secret"
    );
}
