//! Measures how cost grows with the number of instances, messages per instance, and shards.

use std::time::Duration;

use super::load::ring;
use super::start::{ms, populate};
use crate::arguments::BenchArguments;
use crate::drive::Job;
use crate::measure::{resident_bytes, stored_bytes};
use crate::pace::Load;
use crate::progress;
use crate::report::{Figure, Row, median};
use crate::rounds::{check, measure, round};
use crate::servers::{Servers, Settings};
use crate::work::Workload;
use crate::work::adds::Adds;

const CLIENTS: u32 = 64;
/// The default upper limit for instances and messages.
const UP_TO: u64 = 100_000;
/// The default upper limit for shards.
const SHARDS_UP_TO: u64 = 64;
/// The smallest instance count at which the instances' memory and disk usage stand out from those of an empty node.
const MANY: u64 = 10_000;
/// The idle time before measuring memory and files. It is longer than the nodes need to write their state.
const SETTLE_TIME: Duration = Duration::from_secs(8);
/// The maximum number of increments per round of `messages`, kept small so that measuring barely lengthens the history.
const ADDS: u64 = 5_000;

/// Returns the powers of `base` below `up_to`, followed by `up_to`.
fn powers(base: u64, up_to: u64) -> Vec<u64> {
    let below = std::iter::successors(Some(1), |power| Some(power * base));
    let mut powers: Vec<u64> = below.take_while(|power| *power < up_to).collect();
    powers.push(up_to.max(1));
    powers
}

/// Measures the first and later increments of 1, 10, 100, … counter instances. From `MANY` instances on, also measures
/// memory, disk usage and restart time. The instances of earlier measurements are not removed.
pub(crate) async fn workers(
    servers: &mut Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    let (mut rows, mut figures) = (Vec::new(), Vec::new());
    for count in powers(10, arguments.up_to.unwrap_or(UP_TO)) {
        let family = format!("of{count}-");
        let adds = Adds::new(
            arguments.model(),
            &format!("add over {count} workers"),
            &family,
            count,
        );
        let job = Job::new(adds);
        let first = Load {
            count: Some(count),
            ..Load::closed(CLIENTS, Duration::from_secs(3600))
        };
        let before = resident(servers)?;
        let (row, _) = round(servers, &job, &first).await?;
        rows.push(Row {
            work: format!("first add to each of {count} workers"),
            ..row
        });
        let load = Load::closed(CLIENTS, Duration::from_secs(arguments.seconds));
        rows.push(measure(servers, &job, &load, arguments.rounds).await?);
        if count >= MANY {
            figures.extend(idle_figures(servers, count, before).await?);
        }
        check(servers, &job).await?;
    }
    Ok((rows, figures))
}

/// Measures the memory and disk usage of an idle cluster, and the restart time of a killed node.
async fn idle_figures(
    servers: &mut Servers,
    count: u64,
    before: u64,
) -> anyhow::Result<Vec<Figure>> {
    let nodes = servers.settings.nodes;
    tokio::time::sleep(SETTLE_TIME).await;
    let (resident_after, state, log) = (
        resident(servers)?,
        files(servers, "state")?,
        files(servers, "log")?,
    );
    servers.kill(0)?;
    let serves = servers.restart(0).await?;
    let each = |bytes: u64| bytes as f64 / f64::from(nodes);
    let mib = |bytes: u64| each(bytes) / f64::from(1 << 20);
    let figure = |label: &str, unit: &str, value: f64| {
        Figure::of(format!("{count} workers: {label}"), nodes, unit, &[value])
    };
    let grown = resident_after.saturating_sub(before);
    Ok(vec![
        figure("resident memory of a node", "MiB", mib(resident_after))?,
        figure(
            "memory growth per instance",
            "bytes",
            each(grown) / count as f64,
        )?,
        figure("files of a node's state", "MiB", mib(state))?,
        figure("files of a node's log", "MiB", mib(log))?,
        figure("kill -9 to ready", "ms", ms(serves))?,
        figure("resident memory after that", "MiB", mib(resident(servers)?))?,
    ])
}

fn resident(servers: &Servers) -> anyhow::Result<u64> {
    servers.node_processes().map(resident_bytes).sum()
}

/// Returns the total size of the subdirectory `name` over all nodes.
fn files(servers: &Servers, name: &str) -> anyhow::Result<u64> {
    (0..servers.addresses.len())
        .map(|index| stored_bytes(&servers.data(index).join(name)))
        .sum()
}

/// Measures increments of one counter instance that has already received 1, 10, 100, … messages.
pub(crate) async fn messages(
    servers: &Servers,
    arguments: &BenchArguments,
) -> anyhow::Result<Vec<Row>> {
    let up_to = arguments.up_to.unwrap_or(UP_TO);
    let mut rows = Vec::new();
    for count in powers(10, up_to) {
        let mut rounds = Vec::new();
        for number in 1..=arguments.rounds {
            // Use a new instance for each round, so that its history starts with exactly `count` messages.
            let family = format!("after{count}-{number}-");
            let adds = Adds::new(
                arguments.model(),
                &format!("add to a worker after {count}"),
                &family,
                1,
            );
            let job = Job::new(adds);
            populate(servers, &job, count).await?;
            let load = Load {
                count: Some(ADDS),
                ..Load::closed(CLIENTS, Duration::from_secs(arguments.seconds))
            };
            let (row, _) = round(servers, &job, &load).await?;
            progress::round(&row, number);
            job.work.check(servers).await?;
            rounds.push(row);
        }
        rows.push(median(rounds)?);
    }
    Ok(rows)
}

/// Runs the `adds` and `ring` workloads with 1, 4, 16, … shards, each time on a new cluster.
pub(crate) async fn shards(arguments: &BenchArguments, nodes: u32) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    for count in powers(4, arguments.up_to.unwrap_or(SHARDS_UP_TO)) {
        let shards = u32::try_from(count)?;
        let settings = Settings {
            shards,
            groups: arguments.groups.map(|groups| groups.min(shards)),
            ..Settings::new(arguments, nodes)
        };
        let servers = Servers::start(&settings).await?;
        let job = Job::new(Adds::new(
            arguments.model(),
            "durable add",
            "c",
            arguments.workers,
        ));
        populate(&servers, &job, arguments.workers).await?;
        let load = Load::closed(CLIENTS, Duration::from_secs(arguments.seconds));
        rows.push(measure(&servers, &job, &load, arguments.rounds).await?);
        check(&servers, &job).await?;
        rows.push(ring(&servers, arguments).await?);
        servers.stop()?;
    }
    Ok(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_curve_ends_where_it_should() {
        assert_eq!(powers(10, 1_000), [1, 10, 100, 1_000]);
        assert_eq!(powers(4, 20), [1, 4, 16, 20]);
        assert_eq!(powers(4, 1), [1]);
        assert_eq!(powers(10, 0), [1]);
    }
}
