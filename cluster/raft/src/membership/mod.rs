//! Cluster membership: discovery, bootstrap, joining, and updates of this node's member record.

pub(crate) mod announce;
pub mod discovery;
pub(crate) mod incarnation;
pub(crate) mod join;
pub mod rivals;
