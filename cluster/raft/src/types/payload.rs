//! The reference that replaces the commands of a large entry in the log: the payload's hash and length, followed by the
//! entry's stamp.
//!
//! A complete entry is never mistaken for a reference, and parsing never panics.

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use super::{Entry, Payload};

/// The first byte of an entry that contains a reference. An entry with inline commands starts with the codec version.
const MARK: u8 = 0xc0;
const HASH_BYTES: usize = 32;
const HEAD_BYTES: usize = 1 + HASH_BYTES + 4;

const _: () = assert!(
    transport::codec::VERSION != MARK,
    "a complete entry must be distinguishable from a reference"
);

/// A reference to an external payload by its content.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Reference {
    /// The BLAKE3 hash of the payload.
    pub hash: [u8; HASH_BYTES],
    /// The size of the payload.
    pub length: u32,
}

impl fmt::Display for Reference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&transport::hex(&self.hash))
    }
}

impl fmt::Debug for Reference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{self} ({} bytes)", self.length)
    }
}

impl Reference {
    /// Returns the reference to `bytes`.
    ///
    /// # Panics
    /// Panics above 4 GiB, which the size limits rule out.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        Self {
            hash: *blake3::hash(bytes).as_bytes(),
            length: u32::try_from(bytes.len()).expect("a payload is far below 4 GiB"),
        }
    }

    /// Returns whether this is the reference to `bytes`.
    #[must_use]
    pub fn matches(&self, bytes: &[u8]) -> bool {
        bytes.len() == self.length as usize && *blake3::hash(bytes).as_bytes() == self.hash
    }

    /// Encodes the entry that consists of this reference and `stamp`.
    #[must_use]
    pub fn entry(&self, stamp: &[u8]) -> Bytes {
        let mut data = BytesMut::with_capacity(HEAD_BYTES + stamp.len());
        data.put_u8(MARK);
        data.put_slice(&self.hash);
        data.put_u32_le(self.length);
        data.put_slice(stamp);
        data.freeze()
    }

    /// Parses an entry's data into its payload reference and stamp. Returns `None` if its commands are inline.
    #[must_use]
    pub fn read(data: &[u8]) -> Option<(Self, &[u8])> {
        let (head, stamp) = data.split_at_checked(HEAD_BYTES)?;
        let (hash, length) = head.strip_prefix(&[MARK])?.split_at_checked(HASH_BYTES)?;
        let reference = Self {
            hash: hash.try_into().ok()?,
            length: u32::from_le_bytes(length.try_into().ok()?),
        };
        Some((reference, stamp))
    }

    /// Returns the payload that an entry refers to, if any.
    #[must_use]
    pub fn of_entry(entry: &Entry) -> Option<Self> {
        match &entry.payload {
            Payload::Normal(data) => Self::read(&data.0).map(|(reference, _)| reference),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use cluster::{Command, EntryStamp};

    use super::*;

    #[test]
    fn an_entry_is_put_together_from_stamp_and_commands() {
        let stamp = EntryStamp {
            time_ms: 1 << 40,
            entropy: [7; 16],
        };
        let commands = vec![Command::Continue, Command::Checkpoint];
        let payload = cluster::entry::encode_commands(&commands).unwrap();
        let reference = Reference::of(&payload);
        let data = reference.entry(&cluster::entry::encode_stamp(stamp));
        let (read, head) = Reference::read(&data).unwrap();
        assert_eq!(read, reference);
        let whole = [head, &payload].concat();
        let entry = cluster::Entry { stamp, commands };
        assert_eq!(whole, entry.encode().unwrap());
        assert_eq!(Reference::read(&whole), None);
    }

    #[test]
    fn other_bytes_are_no_reference() {
        let data = Reference::of(b"payload").entry(b"");
        for length in 0..data.len() {
            assert_eq!(Reference::read(&data[..length]), None);
        }
        assert!(Reference::of(b"payload").matches(b"payload"));
        assert!(!Reference::of(b"payload").matches(b"another"));
        assert!(!Reference::of(b"payload").matches(b"payloads"));
    }
}
