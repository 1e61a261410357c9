//! A shard's raft entry: the leader's stamp and a batch of commands.
//!
//! Decoding never panics, and allocates no more memory than the input size justifies.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use transport::codec;
pub use transport::{DecodeError, EncodeError};

use crate::entries::command::Command;
use crate::limits::ENTRY_BYTES_MAX;

/// The non-deterministic inputs of an entry, chosen by the leader.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryStamp {
    /// Shard time in milliseconds since 1970. Applying an entry never decreases it.
    pub time_ms: u64,
    /// Randomness for the turns of this entry. Turns in two entries with equal entropy still draw different numbers,
    /// because their seeds include the run and the step.
    pub entropy: [u8; 16],
}

/// Encodes the part of an entry that precedes its commands.
#[must_use]
pub fn encode_stamp(stamp: EntryStamp) -> Bytes {
    codec::with_version(&stamp, codec::VERSION).expect("numbers and bytes always encode")
}

/// Encodes the commands of a shard entry or a system entry.
///
/// # Errors
///
/// `TooLarge` if they do not fit into one entry.
pub fn encode_commands<T: Serialize>(commands: &[T]) -> Result<Bytes, EncodeError> {
    // An upper bound for the size of any stamp.
    const STAMP_BYTES: usize = 64;
    let encoded = codec::encode(commands, ENTRY_BYTES_MAX - STAMP_BYTES)?;
    // The version byte precedes the stamp, so drop it here.
    Ok(encoded.slice(1..))
}

/// One entry of a shard's log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The entry's time and randomness.
    pub stamp: EntryStamp,
    /// The commands, applied in this order. Splitting them into entries with the same stamp gives
    /// the same state.
    pub commands: Vec<Command>,
}

impl Entry {
    /// Encodes the entry as a version byte and postcard, in at most [`ENTRY_BYTES_MAX`] bytes.
    ///
    /// # Errors
    ///
    /// `TooLarge`. The proposer then uses a smaller batch, or rejects the single command.
    pub fn encode(&self) -> Result<Bytes, EncodeError> {
        codec::encode(self, ENTRY_BYTES_MAX)
    }

    /// Decodes the output of [`Entry::encode`]. Never panics.
    pub fn decode(bytes: &[u8]) -> Result<Entry, DecodeError> {
        codec::decode(bytes, ENTRY_BYTES_MAX)
    }
}
