//! Tests that `troupe dev` runs a whole project: its processes, imported services and webhooks.

use std::path::Path;
use std::process::Command;

use ring::hmac;
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::cluster::{HttpClient, run, troupe, troupe_binary};
use tests::services::{Process, free_port};
use tests::wait::{TIMEOUT, until};

const INBOX: &str = "import { actor } from 'troupe';
export const Inbox = actor(class { seen = []; webhook({ id }) { this.seen.push(id); } list() { return this.seen; } });";

struct Project {
    directory: TempDir,
    address: String,
}

impl Project {
    fn new(field: &str, value: &Value) -> Project {
        let project = Project {
            directory: tempfile::tempdir().unwrap(),
            address: format!("127.0.0.1:{}", free_port()),
        };
        project.declare(field, value);
        project.write("inbox.js", INBOX);
        project
    }

    fn declare(&self, field: &str, value: &Value) {
        let manifest = json!({ "name": "shop", "entries": ["inbox.js"], field: value });
        self.write("troupe.project.json", &manifest.to_string());
    }

    /// Replaces a file atomically, so that a watcher sees one change.
    fn write(&self, name: &str, text: &str) {
        let temporary = self.directory.path().join(".new");
        std::fs::write(&temporary, text).unwrap();
        std::fs::rename(temporary, self.directory.path().join(name)).unwrap();
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(troupe_binary());
        command.args(arguments).current_dir(self.directory.path());
        command
            .env("TROUPE_HTTP", &self.address)
            .env("TROUPE_URL", &self.address);
        command
    }

    fn dev(&self) -> Process {
        Process::start(
            &mut self.command(&["dev"]),
            &self.directory.path().join("log"),
        )
    }

    fn seen(&self) -> Value {
        troupe(&["call", "Inbox/ann", "list", "--url", &self.address])
            .expect_code(0)
            .json()
    }
}

/// Waits for a line that starts with `prefix`, and returns the rest of it.
fn line(dev: &Process, prefix: &str) -> String {
    until(prefix, TIMEOUT, || {
        dev.last_output()
            .lines()
            .find_map(|it| Some(it.strip_prefix(prefix)?.to_owned()))
    })
}

fn is_running(id: &str) -> bool {
    std::fs::read_to_string(Path::new("/proc").join(id).join("stat"))
        .is_ok_and(|stat| !stat.contains(") Z "))
}

#[test]
fn processes_restart_after_changes_and_crashes_and_end_with_dev() {
    let serve = "sleep 600 & echo $(cat a.py) $WORD $TROUPE_URL $!; wait";
    let flaky = "test -e crashed && echo recovered || { touch crashed; exit 3; }";
    let project = Project::new(
        "processes",
        &json!({ "a": serve, "b": { "command": flaky, "watch": [] } }),
    );
    project.write("a.py", "one");
    project.write(".env", "WORD=red");
    let mut dev = project.dev();
    let child =
        |dev: &Process, words: &str| line(dev, &format!("[a] {words} http://{} ", project.address));
    let first = child(&dev, "one red");
    line(&dev, "[b] ended (exit status: 3)");
    line(&dev, "[b] recovered");

    project.write("a.py", "two");
    let second = child(&dev, "two red");
    until("the end of the first process", TIMEOUT, || {
        (!is_running(&first)).then_some(())
    });
    assert!(is_running(&second));
    assert_eq!(dev.last_output().matches("[b] recovered").count(), 1);
    project.write(".env", "WORD=blue");
    let third = child(&dev, "two blue");
    dev.kill();
    until("the end of the orphan", TIMEOUT, || {
        (!is_running(&third)).then_some(())
    });

    project.declare(
        "processes",
        &json!({ "a": "trap 'echo clean; exit' TERM; echo up; while :; do sleep 1; done" }),
    );
    let mut dev = project.dev();
    line(&dev, "[a] up");
    assert!(dev.terminate(TIMEOUT).unwrap().success());
    assert!(dev.last_output().contains("[a] clean"));
}

fn rule(worker: &str) -> Value {
    json!({ "hub": { "worker": worker, "scheme": "github", "secret": "HUB", "events": ["issues.opened", "pu*"], "key": { "field": "user" } } })
}

