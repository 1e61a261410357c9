//! Tests that the credentials which workers hold are in no file of a node, and in no backup without consent.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{
    Cluster, CommandOutput, Node, Options, repository, run, troupe, troupe_binary,
};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

use super::secrets::{create_secrets, with_text};
use crate::backup::object_storage::{PRIVATE_KEY, PUBLIC_KEY};

/// No part of these repeats, so compression leaves their first occurrence in a block as it is.
const PLANTED: &str = "Qx7Lm2Vb9Tz4Nc8Rk1Wd";
const DERIVED: &str = "dW1kR8cN4zT9bV2mL7xQ";
const EARLIER: &str = "Hs3Jv6Yp5Gf0Ua";

const MANIFEST: &str = r#"{ "variables": { "LICENCE": { "readableSecret": true } } }"#;
const VAULT: &str = r#"import { actor, workflow } from "troupe";
    export const Vault = actor(class {
      keep(padding) {
        this.kept = [process.env.LICENCE, [...process.env.LICENCE].reverse().join(""), padding];
      }
      check(derived) { return this.kept[1] === derived && this.kept[0] === process.env.LICENCE; }
    });
    export const Show = workflow(async () => {
      console.log("using", process.env.LICENCE);
      return process.env.LICENCE;
    });"#;
const NOTES: &str = r#"import { actor, step } from "troupe";
    export const Notes = actor(class {
      write(text) { this.text = text; }
      read() { return this.text; }
      async login(host) {
        const issued = await step("token", async () => (await fetch(`http://${host}/token`)).json());
        this.text = issued.access_token;
      }
    });"#;

fn deploy_vault(node: &Node) {
    let files = json!({
        "files": [{ "name": "vault.js", "source": VAULT }],
        "modules": [{ "name": "troupe.project.json", "source": MANIFEST }],
        "variables": { "LICENCE": PLANTED },
    });
    until("a deploy with a known outcome", 3 * TIMEOUT, || {
        let response = node.http().post("/v1/programs", &files);
        (response.body["code"] != "E-outcome-unknown").then_some(response)
    })
    .expect(200);
}

fn call(node: &Node, instance: &str, method: &str, arguments: &[&str]) -> Value {
    let (worker, key) = instance.split_once('/').unwrap();
    let path = format!("/v1/workers/{worker}/instances/{key}/messages?wait=reply");
    let response = node
        .http()
        .post(&path, &json!({ "type": method, "args": arguments }));
    assert!(response.status < 300, "{}", response.text);
    response.body
}

/// Returns a text that does not compress.
fn padding(bytes: usize) -> String {
    let part = |number: usize| blake3::hash(&number.to_le_bytes()).to_hex().to_string();
    (0..bytes / 64).map(part).collect()
}

fn assert_absent(node: &Node, texts: &[&str]) {
    for text in texts {
        assert_eq!(
            with_text(&node.data(), text),
            Vec::<String>::new(),
            "{text}"
        );
    }
}

fn await_wipe(node: &Node) {
    until("the wipe", 3 * TIMEOUT, || {
        node.output().contains("was wiped").then_some(())
    });
    // The store deletes a replaced table only once its last reader has ended.
    until("the earlier files to be deleted", TIMEOUT, || {
        let is_gone = |text: &&str| {
            with_text(&node.data(), text)
                .iter()
                .all(|it| it.contains("/payloads/"))
        };
        [PLANTED, DERIVED, EARLIER]
            .iter()
            .all(is_gone)
            .then_some(())
    });
}

fn backup(node: &Node, file: &Path, more: &[&str]) -> CommandOutput {
    let (url, file) = (node.url(), file.display().to_string());
    troupe(&[&["backup", "--url", &url, "--to", &file], more].concat())
}

fn restore(file: &Path, directory: &Path, more: &[&str]) -> Node {
    let node = Node::new(
        "restored",
        directory,
        &["--cluster", "test"].map(str::to_owned),
    );
    let (file, data) = (
        file.display().to_string(),
        node.data().display().to_string(),
    );
    let arguments = [
        "restore",
        &file,
        "--data",
        &data,
        "--cluster",
        "test",
        "--resumed",
    ];
    troupe(&[&arguments, more].concat()).expect_code(0);
    node
}

