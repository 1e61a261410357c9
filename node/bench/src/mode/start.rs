//! Measures startup time, restart time and idle resource usage.

use std::time::{Duration, Instant};

use crate::arguments::BenchArguments;
use crate::drive::{Job, drive};
use crate::measure::{UsageSnapshot, resident_bytes};
use crate::pace::Load;
use crate::progress;
use crate::report::Figure;
use crate::servers::{Servers, Settings};
use crate::stats::ClientStats;
use crate::work::Workload;
use crate::work::adds::Adds;

/// The delay before measuring idle nodes, so that the state files that they write 5 s after startup are not counted.
const SETTLE_TIME: Duration = Duration::from_secs(10);
/// The minimum duration of the idle measurement.
const IDLE_SAMPLE_TIME: Duration = Duration::from_secs(5);
/// The number of clients that create instances.
const CLIENTS: u32 = 64;

/// The maximum number of increments to send before each kill after the first, to give the restart some log to replay.
const TAIL: u64 = 10_000;

/// Measures the time from starting the node processes until the first counter increment is committed.
pub(crate) async fn start(arguments: &BenchArguments, nodes: u32) -> anyhow::Result<Vec<Figure>> {
    let settings = Settings::new(arguments, nodes);
    let mut took = Vec::new();
    for number in 1..=arguments.rounds {
        let servers = Servers::start(&settings).await?;
        took.push(ms(servers.first_add_after));
        progress::note(&format!(
            "{nodes} node(s), start {number}: first durable add after {:.0} ms",
            ms(servers.first_add_after)
        ));
        servers.stop()?;
    }
    let label = "start to first durable add";
    Ok(vec![Figure::of(label, nodes, "ms", &took)?])
}

/// Measures the time from killing a node until it is ready again, and until it has acknowledged a counter increment.
pub(crate) async fn restart(arguments: &BenchArguments, nodes: u32) -> anyhow::Result<Vec<Figure>> {
    let mut servers = Servers::start(&Settings::new(arguments, nodes)).await?;
    let job = Job::new(Adds::new(
        arguments.model(),
        "durable add",
        "restart",
        arguments.workers,
    ));
    servers.deploy(&job.work.scripts()).await?;
    let (mut serves, mut added) = (Vec::new(), Vec::new());
    for number in 1..=arguments.rounds {
        // The first round creates all instances. Later rounds only write enough for the restart to have log to replay.
        let adds = if number == 1 {
            arguments.workers
        } else {
            arguments.workers.min(TAIL)
        };
        populate(&servers, &job, adds).await?;
        let index = number as usize % servers.addresses.len();
        servers.kill(index)?;
        let start = Instant::now();
        servers.restart(index).await?;
        serves.push(ms(start.elapsed()));
        servers.first_add(index).await?;
        added.push(ms(start.elapsed()));
        progress::note(&format!(
            "{} workers, kill {number}: serving after {:.0} ms",
            arguments.workers,
            ms(start.elapsed())
        ));
    }
    let found = job.work.check(&servers).await?;
    progress::note(&format!("restart: checked: {found}"));
    servers.stop()?;
    let workers = arguments.workers;
    Ok(vec![
        Figure::of(
            format!("kill -9, {workers} workers, to ready"),
            nodes,
            "ms",
            &serves,
        )?,
        Figure::of(
            format!("kill -9, {workers} workers, to durable add"),
            nodes,
            "ms",
            &added,
        )?,
    ])
}

/// Runs `counters` operations without measuring them.
pub(crate) async fn populate<W: Workload>(
    servers: &Servers,
    job: &std::sync::Arc<Job<W>>,
    counters: u64,
) -> anyhow::Result<()> {
    let load = Load {
        count: Some(counters),
        ..Load::closed(CLIENTS, Duration::from_secs(3600))
    };
    drive(
        job,
        servers,
        &load,
        &std::sync::Arc::new(ClientStats::new()),
    )
    .await
}

/// Measures the memory and CPU usage of idle nodes.
pub(crate) async fn idle(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<Vec<Figure>> {
    let nodes = servers.settings.nodes;
    tokio::time::sleep(SETTLE_TIME).await;
    let before = UsageSnapshot::now(servers).await?;
    tokio::time::sleep(IDLE_SAMPLE_TIME.max(Duration::from_secs(arguments.seconds))).await;
    let spent = before.spent(servers).await?;
    let resident: Vec<f64> = servers
        .node_processes()
        .map(|process| Ok(resident_bytes(process)? as f64 / f64::from(1 << 20)))
        .collect::<anyhow::Result<_>>()?;
    let cores = spent.node_cpu.as_secs_f64() / spent.took.as_secs_f64() / f64::from(nodes);
    Ok(vec![
        Figure::of("resident memory of an idle node", nodes, "MiB", &resident)?,
        Figure::of(
            "CPU of an idle node, with its share of NATS",
            nodes,
            "cores",
            &[cores],
        )?,
    ])
}

pub(crate) fn ms(took: Duration) -> f64 {
    took.as_secs_f64() * 1000.0
}
