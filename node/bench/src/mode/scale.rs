//! Measures how the highest rate of adds grows with the number of nodes.
//!
//! Nodes on one machine share its cores, so more nodes bring no more CPU time. Each node therefore gets the same quota,
//! small enough that the largest cluster, NATS and the load generator together leave the machine idle part of the time.
//! The nodes still share one disk.
//!
//! Every round measures each size on a new cluster, and ratios are taken within a round.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use api::InstanceView;

use super::start::populate;
use crate::arguments::BenchArguments;
use crate::drive::{Caller, Job, Router, callers, drive, drive_at};
use crate::layout::Layout;
use crate::measure::{UsageSnapshot, cpu};
use crate::pace::{Load, Pace};
use crate::progress::{self, Progress};
use crate::quota::{CORES_MIN, Cgroup};
use crate::report::{Figure, Latencies, Row, median};
use crate::rounds::{check, row};
use crate::servers::{Servers, Settings};
use crate::stats::ClientStats;
use crate::work::Workload;
use crate::work::adds::Adds;

/// The default number of clients for each node. Throttled nodes respond slowly, so saturating them takes many.
const CLIENTS_PER_NODE: u32 = 128;
/// The share of the machine that the largest cluster gets by default.
const MACHINE_SHARE: f64 = 0.55;
/// The time under load before measuring starts. A new cluster first runs for as long without its quota, because the
/// one-time work of its first operations would weigh most on the smallest cluster.
const WARM_UP: Duration = Duration::from_secs(1);
/// The interval at which leaders are read. Each read spends some of a node's quota.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// If no node uses this share of its quota, something else limits the rate.
const SATURATED: f64 = 0.85;
const LOG_BYTES: &str = "troupe_log_bytes_total";

/// How clients choose the node for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Routing {
    /// Each node has the same number of clients, as behind a load balancer that counts connections.
    AnyNode,
    /// Each request goes to the leader of its instance's shard.
    Leader,
}

impl Routing {
    const fn label(self) -> &'static str {
        match self {
            Routing::AnyNode => "add through any node",
            Routing::Leader => "add sent to the leader",
        }
    }
}

/// The results of one cluster in one round. Each value for a single node is the maximum over all nodes.
#[derive(Clone, Debug, Default)]
struct Sample {
    row: Row,
    /// The cores that a node used.
    cores: f64,
    /// The log bytes that a node wrote per add.
    log_bytes: f64,
    /// The seconds per second for which a node was throttled, summed over the cores.
    throttled: f64,
    leader_changes: u32,
}

/// The samples of each round, by routing and by position in `--sizes`.
type Samples = BTreeMap<(Routing, usize), Vec<Sample>>;

/// A cluster that is ready to be measured.
struct Subject<'a> {
    servers: Servers,
    job: Arc<Job<Adds>>,
    /// The shard of each counter, in the order in which operations visit them.
    shards: Vec<u32>,
    /// One cgroup for each node.
    cgroups: &'a [Cgroup],
    quota: f64,
}

pub(crate) async fn scale(arguments: &BenchArguments) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    ensure!(
        arguments.rate.is_none(),
        "`scale` measures the highest rate; remove --rate"
    );
    ensure!(arguments.workers > 0, "--workers must be at least 1");
    let largest = arguments.sizes.iter().copied().max().unwrap_or(1);
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let quota = quota(arguments.cpu_quota, cores, largest)?;
    // Created before the nodes, so that they are removed after the nodes have exited.
    let cgroups = (1..=largest).map(Cgroup::create);
    let cgroups = cgroups.collect::<anyhow::Result<Vec<_>>>()?;
    progress::note(&format!("each node is limited to {quota} cores"));
    let mut order: Vec<_> = arguments.sizes.iter().copied().enumerate().collect();
    let mut samples = Samples::new();
    for round in 1..=arguments.rounds {
        for &(position, nodes) in &order {
            let subject = Subject::start(arguments, &cgroups[..nodes as usize], quota).await?;
            for routing in [Routing::AnyNode, Routing::Leader] {
                let sample = subject.highest(arguments, routing, round).await?;
                samples.entry((routing, position)).or_default().push(sample);
            }
            check(&subject.servers, &subject.job).await?;
            subject.servers.stop()?;
        }
        // A drift in the machine's speed then favours no size.
        order.reverse();
    }
    summarize(&samples, quota)
}

