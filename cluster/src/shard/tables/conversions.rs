//! Converts a table by writing a copy in slices, while the shard holds the actor's inputs.
//!
//! Each slice is another attempt to migrate the actor, which succeeds once the copy is complete. Until then the actor has its old
//! code and rows, so its getters answer, and nothing needs to be undone if a row cannot be converted.

use std::cell::RefCell;

use bytes::Bytes;
use transport::Address;
use vm::tables::{Change, Commit, Conversion, Entry, Row, Rows, Span, Table, TableId, Version};

use super::commits::stored_sizes;
use super::live::LiveRows;
use crate::keys::{self, tables as table_keys};
use crate::message::ProgramId;
use crate::record::{InstanceRecord, InstanceStatus, UNTIL_CONVERTED};
use crate::shard::state::queue::Job;
use crate::shard::{Records, Routing, ShardError, Workers};
use crate::tables::{self, Listing, Progress, TableRecord};

/// The most rows and bytes of one slice. It takes a few milliseconds, during which the group's other actors wait.
const SLICE_ROWS: u64 = 512;
const SLICE_BYTES: u64 = 1 << 20;
/// The instructions that the budget of the command is charged for a row.
const ROW_INSTRUCTIONS: u64 = 2_000;

struct Slice {
    source: Table,
    progress: Progress,
    changes: Vec<Change>,
}

/// The results of the conversions in one attempt to migrate.
#[derive(Default)]
pub(in crate::shard) struct Slices {
    slices: Vec<Slice>,
    /// The name of a conversion that has failed, with the key of the row.
    failure: Option<(TableId, Bytes)>,
}

impl Slices {
    /// Returns whether the migration has failed only because a copy is incomplete.
    pub(in crate::shard) fn is_unfinished(&self) -> bool {
        self.slices.iter().any(|it| !it.progress.rest.is_empty())
    }

    pub(in crate::shard) fn is_empty(&self) -> bool {
        self.slices.is_empty() && self.failure.is_none()
    }
}

/// The port of a migration.
pub(in crate::shard) struct ConvertingRows<'a> {
    live: LiveRows<'a>,
    instance: &'a InstanceRecord,
    to: ProgramId,
    now_ms: u64,
    /// Whether the actor can wait for further slices.
    can_wait: bool,
    pub(in crate::shard) done: RefCell<Slices>,
}

impl Records {
    pub(in crate::shard) fn converting_rows<'a>(
        &'a self,
        instance: &'a InstanceRecord,
        to: ProgramId,
        can_wait: bool,
    ) -> ConvertingRows<'a> {
        ConvertingRows {
            live: self.rows(),
            instance,
            to,
            now_ms: self.now_ms,
            can_wait: can_wait && instance.backoff_until_ms.is_none(),
            done: RefCell::default(),
        }
    }

    /// Stores the rows of the slices, or the failure of their conversion.
    pub(in crate::shard) fn store_slices(
        &mut self,
        instance: &InstanceRecord,
        done: Slices,
        is_wanted: bool,
    ) {
        if let Some((name, key)) = done.failure {
            self.set_listing(instance.slot, name, &Listing::Failed { key });
        }
        for Slice {
            source,
            progress,
            changes,
        } in done.slices
        {
            self.budget.spend(changes.len() as u64 * ROW_INSTRUCTIONS);
            let Some(Version { table, .. }) = progress.copy.stored.filter(|_| is_wanted) else {
                continue;
            };
            self.count_written(instance, changes.iter().map(|it| stored_sizes(it)[0]).sum());
            for (key, row) in changes.iter().flat_map(Change::entries) {
                self.store.put_new(
                    &table_keys::within(table, &key),
                    row.map(|it| it.0).unwrap_or_default(),
                );
            }
            let record = TableRecord {
                digest: progress.copy.digest,
                row_bytes: progress.copy.bytes,
                stored_bytes: progress.stored_bytes,
                source: Some(source),
                ..TableRecord::default()
            };
            self.store
                .put(&table_keys::record(table), keys::encode_record(&record));
            self.set_listing(
                instance.slot,
                table,
                &Listing::Unfinished(Box::new(progress)),
            );
        }
    }
}

