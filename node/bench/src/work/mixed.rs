//! The mixed workload: 70% counter increments, 20% counter reads and 10% workflows.

use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;

use super::adds::Adds;
use super::workflow::{StepPlacement, Workflows};
use super::{Operation, Script, Workload};
use crate::servers::{FIRST, Servers};
use crate::workers::Model;

enum Kind {
    Add,
    Read,
    Workflow,
}

pub(crate) struct Mixed {
    adds: Adds,
    workflows: Workflows,
    /// The operation number of an acknowledged increment, or `NONE`. Reads use its counter, which is known to exist.
    added: AtomicU64,
}

const NONE: u64 = u64::MAX;

impl Mixed {
    /// Creates a workload with `workers` counters, and the same number of instances that perform workflow steps.
    pub(crate) fn new(model: Model, workers: u64) -> Mixed {
        Mixed {
            adds: Adds::new(model, "", "mixed", workers),
            workflows: Workflows::new(model, "mixed", StepPlacement::Colocated, workers),
            added: AtomicU64::new(NONE),
        }
    }

    fn kind(number: u64) -> Kind {
        match number % 10 {
            0..7 => Kind::Add,
            7 | 8 => Kind::Read,
            _ => Kind::Workflow,
        }
    }
}

impl Workload for Mixed {
    fn name(&self) -> String {
        "mixed: adds, reads, workflows".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        [self.adds.scripts(), self.workflows.scripts()].concat()
    }

    fn operation(&self, number: u64) -> Operation {
        match Mixed::kind(number) {
            Kind::Add => self.adds.operation(number),
            Kind::Read => match self.added.load(Ordering::Relaxed) {
                NONE => Operation::get(FIRST.to_owned()),
                added => self.adds.read(added),
            },
            Kind::Workflow => self.workflows.operation(number),
        }
    }

    fn done(&self, number: u64, response: &Bytes) -> Result<(), String> {
        match Mixed::kind(number) {
            Kind::Add => {
                self.added.store(number, Ordering::Relaxed);
                self.adds.done(number, response)
            }
            Kind::Read => Ok(()),
            Kind::Workflow => self.workflows.done(number, response),
        }
    }

    fn unknown(&self, number: u64) {
        match Mixed::kind(number) {
            Kind::Add => self.adds.unknown(number),
            Kind::Read => {}
            Kind::Workflow => self.workflows.unknown(number),
        }
    }

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        let adds = self.adds.check(servers).await?;
        let workflows = self.workflows.check(servers).await?;
        Ok(format!("{adds}; {workflows}"))
    }
}
