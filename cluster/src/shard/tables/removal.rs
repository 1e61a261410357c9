//! Removes the tables that an instance no longer holds.
//!
//! Such a table is first retired, so that past states can still be read and a rollback can return to it.

use bytes::Bytes;
use vm::tables::TableId;

use crate::keys::tables as table_keys;
use crate::shard::state::cache::Instance;
use crate::shard::state::queue::Job;
use crate::shard::state::timers::TimerKind;
use crate::shard::{Records, Routing, ShardError, Workers};
use crate::store::{prefix_end, successor};
use crate::tables::{self, Listing};

/// How long a retired table stays, unless its actor has a shorter `retention`.
const RETIRED_MS: u64 = 24 * 60 * 60 * 1000;
/// The most keys and bytes that one job deletes, and the keys that it reads at a time.
const REMOVED_KEYS_MAX: usize = 2048;
const REMOVED_BYTES_MAX: usize = 4 << 20;
const PAGE: usize = 64;
const KEY_INSTRUCTIONS: u64 = 200;

impl Workers {
    /// Makes the list of an instance's tables agree with its heap. After a migration, no earlier failure matters.
    pub(in crate::shard) fn list_tables(
        &mut self,
        instance: &Instance,
        has_migrated: bool,
    ) -> Result<(), ShardError> {
        let (slot, records) = (instance.record.slot, &self.routing.records);
        if !records.tables.may_exist {
            return Ok(());
        }
        let listed = tables::list(&*records.store, slot)?;
        let Some(held) = (!listed.is_empty())
            .then(|| instance.view().held_tables())
            .flatten()
        else {
            return Ok(());
        };
        let facts = self
            .routing
            .program_of(instance)?
            .worker(&instance.record.worker);
        let retention_ms = facts.and_then(|it| it.retention_ms).unwrap_or(RETIRED_MS);
        let records = &mut self.routing.records;
        let until_ms = records.now_ms.saturating_add(retention_ms.min(RETIRED_MS));
        for (table, listing) in listed {
            let is_held = held
                .iter()
                .any(|it| it.stored.is_some_and(|it| it.table == table));
            let due_ms = match listing {
                Listing::Unfinished(_) | Listing::Retired { .. } if is_held => {
                    records.set_listing(slot, table, &Listing::InUse);
                    continue;
                }
                Listing::Failed { .. } if has_migrated => records.now_ms,
                Listing::Unfinished(_) => records.now_ms,
                Listing::InUse if !is_held => until_ms,
                _ => continue,
            };
            records.set_listing(slot, table, &Listing::Retired { until_ms: due_ms });
            self.timers.set(
                &mut *records.store,
                TimerKind::Tables,
                slot,
                0,
                due_ms,
                &instance.record.address,
            );
        }
        Ok(())
    }
}

impl Routing {
    /// Removes a part of the tables whose time has come, and continues in another job.
    pub(in crate::shard) fn remove_due_tables(&mut self, slot: u64) -> Result<(), ShardError> {
        let now_ms = self.records.now_ms;
        let is_due = |listing: &Listing| matches!(listing, Listing::Retired { until_ms } if *until_ms <= now_ms);
        if !self.records.remove_tables(slot, is_due)? {
            self.push(Job::RemoveTables { slot });
        }
        Ok(())
    }

    /// Begins to remove all tables of an instance that is being removed.
    pub(in crate::shard) fn remove_all_tables(&mut self, slot: u64) -> Result<(), ShardError> {
        if !self.records.remove_tables(slot, |_| true)? {
            self.push(Job::RemoveTables { slot });
        }
        Ok(())
    }
}

impl Records {
    /// Marks the selected tables for removal, and removes a part of all marked ones. Returns whether none is left.
    pub(in crate::shard) fn remove_tables(
        &mut self,
        slot: u64,
        is_selected: impl Fn(&Listing) -> bool,
    ) -> Result<bool, ShardError> {
        if !self.tables.may_exist {
            return Ok(true);
        }
        let mut marked = Vec::new();
        for (table, listing) in tables::list(&*self.store, slot)? {
            match listing {
                Listing::Removing { from } => marked.push((table, from)),
                listing if is_selected(&listing) => {
                    marked.push((table, self.mark_for_removal(slot, table)?));
                }
                _ => {}
            }
        }
        let Some((table, from)) = marked.pop() else {
            return Ok(true);
        };
        Ok(self.remove_keys(slot, table, from)? && marked.is_empty())
    }

    /// Without its record, readers find the table gone instead of incomplete. Returns its first key.
    fn mark_for_removal(&mut self, slot: u64, table: TableId) -> Result<Bytes, ShardError> {
        let undo_bytes = tables::record(&*self.store, table)?.map_or(0, |it| it.undo_bytes);
        self.meta.history_bytes = self.meta.history_bytes.saturating_sub(undo_bytes);
        self.store.delete(&table_keys::record(table));
        self.tables.forget(table);
        let from = Bytes::from(table_keys::within(table, &[]));
        self.set_listing(slot, table, &Listing::Removing { from: from.clone() });
        Ok(from)
    }

    /// Returns whether the table is gone.
    fn remove_keys(
        &mut self,
        slot: u64,
        table: TableId,
        mut from: Bytes,
    ) -> Result<bool, ShardError> {
        let until = prefix_end(&table_keys::within(table, &[]));
        let (mut count, mut bytes) = (0, 0);
        while count < REMOVED_KEYS_MAX && bytes < REMOVED_BYTES_MAX {
            let page = self.store.scan(&from, until.as_deref(), PAGE)?;
            let Some((last, _)) = page.last() else {
                self.store.delete(&table_keys::listed(slot, table));
                return Ok(true);
            };
            from = successor(last).into();
            for (key, value) in &page {
                self.store.delete(key);
                bytes += value.len();
            }
            count += page.len();
            self.budget.spend(page.len() as u64 * KEY_INSTRUCTIONS);
        }
        self.set_listing(slot, table, &Listing::Removing { from });
        Ok(false)
    }
}
