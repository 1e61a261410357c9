//! Lists the instances of a shard that have subscribers.

use transport::Address;
use vm::reactive::Part;

use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::WatchedRecord;
use crate::store::{StateRead, successor};

/// Returns each state or result that has subscribers, once, in key order.
pub fn sources(reader: &dyn StateRead) -> Result<Vec<(Address, Part)>, QueryError> {
    let (mut from, mut sources) = (vec![keys::WATCHED], Vec::new());
    loop {
        let page = reader.scan(&from, Some(&[keys::WATCHED + 1]), PAGE_ROWS_MAX)?;
        for (key, bytes) in &page {
            // Record 0 describes the subscribed state or result; the following records are its subscribers.
            if number_of(key)? == 0 {
                let watched: WatchedRecord = decode(key, bytes)?;
                sources.push((watched.source, watched.part));
            }
        }
        match page.last() {
            Some((key, _)) if page.len() == PAGE_ROWS_MAX => from = successor(key),
            _ => return Ok(sources),
        }
    }
}
