//! [`Branch`]: a thread of control in a command tree, with its wait and the values of its open blocks.

pub(super) mod request_tracker;
pub(super) mod sent_requests;
pub(super) mod undos;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::commands::instruction::BlockIndex;
use crate::protocol::{CallId, PendingExit, Rows, Target};
use crate::reactive::ReactiveState;
use crate::trees::{RequestTracker, Shared, Undo};
use js::data::{Address, Data};
use js::error::ScriptError;

/// A thread of control, with its position, its open blocks and their values.
#[derive(Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) struct Branch {
    pub(crate) instruction: u32,
    /// The blocks that it has entered and not left, outermost first.
    pub(crate) frames: SmallVec<[BlockIndex; 4]>,
    /// One value for each open block that holds one, such as a state or a received message.
    pub(crate) stack: Vec<Slot>,
    pub(crate) wait: Wait,
    /// The undos of its open sagas in recording order, so those of an inner saga follow those of an outer one.
    pub(crate) undos: Vec<Undo>,
    /// The index of its parent branch, which precedes it.
    pub(crate) parent: Option<u32>,
    /// The state from which idempotency keys derive. Snapshots encode it separately, after all branches.
    #[serde(skip)]
    pub(crate) requests: RequestTracker,
    /// The cancelled children that must end before this branch continues, each with the number of the call that awaited
    /// its result. Snapshots store them in `Extension`.
    #[serde(skip)]
    pub(crate) cancelled: Vec<(u64, Address)>,
}

impl Clone for Branch {
    /// Reserves one extra stack slot, because a turn clones a branch to run it and usually pushes a message.
    fn clone(&self) -> Branch {
        Branch {
            instruction: self.instruction,
            frames: self.frames.clone(),
            stack: with_spare_slot(&self.stack),
            wait: self.wait.clone(),
            undos: self.undos.clone(),
            parent: self.parent,
            requests: self.requests.clone(),
            cancelled: self.cancelled.clone(),
        }
    }
}

fn with_spare_slot<T: Clone>(items: &[T]) -> Vec<T> {
    let mut copy = Vec::with_capacity(items.len() + 1);
    copy.extend_from_slice(items);
    copy
}

impl Branch {
    /// Returns the size of the branch, as counted towards the state size limit.
    pub(crate) fn state_bytes(&self) -> u64 {
        let undos = self.undos.last().map_or(0, |undo| undo.total_bytes);
        let slots = self.stack.iter();
        slots.fold(undos, |sum, slot| sum + slot.state_bytes())
    }
}

/// The event that a branch waits for.
#[derive(Clone, Debug, PartialEq, Default, Serialize, Deserialize)]
pub(crate) enum Wait {
    /// None: the branch can run, or the run has not started or has ended.
    #[default]
    Ready,
    /// The end of its child branches.
    Branches,
    /// A matching message, or its timeout.
    Message { timer: Option<u64> },
    /// A timer. Messages stay in the mailbox.
    Time { timer: u64 },
    /// The reply to a call, or its timeout. Messages stay in the mailbox.
    Reply {
        call: PendingCall,
        timer: Option<u64>,
    },
    /// A matching value from a subscription, or its timeout. Messages stay in the mailbox.
    Value { watch: u64, timer: Option<u64> },
    /// An update from any source of a reactive function.
    Sources(Box<ReactiveState>),
    /// The end of the undos of its abandoned child branches. The branch then performs this postponed exit.
    AbandonedBranches(Box<PendingExit>),
    /// The branch was abandoned, and waits until it is next in line to run its undos.
    Abandoned,
    /// The end of its cancelled children. The run then ends with this result or failure.
    Ending(Box<PendingExit>),
    /// Any input for an async function or a class, whose own waits are in its task table.
    Tasks,
}

/// A call that waits for its reply.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct PendingCall {
    /// Its number within the run.
    pub(crate) number: u64,
    /// The number of times it was sent.
    pub(crate) attempts: u32,
    /// Whether it is in the backoff before a retry.
    pub(crate) is_backing_off: bool,
    /// The request to resend, if the call has `retry`.
    pub(crate) request: Option<Box<CallRequest>>,
}

/// The target and message of a call.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct CallRequest {
    pub(crate) to: Target,
    pub(crate) message: Data,
}

impl Wait {
    /// Returns whether the branch waits for a turn input, such as a message or timer, rather than for other branches.
    pub(crate) fn is_for_input(&self) -> bool {
        !matches!(
            self,
            Wait::Ready
                | Wait::Branches
                | Wait::AbandonedBranches(_)
                | Wait::Abandoned
                | Wait::Ending(_)
        )
    }