/// Returns the cores for each node.
fn quota(requested: Option<f64>, cores: usize, nodes: u32) -> anyhow::Result<f64> {
    let most = cores as f64 / f64::from(nodes);
    let quota = requested.unwrap_or((most * MACHINE_SHARE * 100.0).floor() / 100.0);
    ensure!(
        (CORES_MIN..=most).contains(&quota),
        "a quota of {quota} cores is not possible: it must be at least {CORES_MIN}, and {nodes} nodes must fit on \
         {cores} cores; change --cpu-quota or --sizes"
    );
    Ok(quota)
}

impl<'a> Subject<'a> {
    /// Starts a cluster with one node for each cgroup, and creates the counters.
    async fn start(
        arguments: &BenchArguments,
        cgroups: &'a [Cgroup],
        quota: f64,
    ) -> anyhow::Result<Subject<'a>> {
        let nodes = u32::try_from(cgroups.len())?;
        let settings = Settings {
            direct: nodes > 1,
            ..Settings::new(arguments, nodes)
        };
        let servers = Servers::start(&settings).await?;
        let adds = Adds::new(arguments.model(), "durable add", "c", arguments.workers);
        let job = Job::new(if arguments.actors {
            adds.with_replies()
        } else {
            adds
        });
        servers.deploy(&job.work.scripts()).await?;
        populate(&servers, &job, arguments.workers).await?;
        let load = Load::closed(CLIENTS_PER_NODE, WARM_UP);
        drive(&job, &servers, &load, &Arc::new(ClientStats::new())).await?;
        let (mut client, mut shards) = (servers.client(0), Vec::new());
        for number in 0..arguments.workers {
            let counter: InstanceView = client.get(&job.work.read(number).path).await?;
            shards.push(counter.shard);
        }
        Ok(Subject {
            servers,
            job,
            shards,
            cgroups,
            quota,
        })
    }

    /// Measures each number of clients, and returns the sample with the highest rate.
    async fn highest(
        &self,
        arguments: &BenchArguments,
        routing: Routing,
        round: u32,
    ) -> anyhow::Result<Sample> {
        let mut best = Sample::default();
        for &clients in super::load::chosen(arguments, &[CLIENTS_PER_NODE]) {
            let clients = clients.saturating_mul(self.servers.settings.nodes);
            let load = Load::closed(clients, WARM_UP + Duration::from_secs(arguments.seconds));
            let sample = self.measure(routing, &load).await?;
            progress::round(&sample.row, round);
            if sample.row.per_second > best.row.per_second {
                best = sample;
            }
        }
        if best.cores < self.quota * SATURATED {
            progress::note(&format!(
                "the busiest node used only {:.3} cores, so the quota did not limit this rate; use more --clients, \
                 a lower --cpu-quota or a quieter machine",
                best.cores
            ));
        }
        Ok(best)
    }

    async fn measure(&self, routing: Routing, load: &Load) -> anyhow::Result<Sample> {
        let (servers, stats) = (&self.servers, Arc::new(ClientStats::new()));
        let layout = servers.settled().await?;
        let callers = self.callers(routing, &layout, load).await?;
        let logged = servers.metric(LOG_BYTES).await?;
        let before = UsageSnapshot::now(servers).await?;
        for (cgroup, process) in self.cgroups.iter().zip(servers.node_processes()) {
            cgroup.limit(process, self.quota)?;
        }
        let progress = Progress::of(routing.label().to_owned(), load.length, &stats);
        let job = Arc::clone(&self.job);
        let (driven, window, leader_changes) = tokio::join!(
            drive_at(Pace::start(load), job, callers, Arc::clone(&stats)),
            self.window(&stats, load.length.saturating_sub(WARM_UP)),
            leader_changes(servers, &layout, load.length),
        );
        drop(progress);
        self.cgroups.iter().try_for_each(Cgroup::lift)?;
        driven?;
        let (per_second, cores, throttled) = window?;
        let spent = before.spent(servers).await?;
        let failure = stats.first_failure();
        ensure!(
            per_second > 0.0,
            "no add succeeded: {}",
            failure.unwrap_or("raise --cpu-quota or --seconds")
        );
        if let Some(why) = failure {
            progress::note(&format!("{} failed; first error: {why}", stats.failures()));
        }
        let count = stats.count() as f64;
        let logged = servers.metric(LOG_BYTES).await?.into_iter().zip(logged);
        let logged = logged.map(|(now, then)| now.saturating_sub(then)).max();
        Ok(Sample {
            row: Row {
                work: routing.label().to_owned(),
                per_second,
                waits_ms: Some(Latencies::of(&stats.latencies().from_due_us)),
                costs: Some(spent.per_operation(count)),
                other_cores: Some(spent.other_cores()),
                ..row(servers, &self.job, load, &stats)
            },
            cores,
            log_bytes: logged.unwrap_or(0) as f64 / count,
            throttled,
            leader_changes: leader_changes?,
        })
    }

    async fn callers(
        &self,
        routing: Routing,
        layout: &Layout,
        load: &Load,
    ) -> anyhow::Result<Vec<Caller>> {
        let nodes = &self.servers.addresses;
        if routing == Routing::AnyNode {
            return Ok(callers(nodes, load).await);
        }
        let leader = |shard: &u32| {
            let name = layout.leader_of(*shard)?;
            (0..nodes.len()).find(|index| Servers::name(*index) == name)
        };
        let targets: Option<_> = self.shards.iter().map(leader).collect();
        let targets = targets.context("a shard has no leader")?;
        Ok(Router::callers(nodes, targets, load.clients).await)
    }

    /// Observes the load for `length` after the warm-up, which excludes its ramp-up and its last responses. Returns the
    /// adds per second, and the most CPU time and throttled time per second of any node.
    async fn window(
        &self,
        stats: &ClientStats,
        length: Duration,
    ) -> anyhow::Result<(f64, f64, f64)> {
        let read = || {
            let processes = self.servers.node_processes();
            let used = processes.map(|process| cpu(&process.to_string()));
            let throttled = self.cgroups.iter().map(Cgroup::throttled);
            anyhow::Ok((
                used.collect::<anyhow::Result<Vec<_>>>()?,
                throttled.collect::<anyhow::Result<Vec<_>>>()?,
            ))
        };
        tokio::time::sleep(WARM_UP).await;
        let (start, count, before) = (Instant::now(), stats.count(), read()?);
        tokio::time::sleep(length).await;
        let (took, count, after) = (start.elapsed(), stats.count() - count, read()?);
        let most = |before: &[Duration], after: &[Duration]| {
            let spent = after.iter().zip(before);
            let most = spent.map(|(now, then)| now.saturating_sub(*then)).max();
            most.unwrap_or_default().div_duration_f64(took)
        };
        Ok((
            count as f64 / took.as_secs_f64(),
            most(&before.0, &after.0),
            most(&before.1, &after.1),
        ))
    }
}

