//! The ring workload: instances pass tokens to their successors.
//!
//! An operation is one hop, from the turn that sends a token to the turn that receives it. No client waits for a hop,
//! so there is no latency to report.

use std::time::{Duration, Instant};

use anyhow::ensure;
use api::InstanceView;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::Operation;
use super::tally::{self, read_or_zero};
use crate::measure::UsageSnapshot;
use crate::progress;
use crate::report::{Row, median};
use crate::servers::Servers;
use crate::workers::Model;

/// The hops per token in a trial round, whose speed determines how many hops the measured rounds make.
const TRIAL_HOPS: u64 = 200;
const DEADLINE: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The number of concurrent requests when starting or reading instances.
const CONCURRENCY: usize = 16;

pub(crate) struct Ring<'a> {
    servers: &'a Servers,
    workers: u64,
    tokens: u32,
    /// The number of tokens that have made all their hops, over all rounds.
    arrived: u64,
    /// The hops made, over all rounds.
    hops: u64,
}

impl<'a> Ring<'a> {
    /// Deploys the script and starts the instances.
    pub(crate) async fn start(
        servers: &'a Servers,
        workers: u64,
        tokens: u32,
    ) -> anyhow::Result<Ring<'a>> {
        servers
            .deploy(&[servers.settings.model.scripts().ring])
            .await?;
        let starts = (0..workers).map(|number| start_worker(servers, number, workers));
        stream::iter(starts)
            .buffer_unordered(CONCURRENCY)
            .try_collect::<Vec<()>>()
            .await?;
        Ok(Ring {
            servers,
            workers,
            tokens,
            arrived: 0,
            hops: 0,
        })
    }

    /// Returns the median of `rounds` rounds of about `seconds` each, after verifying the number of hops.
    pub(crate) async fn measure(&mut self, seconds: u64, rounds: u32) -> anyhow::Result<Row> {
        let trial = self.round(TRIAL_HOPS).await?;
        let for_token = trial.per_second / f64::from(self.tokens) * seconds as f64;
        let hops = (for_token as u64).max(TRIAL_HOPS);
        let mut rows = Vec::new();
        for number in 1..=rounds {
            let row = self.round(hops).await?;
            progress::round(&row, number);
            rows.push(row);
        }
        self.check().await?;
        median(rows)
    }

    async fn round(&mut self, hops: u64) -> anyhow::Result<Row> {
        let before = UsageSnapshot::now(self.servers).await?;
        let mut client = self.servers.client(0);
        let token = match self.servers.settings.model {
            Model::Trees => json!({ "type": "TOKEN", "left": hops }),
            Model::Workflows => json!({ "type": "pass", "args": [hops] }),
        };
        for number in 0..u64::from(self.tokens) {
            let index = number * self.workers / u64::from(self.tokens);
            let path = format!("/v1/workers/Ring/instances/{index}/messages");
            let reply = client.post(&path, None, &token).await?;
            ensure!(
                reply.status.is_success(),
                "a token was rejected: {}",
                reply.status
            );
        }
        self.arrived += u64::from(self.tokens);
        self.hops += u64::from(self.tokens) * hops;
        self.until_arrived().await?;
        let spent = before.spent(self.servers).await?;
        let count = (hops * u64::from(self.tokens)) as f64;
        let settings = &self.servers.settings;
        Ok(Row {
            work: "hop in a ring".to_owned(),
            nodes: settings.nodes,
            shards: settings.shards,
            groups: self.servers.groups,
            direct: settings.direct,
            clients: self.tokens,
            per_second: count / spent.took.as_secs_f64(),
            costs: Some(spent.per_operation(count)),
            other_cores: Some(spent.other_cores()),
            ..Row::default()
        })
    }

    async fn until_arrived(&self) -> anyhow::Result<()> {
        let deadline = Instant::now() + DEADLINE;
        let mut client = self.servers.client(0);
        loop {
            let path = "/v1/workers/RingFinish/instances/default";
            let arrived = read_or_zero(&mut client, path).await?;
            if arrived >= self.arrived {
                return Ok(());
            }
            ensure!(
                Instant::now() < deadline,
                "only {arrived} of {} tokens finished in time",
                self.arrived
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Verifies the total number of turns in which an instance received a token.
    async fn check(&self) -> anyhow::Result<()> {
        let reads = (0..self.workers).map(|number| async move {
            let path = format!("/v1/workers/Ring/instances/{number}");
            let mut client = self.servers.client(number as usize);
            let view: InstanceView = client.get(&path).await?;
            anyhow::Ok(match self.servers.settings.model {
                // The tree has no state, but each turn after its start receives a token.
                Model::Trees => view.step.saturating_sub(1),
                Model::Workflows => tally::number(&view),
            })
        });
        let steps: Vec<u64> = stream::iter(reads)
            .buffer_unordered(CONCURRENCY)
            .try_collect()
            .await?;
        let turns = steps.iter().sum::<u64>();
        // A token with no hops left causes one more turn, which reports it as finished.
        let wanted = self.hops + self.arrived;
        ensure!(
            turns == wanted,
            "{} tokens and {} hops should cause {wanted} turns in {} instances, but there were {turns}",
            self.arrived,
            self.hops,
            self.workers
        );
        progress::note(&format!(
            "hop in a ring: checked: {} tokens made {} hops, each once",
            self.arrived, self.hops
        ));
        Ok(())
    }
}

async fn start_worker(servers: &Servers, number: u64, workers: u64) -> anyhow::Result<()> {
    let next = ((number + 1) % workers).to_string();
    let start = match servers.settings.model {
        Model::Trees => {
            let config = json!({ "next": { "$address": format!("Ring/{next}") } });
            let body = json!({ "key": number.to_string(), "config": config });
            Operation::post("/v1/workers/Ring/instances".to_owned(), body.to_string())
        }
        Model::Workflows => Operation::post(
            format!("/v1/workers/Ring/instances/{number}/messages"),
            json!({ "type": "link", "args": [next] }).to_string(),
        ),
    };
    let key = format!("ring-{number}");
    let mut client = servers.client(number as usize);
    let reply = client
        .call(start.method, &start.path, Some(&key), start.body)
        .await?;
    ensure!(
        reply.status.is_success(),
        "cannot start an instance of the ring: {}",
        String::from_utf8_lossy(&reply.body)
    );
    Ok(())
}
