//! The parcel with which a shard announces an erasure to all shards.

use serde::{Deserialize, Serialize};
use transport::{Address, Stamp};

/// Announces that an instance was erased. In each channel, it follows all values that the instance has published.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureNotice {
    /// Its time is later than the erasure.
    pub stamp: Stamp,
    /// The instance, or a reactive function that had derived values from one.
    pub erased: Address,
    /// Whether the whole instance was erased, and not only its history.
    pub is_removed: bool,
    /// The hashes of the instances through which the erasure has come, including `erased`. It ends a cycle of functions.
    pub path: Vec<[u8; 16]>,
    /// The slot at which the receiver continues its search for functions.
    pub from_slot: u64,
}
