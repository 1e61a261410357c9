//! Measures a workload in repeated rounds and verifies its results.

use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;

use super::drive::{Job, callers, drive, drive_at};
use super::measure::UsageSnapshot;
use super::pace::{Load, Pace};
use super::progress::{self, Progress};
use super::report::{Latencies, Row, median};
use super::servers::Servers;
use super::stats::ClientStats;
use super::work::Workload;

/// The duration of the warm-up load, which creates the instances and opens files before measuring starts.
const WARM_UP: Duration = Duration::from_secs(1);

/// Deploys a workload's scripts and warms it up.
pub(super) async fn prepare<W: Workload>(
    servers: &Servers,
    work: W,
) -> anyhow::Result<Arc<Job<W>>> {
    servers.deploy(&work.scripts()).await?;
    let job = Job::new(work);
    drive(&job, servers, &Load::closed(64, WARM_UP), &stats()).await?;
    job.work.settle(servers).await?;
    Ok(job)
}

/// Runs `rounds` rounds and returns the median.
pub(super) async fn measure<W: Workload>(
    servers: &Servers,
    job: &Arc<Job<W>>,
    load: &Load,
    rounds: u32,
) -> anyhow::Result<Row> {
    let mut rows = Vec::new();
    for number in 1..=rounds {
        let (row, _) = round(servers, job, load).await?;
        progress::round(&row, number);
        rows.push(row);
    }
    median(rows)
}

/// Runs one round and returns its row and client statistics.
pub(super) async fn round<W: Workload>(
    servers: &Servers,
    job: &Arc<Job<W>>,
    load: &Load,
) -> anyhow::Result<(Row, Arc<ClientStats>)> {
    let (row, stats, ()) = round_beside(servers, job, load, async |_| Ok(())).await?;
    Ok((row, stats))
}

/// Runs one round concurrently with the task `beside`, which can end the round early by calling `Pace::stop`.
pub(super) async fn round_beside<W: Workload, T>(
    servers: &Servers,
    job: &Arc<Job<W>>,
    load: &Load,
    beside: impl AsyncFnOnce(&Pace) -> anyhow::Result<T>,
) -> anyhow::Result<(Row, Arc<ClientStats>, T)> {
    let seen = stats();
    let callers = callers(&servers.addresses, load).await;
    let before = UsageSnapshot::now(servers).await?;
    let progress = Progress::of(job.work.name(), load.length, &seen);
    let pace = Pace::start(load);
    let driving = drive_at(
        Arc::clone(&pace),
        Arc::clone(job),
        callers,
        Arc::clone(&seen),
    );
    let (driven, beside) = tokio::join!(driving, beside(&pace));
    driven?;
    let beside = beside?;
    job.work.settle(servers).await?;
    drop(progress);
    let spent = before.spent(servers).await?;
    let count = seen.count() as f64;
    ensure!(
        count > 0.0,
        "no {} succeeded: {}",
        job.work.name(),
        seen.first_failure().unwrap_or("all requests were rejected")
    );
    if let Some(why) = seen.first_failure() {
        progress::note(&format!("{} failed; first error: {why}", seen.failures()));
    }
    let row = Row {
        per_second: count
            / spent
                .took
                .saturating_sub(job.work.intended_delay())
                .as_secs_f64(),
        waits_ms: Some(Latencies::of(&seen.latencies().from_due_us)),
        costs: Some(spent.per_operation(count)),
        other_cores: Some(spent.other_cores()),
        ..row(servers, job, load, &seen)
    };
    Ok((row, seen, beside))
}

/// Builds a row without throughput, latencies or costs.
pub(super) fn row<W: Workload>(
    servers: &Servers,
    job: &Job<W>,
    load: &Load,
    stats: &ClientStats,
) -> Row {
    Row {
        work: job.work.name(),
        nodes: servers.settings.nodes,
        shards: servers.settings.shards,
        groups: servers.groups,
        direct: servers.settings.direct,
        clients: load.clients,
        rate: load.rate,
        refused: stats.rejections().0,
        failed: stats.failures(),
        unsent: stats.unsent(),
        ..Row::default()
    }
}

/// Verifies that no operation was lost or applied twice, and prints the result.
pub(super) async fn check<W: Workload>(servers: &Servers, job: &Job<W>) -> anyhow::Result<()> {
    let summary = job.work.check(servers).await?;
    progress::note(&format!("{}: checked: {summary}", job.work.name()));
    Ok(())
}

fn stats() -> Arc<ClientStats> {
    Arc::new(ClientStats::new())
}
