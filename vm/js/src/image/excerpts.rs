//! Finds the ranges of long strings that other strings already have, such as a photo in a URL or in a JSON request.
//!
//! Positions are sampled by the characters before them, so equal ranges have the same samples wherever they begin. A
//! sample that an earlier string has too is then extended in both directions by comparison.

use std::collections::BTreeMap;

use crate::text::{Text, Units};

/// The length from which a string is searched.
const SEARCHED_UNITS_MIN: usize = 32 << 10;
/// The length from which a range is worth a reference.
const EXCERPT_UNITS_MIN: usize = 4096;
/// The number of units in all excerpts of an image. It bounds the memory that a damaged encoding can demand.
pub(super) const EXCERPTED_UNITS_MAX: usize = 128 << 20;
/// One position in 1,024 is a sample.
const SAMPLE_BITS: u32 = 10;
/// The distance to the next sample that is tried, which bounds the comparisons in repetitive text.
const SAMPLE_DISTANCE_MIN: usize = 256;
/// Repetitive text may have no such position. After this distance, the one with the least hash is the sample.
const SAMPLE_DISTANCE_MAX: usize = 8192;
/// An excerpt has its own memory in a decoded image, so a part of it counts towards the state size limit.
const BYTES_PER_COUNTED_BYTE: usize = 8;

/// A range of an entry of the pool that equals a range of an earlier entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Excerpt {
    pub(super) start: usize,
    pub(super) length: usize,
    /// The key of the earlier entry.
    pub(super) source: u64,
    pub(super) source_start: usize,
}

/// The excerpts of an entry, in ascending order and without overlaps.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Excerpts {
    pub(super) ranges: Vec<Excerpt>,
    /// The length of the entry, which together with the ranges identifies its encoding.
    pub(super) entry_length: usize,
}

impl Excerpts {
    fn units(&self) -> usize {
        self.ranges.iter().map(|excerpt| excerpt.length).sum()
    }

    /// Returns the part of an entry's size that does not count.
    pub(super) fn saved_bytes(&self, entry: &Text) -> u64 {
        let bytes = self.units() << u8::from(entry.is_wide());
        (bytes - bytes / BYTES_PER_COUNTED_BYTE) as u64
    }
}

/// Calls `visit` with the position and the hash of each sample. A hash depends on the 64 units before its position.
fn visit_samples(text: &Text, visit: impl FnMut(usize, u64)) {
    fn scan<T: Copy + Into<u64>>(units: &[T], mut visit: impl FnMut(usize, u64)) {
        let (mut hash, mut next, mut least) = (0u64, 0, (u64::MAX, 0));
        for (at, unit) in units.iter().enumerate() {
            let mixed = ((*unit).into() + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            hash = (hash << 1).wrapping_add(mixed ^ mixed >> 32);
            if at < next {
                continue;
            }
            least = least.min((hash, at));
            if hash >> (u64::BITS - SAMPLE_BITS) == 0 || at >= next + SAMPLE_DISTANCE_MAX {
                visit(least.1, least.0);
                (next, least) = (at + SAMPLE_DISTANCE_MIN, (u64::MAX, at));
            }
        }
    }
    match text.units() {
        Units::Ascii(ascii) => scan(ascii, visit),
        Units::Wide(wide) => scan(wide, visit),
    }
}

/// Returns the number of equal units with which two ranges begin, or with which they end.
fn equal_units(left: Units<'_>, right: Units<'_>, is_backwards: bool) -> usize {
    fn count<L: Copy + Into<u16>, R: Copy + Into<u16>>(l: &[L], r: &[R], back: bool) -> usize {
        let is_equal = |(l, r): &(&L, &R)| (**l).into() == (**r).into();
        if back {
            l.iter()
                .rev()
                .zip(r.iter().rev())
                .take_while(is_equal)
                .count()
        } else {
            l.iter().zip(r).take_while(is_equal).count()
        }
    }
    match (left, right) {
        (Units::Ascii(left), Units::Ascii(right)) => count(left, right, is_backwards),
        (Units::Ascii(left), Units::Wide(right)) => count(left, right, is_backwards),
        (Units::Wide(left), Units::Ascii(right)) => count(left, right, is_backwards),
        (Units::Wide(left), Units::Wide(right)) => count(left, right, is_backwards),
    }
}

/// A position in an entry.
#[derive(Clone, Copy)]
struct Sample<'a> {
    key: u64,
    text: &'a Text,
    at: usize,
}