#[test]
fn a_readable_secret_is_in_no_file_of_a_node_that_runs_returns_or_joins() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.nodes[2].kill();
    deploy_vault(&cluster.nodes[0]);
    // The states go into tables and value files, and the largest message into a payload file.
    let sizes = [0, 10_000, 600_000];
    for bytes in sizes {
        let text = format!("{EARLIER}{}", padding(bytes));
        call(
            &cluster.nodes[0],
            &format!("Vault/{bytes}"),
            "keep",
            &[&text],
        );
    }
    let payloads = std::fs::read_dir(cluster.nodes[0].data().join("payloads")).unwrap();
    assert!(payloads.count() > 0);
    for node in &cluster.nodes {
        assert_absent(node, &[PLANTED, DERIVED, EARLIER]);
    }
    cluster.nodes[2].restart();
    cluster.grow(1);
    cluster.await_equal_replicas(3 * TIMEOUT);
    // The node that has returned may have received the entries of a shard before those of the system group.
    await_wipe(&cluster.nodes[2]);
    for (number, node) in cluster.nodes.iter_mut().enumerate() {
        node.kill();
        for text in [PLANTED, DERIVED, EARLIER] {
            let mut files = with_text(&node.data(), text);
            // A payload outlasts a wipe by minutes.
            files.retain(|file| number != 2 || !file.contains("/payloads/"));
            assert_eq!(files, Vec::<String>::new(), "{text}");
        }
    }
    cluster.nodes.iter_mut().for_each(Node::start);
    cluster.nodes.iter_mut().for_each(Node::await_ready);
    for bytes in sizes {
        assert_eq!(
            call(
                cluster.any(),
                &format!("Vault/{bytes}"),
                "check",
                &[DERIVED]
            ),
            true
        );
    }
}

#[test]
fn an_oauth_token_makes_a_node_encrypt_its_earlier_files_too() {
    let server = HttpServer::start(|_| {
        let body = json!({ "access_token": PLANTED }).to_string();
        Some(format!(
            "HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        ))
    });
    let mut cluster = Cluster::single(&Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    });
    cluster.deploy(&[("notes.js", NOTES)]);
    let node = &mut cluster.nodes[0];
    let large = format!("{DERIVED}{}", padding(10_000));
    call(node, "Notes/small", "write", &[EARLIER]);
    call(node, "Notes/large", "write", &[&large]);
    until("both states on the disk", TIMEOUT, || {
        let is_in = |text, part| {
            with_text(&node.data(), text)
                .iter()
                .any(|it| it.contains(part))
        };
        (is_in(EARLIER, "/tables/") && is_in(DERIVED, "/values/")).then_some(())
    });
    let directory = tempfile::tempdir().unwrap();
    backup(node, &directory.path().join("before"), &[]).expect_code(0);

    call(node, "Notes/login", "login", &[&server.host()]);
    assert_absent(node, &[PLANTED]);
    let refused = backup(node, &directory.path().join("after"), &[]);
    refused.expect_code(1).reports(&["E-backup-key"]);
    await_wipe(node);
    node.kill();
    assert_absent(node, &[PLANTED, DERIVED, EARLIER]);
    node.restart();
    for (key, text) in [("small", EARLIER), ("large", &large), ("login", PLANTED)] {
        assert_eq!(call(node, &format!("Notes/{key}"), "read", &[]), text);
    }
}

#[test]
fn a_backup_with_credentials_is_encrypted_or_needs_consent() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any();
    deploy_vault(node);
    call(node, "Vault/1", "keep", &[""]);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("backup");
    for to in [&file, Path::new("-")] {
        backup(node, to, &[])
            .expect_code(1)
            .reports(&["E-backup-key", "--recipient"]);
    }
    let download = node.http().call_with("POST", "/v1/cluster/backup", &[], "");
    download.expect_problem(409, "E-backup-key");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0);

    backup(node, &file, &["--recipient", PUBLIC_KEY]).expect_code(0);
    let identity = directory.path().join("identity");
    std::fs::write(&identity, PRIVATE_KEY).unwrap();
    let mut restored = restore(
        &file,
        directory.path(),
        &["--identity", identity.to_str().unwrap()],
    );
    for text in [PLANTED, DERIVED] {
        assert_eq!(with_text(directory.path(), text), Vec::<String>::new());
    }
    restored.restart();
    assert_eq!(call(&restored, "Vault/1", "check", &[DERIVED]), true);

    // With consent, a restore needs no key at all.
    let other = tempfile::tempdir().unwrap();
    let file = other.path().join("backup");
    backup(&restored, &file, &[]).expect_code(1);
    backup(&restored, &file, &["--recipient", "none"]).expect_code(0);
    let mut again = restore(&file, other.path(), &[]);
    assert_eq!(
        with_text(other.path(), DERIVED),
        [file.display().to_string()]
    );
    again.restart();
    assert_eq!(call(&again, "Vault/1", "check", &[DERIVED]), true);
}

