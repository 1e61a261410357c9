//! The cluster checks of `troupe doctor`: node, members, clocks, shards and reported problems.

use std::net::TcpStream;

use api::{ClusterView, NodeProblem, NodeView, ShardView};
use server::config::Config;
use server::secrets::{CERTIFICATE, find};

use super::Check;
use super::secrets::certificate_expiry;
use crate::arguments::{ClientArguments, Output};
use crate::authority::Authority;
use crate::client::Client;
use crate::commands::cluster::semantics::Hold;

/// Returns the URL of the node that runs with these settings.
pub(super) fn url(config: &Config) -> String {
    let secrets = config.secrets.as_deref();
    let scheme = match secrets.and_then(|directory| find(directory, CERTIFICATE)) {
        Some(_) => "https",
        None => "http",
    };
    format!("{scheme}://{}", reachable(&config.http))
}

pub(super) fn all(config: &Config) -> Vec<Check> {
    let url = url(config);
    match view(&url) {
        Ok(view) => {
            let mut checks = vec![serves(config, &view)];
            checks.extend(of(&view));
            checks
        }
        // The port is open, so the likely cause is authentication or TLS.
        Err(error) if TcpStream::connect(reachable(&config.http)).is_ok() => vec![Check::doubtful(
            "cluster",
            format!("{error:#}"),
            "set TROUPE_TOKEN_FILE to your token file and TROUPE_AUTHORITY to the CA certificate",
        )],
        Err(_) => vec![Check::good(
            "cluster",
            "not checked: no node is running at this address",
        )],
    }
}

/// Checks the cluster of the node at `url`.
pub(super) fn at(url: &str) -> Vec<Check> {
    const CHECK: &str = "node";
    match view(url) {
        Ok(view) => {
            let serves = obstacle(&view)
                .unwrap_or_else(|| Check::good(CHECK, format!("serving cluster {}", view.name)));
            let mut secrets = secrets(url);
            // Skip problems that the node has already reported.
            let own = view.nodes.iter().filter(|node| node.id == view.answered_by);
            let reported: Vec<_> = own.flat_map(|node| &node.problems).collect();
            secrets.retain(|check| reported.iter().all(|problem| problem.kind != check.what));
            let checks = std::iter::once(serves).chain(of(&view));
            checks.chain(secrets).collect()
        }
        Err(error) => vec![Check::bad(
            CHECK,
            format!("{error:#}"),
            "pass the URL of a running node with --url, or run `troupe doctor` without --url on the node's machine",
        )],
    }
}

fn view(url: &str) -> anyhow::Result<ClusterView> {
    client(url)?.get("/cluster")
}

pub(super) fn client(url: &str) -> anyhow::Result<Client> {
    client_in(url, "default")
}

pub(super) fn client_in(url: &str, namespace: &str) -> anyhow::Result<Client> {
    Ok(Client::new(&ClientArguments {
        url: url.to_owned(),
        output: Output::Table,
        namespace: namespace.to_owned(),
        authority: Authority::from_environment()?,
    }))
}

/// Checks the node's secrets directory and certificate through its metrics.
fn secrets(url: &str) -> Vec<Check> {
    let metrics = match client(url).and_then(|client| client.metrics()) {
        Ok(metrics) => metrics,
        Err(error) => {
            return vec![Check::doubtful(
                "metrics",
                format!("{error:#}"),
                "the certificate and secrets directory were not checked; allow /metrics through the proxy, or \
                 connect to the node directly",
            )];
        }
    };
    let value = |name: &str| {
        let mut lines = metrics.lines();
        let line = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.parse::<i64>().ok())
    };
    let left = value("troupe_certificate_seconds_left").map(certificate_expiry);
    let refused = value("troupe_secrets_refused").filter(|refused| *refused > 0);
    let refused = refused.map(|_| {
        Check::bad(
            "secrets",
            "the node is ignoring an invalid file in its secrets directory",
            "see the node's log for the file and position",
        )
    });
    refused.into_iter().chain(left).collect()
}

fn of(view: &ClusterView) -> Vec<Check> {
    if view.removed {
        // A removed node's view of the cluster is stale.
        Vec::new()
    } else {
        let reported = view
            .nodes
            .iter()
            .flat_map(|node| node.problems.iter().map(move |one| problem(node, one)));
        let checks = [nodes(view), clocks(view), shards(view)];
        checks
            .into_iter()
            .chain(paused(view))
            .chain(lagging(view))
            .chain(held_upgrade(view))
            .chain(reported)
            .collect()
    }
}

fn paused(view: &ClusterView) -> Option<Check> {
    view.paused.then(|| {
        Check::doubtful(
            "restore",
            "the cluster is paused: no requests are sent, no timers fire and no subscriptions run",
            "review the requests with `troupe cluster requests`, then run `troupe cluster resume`",
        )
    })
}

