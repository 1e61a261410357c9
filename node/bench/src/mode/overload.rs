//! Measures the cluster's maximum throughput, then sends requests at twice that rate without waiting for responses.
//!
//! Under overload, throughput should stay at the maximum, latency should stay bounded, and the excess requests should
//! be rejected with a `Retry-After` header.

use std::time::Duration;

use anyhow::ensure;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::arguments::BenchArguments;
use crate::pace::Load;
use crate::report::{Figure, Latencies, Row};
use crate::rounds::{check, measure, prepare, round};
use crate::servers::Servers;
use crate::work::adds::Adds;

/// The default number of clients for measuring the maximum throughput.
const WAITING: u32 = 256;
/// The overload as a multiple of capacity.
const TIMES: f64 = 2.0;
/// The maximum number of requests in flight. It is more than a cluster should queue, so that some are rejected.
const IN_FLIGHT_MAX: u32 = 8_192;
/// The number of open files needed in addition to connections.
const FILES: u64 = 1_000;

pub(crate) async fn overload(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let job = prepare(
        servers,
        Adds::new(
            arguments.model(),
            "add under overload",
            "o",
            arguments.workers,
        ),
    )
    .await?;
    let length = Duration::from_secs(arguments.seconds);
    let waiting = arguments.clients.first().copied().unwrap_or(WAITING);
    let capacity = measure(
        servers,
        &job,
        &Load::closed(waiting, length),
        arguments.rounds,
    )
    .await?;
    let rate = arguments
        .rate
        .unwrap_or((capacity.per_second * TIMES) as u64);
    let load = Load {
        rate: Some(rate),
        ..Load::closed(IN_FLIGHT_MAX, length)
    };
    let (over, stats) = round(servers, &job, &load).await?;
    check(servers, &job).await?;
    let (refused, without_time) = stats.rejections();
    ensure!(
        without_time == 0,
        "{without_time} of {refused} rejections had no Retry-After header"
    );
    let nodes = servers.settings.nodes;
    let waits = stats.latencies();
    let (done, refusals) = (
        Latencies::of(&waits.from_sent_us),
        Latencies::of(&waits.refused_us),
    );
    let sent = (stats.count() + refused + stats.failures()) as f64;
    let seconds = stats.count() as f64 / over.per_second;
    let figure = |label: &str, unit: &str, value: f64| {
        Figure::of(format!("overload: {label}"), nodes, unit, &[value])
    };
    let figures = vec![
        figure("sent", "a second", sent / seconds)?,
        figure(
            "throughput, relative to no overload",
            "times",
            over.per_second / capacity.per_second,
        )?,
        figure(
            "rejected with Retry-After",
            "a second",
            refused as f64 / seconds,
        )?,
        figure("latency of completed requests, p50", "ms", done.p50)?,
        figure("latency of completed requests, p99", "ms", done.p99)?,
        figure("latency of rejected requests, p99", "ms", refusals.p99)?,
    ];
    Ok((vec![capacity, over], figures))
}

/// Raises the open file limit, which the nodes inherit, so that all connections of the overload benchmark fit.
pub(crate) fn raise_file_limit() -> anyhow::Result<()> {
    let wanted = u64::from(IN_FLIGHT_MAX) + FILES;
    let limit = getrlimit(Resource::Nofile);
    let is_enough = limit.current.is_none_or(|files| files >= wanted);
    let raised = Rlimit {
        current: Some(wanted),
        ..limit
    };
    ensure!(
        is_enough || setrlimit(Resource::Nofile, raised).is_ok(),
        "the overload benchmark needs {wanted} open files; run `ulimit -n {wanted}`"
    );
    Ok(())
}
