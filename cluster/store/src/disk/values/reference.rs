//! The row that a table holds in place of a large value.

use std::io::{self, ErrorKind};
use std::ops::Range;

use serde::{Deserialize, Serialize};

/// The first bytes of a reference. A value that starts with them is stored in a file, whatever its size.
const MAGIC: [u8; 12] = *b"\xfd\x9c\x41\xe7\x0b\xd2\x68\xb5\x3a\xf1\x86\x01";

/// The location of a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::disk) struct Reference {
    pub(in crate::disk) file: u64,
    /// The parts of the value, in order.
    pub(super) extents: Vec<Extent>,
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

    pub(in crate::disk) fn encode(&self) -> Vec<u8> {
        postcard::to_extend(self, MAGIC.to_vec()).expect("postcard encodes integers")
    }

    /// Decodes a table's row. Returns `None` if the row holds its value.
    pub(in crate::disk) fn decode(stored: &[u8]) -> io::Result<Option<Self>> {
        let decoded = stored.strip_prefix(&MAGIC).map(postcard::from_bytes);
        (decoded.transpose()).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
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
