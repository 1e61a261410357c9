//! Reads the number of open service requests, for metrics.

use transport::Address;

use crate::keys::{self, QueryError, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::record::DispatcherRecord;
use crate::store::{StateRead, prefix_end};

/// Returns each service that has open requests in this shard with their count, including requests in flight.
pub fn requests_waiting(reader: &dyn StateRead) -> Result<Vec<(Address, u64)>, QueryError> {
    let prefix = [keys::DISPATCHER];
    let page = reader.scan(&prefix, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    let services: Vec<DispatcherRecord> = read.collect::<Result<_, _>>()?;
    let waiting = services.into_iter().filter(|service| service.waiting > 0);
    Ok(waiting
        .map(|service| (service.service, service.waiting))
        .collect())
}