#[test]
fn the_backups_of_an_older_cluster_continue_and_are_listed() {
    let directory = tempfile::tempdir().unwrap();
    let released = repository().join("tests/released/format-5/backup.backup");
    let mut node = restore(&released, directory.path(), &[]);
    node.restart();
    deploy_vault(&node);
    let await_listing = |expected: bool| {
        until("the node's problems", TIMEOUT, || {
            let problems = node.http().get("/v1/cluster").body["nodes"][0]["problems"].to_string();
            (problems.contains("credentials in plain text") == expected).then_some(())
        });
    };
    let undecided = backup(&node, &directory.path().join("first"), &[]);
    undecided
        .expect_code(0)
        .reports(&["warning", "--recipient"]);
    await_listing(true);
    backup(
        &node,
        &directory.path().join("second"),
        &["--recipient", PUBLIC_KEY],
    )
    .expect_code(0);
    await_listing(false);
}

#[test]
fn a_short_token_is_encrypted_and_the_files_need_the_storage_key() {
    const DOOR: &str = r#"import { actor, matchesSecret } from "troupe";
        export const Door = actor(class {
          open(token) { this.token = token; return matchesSecret(process.env.BANK, token); }
          again() { return this.open(this.token); }
        });"#;
    let directory = tempfile::tempdir().unwrap();
    let secrets = directory.path().join("secrets");
    let bearer = format!(
        "Bearer {}",
        create_secrets(&secrets, "secrets = { bank = {} }").trim()
    );
    std::fs::write(secrets.join("bank"), EARLIER).unwrap();
    let mut cluster = Cluster::single(&Options {
        settings: format!("secrets = {secrets:?}\n"),
        ..Options::default()
    });
    let node = &mut cluster.nodes[0];
    let post = |node: &Node, path: &str, body: Value| {
        let headers = [("Authorization", bearer.as_str())];
        node.http()
            .post_with(path, &headers, &body.to_string())
            .expect(200)
            .body
    };
    let manifest = json!({ "variables": { "BANK": { "secret": "bank" } } }).to_string();
    let files = json!({
        "files": [{ "name": "door.js", "source": DOOR }],
        "modules": [{ "name": "troupe.project.json", "source": manifest }],
    });
    post(node, "/v1/programs", files);
    let door = "/v1/workers/Door/instances/1/messages?wait=reply";
    assert_eq!(
        post(node, door, json!({ "type": "open", "args": [EARLIER] })),
        true
    );
    await_wipe(node);
    node.kill();
    assert_absent(node, &[EARLIER]);

    let (key, aside) = (secrets.join("storage.key"), directory.path().join("aside"));
    std::fs::rename(&key, &aside).unwrap();
    node.start();
    assert!(!node.await_exit().success());
    assert!(node.output().contains("E-storage-key"), "{}", node.output());
    std::fs::rename(&aside, &key).unwrap();
    node.restart();
    assert_eq!(post(node, door, json!({ "type": "again" })), true);
}

#[test]
fn local_runs_and_tests_do_not_print_a_readable_secret() {
    const TEST: &str = r#"test("licence", () => expect(process.env.LICENCE).toBe("another"));"#;
    let directory = tempfile::tempdir().unwrap();
    let variables = format!("LICENCE={PLANTED}");
    for (name, text) in [
        ("troupe.project.json", MANIFEST),
        ("vault.js", VAULT),
        ("vault.test.js", TEST),
        (".env", &variables),
    ] {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    for (arguments, code) in [
        (&["run", "vault.js", "--worker", "Show"][..], 0),
        (&["test"], 1),
    ] {
        let mut command = Command::new(troupe_binary());
        command.current_dir(directory.path()).args(arguments);
        let output = run(command.args(["--env-file", ".env"])).expect_code(code);
        let shown = output.stdout + &output.stderr;
        assert!(
            shown.contains("[secret]") && !shown.contains(PLANTED),
            "{shown}"
        );
    }
}
