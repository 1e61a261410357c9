//! Tests that this version opens the data directories that earlier versions wrote (in `tests/released`), reads the same
//! state from them, and continues running their instances.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};
use tests::cluster::{HttpClient, Node, repository};
use tests::wait::{TIMEOUT, assert_eventually};

/// Returns the subdirectories of `tests/released`, one for each on-disk format version.
fn formats() -> Vec<PathBuf> {
    let entries = std::fs::read_dir(repository().join("tests/released")).unwrap();
    let mut formats: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    formats.retain(|path| path.is_dir());
    formats.sort();
    assert!(!formats.is_empty(), "tests/released has no data");
    formats
}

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

#[test]
fn data_of_earlier_versions_opens_and_accepts_messages() {
    for format in formats() {
        let directory = tempfile::tempdir().unwrap();
        let node = opened(&format, directory.path());
        let http = node.http();
        compare(&http, &format);
        let listed = |query: &str| {
            let page = http.get(&format!("/v1/instances?{query}")).body;
            Some(page["instances"].as_array()?.len()).filter(|_| page["indexing"].is_null())
        };
        assert_eventually("the instances to be indexed", TIMEOUT, || {
            listed("order=newest")
                .filter(|count| *count > 0 && Some(*count) == listed("order=address"))
        });
        let counted = || http.get(&path("Tally/counting")).expect(200).body["state"][0].as_u64();
        let before = counted().expect("the counter has a state");
        let add = http.post(
            &format!("{}/messages?wait=turn", path("Tally/counting")),
            &json!({ "amount": 1 }),
        );
        add.expect(200);
        assert_eventually("the counter to increase", TIMEOUT, || {
            (counted() == Some(before + 1)).then_some(())
        });
    }
}
