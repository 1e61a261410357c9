//! Maps failed calls to openraft's errors, which determine whether it retries immediately or backs off.

use openraft::errors::{NetworkError, RPCError, Timeout, Unreachable};
use openraft::network::RPCTypes;
use transport::BusError;

use super::messages::Response;
use crate::rpc::encoding::WireError;
use crate::types::{Config, NodeId};

/// An error from a raft call to another node.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CallError {
    /// The bus request failed.
    #[error(transparent)]
    Bus(#[from] BusError),
    /// The response cannot be decoded.
    #[error(transparent)]
    Wire(#[from] WireError),
    /// The number of responses differs from the number of requests.
    #[error("received {responses} responses to {requests} requests")]
    Count {
        /// The number of requests.
        requests: usize,
        /// The number of responses.
        responses: usize,
    },
    /// The task that sends for this peer has ended.
    #[error("the node is shutting down")]
    Closed,
}

pub(super) fn network_error(reason: &str) -> RPCError<Config> {
    RPCError::Network(NetworkError::from_string(reason))
}

/// Treats a live peer whose group is not running as unreachable, so that openraft backs off.
pub(super) fn refused(response: &Response) -> RPCError<Config> {
    let reason = match response {
        Response::Failed(reason) => reason.as_str(),
        _ => "the group is not running on that node",
    };
    RPCError::Unreachable(Unreachable::from_string(reason))
}

/// Converts a failed call into openraft's error.
pub(super) fn call_error(
    error: CallError,
    action: RPCTypes,
    id: NodeId,
    target: NodeId,
) -> RPCError<Config> {
    match error {
        CallError::Bus(BusError::Deadline { deadline, .. }) => RPCError::Timeout(Timeout {
            action,
            // The ids appear only in the error message.
            id: id.into(),
            target: target.into(),
            timeout: deadline,
        }),
        CallError::Bus(
            error @ (BusError::NoResponders { .. } | BusError::Disconnected | BusError::Closed),
        ) => RPCError::Unreachable(Unreachable::new(&error)),
        other => RPCError::Network(NetworkError::new(&other)),
    }
}