impl ConvertingRows<'_> {
    /// Returns how far a conversion has come, after it has passed the row at which it has failed before.
    fn progress(&self, conversion: &Conversion<'_>, source: Version) -> Result<Progress, String> {
        let name = Progress::name(conversion, self.to);
        for (id, listing) in self
            .live
            .checked(tables::list(self.live.store, self.instance.slot))?
        {
            match listing {
                Listing::Unfinished(progress) if progress.name == name => return Ok(*progress),
                Listing::Failed { key } if id == name => {
                    for entry in self.scan(source, &Span::of_key(&key), 1)? {
                        (conversion.convert)(&entry)?;
                    }
                }
                _ => {}
            }
        }
        let table = TableId::derive(&(name, self.instance.step, self.now_ms));
        if self
            .live
            .checked(
                self.live
                    .store
                    .get(&table_keys::listed(self.instance.slot, table))
                    .map_err(Into::into),
            )?
            .is_some()
        {
            return Err("an earlier copy of it is being removed".to_owned());
        }
        Ok(Progress {
            name,
            copy: Table {
                stored: Some(Version { table, number: 0 }),
                ..Table::empty(conversion.layout)
            },
            stored_bytes: 0,
            rest: Span::all_rows(),
        })
    }

    fn convert_slice(
        &self,
        conversion: &Conversion<'_>,
        source: Version,
        mut progress: Progress,
    ) -> Result<Slice, String> {
        let (mut changes, mut bytes) = (Vec::new(), 0);
        while !progress.rest.is_empty()
            && changes.len() as u64 <= SLICE_ROWS
            && bytes <= SLICE_BYTES
        {
            let count = conversion.source.page_rows().min(SLICE_ROWS as usize / 4);
            let page = self.scan(source, &progress.rest, count)?;
            for entry in &page {
                let change = (conversion.convert)(entry).inspect_err(|_| {
                    self.done.borrow_mut().failure = Some((progress.name, entry.key.clone()));
                })?;
                progress.copy.count(&change);
                progress.stored_bytes += stored_sizes(&change)[0];
                progress.rest.pass(&entry.key);
                bytes += entry.row.size();
                changes.push(change);
            }
            if page.len() < count {
                progress.rest.until.clear();
            }
        }
        Ok(Slice {
            source: conversion.source.clone(),
            progress,
            changes,
        })
    }

    /// Returns the reason why a migrated heap cannot be used with the stored rows.
    pub(in crate::shard) fn check(
        &self,
        tables: &[Table],
        commits: &[Commit],
    ) -> Result<(), String> {
        let done = self.done.borrow();
        for version in tables.iter().filter_map(|it| it.stored) {
            let is_new = commits.iter().any(|it| it.version == version)
                || done
                    .slices
                    .iter()
                    .any(|it| it.progress.copy.stored == Some(version));
            if !is_new {
                self.live
                    .elsewhere(version)
                    .map_err(|reason| format!("the rows of a table cannot be read: {reason}"))?;
            }
        }
        Ok(())
    }
}

impl Rows for ConvertingRows<'_> {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        self.live.get(version, key)
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        self.live.scan(version, span, limit)
    }

    fn accepts(&self, commit: &Commit) -> Result<bool, String> {
        self.live.accepts(commit)
    }

    fn convert(&self, conversion: &Conversion<'_>) -> Result<Table, String> {
        let source = conversion.source;
        let version = source.stored.ok_or("it has no stored rows")?;
        if let Some(earlier) = self
            .live
            .checked(tables::earlier_copy(self.live.store, conversion))?
        {
            return Ok(earlier);
        }
        // A sandbox would copy the whole table of another cluster.
        let can_wait = self.can_wait && self.live.elsewhere(version)?.is_none();
        if !can_wait && (source.size > SLICE_ROWS || source.bytes > SLICE_BYTES) {
            return Err("that takes a while, so the actor must not be suspended, backing off or in a method that is replayed".to_owned());
        }
        let slice = self.convert_slice(conversion, version, self.progress(conversion, version)?)?;
        let copy = slice
            .progress
            .rest
            .is_empty()
            .then(|| slice.progress.copy.clone());
        self.done.borrow_mut().slices.push(slice);
        copy.ok_or_else(|| "its conversion continues".to_owned())
    }
}

impl Routing {
    /// Holds the inputs of an actor until the next slice.
    pub(in crate::shard) fn await_conversion(&mut self, instance: &mut InstanceRecord) {
        instance.backoff_until_ms = Some(UNTIL_CONVERTED);
        self.records
            .store
            .put(&table_keys::converting(&instance.address), Bytes::new());
        self.push(Job::Convert(instance.address.clone()));
    }
}

impl Workers {
    /// Tries again to migrate an actor, and lets it continue unless that needs another slice.
    pub(in crate::shard) fn continue_conversion(
        &mut self,
        address: &Address,
    ) -> Result<(), ShardError> {
        self.routing
            .records
            .store
            .delete(&table_keys::converting(address));
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let is_waiting = instance.record.is_converting();
        if is_waiting {
            instance.record.backoff_until_ms = None;
        }
        self.cache.put(handle, instance);
        if is_waiting {
            self.follow_before_method(address, None)?;
        }
        let Some((handle, mut instance)) = self.take(address)? else {
            return Ok(());
        };
        let is_running = instance.record.status == InstanceStatus::Running;
        if is_running && !instance.record.is_converting() {
            self.routing.load_run(&mut instance)?;
            self.list_tables(&instance, false)?;
            if is_waiting && !instance.record.is_paused {
                return self.resume(handle, instance);
            }
        }
        self.cache.put(handle, instance);
        Ok(())
    }
}
