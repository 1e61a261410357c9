//! Detects runs that wait for each other through calls, children, or the slots of a `limit`.
//!
//! No turn searches. A gateway drives a [`Search`], which reads the nodes of the wait-for graph from the shards one by
//! one. The vertices of that graph are the strands of each node (see [`vm::waiting::Strand`]).

mod cycle;
mod reading;
mod search;

use serde::{Deserialize, Serialize};
use transport::{Address, MessageId};
use vm::CallId;

pub use cycle::{Deadlock, Remedy};
pub use reading::read;
pub use search::{Search, Step};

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

/// The strand on which the end of a run depends, and the only strand of a limiter.
const MAIN: usize = 0;

/// A run with a strand that only other runs can continue, or a limiter whose slots are all in use.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Blocked {
    /// The story (the id of the originating request) of the run's last input; `None` for a limiter.
    story: Option<MessageId>,
    /// The waits of each strand. It can continue if it has none, or as soon as any one of them ends.
    strands: Vec<Vec<Wait>>,
    /// The calls that have reached the run, and have no answer.
    unanswered: Vec<Unanswered>,
    /// The position from which the mailbox has not been read.
    unread: Option<u64>,
    /// Nodes to search for the receiver of a call. A run queued at a limiter is listed with its story id.
    neighbours: Vec<(Node, Option<MessageId>)>,
    /// Whether the run has been reported as deadlocked.
    is_reported: bool,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Unanswered {
    call: CallId,
    /// The strand for which the call waits.
    strand: usize,
    /// Its position in the mailbox, unless the run has received it.
    position: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Wait {
    /// The end of a run, or a slot of a limiter.
    For(Node),
    /// A reply to this call. If the caller does not know the callee, the search looks for a run that holds the call.
    Call(CallId, Option<Node>),
}

/// A node and one of its strands.
type Vertex = (Node, usize);

/// A wait whose target is known.
#[derive(Clone, Debug)]
struct Edge {
    wait: Wait,
    to: Vertex,
    /// The position of the call in the target's mailbox.
    position: Option<u64>,
}
