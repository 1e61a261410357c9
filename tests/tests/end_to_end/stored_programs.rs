//! Tests how the workers of released data move to the safe rules: no write is repeated, and no key changes, unasked.

use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tempfile::TempDir;
use tests::cluster::{CommandOutput, HttpClient, Node, Response, repository, troupe};
use tests::wait::{TIMEOUT, until};

/// Has workers of async `act`. Their sources are in `tests/released/workers/edition-2`.
pub(crate) const ASYNC_ACT: &str = "format-5-semantics-6/edition-2-killed.tar.xz";
/// Has workflows and actors that retry functions. Their sources are in `tests/released/workers/edition-3`.
const RETRIED_FUNCTIONS: &str = "format-5-semantics-6/edition-3-killed.tar.xz";

/// The stored runs of both have charged, and are suspended after a `receive`.
const ORDERS: &str = r#"
import { service, sleep, step, workflow } from "troupe";

async function bill(): Promise<void> {
  await step("bill", () => service("Keys").charge(6));
  await sleep("1h");
}
export const Receipt = workflow(async () => { await bill(); });
export const Invoice = workflow(async () => { await bill(); });
"#;

/// A node that runs on a copy of released data.
pub(crate) struct Stored {
    node: Node,
    _directory: TempDir,
}

impl Stored {
    fn open(archive: &str) -> Stored {
        Stored::open_folder(archive, "./node-1", &[])
    }

    pub(crate) fn open_folder(archive: &str, folder: &str, flags: &[&str]) -> Stored {
        let directory = tempfile::tempdir().unwrap();
        unpack(archive, folder, directory.path());
        std::fs::rename(directory.path().join(folder), directory.path().join("data")).unwrap();
        // Stored runs have open requests to a fixed address, which belongs to the compatibility check.
        let arguments = [
            "--cluster",
            "released",
            "--bus",
            "embedded",
            "--http-allow",
            "none.invalid",
        ];
        let mut node = Node::new("node-1", directory.path(), &arguments.map(str::to_owned));
        node.start_with(flags);
        node.await_ready();
        Stored {
            node,
            _directory: directory,
        }
    }

    pub(crate) fn http(&self) -> HttpClient {
        self.node.http()
    }

    fn troupe(&self, words: &[&str]) -> CommandOutput {
        troupe(&[words, &["--url", &self.node.url()]].concat())
    }

    fn deploy(&self, source: &str, migrate: &Value) -> Response {
        let files = json!([{ "name": "ported.ts", "source": source }]);
        let modules = json!([{ "name": "troupe.project.json", "source": "{}" }]);
        self.http().post(
            "/v1/programs",
            &json!({ "files": files, "modules": modules, "migrate": migrate }),
        )
    }

    fn instance(&self, name: &str, key: &str) -> Value {
        let path = format!("/v1/workers/{name}/instances/{key}");
        self.http().get(&path).expect(200).body
    }

    fn model_of(&self, name: &str) -> Value {
        let worker = self.http().get(&format!("/v1/programs/{name}"));
        worker.expect(200).body["model"].clone()
    }

    fn unsafe_workers(&self) -> Vec<String> {
        let page = self.http().get("/v1/problems").expect(200).body;
        let workers = page["unsafe_workers"].as_array().into_iter().flatten();
        workers
            .map(|it| it["worker"].as_str().unwrap().to_owned())
            .collect()
    }
}

fn unpack(archive: &str, folder: &str, directory: &Path) {
    let archive = repository().join("tests/released").join(archive);
    let mut tar = Command::new("tar");
    tar.arg("-xJf")
        .arg(&archive)
        .arg("-C")
        .arg(directory)
        .arg(folder);
    assert!(tar.status().unwrap().success(), "tar unpacks {archive:?}");
}

