//! `troupe cluster status`: nodes and shards, who leads and who holds what, and what moves.

use api::{BehindView, ClusterView, NodeView, ShardView};

use super::names;
use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::output;

/// Prints the cluster.
///
/// # Errors
/// The cluster cannot be reached.
pub(super) fn run(client: &ClientArguments) -> anyhow::Result<()> {
    let view: ClusterView = Client::new(client).get("/cluster")?;
    if client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!(
        "cluster {} ({}), answered by node {}\n",
        view.name, view.id, view.answered_by
    ));
    if view.off_bus {
        output::line(
            "this node has no connection to the bus: it may hear none of the others, however well they are; it connects \
             again by itself\n",
        );
    }
    if let Some(waits) = &view.waits {
        let what = match view.removed {
            true => waits.clone(),
            false => format!("this node does not serve yet: {waits}"),
        };
        output::line(&format!(
            "{what}\nwhat follows is what its disk says, and what it heard since\n"
        ));
    }
    let nodes = view.nodes.iter().map(|node| {
        vec![
            node.name.clone(),
            node.id.to_string(),
            names::logged(node),
            node.state.clone(),
            clock(node),
            node.leads.to_string(),
            node.replicas.to_string(),
            node.load.to_string(),
            node.http.clone(),
        ]
    });
    let titles = [
        "node", "id", "in logs", "state", "clock", "leads", "replicas", "load", "http",
    ];
    output::table(&titles, nodes);
    output::line("");
    let name = |id: u64| names::of(&view, id);
    let shards = view.shards.iter().map(|shard| {
        vec![
            shard.id.to_string(),
            shard.leader.map_or_else(|| "none".to_owned(), name),
            replicas(shard, name),
            shard.load.to_string(),
            shard.applied.to_string(),
            shard.state_hash.chars().take(12).collect(),
            agreed(shard),
            moves(&view, shard),
        ]
    });
    let titles = [
        "shard", "leader", "replicas", "load", "applied", "state", "agreed", "moves",
    ];
    output::table(&titles, shards);
    problems(&view);
    Ok(())
}

/// Prints the problems that the nodes report, if there are any.
fn problems(view: &ClusterView) {
    if view.nodes.iter().any(|node| !node.problems.is_empty()) {
        output::line("");
    }
    for node in &view.nodes {
        let name = names::of(view, node.id);
        for problem in &node.problems {
            let level = if problem.warning {
                "warning"
            } else {
                "PROBLEM"
            };
            output::line(&format!("{level} on {name}: {}", problem.message));
        }
    }
}

/// What moves, how far it is and why; else where the shard was asked to be.
fn moves(view: &ClusterView, shard: &ShardView) -> String {
    let Some(moving) = &shard.moving else {
        let behind = shard.behind.iter().map(|one| catches_up(view, one));
        return behind
            .chain(asked(view, shard))
            .collect::<Vec<_>>()
            .join("; ");
    };
    let percent = shard.caught_up_percent;
    let percent = percent.map_or_else(String::new, |percent| format!(", {percent} %"));
    let received = shard.behind.iter().find_map(|one| one.snapshot_bytes);
    let received = received.map_or_else(String::new, |bytes| {
        format!(", a snapshot comes: {} KiB so far", bytes >> 10)
    });
    let reason = shard.reason.as_deref().unwrap_or("decided just now");
    format!("{moving}{percent}{received} ({reason})")
}

/// How far a replica is behind.
fn catches_up(view: &ClusterView, one: &BehindView) -> String {
    let name = names::of(view, one.node);
    match one.snapshot_bytes {
        Some(bytes) => format!("{name} gets a snapshot: {} KiB so far", bytes >> 10),
        None => format!("{name} catches up: {} entries behind", one.entries),
    }
}

fn asked(view: &ClusterView, shard: &ShardView) -> Option<String> {
    let place = shard.asked.as_ref()?;
    let leader = place
        .leader
        .map(|id| format!("led by {}", names::of(view, id)));
    let held = (!place.replicas.is_empty())
        .then(|| format!("held by {}", names::list(view, &place.replicas)));
    let wishes: Vec<String> = leader.into_iter().chain(held).collect();
    Some(format!("to be {} ({})", wishes.join(" and "), place.by))
}

/// How far a node's clock is from the others'.
fn clock(node: &NodeView) -> String {
    match node.clock_ahead_ms {
        Some(ahead) if node.wrong_clock => format!("WRONG by {ahead} ms"),
        Some(ahead) => format!("{ahead:+} ms"),
        None => "unknown".to_owned(),
    }
}

/// The nodes that hold a shard, with those whose replica differs or is damaged.
fn replicas(shard: &ShardView, name: impl Fn(u64) -> String) -> String {
    let said = |id: &u64| match shard.fenced.contains(id) {
        true => format!("{} (differs)", name(*id)),
        false if shard.damaged.contains(id) => format!("{} (damaged)", name(*id)),
        false => name(*id),
    };
    let left = shard
        .fenced
        .iter()
        .filter(|id| !shard.replicas.contains(id));
    let all: Vec<String> = shard.replicas.iter().chain(left).map(said).collect();
    all.join(", ")
}

/// Up to which index the replicas agree.
fn agreed(shard: &ShardView) -> String {
    match shard.agreed {
        Some(index) if shard.stopped => format!("STOPPED at {index}: no majority"),
        Some(index) => index.to_string(),
        None => "not yet".to_owned(),
    }
}
