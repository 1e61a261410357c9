//! Divides the pairs of a backup into blocks, by whose hashes a later backup recognises what has not changed.
//!
//! The keys decide where a block ends, so a new or deleted pair changes only its own block. No file depends on this
//! rule, so it may change.

use std::collections::VecDeque;
use std::io::{BufRead, Read};

use bytes::Bytes;
use cluster::store::Pair;
use serde::{Deserialize, Serialize};

use super::format::{self, FormatError, Reader, Record};

/// The average number of small pairs in a block.
const BLOCK_PAIRS: u32 = 16;
/// A value of this size is a block of its own.
const LARGE_VALUE_BYTES: usize = 2 << 10;

/// Consecutive pairs of one group.
#[derive(Default)]
pub(super) struct Block {
    group: u32,
    pub(super) pairs: Vec<Pair>,
    pub(super) bytes: usize,
}

/// Identifies a block.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Signature {
    group: u32,
    first_key: Bytes,
    pub(super) pairs: u64,
    hash: [u8; 32],
}

impl Signature {
    pub(super) fn follows(&self, other: &Signature) -> bool {
        (self.group, &self.first_key) > (other.group, &other.first_key)
    }

    /// Encodes it for [`decode_signatures`].
    #[must_use]
    pub fn encode(&self) -> Bytes {
        format::frame(self)
    }
}

/// Reads a sequence of encoded signatures.
pub fn decode_signatures(
    mut from: impl BufRead,
) -> impl Iterator<Item = Result<Signature, FormatError>> {
    let mut offset = 0;
    std::iter::from_fn(move || match from.fill_buf() {
        Ok([]) => None,
        Ok(_) => Some(format::read_value(&mut from, &mut offset)),
        Err(error) => Some(Err(FormatError::Io(error))),
    })
}

/// Verifies the rest of a full backup, and returns the signatures of its blocks.
pub fn signatures<R: Read>(
    from: &mut Reader<R>,
) -> impl Iterator<Item = Result<Signature, FormatError>> {
    let (mut cutter, mut blocks) = (Cutter::default(), VecDeque::<Block>::new());
    std::iter::from_fn(move || {
        while blocks.is_empty() {
            match from.read().transpose()? {
                Ok(record) => blocks = cutter.cut(&record).into(),
                Err(error) => return Some(Err(error)),
            }
        }
        blocks.pop_front().map(|block| Ok(block.signature()))
    })
}

impl Block {
    pub(super) fn signature(&self) -> Signature {
        let mut hasher = blake3::Hasher::new();
        for part in self.pairs.iter().flat_map(|(key, value)| [key, value]) {
            hasher
                .update(&(part.len() as u64).to_le_bytes())
                .update(part);
        }
        Signature {
            group: self.group,
            first_key: (self.pairs.first()).map_or_else(Bytes::new, |(key, _)| key.clone()),
            pairs: self.pairs.len() as u64,
            hash: hasher.finalize().into(),
        }
    }
}

/// Holds the block that has not ended yet.
#[derive(Default)]
pub(super) struct Cutter(Block);

impl Cutter {
    /// Returns the blocks that end with or before the next record.
    pub(super) fn cut(&mut self, record: &Record) -> Vec<Block> {
        let mut blocks = Vec::new();
        let Record::Pairs(pairs) = record else {
            blocks.extend(self.end_block());
            if let Record::Group { group, .. } = record {
                self.0.group = *group;
            }
            return blocks;
        };
        for (key, value) in pairs {
            let is_large = value.len() >= LARGE_VALUE_BYTES;
            if is_large {
                blocks.extend(self.end_block());
            }
            self.0.pairs.push((key.clone(), value.clone()));
            self.0.bytes += key.len() + value.len();
            // The second condition bounds a block whatever its keys are.
            let is_last = crc32fast::hash(key).is_multiple_of(BLOCK_PAIRS)
                || self.0.pairs.len() == 16 * BLOCK_PAIRS as usize;
            if is_large || is_last {
                blocks.extend(self.end_block());
            }
        }
        blocks
    }

    fn end_block(&mut self) -> Option<Block> {
        let next = Block {
            group: self.0.group,
            ..Block::default()
        };
        Some(std::mem::replace(&mut self.0, next)).filter(|block| !block.pairs.is_empty())
    }
}