    /// Returns the timer that ends the wait, if any.
    pub(crate) fn timer(&self) -> Option<u64> {
        match self {
            Wait::Ready
            | Wait::Branches
            | Wait::Sources(_)
            | Wait::AbandonedBranches(_)
            | Wait::Abandoned
            | Wait::Tasks
            | Wait::Ending(_) => None,
            Wait::Message { timer } | Wait::Reply { timer, .. } | Wait::Value { timer, .. } => {
                *timer
            }
            Wait::Time { timer } => Some(*timer),
        }
    }

    /// Iterates over its timers, including those of clock sources.
    pub(crate) fn timers(&self) -> impl Iterator<Item = u64> {
        let clocks = match self {
            Wait::Sources(state) => state.sources.as_slice(),
            _ => &[],
        };
        let clocks = clocks.iter().filter_map(|dependency| dependency.timer);
        self.timer().into_iter().chain(clocks)
    }
}

/// The value of an open block. Addresses are stored as `Data`, so functions can use them without a copy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Slot {
    State(Data),
    /// `sender` is an address, or `undefined` for an external message. `call` is the sender's pending call.
    Message {
        body: Data,
        sender: Data,
        call: Option<CallId>,
    },
    /// The address of a child.
    Child(Data),
    /// The failure count of an attempt.
    Attempt {
        failures: u32,
    },
    /// The error passed to an `otherwise` block.
    Failure(Data),
    /// The array of a loop, and the index of the current item.
    Items {
        items: Data,
        at: u32,
    },
    /// The failure of a saga, while its undos run.
    Saga {
        failure: Option<Box<ScriptError>>,
    },
    /// The array of a concurrent loop. Items from `next` have not started, and each finished item is replaced by its
    /// result.
    Results {
        items: Rows<Data>,
        next: u32,
    },
    /// One item of a concurrent loop, and its index.
    Item {
        value: Data,
        at: u32,
    },
    /// The address of a child whose result is awaited, and that result once it has arrived.
    Called {
        child: Data,
        call: u64,
        end: Option<Data>,
    },
    /// Used only in recorded undos, to avoid a copy: refers to the value at the same position in an earlier undo.
    Shared {
        undo: u32,
        /// For a loop: the index of the current item.
        item: u32,
        /// Whether the referenced state value is outdated. This is allowed only if the undo does not read it.
        is_stale: bool,
    },
}

impl Slot {
    pub(super) fn size_bytes(&self) -> u64 {
        match self {
            Slot::State(value)
            | Slot::Items { items: value, .. }
            | Slot::Message { body: value, .. }
            | Slot::Child(value)
            | Slot::Called { child: value, .. }
            | Slot::Item { value, .. }
            | Slot::Failure(value) => u64::from(value.shape().byte_count),
            Slot::Attempt { .. }
            | Slot::Saga { .. }
            | Slot::Results { .. }
            | Slot::Shared { .. } => 0,
        }
    }

    /// Returns the copy that an undo stores, without pending items or awaited results.
    pub(crate) fn for_undo(&self) -> Slot {
        match self {
            Slot::Results { .. } => Slot::Results {
                items: Rows::default(),
                next: 0,
            },
            Slot::Called { child, .. } => Slot::Child(child.clone()),
            other => other.clone(),
        }
    }

    /// Returns the size of the value, as counted towards the state size limit.
    pub(crate) fn state_bytes(&self) -> u64 {
        match self {
            Slot::State(value) | Slot::Items { items: value, .. } | Slot::Item { value, .. } => {
                u64::from(value.shape().byte_count)
            }
            Slot::Results { items, .. } => items.stored_bytes(),
            _ => 0,
        }
    }

    /// Returns the call number and address of a child whose result has not arrived.
    pub(crate) fn awaited(&self) -> Option<(u64, &Address)> {
        match self {
            Slot::Called {
                child: Data::Address(child),
                call,
                end: None,
            } => Some((*call, child)),
            _ => None,
        }
    }
}

/// Returns the values of the open `withState` blocks of some branches, outermost first.
pub(crate) fn open_states(branches: &[Shared<Branch>]) -> Vec<Data> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    let states = slots.filter_map(|slot| match slot {
        Slot::State(value) => Some(value.clone()),
        _ => None,
    });
    states.collect()
}

/// Iterates over the children whose results have not arrived, with the numbers of their calls.
pub(crate) fn awaited(branches: &[Shared<Branch>]) -> impl Iterator<Item = (u64, &Address)> {
    let slots = branches.iter().flat_map(|branch| &branch.stack);
    slots.filter_map(Slot::awaited)
}

pub(crate) fn item_of(items: &Data, at: u32) -> Option<&Data> {
    match items {
        Data::Array(array) => array.items().get(at as usize),
        _ => None,
    }
}
