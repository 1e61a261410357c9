//! Runs the throughput and latency benchmarks: `adds`, `fan-in`, `workflow`, `timers`, `mixed` and `ring`.

use std::time::Duration;

use crate::arguments::BenchArguments;
use crate::pace::Load;
use crate::progress;
use crate::report::{Figure, Row};
use crate::rounds::{check, measure, prepare};
use crate::servers::Servers;
use crate::work::Workload;
use crate::work::ring::Ring;
use crate::work::timers::{DELAY, Timers};

/// The default number of timers per second.
const TIMERS: u64 = 500;

/// Measures a workload for each number of clients, then verifies its results.
pub(crate) async fn requests<W: Workload>(
    servers: &Servers,
    arguments: &BenchArguments,
    work: W,
    clients: &[u32],
) -> anyhow::Result<Vec<Row>> {
    let job = prepare(servers, work).await?;
    let mut rows = Vec::new();
    for &clients in chosen(arguments, clients) {
        let load = Load {
            rate: arguments.rate,
            ..Load::closed(clients, Duration::from_secs(arguments.seconds))
        };
        rows.push(measure(servers, &job, &load, arguments.rounds).await?);
    }
    check(servers, &job).await?;
    Ok(rows)
}

/// Returns the client counts of `--clients`, or else `clients`.
pub(super) fn chosen<'a>(arguments: &'a BenchArguments, clients: &'a [u32]) -> &'a [u32] {
    if arguments.clients.is_empty() {
        clients
    } else {
        &arguments.clients
    }
}

/// Measures the lateness of timers that fire at a fixed rate.
pub(crate) async fn timers(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let rate = arguments.rate.unwrap_or(TIMERS);
    let job = prepare(servers, Timers::new(arguments.model())).await?;
    // Each pending timer blocks one client, so start twice as many clients as there will be pending timers.
    let waiting = rate * u64::try_from(DELAY.as_millis()).unwrap_or(u64::MAX) / 1000;
    let clients = u32::try_from(waiting * 2).unwrap_or(u32::MAX).max(64);
    let load = Load {
        rate: Some(rate),
        ..Load::closed(clients, Duration::from_secs(arguments.seconds))
    };
    let row = measure(servers, &job, &load, arguments.rounds).await?;
    check(servers, &job).await?;
    let (p99, max) = job.work.late_ms();
    let nodes = servers.settings.nodes;
    let figure = |label: &str, ms: u64| Figure::of(label, nodes, "ms", &[ms as f64]);
    let figures = vec![
        figure("timer delay in shard time, p99", p99)?,
        figure("timer delay in shard time, maximum", max)?,
    ];
    Ok((vec![row], figures))
}

pub(crate) async fn ring(servers: &Servers, arguments: &BenchArguments) -> anyhow::Result<Row> {
    let tokens = chosen(arguments, &[64])[0];
    progress::note("starting the instances of the ring");
    let mut ring = Ring::start(servers, arguments.workers, tokens).await?;
    ring.measure(arguments.seconds, arguments.rounds).await
}
