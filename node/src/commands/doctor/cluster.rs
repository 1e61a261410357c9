//! What `doctor` checks of the cluster, where the node of these settings runs, or of a node that is named.

use std::net::TcpStream;

use api::{ClusterView, NodeProblem, NodeView, ShardView};
use server::config::Config;
use server::secrets::{CERTIFICATE, find};

use super::Check;
use super::secrets::certificate_left;
use crate::arguments::{ClientArguments, Output};
use crate::authority::Authority;
use crate::client::Client;

/// The address of the node that runs with these settings.
pub(super) fn url(config: &Config) -> String {
    let secrets = config.secrets.as_deref();
    let scheme = match secrets.and_then(|folder| find(folder, CERTIFICATE)) {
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
        // Somebody is there, and does not tell this client.
        Err(error) if TcpStream::connect(reachable(&config.http)).is_ok() => vec![Check::doubtful(
            "cluster",
            format!("{error:#}"),
            "name your token in TROUPE_TOKEN_FILE, and the authority of its certificate in TROUPE_AUTHORITY",
        )],
        Err(_) => vec![Check::good(
            "cluster",
            "no node answers at that address, so that nothing more was checked",
        )],
    }
}

/// Checks the cluster of the node at an address.
pub(super) fn at(url: &str) -> Vec<Check> {
    const WHAT: &str = "node";
    match view(url) {
        Ok(view) => {
            let serves = obstacle(&view)
                .unwrap_or_else(|| Check::good(WHAT, format!("serves the cluster {}", view.name)));
            let mut secrets = secrets(url);
            // The node's own report has covered these.
            let own = view.nodes.iter().filter(|node| node.id == view.answered_by);
            let reported: Vec<_> = own.flat_map(|node| &node.problems).collect();
            secrets.retain(|check| reported.iter().all(|problem| problem.kind != check.what));
            let checks = std::iter::once(serves).chain(of(&view));
            checks.chain(secrets).collect()
        }
        Err(error) => vec![Check::bad(
            WHAT,
            format!("{error:#}"),
            "name a node that runs with --url; on its machine, `troupe doctor` without it checks more",
        )],
    }
}

fn view(url: &str) -> anyhow::Result<ClusterView> {
    client(url)?.get("/cluster")
}

pub(super) fn client(url: &str) -> anyhow::Result<Client> {
    Ok(Client::new(&ClientArguments {
        url: url.to_owned(),
        output: Output::Table,
        namespace: "default".to_owned(),
        authority: Authority::of_environment()?,
    }))
}

/// What a node says of its folder of secrets in its metrics.
fn secrets(url: &str) -> Vec<Check> {
    let metrics = match client(url).and_then(|client| client.metrics()) {
        Ok(metrics) => metrics,
        Err(error) => {
            return vec![Check::doubtful(
                "metrics",
                format!("{error:#}"),
                "its certificate and its folder of secrets were not checked: have whatever stands before the node let /metrics \
                 through, or ask the node itself",
            )];
        }
    };
    let value = |name: &str| {
        let mut lines = metrics.lines();
        let line = lines.find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.parse::<i64>().ok())
    };
    let left = value("troupe_certificate_seconds_left").map(certificate_left);
    let refused = value("troupe_secrets_refused").filter(|refused| *refused > 0);
    let refused = refused.map(|_| {
        Check::bad(
            "secrets",
            "the node ignores a file of its folder of secrets, because it has a mistake",
            "its log names the file and the place",
        )
    });
    refused.into_iter().chain(left).collect()
}

fn of(view: &ClusterView) -> Vec<Check> {
    match view.removed {
        // What such a node knows of the others is old.
        true => Vec::new(),
        false => {
            let reported = view
                .nodes
                .iter()
                .flat_map(|node| node.problems.iter().map(move |one| problem(node, one)));
            let checks = [nodes(view), clocks(view), shards(view)];
            checks
                .into_iter()
                .chain(lagging(view))
                .chain(reported)
                .collect()
        }
    }
}

/// A problem that a node reports of itself.
fn problem(node: &NodeView, problem: &NodeProblem) -> Check {
    let (what, hint) = match problem.kind.as_str() {
        "disk" => (
            "disk",
            "free space on that node; until then it accepts no new work",
        ),
        "replica" if problem.warning => (
            "replica",
            "unless you restored that node's disk, check the disk",
        ),
        "replica" => (
            "replica",
            "a damaged replica is rebuilt while another node leads with an intact one; if this persists, see the node's log and the page of the error code",
        ),
        "subscription" => (
            "subscription",
            "remove the cause; the node retries by itself",
        ),
        "secrets" => ("secrets", "correct the file on that node"),
        "certificate" => (
            "certificate",
            "put a new one into that node's folder of secrets",
        ),
        _ => ("node", "see that node's log"),
    };
    let found = format!("{}: {}", node.name, problem.message);
    match problem.warning {
        true => Check::doubtful(what, found, hint),
        false => Check::bad(what, found, hint),
    }
}

/// Replicas that are far behind their leaders.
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
            "`troupe cluster status` shows whether they catch up",
        )
    })
}

/// The replicas of a shard that take part in it.
fn working_replicas(view: &ClusterView, shard: &ShardView) -> usize {
    let works = |id: &&u64| {
        let mut nodes = view.nodes.iter();
        nodes.any(|node| node.id == **id && node.state != "silent")
            && !shard.fenced.contains(id)
            && !shard.damaged.contains(id)
    };
    shard.replicas.iter().filter(works).count()
}

