//! Tests that a node with a corrupt log reports the file and offset and does not start, while the other nodes keep
//! serving, and that a node can return to an earlier copy of its data.

use std::fs::OpenOptions;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};

use serde_json::json;
use tests::cluster::{Cluster, Node, Options, troupe, view};
use tests::wait::{TIMEOUT, until};

use crate::scripts::COUNTER;

/// Flips a bit in the written part of the node's first log segment, and returns the segment's path.
fn flip_a_byte(node: &Node) -> PathBuf {
    let path = first_segment(&node.data().join("log"));
    let mut file = OpenOptions::new()
        .read(true)
        .write(true)
        .open(&path)
        .unwrap();
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).unwrap();
    // The rest of a segment is preallocated zeros.
    let used = bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .expect("a segment holds something");
    let position = used / 3;
    file.seek(SeekFrom::Start(u64::try_from(position).unwrap()))
        .unwrap();
    file.write_all(&[bytes[position] ^ 0x40]).unwrap();
    file.sync_all().unwrap();
    println!("byte {position} of {used} flipped in {}", path.display());
    path
}

/// Returns the oldest log segment that contains records.
fn first_segment(directory: &Path) -> PathBuf {
    let mut files: Vec<PathBuf> = std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    files.retain(|path| {
        std::fs::read(path)
            .unwrap()
            .iter()
            .filter(|byte| **byte != 0)
            .count()
            > 4096
    });
    files.sort();
    files.into_iter().next().expect("a log with records")
}

#[test]
fn a_node_with_a_corrupt_log_does_not_start_and_the_others_continue() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[COUNTER]);
    let add = |cluster: &Cluster, number: usize| {
        let body = json!({ "type": "add", "name": format!("k{}", number % 20), "amount": 1 });
        cluster
            .any()
            .http()
            .post("/v1/workers/Counter/messages?wait=turn", &body)
            .expect(200);
    };
    for number in 0..40 {
        add(&cluster, number);
    }
    cluster.nodes[2].kill();
    let segment = flip_a_byte(&cluster.nodes[2]);
    let before = cluster.nodes[2].output().len();
    cluster.nodes[2].start();
    let status = cluster.nodes[2].await_exit();
    let output = cluster.nodes[2].output()[before..].to_owned();
    println!("{}", output.trim_end());
    assert_eq!(status.code(), Some(1), "{output}");
    let name = segment.file_name().unwrap().to_string_lossy().into_owned();
    assert!(
        output.contains(&name),
        "the file {name} is not named: {output}"
    );
    assert!(
        output.contains("offset") && !output.contains("panicked"),
        "{output}"
    );

    for number in 0..20 {
        add(&cluster, number);
    }
    for key in 0..20 {
        let path = format!("/v1/workers/Counter/instances/k{key}");
        assert_eq!(
            cluster.nodes[1].http().get(&path).expect(200).body["state"][0]["sum"],
            3
        );
    }
    until("the other nodes to report it as silent", TIMEOUT, || {
        let view = view(&cluster.nodes[0])?;
        (view.member("node-3")?.state == "silent").then_some(())
    });
    replace_it(&mut cluster);
    add(&cluster, 0);
}

/// Replaces node-3 as an operator would: restarts it without data, then drains and removes its old node id.
fn replace_it(cluster: &mut Cluster) {
    let before = view(&cluster.nodes[0]).unwrap();
    let old = before.member("node-3").unwrap().id.to_string();
    cluster.nodes[2].lose_data();
    cluster.nodes[2].restart();
    let url = cluster.nodes[0].url();
    troupe(&["cluster", "drain", &old, "--url", &url]).expect_code(0);
    until("the old node to be removed", TIMEOUT, || {
        let removed = troupe(&["cluster", "remove", &old, "--url", &url]);
        (removed.code == 0).then_some(())
    });
    cluster.await_equal_replicas(TIMEOUT);
    let after = view(&cluster.nodes[0]).unwrap();
    assert_eq!(after.nodes.len(), 3);
    let new = after.member("node-3").unwrap();
    assert_eq!((new.state.as_str(), new.replicas), ("live", 16));
}

#[test]
fn a_node_that_is_restored_from_an_earlier_copy_loses_no_new_message() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[COUNTER]);
    let data = cluster.nodes[2].data();
    let copy = data.with_extension("copy");
    // The node numbers its requests from the same start each time.
    let add_twenty = |node: &Node| {
        let path = "/v1/workers/Counter/messages?wait=turn";
        let body = json!({ "type": "add", "name": "shared", "amount": 1 });
        let responses = (0..20).map(|_| node.http().post(path, &body).expect(200));
        responses
            .map(|it| it.text_of("message"))
            .collect::<Vec<_>>()
    };
    cluster.nodes[2].stop();
    let mut command = std::process::Command::new("cp");
    assert!(
        command
            .arg("-a")
            .args([&data, &copy])
            .status()
            .unwrap()
            .success()
    );
    cluster.nodes[2].start();
    cluster.nodes[2].await_ready();
    let started = std::time::Instant::now();
    let before = add_twenty(&cluster.nodes[2]);

    cluster.nodes[2].stop();
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&copy, &data).unwrap();
    // Incarnations count seconds, and no real restore is that fast.
    until("the clock to advance", TIMEOUT, || {
        (started.elapsed().as_secs() >= 2).then_some(())
    });
    cluster.nodes[2].start();
    cluster.nodes[2].await_ready();
    let after = add_twenty(&cluster.nodes[2]);
    assert!(
        after.iter().all(|id| !before.contains(id)),
        "{before:?} {after:?}"
    );
}
