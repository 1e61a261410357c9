//! The records of erasures, since semantics version 8.

use serde::{Deserialize, Serialize};
use transport::{Address, HybridTime};

/// Identifies an instance without storing its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct AddressHash(pub [u8; 16]);

impl AddressHash {
    /// Hashes an address. Exported lists contain the result, so it never changes.
    #[must_use]
    pub fn of(address: &Address) -> AddressHash {
        let mut hasher = blake3::Hasher::new_derive_key("troupe erased instances 1");
        let key = address.key().unwrap_or_default();
        for part in [address.namespace().as_str(), address.name(), key] {
            hasher.update(&(part.len() as u64).to_le_bytes());
            hasher.update(part.as_bytes());
        }
        let mut hash = [0; 16];
        hasher.finalize_xof().fill(&mut hash);
        AddressHash(hash)
    }
}

/// The data that an erasure removes. Variants are only ever appended: they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ErasureScope {
    /// The whole instance.
    Instance,
    /// Only its history.
    History,
}

/// An entry in a shard's list of erasures. It never expires, because a backup of any age can be restored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErasureRecord {
    /// The instance.
    pub instance: AddressHash,
    /// The time of the request, in Unix milliseconds.
    pub at_ms: u64,
    /// The data that was removed.
    pub scope: ErasureScope,
}

/// A value that increases whenever a shard or the system group deletes erased data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ErasureMark {
    pub(crate) time_ms: u64,
    pub(crate) sequence: u64,
}

/// The fact that a reactive function has read a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DerivedRecord {
    pub function: Address,
    /// A lower bound for the time of its first subscription to the source.
    pub since: HybridTime,
}
