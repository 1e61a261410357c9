//! The row that a table holds in place of a large value.
//!
//! The checksum of the value follows its location. Releases that predate it ignore those bytes, and write none.

use std::io::{self, ErrorKind};
use std::ops::Range;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

/// The first bytes of a reference. A value that starts with them is stored in a file, whatever its size.
const MAGIC: [u8; 12] = *b"\xfd\x9c\x41\xe7\x0b\xd2\x68\xb5\x3a\xf1\x86\x01";

/// The location of a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::disk) struct Reference {
    pub(in crate::disk) file: u64,
    /// The parts of the value, in order.
    pub(super) extents: Vec<Extent>,
    /// A file's own checksums show that it is intact, but not that it is the right file.
    #[serde(skip)]
    pub(in crate::disk) checksum: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Extent {
    /// The position in the file's uncompressed content.
    pub(super) content: Range<usize>,
    /// The position in the file of the blocks that hold it.
    pub(super) blocks: Range<usize>,
}

impl Reference {
    /// Returns whether a table must not hold this value itself, because it would be read as a reference.
    pub(in crate::disk) fn resembles(value: &[u8]) -> bool {
        value.starts_with(&MAGIC)
    }

    /// Returns this reference with the checksum of its value.
    pub(in crate::disk) fn with_checksum_of(self, value: &[u8]) -> Self {
        Self {
            checksum: Some(xxh3_64(value)),
            ..self
        }
    }

    /// Returns whether the checksum, if there is one, is that of `value`.
    pub(super) fn matches(&self, value: &[u8]) -> bool {
        self.checksum.is_none_or(|sum| sum == xxh3_64(value))
    }

    pub(in crate::disk) fn encode(&self) -> Vec<u8> {
        let mut row = postcard::to_extend(self, MAGIC.to_vec()).expect("postcard encodes integers");
        row.extend(self.checksum.into_iter().flat_map(u64::to_le_bytes));
        row
    }

    /// Decodes a table's row. Returns `None` if the row holds its value.
    pub(in crate::disk) fn decode(stored: &[u8]) -> io::Result<Option<Self>> {
        let Some(encoded) = stored.strip_prefix(&MAGIC) else {
            return Ok(None);
        };
        let (location, rest) = postcard::take_from_bytes::<Self>(encoded)
            .map_err(|error| io::Error::new(ErrorKind::InvalidData, error))?;
        Ok(Some(Self {
            checksum: rest.first_chunk().copied().map(u64::from_le_bytes),
            ..location
        }))
    }

    /// Returns how many bytes of one file's content these references use. Shared bytes count once.
    pub(in crate::disk) fn used_bytes<'a>(all: impl Iterator<Item = &'a Self>) -> usize {
        let extents = all.flat_map(|reference| &reference.extents);
        let mut ranges = Vec::from_iter(extents.map(|extent| &extent.content));
        ranges.sort_unstable_by_key(|range| range.start);
        let (mut bytes, mut end) = (0, 0);
        for range in ranges {
            bytes += range.end.saturating_sub(range.start.max(end));
            end = range.end.max(end);
        }
        bytes
    }
}