impl Sample<'_> {
    /// Returns the longest range around a position of `text`, from `first` on, that equals the one around this sample.
    fn extend(self, text: &Text, first: usize, at: usize) -> Excerpt {
        let (own, source) = (text.units(), self.text.units());
        let before = equal_units(own.range(first, at - first), source.range(0, self.at), true);
        let after = equal_units(
            own.range(at, own.len() - at),
            source.range(self.at, source.len() - self.at),
            false,
        );
        Excerpt {
            start: at - before,
            length: before + after,
            source: self.key,
            source_start: self.at - before,
        }
    }
}

/// Returns the excerpts of those entries that have any, by their keys.
pub(super) fn find<'a>(entries: impl Iterator<Item = (u64, &'a Text)>) -> Vec<(u64, Excerpts)> {
    let entries: Vec<_> = entries
        .filter(|(_, text)| text.len() >= SEARCHED_UNITS_MIN)
        .collect();
    let (mut samples, mut found) = (BTreeMap::<u64, Sample<'_>>::new(), Vec::new());
    let mut units_left = EXCERPTED_UNITS_MAX;
    for &(key, text) in entries.iter().filter(|_| entries.len() > 1) {
        let (mut ranges, mut covered) = (Vec::new(), 0);
        visit_samples(text, |at, hash| {
            let sample = *samples.entry(hash).or_insert(Sample { key, text, at });
            if sample.key != key && at >= covered {
                let excerpt = sample.extend(text, covered, at);
                if (EXCERPT_UNITS_MIN..=units_left).contains(&excerpt.length) {
                    units_left -= excerpt.length;
                    ranges.push(excerpt);
                }
                // Otherwise every sample in a rejected range would compare it again.
                covered = covered.max(excerpt.start + excerpt.length);
            }
        });
        if !ranges.is_empty() {
            let entry_length = text.len();
            found.push((
                key,
                Excerpts {
                    ranges,
                    entry_length,
                },
            ));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn noise(seed: u64, length: usize) -> String {
        let next = |word: &u64| Some(word.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        let words = std::iter::successors(next(&(seed << 40)), next);
        let letters = words.map(|word| char::from(b'a' + ((word >> 40) % 26) as u8));
        letters.take(length).collect()
    }

    #[test]
    fn most_of_a_repetitive_string_is_found_too() {
        for period in ["AQEB", "a", &noise(1, 340), &noise(1, 1004)] {
            let photo = period.repeat(1_000_000 / period.len());
            let texts = [photo.clone(), format!("data:image/png;base64,{photo}")].map(Text::from);
            let found = find((0..).zip(&texts));
            assert!(found[0].1.units() > 900_000, "{period}");
        }
    }

    #[test]
    fn strings_inside_others_are_found_whole() {
        let (first, second) = (noise(1, 50_000), noise(2, 70_000));
        let url = format!("data:image/jpeg;base64,{first}");
        let request = format!("{{\"Größe\":\"{second}\",\"b\":\"{first}\"}}");
        let texts = [url, first, second, request, noise(3, 50_000)].map(Text::from);
        let found = find((0..).zip(&texts));
        let ranges = |it: &Excerpts| {
            Vec::from_iter(
                it.ranges
                    .iter()
                    .map(|it| (it.source, it.source_start, it.start, it.length)),
            )
        };
        assert_eq!(
            Vec::from_iter(found.iter().map(|(key, it)| (*key, ranges(it)))),
            [
                (1, vec![(0, 23, 0, 50_000)]),
                (3, vec![(2, 0, 10, 70_000), (0, 23, 70_017, 50_000)])
            ]
        );
    }
}
