//! Keeps the stand-ins of the compared secrets up to date, as deploys, rules and the secrets' files change.

use std::sync::Arc;
use std::time::{Duration, Instant};

use cluster::SystemState;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::policy::EgressPolicy;
use super::stand_ins::StandIns;

/// How long the value of a rotated secret can go unnoticed.
const READ_EVERY: Duration = Duration::from_secs(1);

/// The stand-ins that a node currently uses.
pub(crate) struct ComparedSecrets {
    egress: Arc<EgressPolicy>,
    system: watch::Receiver<Arc<SystemState>>,
    latest: Mutex<Option<Reading>>,
}

struct Reading {
    at: Instant,
    /// The size of the cluster's list, which only grows.
    listed: usize,
    values: Vec<String>,
    stand_ins: Arc<StandIns>,
}

impl ComparedSecrets {
    pub(crate) fn new(
        egress: Arc<EgressPolicy>,
        system: watch::Receiver<Arc<SystemState>>,
    ) -> Self {
        ComparedSecrets {
            egress,
            system,
            latest: Mutex::default(),
        }
    }

    /// Returns the stand-ins, which are hidden from then on. They cover every deploy that this node has applied.
    pub(crate) fn stand_ins(&self) -> Arc<StandIns> {
        let system = Arc::clone(&self.system.borrow());
        let listed = system.compared_secrets.len();
        let mut latest = self.latest.lock();
        if let Some(reading) = &*latest
            && reading.listed >= listed
            && reading.at.elapsed() < READ_EVERY
        {
            return Arc::clone(&reading.stand_ins);
        }
        let values = self.egress.compared_values(&system.compared_secrets);
        let stand_ins = match latest.take() {
            Some(reading) if reading.values == values => reading.stand_ins,
            _ => Arc::new(StandIns::new(values.clone())),
        };
        *latest = Some(Reading {
            at: Instant::now(),
            listed,
            values,
            stand_ins: Arc::clone(&stand_ins),
        });
        stand_ins
    }
}
