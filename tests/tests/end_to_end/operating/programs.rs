//! Tests that a group stores each program once, and that only unused programs are removed.

use std::fmt::Write;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options, troupe};
use tests::random::Random;
use tests::wait::{TIMEOUT, until};

fn run(cluster: &Cluster, line: &str) -> Value {
    let url = cluster.any().url();
    let options = ["--url", &url, "--output", "json"];
    troupe(&line.split(' ').chain(options).collect::<Vec<_>>())
        .expect_code(0)
        .json()
}

/// Deploys a version of a worker whose children run in all shards, and returns its hash.
fn deploy(cluster: &Cluster, version: usize, padding: &str) -> String {
    let source = format!(
        "import {{ spawn, until, workflow }} from 'troupe';
         const Part = workflow(async () => {version});
         export const Job = workflow(class {{
           async run() {{ await until(() => this.results); }}
           async parts() {{ return this.results = await Promise.all([1, 2, 3, 4, 5, 6].map(() => spawn(Part))); }}
         }}); // {padding}"
    );
    let deployed = cluster.deploy(&[("job.js", &source)]);
    deployed["programs"][0]["hash"].as_str().unwrap().to_owned()
}

#[test]
fn versions_share_their_storage_and_survive_a_split_and_a_restore() {
    let mut cluster = Cluster::single(&Options::default());
    let (mut random, mut padding) = (Random::new(1), String::new());
    while padding.len() < 400_000 {
        write!(padding, "{:x}", random.bits()).unwrap();
    }
    let directory = tempfile::tempdir().unwrap();
    let back_up = |cluster: &Cluster, name: &str| {
        let path = directory.path().join(name);
        run(cluster, &format!("backup --to {}", path.display()));
        path
    };
    let start_version = |version: usize| {
        deploy(&cluster, version, &padding);
        run(&cluster, &format!("start Job --key {version}"));
    };
    start_version(0);
    let first = back_up(&cluster, "first.backup");
    (1..4).for_each(start_version);
    run(&cluster, "cluster split 0 --yes");
    assert_eq!(run(&cluster, "call Job/0 parts"), json!(vec![0; 6]));
    let backup = back_up(&cluster, "all.backup");
    // The system group and each group have a copy of what the versions share: two copies before, and three now.
    // Without sharing, there would be twelve. Each version adds the chunks around its edit, whose size varies with the runtime.
    let [before, now] = [&first, &backup].map(|path| path.metadata().unwrap().len());
    assert!(2 * now < 5 * before, "{now} bytes, after {before}");

    cluster.nodes[0].kill();
    cluster.nodes[0].lose_data();
    let data = cluster.nodes[0].data();
    troupe(&[
        "restore",
        backup.to_str().unwrap(),
        "--data",
        data.to_str().unwrap(),
        "--groups",
        "3",
    ])
    .expect_code(0);
    cluster.nodes[0].restart();
    for version in 1..4 {
        assert_eq!(
            run(&cluster, &format!("call Job/{version} parts")),
            json!(vec![version; 6])
        );
    }
}

#[test]
fn an_old_program_is_removed_unless_a_run_or_its_history_needs_it() {
    let mut cluster = Cluster::single(&Options::default());
    let running = deploy(&cluster, 0, "");
    run(&cluster, "start Job --key running");
    let ended = deploy(&cluster, 1, "");
    run(&cluster, "start Job --key ended");
    run(&cluster, "kill Job/ended");
    let unused = deploy(&cluster, 2, "");
    let recent: Vec<String> = (3..53)
        .map(|version| deploy(&cluster, version, ""))
        .collect();
    run(&cluster, "restart Job/ended");
    let exists = |cluster: &Cluster, hash: &str| {
        cluster
            .any()
            .http()
            .get(&format!("/v1/programs/Job/versions/{hash}"))
            .status
            == 200
    };
    until("the removal", 4 * TIMEOUT, || {
        (!exists(&cluster, &unused)).then_some(())
    });
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    assert!(
        [&running, &ended, &recent[0]]
            .iter()
            .all(|hash| exists(&cluster, hash))
    );
    assert_eq!(run(&cluster, "call Job/running parts"), json!(vec![0; 6]));
    run(&cluster, "verify Job --complete");
    assert_eq!(
        run(&cluster, "versions Job")["versions"]
            .as_array()
            .unwrap()
            .len(),
        50
    );

    assert_eq!(deploy(&cluster, 2, ""), unused);
    run(&cluster, "start Job --key again");
    assert_eq!(run(&cluster, "call Job/again parts"), json!(vec![2; 6]));
}
