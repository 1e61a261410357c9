//! Measures the time to compute a past state of one instance from its history.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use api::PastPage;
use bytes::Bytes;
use hdrhistogram::Histogram;
use hyper::Method;

use super::start::populate;
use crate::arguments::BenchArguments;
use crate::drive::Job;
use crate::report::{Figure, Latencies, Row};
use crate::servers::Servers;
use crate::work::Workload;
use crate::work::adds::Adds;
use crate::work::tally::total;

/// The default length of the history.
const STEPS: u64 = 10_000;
/// The distance between queried steps. A prime spreads them over the whole history.
pub(super) const STRIDE: u64 = 7_919;

/// Builds the history of one counter, then queries and verifies its past states.
pub(crate) async fn past(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let steps = arguments.up_to.unwrap_or(STEPS);
    let job: Arc<Job<Adds>> = Job::new(Adds::new(arguments.model(), "add", "past", 1));
    servers.deploy(&job.work.scripts()).await?;
    populate(servers, &job, steps).await?;
    let mut client = servers.client(0).with_long_timeout();
    let mut waits = Histogram::<u64>::new(3)?;
    let until = Instant::now() + Duration::from_secs(arguments.seconds);
    let mut queries = 0;
    while Instant::now() < until {
        // Step 1 starts the run and each later step increments the counter, so its value after `step` is `step - 1`.
        let step = 1 + queries * STRIDE % steps;
        let path = format!("/v1/workers/Counter/instances/past0/states?at={step}");
        let reply = client.call(Method::GET, &path, None, Bytes::new()).await?;
        let text = String::from_utf8_lossy(&reply.body).into_owned();
        ensure!(reply.status.is_success(), "{}: {text}", reply.status);
        let page: PastPage = serde_json::from_str(&text)?;
        let state = page.steps.first().and_then(|step| step.state.as_deref());
        let is_right = state.and_then(total) == Some(step - 1);
        ensure!(is_right, "after step {step}: {text}");
        queries += 1;
        waits.record(u64::try_from(reply.took.as_micros())?.max(1))?;
    }
    let found = Latencies::of(&waits);
    let nodes = servers.settings.nodes;
    let figure = |name: &str, took: Duration| {
        let label = format!("any past state of a worker with {steps} steps: {name}");
        Figure::of(label, nodes, "ms", &[took.as_secs_f64() * 1000.0])
    };
    let ms = |ms: f64| Duration::from_secs_f64(ms / 1000.0);
    let figures = vec![figure("p50", ms(found.p50))?, figure("p99", ms(found.p99))?];
    Ok((Vec::new(), figures))
}
