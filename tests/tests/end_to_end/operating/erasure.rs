//! Tests `troupe erase`.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

use super::storage::contains;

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

const CLINIC: &str = "
import { actor, emit, instanceKey, queryOf, reactive, remote, spawn, workflow } from 'troupe';
export const Calendar = actor(class {
  reasons = new Map();
  book(patient, reason) { this.reasons.set(patient, { reason }); }
  forget(patient) { this.reasons.delete(patient); }
  count() { return this.reasons.size; }
});
export const Letter = workflow(async text => `Dear ${text}`);
export const Patient = actor(class {
  reason = '';
  get diagnosis() { return this.reason; }
  async visit(reason) {
    this.reason = reason;
    emit(reason);
    await remote(Calendar, 'north').book(instanceKey(), reason);
    return await spawn(Letter, reason);
  }
});
export const Chart = reactive((get, id) => `chart: ${get(queryOf(Patient, id, 'diagnosis'))}`);
";

/// No compression shortens a text without repetitions.
const ERASED: &str = "Qz7Wx4Ek9Rm2Ty6U";
const KEPT: &str = "Ja8Sd3Fg5Hb1Kc0L";

/// Lets two patients visit, and removes one of them from the calendar's state.
fn open_clinic(cluster: &Cluster) {
    cluster.deploy(&[("clinic.js", CLINIC)]);
    let http = cluster.nodes[0].http();
    let call = |instance: &str, method: &str, argument: &str| {
        let path = format!("/v1/workers/{instance}/messages?wait=reply");
        let message = json!({ "type": method, "args": [argument] });
        http.post(&path, &message).expect(200);
    };
    call("Patient/instances/ann", "visit", ERASED);
    call("Patient/instances/bob", "visit", KEPT);
    call("Calendar/instances/north", "forget", "ann");
    until("the chart", TIMEOUT, || {
        let chart = http.get("/v1/reactive/Chart?args=%5B%22ann%22%5D&wait=10000");
        chart.text.contains(ERASED).then_some(())
    });
}

#[test]
fn erased_data_leaves_every_file_by_itself_also_on_an_absent_node() {
    let mut cluster = Cluster::start(3, &Options::with_groups(2));
    open_clinic(&cluster);
    cluster.await_equal_replicas(TIMEOUT);
    // This flushes its state files too.
    cluster.nodes[2].stop();
    assert!(contains(&cluster.nodes[2].data(), ERASED));
    let url = cluster.nodes[0].url();
    let erase = |more: &[&str]| troupe(&[&["erase", "Patient/ann", "--url", &url], more].concat());
    erase(&["--dry-run"])
        .expect_code(0)
        .prints(&["Letter/", "Calendar/north"]);
    erase(&["--copies", "--force"])
        .expect_code(1)
        .reports(&["1 descendant", "--yes"]);
    erase(&["--copies", "--yes"])
        .expect_code(1)
        .reports(&["E-running"]);
    erase(&["--copies", "--force", "--yes"])
        .expect_code(0)
        .prints(&["killed and erased Patient/ann", "erased its children"]);
    cluster.nodes[2].restart();
    for node in &cluster.nodes {
        until("the wipe", 4 * TIMEOUT, || {
            node.output()
                .contains("erased data was wiped")
                .then_some(())
        });
    }
    for node in &cluster.nodes {
        until("the files to be clean", 4 * TIMEOUT, || {
            (!contains(&node.data(), ERASED)).then_some(())
        });
    }
    cluster.await_equal_replicas(TIMEOUT);
    let file = cluster.nodes[0].data().with_extension("backup");
    troupe(&["backup", "--to", file.to_str().unwrap(), "--url", &url]).expect_code(0);
    let backup = String::from_utf8_lossy(&std::fs::read(file).unwrap()).into_owned();
    assert!(backup.contains(KEPT) && !backup.contains(ERASED));
    troupe(&["call", "Calendar/north", "count", "--url", &url])
        .expect_code(0)
        .prints(&["1"]);
}

