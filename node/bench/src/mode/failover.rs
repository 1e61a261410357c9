//! Measures the maximum latency of counter increments after each injected fault and after each recovery.
//!
//! Clients send at a constant rate, and retry on the next node with the same idempotency key. At the end, each counter
//! must equal the number of increments that were acknowledged for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

use super::faults::{Injection, label, needs_others, next_leader};
use super::start::ms;
use crate::Output;
use crate::arguments::{BenchArguments, Fault, OutputFormat};
use crate::chart::{Mark, chart};
use crate::distribution::distribution;
use crate::drive::{Job, callers, drive_at};
use crate::pace::{Load, Pace};
use crate::progress::{self, Progress};
use crate::report::{Figure, Latencies, Row};
use crate::rounds::{check, row};
use crate::series::Series;
use crate::servers::Servers;
use crate::stats::ClientStats;
use crate::work::Workload;
use crate::work::adds::Adds;

/// The default requests per second. The rate is low because this benchmark measures latency, not throughput.
const RATE: u64 = 500;
/// The default number of clients, enough to keep up the request rate while many are blocked on a leaderless shard.
const CLIENTS: u32 = 512;
/// The time after which a client retries on the next node.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Replaces `ATTEMPT_TIMEOUT` for faults such as a paused node, which a client can detect only by timing out.
const ATTEMPT_TIMEOUT_WITH_HANGS: Duration = Duration::from_millis(250);

/// One fault and the recovery from it.
struct Outage {
    fault: Injection,
    index: usize,
    led: u32,
    at: Instant,
    returns: Instant,
    back_after: Duration,
    end: Instant,
}

/// Runs the failover benchmark, injecting `--kills` faults. In a one-node cluster, each fault is ended immediately.
pub(crate) async fn failover(
    servers: &mut Servers,
    arguments: &BenchArguments,
    output: Output,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let name = format!("add, {} × {}", arguments.kills, label(arguments));
    let adds = Adds::new(arguments.model(), &name, "failover", arguments.workers);
    let job = Job::new(adds);
    servers.deploy(&job.work.scripts()).await?;
    let watch = Duration::from_secs(arguments.watch);
    let hangs = !arguments.planned && arguments.fault != Fault::Kill;
    ensure!(
        servers.addresses.len() > 1 || !needs_others(arguments),
        "network and bus faults require several nodes; pass --nodes 3"
    );
    let load = Load {
        clients: arguments.clients.first().copied().unwrap_or(CLIENTS),
        rate: Some(arguments.rate.unwrap_or(RATE)),
        length: watch * 3 * (arguments.kills + 1) + Duration::from_secs(3600),
        count: None,
        attempt_timeout: Some(if hangs {
            ATTEMPT_TIMEOUT_WITH_HANGS
        } else {
            ATTEMPT_TIMEOUT
        }),
    };
    let stats = Arc::new(ClientStats::over_time());
    let callers = callers(&servers.addresses, &load).await;
    let pace = Pace::start(&load);
    let driving = drive_at(
        Arc::clone(&pace),
        Arc::clone(&job),
        callers,
        Arc::clone(&stats),
    );
    let driving = tokio::spawn(driving);
    let (start, outages) = {
        let length = watch * 2 * arguments.kills;
        let progress = Progress::of(name.clone(), length, &stats);
        tokio::time::sleep(watch).await;
        let start = Instant::now();
        (
            start,
            inject_faults(servers, arguments, &progress, &stats).await?,
        )
    };
    let took = start.elapsed();
    pace.stop();
    driving.await??;
    check(servers, &job).await?;
    let series = stats
        .series()
        .context("latencies were recorded over time")?;
    let waits = stats.latencies();
    if let Some(path) = &arguments.picture {
        let svg = chart(&name, &series.points(), &marks(&series, &outages));
        std::fs::write(path, svg).with_context(|| format!("cannot write `{}`", path.display()))?;
        progress::note(&format!("chart written to {}", path.display()));
    }
    if arguments.output == OutputFormat::Table {
        (output.line)(&distribution(&waits.from_due_us));
    }
    let answered = stats.count() as f64;
    let row = Row {
        per_second: answered / (took + watch).as_secs_f64(),
        waits_ms: Some(Latencies::of(&waits.from_due_us)),
        ..row(servers, &job, &load, &stats)
    };
    Ok((vec![row], figures(servers, arguments, &series, &outages)?))
}

