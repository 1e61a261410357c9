//! Measures the latency of a well-behaved worker alone, during another worker's migration, and next to runaway workers.
//!
//! A runaway worker sends messages or spawns children forever. After one round it is killed, and the kill is timed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use api::{BacklogPage, WorkerActionView};
use serde_json::json;

use super::migrate::{MIGRATION_TIMEOUT, migrate_all};
use super::start::populate;
use crate::arguments::BenchArguments;
use crate::drive::Job;
use crate::pace::{Load, Pace};
use crate::progress;
use crate::report::{Figure, Row};
use crate::rounds::{check, measure, prepare, round, round_beside};
use crate::servers::Servers;
use crate::traffic::Client;
use crate::work::adds::Adds;
use crate::work::savers::Savers;
use crate::work::{Operation, Workload};
use crate::workers::Model;

/// The default requests per second, low enough that requests do not queue behind each other.
const RATE: u64 = 1_000;
const CLIENTS: u32 = 64;
/// The number of counters, which is enough to cover every shard.
const COUNTERS: u64 = 1_000;
/// The timeout for discarding the queued work of a killed worker.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(120);

/// Runs the isolation benchmark. Fails if a runaway worker stops by itself or cannot be killed.
pub(crate) async fn isolation(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let savers = Job::new(Savers::new(arguments.model(), arguments.workers));
    servers.deploy(&savers.work.scripts()).await?;
    servers
        .deploy(&[arguments.model().scripts().runaway])
        .await?;
    progress::note(&format!("starting {} workers", arguments.workers));
    populate(servers, &savers, arguments.workers).await?;
    let adds = prepare(servers, Adds::new(arguments.model(), "add", "i", COUNTERS)).await?;
    let clients = arguments.clients.first().copied().unwrap_or(CLIENTS);
    let load = Load {
        rate: Some(arguments.rate.unwrap_or(RATE)),
        ..Load::closed(clients, Duration::from_secs(arguments.seconds))
    };
    let alone = measure(servers, &adds, &load, arguments.rounds).await?;
    let mut situations = vec![("alone".to_owned(), alone)];
    let mut figures = Vec::new();
    let figure =
        |label: String, unit, value| Figure::of(label, servers.settings.nodes, unit, &[value]);

    let until_moved = Load {
        length: MIGRATION_TIMEOUT,
        ..load
    };
    let migrating = async |pace: &Pace| {
        let moved = migrate_all(servers, arguments.workers).await;
        pace.stop();
        moved
    };
    let (row, _, moved) = round_beside(servers, &adds, &until_moved, migrating).await?;
    situations.push(("beside a migration".to_owned(), row));
    let label = format!("migration of {} workers", arguments.workers);
    figures.push(figure(label, "s", moved.took.as_secs_f64())?);

    // `Loop` needs many instances to reach most shards. One `Tree` suffices, since its children spread to all shards.
    let runaways = [
        ("Loop", "self-send loops", 2 * servers.settings.shards),
        ("Tree", "multiplying children", 1),
    ];
    for (name, label, starts) in runaways {
        let (row, stopped_after) = beside_runaway(servers, &adds, &load, (name, starts)).await?;
        situations.push((format!("beside {label}"), row));
        let label = format!("{label}: from kill --all until nothing is queued");
        figures.push(figure(label, "s", stopped_after.as_secs_f64())?);
    }
    check(servers, &adds).await?;

    let mut rows = Vec::new();
    for (situation, row) in situations {
        let p99 = row.waits_ms.context("no latencies were recorded")?.p99;
        figures.push(figure(format!("p99 of adds {situation}"), "ms", p99)?);
        let work = format!("add {situation}");
        rows.push(Row { work, ..row });
    }
    Ok((rows, figures))
}

/// Measures one round of counter increments while a runaway worker runs, then the time to kill that worker.
async fn beside_runaway(
    servers: &Servers,
    adds: &Arc<Job<Adds>>,
    load: &Load,
    (name, starts): (&str, u32),
) -> anyhow::Result<(Row, Duration)> {
    let mut client = servers.client(0).with_long_timeout();
    for key in 0..starts {
        let start = start_request(servers.settings.model, name, key);
        let sent = client
            .call(start.method, &start.path, None, start.body)
            .await?;
        ensure!(
            sent.status.is_success(),
            "cannot start {name}: {}",
            sent.status
        );
    }
    let (row, _) = round(servers, adds, load).await?;
    let running = await_backlog(&mut client, name, true).await;
    running.with_context(|| format!("{name} stopped before it was killed"))?;
    let start = Instant::now();
    let _: WorkerActionView = client
        .post_json(&format!("/v1/workers/{name}/kill"), &())
        .await?;
    let stopped = await_backlog(&mut client, name, false).await;
    stopped.with_context(|| format!("{name} is still running after `kill --all`"))?;
    Ok((row, start.elapsed()))
}

/// Returns the request that sets off an instance of a runaway worker.
fn start_request(model: Model, name: &str, key: u32) -> Operation {
    let worker = format!("/v1/workers/{name}");
    match model {
        Model::Trees => Operation::post(
            format!("{worker}/messages"),
            json!({ "key": key }).to_string(),
        ),
        Model::Workflows if name == "Loop" => Operation::post(
            format!("{worker}/instances/{key}/messages"),
            r#"{"type":"spin","args":[]}"#,
        ),
        Model::Workflows => Operation::post(format!("{worker}/instances"), "{}"),
    }
}

/// Waits until the worker `name` has a backlog or, if `expected` is false, until it has none.
async fn await_backlog(client: &mut Client, name: &str, expected: bool) -> anyhow::Result<()> {
    let start = Instant::now();
    loop {
        let page: BacklogPage = client.get("/v1/cluster/backlog").await?;
        if page.backlogs.iter().any(|backlog| backlog.name == name) == expected {
            return Ok(());
        }
        ensure!(start.elapsed() < BACKLOG_TIMEOUT, "timed out");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}
