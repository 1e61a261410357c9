//! Reads the output of a root instance in pages. The retained values are numbered without gaps.

use transport::Address;

use super::instances::summary;
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::OutputRecord;
use crate::store::StateRead;

/// One output value.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OutputItem {
    /// Its number, from 1.
    pub number: u64,
    /// The value, with the run that emitted it and the time.
    pub record: OutputRecord,
}

/// A page of an instance's output.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct OutputPage {
    /// The number of the first retained value.
    pub first: u64,
    /// Number of the next value that will be emitted.
    pub next: u64,
    /// The values asked for.
    pub items: Vec<OutputItem>,
}

/// Returns up to `limit` values, starting at number `from`, or `None` if the instance does not exist.
pub fn output(
    reader: &dyn StateRead,
    address: &Address,
    from: u64,
    limit: usize,
) -> Result<Option<OutputPage>, QueryError> {
    let Some(record) = summary(reader, address)? else {
        return Ok(None);
    };
    let page = super::page(
        reader,
        &keys::output(record.slot, from),
        Some(&keys::output(record.slot, u64::MAX)),
        limit.min(PAGE_ROWS_MAX),
    )?;
    let items: Result<Vec<OutputItem>, QueryError> = page
        .iter()
        .map(|(key, bytes)| {
            Ok(OutputItem {
                number: number_of(key)?,
                record: decode(key, bytes)?,
            })
        })
        .collect();
    Ok(Some(OutputPage {
        first: record.output.first,
        next: record.output.next,
        items: items?,
    }))
}
