//! The small durable files of a node: its identity, the incarnations of its groups, and its quarantined replicas.
//!
//! A change is durable when its method returns, and a damaged file is rejected.

pub(crate) mod file;
pub mod identity;
pub mod incarnations;
pub mod quarantine;
pub(crate) mod record_files;
