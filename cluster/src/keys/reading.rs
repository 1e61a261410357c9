//! Decodes stored records, and reports the key of a corrupt one.

use bytes::Bytes;
use serde::de::DeserializeOwned;
use transport::{DecodeError, HybridTime};

use crate::record::HistoryRecord;
use crate::store::StoreError;

/// Decodes a history step, with its execution time if that was recorded.
pub(crate) fn step(
    key: &[u8],
    bytes: &Bytes,
) -> Result<(HistoryRecord, Option<HybridTime>), QueryError> {
    super::decode_step(bytes).map_err(|error| corrupt(key, &error))
}

/// Names the record that could not be decoded.
pub(super) fn corrupt(key: &[u8], error: &DecodeError) -> QueryError {
    QueryError::Corrupt {
        key: key.to_vec(),
        reason: error.to_string(),
    }
}

/// An error from reading a shard's state.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A record that this version cannot read.
    #[error("E-state-corrupt: cannot decode the record at key {key:02x?}: {reason}")]
    Corrupt {
        /// Its key.
        key: Vec<u8>,
        /// The decoder's error.
        reason: String,
    },
}

pub(crate) fn decode<T: DeserializeOwned>(key: &[u8], bytes: &Bytes) -> Result<T, QueryError> {
    super::decode_record(bytes).map_err(|error| corrupt(key, &error))
}

/// Returns the number in the last eight bytes of a key.
pub(crate) fn number_of(key: &[u8]) -> Result<u64, QueryError> {
    let corrupt = || QueryError::Corrupt {
        key: key.to_vec(),
        reason: "the key is too short for a number".to_owned(),
    };
    let at = key.len().checked_sub(8).ok_or_else(corrupt)?;
    let bytes: [u8; 8] = key[at..].try_into().map_err(|_| corrupt())?;
    Ok(u64::from_be_bytes(bytes))
}
