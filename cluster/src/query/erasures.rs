//! Reads a shard's list of erasures, and the mark of the latest one.

use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::{ErasureMark, ErasureRecord};
use crate::store::{StateRead, prefix_end, successor};

/// Returns the mark of a shard or of the system group; `None` if it has erased nothing.
pub fn erasure_mark(reader: &dyn StateRead) -> Result<Option<ErasureMark>, QueryError> {
    let key = keys::erasures::MARK;
    let stored = reader.get(&key)?;
    stored.map(|bytes| decode(&key, &bytes)).transpose()
}

/// Returns the next page of erasures, oldest first. It is empty at the end.
pub fn erasures(
    reader: &dyn StateRead,
    after: Option<&ErasureRecord>,
) -> Result<Vec<ErasureRecord>, QueryError> {
    let from = match after {
        Some(last) => successor(&keys::erasures::listed(last)),
        None => keys::erasures::LIST.to_vec(),
    };
    let until = prefix_end(&keys::erasures::LIST);
    let page = reader.scan(&from, until.as_deref(), PAGE_ROWS_MAX)?;
    page.iter().map(|(key, bytes)| decode(key, bytes)).collect()
}
