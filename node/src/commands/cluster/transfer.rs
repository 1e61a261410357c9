//! `troupe cluster transfer`: transfers leadership of a shard's group. It continues if the command is interrupted.

use std::time::{Duration, Instant};

use anyhow::bail;
use api::{ClusterView, TransferRequest};

use super::names;
use crate::arguments::{Output, TransferArguments};
use crate::client::Client;
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// How long to wait for the transfer. A node that takes longer is probably unreachable.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) fn run(arguments: &TransferArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let path = format!("/cluster/shards/{}/transfer", arguments.shard);
    let request = TransferRequest {
        to: arguments.to.clone(),
    };
    let mut view: ClusterView = client.post(&path, &request, None)?;
    let started = Instant::now();
    while !arguments.no_wait && !leads(&view, arguments) {
        if let Some(obstacle) = obstacle(&view, &arguments.to) {
            bail!(
                "{} cannot lead now: {obstacle}\nhint: the transfer is pending until the node has recovered; `troupe \
                 cluster rebalance` cancels it",
                arguments.to
            );
        }
        if started.elapsed() > TRANSFER_TIMEOUT {
            bail!(
                "{} is not the leader of shard {} after {} s; the transfer is still pending\nhint: `troupe \
                 cluster status` shows whether the node is silent or lagging; `troupe cluster rebalance` cancels \
                 the transfer",
                arguments.to,
                arguments.shard,
                TRANSFER_TIMEOUT.as_secs()
            );
        }
        std::thread::sleep(POLL_INTERVAL);
        view = client.get("/cluster")?;
    }
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    let verb = if leads(&view, arguments) {
        "leads"
    } else {
        "will lead"
    };
    let group = view.group_of(arguments.shard);
    let rest = if group.is_single() {
        String::new()
    } else {
        format!(" and the rest of its group (shards {group})")
    };
    output::line(&format!(
        "{} {verb} shard {}{rest}",
        arguments.to, arguments.shard
    ));
    Ok(())
}

/// Returns the problem that keeps a node from leading until an operator acts.
fn obstacle<'a>(view: &'a ClusterView, node: &str) -> Option<&'a str> {
    let mut problems = names::find(view, node)?.problems.iter();
    let full_disk = problems.find(|problem| problem.kind == "disk" && !problem.warning)?;
    Some(&full_disk.message)
}

fn leads(view: &ClusterView, arguments: &TransferArguments) -> bool {
    let node = names::find(view, &arguments.to).map(|node| node.id);
    let mut shards = view.shards.iter();
    let shard = shards.find(|shard| shard.id == arguments.shard);
    node.is_some() && shard.is_some_and(|shard| shard.leader == node)
}
