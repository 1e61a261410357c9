//! [`PastRows`]: reads any retained version of a table, while its shard continues to change it.
//!
//! A page of the latest rows is read first, and the table's version afterwards. The undos up to that version then cover every
//! change that the page can have.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use vm::tables::{Commit, Entry, Row, Rows, Span, TableId, Version, scan_with_changes};

use super::records::{self, TableRecord, UndoPart};
use crate::keys::{self, QueryError};
use crate::store::StateRead;

/// The number of parts of undos that are read at a time.
const UNDO_PAGE: usize = 16;

const GONE: &str = "those of that time are no longer retained";

/// A request for the latest entries of a table.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct PageRequest {
    /// The table, and the version that the replica must have reached.
    pub version: Version,
    span: Span,
    limit: usize,
}

/// Entries of a table, with its record after they were read.
#[derive(Debug, Serialize, Deserialize)]
pub struct Page {
    entries: Vec<Entry>,
    record: TableRecord,
}

impl PageRequest {
    /// Returns `None` if the replica lacks the table, or has not reached the version.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn run(&self, reader: &dyn StateRead) -> Result<Option<Page>, QueryError> {
        let Version { table, number } = self.version;
        if records::record(reader, table)?.is_none_or(|it| it.version < number) {
            return Ok(None);
        }
        let entries = records::scan(reader, table, &self.span, self.limit)?;
        Ok(records::record(reader, table)?.map(|record| Page { entries, record }))
    }
}

/// A way to the replicas of tables.
pub trait Source {
    /// Runs a request.
    ///
    /// # Errors
    /// The reason why no replica has answered.
    fn read(&self, request: PageRequest) -> Result<Option<Page>, String>;
}

impl Source for &dyn StateRead {
    fn read(&self, request: PageRequest) -> Result<Option<Page>, String> {
        request.run(*self).map_err(|error| error.to_string())
    }
}

/// The undos of a table that have been read.
#[derive(Default)]
struct Undos {
    /// The versions whose commits they undo.
    versions: Range<u64>,
    digests: BTreeMap<u64, u64>,
    /// The row that each key had before each commit that has changed it.
    rows: BTreeMap<Bytes, BTreeMap<u64, Option<Row>>>,
}

impl Undos {
    fn add(&mut self, version: u64, part: UndoPart) {
        self.digests.insert(version, part.digest);
        for undone in part.rows {
            let old_keys = undone.old.iter().flat_map(|row| row.keys(&undone.key));
            let added = undone.added.iter().map(|key| (key.clone(), None));
            for (key, row) in old_keys.map(|key| (key, undone.old.clone())).chain(added) {
                self.rows.entry(key).or_default().insert(version, row);
            }
        }
    }

    fn read(
        &mut self,
        source: &impl Source,
        table: TableId,
        versions: Range<u64>,
    ) -> Result<(), String> {
        let (mut version, mut part) = (versions.start, 0);
        while version < versions.end {
            let request = PageRequest {
                version: Version {
                    table,
                    number: versions.end - 1,
                },
                span: Span {
                    from: keys::tables::undo(version, part),
                    until: keys::tables::undo(versions.end, 0),
                    is_reversed: false,
                },
                limit: UNDO_PAGE,
            };
            let page = source.read(request)?.filter(|it| !it.entries.is_empty());
            for entry in page.ok_or(GONE)?.entries {
                if entry.key != keys::tables::undo(version, part) {
                    return Err(GONE.to_owned());
                }
                let undo: UndoPart =
                    keys::decode_record(&entry.row.0).map_err(|error| error.to_string())?;
                let next = if undo.is_last {
                    (version + 1, 0)
                } else {
                    (version, part + 1)
                };
                self.add(version, undo);
                (version, part) = next;
            }
        }
        Ok(())
    }

    /// Reads those of these versions that are missing.
    fn cover(
        &mut self,
        source: &impl Source,
        table: TableId,
        versions: Range<u64>,
    ) -> Result<(), String> {
        if versions.is_empty() {
            return Ok(());
        }
        if self.versions.is_empty() {
            self.versions = versions.start..versions.start;
        }
        self.read(source, table, versions.start..self.versions.start)?;
        self.versions.start = self.versions.start.min(versions.start);
        self.read(source, table, self.versions.end..versions.end)?;
        self.versions.end = self.versions.end.max(versions.end);
        Ok(())
    }
}

/// The port for a copy of a heap. It accepts a commit only if the real instance has made the same one.
pub struct PastRows<S> {
    source: S,
    undos: Mutex<BTreeMap<TableId, Undos>>,
}

impl<S: Source> PastRows<S> {
    /// Creates a port that has read nothing yet.
    pub fn new(source: S) -> PastRows<S> {
        PastRows {
            source,
            undos: Mutex::default(),
        }
    }

    fn with_undos<T>(&self, table: TableId, run: impl FnOnce(&mut Undos) -> T) -> T {
        let mut undos = self.undos.lock().unwrap_or_else(PoisonError::into_inner);
        run(undos.entry(table).or_default())
    }
}

impl<S: Source> Rows for PastRows<S> {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        Ok(self
            .scan(version, &Span::of_key(key), 1)?
            .pop()
            .map(|it| it.row))
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        let Version { table, number } = version;
        let latest = |span: &Span, limit| {
            let request = PageRequest {
                version,
                span: span.clone(),
                limit,
            };
            let page = self.source.read(request)?.ok_or(GONE)?;
            self.with_undos(table, |it| {
                it.cover(&self.source, table, number + 1..page.record.version + 1)
            })?;
            Ok(page.entries)
        };
        let earlier = |span: &Span, limit| {
            self.with_undos(table, |undos| {
                let rows = span.within(&undos.rows).filter_map(|(key, rows)| {
                    let (_, row) = rows.range(number + 1..).next()?;
                    Some((key.clone(), row.clone()))
                });
                rows.take(limit).collect()
            })
        };
        scan_with_changes(span, limit, latest, earlier)
    }

    fn accepts(&self, commit: &Commit) -> Result<bool, String> {
        let Version { table, number } = commit.version;
        self.with_undos(table, |undos| {
            match undos.cover(&self.source, table, number..number + 1) {
                Err(reason) if reason != GONE => Err(reason),
                _ => Ok(undos.digests.get(&number) == Some(&commit.digest)),
            }
        })
    }
}
