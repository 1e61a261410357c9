//! Encodes a large value as a list of segments, and reuses the segments of its unchanged parts.
//!
//! Large parts of a run are immutable and reference-counted, so a part that has the same address as in an earlier
//! encoding also has the same bytes. The concatenated segments always equal the plain encoding.

use std::any::Any;
use std::collections::BTreeMap;
use std::mem;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;

/// The size from which a string or an object gets its own segments. Smaller ones are encoded with their neighbours.
pub(crate) const PART_BYTES_MIN: usize = 2 << 10;

/// The segments of the parts that earlier encodings of one run contained.
#[derive(Default)]
pub struct SegmentCache {
    parts: BTreeMap<PartKey, Part>,
    /// The approximate memory that the parts added since the last sweep keep alive, in bytes.
    added_bytes: usize,
}

/// Identifies a part in the cache.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum PartKey {
    /// The address of an allocation. The part's owner keeps it from being modified or reused.
    Address(u64),
    /// A hash that different parts may share, so the owner must be compared too.
    Hash(u64),
}

impl PartKey {
    pub(crate) fn of<T>(shared: &Arc<T>) -> PartKey {
        PartKey::Address(Arc::as_ptr(shared).addr() as u64)
    }
}

struct Part {
    owner: Box<dyn Any + Send>,
    segments: Vec<Bytes>,
    /// Whether any segment belongs to this part alone, and not to a part inside it.
    has_own_bytes: bool,
}

impl SegmentCache {
    /// Removes the parts that the latest encoding does not contain, once they may hold a quarter of its size.
    fn sweep(&mut self, latest: &[Bytes]) {
        if self.added_bytes < latest.iter().map(Bytes::len).sum::<usize>() / 4 {
            return;
        }
        let mut live: Vec<*const u8> = latest.iter().map(|bytes| bytes.as_ptr()).collect();
        live.sort_unstable();
        let is_live = |bytes: &Bytes| live.binary_search(&bytes.as_ptr()).is_ok();
        // Without bytes of its own, a replaced part would look live. Such a part is cheap to assemble again.
        self.parts
            .retain(|_, part| part.has_own_bytes && part.segments.iter().all(is_live));
        self.added_bytes = 0;
    }
}

/// The output of an encoder. It dereferences to the bytes that follow the last complete segment.
pub struct Output<'c> {
    bytes: Vec<u8>,
    segments: Vec<Bytes>,
    /// `None` for a plain encoding, which never ends a segment.
    cache: Option<&'c mut SegmentCache>,
    has_own_bytes: bool,
}

/// A part that is being encoded.
#[derive(Clone, Copy)]
#[must_use]
pub(crate) struct OpenPart {
    key: PartKey,
    first_segment: usize,
    outer_has_own_bytes: bool,
}

