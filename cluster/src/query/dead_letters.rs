//! Reads dead letters, oldest first.

use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::DeadLetter;
use crate::store::StateRead;

/// Returns up to `limit` dead letters, starting at number `from`.
pub fn dead_letters(
    reader: &dyn StateRead,
    from: u64,
    limit: usize,
) -> Result<Vec<(u64, DeadLetter)>, QueryError> {
    let limit = limit.min(PAGE_ROWS_MAX);
    let page = super::page(
        reader,
        &keys::dead_letter(from),
        Some(&[keys::DEAD_LETTER + 1]),
        limit,
    )?;
    page.iter()
        .map(|(key, bytes)| Ok((number_of(key)?, decode(key, bytes)?)))
        .collect()
}

/// Returns the dead letter with this number.
pub fn dead_letter(reader: &dyn StateRead, number: u64) -> Result<Option<DeadLetter>, QueryError> {
    let key = keys::dead_letter(number);
    match reader.get(&key)? {
        Some(bytes) => decode(&key, &bytes).map(Some),
        None => Ok(None),
    }
}
