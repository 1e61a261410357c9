//! The ports that this crate defines: clocks, randomness, disks, HTTP, bus permissions and blocking work.

pub(crate) mod blocking;
pub mod bus_permissions;
mod clock;
pub mod disk;
pub mod http;

pub use clock::{Clock, Entropy, SystemClock, SystemEntropy};