/// Converts a problem that a node reports into a check.
fn problem(node: &NodeView, problem: &NodeProblem) -> Check {
    let (what, hint) = subject_and_hint(problem);
    let found = format!("{}: {}", node.name, problem.message);
    if problem.warning {
        Check::doubtful(what, found, hint)
    } else {
        Check::bad(what, found, hint)
    }
}

fn subject_and_hint(problem: &NodeProblem) -> (&'static str, &'static str) {
    match problem.kind.as_str() {
        "disk" => (
            "disk",
            "free up disk space on that node; it rejects new work until then",
        ),
        "replica" if problem.warning => (
            "replica",
            "unless you restored that node's disk, check the disk",
        ),
        "replica" => (
            "replica",
            "a damaged replica is rebuilt automatically from an intact leader, but one that has stopped waits for \
             you; see the node's log and the error code's page",
        ),
        "clock" => (
            "clocks",
            "correct the clock; if it is right and ahead of the cluster's time, run `troupe cluster \
             confirm-clocks`; only a restore moves the cluster's time back",
        ),
        "subscription" => (
            "subscription",
            "fix the cause; the node retries automatically",
        ),
        "downtime" => (
            "clocks",
            "nothing, if the cluster was stopped for that long; if not, correct the clocks, and restore a backup \
             from before the start",
        ),
        "gap" => (
            "subscription",
            "publish those messages again if you can; a subject keeps none, so if each one matters, subscribe to \
             a stream (`jetstream:NAME`) with file storage and enough retention",
        ),
        "recovery" => (
            "recovery",
            "restart the missing nodes if you can; that node then catches up automatically",
        ),
        "service" => (
            "service",
            "start a process that provides it, or add capacity; `troupe services` shows who is listening",
        ),
        "repeat" => (
            "service",
            "nothing, if the service honours idempotency keys; if not, check the requests that the node's log lists, \
             and give their steps `idempotent: false`",
        ),
        "http" => (
            "encryption",
            "put tls.crt and tls.key in that node's secrets directory, or pass --plain-http if the network or a \
             proxy encrypts",
        ),
        "turn" if problem.warning => (
            "turn",
            "to stop a worker that delays others, use `troupe pause --all NAME` or `troupe kill --all NAME`",
        ),
        "turn" => ("turn", "see the error code's page"),
        "secrets" => ("secrets", "correct the file on that node"),
        "certificate" => (
            "certificate",
            "put a renewed certificate in that node's secrets directory",
        ),
        "backup" => ("backup", "fix the cause; the node retries automatically"),
        _ => ("node", "see that node's log"),
    }
}

/// Reports a held upgrade, which withholds the corrections of the new release.
fn held_upgrade(view: &ClusterView) -> Option<Check> {
    Hold::of(view).map(|hold| Check::doubtful("upgrade", hold.state, hold.next_step))
}

/// Reports replicas that lag far behind their leaders.
fn lagging(view: &ClusterView) -> Option<Check> {
    let is_behind = |node: &&NodeView| {
        let mut behind = view.shards.iter().flat_map(|shard| &shard.behind);
        behind.any(|one| one.node == node.id)
    };
    let nodes = view.nodes.iter().filter(is_behind);
    let names: Vec<&str> = nodes.map(|node| node.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        Check::doubtful(
            "replica",
            format!(
                "replicas on {} are far behind their leaders",
                names.join(", ")
            ),
            "`troupe cluster status` shows whether they are catching up",
        )
    })
}

/// Counts a shard's replicas that are reachable and neither diverged nor damaged.
fn working_replicas(view: &ClusterView, shard: &ShardView) -> usize {
    let works = |id: &&u64| {
        let mut nodes = view.nodes.iter();
        nodes.any(|node| node.id == **id && node.state != "silent")
            && !shard.fenced.contains(id)
            && !shard.damaged.contains(id)
    };
    shard.replicas.iter().filter(works).count()
}

const ELECTING: &str = "enough nodes are running to elect leaders; if this lasts, check their disks and the network between them";

/// Returns whether every group can elect a leader, so that a recovery could only lose data.
fn has_quorums(view: &ClusterView) -> bool {
    let is_damaged = |node: &NodeView| {
        node.problems
            .iter()
            .any(|it| it.kind == "replica" && !it.warning)
    };
    let working = view
        .nodes
        .iter()
        .filter(|node| node.state != "silent" && !is_damaged(node));
    let has_quorum = |shard: &ShardView| {
        !shard.stopped && 2 * working_replicas(view, shard) > shard.replicas.len()
    };
    2 * working.count() > view.nodes.len() && view.shards.iter().all(has_quorum)
}

