//! The timer workload: each operation starts a run that waits half a second, and awaits its outcome.
//!
//! The client measures how much longer than that the request takes, including the network round trip. The run itself
//! returns how late its timer fired according to the shard's clock.

use std::time::Duration;

use bytes::Bytes;
use hdrhistogram::Histogram;
use parking_lot::Mutex;
use serde_json::json;

use super::workflow::result;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

pub(crate) const DELAY: Duration = Duration::from_millis(500);

pub(crate) struct Timers {
    model: Model,
    late_ms: Mutex<Histogram<u64>>,
}

impl Timers {
    pub(crate) fn new(model: Model) -> Timers {
        Timers {
            model,
            late_ms: Mutex::new(Histogram::new(3).expect("three digits are allowed")),
        }
    }

    /// Returns the 99th percentile and the maximum of how late timers fired by the shard's clock, in milliseconds.
    pub(crate) fn late_ms(&self) -> (u64, u64) {
        let late = self.late_ms.lock();
        (late.value_at_quantile(0.99), late.max())
    }
}

impl Workload for Timers {
    fn name(&self) -> String {
        "timer, beyond its delay".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![self.model.scripts().timer]
    }

    fn operation(&self, _number: u64) -> Operation {
        let ms = u64::try_from(DELAY.as_millis()).unwrap_or(u64::MAX);
        match self.model {
            Model::Trees => Operation::post(
                "/v1/workers/Timer/messages?wait=outcome".to_owned(),
                json!({ "ms": ms }).to_string(),
            ),
            Model::Workflows => Operation::post(
                "/v1/workers/Timer/instances?wait=outcome".to_owned(),
                json!({ "input": { "ms": ms } }).to_string(),
            ),
        }
    }

    fn done(&self, _number: u64, response: &Bytes) -> Result<(), String> {
        match result(response) {
            Some(late) if late >= 0.0 => {
                let mut all = self.late_ms.lock();
                // Recording cannot fail, because the histogram resizes automatically.
                let _ = all.record(late as u64);
                Ok(())
            }
            _ => Err(format!(
                "expected a timer's lateness as the result, got {}",
                String::from_utf8_lossy(response)
            )),
        }
    }

    fn unknown(&self, _number: u64) {}

    fn intended_delay(&self) -> Duration {
        DELAY
    }

    async fn check(&self, _servers: &Servers) -> anyhow::Result<String> {
        let (p99, max) = self.late_ms();
        let late = self.late_ms.lock();
        Ok(format!(
            "{} timers fired, none early; lateness in shard time: p99 {p99} ms, maximum {max} ms",
            late.len()
        ))
    }
}
