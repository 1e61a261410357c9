//! Tests large data: `troupe cluster compact`, incremental backups, queries of large objects, and deploys to many actors.

use std::path::Path;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Node, Options, troupe};
use tests::random::Random;

const SCRIPT: &str = r#"
import { actor, workflow } from "troupe";
export const Document = actor(class {
  text = "";
  save(text) { this.text = text; }
  get start() { return (this.text += "!").slice(0, 16) + this.text.length; }
});
export const Intake = workflow(async text => text.length);
"#;

const DOCUMENT_BYTES: usize = 32_000;

fn document(seed: u64) -> String {
    let mut random = Random::new(seed);
    let words = (0..DOCUMENT_BYTES / 16).map(|_| format!("{:016x}", random.bits()));
    words.collect()
}

fn save(node: &Node, key: u64, seed: u64) {
    let path = format!("/v1/workers/Document/instances/{key}/messages?wait=reply");
    let message = json!({ "type": "save", "args": [document(seed)] });
    node.http().post(&path, &message).expect(200);
}

fn text(node: &Node, key: u64) -> Value {
    let path = format!("/v1/workers/Document/instances/{key}");
    node.http().get(&path).expect(200).body["state"][0]["text"].take()
}

/// Returns whether any file below a directory has the text. An unoptimized search would take seconds for each log segment.
pub(super) fn contains(directory: &Path, text: &str) -> bool {
    let mut grep = std::process::Command::new("grep");
    grep.env("LC_ALL", "C").args(["-rqsaF", text]);
    grep.arg(directory).status().unwrap().success()
}

#[test]
fn a_compaction_removes_erased_data_from_every_node() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("documents.js", SCRIPT)]);
    let url = cluster.nodes[0].url();
    // No compression shortens a text without repetitions.
    let markers = ["Qz7Wx4Ek9Rm2Ty6U", "Ja8Sd3Fg5Hb1Kc0L"];
    for (key, marker) in markers.iter().enumerate() {
        let path = format!("/v1/workers/Document/instances/{key}/messages?wait=reply");
        let message = json!({ "type": "save", "args": [format!("<<{marker}>>{}", document(1))] });
        cluster.nodes[0].http().post(&path, &message).expect(200);
    }
    let compact = || {
        cluster.await_equal_replicas(tests::wait::TIMEOUT);
        troupe(&["cluster", "compact", "--url", &url])
            .expect_code(0)
            .prints(&["BEFORE", "complete"]);
        let found = |node: &Node| markers.map(|marker| contains(&node.data(), marker));
        Vec::from_iter(cluster.nodes.iter().map(found))
    };
    assert_eq!(compact(), [[true, true]; 3]);
    troupe(&["erase", "Document/0", "--force", "--url", &url]).expect_code(0);
    assert_eq!(compact(), [[false, true]; 3]);
    assert_eq!(
        text(&cluster.nodes[1], 1),
        format!("<<{}>>{}", markers[1], document(1))
    );

    cluster.grow(1);
    troupe(&["cluster", "drain", "node-3", "--url", &url]).expect_code(0);
    let copied = |marker: &str| contains(&cluster.nodes[3].data(), marker);
    assert_eq!(markers.map(copied), [false, true]);
}

#[test]
fn an_incremental_backup_has_the_changes_and_needs_its_base() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("documents.js", SCRIPT)]);
    let (node, directory) = (&mut cluster.nodes[0], tempfile::tempdir().unwrap());
    let path = |name: &str| directory.path().join(name).display().to_string();
    let [full, second, moved] = ["full.backup", "second.backup", "moved.backup"].map(path);
    let url = node.url();
    let backup = |more: &[&str]| troupe(&[&["backup", "--url", &url], more].concat());
    (0..40).for_each(|key| save(node, key, key));
    // This flushes the documents, which a backup would otherwise have as log entries.
    troupe(&["cluster", "compact", "--url", &url]).expect_code(0);
    backup(&["--to", &full]).expect_code(0);
    save(node, 3, 99);
    backup(&["--to", &second, "--since", &full])
        .expect_code(0)
        .prints(&["needs", "full.backup"]);
    let bytes = |file: &str| std::fs::metadata(file).unwrap().len();
    assert!(
        bytes(&second) < bytes(&full) / 10,
        "{} of {}",
        bytes(&second),
        bytes(&full)
    );
    backup(&["--to", &moved, "--since", &second])
        .expect_code(1)
        .reports(&["E-backup-base"]);

    node.kill();
    node.lose_data();
    std::fs::rename(&full, &moved).unwrap();
    let data = node.data().display().to_string();
    let restore = |more: &[&str]| troupe(&[&["restore", &second, "--data", &data], more].concat());
    restore(&[])
        .expect_code(1)
        .reports(&["E-backup-base", "full.backup", "--base"]);
    restore(&["--base", &moved]).expect_code(0);
    node.restart();
    assert_eq!([text(node, 3), text(node, 4)], [document(99), document(4)]);
    troupe(&[
        "backup",
        "--url",
        &node.url(),
        "--to",
        &full,
        "--since",
        &moved,
    ])
    .expect_code(1)
    .reports(&["another cluster"]);
}