/// Returns a failed check if the contacted node cannot serve requests: it was removed, lost the bus, or is not ready.
fn obstacle(view: &ClusterView) -> Option<Check> {
    const CHECK: &str = "node";
    let waits = view.waits.as_deref();
    if view.removed {
        let hint = "if you removed it, start it with another --data; otherwise keep its data and restart it";
        return Some(Check::bad(CHECK, waits.unwrap_or_default(), hint));
    }
    if view.off_bus {
        return Some(Check::bad(
            "bus",
            "the contacted node is disconnected from the bus",
            "start the NATS server or fix the network; nodes reconnect automatically",
        ));
    }
    let hint = if has_quorums(view) {
        ELECTING
    } else {
        "start the missing nodes; if they are permanently lost, see `troupe cluster recover --help`"
    };
    waits.map(|waits| Check::bad(CHECK, format!("not ready: {waits}"), hint))
}

/// Returns `hint` for unreachable nodes. If the bus is down, advises checking later, as healthy nodes look dead too.
fn silence_hint<'a>(view: &ClusterView, hint: &'a str) -> &'a str {
    if view.off_bus {
        "check again when the bus is reachable"
    } else {
        hint
    }
}

/// Replaces a wildcard listen address with loopback.
fn reachable(http: &str) -> String {
    match http.rsplit_once(':') {
        Some(("0.0.0.0" | "[::]", port)) => format!("127.0.0.1:{port}"),
        _ => http.to_owned(),
    }
}

fn serves(config: &Config, view: &ClusterView) -> Check {
    const CHECK: &str = "node";
    if let Some(obstacle) = obstacle(view) {
        return obstacle;
    }
    if view.name == config.cluster {
        Check::good(CHECK, format!("serving cluster {}", view.name))
    } else {
        Check::bad(
            CHECK,
            format!(
                "a node of the cluster `{}` is listening on {}",
                view.name, config.http
            ),
            format!(
                "these settings are for the cluster `{}`; choose another --http address",
                config.cluster
            ),
        )
    }
}

fn nodes(view: &ClusterView) -> Check {
    const CHECK: &str = "members";
    let silent: Vec<&str> = view
        .nodes
        .iter()
        .filter(|node| node.state == "silent")
        .map(|node| node.name.as_str())
        .collect();
    let all = view.nodes.len();
    let mut live = view.nodes.iter().filter(|node| node.state != "silent");
    let hint = if live.any(|node| silent.contains(&node.name.as_str())) {
        "a node has returned without its data, as a new member with the same name; restart it with `--replace-member`, or use `troupe cluster drain` and `troupe cluster remove` with the id of the silent member"
    } else if has_quorums(view) {
        "start them; if one is permanently lost, use `troupe cluster drain` and `troupe cluster remove`"
    } else {
        "start them; if one is permanently lost, use `troupe cluster drain` and `troupe cluster remove`, or without a quorum `troupe cluster recover`"
    };
    if silent.is_empty() {
        Check::good(CHECK, format!("all {all} are reachable"))
    } else {
        Check::bad(
            CHECK,
            format!(
                "{} of {all} are silent: {}",
                silent.len(),
                silent.join(", ")
            ),
            silence_hint(view, hint),
        )
    }
}

fn clocks(view: &ClusterView) -> Check {
    const CHECK: &str = "clocks";
    let wrong: Vec<&str> = view
        .nodes
        .iter()
        .filter(|node| node.wrong_clock)
        .map(|node| node.name.as_str())
        .collect();
    let furthest = view.nodes.iter().filter_map(|node| node.clock_ahead_ms);
    let furthest = furthest.map(i64::abs).max().unwrap_or(0);
    if wrong.is_empty() {
        Check::good(CHECK, format!("within {furthest} ms of the cluster's time"))
    } else {
        Check::bad(
            CHECK,
            format!(
                "out of sync on {}, by up to {furthest} ms from the cluster's time",
                wrong.join(", ")
            ),
            "synchronize them with NTP; these nodes cannot lead shards until then",
        )
    }
}

