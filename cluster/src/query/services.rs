//! Counts and lists the open requests to services.

use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

use super::calls::{self, RequestStatus};
use crate::keys::{self, QueryError, RequestSection, decode};
use crate::limits::PAGE_ROWS_MAX;
use crate::message::Message;
use crate::record::{AttemptError, DispatcherRecord, GateRecord};
use crate::store::{StateRead, prefix_end};

/// The number of requests in each state that [`service_backlog`] examines.
const SAMPLED: usize = 32;

/// The size of request bodies at which a page ends.
const BODIES_BYTES_MAX: usize = 1 << 20;

/// Returns each service that has open requests in this shard with their count, including requests in flight.
pub fn requests_waiting(reader: &dyn StateRead) -> Result<Vec<(Address, u64)>, QueryError> {
    let services = busy_dispatchers(reader)?.into_iter();
    Ok(services
        .map(|service| (service.service, service.waiting))
        .collect())
}

/// Returns when the first ready request to each service was made, in milliseconds of shard time. Requests that a
/// service has accepted, and those that are backing off, are not ready.
pub fn first_ready_requests(reader: &dyn StateRead) -> Result<Vec<(Address, u64)>, QueryError> {
    let mut all = Vec::new();
    for dispatcher in busy_dispatchers(reader)? {
        let from = keys::requests(dispatcher.slot, RequestSection::Ready);
        let until = keys::requests_end(dispatcher.slot, RequestSection::Ready);
        if let Some(first) = requests_in(reader, &from, &until, 1)?.requests.first() {
            all.push((dispatcher.service, first.message.stamp.time.millis()));
        }
    }
    Ok(all)
}

/// Returns the limits of a namespace's services, and of its hosts as `Http/HOST`.
pub fn gates(
    reader: &dyn StateRead,
    namespace: &Namespace,
) -> Result<Vec<(Address, GateRecord)>, QueryError> {
    let mut gates = super::isolation::rows::<Address, GateRecord>(reader, keys::GATES)?;
    gates.retain(|(target, _)| target.namespace() == namespace);
    Ok(gates)
}

fn busy_dispatchers(reader: &dyn StateRead) -> Result<Vec<DispatcherRecord>, QueryError> {
    let prefix = [keys::DISPATCHER];
    let page = reader.scan(&prefix, prefix_end(&prefix).as_deref(), PAGE_ROWS_MAX)?;
    let read = page.iter().map(|(key, bytes)| decode(key, bytes));
    let mut services: Vec<DispatcherRecord> = read.collect::<Result<_, _>>()?;
    services.retain(|service| service.waiting > 0);
    Ok(services)
}

/// A summary of the open requests to one service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceBacklog {
    /// The number of requests, including those in flight.
    pub requests: u64,
    /// The earliest time at which one of the examined requests was made, in milliseconds of shard time.
    pub oldest_ms: Option<u64>,
    /// The latest error of the examined requests.
    pub last_error: Option<AttemptError>,
}

impl ServiceBacklog {
    /// Adds other requests.
    pub fn add(&mut self, other: ServiceBacklog) {
        self.requests += other.requests;
        self.oldest_ms = self.oldest_ms.into_iter().chain(other.oldest_ms).min();
        let errors = self.last_error.take().into_iter().chain(other.last_error);
        self.last_error = errors.max_by_key(|error| error.at_ms);
    }
}

/// An open request to a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenRequest {
    /// The message.
    pub message: Message,
    /// Its status.
    pub status: RequestStatus,
}

/// A page of open requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestPage {
    /// The requests: first those that are ready, then those that wait for a time, then those that are held.
    pub requests: Vec<OpenRequest>,
    /// The position of the next request; `None` on the last page.
    pub next: Option<Vec<u8>>,
}

/// Summarises the open requests to a service. It examines only the first requests in each state.
pub fn service_backlog(
    reader: &dyn StateRead,
    service: &Address,
) -> Result<ServiceBacklog, QueryError> {
    let mut backlog = ServiceBacklog::default();
    let Some(dispatcher) = dispatcher(reader, service)?.filter(|it| it.waiting > 0) else {
        return Ok(backlog);
    };
    backlog.requests = dispatcher.waiting;
    for section in [RequestSection::Ready, RequestSection::Timed] {
        let (from, until) = (
            keys::requests(dispatcher.slot, section),
            keys::requests_end(dispatcher.slot, section),
        );
        for request in requests_in(reader, &from, &until, SAMPLED)?.requests {
            backlog.add(ServiceBacklog {
                requests: 0,
                oldest_ms: Some(request.message.stamp.time.millis()),
                last_error: request.status.last_error,
            });
        }
    }
    Ok(backlog)
}

/// Returns up to `limit` open requests to a service, from the position `from` on. An empty position is the start.
pub fn open_requests(
    reader: &dyn StateRead,
    service: &Address,
    from: &[u8],
    limit: usize,
) -> Result<RequestPage, QueryError> {
    let Some(dispatcher) = dispatcher(reader, service)? else {
        return Ok(RequestPage::default());
    };
    // A position omits the service's part of the key, so that no cursor reaches another service.
    let mut prefix = keys::requests(dispatcher.slot, RequestSection::Ready);
    prefix.pop();
    let until = keys::requests_end(dispatcher.slot, RequestSection::Held);
    let from = [&prefix, from].concat().min(until.clone());
    let mut page = requests_in(reader, &from, &until, limit.min(PAGE_ROWS_MAX))?;
    page.next = page.next.map(|key| key[prefix.len()..].to_vec());
    Ok(page)
}

pub(super) fn dispatcher(
    reader: &dyn StateRead,
    service: &Address,
) -> Result<Option<DispatcherRecord>, QueryError> {
    let key = keys::dispatcher(service);
    reader
        .get(&key)?
        .map(|bytes| decode(&key, &bytes))
        .transpose()
}

/// Reads the requests in a range of the request index. The position of the next one is its whole key.
fn requests_in(
    reader: &dyn StateRead,
    from: &[u8],
    until: &[u8],
    limit: usize,
) -> Result<RequestPage, QueryError> {
    let (mut page, mut bytes) = (RequestPage::default(), 0);
    for (at, (key, id)) in reader
        .scan(from, Some(until), limit + 1)?
        .iter()
        .enumerate()
    {
        if at == limit || bytes >= BODIES_BYTES_MAX {
            page.next = Some(key.to_vec());
            break;
        }
        // The request may have ended since the scan.
        if let Some(request) = calls::request(reader, decode(key, id)?)? {
            bytes += request.message.body.bytes().len();
            page.requests.push(OpenRequest {
                status: calls::status_of(reader, &request)?,
                message: request.message,
            });
        }
    }
    Ok(page)
}
