//! [`Rows`]: the interface through which a turn or a query reaches the stored rows.

use serde::{Deserialize, Serialize};

use super::handle::{Table, Version};
use super::layout::Layout;
use super::row::{Change, Entry, Row};
use super::scans::Span;

/// The changes of one turn to one table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Commit {
    /// The version that they lead to.
    pub version: Version,
    /// Whether they create the stored table.
    pub is_first: bool,
    /// A hash of all changes up to that version.
    pub digest: u64,
    /// The bytes of the rows in that version.
    pub bytes: u64,
    /// One change for each key, in order.
    pub changes: Vec<Change>,
}

/// The request for a copy of a table with other indexes or converted rows.
pub struct Conversion<'a> {
    /// The field that holds the table.
    pub field: &'a str,
    /// The table.
    pub source: &'a Table,
    /// The layout of the copy.
    pub layout: &'a Layout,
    /// Converts one row.
    pub convert: &'a dyn Fn(&Entry) -> Result<Change, String>,
}

/// The stored rows of tables. An error is the reason why they cannot be read.
pub trait Rows {
    /// Returns the row under a key.
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String>;

    /// Returns the first entries of a span. Only at its end are there fewer than `limit`.
    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String>;

    /// Returns whether later reads can be for the version that a commit leads to.
    fn accepts(&self, commit: &Commit) -> Result<bool, String>;

    /// Returns the converted table, or the reason why it is not ready.
    fn convert(&self, conversion: &Conversion<'_>) -> Result<Table, String> {
        Err(format!(
            "the table `{}` cannot be converted here",
            conversion.field
        ))
    }

    /// Returns whether new tables keep their functions. Those of a real instance must not, or they would have to migrate.
    fn keeps_functions(&self) -> bool {
        false
    }
}

impl std::fmt::Debug for dyn Rows + '_ {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Rows")
    }
}

impl std::fmt::Debug for dyn Rows + Send + Sync + '_ {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        (self as &dyn Rows).fmt(formatter)
    }
}

/// The port of a host without a store. A new table works there, because its rows stay in the heap.
#[derive(Clone, Copy, Debug)]
pub struct NoRows;

const NO_STORE: &str = "a recording and the option `labels` have no access to them";

impl Rows for NoRows {
    fn get(&self, _: Version, _: &[u8]) -> Result<Option<Row>, String> {
        Err(NO_STORE.to_owned())
    }

    fn scan(&self, _: Version, _: &Span, _: usize) -> Result<Vec<Entry>, String> {
        Err(NO_STORE.to_owned())
    }

    fn accepts(&self, _: &Commit) -> Result<bool, String> {
        Ok(false)
    }
}
