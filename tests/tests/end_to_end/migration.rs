//! Tests migrating running instances to a new script: under load, across failovers, and through the command line.

use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, run, troupe};
use tests::oracle::{FILE, Load, Oracle, TREE_WORKER, WORKER};
use tests::random::seed;
use tests::wait::{TIMEOUT, until};

const PROGRESS: u64 = 50;
/// A migration competes with the load for the CPU.
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(300);

/// Deploys a script, and checks that all instances migrate to it.
fn migrate_all(url: &str, source: &str) {
    let node = HttpClient::with_deadline(url, MIGRATION_TIMEOUT);
    let files = json!([{ "name": FILE, "source": source }]);
    let body = json!({ "files": files, "migrate": {} });
    let mut attempts = 0;
    let response = until("a deploy with a known outcome", MIGRATION_TIMEOUT, || {
        attempts += 1;
        let response = node.post("/v1/programs", &body);
        (response.body["code"] != "E-outcome-unknown").then_some(response)
    });
    let deployed = response.expect(200).body;
    let migrated = &deployed["migrated"][0];
    // An interrupted attempt may have moved them all.
    if attempts > 1 && migrated.is_null() {
        return;
    }
    assert!(
        migrated["moved"].as_u64() > Some(0) || attempts > 1,
        "{migrated}"
    );
    assert_eq!(migrated["waits"], json!([]), "all moved");
}

#[test]
fn migration_under_load_loses_nothing_of_an_actor() {
    migrate_under_load(WORKER);
}

#[test]
fn migration_under_load_loses_nothing_of_a_tree() {
    migrate_under_load(TREE_WORKER);
}

fn migrate_under_load(script: &str) {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[(FILE, script)]);
    let load = Load {
        seed: seed(),
        ..Load::default()
    };
    let mut oracle = Oracle::start(&cluster.urls(), load);
    oracle.await_progress(2 * PROGRESS, TIMEOUT);
    for round in 1..=3 {
        // The new script is different but equivalent.
        let source = script.replace("m.amount", &format!("m.amount + {round} - {round}"));
        oracle.mark(&format!("new code, {round}"));
        migrate_all(&cluster.nodes[round % 3].url(), &source);
        oracle.await_progress(PROGRESS, TIMEOUT);
        let leader = cluster.leader_of("Tally", "c0");
        oracle.mark("kill -9 of a leader");
        cluster.nodes[leader].kill();
        oracle.await_progress(PROGRESS, TIMEOUT);
        cluster.nodes[leader].restart();
    }
    let verdict = oracle.finish();
    cluster.await_equal_replicas(TIMEOUT);
    verdict.assert_holds();
    let verified = troupe(&["verify", "Tally", "--url", &cluster.any().url()]);
    verified.expect_code(0).prints(&["all as recorded"]);
}

const BASKET: &str = r#"
export const Basket = act((self, { outbox }) => withState(() => ({ items: 0 }), basket => whileLoop(() =>
  waitFor(m => m.add, m => sequence(() => [
    modifyState(basket, b => ({ ...b, items: b.items + 1 })), send(outbox, basket)])))), { key: m => m.who });
"#;