#[test]
fn a_getter_of_a_large_object_sees_each_write_and_changes_nothing() {
    let mut cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("documents.js", SCRIPT)]);
    for seed in 1..=3 {
        save(&cluster.nodes[0], 1, seed);
        if seed == 3 {
            cluster.nodes[0].stop();
            cluster.nodes[0].restart();
        }
        for _ in 0..2 {
            let read = cluster.nodes[0]
                .http()
                .get("/v1/workers/Document/1/query/start");
            let expected = format!("{:.16}{}", document(seed), DOCUMENT_BYTES + 1);
            assert_eq!(read.expect(200).body["value"], expected);
        }
        assert_eq!(text(&cluster.nodes[0], 1), document(seed));
    }
}

#[test]
fn a_completed_workflow_still_compares_its_large_input() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("documents.js", SCRIPT)]);
    let start = |seed| {
        let request = json!({ "key": "1", "config": document(seed) });
        (cluster.nodes[0].http()).post("/v1/workers/Intake/instances?wait=outcome", &request)
    };
    for _ in 0..2 {
        assert_eq!(start(1).body["outcome"]["result"], DOCUMENT_BYTES);
    }
    start(2).expect_problem(409, "E-start-conflict");
    troupe(&["replay", "Intake/1", "--url", &cluster.nodes[0].url()]).expect_code(0);
}

fn cells(more: &str, options: &str) -> String {
    format!(
        r#"import {{ actor, remote }} from "troupe";
            export const Cell = actor(class {{
              seen = [];
              note() {{ this.seen.push("first{more}"); return this.seen; }}
            }}, {{ {options} }});
            export const Maker = actor(class {{
              async make(first) {{ await Promise.all(Array.from({{ length: 300 }}, (_, at) => remote(Cell, first + at).note())); }}
            }});"#
    )
}

#[test]
fn a_deploy_leaves_many_actors_to_move_before_their_next_method() {
    const ACTORS: u64 = 2_100;
    let cluster = Cluster::single(&Options::default());
    let (http, url) = (cluster.nodes[0].http(), cluster.nodes[0].url());
    let call = |instance: &str, method: &str, argument: u64| {
        let path = format!(
            "/v1/workers/{}/messages?wait=reply",
            instance.replace('/', "/instances/")
        );
        http.post(&path, &json!({ "type": method, "args": [argument] }))
            .expect(200)
            .body
    };
    let running = || {
        let versions = http.get("/v1/programs/Cell/versions").body["versions"].take();
        Vec::from_iter(
            versions
                .as_array()
                .unwrap()
                .iter()
                .map(|it| it["running"].as_u64().unwrap()),
        )
    };
    cluster.deploy(&[("cells.js", &cells("", ""))]);
    (0..ACTORS)
        .step_by(300)
        .for_each(|first| drop(call("Maker/1", "make", first)));

    let moving = cluster.deploy(&[("cells.js", &cells(", then second", ""))])["moving"].take();
    assert_eq!(
        (&moving[0]["name"], &moving[0]["instances"]),
        (&json!("Cell"), &json!(ACTORS))
    );
    let job = moving[0]["job"].as_str().unwrap();
    troupe(&["jobs", job, "--cancel", "--url", &url]);
    let before = running();
    assert!(
        before[1] > ACTORS / 2 && before[0] + before[1] == ACTORS,
        "{before:?}"
    );
    for key in (0..ACTORS).step_by(100) {
        assert_eq!(
            call(&format!("Cell/{key}"), "note", 0),
            json!(["first", "first, then second"])
        );
    }

    // A conversion reaches every instance before the deploy returns.
    let converted = cluster.deploy(&[("cells.js", &cells("", "version: 2, migrate: old => old"))]);
    assert!(converted.get("moving").is_none());
    assert_eq!(running(), [ACTORS, 0, 0]);
    let last = cluster.deploy(&[(
        "cells.js",
        &cells(", last", "version: 2, migrate: old => old"),
    )]);
    let job = last["moving"][0]["job"].as_str().unwrap();
    troupe(&["jobs", job, "--url", &url]).expect_code(0);
    assert_eq!(running(), [ACTORS, 0, 0, 0]);
}
