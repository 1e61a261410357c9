//! `troupe cluster recover`: recovers groups of shards or the system group after losing a quorum, by default
//! from the newest reachable copy. Without `--yes`, it only reports what would be lost.

use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use api::{ClusterView, RecoverRequest, RecoveryView, ReplicaView, ShardView};

use super::{names, status};
use crate::arguments::{ClientArguments, Output, RecoverArguments};
use crate::client::Client;
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long to wait for a recovered shard to elect a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to wait for a node to join a system group that was just recovered.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(5);
const NOTHING_DONE: &str = "nothing was changed\nhint: add --yes to recover; data that only the other nodes have \
                         will be lost";

pub(super) fn run(arguments: &RecoverArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    if arguments.system {
        system(&client, arguments)
    } else {
        shards(&client, arguments)
    }
}

fn request(arguments: &RecoverArguments, confirmed: bool) -> RecoverRequest {
    RecoverRequest {
        from: arguments.from.clone(),
        confirmed,
    }
}

fn system(client: &Client, arguments: &RecoverArguments) -> anyhow::Result<()> {
    const PATH: &str = "/cluster/system/recover";
    let mut view: ClusterView = client.post(PATH, &request(arguments, false), None)?;
    let redirected = view
        .recover_at
        .as_deref()
        .filter(|_| arguments.from.is_none());
    let redirected = redirected.map(|url| client_for(url, &arguments.client));
    let client = redirected.as_ref().unwrap_or(client);
    if arguments.yes || redirected.is_some() {
        view = client.post(PATH, &request(arguments, arguments.yes), None)?;
    }
    if arguments.yes {
        view = poll(client, "the node is not ready", |view| view.waits.is_none())?;
    }
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    let name = names::of(&view, view.answered_by);
    if !arguments.yes {
        output::line(&format!(
            "{name} would become the only member of the system group; any changes to members, programs, names and \
             shard placement that it has not received would be lost"
        ));
        let silent = view.nodes.iter().filter(|node| node.state == "silent");
        let silent: Vec<u64> = silent.map(|node| node.id).collect();
        output::line(&format!(
            "unreachable, and not compared: {}",
            names::list(&view, &silent)
        ));
        status::problems(&view);
        if let Some(url) = &view.recover_at {
            bail!(
                "nothing was changed\nhint: the node at {url} has a newer copy; omit --from to use it"
            );
        }
        bail!(NOTHING_DONE);
    }
    output::line(&format!(
        "{name} now leads the system group, and other surviving nodes will join it. Next, run `troupe cluster \
         recover --all`, then `troupe cluster remove` for each lost node"
    ));
    Ok(())
}

/// Returns a client for another node of the same cluster.
fn client_for(url: &str, arguments: &ClientArguments) -> Client {
    Client::new(&ClientArguments {
        url: url.to_owned(),
        output: arguments.output,
        namespace: arguments.namespace.clone(),
        authority: arguments.authority.clone(),
    })
}

fn shards(client: &Client, arguments: &RecoverArguments) -> anyhow::Result<()> {
    let view = serving_view(client)?;
    let recover = |shard: u32, confirmed: bool| -> anyhow::Result<RecoveryView> {
        let path = format!("/cluster/shards/{shard}/recover");
        client.post(&path, &request(arguments, confirmed), None)
    };
    let numbers = match arguments.shard {
        Some(shard) => vec![shard],
        None => lost(&view, arguments, |shard| recover(shard, false).is_ok())?,
    };
    // One group that cannot be recovered must not keep the others down.
    let (mut all, mut failures) = (Vec::new(), Vec::new());
    for number in numbers {
        match recover(number, arguments.yes) {
            Ok(one) => all.push(one),
            Err(error) => failures.push(error),
        }
    }
    if !all.is_empty() || failures.is_empty() {
        report(client, &view, &all, arguments)?;
    }
    if let Some(last) = failures.pop() {
        for failure in &failures {
            eprintln!("error: {failure:#}");
        }
        return Err(last);
    }
    if !arguments.yes && !all.is_empty() {
        bail!(NOTHING_DONE);
    }
    Ok(())
}

