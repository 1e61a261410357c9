//! The command that records or ends a deadlock.

use serde::{Deserialize, Serialize};
use transport::Address;
use vm::CallId;

use super::GatewayHeader;

/// An action on one member of a deadlock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeadlockRequest {
    /// The gateway header.
    pub gateway: GatewayHeader,
    /// The instance.
    pub target: Address,
    /// The action.
    pub action: DeadlockAction,
}

/// The action of a [`DeadlockRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeadlockAction {
    /// Report the instance with this description, or no longer.
    Report(Option<String>),
    /// Remove the call at this position of its mailbox, and fail it.
    RefuseQueued(CallId, u64),
    /// Cancel its run if that still waits for a slot.
    CancelQueued,
    /// Fail the call of this caller, which the instance has received and not answered.
    FailReceived(CallId, Address),
}
