//! Reads several key ranges as one ordered sequence, in batches that grow as the reader continues.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::keys::QueryError;
use crate::keys::index::{read_text, with_worker};
use crate::store::{Pair, StateRead, prefix_end, successor};

const BATCH_MIN: usize = 2;
const BATCH_MAX: usize = 256;
/// The approximate maximum size of a batch, which limits batches of large records.
const BATCH_BYTES: usize = 1 << 20;

/// The keys `from ≤ key < until`, which share their first `prefix_bytes` bytes.
pub(super) struct Range {
    pub prefix_bytes: usize,
    pub from: Vec<u8>,
    pub until: Vec<u8>,
}

/// Returns the smallest key above all keys with this prefix.
pub(super) fn end_of(prefix: &[u8]) -> Vec<u8> {
    prefix_end(prefix).expect("a key's family byte is below 0xff")
}

/// Returns the worker names that follow `prefix` in any key, with one read for each.
pub(super) fn workers_under(
    reader: &dyn StateRead,
    prefix: &[u8],
) -> Result<Vec<String>, QueryError> {
    let (mut names, mut from, until) = (Vec::new(), prefix.to_vec(), end_of(prefix));
    while let Some((key, _)) = reader.scan(&from, Some(&until), 1)?.pop() {
        let (name, _) = read_text(&key[prefix.len()..]).ok_or_else(|| invalid_key(&key))?;
        from = end_of(&with_worker(prefix, &name));
        names.push(name);
    }
    Ok(names)
}

pub(super) fn invalid_key(key: &[u8]) -> QueryError {
    QueryError::Corrupt {
        key: key.to_vec(),
        reason: "the key does not end in an instance address".to_owned(),
    }
}

struct Source {
    range: Range,
    buffer: VecDeque<Pair>,
    batch: usize,
}

impl Source {
    fn next(
        &mut self,
        reader: &dyn StateRead,
        is_descending: bool,
    ) -> Result<Option<Pair>, QueryError> {
        let range = &mut self.range;
        if self.buffer.is_empty() && range.from < range.until {
            let page = if is_descending {
                reader.scan_back(&range.from, Some(&range.until), self.batch)?
            } else {
                reader.scan(&range.from, Some(&range.until), self.batch)?
            };
            match page.last().filter(|_| page.len() == self.batch) {
                Some((last, _)) if is_descending => range.until = last.to_vec(),
                Some((last, _)) => range.from = successor(last),
                None => range.until.clear(),
            }
            let largest = page.iter().map(|(_, value)| value.len()).max().unwrap_or(0);
            self.batch = (4 * self.batch)
                .min(BATCH_BYTES / largest.max(1))
                .clamp(1, BATCH_MAX);
            self.buffer = page.into();
        }
        Ok(self.buffer.pop_front())
    }
}

/// A pair of a merged range.
pub(super) struct Entry {
    pub key: Bytes,
    /// The part of the key after the range's prefix, by which the ranges are merged.
    pub suffix: Bytes,
    pub value: Bytes,
}

/// The merge of several ranges.
pub(super) struct Merged<'a> {
    reader: &'a dyn StateRead,
    is_descending: bool,
    sources: Vec<Source>,
    /// The next pair of each source, by its suffix.
    heads: BTreeMap<(Bytes, usize), Pair>,
    /// The sources whose next pair is not in `heads` yet.
    unread: Vec<usize>,
}

impl<'a> Merged<'a> {
    pub(super) fn new(
        reader: &'a dyn StateRead,
        ranges: Vec<Range>,
        is_descending: bool,
    ) -> Merged<'a> {
        let source = |range| Source {
            range,
            buffer: VecDeque::new(),
            batch: BATCH_MIN,
        };
        Merged {
            reader,
            is_descending,
            unread: (0..ranges.len()).collect(),
            sources: ranges.into_iter().map(source).collect(),
            heads: BTreeMap::new(),
        }
    }

    pub(super) fn next(&mut self) -> Result<Option<Entry>, QueryError> {
        while let Some(at) = self.unread.pop() {
            let source = &mut self.sources[at];
            if let Some(pair) = source.next(self.reader, self.is_descending)? {
                self.heads
                    .insert((pair.0.slice(source.range.prefix_bytes..), at), pair);
            }
        }
        let head = if self.is_descending {
            self.heads.pop_last()
        } else {
            self.heads.pop_first()
        };
        Ok(head.map(|((suffix, at), (key, value))| {
            self.unread.push(at);
            Entry { key, suffix, value }
        }))
    }
}
