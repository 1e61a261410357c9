//! The results of a benchmark run, in the JSON format of `--save`.

use std::path::Path;

use anyhow::Context;
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use super::machine::Machine;
use super::workers::Model;

/// All results of one run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Report {
    /// The machine and version that were measured.
    pub machine: Machine,
    /// The programming model of the measured workers.
    #[serde(default)]
    pub model: Model,
    /// The throughput, latency and cost of each workload.
    pub rows: Vec<Row>,
    /// The results that are a single number, such as the startup time.
    pub figures: Vec<Figure>,
}

/// The results of one workload at one load level, taken from the round with the median throughput.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Row {
    /// The name of the operation.
    pub work: String,
    /// The number of nodes.
    pub nodes: u32,
    /// The number of shards.
    #[serde(default)]
    pub shards: u32,
    /// The number of raft groups when the cluster started, or 0 in reports of earlier releases.
    #[serde(default)]
    pub groups: u32,
    /// Whether the nodes used direct connections.
    #[serde(default)]
    pub direct: bool,
    /// The number of concurrent clients or, in the ring benchmark, of messages that circulate at once.
    pub clients: u32,
    /// The target operations per second, or `None` if each client sent as soon as it had a response.
    #[serde(default)]
    pub rate: Option<u64>,
    /// The completed operations per second.
    pub per_second: f64,
    /// The latencies, or `None` if no client waits for an operation.
    #[serde(default)]
    pub waits_ms: Option<Latencies>,
    /// The cost per operation, or `None` if the benchmark killed nodes, which resets their usage statistics.
    #[serde(default)]
    pub costs: Option<OperationCosts>,
    /// The average number of cores used by unrelated processes, or `None` if the benchmark killed nodes.
    #[serde(default)]
    pub other_cores: Option<f64>,
    /// The number of operations rejected because of overload.
    #[serde(default)]
    pub refused: u64,
    /// The number of failed operations.
    #[serde(default)]
    pub failed: u64,
    /// The number of operations that were due but not sent because all clients were busy.
    #[serde(default)]
    pub unsent: u64,
    /// The ratios to the `--compare` baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<Ratio>,
}

/// Latency percentiles in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Latencies {
    /// The median.
    pub p50: f64,
    /// The 95th percentile.
    pub p95: f64,
    /// The 99th percentile.
    pub p99: f64,
    /// The 99.9th percentile.
    #[serde(default)]
    pub p999: f64,
    /// The maximum.
    pub max: f64,
}

impl Latencies {
    /// Computes the percentiles of a histogram in microseconds.
    #[must_use]
    pub fn of(waits_us: &Histogram<u64>) -> Latencies {
        let at = |quantile: f64| waits_us.value_at_quantile(quantile) as f64 / 1000.0;
        Latencies {
            p50: at(0.5),
            p95: at(0.95),
            p99: at(0.99),
            p999: at(0.999),
            max: at(1.0),
        }
    }
}

/// The cost of one operation.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct OperationCosts {
    /// CPU time of all nodes and the bus, in microseconds.
    pub node_cpu_us: f64,
    /// CPU time of the load generator, in microseconds.
    pub load_cpu_us: f64,
    /// The number of log flushes to disk, summed over all nodes.
    pub flushes: f64,
    /// Bytes that all nodes wrote to disk.
    #[serde(default)]
    pub written_bytes: f64,
}

/// The results of this run divided by those of the baseline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Ratio {
    /// The ratio of throughput.
    pub per_second: Option<f64>,
    /// The ratio of median latency.
    pub p50: Option<f64>,
    /// The ratio of p99 latency.
    pub p99: Option<f64>,
    /// The ratio of node CPU time per operation.
    pub node_cpu: Option<f64>,
}

/// A result that is a single number, such as the startup time, summarized over one or more runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Figure {
    /// The description of the measured quantity.
    pub what: String,
    /// The number of nodes.
    pub nodes: u32,
    /// The median.
    pub value: f64,
    /// The unit.
    pub unit: String,
    /// The minimum.
    pub low: f64,
    /// The maximum.
    pub high: f64,
    /// The number of runs.
    pub runs: u32,
    /// The value divided by that of the `--compare` baseline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ratio: Option<f64>,
}

impl Figure {
    /// Summarizes `values`. Fails if there are none.
    pub(super) fn of(
        what: impl Into<String>,
        nodes: u32,
        unit: &str,
        values: &[f64],
    ) -> anyhow::Result<Figure> {
        let what = what.into();
        let mut values = values.to_vec();
        values.sort_by(f64::total_cmp);
        let middle = values.get(values.len() / 2);
        let value = *middle.with_context(|| format!("{what}: no measurements"))?;
        Ok(Figure {
            what,
            nodes,
            value,
            unit: unit.to_owned(),
            low: values[0],
            high: values[values.len() - 1],
            runs: u32::try_from(values.len()).unwrap_or(u32::MAX),
            ratio: None,
        })
    }
}

/// Returns the round with the median throughput.
pub(super) fn median(mut rounds: Vec<Row>) -> anyhow::Result<Row> {
    rounds.sort_by(|a, b| a.per_second.total_cmp(&b.per_second));
    let middle = rounds.len() / 2;
    anyhow::ensure!(middle < rounds.len(), "--rounds must be at least 1");
    Ok(rounds.swap_remove(middle))
}

impl Report {
    /// Reads a report written by `--save`.
    pub(super) fn read(path: &Path) -> anyhow::Result<Report> {
        let shown = path.display();
        let text =
            std::fs::read_to_string(path).with_context(|| format!("cannot read `{shown}`"))?;
        serde_json::from_str(&text)
            .with_context(|| format!("`{shown}` is not a report from `troupe bench --save`"))
    }

    /// Writes the report as JSON.
    pub(super) fn save(&self, path: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string_pretty(self)? + "\n";
        std::fs::write(path, text).with_context(|| format!("cannot write `{}`", path.display()))
    }

    pub(super) fn extend(&mut self, rows: Vec<Row>, figures: Vec<Figure>) {
        self.rows.extend(rows);
        self.figures.extend(figures);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_round_is_the_one_in_the_middle() {
        let row = |per_second: f64| Row {
            per_second,
            ..Row::default()
        };
        let rounds = vec![row(5.0), row(1.0), row(3.0)];
        assert_eq!(median(rounds).unwrap().per_second, 3.0);
        assert!(median(Vec::new()).is_err());
    }

    #[test]
    fn a_figure_has_its_range() {
        let figure = Figure::of("x", 1, "ms", &[4.0, 2.0, 9.0]).unwrap();
        assert_eq!(
            (figure.value, figure.low, figure.high, figure.runs),
            (4.0, 2.0, 9.0, 3)
        );
        assert!(Figure::of("x", 1, "ms", &[]).is_err());
    }

    #[test]
    fn saved_report_round_trips() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.json");
        let mut report = Report::default();
        report.rows.push(Row {
            work: "add".to_owned(),
            waits_ms: Some(Latencies {
                p99: 2.5,
                ..Latencies::default()
            }),
            costs: Some(OperationCosts::default()),
            ..Row::default()
        });
        report.save(&path).unwrap();
        let read = Report::read(&path).unwrap();
        assert_eq!(read.rows[0].waits_ms, report.rows[0].waits_ms);
        std::fs::write(&path, "[]").unwrap();
        assert!(
            Report::read(&path)
                .unwrap_err()
                .to_string()
                .contains("--save")
        );
    }
}
