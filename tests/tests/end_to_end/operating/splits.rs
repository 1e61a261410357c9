//! Tests what operators see of groups: splits by command and route, the status, metrics, and commands that name a shard.

use serde_json::{Value, json};
use tests::cluster::{Cluster, CommandOutput, Node, Options, troupe, view};
use tests::wait::{TIMEOUT, until};

const TALLY: (&str, &str) = (
    "tally.js",
    "import { actor } from 'troupe';
export const Tally = actor(class { total = 0; add(amount) { return this.total += amount; } });",
);
const SPLIT: &str = "/v1/cluster/split";
/// Enough instances to have some in every group.
const KEYS: u32 = 12;

fn options(settings: &str) -> Options {
    Options {
        settings: format!("split_after = \"never\"\n{settings}"),
        ..Options::default()
    }
}

fn command(node: &Node, words: &str) -> CommandOutput {
    let url = node.url();
    let words: Vec<&str> = words.split(' ').chain(["--url", &url]).collect();
    troupe(&words)
}

/// Returns the first and last shard of each group in a response.
fn ranges(body: &Value) -> Vec<(u64, u64)> {
    let number = |value: &Value| value.as_u64().unwrap();
    let groups = body["groups"].as_array().unwrap().iter();
    let ranges = groups.map(|group| (number(&group["first"]), number(&group["last"])));
    ranges.collect()
}

fn status(node: &Node) -> Value {
    node.http().get("/v1/cluster").expect(200).body
}

fn metric(node: &Node, name: &str) -> u64 {
    let text = node.http().get("/metrics").expect(200).text;
    let mut lines = text.lines();
    let value = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    value.unwrap().parse().unwrap()
}

/// Adds 1 to every instance, and checks that each then has the total `expected`.
fn add_to_all(node: &Node, expected: u64) {
    for key in 0..KEYS {
        let total = command(node, &format!("call Tally/{key} add 1")).expect_code(0);
        assert_eq!(total.json(), json!(expected), "Tally/{key}");
    }
}

#[test]
fn groups_are_split_by_command_and_route_and_merged_by_a_restore() {
    let mut cluster = Cluster::single(&options("shards = 8"));
    cluster.deploy(&[TALLY]);
    let node = &mut cluster.nodes[0];
    add_to_all(node, 1);
    let table = command(node, "cluster status").expect_code(0);
    table.prints(&["GROUP", "shards 0-7"]);
    let is_shard_row = |line: &&str| line.starts_with(|first: char| first.is_ascii_digit());
    assert_eq!(table.stdout.lines().filter(is_shard_row).count(), 8);

    let preview = command(node, "cluster split").expect_code(1);
    preview.prints(&["would split shards 0-7 into 0-3, 4-7"]);
    preview.reports(&["nothing was changed", "--yes"]);
    assert_eq!(ranges(&status(node)), [(0, 7)]);
    let done = command(node, "cluster split --yes").expect_code(0);
    done.prints(&["split shards 0-7 into 0-3, 4-7", "now has 2 groups"]);
    let done = command(node, "cluster split 7 --yes --output json").expect_code(0);
    assert_eq!(ranges(&done.json()), [(0, 3), (4, 5), (6, 7)]);
    let done = node.http().post(SPLIT, &json!({ "groups": 5 })).expect(200);
    let five = [(0, 0), (1, 1), (2, 3), (4, 5), (6, 7)];
    assert_eq!(ranges(&done.body), five);
    let repeated = command(node, "cluster split --groups 5").expect_code(0);
    repeated.prints(&["already has 5 groups"]);
    assert_invalid_splits_fail(node);
    add_to_all(node, 2);

    node.kill();
    node.restart();
    add_to_all(node, 3);
    let view = status(node);
    assert_eq!(ranges(&view), five);
    let shards = view["shards"].as_array().unwrap().iter();
    let groups: Value = shards.map(|shard| shard["group"].clone()).collect();
    assert_eq!(groups, json!([0, 1, 2, 2, 4, 4, 6, 6]));
    assert_eq!(metric(node, "troupe_groups"), 5);
    until("the node to lead all groups", TIMEOUT, || {
        (metric(node, "troupe_groups_led") == 5).then_some(())
    });
    assert_eq!(metric(node, "troupe_shards_led"), 8);
    assert_restore_regroups(node);
}

fn assert_invalid_splits_fail(node: &Node) {
    for (body, status, code) in [
        (json!({ "shard": 1 }), 409, "E-split-impossible"),
        (json!({ "groups": 9 }), 409, "E-split-impossible"),
        (json!({ "groups": 4 }), 409, "E-split-impossible"),
        (json!({ "shard": 8 }), 404, "E-shard-unknown"),
        (json!({ "shard": 2, "groups": 6 }), 400, "E-bad-request"),
    ] {
        node.http().post(SPLIT, &body).expect_problem(status, code);
    }
    let refused = command(node, "cluster split 0 --yes").expect_code(1);
    refused.reports(&["E-split-impossible", "the only shard of its group"]);
}