#[test]
fn subscribers_and_the_receivers_of_a_tree_are_recipients() {
    let cluster = Cluster::single(&Options::default());
    let readers = "
        import { waitForValue } from 'troupe';
        export const Reminder = workflow(async id => {
          await waitForValue(queryOf(Patient, id, 'diagnosis'), Boolean);
        });
        export const Review = workflow(async id => { await waitForValue(Chart(id), Boolean); });";
    let trees = "
        export const Inbox = act(() => whileLoop(() => waitFor(m => true)), { daemon: true });
        export const Form = act(() => waitFor(m => true, m => send(worker('Inbox', 'desk'), m)), { key: () => 1 });";
    open_clinic(&cluster);
    cluster.deploy(&[("clinic.js", &[CLINIC, readers].concat())]);
    cluster.deploy(&[("form.js", trees)]);
    let url = cluster.nodes[0].url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat()).expect_code(0);
    let form = json!({ "text": ERASED }).to_string();
    for reader in ["Reminder", "Review"] {
        run(&[
            "start", reader, "--key", "1", "--input", "\"ann\"", "--wait", "outcome",
        ]);
    }
    run(&["send", "Form", &form, "--wait", "turn"]);
    let recipients = ["Reminder/1", "Review/1", "Inbox/desk"];
    let has_copy = |it: &str| run(&["history", it, "-o", "json"]).stdout.contains(ERASED);
    until("the copies", TIMEOUT, || {
        recipients.into_iter().all(has_copy).then_some(())
    });
    run(&["erase", "Patient/ann", "--copies", "--force", "--yes"]).prints(&recipients[..2]);
    run(&["erase", "Form/1", "--copies", "--yes"]).prints(&recipients[2..]);
    assert!(!recipients.into_iter().any(has_copy));
}

const LAB: &str = "
import { resultOf, start, workflow } from 'troupe';
export const Lab = workflow(async sample => sample);
export const Reader = workflow(async key => (await resultOf(Lab, key)).length);
export const Visit = workflow(async sample => { await start(Lab, sample.slice(0, 1), sample); });
";

#[test]
fn started_workflows_and_the_readers_of_a_result_have_copies() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("lab.js", LAB)]);
    let url = cluster.nodes[0].url();
    let run = |line: &str| troupe(&[Vec::from_iter(line.split(' ')), vec!["--url", &url]].concat());
    let start = |worker: &str, key: &str, input: &str| {
        run(&format!(
            "start {worker} --key {key} --input \"{input}\" --wait outcome"
        ))
        .expect_code(0);
    };
    let has_copy = |it: &str| {
        run(&format!("history {it} -o json"))
            .stdout
            .contains(ERASED)
    };
    start("Visit", "first", ERASED);
    start("Visit", "second", ERASED);
    start("Reader", "1", "Q");
    assert!(has_copy("Lab/Q") && has_copy("Reader/1"));

    let refused = run("batch erase Visit/first --yes").expect_code(1);
    assert!((refused.stdout + &refused.stderr).contains("Lab/Q has a copy"));
    // The second start has found the run of the first.
    let second = run("erase Visit/second --dry-run -o json").json();
    assert_eq!(second["recipients"], json!(["Lab/Q"]));

    run("batch erase Visit/first --copies --yes").expect_code(0);
    run("get Lab/Q").expect_code(1);
    run("get Reader/1").expect_code(0);
    assert!(!has_copy("Reader/1"));
}

#[test]
fn a_restore_repeats_only_the_erasures_after_its_backup() {
    let mut cluster = Cluster::single(&Options::default());
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let [old, new, list, unlisted] = ["old.backup", "new.backup", "list.json", "data"].map(path);
    let url = cluster.nodes[0].url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    cluster.deploy(&[("clinic.js", CLINIC)]);
    // The patient who has this key in the backup is a later one.
    run(&["erase", "Patient/bob"]).expect_code(1);
    open_clinic(&cluster);
    run(&["backup", "--to", &old]).expect_code(0);
    run(&["erase", "Patient/ann", "--copies", "--force", "--yes"]).expect_code(0);
    let exported = run(&["cluster", "erasures"]).expect_code(0);
    assert!(!exported.stdout.contains("ann"));
    std::fs::write(&list, &exported.stdout).unwrap();
    troupe(&["restore", &old, "--data", &unlisted])
        .expect_code(0)
        .prints(&["no list of erasures"]);

    let node = &mut cluster.nodes[0];
    node.kill();
    node.lose_data();
    let data = node.data().display().to_string();
    troupe(&["restore", &old, "--data", &data, "--erasures", &list])
        .expect_code(0)
        .prints(&["repeated 3 erasures"]);
    node.restart();
    let url = node.url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    run(&["get", "Patient/ann"]).expect_code(1);
    run(&["get", "Patient/bob"]).expect_code(0).prints(&[KEPT]);
    assert_eq!(run(&["cluster", "erasures"]).json(), exported.json());
    run(&["backup", "--to", &new]).expect_code(0);
    assert!(!String::from_utf8_lossy(&std::fs::read(new).unwrap()).contains(ERASED));
}
