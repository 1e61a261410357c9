//! `troupe cluster status`: prints the nodes, the groups, and each shard's leader, replicas and moves.

use api::{BackupStatus, ClusterView, LaggingReplicaView, NodeView, ShardView};

use super::names;
use super::semantics::Hold;
use crate::arguments::{ClientArguments, Output};
use crate::client::Client;
use crate::{output, timestamps};

pub(super) fn run(client: &ClientArguments) -> anyhow::Result<()> {
    let view: ClusterView = Client::new(client).get("/cluster")?;
    if client.output == Output::Json {
        return output::json(&view);
    }
    output::lines(&format!(
        "cluster {} ({}), as seen by node {}\n",
        view.name, view.id, view.answered_by
    ));
    if view.paused {
        output::lines(
            "paused since its restore: no requests are sent and no timers fire; review them with `troupe cluster \
             requests`, then run `troupe cluster resume`\n",
        );
    }
    if view.off_bus {
        output::lines(
            "this node is disconnected from the bus, so healthy nodes may appear silent; it reconnects \
             automatically\n",
        );
    }
    if let Some(waits) = &view.waits {
        let reason = if view.removed {
            waits.clone()
        } else {
            format!("this node is not ready: {waits}")
        };
        output::lines(&format!(
            "{reason}\nthe tables below are based on its local data and may be out of date\n"
        ));
    }
    let has_zones = view.nodes.iter().any(|node| node.zone.is_some());
    let nodes = view.nodes.iter().map(|node| {
        let mut row = vec![
            node.name.clone(),
            node.id.to_string(),
            names::hex_id(node),
            node.state.clone(),
            clock(node),
            node.leads.to_string(),
            node.replicas.to_string(),
            node.load.to_string(),
            node.http.clone(),
        ];
        row.extend(has_zones.then(|| node.zone.clone().unwrap_or_default()));
        row
    });
    let mut titles = vec![
        "node",
        "id",
        "id in logs",
        "state",
        "clock",
        "leads",
        "replicas",
        "load",
        "http",
    ];
    titles.extend(has_zones.then_some("zone"));
    output::table(&titles, nodes);
    output::line("");
    group_table(&view);
    shard_table(&view);
    view.backup.iter().for_each(backups);
    if let Some(hold) = Hold::of(&view) {
        output::lines(&format!("\n{}; {}", hold.state, hold.next_step));
    }
    problems(&view);
    Ok(())
}

/// Prints the groups, unless each has one shard. No row starts with a number, which scripts take for a shard.
fn group_table(view: &ClusterView) {
    if view.groups.iter().all(|group| group.range().is_single()) {
        return;
    }
    let name = |id: u64| names::of(view, id);
    let groups = view.groups.iter().map(|group| {
        vec![
            group.range().label(),
            group.leader.map_or_else(|| "none".to_owned(), name),
            names::list(view, &group.replicas),
            group.load.to_string(),
        ]
    });
    output::table(&["group", "leader", "replicas", "load"], groups);
    output::line("");
}

fn shard_table(view: &ClusterView) {
    let name = |id: u64| names::of(view, id);
    let shards = view.shards.iter().map(|shard| {
        vec![
            shard.id.to_string(),
            shard.leader.map_or_else(|| "none".to_owned(), name),
            replicas(shard, name),
            shard.load.to_string(),
            shard.applied.to_string(),
            shard.state_hash.chars().take(12).collect(),
            agreed(shard),
            moves(view, shard),
        ]
    });
    let titles = [
        "shard", "leader", "replicas", "load", "applied", "state", "agreed", "moves",
    ];
    output::table(&titles, shards);
}

fn backups(status: &BackupStatus) {
    let latest = match &status.latest {
        Some(latest) => format!("the latest started at {}", timestamps::iso(latest.at_ms)),
        None => "none yet".to_owned(),
    };
    output::lines(&format!(
        "\nbackups to {} ({}): {latest}",
        status.to, status.schedule
    ));
}

/// Prints the problems that the nodes report, if there are any.
pub(super) fn problems(view: &ClusterView) {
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

/// Describes the replica move in progress for a shard or, if there is none, its lagging replicas and requested nodes.
fn moves(view: &ClusterView, shard: &ShardView) -> String {
    let Some(moving) = &shard.moving else {
        let behind = shard.behind.iter().map(|one| describe_lag(view, one));
        return behind
            .chain(requested_placement(view, shard))
            .collect::<Vec<_>>()
            .join("; ");
    };
    let percent = shard.caught_up_percent;
    let percent = percent.map_or_else(String::new, |percent| format!(", {percent} %"));
    let received = shard.behind.iter().find_map(|one| one.snapshot_bytes);
    let received = received.map_or_else(String::new, |bytes| {
        format!(", receiving a snapshot: {} KiB so far", bytes >> 10)
    });
    let reason = shard.reason.as_deref().unwrap_or("just scheduled");
    // The percentage counts log entries, so it stands still during a snapshot.
    let progress = if received.is_empty() {
        percent
    } else {
        received
    };
    format!("{moving}{progress} ({reason})")
}

fn describe_lag(view: &ClusterView, one: &LaggingReplicaView) -> String {
    let name = names::of(view, one.node);
    match one.snapshot_bytes {
        Some(bytes) => format!("{name} is receiving a snapshot: {} KiB so far", bytes >> 10),
        None => format!("{name} is catching up: {} entries behind", one.entries),
    }
}

fn requested_placement(view: &ClusterView, shard: &ShardView) -> Option<String> {
    let placement = shard.asked.as_ref()?;
    let leader = placement
        .leader
        .map(|id| format!("leader {}", names::of(view, id)));
    let held = (!placement.replicas.is_empty())
        .then(|| format!("replicas {}", names::list(view, &placement.replicas)));
    let parts: Vec<String> = leader.into_iter().chain(held).collect();
    Some(format!(
        "requested: {} ({})",
        parts.join(" and "),
        placement.by
    ))
}

/// Formats a node's clock offset from the other nodes.
fn clock(node: &NodeView) -> String {
    match node.clock_ahead_ms {
        Some(ahead) if node.wrong_clock => format!("WRONG by {ahead} ms"),
        Some(ahead) => format!("{ahead:+} ms"),
        None => "unknown".to_owned(),
    }
}

/// Lists a shard's replicas, marking those that have diverged or are damaged.
fn replicas(shard: &ShardView, name: impl Fn(u64) -> String) -> String {
    let label = |id: &u64| {
        if shard.fenced.contains(id) {
            format!("{} (diverged)", name(*id))
        } else if shard.damaged.contains(id) {
            format!("{} (damaged)", name(*id))
        } else {
            name(*id)
        }
    };
    let left = shard
        .fenced
        .iter()
        .filter(|id| !shard.replicas.contains(id));
    let all: Vec<String> = shard.replicas.iter().chain(left).map(label).collect();
    all.join(", ")
}

/// Formats the log index up to which the replicas' state hashes agree.
fn agreed(shard: &ShardView) -> String {
    match shard.agreed {
        Some(index) if shard.stopped => format!("STOPPED at {index}: no majority"),
        Some(index) => index.to_string(),
        None => "not yet".to_owned(),
    }
}
