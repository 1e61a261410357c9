//! Interfaces to the environment, which tests can replace: clocks, randomness, disks, HTTP and bus permissions.

pub(crate) mod blocking;
pub mod bus_permissions;
mod clock;
pub mod disk;
pub mod http;

pub use clock::{Clock, Entropy, SystemClock, SystemEntropy};
