//! `troupe demo`: runs the example workers on a three-node cluster in one process.
//!
//! The demo crashes and restarts a node under load. It then checks that every acknowledged message was applied exactly
//! once, that all replicas agree, and that replay reproduces the recorded effects. Traffic is limited by time, so a
//! slow machine sends fewer transactions instead of taking longer.

mod checks;
mod cluster;
mod examples;
mod report;
mod shop;
mod traffic;

use std::time::{Duration, Instant};

use crate::arguments::DemoArguments;

const CLIENTS: usize = 32;
/// The duration of the traffic if neither `--seconds` nor `--limit` is set.
const TRAFFIC: Duration = Duration::from_secs(10);

/// Runs the demo. With `--keep`, the cluster then runs until `interrupted` completes.
///
/// # Errors
/// Fails if the cluster cannot start or a check fails.
pub async fn run(
    arguments: &DemoArguments,
    interrupted: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let start = Instant::now();
    report::heading("Starting a three-node cluster in this process");
    let mut cluster = cluster::Cluster::start(arguments).await?;
    report::done(
        &format!(
            "3 nodes serve {} shards in {} groups",
            cluster.shard_count(),
            cluster.group_count()
        ),
        start.elapsed(),
    );

    report::heading("Deploying the examples");
    let step = Instant::now();
    let workers = examples::deploy(&cluster).await?;
    report::done(&format!("deployed {}", workers.join(", ")), step.elapsed());

    let transactions = examples::transactions(arguments.limit)?;
    let time = match (arguments.seconds, arguments.limit) {
        (Some(seconds), _) => Some(Duration::from_secs(seconds)),
        (None, Some(_)) => None,
        (None, None) => Some(TRAFFIC),
    };
    report::sending(transactions.len(), CLIENTS, time);
    let traffic = traffic::Traffic::start(&cluster, &transactions, CLIENTS, time);
    traffic.until(0.4).await;
    let lost = cluster.crash_busiest_node().await?;
    traffic.note(&format!("crashed {lost}"));
    traffic.until(0.75).await;
    cluster.restart_crashed().await?;
    traffic.note(&format!("restarted {lost}"));
    let sent = traffic.finish().await?;
    report::traffic(&sent);

    report::heading("Checks");
    let mut checks = checks::Checks::new(&cluster, &transactions[..sent.transactions]);
    checks.exactly_once().await?;
    checks.cashback().await?;
    checks.replicas_agree().await?;
    checks.replays_agree().await?;
    checks.report_of_the_day().await?;
    checks.causal_trace().await?;
    let passed = checks.passed();
    report::end(passed, start.elapsed());
    let result = match (passed, arguments.keep) {
        (false, _) => Err(anyhow::anyhow!("at least one check failed")),
        (true, true) => keep(&cluster, interrupted).await,
        (true, false) => Ok(()),
    };
    cluster.stop().await;
    result
}

async fn keep(
    cluster: &cluster::Cluster,
    interrupted: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<()> {
    let serving = async {
        report::heading(
            "Opening a shop that places an order every second; a few fail or get stuck",
        );
        let orders = shop::open(cluster).await?;
        for (number, address) in (1..).zip(cluster.addresses()) {
            report::fact(&format!(
                "console of node-{number} at http://{address}/console/ns/{}",
                shop::NAMESPACE
            ));
        }
        report::fact("press Ctrl-C to stop");
        orders.await
    };
    tokio::select! {
        result = interrupted => result,
        result = serving => result,
    }
}

/// The timeout for the cluster to reach an expected state.
const SETTLE_WITHIN: Duration = Duration::from_secs(30);
