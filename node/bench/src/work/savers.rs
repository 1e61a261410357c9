//! The migration workload: adds to instances that migrate while they run.
//!
//! At the end, each instance's total must match its acknowledged adds, and the new program must have counted the adds
//! after the migration.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use anyhow::{Context, ensure};
use api::{ChosenView, QueryPage, QueryRequest};
use bytes::Bytes;

use super::tally::Tally;
use super::{Operation, Script, Work};
use crate::servers::Servers;

/// The script to migrate to. It has the same file name as the original.
pub(crate) const NEXT: Script = ("saver.js", include_str!("../workers/saver_next.js"));
/// The number of instances per query page.
const PAGE: usize = 1_000;

pub(crate) struct Savers {
    tally: Tally,
    is_moved: AtomicBool,
    acknowledged_since: AtomicU64,
}

/// The states of all instances.
struct Held {
    totals: Vec<u64>,
    workers: u64,
    /// The number of instances still on the old program.
    stayed: u64,
    /// The number of adds that the new program counted.
    counted: u64,
}

impl Savers {
    pub(crate) fn new(workers: u64) -> Savers {
        Savers {
            tally: Tally::new(workers),
            is_moved: AtomicBool::new(false),
            acknowledged_since: AtomicU64::new(0),
        }
    }

    /// Marks the migration as complete. No add may be in flight.
    pub(crate) fn moved(&self) {
        self.is_moved.store(true, Ordering::Relaxed);
    }

    fn judge(&self, held: &Held) -> anyhow::Result<String> {
        let totals: Vec<(u64, u64)> = (0..).zip(held.totals.iter().copied()).collect();
        self.tally.compare(&totals, path)?;
        ensure!(
            held.stayed == 0,
            "{} of {} workers have the old program",
            held.stayed,
            held.workers
        );
        let since = self.acknowledged_since.load(Ordering::Relaxed);
        ensure!(
            since > 0 && held.counted >= since,
            "{since} adds were acknowledged after the migration, but the new program counted {}",
            held.counted
        );
        Ok(format!(
            "{} workers hold the acknowledged total of {}, and all have the new program",
            held.workers,
            held.totals.iter().sum::<u64>()
        ))
    }
}

impl Work for Savers {
    fn name(&self) -> String {
        "add".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![("saver.js", include_str!("../workers/saver.js"))]
    }

    fn operation(&self, number: u64) -> Operation {
        let path = path(self.tally.place(number)) + "/messages";
        Operation::post(path, Bytes::from_static(br#"{"type":"ADD","amount":1}"#))
    }

    fn done(&self, number: u64, _answer: &Bytes) -> Result<(), String> {
        self.tally.add(self.tally.place(number));
        if self.is_moved.load(Ordering::Relaxed) {
            self.acknowledged_since.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    fn unknown(&self, number: u64) {
        self.tally.may_add(self.tally.place(number));
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        self.judge(&read(servers, self.tally.len()).await?)
    }
}

impl Held {
    fn none(workers: usize) -> Held {
        Held {
            totals: vec![0; workers],
            workers: 0,
            stayed: 0,
            counted: 0,
        }
    }

    fn add(&mut self, worker: &ChosenView) -> anyhow::Result<()> {
        let states: Vec<u64> = worker.value.read()?;
        let key = worker.instance.rsplit('/').next();
        let total = key
            .and_then(|key| key.parse().ok())
            .and_then(|place: usize| self.totals.get_mut(place));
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

/// Reads the states of all instances.
async fn read(servers: &Servers, workers: usize) -> anyhow::Result<Held> {
    let mut held = Held::none(workers);
    let mut request = QueryRequest {
        select: Some("(s, w) => w.states".to_owned()),
        limit: PAGE,
        ..QueryRequest::default()
    };
    let mut client = servers.client(0).patient();
    loop {
        let page: QueryPage = client.ask("/v1/workers/Saver/query", &request).await?;
        page.rows.iter().try_for_each(|row| held.add(row))?;
        request.cursor = page.next;
        if request.cursor.is_none() {
            return Ok(held);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use api::JsonText;

    /// Returns two instances after three adds, the last of them after the migration.
    fn savers() -> Savers {
        let savers = Savers::new(2);
        let done = |number| savers.done(number, &Bytes::new()).unwrap();
        done(0);
        done(1);
        savers.moved();
        done(2);
        savers
    }

    fn held(states: [&str; 2]) -> Held {
        let mut held = Held::none(2);
        for (place, states) in states.into_iter().enumerate() {
            let worker = ChosenView {
                instance: format!("Saver/{place}"),
                value: JsonText::parse(states).unwrap(),
                rank: None,
            };
            held.add(&worker).unwrap();
        }
        held
    }

    #[test]
    fn a_run_holds_only_where_all_moved_and_nothing_was_lost() {
        let savers = savers();
        let wrong = |states| savers.judge(&held(states)).unwrap_err().to_string();
        assert!(savers.judge(&held(["[2,1]", "[1,0]"])).is_ok());
        assert!(wrong(["[2,1]", "[1]"]).contains("1 of 2 workers have the old program"));
        assert!(wrong(["[2,0]", "[1,0]"]).contains("the new program counted 0"));
        assert!(wrong(["[1,1]", "[1,0]"]).contains("lost"));
        assert!(wrong(["[2,1]", "[2,1]"]).contains("twice"));
    }
}
