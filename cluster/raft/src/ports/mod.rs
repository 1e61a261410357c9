//! The ports that this crate defines: clocks, randomness, disks, HTTP, bus permissions and blocking work.

pub(crate) mod blocking;
mod clock;
pub mod disk;
pub mod http;
pub mod reach;

pub use clock::{Clock, Entropy, SystemClock, SystemEntropy};
