//! How a node comes to its cluster and stays known to it. The start of a node comes before it, the system group's record
//! of members after it. Guarantees: a cluster begins once, with those that promised themselves to it. Left to others:
//! where shards live (`placement`).

pub(crate) mod announce;
pub mod discovery;
pub(crate) mod join;
pub mod rivals;