async fn inject_faults(
    servers: &mut Servers,
    arguments: &BenchArguments,
    progress: &Progress,
    stats: &ClientStats,
) -> anyhow::Result<Vec<Outage>> {
    let watch = Duration::from_secs(arguments.watch);
    let mut outages = Vec::new();
    for turn in 0..arguments.kills {
        let fault = Injection::of(arguments, turn);
        let (index, led) = next_leader(servers, turn as usize).await?;
        let at = Instant::now();
        fault.inject(servers, index).await?;
        if servers.addresses.len() > 1 {
            tokio::time::sleep(fault.duration().unwrap_or(watch)).await;
        }
        let returns = Instant::now();
        fault.recover(servers, index).await?;
        let back_after = returns.elapsed();
        tokio::time::sleep(watch).await;
        let outage = Outage {
            fault,
            index,
            led,
            at,
            returns,
            back_after,
            end: Instant::now(),
        };
        if let Some(series) = stats.series() {
            progress.note(&line(turn, &outage, &series));
        }
        outages.push(outage);
    }
    Ok(outages)
}

fn line(turn: u32, outage: &Outage, series: &Series) -> String {
    format!(
        "{} {}: {} led {} shards; maximum latency {:.0} ms; recovered in {:.0} ms, then maximum latency {:.0} ms",
        outage.fault.name(),
        turn + 1,
        outage.fault.target_name(outage.index),
        outage.led,
        series.longest_ms(outage.at, outage.returns),
        ms(outage.back_after),
        series.longest_ms(outage.returns, outage.end),
    )
}

fn marks(series: &Series, outages: &[Outage]) -> Vec<Mark> {
    let marks = outages.iter().flat_map(|outage| {
        let node = outage.fault.target_name(outage.index);
        [
            Mark {
                at_s: series.seconds(outage.at),
                text: format!("{} {node}", outage.fault.name()),
                is_loss: true,
            },
            Mark {
                at_s: series.seconds(outage.returns + outage.back_after),
                text: format!("{node} back"),
                is_loss: false,
            },
        ]
    });
    marks.collect()
}

fn figures(
    servers: &Servers,
    arguments: &BenchArguments,
    series: &Series,
    outages: &[Outage],
) -> anyhow::Result<Vec<Figure>> {
    let nodes = servers.settings.nodes;
    let manner = label(arguments);
    let each = |measure: &dyn Fn(&Outage) -> f64| outages.iter().map(measure).collect::<Vec<_>>();
    let back = each(&|outage| ms(outage.back_after));
    let after_return = each(&|outage| series.longest_ms(outage.returns, outage.end));
    let dips = each(&|outage| series.lowest_rate(outage.returns, outage.end));
    let mut figures = Vec::new();
    if nodes == 1 {
        // The requests that waited for the only node complete after it is back.
        let after_loss = each(&|outage| series.longest_ms(outage.at, outage.end));
        figures.push(Figure::of(
            format!("{manner}, longest wait"),
            1,
            "ms",
            &after_loss,
        )?);
    } else {
        let until_return = each(&|outage| series.longest_ms(outage.at, outage.returns));
        figures.push(Figure::of(
            format!("{manner}, longest wait"),
            nodes,
            "ms",
            &until_return,
        )?);
        let caption = format!("{manner}, longest wait after the return");
        figures.push(Figure::of(caption, nodes, "ms", &after_return)?);
        let caption = format!("{manner}, fewest responses in 500 ms after recovery");
        figures.push(Figure::of(caption, nodes, "a second", &dips)?);
    }
    figures.push(Figure::of(
        format!("{manner}, until the node is back"),
        nodes,
        "ms",
        &back,
    )?);
    Ok(figures)
}
