//! Migrates async workers: a replica checks a page of runs outside the apply thread, and the shard applies the verdicts.
//!
//! A verdict is valid only for the state that was checked, so a run that has advanced in between is checked again.

use std::sync::atomic::Ordering;

use cluster::command::{CheckedRun, Command, MigrateChecked, Work};
use cluster::message::ProgramId;
use cluster::outcome::Outcome;
use transport::{Address, ShardId};
use vm::migration::Blocker;

use super::{MigrationOptions, ScanResult};
use crate::gateway::queries::migration_check::{
    CheckMigration, CheckedInstance, CheckedPage, MigrationTarget,
};
use crate::gateway::queries::migration_preview::MigrationPreview;
use crate::gateway::{Gateway, GatewayError};

/// The number of times that a run is replayed. Further checks ignore its history, so their verdicts outlast a turn.
const REPLAYS_MAX: usize = 4;
const CHECKS_MAX: usize = 12;
/// The number of runs in the first command for a shard.
const FIRST_BATCH: usize = 32;
const BATCH_BYTES: usize = 512 << 10;

/// The migration of one worker's instances in one shard.
pub(super) struct CheckedMigration<'a> {
    pub(super) gateway: &'a Gateway,
    pub(super) shard: ShardId,
    pub(super) name: &'a Address,
    pub(super) to: ProgramId,
    pub(super) by: &'a MigrationTarget,
    pub(super) options: &'a MigrationOptions,
    pub(super) dry_run: bool,
}

impl CheckedMigration<'_> {
    pub(super) async fn run(self) -> Result<ScanResult, GatewayError> {
        let mut all = ScanResult::default();
        let mut after = None;
        let mut batch = FIRST_BATCH;
        loop {
            let page = self.check(after, None, false).await?;
            for advanced in self.settle(page.instances, &mut all, &mut batch).await? {
                self.retry(advanced, &mut all).await?;
            }
            after = page.next;
            if after.is_none() {
                return Ok(all);
            }
        }
    }

    async fn check(
        &self,
        after: Option<Address>,
        only: Option<Address>,
        is_busy: bool,
    ) -> Result<CheckedPage, GatewayError> {
        let query = CheckMigration {
            name: self.name.clone(),
            after,
            only,
            by: self.by.clone(),
            is_busy,
        };
        self.gateway.read(self.shard, query).await
    }

    /// Migrates the instances that can migrate, and reports the others. Returns those that have advanced since their check.
    async fn settle(
        &self,
        mut instances: Vec<CheckedInstance>,
        all: &mut ScanResult,
        batch: &mut usize,
    ) -> Result<Vec<CheckedInstance>, GatewayError> {
        let staying = instances.extract_if(.., |one| self.dry_run || one.run.verdict.is_empty());
        staying.for_each(|one| all.add_instance(one, self.options.restart));
        let moved = self.apply(&instances, batch).await?;
        let mut advanced = Vec::new();
        for (one, has_moved) in instances.into_iter().zip(moved) {
            if !has_moved {
                advanced.push(one);
            } else if !one.differences.is_empty() {
                MigrationPreview::from(one).add_to(&mut all.warnings);
            }
        }
        Ok(advanced)
    }

    /// Checks a run that has advanced again. Each verdict is applied at once, because the run would have its next turn
    /// while others are checked.
    async fn retry(
        &self,
        mut run: CheckedInstance,
        all: &mut ScanResult,
    ) -> Result<(), GatewayError> {
        for checks in 1..CHECKS_MAX {
            let only = Some(run.run.address);
            let page = self.check(None, only, checks >= REPLAYS_MAX).await?;
            match self.settle(page.instances, all, &mut 1).await?.pop() {
                Some(advanced) => run = advanced,
                None => return Ok(()),
            }
        }
        let reason = "the run is busy or about to restart; migrate again, or pause it first";
        run.to = Err(Blocker::Failed(reason.to_owned()));
        all.add_instance(run, false);
        Ok(())
    }

    /// Applies the verdicts, and returns which runs have migrated. `batch` follows the size of the leader's slices, so
    /// that few verdicts are logged twice.
    async fn apply(
        &self,
        instances: &[CheckedInstance],
        batch: &mut usize,
    ) -> Result<Vec<bool>, GatewayError> {
        let mut moved = Vec::with_capacity(instances.len());
        while moved.len() < instances.len() {
            let runs = first_runs(&instances[moved.len()..], *batch);
            let sent = runs.len();
            let mut plans = self.by.plans.clone();
            plans.retain(|(from, _)| runs.iter().any(|run| run.program == *from));
            let work = Work::MigrateChecked(MigrateChecked {
                name: self.name.clone(),
                to: self.to,
                plans,
                runs,
            });
            let results = match self
                .gateway
                .propose(self.shard, Command::slice(work))
                .await?
            {
                Outcome::MigratedRuns(results) => results,
                Outcome::Rejected(refusal) => return Err(GatewayError::Refused(refusal)),
                other => panic!("unexpected outcome of a migration: {other:?}"),
            };
            if results.len() < sent || sent == *batch {
                *batch = results.len() + results.len().div_ceil(4);
            }
            let count = results.iter().filter(|has_moved| **has_moved).count();
            self.options
                .progress
                .moved
                .fetch_add(count as u64, Ordering::Relaxed);
            moved.extend(results);
        }
        Ok(moved)
    }
}

/// Returns the runs for one command: at least one, and at most `count`.
fn first_runs(instances: &[CheckedInstance], count: usize) -> Vec<CheckedRun> {
    let mut bytes = 0;
    let runs = instances.iter().take(count).take_while(|one| {
        bytes += one.run.verdict.len();
        bytes <= one.run.verdict.len().max(BATCH_BYTES)
    });
    runs.map(|one| one.run.clone()).collect()
}
