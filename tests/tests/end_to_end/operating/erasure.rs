//! Tests `troupe erase`.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

const SCRIPT: &str = "
export const Person = act((self, { outbox }) => withState(() => null, last => whileLoop(() => waitFor(m => true, m => sequence([
  modifyState(last, computeState([m], m => () => m.throws ? m.not.there : m)),
  send(outbox, m),
  reply(m, m),
])))), { daemon: true, labels: last => ({ mail: last?.mail }) });
";

#[test]
fn an_erased_instance_is_in_no_later_backup() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("person.js", SCRIPT)]);
    let (http, url) = (cluster.nodes[0].http(), cluster.nodes[0].url());
    let send = |key: &str, body| {
        let sent = http.post(
            &format!("/v1/workers/Person/instances/{key}/messages"),
            &body,
        );
        assert!(sent.status < 300, "{}", sent.text);
    };
    send("gone", json!({ "mail": "secret@example.com" }));
    send("kept", json!({ "mail": "other@example.com" }));
    send(
        "gone",
        json!({ "mail": "secret@example.com", "throws": true }),
    );
    send("gone", json!({ "mail": "secret@example.com" }));
    let erase = |more: &[&str]| troupe(&[&["erase", "Person/gone", "--url", &url], more].concat());
    erase(&[]).expect_code(1).reports(&["E-running", "--force"]);
    erase(&["--force"])
        .expect_code(0)
        .prints(&["killed and erased Person/gone", "dead letter"]);
    erase(&["--force"])
        .expect_code(1)
        .reports(&["E-unknown-instance"]);
    let file = cluster.nodes[0].data().with_extension("backup");
    troupe(&["backup", "--to", file.to_str().unwrap(), "--url", &url]).expect_code(0);
    let backup = String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned();
    assert!(backup.contains("other@example.com") && !backup.contains("secret@example.com"));
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let http = cluster.nodes[0].http();
    http.get("/v1/workers/Person/instances/gone").expect(404);
    // The key can be used again.
    http.post(
        "/v1/workers/Person/instances/gone/messages",
        &json!({ "mail": "new" }),
    );
    until("a new instance", TIMEOUT, || {
        (http.get("/v1/workers/Person/instances/gone").body["state"][0]["mail"] == "new")
            .then_some(())
    });
}

#[test]
fn an_erased_instance_is_in_no_report_of_a_job() {
    let script = |options: &str| {
        format!(
            "import {{ sleep, workflow }} from 'troupe';
            export const Customer = workflow(class {{
              note = '';
              async run(note) {{ this.note = note; await sleep('1d'); }}
            }}, {{ {options} }});"
        )
    };
    let cluster = Cluster::single(&Options::default());
    let (http, url) = (cluster.nodes[0].http(), cluster.nodes[0].url());
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    let start = |key: &str, note: &str| run(&["start", "Customer", "--key", key, "--input", note]);
    let reports = || http.get("/v1/migrations").expect(200).text;
    cluster.deploy(&[("customer.js", script("").as_str())]);
    start("7", r#""confidential""#).expect_code(0);
    // The report of a migration shows the fields before and after their conversion.
    let converted = "version: 2, migrate: old => ({ note: `${old.note}.` })";
    cluster.deploy(&[("customer.js", script(converted).as_str())]);
    run(&["migrate", "Customer", "--dry-run"]).expect_code(0);
    start("8", r#""other""#).expect_code(0);
    run(&["erase", "Customer/8", "--force"]).expect_code(0);
    assert!(reports().contains("confidential"));
    run(&["erase", "Customer/7", "--force"]).expect_code(0);
    assert!(!reports().contains("confidential"));
    run(&["erase", "Customer/7"]).expect_code(1);
    let file = cluster.nodes[0].data().with_extension("backup");
    run(&["backup", "--to", file.to_str().unwrap()]).expect_code(0);
    assert!(!String::from_utf8_lossy(&std::fs::read(file).unwrap()).contains("confidential"));
}
