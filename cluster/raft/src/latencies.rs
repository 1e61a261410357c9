//! Latency histograms of a node's groups, in seconds. Nothing in the cluster depends on their values.

use cluster::Action;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;
use transport::Address;

/// The fixed cost of a worker handling one message, such as loading and storing its state, in VM instructions.
const TURN_OVERHEAD_INSTRUCTIONS: u64 = 500;

/// Histograms with two labels.
pub type HistogramFamily = Family<[(&'static str, String); 2], Histogram>;

/// Creates a histogram with buckets from 10 microseconds to 30 seconds.
#[must_use]
pub fn histogram() -> Histogram {
    Histogram::new([
        0.000_01, 0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05,
        0.1, 0.25, 0.5, 1.0, 2.5, 10.0, 30.0,
    ])
}

/// The histograms of one node. Clones share their values.
#[derive(Clone, Debug)]
pub struct Latencies {
    /// From proposing an entry until it is committed and applied.
    pub commits: Histogram,
    /// Flushes of the log's files.
    pub flushes: Histogram,
    /// The time that a worker takes to handle one message (a turn), in the shards that this node leads.
    pub turns: Histogram,
    /// Attempts of service requests, by namespace and service.
    pub service_calls: HistogramFamily,
}

impl Default for Latencies {
    fn default() -> Self {
        Self {
            commits: histogram(),
            flushes: histogram(),
            turns: histogram(),
            service_calls: Family::new_with_constructor(histogram),
        }
    }
}

impl Latencies {
    /// Records the turns of one entry. The state machine has no clock, so the time to apply the entry is divided among
    /// its turns in proportion to their instructions.
    pub(crate) fn observe_turns<'a>(
        &self,
        actions: impl Iterator<Item = &'a Action> + Clone,
        apply_nanos: u64,
    ) {
        let weights = actions.filter_map(|action| match action {
            Action::Turn(turn) => Some((turn.instructions + TURN_OVERHEAD_INSTRUCTIONS) as f64),
            _ => None,
        });
        let total: f64 = weights.clone().sum();
        for weight in weights {
            self.turns.observe(seconds(apply_nanos) * weight / total);
        }
    }

    pub(crate) fn observe_service_call(&self, service: &Address, nanos: u64) {
        let labels = [
            ("namespace", service.namespace().to_string()),
            ("service", service.name().to_owned()),
        ];
        self.service_calls
            .get_or_create(&labels)
            .observe(seconds(nanos));
    }
}

pub(crate) fn seconds(nanos: u64) -> f64 {
    nanos as f64 / 1e9
}