/// Counts how often a group has a different leader than at the previous poll, for `length`.
async fn leader_changes(
    servers: &Servers,
    layout: &Layout,
    length: Duration,
) -> anyhow::Result<u32> {
    let (start, mut leaders, mut changes) = (Instant::now(), layout.leaders(), 0);
    while start.elapsed() < length {
        tokio::time::sleep(POLL_INTERVAL).await;
        for (group, leader) in servers.layout().await?.leaders() {
            if leader.is_some() && leaders.insert(group, leader) != Some(leader) {
                changes += 1;
            }
        }
    }
    Ok(changes)
}

fn summarize(samples: &Samples, quota: f64) -> anyhow::Result<(Vec<Row>, Vec<Figure>)> {
    ensure!(!samples.is_empty(), "--rounds must be at least 1");
    let (mut rows, mut figures) = (Vec::new(), Vec::new());
    for (&(routing, _), rounds) in samples {
        let row = median(rounds.iter().map(|sample| sample.row.clone()).collect())?;
        let each = |value: &dyn Fn(&Sample) -> f64| rounds.iter().map(value).collect::<Vec<_>>();
        let first = &samples[&(routing, 0)];
        let pairs = rounds.iter().zip(first);
        let ratios = pairs.map(|(sample, first)| sample.row.per_second / first.row.per_second);
        let relative = format!("rate relative to {} nodes", first[0].row.nodes);
        for (what, unit, values) in [
            ("highest rate", "a second", each(&|one| one.row.per_second)),
            (&relative, "×", ratios.collect()),
            (
                "CPU of the busiest node",
                "us per add",
                each(&|one| one.cores * 1e6 / one.row.per_second),
            ),
            (
                "log of the busiest node",
                "bytes per add",
                each(&|one| one.log_bytes),
            ),
            (
                "quota used by the busiest node",
                "%",
                each(&|one| one.cores * 100.0 / quota),
            ),
            (
                "throttled time of a node, over all cores",
                "ms a second",
                each(&|one| one.throttled * 1e3),
            ),
            (
                "leader changes",
                "a round",
                each(&|one| f64::from(one.leader_changes)),
            ),
        ] {
            let what = format!("{}: {what}", routing.label());
            figures.push(Figure::of(what, row.nodes, unit, &values)?);
        }
        rows.push(row);
    }
    // List the sizes of each figure together.
    let names: Vec<_> = figures.iter().map(|figure| figure.what.clone()).collect();
    figures.sort_by_key(|figure| names.iter().position(|name| *name == figure.what));
    let nodes = rows.first().map_or(0, |row| row.nodes);
    figures.push(Figure::of(
        "CPU quota of each node",
        nodes,
        "cores",
        &[quota],
    )?);
    Ok((rows, figures))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_cluster_must_fit_on_the_machine() {
        assert_eq!(quota(None, 2, 9).unwrap(), 0.12);
        assert_eq!(quota(Some(0.2), 2, 9).unwrap(), 0.2);
        for wrong in [0.3, 0.01, -1.0, f64::NAN] {
            assert!(quota(Some(wrong), 2, 9).is_err(), "{wrong}");
        }
        assert!(quota(None, 2, 50).is_err());
    }

    #[test]
    fn ratios_are_taken_within_a_round() {
        let rounds = |nodes: u32, rates: [f64; 3]| {
            let sample = |per_second: f64| Sample {
                row: Row {
                    nodes,
                    per_second,
                    ..Row::default()
                },
                ..Sample::default()
            };
            rates.map(sample).to_vec()
        };
        let samples = Samples::from([
            ((Routing::Leader, 0), rounds(3, [100.0, 200.0, 400.0])),
            ((Routing::Leader, 1), rounds(6, [300.0, 200.0, 800.0])),
        ]);
        let (rows, figures) = summarize(&samples, 0.1).unwrap();
        assert_eq!([rows[0].per_second, rows[1].per_second], [200.0, 300.0]);
        let is_ratio = |one: &&Figure| one.nodes == 6 && one.what.ends_with("relative to 3 nodes");
        let ratio = figures.iter().find(is_ratio).unwrap();
        assert_eq!((ratio.low, ratio.value, ratio.high), (1.0, 2.0, 3.0));
    }
}
