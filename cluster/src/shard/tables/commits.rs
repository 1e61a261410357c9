//! Stores the changes of tables, each with what undoes it.

use bytes::Bytes;
use vm::tables::{Change, Commit, TABLE_BYTES_MAX, TableId};

use crate::keys::{self, tables as table_keys};
use crate::record::{Fact, Failure, InstanceRecord, Meta, TableChange};
use crate::shard::{Records, ShardError};
use crate::store::StateStore;
use crate::tables::{self, Listing, TableRecord, UndoPart, Undone};

/// The size from which an undo continues in another part.
const PART_BYTES: u64 = 256 << 10;
const WARNED_BYTES: u64 = TABLE_BYTES_MAX / 10 * 7;

/// Returns the bytes that a change adds to the store, and those that it removes.
pub(super) fn stored_sizes(change: &Change) -> [u64; 2] {
    [&change.new, &change.old].map(|row| {
        let size = |row: &vm::tables::Row| {
            let keys = row.keys(&change.key).into_iter();
            keys.map(|key| (table_keys::PREFIX_BYTES + key.len()) as u64 + row.size())
                .sum()
        };
        row.as_ref().map_or(0, size)
    })
}

fn undo_parts(commit: &Commit) -> Vec<Bytes> {
    let (mut parts, mut rows, mut bytes) = (Vec::new(), Vec::new(), 0);
    let encode = |rows, is_last| {
        keys::encode_record(&UndoPart {
            digest: commit.digest,
            is_last,
            rows,
        })
    };
    // Nobody can ask for the version before the first.
    for change in commit.changes.iter().filter(|_| !commit.is_first) {
        if bytes >= PART_BYTES {
            parts.push(encode(std::mem::take(&mut rows), false));
            bytes = 0;
        }
        let keys_of = |row: &Option<vm::tables::Row>| {
            row.as_ref()
                .map_or_else(Vec::new, |it| it.keys(&change.key))
        };
        let (old_keys, mut added) = (keys_of(&change.old), keys_of(&change.new));
        added.retain(|key| !old_keys.contains(key));
        bytes += change.old.as_ref().map_or(0, |it| it.size());
        bytes += added
            .iter()
            .chain([&change.key])
            .map(|it| it.len() as u64)
            .sum::<u64>();
        rows.push(Undone {
            key: change.key.clone(),
            old: change.old.clone(),
            added,
        });
    }
    parts.push(encode(rows, true));
    parts
}

/// Removes the undo of a step that leaves the history.
pub(in crate::shard) fn remove_undo(
    store: &mut dyn StateStore,
    meta: &mut Meta,
    change: &TableChange,
) -> Result<(), ShardError> {
    let table = change.version.table;
    let Some(mut record) = tables::record(store, table)? else {
        return Ok(());
    };
    for part in 0..change.undo_parts {
        store.delete(&table_keys::within(
            table,
            &table_keys::undo(change.version.number, part),
        ));
    }
    record.undo_bytes = record.undo_bytes.saturating_sub(change.undo_bytes);
    meta.history_bytes = meta.history_bytes.saturating_sub(change.undo_bytes);
    store.put(&table_keys::record(table), keys::encode_record(&record));
    Ok(())
}

impl Records {
    pub(super) fn set_listing(&mut self, slot: u64, table: TableId, listing: &Listing) {
        self.tables.may_exist = true;
        self.store.put(
            &table_keys::listed(slot, table),
            keys::encode_record(listing),
        );
    }

    pub(super) fn count_written(&mut self, instance: &InstanceRecord, bytes: u64) {
        if let Some(quota) = self.quotas.get_mut(instance.address.namespace()) {
            quota.written_bytes += bytes;
        }
    }

    /// Stores the commits of a step that is about to be recorded, and returns its facts.
    pub(in crate::shard) fn store_commits(
        &mut self,
        instance: &mut InstanceRecord,
        commits: &[Commit],
    ) -> Result<Vec<Fact>, ShardError> {
        commits
            .iter()
            .map(|it| self.store_commit(instance, it).map(Fact::Table))
            .collect()
    }

    fn store_commit(
        &mut self,
        instance: &mut InstanceRecord,
        commit: &Commit,
    ) -> Result<TableChange, ShardError> {
        let table = commit.version.table;
        let before = self.prune_undos(instance, table)?;
        if commit.is_first {
            self.set_listing(instance.slot, table, &Listing::InUse);
        }
        let (mut added, mut removed) = (0, 0);
        for change in &commit.changes {
            let entries = change.entries();
            let filled = entries.iter().filter(|(_, row)| row.is_some());
            self.tables
                .note_commit(commit.version, filled.map(|(key, _)| &key[..]));
            for (key, row) in entries {
                let key = table_keys::within(table, &key);
                match row {
                    Some(row) => self.store.put(&key, row.0),
                    None => self.store.delete(&key),
                }
            }
            let [new, old] = stored_sizes(change);
            (added, removed) = (added + new, removed + old);
        }
        self.tables.note_commit(commit.version, std::iter::empty());
        let parts = undo_parts(commit);
        let change = TableChange {
            version: commit.version,
            rows: commit.changes.len() as u64,
            undo_parts: parts.len() as u32,
            undo_bytes: parts.iter().map(|it| it.len() as u64).sum(),
        };
        for (part, bytes) in (0..).zip(parts) {
            self.store.put_new(
                &table_keys::within(table, &table_keys::undo(commit.version.number, part)),
                bytes,
            );
        }
        let record = TableRecord {
            version: commit.version.number,
            digest: commit.digest,
            row_bytes: commit.bytes,
            stored_bytes: (before.stored_bytes + added).saturating_sub(removed),
            undo_bytes: before.undo_bytes + change.undo_bytes,
            source: None,
        };
        self.store
            .put(&table_keys::record(table), keys::encode_record(&record));
        self.meta.history_bytes += change.undo_bytes;
        self.count_written(instance, added + change.undo_bytes);
        if (before.row_bytes >= WARNED_BYTES) != (commit.bytes >= WARNED_BYTES) {
            self.warn_of_table(instance, commit.bytes >= WARNED_BYTES)?;
        }
        Ok(change)
    }

    fn warn_of_table(
        &mut self,
        instance: &InstanceRecord,
        is_near_limit: bool,
    ) -> Result<(), ShardError> {
        let message = "a table has 70% of its limit of 10 GiB; delete old rows, or divide them among several actors";
        let warning = Failure::new(vm::codes::LIMIT_TABLE.code, message);
        self.set_near_limit(instance, &warning, is_near_limit)
    }
}
