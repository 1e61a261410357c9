//! Injects faults and recovers from them: kills, pauses, partitions, bus outages and drains.

use std::time::{Duration, Instant};

use anyhow::ensure;
use serde_json::json;

use crate::arguments::{BenchArguments, Fault};
use crate::servers::Servers;

/// The duration of a bus outage, about that of upgrading the NATS server.
const BUS_AWAY: Duration = Duration::from_secs(1);
/// The timeout for leadership transfers.
const LEADS_WITHIN: Duration = Duration::from_secs(20);
const LOOK_EVERY: Duration = Duration::from_millis(10);

/// A fault to inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Way {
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

const PARTITION: Way = Way::Cut {
    out: true,
    back: true,
};
const MUTE: Way = Way::Cut {
    out: true,
    back: false,
};
const DEAF: Way = Way::Cut {
    out: false,
    back: true,
};

/// Returns the faults to cycle through, and their label in the results.
fn ways(arguments: &BenchArguments) -> (&'static [Way], &'static str) {
    match arguments.fault {
        _ if arguments.planned => (&[Way::Drain], "drain"),
        Fault::Kill => (&[Way::Kill], "kill -9"),
        Fault::Pause => (&[Way::Pause], "pause"),
        Fault::Both => (&[Way::Kill, Way::Pause], "kill -9 or pause"),
        Fault::Partition => (&[PARTITION], "partition"),
        Fault::Mute => (&[MUTE], "partition, only what it sends"),
        Fault::Deaf => (&[DEAF], "partition, only what is sent to it"),
        Fault::Bus => (&[Way::Bus], "bus away for 1 s"),
        Fault::All => (
            &[Way::Kill, Way::Pause, PARTITION, MUTE, DEAF, Way::Bus],
            "faults of all kinds",
        ),
    }
}

/// Returns the label of the selected faults.
pub(super) fn manner(arguments: &BenchArguments) -> &'static str {
    ways(arguments).1
}

/// Returns whether the selected faults include a partition.
pub(crate) fn cuts(arguments: &BenchArguments) -> bool {
    let (ways, _) = ways(arguments);
    ways.iter().any(|way| matches!(way, Way::Cut { .. }))
}

/// Returns whether the selected faults require several nodes.
pub(super) fn needs_others(arguments: &BenchArguments) -> bool {
    cuts(arguments) || ways(arguments).0.contains(&Way::Bus)
}

impl Way {
    /// Returns the fault for iteration `turn`.
    pub(super) fn of(arguments: &BenchArguments, turn: u32) -> Way {
        let (ways, _) = ways(arguments);
        ways[turn as usize % ways.len()]
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Way::Kill => "kill",
            Way::Pause => "pause",
            Way::Drain => "drain",
            PARTITION => "partition",
            MUTE => "mute",
            Way::Cut { .. } => "deaf",
            Way::Bus => "bus",
        }
    }

    /// Returns the name of the affected process.
    pub(super) fn of_whom(self, place: usize) -> String {
        match self {
            Way::Bus => "nats".to_owned(),
            _ => Servers::name(place),
        }
    }

    /// Returns the fault's duration, if it is fixed rather than set by `--watch`.
    pub(super) fn lasts(self) -> Option<Duration> {
        (self == Way::Bus).then_some(BUS_AWAY)
    }

    pub(super) async fn lose(self, servers: &mut Servers, place: usize) -> anyhow::Result<()> {
        match self {
            Way::Kill => servers.kill(place),
            Way::Pause => servers.signal(place, libc::SIGSTOP),
            Way::Drain => drain(servers, place, true).await,
            Way::Cut { out, back } => servers.cut_off(place, (out, back), true),
            Way::Bus => servers.bus()?.kill(),
        }
    }

    pub(super) async fn bring_back(
        self,
        servers: &mut Servers,
        place: usize,
    ) -> anyhow::Result<()> {
        match self {
            Way::Kill => servers.restart(place).await.map(drop),
            Way::Pause => servers.signal(place, libc::SIGCONT),
            Way::Drain => drain(servers, place, false).await,
            Way::Cut { out, back } => servers.cut_off(place, (out, back), false),
            Way::Bus => servers.bus()?.restart(),
        }
    }
}

/// Drains or undrains a node, and waits until it leads no shards or some shards, respectively.
async fn drain(servers: &Servers, place: usize, away: bool) -> anyhow::Result<()> {
    let verb = if away { "drain" } else { "undrain" };
    let path = format!("/v1/cluster/nodes/{}/{verb}", Servers::name(place));
    let reply = servers
        .client(place + 1)
        .patient()
        .post(&path, None, &json!({}))
        .await?;
    ensure!(
        reply.status.is_success(),
        "{path}: {}: {}",
        reply.status,
        String::from_utf8_lossy(&reply.body)
    );
    let led = until_leads(servers, place, LEADS_WITHIN, |leads| (leads == 0) == away).await?;
    ensure!(
        (led == 0) == away,
        "{path}: timed out with the node leading {led} shards"
    );
    Ok(())
}

/// Waits until the number of shards that a node leads satisfies `wanted`, or until the timeout. Returns that number.
pub(super) async fn until_leads(
    servers: &Servers,
    place: usize,
    patience: Duration,
    wanted: impl Fn(u32) -> bool,
) -> anyhow::Result<u32> {
    let (name, deadline) = (Servers::name(place), Instant::now() + patience);
    loop {
        let view = servers.view().await?;
        let node = view.nodes.iter().find(|node| node.name == name);
        let leads = node.map_or(0, |node| node.leads);
        if wanted(leads) || Instant::now() > deadline {
            return Ok(leads);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
