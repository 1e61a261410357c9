//! `troupe demo`: runs the example workers on a three-node cluster in one process.
//!
//! The demo crashes a leader under load and in the middle of sagas, and restarts it. It then checks that every
//! acknowledged message was applied exactly once, that an external ledger has each charge and refund once, that all
//! replicas agree, and that replay reproduces the recorded effects. Traffic is limited by time, so a slow machine sends
//! fewer transactions instead of taking longer.

mod bank;
mod checks;
mod cluster;
mod examples;
mod report;
mod sagas;
mod service;
mod shop;
mod traffic;
mod wait;

use std::time::{Duration, Instant};

use crate::arguments::DemoArguments;

const IS_OPTIMIZED: bool = !cfg!(debug_assertions);
/// A few clients saturate an unoptimized cluster. More would only make requests time out.
const CLIENTS: usize = if IS_OPTIMIZED { 32 } else { 8 };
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
    if !IS_OPTIMIZED {
        report::unoptimized();
    }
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

    report::heading("Starting sagas whose bank loses its replies");
    let step = Instant::now();
    let sagas = sagas::Sagas::start(&cluster).await?;
    report::sagas_wait(sagas.bookings.len(), step.elapsed());

    let transactions = examples::transactions(arguments.limit)?;
    let time = time_limit(arguments);
    report::sending(transactions.len(), CLIENTS, time);
    let traffic = traffic::Traffic::start(&cluster, &transactions, CLIENTS, time);
    traffic.until(0.4).await;
    let lost = sagas.crash_leader(&mut cluster).await?;
    traffic.note(&format!("crashed {lost}"));
    let outcomes = sagas.outcomes(&cluster).await?;
    traffic.note("the other two nodes have finished the sagas");
    traffic.until(0.75).await;
    cluster.restart_crashed().await?;
    traffic.note("restarted the crashed node");
    let sent = traffic.finish().await?;
    report::traffic(&sent);

    report::heading("Checks");
    let mut checks = checks::Checks::new(&cluster, &transactions[..sent.transactions]);
    checks.exactly_once().await?;
    checks.cashback().await?;
    checks.saga_outcomes(&sagas, &outcomes).await?;
    checks.ledger(&sagas);
    checks.replicas_agree().await?;
    checks.replays_agree(&sagas).await?;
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

fn time_limit(arguments: &DemoArguments) -> Option<Duration> {
    match (arguments.seconds, arguments.limit) {
        (Some(seconds), _) => Some(Duration::from_secs(seconds)),
        (None, Some(_)) => None,
        (None, None) => Some(TRAFFIC),
    }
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
