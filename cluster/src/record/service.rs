//! What is stored of services and of the requests to them. The shard's dispatchers write these records.

use serde::{Deserialize, Serialize};
use transport::Address;

use crate::message::Message;

/// One service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DispatcherRecord {
    /// Its bare name.
    pub service: Address,
    /// Its number in this shard.
    pub slot: u64,
    /// The number that the next place gets.
    pub next: u64,
    /// Requests that are neither answered nor given up.
    pub waiting: u64,
    /// How many may be asked at a time.
    pub room: u64,
}

/// One request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestRecord {
    /// What is asked. Its id names the request.
    pub message: Message,
    /// What it waits for.
    pub place: RequestPlace,
    /// Its number there.
    pub number: u64,
    /// Attempts that came to nothing.
    pub attempts: u32,
    /// When it is given up, in milliseconds of shard time.
    pub expires_ms: u64,
}

/// What a request waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RequestPlace {
    /// For room, or for what the service says.
    Ready,
    /// For the end of a rest after an error, at this time.
    Resting(u64),
    /// For the service, which has taken it, until this time.
    Taken(u64),
    /// For another request of its sender.
    Held,
}

/// Why the latest failed attempt of a call failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptError {
    /// When it failed, in milliseconds of shard time.
    pub at_ms: u64,
    /// A stable code, with a page under `docs/errors`.
    pub code: String,
    /// The service's status code, as in HTTP.
    pub status: Option<u16>,
    /// What happened, with the beginning of the body of the service's error.
    pub message: String,
}
