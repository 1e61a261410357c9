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
    /// The limiter of a worker, for one key group.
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
    /// The story of the last input of a run.
    story: Option<MessageId>,
    /// The node can continue if any of these can.
    waits: Vec<Wait>,
    /// The calls that a run has received and not answered.
    unanswered: Vec<CallId>,
    /// Nodes that may have received a call from a blocked run. Runs queued at a limiter come with their story.
    neighbours: Vec<(Node, Option<MessageId>)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Wait {
    For(Node),
    /// A caller does not store its callee, so the callee is found by its unanswered calls.
    Call(CallId),
}