#[test]
fn a_dry_run_reports_outcomes_and_remedies() {
    let cluster = Cluster::single(&Options::default());
    let directory = tempfile::tempdir().unwrap();
    let url = cluster.any().url();
    let deploy = |source: &str, arguments: &[&str]| {
        std::fs::write(directory.path().join("basket.js"), source).unwrap();
        let mut command = std::process::Command::new(tests::cluster::troupe_binary());
        command
            .current_dir(&directory)
            .args(["deploy", "basket.js", "--url", &url]);
        run(command.args(arguments))
    };
    deploy(BASKET, &["--dry-run"])
        .expect_code(0)
        .prints(&["no running instances need to be migrated"]);
    deploy(BASKET, &[]).expect_code(0);
    for who in ["ann", "bob"] {
        let message = format!(r#"{{ "add": 1, "who": "{who}" }}"#);
        troupe(&["send", "Basket", &message, "--url", &url]).expect_code(0);
    }
    let limit = BASKET.replace("{ items: 0 }", "{ items: 0, limit: 9 }");
    let report = deploy(&limit, &["--dry-run"]).expect_code(1);
    report.prints(&["basket.js:3", "has different properties", "ann"]);
    let versioned = limit.replace(
        "send(outbox, basket)])))), {",
        "send(outbox, basket)]))), { version: 2, migrate: old => ({ ...old, limit: 9 }) }), {",
    );
    for word in [
        "basket.js:3  waitFor(",
        "increase its `version`",
        "--accept shape",
    ] {
        assert!(report.stderr.contains(word), "{}", report.stderr);
    }
    let accepted = ["--dry-run", "--accept", "shape", "--output", "json"];
    deploy(&limit, &accepted).expect_code(0);
    deploy(&versioned, &["--dry-run"]).expect_code(0).prints(&[
        "continue at basket.js:3",
        r#"after   {"items":1,"limit":9}"#,
    ]);
    let older = deploy(&versioned, &[]).expect_code(0).stderr;
    assert!(
        older.contains("2 running instances of Basket stay on the older program"),
        "{older}"
    );
    deploy(&versioned, &["--migrate"])
        .expect_code(0)
        .prints(&["migrated 2 running instances of Basket"]);
    let shown = troupe(&["get", "Basket/ann", "--url", &url]).expect_code(0);
    shown.prints(&[r#"{"items":1,"limit":9}"#]);
    let history = troupe(&["history", "Basket/ann", "--url", &url]).expect_code(0);
    history.prints(&["moved"]);
    let gone = "export const Basket = act(() => waitFor(m => m.other, () => noop()), { key: m => m.who });";
    let report = deploy(gone, &["--migrate"]).expect_code(1);
    report.prints(&[
        "migrated 0 running instances",
        "2 not migrated at basket.js:3",
    ]);
}

const STEPS: &str = r#"
const Step = act((self, { outbox }) => waitFor(m => m.go, () => send(outbox, "WORK")));
export const NAME = act((self, { outbox }) => whileLoop(() =>
  waitFor(m => m.start, () => spawn(Step, 1, step => send(outbox, { step })))), { daemon: true });
"#;

#[test]
fn children_migrate_only_with_their_own_script() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let script = |name: &str, work: &str| STEPS.replace("NAME", name).replace("WORK", work);
    let deploy = |name: &str, work: &str| {
        let files = json!([{ "name": format!("{name}.js"), "source": script(name, work) }]);
        let body = json!({ "files": files, "migrate": {} });
        node.post("/v1/programs", &body).expect(200).body["migrated"].clone()
    };
    deploy("Shipping", "parcel sent");
    let url = cluster.any().url();
    let start = [
        "send",
        "Shipping",
        r#"{ "start": 1 }"#,
        "--wait",
        "turn",
        "--url",
        &url,
    ];
    troupe(&start).expect_code(0);
    assert_eq!(
        deploy("Billing", "card charged"),
        Value::Null,
        "another script's children are not migrated"
    );
    let migrated = deploy("Shipping", "parcel sent at last");
    let moved = |name: &str| {
        let mut all = migrated.as_array().unwrap().iter();
        all.find(|one| one["name"] == name).unwrap()["moved"].clone()
    };
    assert_eq!((moved("Step"), moved("Shipping")), (json!(1), json!(1)));
    let back = troupe(&["rollback", "Shipping", "--url", &url]).expect_code(0);
    back.prints(&[
        "1 running instance of Step",
        "1 running instance of Shipping",
    ]);
}

#[test]
fn a_deploy_is_rolled_back_and_unmigratable_runs_restart() {
    let cluster = Cluster::single(&Options::default());
    let url = cluster.any().url();
    let node = cluster.any().http();
    let items = |who: &str| {
        let shown = node.get(&format!("/v1/workers/Basket/instances/{who}"));
        shown.expect(200).body["state"][0]["items"].clone()
    };
    let add = |who: &str| {
        let message = format!(r#"{{ "add": 1, "who": "{who}" }}"#);
        troupe(&["send", "Basket", &message, "--wait", "turn", "--url", &url]).expect_code(0);
    };
    let back = |arguments: &[&str]| {
        let rollback = ["rollback", "Basket", "--url", &url];
        troupe(&[&rollback[..], arguments].concat())
    };
    cluster.deploy(&[("basket.js", BASKET)]);
    let first = back(&[]).expect_code(1);
    assert!(
        first.stderr.contains("no previous program"),
        "{}",
        first.stderr
    );
    add("ann");
    add("bob");
    let twice = BASKET.replace("b.items + 1", "b.items + 2");
    let files = json!([{ "name": "basket.js", "source": twice }]);
    let body = json!({ "files": files, "migrate": {} });
    node.post("/v1/programs", &body).expect(200);
    add("ann");
    assert_eq!(items("ann"), 3);
    back(&["--dry-run"])
        .expect_code(0)
        .prints(&["continue at basket.js:3"]);
    add("ann");
    assert_eq!(items("ann"), 5, "a dry run changes nothing");
    back(&[]).expect_code(0).prints(&[
        "rolled Basket back to program",
        "from basket.js",
        "migrated 2 running instances of Basket",
    ]);
    add("ann");
    assert_eq!(items("ann"), 6);
    let end = back(&[]).expect_code(1);
    assert!(end.stderr.contains("no previous program"), "{}", end.stderr);

    // The new script's `waitFor` corresponds to none in the old script, so waiting instances have nowhere to resume.
    let other =
        "export const Basket = act((self, { outbox }) => withState(() => ({ items: 0 }), basket =>
      waitFor(m => m.open, () => send(outbox, basket))), { key: m => m.who });";
    let files = json!([{ "name": "basket.js", "source": other }]);
    let body = json!({ "files": files, "migrate": { "restart": true } });
    let answer = node.post("/v1/programs", &body).expect(200).body;
    assert_eq!(answer["migrated"][0]["restarted"], 2, "{answer}");
    assert_eq!(items("ann"), 6, "a state with the same name is kept");
}

#[test]
fn queued_runs_start_when_a_migration_removes_the_limit() {
    let cluster = Cluster::single(&Options::default());
    let job = |options: &str| {
        format!(
            "export const Job = act((self, {{ outbox }}) => sequence(() => [send(outbox, 'begins'), delay('1h')]){options});"
        )
    };
    cluster.deploy(&[(FILE, &job(", { limit: { runs: 1 } }"))]);
    let node = cluster.any().http();
    for key in ["a", "b", "c"] {
        let path = "/v1/workers/Job/instances?wait=turn";
        node.post(path, &json!({ "key": key })).expect(200);
    }
    let body = json!({ "files": [{ "name": FILE, "source": job("") }], "migrate": {} });
    let migrated = node.post("/v1/programs", &body).expect(200).body["migrated"].clone();
    assert_eq!(
        migrated,
        json!([{ "name": "Job", "moved": 3, "waits": [] }])
    );
    for key in ["a", "b", "c"] {
        let path = format!("/v1/workers/Job/instances/{key}/outbox");
        let sent = node.get(&path).expect(200).body["messages"].clone();
        assert_eq!(sent.as_array().map(Vec::len), Some(1), "{key}: {sent}");
    }
}
