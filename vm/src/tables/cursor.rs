//! [`Cursor`]: lets a tool read one version of a table in pages, while its actor continues to change it.

use js::data::Data;
use js::image::HeapNode;
use serde::{Deserialize, Serialize};

use super::handle::{Table, Version};
use super::port::Rows;
use super::row::Entry;
use super::scans::Span;
use super::session::Open;

const DAMAGED: &str = "its handle is damaged";
const PAGE_ROWS_MAX: usize = 256;

/// The part of a table that a tool reads.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Selection {
    /// The index whose order it has.
    pub index: Option<String>,
    /// The lowest key, or its beginning.
    pub from: Option<Data>,
    /// The highest key, or its beginning.
    pub to: Option<Data>,
    /// Whether the highest key comes first.
    pub is_reversed: bool,
}

impl Selection {
    fn span_in(&self, table: &Table) -> Result<Span, String> {
        let bounds = |prefix| table.layout.bounds(self.index.as_deref(), prefix);
        let [from, _] = bounds(self.from.as_ref())?;
        let [_, until] = bounds(self.to.as_ref())?;
        Ok(Span {
            from,
            until,
            is_reversed: self.is_reversed,
        })
    }

    /// Returns the first rows of the table in a node, with the changes that its heap holds.
    pub(crate) fn first_rows(
        &self,
        node: &HeapNode,
        rows: &dyn Rows,
        limit: usize,
    ) -> Result<Vec<Entry>, String> {
        let mut open = Open::of(node).ok_or(DAMAGED)?;
        open.scan(rows, &self.span_in(&open.table)?, limit)
    }

    /// Returns `None` if the table in a node has never had a row.
    pub(crate) fn cursor(&self, node: &HeapNode) -> Result<Option<Cursor>, String> {
        let open = Open::of(node).ok_or(DAMAGED)?;
        if !open.changes.is_empty() {
            return Err("its changes of that time are no longer retained".to_owned());
        }
        let rest = self.span_in(&open.table)?;
        Ok(open.table.stored.map(|version| Cursor {
            version,
            rest,
            page_rows: open.table.page_rows(),
        }))
    }
}

/// The rows of a selection that have not been read yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Cursor {
    /// The version to which all pages belong.
    pub version: Version,
    rest: Span,
    page_rows: usize,
}

impl Cursor {
    /// Returns the next rows. Only an empty page marks the end.
    pub fn page(&self, rows: &dyn Rows) -> Result<Vec<Entry>, String> {
        rows.scan(
            self.version,
            &self.rest,
            self.page_rows.clamp(1, PAGE_ROWS_MAX),
        )
    }

    /// Moves past a row.
    pub fn pass(&mut self, entry: &Entry) {
        self.rest.pass(&entry.key);
    }
}
