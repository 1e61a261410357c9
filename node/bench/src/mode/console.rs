//! Measures the requests of the web console on a cluster with many instances and one long history.

use std::time::Duration;

use anyhow::{Context, ensure};
use api::{InstancePage, ProblemPage};
use bytes::Bytes;
use hyper::Method;

use super::past::STRIDE;
use super::start::populate;
use crate::arguments::BenchArguments;
use crate::drive::Job;
use crate::progress;
use crate::report::Figure;
use crate::servers::Servers;
use crate::traffic::Client;
use crate::work::Workload;
use crate::work::adds::Adds;
use crate::work::parcels::Parcels;

/// The default number of instances.
const INSTANCES: u64 = 1_000_000;
/// The smallest number of instances with which every measured list has a row.
const INSTANCES_MIN: u64 = 100;
/// The maximum length of the history.
const STEPS: u64 = 100_000;
/// The number of times that each request is sent in one round.
const REQUESTS_PER_ROUND: u64 = 10;
/// The instance that has the long history.
const COUNTER: &str = "/v1/workers/Counter/instances/console0";

/// The requests that the console makes before it shows the overview.
const FIRST_SCREEN: [&str; 7] = [
    "/v1/whoami",
    "/v1/info",
    "/v1/namespaces",
    "/v1/instances/counts",
    "/v1/problems",
    "/v1/activity",
    "/v1/services?built_in=true",
];

/// The measured lists, each with its description.
const LISTS: [(&str, &str); 9] = [
    ("newest", "/v1/instances?order=newest"),
    ("by worker", "/v1/workers/Parcel/instances?order=newest"),
    ("waiting", "/v1/instances?order=newest&status=waiting"),
    ("failed", "/v1/instances?order=newest&status=failed"),
    (
        "by a common label",
        "/v1/instances?order=newest&where=depot=depot-3",
    ),
    (
        "by a rare label",
        "/v1/instances?order=newest&where=customer=customer-17",
    ),
    (
        "by a common key prefix",
        "/v1/instances?order=newest&key_prefix=parcel-",
    ),
    (
        "by a rare key prefix",
        "/v1/instances?order=newest&key_prefix=console",
    ),
    ("in address order", "/v1/instances?status=completed"),
];

/// Runs the benchmark. Fails if a list is empty or the failed instances are miscounted.
pub(crate) async fn console(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<Vec<Figure>> {
    let instances = arguments.up_to.unwrap_or(INSTANCES).max(INSTANCES_MIN);
    let steps = instances.min(STEPS);
    let (parcels, counter) = (
        Job::new(Parcels::new(arguments.model())),
        Job::new(Adds::new(arguments.model(), "add", "console", 1)),
    );
    servers.deploy(&parcels.work.scripts()).await?;
    progress::note(&format!(
        "creating a history of {steps} steps, and {instances} instances"
    ));
    // The first step is the start of the run.
    populate(servers, &counter, steps - 1).await?;
    populate(servers, &parcels, instances).await?;
    progress::note(&parcels.work.check(servers).await?);
    let mut meter = Meter {
        client: servers.client(0).with_long_timeout(),
        nodes: servers.settings.nodes,
        samples: REQUESTS_PER_ROUND * u64::from(arguments.rounds.max(1)),
        figures: Vec::new(),
    };
    let problems: ProblemPage = meter.client.get("/v1/problems").await?;
    let failed: u64 = problems.problems.iter().map(|group| group.instances).sum();
    ensure!(
        failed == instances.div_ceil(10),
        "{failed} of {instances} instances are reported as failed"
    );
    let label = |what: &str| format!("console with {instances} instances: {what}");
    let paths = FIRST_SCREEN.map(str::to_owned);
    meter
        .measure(&label("first screen"), |_| paths.to_vec())
        .await?;
    for path in FIRST_SCREEN {
        meter
            .measure(&label(path), |_| vec![path.to_owned()])
            .await?;
    }
    let deep = deep_page(&mut meter.client).await?;
    for (name, path) in LISTS.into_iter().chain([("deep page", deep.as_str())]) {
        let page: InstancePage = meter.client.get(path).await?;
        ensure!(!page.instances.is_empty(), "{path} returned no instances");
        meter
            .measure(&label(&format!("list, {name}")), |_| vec![path.to_owned()])
            .await?;
    }
    let label = |what: &str| format!("console with {steps} steps: {what}");
    meter
        .measure(&label("history page"), |_| {
            vec![format!("{COUNTER}/history?order=newest")]
        })
        .await?;
    let step = |sample| vec![format!("{COUNTER}/steps/{}", 1 + sample * STRIDE % steps)];
    meter.measure(&label("any step"), step).await?;
    Ok(meter.figures)
}

/// Returns the path of the last page of the newest-first list. Both orders by time use the same cursors.
async fn deep_page(client: &mut Client) -> anyhow::Result<String> {
    let oldest: InstancePage = client.get("/v1/instances?order=oldest").await?;
    let cursor = oldest.next.context("the list has only one page")?;
    Ok(format!("/v1/instances?order=newest&cursor={cursor}"))
}

struct Meter {
    client: Client,
    nodes: u32,
    samples: u64,
    figures: Vec<Figure>,
}

impl Meter {
    /// Records the median and the longest time of the requests of a sample, which are sent one after another.
    async fn measure(
        &mut self,
        label: &str,
        paths: impl Fn(u64) -> Vec<String>,
    ) -> anyhow::Result<()> {
        let mut times_ms = Vec::new();
        for sample in 0..self.samples {
            let mut took = Duration::ZERO;
            for path in paths(sample) {
                let reply = self
                    .client
                    .call(Method::GET, &path, None, Bytes::new())
                    .await?;
                ensure!(
                    reply.status.is_success(),
                    "{path}: {}: {}",
                    reply.status,
                    String::from_utf8_lossy(&reply.body)
                );
                took += reply.took;
            }
            times_ms.push(took.as_secs_f64() * 1000.0);
        }
        self.figures
            .push(Figure::of(label, self.nodes, "ms", &times_ms)?);
        Ok(())
    }
}
