//! `troupe cluster recover`: recovers groups of shards or the system group from one node after losing a quorum.
//! Without `--yes`, it only reports what would be lost.

use std::time::{Duration, Instant};

use anyhow::bail;
use api::{ClusterView, RecoverRequest, RecoveryView, ReplicaView, ShardView};

use super::{names, status};
use crate::arguments::{Output, RecoverArguments};
use crate::client::Client;
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to wait for a recovered shard to elect a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
const NOTHING_DONE: &str = "nothing was changed\nhint: add --yes to recover; data that only the other nodes have \
                         will be lost";

pub(super) fn run(arguments: &RecoverArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    match arguments.system {
        true => system(&client, arguments),
        false => shards(&client, arguments),
    }
}

fn request(arguments: &RecoverArguments, confirmed: bool) -> RecoverRequest {
    RecoverRequest {
        from: arguments.from.clone(),
        confirmed,
    }
}

fn system(client: &Client, arguments: &RecoverArguments) -> anyhow::Result<()> {
    let body = request(arguments, arguments.yes);
    let view: ClusterView = client.post("/cluster/system/recover", &body, None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    if !arguments.yes {
        output::line(&format!(
            "{} would become the only member of the system group; any changes to members, programs, names and \
             shard placement that it has not received would be lost",
            arguments.from
        ));
        status::problems(&view);
        bail!(NOTHING_DONE);
    }
    output::line(&format!(
        "{} now leads the system group, and other surviving nodes will join it. Next, run `troupe cluster recover \
         --all --from {}`, then `troupe cluster remove` for each lost node",
        arguments.from, arguments.from
    ));
    Ok(())
}

fn shards(client: &Client, arguments: &RecoverArguments) -> anyhow::Result<()> {
    let view: ClusterView = client.get("/cluster")?;
    let numbers = match arguments.shard {
        Some(shard) => vec![shard],
        None => lost(&view, arguments),
    };
    let mut all = Vec::new();
    for number in numbers {
        let path = format!("/cluster/shards/{number}/recover");
        let body = request(arguments, arguments.yes);
        let one: RecoveryView = client.post(&path, &body, None)?;
        all.push(one);
    }
    if arguments.client.output == Output::Json {
        output::json(&all)?;
    } else {
        show(&view, &all);
    }
    if !arguments.yes && !all.is_empty() {
        bail!(NOTHING_DONE);
    }
    for one in &all {
        await_leader(client, one)?;
    }
    if arguments.client.output == Output::Table && !all.is_empty() {
        let groups = all.iter().map(|one| view.group_of(one.shard));
        let shards: u32 = groups.map(|group| group.last + 1 - group.first).sum();
        output::line(&format!(
            "recovered {shards} shards from {}",
            arguments.from
        ));
    }
    Ok(())
}

/// Returns the first shard of each group that has stopped or lost its quorum, and has a replica on the `--from` node.
///
/// The order is ascending: if that node missed a split, it releases the upper half when the lower one is recovered.
fn lost(view: &ClusterView, arguments: &RecoverArguments) -> Vec<u32> {
    let from = names::find(view, &arguments.from).map_or(0, |node| node.id);
    let is_reachable = |id: &&u64| {
        let mut nodes = view.nodes.iter();
        nodes.any(|node| node.id == **id && node.state != "silent")
    };
    let has_quorum = |shard: &ShardView| {
        let reachable = shard.replicas.iter().filter(is_reachable).count();
        reachable * 2 > shard.replicas.len()
    };
    let lost = view
        .first_shards()
        .filter(|shard| shard.replicas.contains(&from) && (shard.stopped || !has_quorum(shard)));
    lost.map(|shard| shard.id).collect()
}

fn show(view: &ClusterView, all: &[RecoveryView]) {
    if all.is_empty() {
        output::line("nothing to recover: no shard on this node has lost its quorum");
        return;
    }
    let count = |entries: Option<u64>| entries.map_or("unknown".to_owned(), |n| n.to_string());
    let rows = all.iter().map(|one| {
        let others: Vec<String> = one
            .others
            .iter()
            .map(|other| describe_replica(view, other))
            .collect();
        vec![
            view.group_of(one.shard).to_string(),
            count(one.from.held),
            count(one.from.applied),
            others.join("; "),
        ]
    });
    output::table(&["shard", "log entries", "known committed", "others"], rows);
    output::line(
        "\nAll entries in this node's log are kept, including those not known to be committed. Other replicas may \
         have accepted more entries after their last report.",
    );
    if all.iter().any(|one| !view.group_of(one.shard).is_single()) {
        output::line("The shards in one row form a group, and can only be recovered together.");
    }
}

/// Describes how many log entries another node's replica last reported, and how many of them recovery would lose.
fn describe_replica(view: &ClusterView, other: &ReplicaView) -> String {
    let name = names::of(view, other.node);
    match (other.applied, other.lost) {
        (Some(applied), Some(0)) => {
            format!("{name}: {applied} entries at last report, none missing here")
        }
        (Some(applied), Some(lost)) => {
            format!("{name}: {applied} entries at last report, {lost} MISSING here")
        }
        (Some(applied), None) => {
            format!("{name}: {applied} entries at last report, which may be MISSING here")
        }
        (None, _) => format!("{name}: no report since this node started"),
    }
}

fn await_leader(client: &Client, one: &RecoveryView) -> anyhow::Result<()> {
    let started = Instant::now();
    loop {
        let view: ClusterView = client.get("/cluster")?;
        let shard = view.shards.iter().find(|shard| shard.id == one.shard);
        if shard.is_some_and(|shard| {
            shard.incarnation > one.incarnation && shard.leader.is_some() && !shard.stopped
        }) {
            return Ok(());
        }
        if started.elapsed() > ELECTION_TIMEOUT {
            bail!(
                "the group of {} has no leader after {} s; see `troupe cluster status`",
                view.group_of(one.shard).label(),
                ELECTION_TIMEOUT.as_secs()
            );
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
