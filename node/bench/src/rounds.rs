//! Measures a workload in repeated rounds and verifies its results.

use std::sync::Arc;
use std::time::Duration;

use anyhow::ensure;

use super::drive::{Job, callers, drive, drive_at};
use super::measure::Costs;
use super::pace::{Load, Pace};
use super::progress::{self, Progress};
use super::report::{Row, Waits, median};
use super::seen::Seen;
use super::servers::Servers;
use super::work::Work;

/// The duration of the unmeasured load that creates instances and opens files.
const WARM_UP: Duration = Duration::from_secs(1);

/// Deploys a workload's scripts and warms it up.
pub(super) async fn prepare<W: Work>(servers: &Servers, work: W) -> anyhow::Result<Arc<Job<W>>> {
    servers.deploy(&work.scripts()).await?;
    let job = Job::new(work);
    drive(&job, servers, &Load::closed(64, WARM_UP), &seen()).await?;
    job.work.settle(servers).await?;
    Ok(job)
}

/// Runs `rounds` rounds and returns the median.
pub(super) async fn measure<W: Work>(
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
pub(super) async fn round<W: Work>(
    servers: &Servers,
    job: &Arc<Job<W>>,
    load: &Load,
) -> anyhow::Result<(Row, Arc<Seen>)> {
    let (row, seen, ()) = round_beside(servers, job, load, async |_| Ok(())).await?;
    Ok((row, seen))
}

/// Runs one round concurrently with `beside`, which can end the round by stopping the pace.
pub(super) async fn round_beside<W: Work, T>(
    servers: &Servers,
    job: &Arc<Job<W>>,
    load: &Load,
    beside: impl AsyncFnOnce(&Pace) -> anyhow::Result<T>,
) -> anyhow::Result<(Row, Arc<Seen>, T)> {
    let seen = seen();
    let callers = callers(&servers.addresses, load).await;
    let before = Costs::now(servers).await?;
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
        per_second: count / spent.took.saturating_sub(job.work.meant()).as_secs_f64(),
        waits_ms: Some(Waits::of(&seen.waits().from_due_us)),
        costs: Some(spent.of_each(count)),
        other_cores: Some(spent.other_cores()),
        ..row(servers, job, load, &seen)
    };
    Ok((row, seen, beside))
}

/// Builds a row without throughput, latencies or costs.
pub(super) fn row<W: Work>(servers: &Servers, job: &Job<W>, load: &Load, seen: &Seen) -> Row {
    Row {
        work: job.work.name(),
        nodes: servers.settings.nodes,
        shards: servers.settings.shards,
        direct: servers.settings.direct,
        clients: load.clients,
        rate: load.rate,
        refused: seen.refusals().0,
        failed: seen.failures(),
        unsent: seen.unsent(),
        ..Row::default()
    }
}

/// Verifies that no operation was lost or applied twice, and prints the result.
pub(super) async fn check<W: Work>(servers: &Servers, job: &Job<W>) -> anyhow::Result<()> {
    let found = job.work.check(servers).await?;
    progress::note(&format!("{}: checked: {found}", job.work.name()));
    Ok(())
}

fn seen() -> Arc<Seen> {
    Arc::new(Seen::new())
}
