//! Reads and changes the records of all groups, and creates and deletes the keyspaces that they name.
//!
//! The halves of a split share a keyspace, so a keyspace is deleted only when the last record that names it is gone.

use std::collections::{BTreeMap, BTreeSet};

use cluster::store::{GroupId, StoreError};
use fjall::PersistMode;

use super::base::Base;
use super::damage::{io_error, open_error};
use super::engine::Engine;
use super::group::Group;
use super::record::{RECORDS, Record, STARTED, record_group, record_key};

type Records = BTreeMap<GroupId, Record>;

pub(super) fn all_records(engine: &Engine) -> Result<Records, StoreError> {
    let mut records = Records::new();
    for entry in engine.records.iter() {
        let (key, value) = entry
            .into_inner()
            .map_err(|error| open_error("read its records", &error))?;
        if &*key == STARTED {
            continue;
        }
        let group = record_group(&key).ok_or_else(|| StoreError::Io {
            operation: "read its records",
            reason: format!("a record has a key of {} bytes", key.len()).into(),
        })?;
        records.insert(group, Record::decode(group, &value)?);
    }
    Ok(records)
}

pub(super) fn record_of(engine: &Engine, group: GroupId) -> Result<Option<Record>, StoreError> {
    let bytes = engine
        .records
        .get(record_key(group))
        .map_err(|error| io_error("read a group's record", &error))?;
    bytes.map(|bytes| Record::decode(group, &bytes)).transpose()
}

/// Atomically and durably sets or removes records, whose content must already be durable. Then calls `switch`, which
/// must stop new reads of the content that lost its record, and releases that content.
pub(super) fn update(
    engine: &Engine,
    operation: &str,
    changes: &[(GroupId, Option<&Record>)],
    switch: impl FnOnce(),
) -> Result<(), StoreError> {
    let _catalog = engine.catalog.lock();
    let mut records = all_records(engine)
        .map_err(|error| engine.fail(format!("could not {operation}: {error}")))?;
    let batch = engine.database.batch();
    let mut batch = batch.durability(Some(PersistMode::SyncAll));
    let mut released = BTreeSet::new();
    for &(group, record) in changes {
        let old = match record {
            Some(record) => {
                batch.insert(&engine.records, record_key(group), record.encode());
                records.insert(group, record.clone())
            }
            None => {
                batch.remove(&engine.records, record_key(group));
                records.remove(&group)
            }
        };
        released.extend(old.map(|old| old.keyspace_name()));
    }
    batch
        .commit()
        .map_err(|error| engine.poison(operation, &error))?;
    switch();
    for name in released {
        release(engine, &records, &name);
    }
    Ok(())
}

/// Releases all content without a record. A crash can leave some behind while a group is created, replaced or removed.
pub(super) fn sweep(engine: &Engine) -> Result<(), StoreError> {
    let records = all_records(engine)?;
    for name in engine.database.list_keyspace_names() {
        if &*name != RECORDS {
            let opened = engine.keyspace(&name);
            opened.map_err(|error| open_error("list its value files", &error))?;
            release(engine, &records, &name);
        }
    }
    Ok(())
}

/// Deletes a keyspace if no record names it. Otherwise, marks the ranges without a record as unused.
fn release(engine: &Engine, records: &Records, name: &str) {
    let naming = records.values().filter(|one| one.keyspace_name() == name);
    let used: Vec<_> = naming.map(|record| &record.range).collect();
    if !used.is_empty() {
        return engine.unused.set(name, used);
    }
    engine.unused.forget(name);
    if let Some(keyspace) = open(engine, name) {
        discard(engine, keyspace);
    }
}

/// Returns a keyspace if it exists. The caller must prevent its deletion, by holding `catalog` or `groups`.
pub(super) fn open(engine: &Engine, name: &str) -> Option<Base> {
    let exists = engine.database.keyspace_exists(name);
    // Only the creation of a keyspace can fail, and its first opening, which `sweep` has done.
    exists.then(|| engine.keyspace(name).ok()).flatten()
}

/// Creates an empty keyspace for a group, and returns it with its record, which is not stored yet. Skips the names of
/// the group's earlier keyspaces that a set-aside copy or the other half of a split still uses.
pub(super) fn create(engine: &Engine, group: &Group) -> Result<(Base, Record), StoreError> {
    let _catalog = engine.catalog.lock();
    let records = all_records(engine)?;
    let named: BTreeSet<String> = records.values().map(Record::keyspace_name).collect();
    loop {
        let record = Record::whole(group.id, group.take_generation());
        let name = record.keyspace_name();
        if !named.contains(&name) && !engine.database.keyspace_exists(&name) {
            let keyspace = engine.keyspace(&name);
            let keyspace = keyspace.map_err(|error| io_error("create a group's files", &error))?;
            return Ok((keyspace, record));
        }
    }
}

/// Removes a keyspace that no group uses any more. Its files are deleted when the last view of it is dropped. If the
/// removal fails, the next startup tries again.
pub(super) fn discard(engine: &Engine, Base { keyspace, .. }: Base) {
    engine.value_files.lock().remove(&keyspace.id());
    let name = keyspace.name().clone();
    if let Err(error) = engine.database.delete_keyspace(keyspace) {
        tracing::warn!(keyspace = %&*name, %error, "cannot remove the files of a replaced group");
    }
}
