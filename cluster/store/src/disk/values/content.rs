//! Concatenates the values of one file, and stores the parts that they share only once.
//!
//! A turn copies its input into history, into the instance and into the messages that it sends, each with other bytes
//! around it. Content-defined chunks find such a copy at any offset, and comparing bytes then finds its exact ends.

use std::collections::HashMap;
use std::ops::Range;

use fastcdc::v2020::FastCDC;
use xxhash_rust::xxh3::xxh3_64;

const CHUNK_BYTES_MIN: u32 = 128;
const CHUNK_BYTES_AVERAGE: u32 = 512;
const CHUNK_BYTES_MAX: u32 = 4096;
/// A shorter match is not worth the additional read.
const MATCH_BYTES_MIN: usize = 2048;

#[derive(Default)]
pub(super) struct Content {
    pub(super) bytes: Vec<u8>,
    /// Where a chunk with each hash was appended. This is only a hint, as the bytes may have been removed since.
    chunks: HashMap<u64, usize>,
}

impl Content {
    /// Adds a value, and returns the ranges of the content whose concatenation it is.
    pub(super) fn add(&mut self, value: &[u8]) -> Vec<Range<usize>> {
        let mut ranges = Vec::new();
        // The content from `unmatched` on is the end of `value[..done]`, and is not in `ranges` yet.
        let (mut done, mut unmatched) = (0, self.bytes.len());
        for chunk in FastCDC::new(value, CHUNK_BYTES_MIN, CHUNK_BYTES_AVERAGE, CHUNK_BYTES_MAX) {
            let end = chunk.offset + chunk.length;
            if chunk.offset == done {
                let hash = xxh3_64(&value[done..end]);
                let at = *self.chunks.entry(hash).or_insert(self.bytes.len());
                if let Some(found) = self.match_at(at, &value[done..], unmatched) {
                    self.bytes.truncate(self.bytes.len() - (at - found.start));
                    done += found.end - at;
                    ranges.extend([unmatched..self.bytes.len(), found]);
                    unmatched = self.bytes.len();
                }
            }
            if done < end {
                self.bytes.extend_from_slice(&value[done..end]);
                done = end;
            }
        }
        ranges.push(unmatched..self.bytes.len());
        ranges.retain(|range| !range.is_empty());
        ranges
    }

    /// Returns the range around `at` that repeats the start of `rest`, and before it the end of the content from
    /// `unmatched` on.
    fn match_at(&self, at: usize, rest: &[u8], unmatched: usize) -> Option<Range<usize>> {
        let (before, after) = self.bytes.split_at_checked(at)?;
        let end = at + common_prefix(after, rest);
        // The repeated bytes will be removed, so they must not overlap the range.
        let removable = &self.bytes[unmatched.max(end)..];
        let pairs = before.iter().rev().zip(removable.iter().rev());
        let repeated = || pairs.take_while(|(one, other)| one == other).count();
        let range = (end > at).then(|| at - repeated()..end)?;
        (range.len() >= MATCH_BYTES_MIN).then_some(range)
    }
}

fn common_prefix(one: &[u8], other: &[u8]) -> usize {
    const STEP: usize = 256;
    let steps = std::iter::zip(one.as_chunks::<STEP>().0, other.as_chunks::<STEP>().0);
    let equal = steps.take_while(|(one, other)| one == other).count() * STEP;
    let rest = one[equal..].iter().zip(&other[equal..]);
    equal + rest.take_while(|(one, other)| one == other).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::tests::noise;

    /// Adds the values, checks that each can be read back, and returns the size of the content.
    fn stored_bytes(values: &[Vec<u8>]) -> usize {
        let mut content = Content::default();
        let ranges = Vec::from_iter(values.iter().map(|value| content.add(value)));
        for (value, ranges) in values.iter().zip(ranges) {
            let parts = ranges.into_iter().map(|range| &content.bytes[range]);
            assert!(Vec::from_iter(parts).concat() == *value);
        }
        content.bytes.len()
    }

    #[test]
    fn a_body_is_stored_once_wherever_it_is_embedded() {
        let body = noise(1, 20_000);
        let framed = |seed| [noise(seed, 30), body.clone(), noise(seed + 50, 20)].concat();
        let mut values = Vec::from_iter((2..12).map(framed));
        values.push([framed(20), framed(21)].concat());
        assert!(stored_bytes(&values) <= 20_000 + 12 * 50);
        assert!(stored_bytes(&values[10..]) <= 20_000 + 2 * 50);
    }

    #[test]
    fn values_made_of_overlapping_and_repeated_parts_are_read_back() {
        let source = [noise(1, 30_000), vec![7; 20_000], noise(2, 700).repeat(20)].concat();
        for seed in 0..20 {
            let part = |number: &[u8]| {
                let start = usize::from(number[0]) * 200 + usize::from(number[2]);
                &source[start..start + usize::from(number[1]) * 40]
            };
            let numbers = noise(seed, 3 * 5 * 6);
            let value = |numbers: &[u8]| Vec::from_iter(numbers.chunks(3).map(part)).concat();
            stored_bytes(&Vec::from_iter(numbers.chunks(3 * 5).map(value)));
        }
        assert_eq!(stored_bytes(&[Vec::new()]), 0);
    }
}
