//! `troupe cluster rebalance`: requests a rebalance and shows its progress.
//!
//! The cluster stores the plan in its log and carries it out by itself, so the command is safe to interrupt.

use std::time::Duration;

use api::{ClusterView, PlacementView, RebalanceRequest, RebalanceView};

use super::{drain, names};
use crate::arguments::{Output, RebalanceArguments};
use crate::client::Client;
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(super) fn run(arguments: &RebalanceArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let request = RebalanceRequest {
        dry_run: arguments.dry_run,
    };
    let mut rebalance: RebalanceView = client.post("/cluster/rebalance", &request, None)?;
    let as_table = arguments.client.output == Output::Table;
    if as_table {
        show(&rebalance);
    }
    if !arguments.dry_run && !arguments.no_wait {
        await_done(&client, &mut rebalance)?;
        if as_table && !rebalance.changes.is_empty() {
            output::line("done");
        }
    }
    if as_table {
        Ok(())
    } else {
        output::json(&rebalance)
    }
}

fn await_done(client: &Client, rebalance: &mut RebalanceView) -> anyhow::Result<()> {
    let bar = drain::progress(rebalance.changes.len() as u64);
    loop {
        rebalance.cluster = client.get("/cluster")?;
        let left = remaining(&rebalance.cluster);
        if left == 0 {
            bar.finish_and_clear();
            return Ok(());
        }
        bar.set_position((rebalance.changes.len() as u64).saturating_sub(left));
        bar.set_message(format!("{left} groups"));
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Counts the groups that the rebalance has yet to move.
fn remaining(view: &ClusterView) -> u64 {
    let asked = view.first_shards().filter_map(|shard| shard.asked.as_ref());
    asked.filter(|one| one.by == "rebalance").count() as u64
}

fn show(rebalance: &RebalanceView) {
    let view = &rebalance.cluster;
    if rebalance.changes.is_empty() {
        output::line("leaders and replicas are already balanced by count and by load");
        let groups = view.first_shards().count();
        if groups < view.nodes.len().min(view.shards.len()) {
            output::line(&format!(
                "with {}, not every node can be a leader; see `troupe cluster split --help`",
                output::count(groups, "group")
            ));
        }
        return;
    }
    let rows = rebalance.changes.iter().map(|change| {
        let group = view.group_of(change.shard);
        let shards = view.shards.iter().filter(|shard| group.contains(shard.id));
        vec![
            group.to_string(),
            shards.map(|shard| shard.load).sum::<u64>().to_string(),
            leader_change(view, change),
            replicas(view, change),
        ]
    });
    output::table(&["shard", "load", "leader", "replicas"], rows);
}

fn leader_change(view: &ClusterView, change: &PlacementView) -> String {
    let shard = view.shards.iter().find(|shard| shard.id == change.shard);
    let now = shard.and_then(|shard| shard.leader);
    let now = now.map_or_else(|| "none".to_owned(), |id| names::of(view, id));
    match change.leader {
        Some(to) => format!("{now} to {}", names::of(view, to)),
        None => now,
    }
}

fn replicas(view: &ClusterView, change: &PlacementView) -> String {
    let shard = view.shards.iter().find(|shard| shard.id == change.shard);
    let now = shard.map_or(&[][..], |shard| &shard.replicas);
    if change.replicas.is_empty() {
        names::list(view, now)
    } else {
        format!(
            "{} to {}",
            names::list(view, now),
            names::list(view, &change.replicas)
        )
    }
}