#[test]
fn a_worker_with_unsafe_rules_is_a_problem_until_its_next_deploy() {
    let stored = Stored::open(ASYNC_ACT);
    assert_eq!(stored.model_of("Receipt"), "stored-async");
    let listed = stored.troupe(&["problems", "Receipt"]).expect_code(0);
    listed.prints(&["Receipt) was compiled with unsafe rules", "port it"]);
    assert!(!listed.stdout.contains("Invoice"), "{}", listed.stdout);

    let mut expected = stored.unsafe_workers();
    expected.retain(|name| name != "Receipt" && name != "Invoice");
    assert!(expected.contains(&"Gate".to_owned()));
    stored.deploy(ORDERS, &Value::Null).expect(200);
    assert_eq!(stored.unsafe_workers(), expected);
    assert_eq!(stored.model_of("Receipt"), "workflow");
}

#[test]
fn a_run_that_cannot_migrate_keeps_its_program_or_is_undone() {
    let stored = Stored::open(ASYNC_ACT);
    let before = stored.instance("Receipt", "1");
    stored.deploy(ORDERS, &Value::Null).expect(200);
    let refused = stored.troupe(&["resume", "Receipt/1"]).expect_code(1);
    refused.reports(&[
        "troupe resume Receipt/1 --keep-program",
        "troupe cancel Receipt/1",
    ]);
    let kept = stored.troupe(&["resume", "Receipt/1", "--keep-program"]);
    kept.expect_code(1)
        .reports(&["suspended again", "fixes.js:18"]);
    assert_eq!(
        stored.instance("Receipt", "1")["program"],
        before["program"]
    );

    let cancel = ["cancel", "Invoice/cancelled", "--within", "1m"];
    stored.troupe(&cancel).expect_code(0);
    let output = stored
        .http()
        .get("/v1/workers/Invoice/instances/cancelled/outbox");
    let messages = &output.body["messages"];
    let charge = &messages[0]["message"]["charged"];
    assert!(charge.is_string(), "{messages}");
    assert_eq!(messages[1]["message"]["refunded"], *charge);
}

#[test]
fn a_restart_asks_before_it_repeats_a_write() {
    let stored = Stored::open(ASYNC_ACT);
    let run = || stored.instance("Receipt", "1")["run"].clone();
    let first_run = run();
    let refused = stored.deploy(ORDERS, &json!({ "restart": true }));
    let refused = refused.expect_problem(409, "E-repeats-writes");
    assert!(refused.text.contains("Keys.charge"), "{}", refused.text);
    assert_eq!(stored.model_of("Receipt"), "stored-async");

    stored.deploy(ORDERS, &Value::Null).expect(200);
    for words in [
        &["restart", "--yes", "Receipt/1"][..],
        &["batch", "restart", "--yes", "Receipt/1"],
        &["migrate", "Receipt", "--restart", "--yes"],
    ] {
        let output = stored.troupe(words).expect_code(1);
        let text = output.stdout + &output.stderr;
        assert!(text.contains("would repeat `Keys.charge`"), "{text}");
        assert_eq!(run(), first_run, "{words:?}");
    }

    stored
        .troupe(&["restart", "Receipt/1", "--renew-keys"])
        .expect_code(0);
    assert_ne!(run(), first_run);
    let migrate = [
        "migrate",
        "Invoice",
        "--restart",
        "--yes",
        "--accept",
        "keys",
    ];
    stored.troupe(&migrate).expect_code(0);
    assert_eq!(stored.instance("Invoice", "later")["model"], "workflow");
}

#[test]
fn a_deploy_asks_before_it_replaces_explicit_keys() {
    let script = |name: &str| {
        format!(
            "import {{ service, step, workflow }} from 'troupe';
export const {name} = workflow(async () => step('pay', () => service('Keys').charge(1), {{ key: 'invoice 7' }}));"
        )
    };
    let stored = Stored::open(ASYNC_ACT);
    // It is in the same stored program, but has no `key`.
    stored.deploy(&script("Packer"), &Value::Null).expect(200);
    for migrate in [Value::Null, json!({ "restart": true })] {
        let refused = stored.deploy(&script("Settling"), &migrate);
        let detail = refused
            .expect_problem(409, "E-deploy-undecided")
            .text_of("detail");
        assert!(
            detail.contains("steps.js:60") && detail.contains("--accept keys"),
            "{detail}"
        );
    }
    assert_eq!(stored.model_of("Settling"), "stored-async");
    stored
        .deploy(&script("Settling"), &json!({ "accept": ["keys"] }))
        .expect(200);
    assert_eq!(stored.model_of("Settling"), "workflow");

    // The consent does not extend to the restart of a run, which has charged twice.
    let both = json!({ "accept": ["keys"], "restart": true });
    let refused = stored.deploy(&script("Instalments"), &both);
    refused.expect_problem(409, "E-repeats-writes");
}

