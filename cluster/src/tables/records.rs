//! The records of tables. They are stored, so their fields never change.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use vm::tables::{Conversion, Entry, Row, Span, Table, TableId};

use crate::keys::tables::{self as table_keys, PREFIX_BYTES};
use crate::keys::{QueryError, decode};
use crate::message::ProgramId;
use crate::store::{Range, StateRead, prefix_end};

/// The latest version of a table. It exists until the removal of the table begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TableRecord {
    pub(crate) version: u64,
    pub(crate) digest: u64,
    /// The bytes of the rows, without their copies in indexes.
    pub(crate) row_bytes: u64,
    /// The bytes of all keys and values, other than undos.
    pub(crate) stored_bytes: u64,
    pub(crate) undo_bytes: u64,
    /// The table from which a conversion has made this one, until this one changes.
    pub(crate) source: Option<Table>,
}

/// The entry of a table in the list of its instance. It exists until nothing of the table is left.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Listing {
    /// The heap has it.
    InUse,
    /// A conversion is writing it.
    Unfinished(Box<Progress>),
    /// Only past states and a rollback can use it.
    Retired { until_ms: u64 },
    /// Its keys from this one on are still to be deleted.
    Removing { from: Bytes },
    /// This is no table: the conversion with this id has failed, and a retry tests that row first.
    Failed { key: Bytes },
}

/// The state of a conversion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The [name](Progress::name) of the conversion.
    pub(crate) name: TableId,
    /// The copy so far.
    pub(crate) copy: Table,
    pub(crate) stored_bytes: u64,
    /// The keys of the source that remain.
    pub(crate) rest: Span,
}

impl Progress {
    /// Returns a name that is the same whenever the same rows are converted for the same code.
    pub(crate) fn name(conversion: &Conversion<'_>, to: ProgramId) -> TableId {
        TableId::derive(&(conversion.source, conversion.layout, to.0))
    }
}

/// The row that a commit has replaced.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Undone {
    pub(crate) key: Bytes,
    pub(crate) old: Option<Row>,
    /// The keys of the new row that the old one lacks.
    pub(crate) added: Vec<Bytes>,
}

/// A part of what undoes a commit.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct UndoPart {
    /// The digest after the commit.
    pub(crate) digest: u64,
    pub(crate) is_last: bool,
    pub(crate) rows: Vec<Undone>,
}

pub(crate) fn record(
    reader: &dyn StateRead,
    table: TableId,
) -> Result<Option<TableRecord>, QueryError> {
    let key = table_keys::record(table);
    reader
        .get(&key)?
        .map(|bytes| decode(&key, &bytes))
        .transpose()
}

/// Returns the tables of the instance in a slot.
pub(crate) fn list(
    reader: &dyn StateRead,
    slot: u64,
) -> Result<Vec<(TableId, Listing)>, QueryError> {
    let prefix = table_keys::list(slot);
    let pairs = reader.scan(&prefix, prefix_end(&prefix).as_deref(), usize::MAX)?;
    let listings = pairs.iter().map(|(key, bytes)| {
        let id = key.last_chunk().copied().unwrap_or_default();
        Ok((TableId(u128::from_be_bytes(id)), decode(key, bytes)?))
    });
    listings.collect()
}

/// Returns the first entries of a span, as they are now.
pub(crate) fn scan(
    reader: &dyn StateRead,
    table: TableId,
    span: &Span,
    limit: usize,
) -> Result<Vec<Entry>, QueryError> {
    let [from, until] = [&span.from, &span.until].map(|key| table_keys::within(table, key));
    let range = Range {
        from: &from,
        until: Some(&until),
        back: span.is_reversed,
        limit,
    };
    let entries = reader
        .scan_range(&range)?
        .into_iter()
        .map(|(key, value)| Entry {
            key: key.slice(PREFIX_BYTES..),
            row: Row(value),
        });
    Ok(entries.collect())
}

/// Returns the table that the source of a conversion was made from, if that is its exact result.
pub(crate) fn earlier_copy(
    reader: &dyn StateRead,
    conversion: &Conversion<'_>,
) -> Result<Option<Table>, QueryError> {
    // The earlier copy may be the result of a faulty `migrate`, which has been reverted and corrected since.
    if conversion.layout.version() > conversion.source.layout.version() {
        return Ok(None);
    }
    let record_of = |table: &Table| table.stored.map_or(Ok(None), |it| record(reader, it.table));
    let earlier = record_of(conversion.source)?.and_then(|it| it.source);
    match earlier.filter(|it| it.layout.is_like(conversion.layout)) {
        Some(earlier) => Ok(record_of(&earlier)?.map(|_| earlier)),
        None => Ok(None),
    }
}

/// Returns the bytes that the tables of the instance in a slot take, with their indexes and undos.
pub fn stored_bytes(reader: &dyn StateRead, slot: u64) -> Result<u64, QueryError> {
    let sizes = list(reader, slot)?.into_iter().map(|(table, _)| {
        Ok(record(reader, table)?.map_or(0, |it| it.stored_bytes + it.undo_bytes))
    });
    sizes.sum()
}

/// Returns whether an instance of a worker waits for the conversion of a table.
pub fn is_converting(
    reader: &dyn StateRead,
    name: &transport::Address,
) -> Result<bool, QueryError> {
    let prefix = table_keys::converting(name);
    Ok(!reader
        .scan(&prefix, prefix_end(&prefix).as_deref(), 1)?
        .is_empty())
}
