//! Finds runs that wait for each other: through calls, children, and the slots of a `limit`.
//!
//! Nothing is computed while workers run. When somebody looks at an instance, the gateway drives a [`Search`], which
//! asks the shards for the nodes of the wait-for graph one by one.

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
    /// The gate of a worker, for a group of keys.
    Gate(Address, u64),
}

impl Node {
    /// The address that decides its shard.
    #[must_use]
    pub fn address(&self) -> &Address {
        match self {
            Node::Instance(address) | Node::Gate(address, _) => address,
        }
    }
}

/// A run that only replies can continue, or a gate whose slots are all taken.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Blocked {
    /// The step of a run, which shows whether it has moved between two reads.
    step: u64,
    /// The story of the last input of a run.
    story: Option<MessageId>,
    /// It continues if any of these does.
    waits: Vec<Wait>,
    /// The calls that a run has received and not answered.
    owes: Vec<CallId>,
    /// Nodes that may have received a call of a blocked run, with the stories of those that wait at a gate.
    neighbours: Vec<(Node, Option<MessageId>)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Wait {
    For(Node),
    /// A caller does not store whom it called. The callee is found by the calls that it owes.
    Call(CallId),
}