/// What keeps the node that answers from its work, by which everything else is to be judged.
fn obstacle(view: &ClusterView) -> Option<Check> {
    const WHAT: &str = "node";
    let waits = view.waits.as_deref();
    if view.removed {
        let hint =
            "stop it, and give it another --data, or move its folder away: it joins as a new node";
        return Some(Check::bad(WHAT, waits.unwrap_or_default(), hint));
    }
    if view.off_bus {
        return Some(Check::bad(
            "bus",
            "the node that answers has no connection to it",
            "start the NATS server, or mend the network to it; nodes connect again by themselves",
        ));
    }
    let hint = "start the nodes that are missing; where they are gone for good, see `troupe cluster recover --help`";
    waits.map(|waits| Check::bad(WHAT, format!("it does not serve yet: {waits}"), hint))
}

/// What to do about nodes that are not heard. Without the bus nobody is, however well they are.
fn unheard<'a>(view: &ClusterView, hint: &'a str) -> &'a str {
    match view.off_bus {
        true => "look again when the bus is back",
        false => hint,
    }
}

/// An address that listens everywhere is asked here.
fn reachable(http: &str) -> String {
    match http.rsplit_once(':') {
        Some(("0.0.0.0" | "[::]", port)) => format!("127.0.0.1:{port}"),
        _ => http.to_owned(),
    }
}

fn serves(config: &Config, view: &ClusterView) -> Check {
    const WHAT: &str = "node";
    if let Some(obstacle) = obstacle(view) {
        return obstacle;
    }
    match view.name == config.cluster {
        true => Check::good(WHAT, format!("serves the cluster {}", view.name)),
        false => Check::bad(
            WHAT,
            format!(
                "a node of the cluster `{}` answers at {}",
                view.name, config.http
            ),
            format!(
                "these settings name the cluster `{}`: give another --http",
                config.cluster
            ),
        ),
    }
}

fn nodes(view: &ClusterView) -> Check {
    const WHAT: &str = "members";
    let silent: Vec<&str> = view
        .nodes
        .iter()
        .filter(|node| node.state == "silent")
        .map(|node| node.name.as_str())
        .collect();
    let all = view.nodes.len();
    match silent.is_empty() {
        true => Check::good(WHAT, format!("all {all} are heard")),
        false => Check::bad(
            WHAT,
            format!(
                "{} of {all} are silent: {}",
                silent.len(),
                silent.join(", ")
            ),
            unheard(
                view,
                "start them; one that is gone for good: `troupe cluster drain` and `remove`",
            ),
        ),
    }
}

fn clocks(view: &ClusterView) -> Check {
    const WHAT: &str = "clocks";
    let wrong: Vec<&str> = view
        .nodes
        .iter()
        .filter(|node| node.wrong_clock)
        .map(|node| node.name.as_str())
        .collect();
    let furthest = view.nodes.iter().filter_map(|node| node.clock_ahead_ms);
    let furthest = furthest.map(i64::abs).max().unwrap_or(0);
    match wrong.is_empty() {
        true => Check::good(WHAT, format!("within {furthest} ms of each other")),
        false => Check::bad(
            WHAT,
            format!("wrong on {}", wrong.join(", ")),
            "set them, and let a time service keep them; until then these nodes lead nothing",
        ),
    }
}

fn shards(view: &ClusterView) -> Check {
    const WHAT: &str = "shards";
    let all = view.shards.len();
    let leaderless = view.shards.iter().filter(|shard| shard.leader.is_none());
    let leaderless = leaderless.count();
    let stopped = view.shards.iter().filter(|shard| shard.stopped).count();
    let wanted = (view.replicas as usize).min(view.nodes.len());
    let thin = view
        .shards
        .iter()
        .filter(|shard| working_replicas(view, shard) < wanted);
    let thin = thin.count();
    if leaderless + stopped > 0 {
        return Check::bad(
            WHAT,
            format!("{leaderless} of {all} have no leader, {stopped} have stopped"),
            unheard(
                view,
                "start the nodes that hold them; `troupe cluster status` shows which",
            ),
        );
    }
    match thin {
        0 => Check::good(
            WHAT,
            format!("all {all} are led, with {wanted} replicas each"),
        ),
        _ => Check::doubtful(
            WHAT,
            format!("{thin} of {all} have fewer than {wanted} working replicas"),
            "the cluster makes new ones where there is room; `troupe cluster status` shows how far it is",
        ),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// A cluster of two, one of which is silent.
    fn seen(more: &serde_json::Value) -> ClusterView {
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

    /// All that is advised.
    fn hints(view: &ClusterView) -> String {
        let checks = obstacle(view).into_iter().chain(of(view));
        let hints = checks.filter_map(|check| check.hint);
        hints.collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn a_node_that_was_removed_is_not_told_to_recover_the_cluster() {
        let view = seen(&json!({ "removed": true, "waits": "this node was removed" }));
        let hints = hints(&view);
        assert!(
            hints.contains("--data") && !hints.contains("recover"),
            "{hints}"
        );
    }

    #[test]
    fn problems_of_other_nodes_and_damaged_replicas_are_not_good() {
        let mut view = seen(&json!({ "replicas": 2, "shards": [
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
    fn silent_nodes_are_not_to_be_removed_while_the_bus_is_away() {
        let away = seen(&json!({ "off_bus": true }));
        assert_eq!(obstacle(&away).unwrap().what, "bus");
        let waits = seen(&json!({ "off_bus": true, "waits": "no quorum" }));
        for view in [away, waits] {
            let hints = hints(&view);
            assert!(hints.contains("NATS"), "{hints}");
            assert!(
                !hints.contains("remove") && !hints.contains("recover"),
                "{hints}"
            );
        }
        let heard = hints(&seen(&json!({})));
        assert!(heard.contains("remove"), "{heard}");
    }
}
