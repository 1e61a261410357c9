//! A shard's raft entry: the leader's stamp and a batch of commands.
//!
//! Decoding never panics, and allocates no more memory than the input size justifies.

use bytes::Bytes;
use lz4_flex::block::DecompressError;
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

/// The first byte of a compressed entry, in place of the version. The plain size and an LZ4 block follow.
const COMPRESSED: u8 = 0xc1;

/// Smaller entries hardly shorten the write of the log, which takes whole pages.
const COMPRESSED_BYTES_MIN: usize = 8 << 10;

/// Compresses an encoded [`Entry`] if that is worthwhile. Only nodes with semantics version 5 can read the result.
#[must_use]
pub fn compress(entry: Bytes) -> Bytes {
    if entry.len() < COMPRESSED_BYTES_MIN {
        return entry;
    }
    let block = lz4_flex::compress_prepend_size(&entry);
    if block.len() < entry.len() - entry.len() / 8 {
        [&[COMPRESSED], &block[..]].concat().into()
    } else {
        entry
    }
}

fn expand(compressed: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let malformed = |error: DecompressError| DecodeError::Malformed {
        reason: error.to_string(),
    };
    let (bytes, block) = lz4_flex::block::uncompressed_size(compressed).map_err(malformed)?;
    // One byte of LZ4 expands to at most 255.
    let max = ENTRY_BYTES_MAX.min(block.len().saturating_mul(255));
    if bytes > max {
        return Err(DecodeError::TooLarge { bytes, max });
    }
    lz4_flex::decompress(block, bytes).map_err(malformed)
}

/// One entry of a shard's log.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    /// The entry's time and randomness.
    pub stamp: EntryStamp,
    /// The commands, applied in this order. Splitting them into entries with the same stamp gives
    /// the same state, unless the first is [`Command::Parallel`].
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

    /// Decodes the output of [`Entry::encode`] or [`compress`]. Never panics.
    pub fn decode(bytes: &[u8]) -> Result<Entry, DecodeError> {
        match bytes {
            [COMPRESSED, compressed @ ..] => codec::decode(&expand(compressed)?, ENTRY_BYTES_MAX),
            _ => codec::decode(bytes, ENTRY_BYTES_MAX),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_compressed_entry_decodes_to_the_same_commands_unless_it_is_damaged() {
        let entry = |count| Entry {
            stamp: EntryStamp::default(),
            commands: vec![Command::Cut(7); count],
        };
        let (small, large) = (entry(10).encode().unwrap(), entry(20_000).encode().unwrap());
        assert_eq!(compress(small.clone()), small);
        let mut bytes = compress(large.clone()).to_vec();
        assert!(bytes.len() < large.len() / 10);
        assert_eq!(Entry::decode(&bytes).unwrap(), entry(20_000));
        assert!((0..bytes.len()).all(|length| Entry::decode(&bytes[..length]).is_err()));
        bytes[3] = 0x7f;
        assert!(matches!(
            Entry::decode(&bytes),
            Err(DecodeError::TooLarge { .. })
        ));
    }
}
