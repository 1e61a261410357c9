//! Detects runs that wait for each other through calls, children, or the slots of a `limit`.
//!
//! Nothing is computed while workers run. When a client inspects an instance, the gateway drives a [`Search`], which
//! reads the nodes of the wait-for graph from the shards one by one.

mod reading;
mod search;

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};
use vm::CallId;

pub use reading::read;
pub use search::{Deadlock, Search, Step};

/// A node of the wait-for graph.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Node {
    /// The current run of an instance.
    Instance(Address),
    /// The limiter that enforces a worker's `limit` option, and the hash of the key group that it counts.
    Limiter(Address, u64),
}

impl Node {
    /// Returns the address that determines the node's shard.
    #[must_use]
    pub fn address(&self) -> &Address {
        match self {
            Node::Instance(address) | Node::Limiter(address, _) => address,
        }
    }
}

/// A run that only a reply can resume, or a limiter whose slots are all in use.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Blocked {
    /// The run's step, which shows whether it advanced between two reads.
    step: u64,
    /// The story (the id of the originating request) of the run's last input; `None` for a limiter.
    story: Option<MessageId>,
    /// The things that the node waits for. The node is unblocked as soon as any one of them can make progress.
    waits: Vec<Wait>,
    /// The calls that a run has received and not answered.
    unanswered: Vec<CallId>,
    /// Nodes to search for the receiver of a call. A run queued at a limiter is listed with its story id.
    neighbours: Vec<(Node, Option<MessageId>)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Wait {
    For(Node),
    /// A reply to this call. Callers do not store the callee, so the search looks for a run that holds the call.
    Call(CallId),
}
