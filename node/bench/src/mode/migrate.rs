//! Measures how long it takes to migrate instances to a new script, and their latency before and during the migration.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use super::start::populate;
use crate::arguments::BenchArguments;
use crate::drive::Job;
use crate::pace::{Load, Pace};
use crate::progress;
use crate::report::{Figure, Row};
use crate::rounds::{check, measure, round_beside};
use crate::servers::Servers;
use crate::work::Workload;
use crate::work::savers::Savers;

/// The default requests per second.
const RATE: u64 = 1_000;
const CLIENTS: u32 = 64;
/// The number of increments to send after the migration, to verify that the new script handles them.
const AFTER: u64 = 1_000;
pub(super) const MIGRATION_TIMEOUT: Duration = Duration::from_secs(1800);

/// The result of migrating all instances.
pub(super) struct Migration {
    workers: u64,
    moved: u64,
    stayed: u64,
    pub(super) took: Duration,
}

/// Runs the benchmark. Fails if an instance does not migrate.
pub(crate) async fn migrate(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let workers = arguments.workers;
    let job = Job::new(Savers::new(arguments.model(), workers));
    servers.deploy(&job.work.scripts()).await?;
    progress::note(&format!("starting {workers} workers"));
    populate(servers, &job, workers).await?;
    let clients = arguments.clients.first().copied().unwrap_or(CLIENTS);
    let load = Load {
        rate: Some(arguments.rate.unwrap_or(RATE)),
        ..Load::closed(clients, Duration::from_secs(arguments.seconds))
    };
    let before = measure(servers, &job, &load, arguments.rounds).await?;
    let until_moved = Load {
        length: MIGRATION_TIMEOUT,
        ..load
    };
    let moving = async |pace: &Pace| {
        let moved = migrate_all(servers, workers).await;
        pace.stop();
        moved
    };
    let (beside, stats, moved) = round_beside(servers, &job, &until_moved, moving).await?;
    job.work.moved();
    populate(servers, &job, AFTER).await?;
    check(servers, &job).await?;
    let figures = moved.figures(servers, stats.count(), &before, &beside)?;
    let named = |row: Row, work: &str| Row {
        work: work.to_owned(),
        ..row
    };
    let rows = vec![
        named(before, "add, before new code"),
        named(beside, "add beside new code"),
    ];
    Ok((rows, figures))
}

pub(super) async fn migrate_all(servers: &Servers, workers: u64) -> anyhow::Result<Migration> {
    let start = Instant::now();
    let next = servers.settings.model.scripts().saver_next;
    let migrated = servers.migrate(next, MIGRATION_TIMEOUT).await?;
    let took = start.elapsed();
    let waits = || migrated.iter().flat_map(|worker| &worker.waits);
    let stayed = waits().map(|wait| wait.instances).sum();
    let why = waits().find_map(|wait| wait.why.as_deref());
    ensure!(
        stayed == 0,
        "{stayed} instances were not migrated: {}",
        why.unwrap_or("they started during the migration")
    );
    Ok(Migration {
        workers,
        moved: migrated.iter().map(|worker| worker.moved).sum(),
        stayed,
        took,
    })
}

impl Migration {
    fn figures(
        &self,
        servers: &Servers,
        acknowledged: u64,
        before: &Row,
        beside: &Row,
    ) -> anyhow::Result<Vec<Figure>> {
        let waits = before.waits_ms.zip(beside.waits_ms);
        let (before, beside) = waits.context("no latencies were recorded")?;
        let seconds = self.took.as_secs_f64();
        let figure = |name: &str, unit: &str, value: f64| {
            let label = format!("new code for {} running workers: {name}", self.workers);
            Figure::of(label, servers.settings.nodes, unit, &[value])
        };
        Ok(vec![
            figure("duration", "s", seconds)?,
            figure("moved", "a second", self.moved as f64 / seconds)?,
            figure("stayed", "workers", self.stayed as f64)?,
            figure("acknowledged meanwhile", "adds", acknowledged as f64)?,
            figure(
                "p50 of adds, relative to baseline",
                "times",
                beside.p50 / before.p50,
            )?,
            figure(
                "p99 of adds, relative to baseline",
                "times",
                beside.p99 / before.p99,
            )?,
        ])
    }
}