fn shards(view: &ClusterView) -> Check {
    const CHECK: &str = "shards";
    let all = view.shards.len();
    let leaderless = view.shards.iter().filter(|shard| shard.leader.is_none());
    let leaderless = leaderless.count();
    let stopped = view.shards.iter().filter(|shard| shard.stopped).count();
    let wanted = (view.replicas as usize).min(view.nodes.len());
    let under_replicated = view
        .shards
        .iter()
        .filter(|shard| working_replicas(view, shard) < wanted);
    let under_replicated = under_replicated.count();
    if leaderless + stopped > 0 {
        let hint = if has_quorums(view) {
            ELECTING
        } else {
            "start the nodes that have their replicas, which `troupe cluster status` lists; if they are lost, see `troupe cluster recover`"
        };
        return Check::bad(
            CHECK,
            format!("{leaderless} of {all} have no leader, {stopped} have stopped"),
            silence_hint(view, hint),
        );
    }
    match under_replicated {
        0 => Check::good(
            CHECK,
            format!("all {all} have a leader and {wanted} replicas"),
        ),
        _ => Check::doubtful(
            CHECK,
            format!("{under_replicated} of {all} have fewer than {wanted} working replicas"),
            "the cluster adds replicas on nodes with free capacity; `troupe cluster status` shows the progress",
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Returns a two-node cluster in which one node is unreachable. The fields in `more` override the defaults.
    fn cluster_view(more: &serde_json::Value) -> ClusterView {
        let node = |id: u64, state: &str| json!({ "id": id, "name": format!("node-{id}"), "http": "", "state": state, "leads": 0, "replicas": 0 });
        let mut view = json!({
            "name": "main", "id": "1", "answered_by": 1, "shards": [],
            "nodes": [node(1, "live"), node(2, "silent")],
        });
        for (name, value) in more.as_object().unwrap() {
            view[name] = value.clone();
        }
        serde_json::from_value(view).unwrap()
    }

    fn hints(view: &ClusterView) -> String {
        let checks = obstacle(view).into_iter().chain(of(view));
        let hints = checks.filter_map(|check| check.hint);
        hints.collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn node_that_returns_without_its_data_gets_a_replacement_hint() {
        let mut view = cluster_view(&json!({}));
        assert!(!hints(&view).contains("--replace-member"));
        view.nodes[0].name = view.nodes[1].name.clone();
        assert!(hints(&view).contains("--replace-member"));
    }

    #[test]
    fn a_living_quorum_without_a_leader_gets_no_recovery_hint() {
        let shard = json!({ "id": 0, "replicas": [1, 2, 3], "applied": 9, "state_hash": "" });
        let mut view =
            cluster_view(&json!({ "replicas": 3, "shards": [shard], "waits": "no leader" }));
        view.nodes.push(NodeView {
            id: 3,
            name: "node-3".to_owned(),
            ..view.nodes[0].clone()
        });
        assert!(!hints(&view).contains("recover"), "{}", hints(&view));
        view.shards[0].damaged = vec![3];
        assert!(hints(&view).contains("recover"));
    }

    #[test]
    fn removed_node_gets_no_recovery_hint() {
        let view = cluster_view(&json!({ "removed": true, "waits": "this node was removed" }));
        let hints = hints(&view);
        assert!(
            hints.contains("--data") && !hints.contains("recover"),
            "{hints}"
        );
    }

    #[test]
    fn problems_of_other_nodes_and_damaged_replicas_are_not_good() {
        let mut view = cluster_view(&json!({ "replicas": 2, "shards": [
            { "id": 0, "leader": 1, "replicas": [1, 2], "applied": 9, "state_hash": "" },
        ] }));
        view.nodes[1].state = "live".to_owned();
        let faults = |view: &ClusterView| {
            let mut checks = of(view);
            checks.retain(|check| check.hint.is_some());
            checks
                .into_iter()
                .map(|check| check.found)
                .collect::<Vec<_>>()
        };
        assert!(faults(&view).is_empty());
        view.shards[0].damaged.push(2);
        view.nodes[1].problems.push(NodeProblem {
            kind: "disk".to_owned(),
            message: "the disk is full".to_owned(),
            warning: false,
        });
        let expected = [
            "1 of 1 have fewer than 2 working replicas",
            "node-2: the disk is full",
        ];
        assert_eq!(faults(&view), expected);
    }

    #[test]
    fn a_held_upgrade_names_the_nodes_of_the_earlier_release() {
        let mut view = cluster_view(&json!({ "semantics": 4 }));
        assert!(!hints(&view).contains("finalize"));
        view.upgrade_held = true;
        (view.nodes[0].semantics, view.nodes[1].semantics) = ([1, 5], [1, 4]);
        assert!(hints(&view).contains("upgrade node-2, then run `troupe cluster finalize`"));
    }

    #[test]
    fn no_removal_hint_while_the_bus_is_down() {
        let away = cluster_view(&json!({ "off_bus": true }));
        assert_eq!(obstacle(&away).unwrap().what, "bus");
        let waits = cluster_view(&json!({ "off_bus": true, "waits": "no quorum" }));
        for view in [away, waits] {
            let hints = hints(&view);
            assert!(hints.contains("NATS"), "{hints}");
            assert!(
                !hints.contains("remove") && !hints.contains("recover"),
                "{hints}"
            );
        }
        let connected = hints(&cluster_view(&json!({})));
        assert!(connected.contains("remove"), "{connected}");
    }
}
