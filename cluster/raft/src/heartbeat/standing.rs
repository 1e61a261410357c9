//! The wire format in which a node reports the status of its disk and its clock. Earlier releases ignore it.

use serde::{Deserialize, Serialize};

use crate::clock::ClockStanding;
use crate::types::NodeId;

/// The last part of the message of a [`super::Report`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Standing {
    pub(crate) flushes: Flushes,
    pub(crate) clock: ClockStanding,
}

/// How far the logs of the sender and of its peers have been flushed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Flushes {
    pub(crate) own: FlushMark,
    pub(crate) remembered: Vec<Remembered>,
    /// The processes whose marks the sender has compared with its log.
    pub(crate) compared: Vec<u64>,
}

/// A point in the history of a node's log. It decreases only if the disk is rolled back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct FlushMark {
    /// The number of rollbacks that the node has detected.
    pub(crate) restores: u64,
    /// The number of flushed writes.
    pub(crate) writes: u64,
}

/// The highest mark that a node has reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Remembered {
    pub(crate) node: NodeId,
    /// The process that has reported it.
    pub(crate) process: u64,
    pub(crate) mark: FlushMark,
}
