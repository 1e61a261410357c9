//! Reads instance counts by name and status, and lists instances by status.
//!
//! These queries read no instance that they do not return. They return `None` until the shard has counted all its
//! instances.

use transport::{Address, Namespace};

use super::instances::{InstanceView, instance};
use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::Counted;
use crate::record::{Census, Standing};
use crate::store::{StateRead, prefix_end, successor};

/// Returns one page of instance counts by name, after `after`, for one namespace or all.
///
/// # Errors
///
/// Fails if the store fails or a record is corrupt.
pub fn census(
    reader: &dyn StateRead,
    namespace: Option<&Namespace>,
    after: Option<&Address>,
) -> Result<Option<Vec<(Address, Census)>>, QueryError> {
    if !is_whole(reader)? {
        return Ok(None);
    }
    let prefix = namespace.map_or_else(keys::censuses, keys::censuses_of);
    let from = match after {
        Some(after) => successor(&keys::census(after)),
        None => prefix.clone(),
    };
    let page = reader.scan(&from, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    read.collect::<Result<_, _>>().map(Some)
}

/// Returns one page of the names that have mailbox messages, with their numbers.
///
/// # Errors
///
/// Fails if the store fails or a record is corrupt.
pub fn backlog(reader: &dyn StateRead) -> Result<Vec<(Address, u64)>, QueryError> {
    let prefix = keys::backlogs();
    let page = reader.scan(&prefix, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    read.collect()
}

/// Returns up to `limit` instances of a namespace or name that have this status, in key order, after `after`.
///
/// # Errors
///
/// Fails if the store fails or a record is corrupt.
pub fn standing(
    reader: &dyn StateRead,
    status: Standing,
    (namespace, name): (&Namespace, Option<&Address>),
    after: Option<&Address>,
    limit: usize,
) -> Result<Option<Vec<InstanceView>>, QueryError> {
    if !status.is_listed() || !is_whole(reader)? {
        return Ok(None);
    }
    let prefix = match name {
        Some(name) => keys::standing(status, &name.without_key()),
        None => keys::standing_in(status, namespace),
    };
    let from = match after {
        Some(after) => successor(&keys::standing(status, after)),
        None => prefix.clone(),
    };
    let until = prefix_end(&prefix);
    let page = reader.scan(&from, until.as_deref(), limit.min(PAGE_ROWS_MAX))?;
    let mut found = Vec::with_capacity(page.len());
    for (key, bytes) in page {
        let address: Address = decode(&key, &bytes)?;
        // The status may have changed since the scan.
        let there = instance(reader, &address)?;
        found.extend(there.filter(|view| view.standing() == status));
    }
    Ok(Some(found))
}

fn is_whole(reader: &dyn StateRead) -> Result<bool, QueryError> {
    let key = [keys::CENSUS];
    match reader.get(&key)? {
        Some(bytes) => Ok(decode::<Counted>(&key, &bytes)? == Counted::All),
        None => Ok(false),
    }
}
