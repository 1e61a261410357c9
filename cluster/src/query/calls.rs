//! Reads the requests of open service calls, for the dispatchers, the leader and `troupe get`.

use serde::{Deserialize, Serialize};
use transport::MessageId;
use vm::CallId;

use crate::keys::{self, QueryError, decode};
use crate::message::Body;
use crate::record::{AttemptError, RequestRecord, RequestState};
use crate::store::StateRead;

/// The status of the request of an open call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RequestStatus {
    /// The request's state.
    pub state: RequestState,
    /// The number of failed attempts.
    pub attempts: u32,
    /// The error of the latest failed attempt.
    pub last_error: Option<AttemptError>,
    /// The expiry time, in milliseconds of shard time.
    pub expires_ms: u64,
}

/// Returns the status of a call's request, if this shard has it.
pub fn status(reader: &dyn StateRead, call: &CallId) -> Result<Option<RequestStatus>, QueryError> {
    let request = request_of_call(reader, call)?;
    request
        .map(|request| status_of(reader, &request))
        .transpose()
}

pub(super) fn status_of(
    reader: &dyn StateRead,
    request: &RequestRecord,
) -> Result<RequestStatus, QueryError> {
    Ok(RequestStatus {
        state: request.state,
        attempts: request.attempts,
        last_error: match request.message.intent.call_id() {
            Some(call) => read(reader, &keys::call_error(&call))?,
            None => None,
        },
        expires_ms: request.expires_ms,
    })
}

/// Returns the body of a call's request, if this shard has it.
pub fn body(reader: &dyn StateRead, call: &CallId) -> Result<Option<Body>, QueryError> {
    Ok(request_of_call(reader, call)?.map(|request| request.message.body))
}

/// Returns whether a call still waits for this request.
pub fn is_wanted(
    reader: &dyn StateRead,
    call: &CallId,
    request: MessageId,
) -> Result<bool, QueryError> {
    // Read the withdrawal marker first: one entry removes both it and the request, possibly between these reads.
    Ok(
        !is_withdrawn(reader, call)?
            && read(reader, &keys::request_of_call(call))? == Some(request),
    )
}

/// Returns whether the caller has abandoned the call, and the job that removes its request is still queued.
pub(crate) fn is_withdrawn(reader: &dyn StateRead, call: &CallId) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::call_withdrawn(call))?.is_some())
}

/// Returns the body of an open request, and the time until which its service may work on it, in milliseconds of shard
/// time.
pub fn awaited(reader: &dyn StateRead, id: MessageId) -> Result<Option<(Body, u64)>, QueryError> {
    Ok(request(reader, id)?.map(|request| match request.state {
        RequestState::Accepted(due_ms) => (request.message.body, due_ms),
        _ => (request.message.body, request.expires_ms),
    }))
}

pub(crate) fn request(
    reader: &dyn StateRead,
    id: MessageId,
) -> Result<Option<RequestRecord>, QueryError> {
    read(reader, &keys::request(id))
}

pub(crate) fn request_of_call(
    reader: &dyn StateRead,
    call: &CallId,
) -> Result<Option<RequestRecord>, QueryError> {
    match read(reader, &keys::request_of_call(call))? {
        Some(id) => request(reader, id),
        None => Ok(None),
    }
}

fn read<T: serde::de::DeserializeOwned>(
    reader: &dyn StateRead,
    key: &[u8],
) -> Result<Option<T>, QueryError> {
    let bytes = reader.get(key)?;
    bytes.map(|bytes| decode(key, &bytes)).transpose()
}

/// Returns whether a part of the response to a call has been committed.
pub fn has_stream(reader: &dyn StateRead, call: &vm::CallId) -> Result<bool, QueryError> {
    Ok(reader.get(&keys::call_stream(call))?.is_some())
}
