//! Background monitors for progress, disk space, clock skew, write failures, stored formats, unused payloads, erased data and
//! removal from the cluster.

pub mod clock;
pub(crate) mod disk_space;
pub(crate) mod erasures;
pub mod fatal;
pub(crate) mod formats;
pub(crate) mod payloads;
pub(crate) mod progress;
pub(crate) mod removal;
mod stalls;
