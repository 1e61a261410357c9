//! Measures the latency of counter increments before and during backups, 8 MiB messages, or queries over all instances.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{bail, ensure};
use api::{QueryPage, QueryRequest};
use bytes::Bytes;
use hyper::Method;
use tokio::task::JoinSet;

use crate::arguments::{BenchArguments, Work};
use crate::drive::{Job, drive};
use crate::pace::Load;
use crate::report::{Figure, Row};
use crate::rounds::{check, measure, prepare};
use crate::servers::Servers;
use crate::stats::ClientStats;
use crate::traffic::{Client, Reply};
use crate::work::adds::Adds;
use crate::workers::Model;

/// The default requests per second. The rate is far below capacity, so that latencies do not include queueing.
const RATE: u64 = 1_000;
const CLIENTS: u32 = 64;
/// The number of clients that send large values.
const LARGE_CLIENTS: usize = 2;
/// The size of a large value, slightly below the message limit.
const LARGE_BYTES: usize = (8 << 20) - (1 << 10);
const BACKUP_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Default)]
struct BackgroundProgress {
    done: AtomicU64,
    /// The number of bytes transferred or, in the query benchmark, the number of instances scanned.
    bytes: AtomicU64,
}

/// Creates every counter, so that there is data to back up or scan.
async fn create_counters(
    servers: &Servers,
    arguments: &BenchArguments,
    family: &'static str,
) -> anyhow::Result<Arc<Job<Adds>>> {
    let adds = Adds::new(arguments.model(), "add", family, arguments.workers);
    let job = prepare(servers, adds).await?;
    let each = Load {
        count: Some(arguments.workers),
        ..Load::closed(CLIENTS, BACKUP_TIMEOUT)
    };
    drive(&job, servers, &each, &Arc::new(ClientStats::new())).await?;
    Ok(job)
}

pub(crate) async fn beside(
    servers: &Servers,
    arguments: &BenchArguments,
    work: Work,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let (label, family) = match work {
        Work::Backup => ("a backup that is read", "b"),
        Work::Query => ("a query over all workers", "q"),
        _ => ("values of 8 MiB", "l"),
    };
    let job = create_counters(servers, arguments, family).await?;
    servers.deploy(&[arguments.model().scripts().blob]).await?;
    let clients = arguments.clients.first().copied().unwrap_or(CLIENTS);
    let load = Load {
        rate: Some(arguments.rate.unwrap_or(RATE)),
        ..Load::closed(clients, Duration::from_secs(arguments.seconds))
    };
    let alone = measure(servers, &job, &load, arguments.rounds).await?;
    let (beside, start) = (Arc::new(BackgroundProgress::default()), Instant::now());
    // Dropping this `JoinSet` aborts the background work.
    let mut others = others(servers, work, &beside);
    let together = tokio::select! {
        measured = measure(servers, &job, &load, arguments.rounds) => measured?,
        Some(ended) = others.join_next() => match ended? {
            Ok(()) => bail!("{label}: the background work stopped unexpectedly"),
            Err(error) => return Err(error.context(label)),
        },
    };
    let seconds = start.elapsed().as_secs_f64();
    others.shutdown().await;
    check(servers, &job).await?;
    let done = beside.done.load(Ordering::Relaxed) as f64;
    ensure!(
        done > 0.0,
        "{label}: none completed during the measurement; raise --seconds"
    );
    let bytes = beside.bytes.load(Ordering::Relaxed) as f64;
    let nodes = servers.settings.nodes;
    let figure = |name: &str, unit: &str, value: f64| {
        Figure::of(
            format!("{label}, beside adds: {name}"),
            nodes,
            unit,
            &[value],
        )
    };
    let figures = match work {
        Work::Query => vec![
            figure("duration", "s", seconds / done)?,
            figure("workers", "a second", bytes / seconds)?,
        ],
        _ => vec![
            figure("done", "a second", done / seconds)?,
            figure("size", "MB a second", bytes / 1e6 / seconds)?,
        ],
    };
    let named = |row: Row, work: String| Row { work, ..row };
    let rows = vec![
        named(alone, format!("add, before {label}")),
        named(together, format!("add beside {label}")),
    ];
    Ok((rows, figures))
}

fn others(
    servers: &Servers,
    work: Work,
    beside: &Arc<BackgroundProgress>,
) -> JoinSet<anyhow::Result<()>> {
    let model = servers.settings.model;
    let mut others = JoinSet::new();
    match work {
        Work::Backup => {
            let client = servers.client(0).with_timeout(BACKUP_TIMEOUT);
            others.spawn(backups(client, Arc::clone(beside)));
        }
        Work::Query => {
            let client = servers.client(0).with_long_timeout();
            others.spawn(queries(client, model, Arc::clone(beside)));
        }
        _ => {
            for number in 0..LARGE_CLIENTS {
                let client = servers.client(number).with_long_timeout();
                others.spawn(large(client, model, number, Arc::clone(beside)));
            }
        }
    }
    others
}

/// Downloads backups in a loop.
async fn backups(mut client: Client, beside: Arc<BackgroundProgress>) -> anyhow::Result<()> {
    loop {
        let request = client.call(Method::POST, "/v1/cluster/backup", None, Bytes::new());
        beside.count(&request.await?)?;
    }
}

/// Queries all counters in a loop.
async fn queries(
    mut client: Client,
    model: Model,
    beside: Arc<BackgroundProgress>,
) -> anyhow::Result<()> {
    let is_negative = match model {
        Model::Trees => "s => s < 0",
        Model::Workflows => "s => s.total < 0",
    };
    let mut request = QueryRequest {
        matches: Some(is_negative.to_owned()),
        limit: 1,
        ..QueryRequest::default()
    };
    loop {
        let page: QueryPage = client
            .post_json("/v1/workers/Counter/query", &request)
            .await?;
        beside.bytes.fetch_add(page.looked_at, Ordering::Relaxed);
        if page.next.is_none() {
            beside.done.fetch_add(1, Ordering::Relaxed);
        }
        request.cursor = page.next;
    }
}

/// Sends large values to one instance in a loop.
async fn large(
    mut client: Client,
    model: Model,
    number: usize,
    beside: Arc<BackgroundProgress>,
) -> anyhow::Result<()> {
    let path = format!("/v1/workers/Blob/instances/{number}/messages");
    let text = "x".repeat(LARGE_BYTES);
    let body = Bytes::from(match model {
        Model::Trees => format!(r#"{{"type":"KEEP","text":"{text}"}}"#),
        Model::Workflows => format!(r#"{{"type":"keep","args":["{text}"]}}"#),
    });
    loop {
        let sent = client.call(Method::POST, &path, None, body.clone()).await?;
        beside
            .bytes
            .fetch_add(LARGE_BYTES as u64, Ordering::Relaxed);
        beside.count(&sent)?;
    }
}

impl BackgroundProgress {
    fn count(&self, reply: &Reply) -> anyhow::Result<()> {
        let body = || String::from_utf8_lossy(&reply.body).into_owned();
        ensure!(reply.status.is_success(), "{}: {}", reply.status, body());
        self.bytes
            .fetch_add(reply.body.len() as u64, Ordering::Relaxed);
        self.done.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}