#[test]
fn a_deploy_asks_before_it_ports_a_worker_that_has_dead_letters() {
    let stored = Stored::open(ASYNC_ACT);
    let ported =
        "import { actor } from 'troupe'; export const Inbox = actor(class { charge(): void {} });";
    let asks = || {
        stored
            .deploy(ported, &Value::Null)
            .text
            .contains("Inbox has dead letters")
    };
    assert!(asks());
    stored
        .troupe(&["dead-letters", "discard", "--to", "Inbox", "--yes"])
        .expect_code(0);
    assert!(!asks());
}

#[test]
fn an_actor_without_attempts_left_finishes_its_method_on_its_stored_program() {
    const CUSTOMER: &str = r#"
        import { actor } from "troupe";
        export const Customer = actor(class {
          #payments = 0;
          keys: string[] = [];
          isSettled = false;
          build(): [string, number] { return ["ported", this.#payments]; }
          settle(): void {}
          pay(): void {}
          order(): void {}
          book(): void {}
          transfer(): void {}
          wire(): void {}
        }, { concurrent: ["build", "settle", "book"] });"#;
    let stored = Stored::open(RETRIED_FUNCTIONS);
    let listed = stored.troupe(&["problems", "Customer"]).expect_code(0);
    listed.prints(&["unsafe rules", "deploy it again"]);
    // It waits in a concurrent method, which the new code could not continue.
    stored
        .troupe(&["kill", "--yes", "Customer/claimed"])
        .expect_code(0);
    stored.deploy(CUSTOMER, &Value::Null).expect(200);
    let before = stored.instance("Customer", "suspended");
    assert_eq!(before["error"]["code"], "E0361");

    stored
        .troupe(&["resume", "Customer/suspended"])
        .expect_code(0);
    assert_eq!(
        stored.instance("Customer", "suspended")["program"],
        before["program"]
    );
    let path = "/v1/workers/Customer/instances/suspended";
    let call = until("the request", TIMEOUT, || {
        let instance = stored.instance("Customer", "suspended");
        instance["calls"][0]["id"].as_str().map(str::to_owned)
    });
    let answer = format!("{path}/calls/{call}/answer");
    stored.http().post(&answer, &json!("wired")).expect(200);
    let build = json!({ "type": "build", "args": [] });
    until("the new code", TIMEOUT, || {
        let reply = stored
            .http()
            .post(&format!("{path}/messages?wait=reply"), &build);
        (reply.body[0] == "ported").then_some(())
    });
    assert_eq!(
        stored.instance("Customer", "suspended")["state"][0]["keys"][0],
        "wired"
    );
}

#[test]
fn a_deploy_waits_for_the_end_of_a_held_upgrade() {
    let held = [
        ("format-5-semantics-6/held.tar.xz", "./node-1"),
        ("format-5-semantics-7/data.tar.xz", "./node-killed/node-1"),
    ];
    for (archive, folder) in held {
        let stored = Stored::open_folder(archive, folder, &["--hold-upgrade"]);
        for migrate in [Value::Null, json!({ "dry_run": true })] {
            let refused = stored
                .deploy(ORDERS, &migrate)
                .expect_problem(409, "E-semantics");
            assert!(
                refused.text.contains("cluster finalize"),
                "{}",
                refused.text
            );
        }
        stored.troupe(&["cluster", "finalize"]).expect_code(0);
        // The released `troupe` sends this field.
        let source = "import { workflow } from 'troupe'; export const Greeting = workflow(async () => 'hello');";
        let request =
            json!({ "files": [{ "name": "new.ts", "source": source }], "requires_edition": 3 });
        stored.http().post("/v1/programs", &request).expect(200);
    }
}
