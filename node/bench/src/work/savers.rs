//! The migration workload: increments counter instances while they are migrated to a new script.
//!
//! At the end, each counter must match the increments that were acknowledged for it, and the new script must have
//! processed every increment that was sent after the migration.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use anyhow::{Context, ensure};
use api::{QueryPage, QueryRequest, QueryRowView};
use bytes::Bytes;

use super::tally::Tally;
use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

/// The number of instances per query page.
const PAGE: usize = 1_000;

pub(crate) struct Savers {
    model: Model,
    tally: Tally,
    is_moved: AtomicBool,
    acknowledged_since: AtomicU64,
}

struct InstanceStates {
    totals: Vec<u64>,
    workers: u64,
    /// The number of instances still on the old program.
    stayed: u64,
    /// The number of increments that the new script processed.
    counted: u64,
}

impl Savers {
    pub(crate) fn new(model: Model, workers: u64) -> Savers {
        Savers {
            model,
            tally: Tally::new(workers),
            is_moved: AtomicBool::new(false),
            acknowledged_since: AtomicU64::new(0),
        }
    }

    /// Marks the migration as complete. Must not be called while a request is in flight.
    pub(crate) fn moved(&self) {
        self.is_moved.store(true, Ordering::Relaxed);
    }

    fn verify(&self, observed: &InstanceStates) -> anyhow::Result<String> {
        let totals: Vec<(u64, u64)> = (0..).zip(observed.totals.iter().copied()).collect();
        self.tally.compare(&totals, path)?;
        ensure!(
            observed.stayed == 0,
            "{} of {} workers have the old program",
            observed.stayed,
            observed.workers
        );
        let since = self.acknowledged_since.load(Ordering::Relaxed);
        ensure!(
            since > 0 && observed.counted >= since,
            "{since} adds were acknowledged after the migration, but the new program counted {}",
            observed.counted
        );
        Ok(format!(
            "{} workers hold the acknowledged total of {}, and all have the new program",
            observed.workers,
            observed.totals.iter().sum::<u64>()
        ))
    }
}

impl Workload for Savers {
    fn name(&self) -> String {
        "add".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![self.model.scripts().saver]
    }

    fn operation(&self, number: u64) -> Operation {
        let path = path(self.tally.counter_for(number)) + "/messages";
        Operation::post(path, self.model.add_message())
    }

    fn done(&self, number: u64, _response: &Bytes) -> Result<(), String> {
        self.tally.add(self.tally.counter_for(number));
        if self.is_moved.load(Ordering::Relaxed) {
            self.acknowledged_since.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn unknown(&self, number: u64) {
        self.tally.may_add(self.tally.counter_for(number));
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        self.verify(&read(servers, self.tally.len()).await?)
    }
}

impl InstanceStates {
    fn none(workers: usize) -> InstanceStates {
        InstanceStates {
            totals: vec![0; workers],
            workers: 0,
            stayed: 0,
            counted: 0,
        }
    }

    fn add(&mut self, worker: &QueryRowView) -> anyhow::Result<()> {
        let states: Vec<u64> = worker.value.read()?;
        let key = worker.instance.rsplit('/').next();
        let total = key
            .and_then(|key| key.parse().ok())
            .and_then(|index: usize| self.totals.get_mut(index));
        let unknown = || format!("unexpected instance {}", worker.instance);
        *total.with_context(unknown)? = states.first().copied().unwrap_or(0);
        self.workers += 1;
        match states.get(1) {
            Some(counted) => self.counted += counted,
            None => self.stayed += 1,
        }
        Ok(())
    }
}

fn path(worker: u64) -> String {
    format!("/v1/workers/Saver/instances/{worker}")
}

async fn read(servers: &Servers, workers: usize) -> anyhow::Result<InstanceStates> {
    let mut observed = InstanceStates::none(workers);
    let select = match servers.settings.model {
        Model::Trees => "(s, w) => w.states",
        Model::Workflows => "s => s.counted === undefined ? [s.total] : [s.total, s.counted]",
    };
    let mut request = QueryRequest {
        select: Some(select.to_owned()),
        limit: PAGE,
        ..QueryRequest::default()
    };
    let mut client = servers.client(0).with_long_timeout();
    loop {
        let page: QueryPage = client
            .post_json("/v1/workers/Saver/query", &request)
            .await?;
        page.rows.iter().try_for_each(|row| observed.add(row))?;
        request.cursor = page.next;
        if request.cursor.is_none() {
            return Ok(observed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api::JsonText;

    /// Returns a workload of two counters that has made three increments, the last one after the migration.
    fn savers() -> Savers {
        let savers = Savers::new(Model::Workflows, 2);
        let done = |number| savers.done(number, &Bytes::new()).unwrap();
        done(0);
        done(1);
        savers.moved();
        done(2);
        savers
    }

    fn observed(states: [&str; 2]) -> InstanceStates {
        let mut observed = InstanceStates::none(2);
        for (index, states) in states.into_iter().enumerate() {
            let worker = QueryRowView {
                key: None,
                instance: format!("Saver/{index}"),
                value: JsonText::parse(states).unwrap(),
                rank: None,
            };
            observed.add(&worker).unwrap();
        }
        observed
    }

    #[test]
    fn verification_requires_full_migration_and_exact_totals() {
        let savers = savers();
        let wrong = |states| savers.verify(&observed(states)).unwrap_err().to_string();
        assert!(savers.verify(&observed(["[2,1]", "[1,0]"])).is_ok());
        assert!(wrong(["[2,1]", "[1]"]).contains("1 of 2 workers have the old program"));
        assert!(wrong(["[2,0]", "[1,0]"]).contains("the new program counted 0"));
        assert!(wrong(["[1,1]", "[1,0]"]).contains("lost"));
        assert!(wrong(["[2,1]", "[2,1]"]).contains("twice"));
    }
}