fn assert_restore_regroups(node: &Node) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("tally.backup");
    let file = file.to_str().unwrap();
    troupe(&["backup", "--to", file, "--url", &node.url()]).expect_code(0);
    let arguments = ["--cluster", "test", "--split-after", "never"].map(str::to_owned);
    let mut restored = Node::new("restored", &directory.path().join("node"), &arguments);
    let data = restored.data();
    let restore = |groups| {
        let data = data.to_str().unwrap();
        troupe(&["restore", file, "--data", data, "--groups", groups])
    };
    restore("9").expect_code(1).reports(&["expected 1 to 8"]);
    restore("2").expect_code(0);
    restored.start();
    restored.await_ready();
    assert_eq!(ranges(&status(&restored)), [(0, 3), (4, 7)]);
    add_to_all(&restored, 4);
}

#[test]
fn transfer_and_recover_take_any_shard_and_act_on_its_group() {
    let mut cluster = Cluster::start(3, &options("shards = 6\ngroups = 3"));
    cluster.deploy(&[TALLY]);
    let node = &cluster.nodes[0];
    let moved = command(node, "cluster transfer --shard 3 --to node-3").expect_code(0);
    moved.prints(&["node-3 leads shard 3 and the rest of its group (shards 2-3)"]);
    let view = status(node);
    assert_eq!(view["groups"][1]["leader"], view["shards"][3]["leader"]);
    assert_eq!(cluster.leader_of_shard(2), 2);
    add_to_all(node, 1);
    cluster.await_equal_replicas(TIMEOUT);

    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    let node = &cluster.nodes[0];
    until("two nodes to be silent", TIMEOUT, || {
        (metric(node, "troupe_nodes_silent") == 2).then_some(())
    });
    command(node, "cluster recover --system --from node-1 --yes").expect_code(0);
    let plan = command(node, "cluster recover --all --from node-1 --output json").expect_code(1);
    let plan = plan.json();
    let groups = plan.as_array().unwrap().iter();
    let groups: Value = groups.map(|one| one["group"].clone()).collect();
    let planned = ranges(&json!({ "groups": groups }));
    assert_eq!(planned, [(0, 1), (2, 3), (4, 5)]);
    let one = command(node, "cluster recover --shard 3 --from node-1 --yes").expect_code(0);
    one.prints(&["2-3", "recovered 2 shards"]);
    let rest = command(node, "cluster recover --all --from node-1 --yes").expect_code(0);
    rest.prints(&["0-1", "4-5", "recovered 4 shards"]);
    add_to_all(node, 2);
}

#[test]
fn both_halves_are_recovered_from_a_node_that_missed_the_split() {
    // With five nodes, the system group keeps its quorum when a group loses two of its three replicas.
    let mut cluster = Cluster::start(5, &options("shards = 4\ngroups = 1"));
    cluster.deploy(&[TALLY]);
    add_to_all(&cluster.nodes[0], 1);
    cluster.await_equal_replicas(TIMEOUT);
    let placed = view(&cluster.nodes[0]).unwrap();
    let (holders, others): (Vec<usize>, Vec<usize>) = (0..5).partition(|at| {
        let member = placed.member(&cluster.nodes[*at].name).unwrap();
        placed.shards[0].replicas.contains(&member.id)
    });
    let ([absent, first, second], observer) = (holders.try_into().unwrap(), others[0]);

    cluster.nodes[absent].kill();
    // Replicas move after a split, unless one of them is silent.
    until("the node to be silent", TIMEOUT, || {
        let is_seen = |at: usize| metric(&cluster.nodes[at], "troupe_nodes_silent") == 1;
        let mut running = (0..5).filter(|at| *at != absent);
        running.all(is_seen).then_some(())
    });
    until("the split", TIMEOUT, || {
        let node = cluster.nodes[observer].http();
        (node.post(SPLIT, &json!({ "groups": 2 })).status == 200).then_some(())
    });
    cluster.nodes[first].kill();
    cluster.nodes[second].kill();
    cluster.nodes[absent].start();

    let (observer, survivor) = (&cluster.nodes[observer], &cluster.nodes[absent].name);
    until("only the two lost nodes to be silent", TIMEOUT, || {
        let members = view(observer)?.nodes.into_iter();
        let silent = members.filter(|member| member.state == "silent");
        let names: Vec<String> = silent.map(|member| member.name).collect();
        (names.len() == 2 && !names.contains(survivor)).then_some(())
    });
    let recover = format!("cluster recover --all --from {survivor} --yes");
    let done = command(observer, &recover).expect_code(0);
    done.prints(&["recovered 4 shards"]);
    add_to_all(observer, 2);
    assert_eq!(ranges(&status(observer)), [(0, 1), (2, 3)]);
}
