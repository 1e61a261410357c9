//! The parcels with which a shard obtains permits to send requests to a service or HTTP host that has a limit.

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, ShardId, Stamp};

/// The requests that share a turn: those of one priority, worker and key group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Caller {
    /// The negated priority, so that the most urgent caller sorts first.
    pub rank: i8,
    /// A hash of the worker's name.
    pub worker: u64,
    /// A hash of the key group. Keys can be personal data, which must not outlive the erasure of an instance.
    pub group: u64,
}

/// Identifies the permit for one attempt of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PermitId {
    /// The shard that stores the request.
    pub shard: ShardId,
    /// The id of the request's message.
    pub request: MessageId,
    /// The number that the request had in its index when the attempt became ready.
    pub number: u64,
}

/// A step in the life of a permit. Each is idempotent. Variants may only be appended, because they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PermitStep {
    /// The request's shard asks the limit's home shard for a permit.
    Ask(Caller),
    /// The home shard allows the attempt.
    Grant,
    /// The request's shard no longer needs the permit, whether or not it was granted.
    Release,
}

/// A parcel about a permit. Requires semantics version 6.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PermitNotice {
    /// The stamp, which the request has caused.
    pub stamp: Stamp,
    /// What is limited: a service by its bare name, or a host as `Http/HOST`.
    pub target: Address,
    /// The permit.
    pub id: PermitId,
    /// The step.
    pub step: PermitStep,
}