/// Returns the status once the node serves. It does so within moments of a recovery of the system group.
fn serving_view(client: &Client) -> anyhow::Result<ClusterView> {
    let started = Instant::now();
    loop {
        let view: ClusterView = client.get("/cluster")?;
        match &view.waits {
            None => return Ok(view),
            Some(waits) if started.elapsed() > REJOIN_TIMEOUT => bail!(
                "this node is not ready: {waits}\nhint: if the system group has lost its quorum, run `troupe \
                 cluster recover --system` first"
            ),
            Some(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Prints the plans and, if they were carried out, waits for the new leaders.
fn report(
    client: &Client,
    view: &ClusterView,
    all: &[RecoveryView],
    arguments: &RecoverArguments,
) -> anyhow::Result<()> {
    let is_json = arguments.client.output == Output::Json;
    if is_json {
        output::json(&all)?;
    } else {
        show(view, all);
    }
    if !arguments.yes || all.is_empty() {
        return Ok(());
    }
    for one in all {
        await_leader(client, view, one)?;
    }
    if !is_json {
        let groups = all.iter().map(|one| view.group_of(one.shard));
        let shards: u32 = groups.map(|group| group.last + 1 - group.first).sum();
        let mut sources: Vec<u64> = all.iter().map(|one| one.from.node).collect();
        sources.sort_unstable();
        sources.dedup();
        let sources = names::list(view, &sources);
        output::line(&format!("recovered {shards} shards from {sources}"));
    }
    Ok(())
}

/// Returns the first shard of each group that has stopped or lost its quorum and, with `--from`, has a replica on that
/// node. If the listed replicas of a group are reachable but have no leader, `is_recoverable` decides.
///
/// The order is ascending: if a node missed a split, it releases the upper half when the lower one is recovered.
fn lost(
    view: &ClusterView,
    arguments: &RecoverArguments,
    is_recoverable: impl Fn(u32) -> bool,
) -> anyhow::Result<Vec<u32>> {
    let find = |name: &String| {
        let id = names::find(view, name).map(|node| node.id);
        id.with_context(|| {
            format!("unknown member `{name}`; `troupe cluster status` lists the members")
        })
    };
    let from = arguments.from.as_ref().map(find).transpose()?;
    let is_reachable = |id: &&u64| {
        let mut nodes = view.nodes.iter();
        nodes.any(|node| node.id == **id && node.state != "silent")
    };
    let is_lost = |shard: &ShardView| {
        let reachable = shard.replicas.iter().filter(is_reachable).count();
        shard.stopped
            || reachable * 2 <= shard.replicas.len()
            || (shard.leader.is_none() && is_recoverable(shard.id))
    };
    let lost = view
        .first_shards()
        .filter(|shard| from.is_none_or(|from| shard.replicas.contains(&from)) && is_lost(shard));
    Ok(lost.map(|shard| shard.id).collect())
}

fn show(view: &ClusterView, all: &[RecoveryView]) {
    if all.is_empty() {
        output::line(
            "nothing to recover: no group of shards, or none on the chosen node, has lost its quorum",
        );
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
            names::of(view, one.from.node),
            count(one.from.held),
            count(one.from.applied),
            others.join("; "),
        ]
    });
    output::table(
        &["shard", "from", "log entries", "known committed", "others"],
        rows,
    );
    output::lines(
        "\nAll entries in the log of the source are kept, including those not known to be committed. Other replicas may \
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

fn await_leader(client: &Client, before: &ClusterView, one: &RecoveryView) -> anyhow::Result<()> {
    let problem = format!(
        "the group of {} has no leader",
        before.group_of(one.shard).label()
    );
    let is_led = |shard: &ShardView| {
        shard.id == one.shard
            && shard.incarnation > one.incarnation
            && shard.leader.is_some()
            && !shard.stopped
    };
    poll(client, &problem, |view| view.shards.iter().any(is_led)).map(drop)
}

/// Returns the status once it satisfies `condition`, or reports `problem`.
fn poll(
    client: &Client,
    problem: &str,
    condition: impl Fn(&ClusterView) -> bool,
) -> anyhow::Result<ClusterView> {
    let started = Instant::now();
    loop {
        let view: ClusterView = client.get("/cluster")?;
        if condition(&view) {
            return Ok(view);
        }
        if started.elapsed() > ELECTION_TIMEOUT {
            bail!(
                "{problem} after {} s; see `troupe cluster status`",
                ELECTION_TIMEOUT.as_secs()
            );
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
