//! [`Session`]: the tables that one turn or query uses, with their logged changes in the order of their keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use js::codes;
use js::data::value::HeapId;
use js::error::Trap;
use js::image::layout::table;
use js::image::{Class, HeapNode, Payload};
use js::machine::Machine;

use super::handle::{self, Table, TableId, Version};
use super::port::{Commit, Rows};
use super::row::{Change, Entry, Row};
use super::scans::{Gaps, Span, scan_with_changes};
use super::values::unreadable;

/// A table in use. It is derived from its handle, and valid while that has the same digest.
pub(super) struct Open {
    pub(super) table: Table,
    /// The logged changes, merged by row.
    pub(super) changes: BTreeMap<Bytes, Change>,
    /// Their effect on the keys of the table and its indexes.
    entries: BTreeMap<Bytes, Option<Row>>,
    /// The number of changes in the log.
    logged: usize,
    gaps: Gaps,
    /// The last stored row that was read, since a write usually follows.
    last_read: Option<(Vec<u8>, Option<Row>)>,
}

impl Open {
    pub(super) fn of(node: &HeapNode) -> Option<Open> {
        let mut open = Open {
            table: Table::of(node)?,
            changes: BTreeMap::new(),
            entries: BTreeMap::new(),
            logged: 0,
            gaps: Gaps::default(),
            last_read: None,
        };
        handle::logged(node)
            .into_iter()
            .for_each(|it| open.merge(it));
        Some(open)
    }

    fn merge(&mut self, change: Change) {
        self.logged += 1;
        for (key, row) in change.entries() {
            if row.is_some() {
                self.gaps.fill(&key);
            }
            self.entries.insert(key, row);
        }
        match self.changes.get_mut(&change.key) {
            Some(earlier) => earlier.new = change.new,
            None => drop(self.changes.insert(change.key.clone(), change)),
        }
    }

    pub(super) fn get(&mut self, rows: &dyn Rows, key: &[u8]) -> Result<Option<Row>, String> {
        match (self.entries.get(key), &self.last_read, self.table.stored) {
            (Some(row), ..) => Ok(row.clone()),
            (_, Some((last, row)), _) if last == key => Ok(row.clone()),
            (.., None) => Ok(None),
            (.., Some(version)) => {
                let row = rows.get(version, key)?;
                self.last_read = Some((key.to_vec(), row.clone()));
                Ok(row)
            }
        }
    }

    /// Returns the first entries of a span, at most as many as [`Table::page_rows`].
    pub(super) fn scan(
        &mut self,
        rows: &dyn Rows,
        span: &Span,
        limit: usize,
    ) -> Result<Vec<Entry>, String> {
        let stored = |span: &Span, count| match self.table.stored {
            Some(version) => rows.scan(version, span, count),
            None => Ok(Vec::new()),
        };
        let changed = |span: &Span, count| {
            let entries = span.within(&self.entries).take(count);
            entries
                .map(|(key, row)| (key.clone(), row.clone()))
                .collect()
        };
        let limit = limit.min(self.table.page_rows());
        self.gaps
            .scan(span, |rest| scan_with_changes(rest, limit, stored, changed))
    }

    pub(super) fn write(&mut self, node: &mut HeapNode, change: Change) {
        self.table.count(&change);
        self.table.store_totals(node);
        handle::log(node, &change);
        self.merge(change);
    }
}

/// The open tables, by the index of their handle.
#[derive(Default)]
pub(crate) struct Session(BTreeMap<u32, Open>);

impl Session {
    pub(super) fn open(
        &mut self,
        machine: &Machine<'_>,
        handle: HeapId,
    ) -> Result<&mut Open, Trap> {
        let node = machine.node(handle);
        let digest = handle::number(node, table::DIGEST);
        let known = self.0.get(&handle.index());
        if known.is_none_or(|it| it.table.digest != digest) {
            let damaged = || Trap::fatal(codes::CORRUPT_WORKER, "the handle of a table is damaged");
            self.0
                .insert(handle.index(), Open::of(node).ok_or_else(damaged)?);
        }
        Ok(self
            .0
            .get_mut(&handle.index())
            .expect("the table was just opened"))
    }

    pub(super) fn close(&mut self, handle: HeapId) {
        self.0.remove(&handle.index());
    }

    /// Returns whether no table has been used.
    pub(crate) fn is_unused(&self) -> bool {
        self.0.is_empty()
    }

    /// Takes the logged changes of an instance's tables, as far as the port accepts them. `origin` is unique to the turn.
    pub(crate) fn commit(
        &mut self,
        machine: &mut Machine<'_>,
        instance: HeapId,
        rows: &dyn Rows,
        origin: impl Fn() -> TableId,
    ) -> Result<Vec<Commit>, Trap> {
        let fields = handle::fields(|id| Some(machine.node(id)), instance, Class::Table);
        let handles = Vec::from_iter(fields.map(|it| it.id));
        let mut commits = Vec::new();
        for (position, handle) in handles.into_iter().enumerate() {
            if machine.node(handle).bytes().is_none() {
                continue;
            }
            let open = self.open(machine, handle)?;
            let before = open.table.stored.unwrap_or_else(|| Version {
                table: TableId::derive(&(origin(), position)),
                number: 0,
            });
            let changes = open.changes.values().filter(|it| it.old != it.new);
            let commit = Commit {
                version: Version {
                    number: before.number + 1,
                    ..before
                },
                is_first: open.table.stored.is_none(),
                digest: open.table.digest,
                bytes: open.table.bytes,
                changes: changes.cloned().collect(),
            };
            if rows.accepts(&commit).map_err(unreadable)? {
                open.table.stored = Some(commit.version);
                // This is no change of the script's data, so it bypasses the write barrier.
                open.table.store(machine.heap.nodes.get_mut(handle));
                self.close(handle);
                commits.push(commit);
            } else if open.logged > 2 * open.changes.len() {
                // The log stays in the heap, which rewrites of the same rows must not fill.
                let node = machine.heap.nodes.get_mut(handle);
                node.payload = Payload::None;
                open.changes.values().for_each(|it| handle::log(node, it));
                self.close(handle);
            }
        }
        Ok(commits)
    }
}
