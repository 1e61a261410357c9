//! The stored records of service dispatchers and their requests.

use serde::{Deserialize, Serialize};
use transport::Address;

use crate::message::Message;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DispatcherRecord {
    /// The service's address, without a key.
    pub service: Address,
    /// The service's number in this shard, used in store keys.
    pub slot: u64,
    /// The next number in the request index.
    pub next: u64,
    /// The number of open requests.
    pub waiting: u64,
    /// The current limit on concurrent requests.
    pub concurrency: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestRecord {
    /// The message, whose id identifies the request.
    pub message: Message,
    pub state: RequestState,
    /// Its number in the request index.
    pub number: u64,
    pub attempts: u32,
    /// The expiry time, in milliseconds of shard time.
    pub expires_ms: u64,
}

/// The state of a service request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestState {
    /// Waiting to be sent, or in flight.
    Ready,
    /// Backing off after an error, until this time.
    BackingOff(u64),
    /// Accepted by the service, which has until this time to reply.
    Accepted(u64),
    /// Blocked by an earlier request of its sender.
    Held,
}

/// The error of a call's latest failed attempt.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptError {
    /// When it failed, in milliseconds of shard time.
    pub at_ms: u64,
    /// A stable code, with a page under `docs/errors`.
    pub code: String,
    /// The service's status code, as in HTTP.
    pub status: Option<u16>,
    /// The error message, with the start of the service's error body.
    pub message: String,
}
