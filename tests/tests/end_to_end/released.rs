//! Tests of old data that the compatibility check in `tests/released` does not cover: semantics version 2, which no
//! release wrote, and building the instance index for data that predates it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{HttpClient, Node, repository};
use tests::wait::{TIMEOUT, until};

/// Unpacks the node data archived in the `format` directory and starts a node on it.
fn opened(format: &Path, directory: &Path) -> Node {
    let unpacked = Command::new("tar")
        .arg("-xJf")
        .arg(format.join("node-killed.tar.xz"))
        .arg("-C")
        .arg(directory)
        .status();
    assert!(unpacked.unwrap().success(), "tar unpacks {format:?}");
    let node = directory.join("node-1");
    std::fs::create_dir_all(directory.join("running")).unwrap();
    std::fs::rename(node, directory.join("running/data")).unwrap();
    let arguments = ["--cluster", "released", "--bus", "embedded"].map(str::to_owned);
    let mut node = Node::new("node-1", &directory.join("running"), &arguments);
    node.start();
    node.await_ready();
    node
}

fn path(address: &str) -> String {
    let (name, key) = address.split_once('/').unwrap();
    format!("/v1/workers/{name}/instances/{key}")
}

fn compare(http: &HttpClient, format: &Path) {
    let expected = std::fs::read_to_string(format.join("expected.json")).unwrap();
    let expected: BTreeMap<String, BTreeMap<String, Value>> =
        serde_json::from_str(&expected).unwrap();
    for (address, fields) in expected {
        let now = http.get(&path(&address)).expect(200).body;
        for (name, value) in fields {
            assert_eq!(now[&name], value, "`{name}` of {address} in {format:?}");
        }
    }
}

fn await_index(http: &HttpClient) {
    let listed = |order: &str| {
        let page = http.get(&format!("/v1/instances?limit=1000&order={order}"));
        page.body["indexing"]
            .is_null()
            .then_some(page.body["instances"].as_array()?.len())
    };
    until("the instances to be indexed", TIMEOUT, || {
        listed("newest").filter(|count| *count > 0 && Some(*count) == listed("address"))
    });
}

#[test]
fn data_of_semantics_version_2_opens_and_accepts_messages() {
    let format = repository().join("tests/formats/format-5-semantics-2");
    let directory = tempfile::tempdir().unwrap();
    let node = opened(&format, directory.path());
    let http = node.http();
    compare(&http, &format);
    await_index(&http);
    let counted = || http.get(&path("Tally/counting")).expect(200).body["state"][0].as_u64();
    let before = counted().expect("the counter has a state");
    let add = http.post(
        &format!("{}/messages?wait=turn", path("Tally/counting")),
        &json!({ "amount": 1 }),
    );
    add.expect(200);
    until("the counter to increase", TIMEOUT, || {
        (counted() == Some(before + 1)).then_some(())
    });
}

#[test]
fn instances_of_releases_without_an_index_are_indexed() {
    for name in ["format-5", "format-5-semantics-3"] {
        let format = repository().join("tests/released").join(name);
        let directory = tempfile::tempdir().unwrap();
        let node = opened(&format, directory.path());
        await_index(&node.http());
    }
}