#[test]
fn a_webhook_that_cannot_be_delivered_is_rejected() {
    let project = Project::new("webhooks", &rule("Inbx"));
    run(&mut project.command(&["check"]))
        .expect_code(1)
        .reports(&["no worker `Inbx`"]);
    let mut without_path = rule("Inbox");
    without_path["hub"]["key"]["field"] = json!("");
    project.declare("webhooks", &without_path);
    run(&mut project.command(&["check"]))
        .expect_code(1)
        .reports(&["`field` must be a path"]);
}

#[test]
fn a_declared_webhook_verifies_filters_and_deduplicates_without_a_secrets_directory() {
    let project = Project::new("webhooks", &rule("Inbox"));
    project.write(".env", "HUB=octocat");
    let post = |secret: &str, id: &str, event: &str, body: &str| {
        let tag = hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
            body.as_bytes(),
        );
        let signature = format!("sha256={}", transport::hex(tag.as_ref()));
        let headers = [
            ("X-Hub-Signature-256", signature.as_str()),
            ("X-GitHub-Delivery", id),
            ("X-GitHub-Event", event),
        ];
        HttpClient::new(&format!("http://{}", project.address)).post_with(
            "/v1/webhooks/hub",
            &headers,
            body,
        )
    };
    let (mut dev, opened) = (project.dev(), r#"{ "action": "opened", "user": "ann" }"#);
    assert_eq!(
        project.seen(),
        json!([]),
        "a command waits for the first deploy"
    );
    post("other", "0", "issues", opened).expect_problem(401, "E-webhook-signature");
    post("octocat", "1", "issues", opened).expect(200);
    assert_eq!(
        post("octocat", "2", "issues", r#"{ "action": "closed" }"#).body["ignored"],
        true
    );

    // A failed deploy leaves the running rule its secret, even if the manifest no longer declares it.
    project.write("troupe.project.json", "{");
    line(&dev, "not deployed");
    post("octocat", "1", "issues", opened).expect(200);
    project.declare(
        "webhooks",
        &json!({ "hub": { "worker": "Inbx", "scheme": "token" } }),
    );
    until("the refusal", TIMEOUT, || {
        dev.last_output().contains("no worker `Inbx`").then_some(())
    });
    post("octocat", "1", "issues", opened).expect(200);
    project.declare("webhooks", &rule("Inbox"));

    // The script no longer compiles, so the rule can only come from the stored state.
    dev.kill();
    project.write("inbox.js", "export const");
    let _dev = project.dev();
    assert_eq!(project.seen(), json!(["1"]));
    assert_eq!(
        post("octocat", "1", "issues", opened).body["duplicate"],
        true
    );
    post("octocat", "3", "push", opened).expect(200);
    assert_eq!(project.seen(), json!(["1", "3"]));

    project.declare("webhooks", &json!({}));
    project.write("inbox.js", INBOX);
    until("the removal", TIMEOUT, || {
        (post("octocat", "3", "push", opened).status == 404).then_some(())
    });
}

#[test]
fn the_code_of_an_imported_service_stays_out_of_the_program() {
    let project = Project::new("variables", &json!({}));
    let import = |names: &str| {
        project.write(
            "inbox.js",
            &format!("import {{ {names} }} from './bank.ts';\n{INBOX}"),
        );
    };
    let hash = |fee: u32| {
        let service = format!(
            "import pg from 'pg'; import {{ service }} from '@troupe/sdk'; export const pool = new pg.Pool();
             export const Bank = service('Bank', {{ fee: () => {fee} }});"
        );
        project.write("bank.ts", &service);
        let deployed = run(&mut project.command(&["deploy", "-o", "json"]))
            .expect_code(0)
            .json();
        deployed["programs"][0]["hash"].as_str().unwrap().to_owned()
    };
    let _dev = project.dev();
    import("Bank");
    assert_eq!(hash(1), hash(2));
    import("pool");
    run(&mut project.command(&["check"]))
        .expect_code(2)
        .reports(&["only the services of this file"]);
}

#[test]
fn a_webhook_for_a_workflow_waits_if_it_is_early_and_is_kept_if_it_is_late() {
    let rule = json!({ "worker": "Sale", "scheme": "token", "id": { "field": "id" }, "key": "a" });
    let project = Project::new("webhooks", &json!({ "bank": rule }));
    project.write(
        "inbox.js",
        "import { until, workflow } from 'troupe';
export const Sale = workflow(class {
  async run() { await until(() => this.id); return this.id; }
  webhook({ body }) { this.id = body.id; }
});",
    );
    let _dev = project.dev();
    let command = |words: &[&str]| run(&mut project.command(words)).expect_code(0);
    let post = |id: &str| {
        let client = HttpClient::new(&format!("http://{}", project.address));
        let response = client.post_with("/v1/webhooks/bank", &[], &json!({ "id": id }).to_string());
        assert_eq!(response.status, 200, "{}", response.body);
        response.body["duplicate"] == true
    };
    command(&["list"]);
    assert!(!post("early"));
    command(&["start", "Sale", "--key", "a"]);
    assert_eq!(command(&["result", "Sale/a", "--wait"]).json(), "early");
    assert_eq!(["early", "late", "late"].map(post), [true, false, true]);
    let letters = command(&["dead-letters", "list"]).stdout;
    assert_eq!(letters.matches("E-ended").count(), 1, "{letters}");

    for (field, value, error) in [
        ("type", json!("paid"), "no method `paid`"),
        ("type", json!("run"), "no method `run`"),
        ("key", json!("data.id"), "to read the key from the body"),
        ("key", json!(null), "`key` must select the run"),
    ] {
        let mut undeliverable = rule.clone();
        undeliverable[field] = value;
        project.declare("webhooks", &json!({ "bank": undeliverable }));
        for name in ["check", "deploy"] {
            run(&mut project.command(&[name]))
                .expect_code(1)
                .reports(&[error]);
        }
    }
}

#[test]
fn early_messages_are_listed_until_their_run_starts() {
    let project = Project::new("webhooks", &json!({}));
    project.write(
        "inbox.js",
        "import { workflow } from 'troupe';
export const Sale = workflow(class { async run() {} pay() {} });
export const Sales = workflow(class { async run() {} pay() {} });",
    );
    let mut dev = project.dev();
    let command = |words: &[&str]| run(&mut project.command(words));
    let early = |to: &str| {
        let page = command(&["mailbox", to, "--early", "-o", "json"])
            .expect_code(0)
            .json();
        let messages = page["messages"].as_array().unwrap().iter();
        let mut keys = Vec::from_iter(messages.map(|it| it["key"].as_str().unwrap()));
        keys.sort_unstable();
        keys.join(" ")
    };
    for to in ["Sale/a", "Sale/a", "Sale/a.b&c", "Sale/d", "Sales/e"] {
        command(&["send", to, "pay"]).expect_code(0);
    }
    dev.kill();
    let _dev = project.dev();
    assert_eq!(
        ["Sale", "Sale/a", "Sale/a.b&c"].map(early),
        ["a a a.b&c d", "a a", "a.b&c"]
    );
    command(&["get", "Sale/a"]).reports(&["`troupe mailbox Sale --early`"]);
    command(&["mailbox", "Sael", "--early"]).reports(&["E-unknown-worker"]);
    command(&["start", "Sale", "--key", "a"]).expect_code(0);
    assert_eq!(early("Sale"), "a.b&c d");
}

#[test]
fn a_missing_import_is_deployed_once_it_appears() {
    for (import, directory) in [
        ("./lib/new/index.js", "lib/new"),
        ("words", "node_modules/words"),
    ] {
        let project = Project::new("variables", &json!({}));
        project.write("inbox.js", &format!("import '{import}';\n{INBOX}"));
        let dev = project.dev();
        line(&dev, "not deployed");
        std::fs::create_dir_all(project.directory.path().join(directory)).unwrap();
        project.write(
            &format!("{directory}/package.json"),
            r#"{ "type": "module" }"#,
        );
        project.write(&format!("{directory}/index.js"), "export const word = 1;");
        line(&dev, "deployed Inbox");
    }
}

#[test]
fn a_renamed_field_gets_the_advice_of_a_deploy() {
    let project = Project::new("variables", &json!({}));
    let dev = project.dev();
    project.seen();
    project.write("inbox.js", &INBOX.replace("seen", "received"));
    assert!(line(&dev, "  Inbox (1").contains("formerly"));
}
