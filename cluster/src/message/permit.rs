//! The callers of services, and the parcels with which a shard obtains permits for their requests under a limit.

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, ShardId, Stamp};
use vm::CallId;

use super::Body;
use crate::address::group_of;
use crate::hash;

/// The requests that share a turn: those of one priority, worker and key group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Caller {
    /// The negated priority, so that the most urgent caller sorts first.
    pub rank: i8,
    /// A hash of the worker's name.
    pub worker: u64,
    /// A hash of the key group. Keys can be personal data, which must not outlive the erasure of an instance.
    pub group: u64,
}

impl Caller {
    /// The header in which a request names its caller, for the nodes that queue it for a service host.
    pub const HEADER: &str = "Troupe-Caller";

    /// Returns the caller of a request. All clients count as one, and a child has the key group of its parent.
    #[must_use]
    pub fn new(from: Option<&Address>, call: Option<CallId>, body: &Body) -> Caller {
        let group = |from: &Address| Some(hash::key(from.namespace(), group_of(from.key()?)));
        Caller {
            rank: call.map_or(0, |call| -call.priority()),
            worker: from.map_or(0, |from| hash::name(from.namespace(), from.name())),
            group: body.tenant().or_else(|| from.and_then(group)).unwrap_or(0),
        }
    }

    /// Returns the value of [`Caller::HEADER`].
    #[must_use]
    pub fn to_header(self) -> String {
        format!("{}/{}/{}", self.rank, self.worker, self.group)
    }

    /// Parses the output of [`Caller::to_header`].
    #[must_use]
    pub fn from_header(text: &str) -> Option<Caller> {
        let mut parts = text.split('/');
        Some(Caller {
            rank: parts.next()?.parse().ok()?,
            worker: parts.next()?.parse().ok()?,
            group: parts.next()?.parse().ok()?,
        })
    }
}

/// Identifies the permit for one attempt of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PermitId {
    /// The shard that stores the request.
    pub shard: ShardId,
    /// The id of the request's message.
    pub request: MessageId,
    /// The number that the request had in its index when the attempt became ready, or a later one after a renewal.
    /// Its highest bit is a flag.
    pub number: u64,
}

impl PermitId {
    /// Set if the attempt may have been sent under an earlier permit.
    pub(crate) const REPEAT: u64 = 1 << 63;

    pub(crate) fn is_repeat(self) -> bool {
        self.number & PermitId::REPEAT != 0
    }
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
    /// Like `Ask`, for a permit that takes the place of a granted one. Requires semantics version 7.
    Renew {
        /// The caller.
        caller: Caller,
        /// The [`PermitId::number`] of the granted permit.
        earlier: u64,
    },
}

/// A parcel about a permit. Requires semantics version 6.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PermitNotice {
    /// The stamp, which the request has caused.
    pub stamp: Stamp,
    /// The target of the limit: a service by its name, or a host as `Http/HOST`.
    pub target: Address,
    /// The permit.
    pub id: PermitId,
    /// The step.
    pub step: PermitStep,
}
