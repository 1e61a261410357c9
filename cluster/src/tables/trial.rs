//! [`TrialRows`]: the port of a migration that is only tried.

use vm::tables::{Commit, Conversion, Entry, Row, Rows, Span, Table, Version};

use super::past::PastRows;
use super::records::{Listing, earlier_copy, list};
use crate::store::StateRead;

/// The number of rows that are converted at each end of a table.
const TRIED_ROWS: usize = 64;

pub(crate) struct TrialRows<'a> {
    reader: &'a dyn StateRead,
    past: PastRows<&'a dyn StateRead>,
    /// The slot of the instance.
    slot: Option<u64>,
}

impl<'a> TrialRows<'a> {
    pub(crate) fn new(reader: &'a dyn StateRead, slot: Option<u64>) -> TrialRows<'a> {
        TrialRows {
            reader,
            past: PastRows::new(reader),
            slot,
        }
    }
}

impl Rows for TrialRows<'_> {
    fn get(&self, version: Version, key: &[u8]) -> Result<Option<Row>, String> {
        self.past.get(version, key)
    }

    fn scan(&self, version: Version, span: &Span, limit: usize) -> Result<Vec<Entry>, String> {
        self.past.scan(version, span, limit)
    }

    fn accepts(&self, commit: &Commit) -> Result<bool, String> {
        self.past.accepts(commit)
    }

    /// Converts some rows, including those at which a conversion has failed, and returns the source.
    fn convert(&self, conversion: &Conversion<'_>) -> Result<Table, String> {
        let source = conversion.source;
        let earlier = earlier_copy(self.reader, conversion).map_err(|error| error.to_string())?;
        if let (None, Some(version)) = (earlier, source.stored) {
            let listed = self.slot.map(|slot| list(self.reader, slot)).transpose();
            let listed = listed
                .map_err(|error| error.to_string())?
                .unwrap_or_default();
            let failed = listed.iter().filter_map(|(_, listing)| match listing {
                Listing::Failed { key } => Some(Span::of_key(key)),
                _ => None,
            });
            let ends = [false, true].map(|is_reversed| Span {
                is_reversed,
                ..Span::all_rows()
            });
            for span in failed.chain(ends) {
                for entry in self.scan(version, &span, TRIED_ROWS.min(source.page_rows()))? {
                    (conversion.convert)(&entry)?;
                }
            }
        }
        Ok(source.clone())
    }
}
