//! The stored records of service dispatchers and their requests.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, Stamp};

use crate::message::{Caller, Message, PermitId};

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

/// The place of a ready request among those that take turns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub id: MessageId,
    pub caller: Caller,
    /// The scheme, host and port of a request to `Http`; empty for other services.
    pub origin: String,
    /// Whether it is a request to `Http` that may take minutes.
    pub is_long: bool,
    /// Whether the request is in its dispatcher's window. Only then can a leader have sent it.
    pub is_open: bool,
}

/// A bound on the requests to a service or HTTP host from the whole cluster. The default is unlimited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceLimit {
    /// The maximum number of attempts in progress.
    pub concurrency: Option<NonZeroU64>,
    /// The maximum rate at which attempts start.
    pub rate: Option<Rate>,
}

/// A number of attempts per period, which start at even intervals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rate {
    /// The number of attempts.
    pub requests: NonZeroU64,
    /// The period, in milliseconds.
    pub per_ms: NonZeroU64,
}

impl Rate {
    /// Returns the time between two attempts, in microseconds.
    #[must_use]
    pub fn interval_us(self) -> u64 {
        self.per_ms
            .get()
            .saturating_mul(1000)
            .div_ceil(self.requests.get())
    }
}

/// A limit, which every shard stores, and its use, which only its home shard counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GateRecord {
    /// The limit.
    pub limit: ServiceLimit,
    /// The number of granted permits.
    pub active: u64,
    /// The number of permits that wait.
    pub waiting: u64,
    /// The next number for a permit or a turn.
    pub(crate) next: u64,
    /// The earliest time of the next grant under the rate, in microseconds of shard time.
    pub(crate) next_grant_us: u64,
}

/// A permit, in the home shard of its limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Permit {
    /// The stamp of the parcel that asked for it.
    pub cause: Stamp,
    pub caller: Caller,
    /// Its number in the order of arrival.
    pub number: u64,
    pub is_granted: bool,
}

/// A permit, in the shard of its request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Claim {
    /// The stamp of the request.
    pub cause: Stamp,
    pub target: Address,
    pub id: PermitId,
    pub caller: Caller,
    pub is_granted: bool,
}

impl Claim {
    /// Returns whether the receiver may be working on the attempt.
    pub(crate) fn may_be_in_progress(&self) -> bool {
        self.is_granted || self.id.is_repeat()
    }
}