impl<'c> Output<'c> {
    /// Creates an output that appends to `bytes`.
    pub fn plain(bytes: Vec<u8>) -> Output<'c> {
        Output {
            bytes,
            segments: Vec::new(),
            cache: None,
            has_own_bytes: false,
        }
    }

    /// Creates an output that reuses the segments in `cache`.
    pub fn segmented(cache: &'c mut SegmentCache) -> Output<'c> {
        Output {
            cache: Some(cache),
            ..Output::plain(Vec::new())
        }
    }

    /// Returns whether the output is written in segments.
    #[inline]
    pub fn is_segmented(&self) -> bool {
        self.cache.is_some()
    }

    /// Returns the bytes of a plain output.
    pub fn into_bytes(self) -> Vec<u8> {
        debug_assert!(!self.is_segmented());
        self.bytes
    }

    /// Returns the segments that were written.
    pub fn into_segments(mut self) -> Vec<Bytes> {
        self.end_segment();
        if let Some(cache) = self.cache {
            cache.sweep(&self.segments);
        }
        self.segments
    }

    /// Appends a value in postcard's format.
    pub fn serialize(&mut self, value: &impl Serialize) {
        let bytes = postcard::to_extend(value, mem::take(&mut self.bytes));
        self.bytes = bytes.expect("a run is always encodable");
    }

    fn end_segment(&mut self) {
        if self.bytes.is_empty() {
            return;
        }
        if let Some(cache) = &mut self.cache {
            cache.added_bytes += self.bytes.len();
        }
        self.segments.push(Bytes::copy_from_slice(&self.bytes));
        self.bytes.clear();
        self.has_own_bytes = true;
    }

    /// Appends the cached segments of a part and returns `None`. Otherwise, the caller must encode the part and call
    /// [`Output::end_part`]. The output must be segmented.
    pub(crate) fn begin_part(
        &mut self,
        key: PartKey,
        is_owner: impl FnOnce(&dyn Any) -> bool,
    ) -> Option<OpenPart> {
        debug_assert!(self.is_segmented());
        self.end_segment();
        let known = self.cache.as_ref().and_then(|cache| cache.parts.get(&key));
        if let Some(part) = known.filter(|part| is_owner(&*part.owner)) {
            self.segments.extend_from_slice(&part.segments);
            return None;
        }
        Some(OpenPart {
            key,
            first_segment: self.segments.len(),
            outer_has_own_bytes: mem::take(&mut self.has_own_bytes),
        })
    }

    /// Caches a part. `owner_bytes` is the memory that `owner` keeps alive beyond what the new segments suggest.
    pub(crate) fn end_part(&mut self, open: OpenPart, owner: impl Any + Send, owner_bytes: usize) {
        self.end_segment();
        let part = Part {
            owner: Box::new(owner),
            segments: self.segments[open.first_segment..].to_vec(),
            has_own_bytes: mem::replace(&mut self.has_own_bytes, open.outer_has_own_bytes),
        };
        if let Some(cache) = &mut self.cache {
            cache.added_bytes += owner_bytes + size_of_val(&part.segments[..]);
            cache.parts.insert(open.key, part);
        }
    }

    /// Appends the encoding of a shared value, which `write` produces unless it is cached.
    pub fn shared<T: Any + Send + Sync>(&mut self, shared: &Arc<T>, write: impl FnOnce(&mut Self)) {
        if let Some(part) = self.begin_part(PartKey::of(shared), |_| true) {
            write(self);
            self.end_part(part, Arc::clone(shared), 0);
        }
    }

    /// Appends the bytes that `write` produces, preceded by their number. The output must be segmented.
    pub(crate) fn length_prefixed(&mut self, write: impl FnOnce(&mut Self)) {
        self.end_segment();
        let at = self.segments.len();
        self.segments.push(Bytes::new());
        write(self);
        self.end_segment();
        self.serialize(&self.segments[at..].iter().map(Bytes::len).sum::<usize>());
        self.end_segment();
        self.segments.swap_remove(at);
    }
}

impl Deref for Output<'_> {
    type Target = Vec<u8>;

    #[inline]
    fn deref(&self) -> &Vec<u8> {
        &self.bytes
    }
}

impl DerefMut for Output<'_> {
    #[inline]
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the segments of some strings, and how many of the strings were encoded.
    fn encode(cache: &mut SegmentCache, texts: &[Arc<String>]) -> (Vec<Bytes>, usize) {
        let (mut out, mut encoded) = (Output::segmented(cache), 0);
        out.length_prefixed(|out| {
            for text in texts {
                out.shared(text, |out| {
                    out.extend_from_slice(text.as_bytes());
                    encoded += 1;
                });
            }
        });
        (out.into_segments(), encoded)
    }

    #[test]
    fn only_changed_parts_are_encoded_and_replaced_ones_are_released() {
        let mut texts: Vec<_> = (0..100).map(|at| Arc::new(format!("{at:100}"))).collect();
        let mut cache = SegmentCache::default();
        assert_eq!(encode(&mut cache, &texts).1, 100);
        for round in 0..1000 {
            Arc::make_mut(&mut texts[round * 7 % 100]).push('x');
            let (segments, encoded) = encode(&mut cache, &texts);
            assert_eq!(encoded, 1);
            assert_eq!(segments, encode(&mut SegmentCache::default(), &texts).0);
            let whole: String = texts.iter().map(|text| text.as_str()).collect();
            assert_eq!(segments.concat(), postcard::to_allocvec(&whole).unwrap());
            assert!(cache.parts.len() <= 130, "{}", cache.parts.len());
        }
    }
}
