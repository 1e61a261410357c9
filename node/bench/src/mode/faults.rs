//! Injects faults and recovers from them: kills, pauses, partitions, bus outages and drains.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use api::{ClusterView, NodeView};
use serde_json::json;

use crate::arguments::{BenchArguments, Fault};
use crate::servers::Servers;

/// How long the NATS server stays down in a bus fault, which is about as long as an upgrade of the server takes.
const BUS_OUTAGE: Duration = Duration::from_secs(1);
/// The timeout for elections and leadership transfers.
const LEADS_WITHIN: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Injection {
    Kill,
    Pause,
    Drain,
    /// Drops a node's outgoing packets, incoming packets, or both.
    Cut {
        out: bool,
        back: bool,
    },
    /// Kills the NATS server instead of a node.
    Bus,
}

const PARTITION: Injection = Injection::Cut {
    out: true,
    back: true,
};
const MUTE: Injection = Injection::Cut {
    out: true,
    back: false,
};
const DEAF: Injection = Injection::Cut {
    out: false,
    back: true,
};

/// Returns the faults to cycle through, and their label in the results.
fn injections(arguments: &BenchArguments) -> (&'static [Injection], &'static str) {
    match arguments.fault {
        _ if arguments.planned => (&[Injection::Drain], "drain"),
        Fault::Kill => (&[Injection::Kill], "kill -9"),
        Fault::Pause => (&[Injection::Pause], "pause"),
        Fault::Both => (&[Injection::Kill, Injection::Pause], "kill -9 or pause"),
        Fault::Partition => (&[PARTITION], "partition"),
        Fault::Mute => (&[MUTE], "partition, outbound only"),
        Fault::Deaf => (&[DEAF], "partition, inbound only"),
        Fault::Bus => (&[Injection::Bus], "bus away for 1 s"),
        Fault::All => (
            &[
                Injection::Kill,
                Injection::Pause,
                PARTITION,
                MUTE,
                DEAF,
                Injection::Bus,
            ],
            "faults of all kinds",
        ),
    }
}

pub(super) fn label(arguments: &BenchArguments) -> &'static str {
    injections(arguments).1
}

/// Returns whether the selected faults include a partition.
pub(crate) fn cuts(arguments: &BenchArguments) -> bool {
    let (ways, _) = injections(arguments);
    ways.iter()
        .any(|injection| matches!(injection, Injection::Cut { .. }))
}

/// Returns whether the selected faults require several nodes.
pub(super) fn needs_others(arguments: &BenchArguments) -> bool {
    cuts(arguments) || injections(arguments).0.contains(&Injection::Bus)
}

impl Injection {
    /// Returns the fault for iteration `turn`.
    pub(super) fn of(arguments: &BenchArguments, turn: u32) -> Injection {
        let (ways, _) = injections(arguments);
        ways[turn as usize % ways.len()]
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Injection::Kill => "kill",
            Injection::Pause => "pause",
            Injection::Drain => "drain",
            PARTITION => "partition",
            MUTE => "mute",
            Injection::Cut { .. } => "deaf",
            Injection::Bus => "bus",
        }
    }

    /// Returns the name of the affected process.
    pub(super) fn target_name(self, index: usize) -> String {
        match self {
            Injection::Bus => "nats".to_owned(),
            _ => Servers::name(index),
        }
    }

    /// Returns the fault's duration, if it is fixed rather than set by `--watch`.
    pub(super) fn duration(self) -> Option<Duration> {
        (self == Injection::Bus).then_some(BUS_OUTAGE)
    }

    pub(super) async fn inject(self, servers: &mut Servers, index: usize) -> anyhow::Result<()> {
        match self {
            Injection::Kill => servers.kill(index),
            Injection::Pause => servers.signal(index, libc::SIGSTOP),
            Injection::Drain => drain(servers, index, true).await,
            Injection::Cut { out, back } => servers.cut_off(index, (out, back), true),
            Injection::Bus => servers.bus()?.kill(),
        }
    }

    pub(super) async fn recover(self, servers: &mut Servers, index: usize) -> anyhow::Result<()> {
        match self {
            Injection::Kill => servers.restart(index).await.map(drop),
            Injection::Pause => servers.signal(index, libc::SIGCONT),
            Injection::Drain => drain(servers, index, false).await,
            Injection::Cut { out, back } => servers.cut_off(index, (out, back), false),
            Injection::Bus => servers.bus()?.restart(),
        }
    }
}

/// Drains a node (`away`) and waits until it leads no shards, or undrains it and waits until it has its share again.
async fn drain(servers: &Servers, index: usize, away: bool) -> anyhow::Result<()> {
    let verb = if away { "drain" } else { "undrain" };
    let path = format!("/v1/cluster/nodes/{}/{verb}", Servers::name(index));
    let reply = servers
        .client(index + 1)
        .with_long_timeout()
        .post(&path, None, &json!({}))
        .await?;
    ensure!(
        reply.status.is_success(),
        "{path}: {}: {}",
        reply.status,
        String::from_utf8_lossy(&reply.body)
    );
    // With fewer groups than nodes, no leadership returns to the node.
    let leads_again = servers.groups >= servers.settings.nodes;
    let is_done = |node: &NodeView| {
        if away {
            node.leads == 0
        } else {
            node.state == "live" && (node.leads > 0 || !leads_again)
        }
    };
    let done = |view: &ClusterView| node(view, index).filter(|node| is_done(node)).map(drop);
    let done = until(servers, done).await;
    done.with_context(|| format!("{path} did not take effect"))
}

/// Returns the first node that leads shards, counting cyclically from the node `first`, and the number of its shards.
/// A fault on any other node would cause no failover.
pub(super) async fn next_leader(servers: &Servers, first: usize) -> anyhow::Result<(usize, u32)> {
    let count = servers.addresses.len();
    let leader = |view: &ClusterView| {
        let indexes = (first..first + count).map(|index| index % count);
        indexes
            .filter_map(|index| Some((index, node(view, index)?.leads)))
            .find(|(_, leads)| *leads > 0)
    };
    until(servers, leader)
        .await
        .context("no node leads a shard")
}

fn node(view: &ClusterView, index: usize) -> Option<&NodeView> {
    let name = Servers::name(index);
    view.nodes.iter().find(|node| node.name == name)
}

/// Polls the cluster's status until `find` returns a value.
async fn until<T>(
    servers: &Servers,
    find: impl Fn(&ClusterView) -> Option<T>,
) -> anyhow::Result<T> {
    let deadline = Instant::now() + LEADS_WITHIN;
    loop {
        if let Some(found) = find(&servers.view().await?) {
            return Ok(found);
        }
        ensure!(
            Instant::now() < deadline,
            "timed out after {LEADS_WITHIN:?}"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
