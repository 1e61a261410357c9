//! The fan-in workload: many instances forward messages to one receiver. Each message that arrives is one operation.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::ensure;
use bytes::Bytes;

use super::tally::read_or_zero;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

const GATHERER: &str = "/v1/workers/FanGatherer/instances/default";
/// How long forwarded messages may take to reach the receiver after the last client request was acknowledged.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) struct FanIn {
    model: Model,
    senders: u64,
    acknowledged: AtomicU64,
    uncertain: AtomicU64,
}

impl FanIn {
    pub(crate) fn new(model: Model, senders: u64) -> FanIn {
        FanIn {
            model,
            senders,
            acknowledged: AtomicU64::new(0),
            uncertain: AtomicU64::new(0),
        }
    }
}

async fn gathered(servers: &Servers) -> anyhow::Result<u64> {
    read_or_zero(&mut servers.client(0), GATHERER).await
}

impl Workload for FanIn {
    fn name(&self) -> String {
        "message, many to one".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![self.model.scripts().fan_in]
    }

    fn operation(&self, number: u64) -> Operation {
        let sender = number % self.senders;
        let message = match self.model {
            Model::Trees => r#"{"type":"PASS"}"#,
            Model::Workflows => r#"{"type":"pass","args":[]}"#,
        };
        Operation::post(
            format!("/v1/workers/FanSender/instances/s{sender}/messages"),
            message,
        )
    }

    fn done(&self, _number: u64, _response: &Bytes) -> Result<(), String> {
        self.acknowledged.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn unknown(&self, _number: u64) {
        self.uncertain.fetch_add(1, Ordering::Relaxed);
    }

    async fn settle(&self, servers: &Servers) -> anyhow::Result<()> {
        let (acknowledged, deadline) = (
            self.acknowledged.load(Ordering::Relaxed),
            Instant::now() + ARRIVAL_TIMEOUT,
        );
        loop {
            let arrived = gathered(servers).await?;
            if arrived >= acknowledged {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "only {arrived} of {acknowledged} messages arrived within {ARRIVAL_TIMEOUT:?}"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let (arrived, acknowledged, uncertain) = (
            gathered(servers).await?,
            of(&self.acknowledged),
            of(&self.uncertain),
        );
        ensure!(
            (acknowledged..=acknowledged + uncertain).contains(&arrived),
            "{arrived} messages arrived, but {acknowledged} were acknowledged and {uncertain} more may have been applied"
        );
        Ok(format!("{arrived} messages arrived, once each"))
    }
}
