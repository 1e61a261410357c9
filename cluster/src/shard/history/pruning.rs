//! Prunes history early when a shard exceeds its size limit.
//!
//! Ended runs go first, in order of expiry, then the oldest steps of running instances. One command scans a bounded
//! page and removes a bounded number of steps. State, results and output are never pruned, and a running instance
//! retains its newest steps. `retirement` handles normal expiry.

use bytes::Bytes;
use transport::Address;

use crate::entries::command::{Prune, PruneFrom};
use crate::entries::outcome::Pruned;
use crate::keys::{self, decode};
use crate::large;
use crate::record::{InstanceRecord, InstanceStatus};
use crate::shard::history::recording::remove_oldest_step;
use crate::shard::state::timers::{self, TimerKind};
use crate::shard::{Records, ShardError, Workers};
use crate::store::successor;

/// The number of timers or instances that one command scans.
const PRUNED_PAGE: usize = 512;
/// The number of steps that one command removes per row of its page.
const PRUNED_STEPS_PER_ROW: u64 = 4;

impl Workers {
    /// Prunes the next page.
    pub(crate) fn prune(&mut self, prune: &Prune) -> Result<Pruned, ShardError> {
        // Write cached instances first, so that the scan sees the changes of earlier commands in this entry.
        self.write_instances();
        let before = self.routing.records.meta.pruned_steps;
        let next = match &prune.from {
            None => self.prune_ended(prune, &[keys::TIMER])?,
            Some(PruneFrom::Ended(from)) => self.prune_ended(prune, from)?,
            Some(PruneFrom::Running(from)) => self.prune_running(prune, from)?,
        };
        let is_enough = self.routing.records.meta.history_bytes <= prune.keep_bytes;
        Ok(Pruned {
            steps: self.routing.records.meta.pruned_steps - before,
            history_bytes: self.routing.records.meta.history_bytes,
            next: next.filter(|_| !is_enough),
        })
    }

    /// Prunes ended runs in the order of their retention timers.
    fn prune_ended(&mut self, prune: &Prune, from: &[u8]) -> Result<Option<PruneFrom>, ShardError> {
        let rows = self.routing.records.budget.page_rows(PRUNED_PAGE);
        let from = from.max(&[keys::TIMER]);
        let page = self
            .routing
            .records
            .store
            .scan(from, Some(&[keys::TIMER + 1]), rows)?;
        let mut budget = rows as u64 * PRUNED_STEPS_PER_ROW;
        for (key, bytes) in &page {
            let due = timers::read(key, decode(key, bytes)?);
            if let Some(due) = due.filter(|due| due.kind == TimerKind::Retire) {
                self.prune_run(prune, &due.owner, due.timer, &mut budget)?;
            }
            if budget == 0 {
                return Ok(Some(PruneFrom::Ended(key.clone())));
            }
        }
        Ok(Some(match page.last() {
            Some((last, _)) if page.len() == rows => PruneFrom::Ended(Bytes::from(successor(last))),
            _ => PruneFrom::Running(Bytes::from_static(&[keys::INSTANCE])),
        }))
    }

    /// Prunes steps of the instance's runs that ended by `ended_ms`.
    fn prune_run(
        &mut self,
        prune: &Prune,
        address: &Address,
        ended_ms: u64,
        budget: &mut u64,
    ) -> Result<(), ShardError> {
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let record = &mut instance.record;
        let ended = record.status != InstanceStatus::Running && record.ended_ms == Some(ended_ms);
        while *budget > 0
            && self.routing.records.meta.history_bytes > prune.keep_bytes
            && record.history_first <= record.step
            && (ended || self.routing.records.oldest_step_ended(record, ended_ms)?)
        {
            self.routing.records.prune_step(record)?;
            *budget -= 1;
        }
        self.cache.put(handle, instance);
        Ok(())
    }

    /// Halves the history of running instances, but retains at least `floor_steps`. Each further pass halves it again.
    fn prune_running(
        &mut self,
        prune: &Prune,
        from: &[u8],
    ) -> Result<Option<PruneFrom>, ShardError> {
        let rows = self.routing.records.budget.page_rows(PRUNED_PAGE);
        let from = from.max(&[keys::INSTANCE]);
        let page = self
            .routing
            .records
            .store
            .scan(from, Some(&[keys::INSTANCE + 1]), rows)?;
        let mut budget = rows as u64 * PRUNED_STEPS_PER_ROW;
        let (count, last) = (page.len(), page.last().map(|(key, _)| key.clone()));
        for (key, bytes) in page {
            let bytes = large::assemble(&*self.routing.records.store, &key, bytes)?;
            let stored: InstanceRecord = decode(&key, &bytes)?;
            let Some((handle, mut instance)) = self.take(&stored.address)? else {
                continue;
            };
            let record = &mut instance.record;
            let kept = (record.step + 1).saturating_sub(record.history_first);
            let stays = (kept / 2).max(prune.floor_steps);
            let runs = record.status == InstanceStatus::Running;
            let mut excess = kept.saturating_sub(stays).min(budget);
            let prunes =
                runs && excess > 0 && self.routing.records.meta.history_bytes > prune.keep_bytes;
            while prunes && excess > 0 && self.routing.records.meta.history_bytes > prune.keep_bytes
            {
                self.routing.records.prune_step(record)?;
                excess -= 1;
                budget -= 1;
            }
            self.cache.put(handle, instance);
            if budget == 0 {
                return Ok(Some(PruneFrom::Running(Bytes::from(successor(&key)))));
            }
        }
        let last = last.filter(|_| count == rows);
        Ok(last.map(|last| PruneFrom::Running(Bytes::from(successor(&last)))))
    }
}

impl Records {
    fn prune_step(&mut self, record: &mut InstanceRecord) -> Result<(), ShardError> {
        self.meta.pruned_steps += 1;
        remove_oldest_step(&mut *self.store, &mut self.meta, record)
    }
}
