//! External payloads: large proposals are stored in files named by their hash, and the log entry contains only a
//! reference.
//!
//! An entry is proposed only after its payload is flushed on a quorum, and is sent to a node only after that node has
//! the payload. The state machine receives the complete entry. A payload is retained while the log refers to it;
//! `health::payloads` removes the others.

mod claims;
mod store;
mod transfer;

pub(crate) use store::Claim;
pub use store::{PayloadError, PayloadStatistics, PayloadStore};
pub use transfer::Payloads;
