//! The load generator behind `troupe bench`.
//!
//! It starts nodes as child processes, sends work over HTTP, and reports throughput, latency, and the CPU time, flushes
//! and bytes per operation. Every run reads its results back and fails if an operation was lost or applied twice.
//! Measurements come from `/proc`, so it runs only on Linux.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod arguments;
mod chart;
mod compare;
mod distribution;
mod drive;
mod layout;
mod machine;
mod measure;
mod mode;
mod pace;
mod print;
mod process;
mod progress;
mod quota;
mod report;
mod rounds;
mod schedule;
mod series;
mod servers;
mod stats;
mod traffic;
mod work;
mod workers;

pub use arguments::{BenchArguments, Fault, OutputFormat, Work};
pub use machine::Machine;
pub use report::{Figure, Latencies, OperationCosts, Ratio, Report, Row};
pub use traffic::{Client, Reply};
pub use workers::Model;

use futures::future::LocalBoxFuture;
use mode::{
    background, console, curves, failover, faults, isolation, load, migrate, overload, past, scale,
    start,
};
use servers::{Servers, Settings};
use work::adds::Adds;
use work::fan_in::FanIn;
use work::mixed::Mixed;
use work::workflow::{StepPlacement, Workflows};

type Results = (Vec<Row>, Vec<Figure>);

/// The functions that print results.
#[derive(Clone, Copy)]
pub struct Output {
    /// Prints a string, which may span several lines.
    pub line: fn(&str),
    /// Prints rows under a heading.
    pub table: fn(&[&str], Vec<Vec<String>>),
}

/// Runs the benchmarks and prints the results.
///
/// # Errors
/// Fails if the system is not Linux, the nodes cannot start, no operation succeeds, or one was lost or applied twice.
pub fn run(arguments: &BenchArguments, output: Output) -> LocalBoxFuture<'_, anyhow::Result<()>> {
    Box::pin(run_all(arguments, output))
}

async fn run_all(arguments: &BenchArguments, output: Output) -> anyhow::Result<()> {
    anyhow::ensure!(
        cfg!(target_os = "linux"),
        "`troupe bench` requires Linux, because it reads resource usage from /proc"
    );
    // Read the baseline first, so that a wrong path fails before minutes of measurement.
    let other = arguments.compare.as_deref().map(Report::read);
    let other = other.transpose()?;
    if let Some(directory) = &arguments.secrets {
        traffic::secure(directory)?;
    }
    let mut report = Report {
        machine: Machine::inspect(arguments.data.as_deref())?,
        model: arguments.model(),
        ..Report::default()
    };
    report
        .machine
        .node_binary
        .clone_from(&arguments.node_binary);
    progress::note(&report.machine.line());
    progress::note(arguments.model().description());
    let mut work = Vec::new();
    for &one in &arguments.work {
        if !work.contains(&one) {
            work.push(one);
        }
    }
    if work.contains(&Work::Overload) || work.contains(&Work::Scale) {
        overload::raise_file_limit()?;
    }
    for &nodes in &arguments.nodes {
        measure(arguments, output, nodes, &work, &mut report).await?;
    }
    if work.contains(&Work::Scale) {
        let (rows, figures) = scale::scale(arguments).await?;
        report.extend(rows, figures);
    }
    if let Some(other) = other {
        compare::compare(&mut report, &other);
    }
    if let Some(path) = &arguments.save {
        report.save(path)?;
    }
    print::print(&report, arguments.output, output)
}

/// Runs all benchmarks for one cluster size. Benchmarks that do not need a fresh cluster share one.
async fn measure(
    arguments: &BenchArguments,
    output: Output,
    nodes: u32,
    all: &[Work],
    report: &mut Report,
) -> anyhow::Result<()> {
    let settings = Settings::new(arguments, nodes);
    let mut shared = None;
    for &work in all {
        let results = match work {
            // It runs once, with the sizes of --sizes.
            Work::Scale => continue,
            Work::Start => of_figures(start::start(arguments, nodes).await?),
            Work::Restart => of_figures(start::restart(arguments, nodes).await?),
            Work::Shards => of_rows(curves::shards(arguments, nodes).await?),
            // These benchmarks need a fresh cluster.
            Work::Idle => {
                let servers = Servers::start(&settings).await?;
                let figures = start::idle(&servers, arguments).await?;
                servers.stop()?;
                of_figures(figures)
            }
            Work::Failover | Work::Workers | Work::Isolation | Work::Console => {
                let mut settings = settings.clone();
                settings.uses_namespaces = work == Work::Failover && faults::cuts(arguments);
                let mut servers = Servers::start(&settings).await?;
                let results = match work {
                    Work::Workers => curves::workers(&mut servers, arguments).await?,
                    Work::Isolation => isolation::isolation(&servers, arguments).await?,
                    Work::Console => of_figures(console::console(&servers, arguments).await?),
                    _ => failover::failover(&mut servers, arguments, output).await?,
                };
                servers.stop()?;
                results
            }
            Work::Adds
            | Work::FanIn
            | Work::Workflow
            | Work::WorkflowAcross
            | Work::Mixed
            | Work::Ring
            | Work::Messages
            | Work::Timers
            | Work::Overload
            | Work::Backup
            | Work::Large
            | Work::Query
            | Work::Migrate
            | Work::Past => {
                let servers = match shared.take() {
                    Some(servers) => servers,
                    None => Servers::start(&settings).await?,
                };
                let results = on_servers(&servers, arguments, work).await?;
                shared = Some(servers);
                results
            }
        };
        report.extend(results.0, results.1);
    }
    shared.map_or(Ok(()), Servers::stop)
}

fn of_rows(rows: Vec<Row>) -> Results {
    (rows, Vec::new())
}

fn of_figures(figures: Vec<Figure>) -> Results {
    (Vec::new(), figures)
}

/// Runs a benchmark on an existing cluster.
async fn on_servers(
    servers: &Servers,
    arguments: &BenchArguments,
    work: Work,
) -> anyhow::Result<Results> {
    let count = arguments.workers;
    let model = arguments.model();
    Ok(of_rows(match work {
        Work::FanIn => load::requests(servers, arguments, FanIn::new(model, count), &[64]).await?,
        Work::Workflow => {
            let workflows = Workflows::new(model, "w", StepPlacement::Colocated, count);
            load::requests(servers, arguments, workflows, &[64]).await?
        }
        Work::WorkflowAcross => {
            let workflows = Workflows::new(model, "a", StepPlacement::Distributed, count);
            load::requests(servers, arguments, workflows, &[64]).await?
        }
        Work::Mixed => load::requests(servers, arguments, Mixed::new(model, count), &[64]).await?,
        Work::Ring => vec![load::ring(servers, arguments).await?],
        Work::Messages => curves::messages(servers, arguments).await?,
        Work::Timers => return load::timers(servers, arguments).await,
        Work::Overload => return overload::overload(servers, arguments).await,
        Work::Migrate => return migrate::migrate(servers, arguments).await,
        Work::Past => return past::past(servers, arguments).await,
        Work::Backup | Work::Large | Work::Query => {
            return background::beside(servers, arguments, work).await;
        }
        _ => {
            let adds = Adds::new(model, "durable add", "c", count);
            load::requests(servers, arguments, adds, &[1, 64, 256]).await?
        }
    }))
}
