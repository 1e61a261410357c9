//! Character classes: `[a-z]`, `\d`, `\p{L}`, and the set operations of the `v` flag.
//!
//! Membership is evaluated on the class's expression tree, so memory is proportional to the pattern. ASCII characters
//! use a bitmap. In case-insensitive mode, a character matches if any of its case variants does.

use super::fold::{Fold, case_variants};
use super::property::Property;

/// A character class with its ASCII bitmap.
#[derive(Debug)]
pub(super) struct Class {
    /// One bit for each ASCII character.
    pub(super) ascii: u128,
    set: Set,
    fold: Fold,
    /// The extra regex steps counted against the turn's limit for testing a non-ASCII character.
    pub(super) weight: u64,
}

/// The number of set tests that count as one step.
const PARTS_PER_STEP: u64 = 4;

/// A set of characters.
#[derive(Clone, Debug)]
pub(super) enum Set {
    /// Inclusive ranges in ascending order.
    Ranges(Vec<(u32, u32)>),
    /// A Unicode property or its complement.
    Property {
        property: Property,
        negated: bool,
    },
    Union(Vec<Set>),
    Intersection(Vec<Set>),
    /// The first set minus all others.
    Subtraction(Vec<Set>),
    Not(Box<Set>),
}

const DIGITS: &[(u32, u32)] = &[(0x30, 0x39)];
const WORD: &[(u32, u32)] = &[(0x30, 0x39), (0x41, 0x5A), (0x5F, 0x5F), (0x61, 0x7A)];
/// White space and line terminators.
const SPACES: &[(u32, u32)] = &[
    (0x09, 0x0D),
    (0x20, 0x20),
    (0xA0, 0xA0),
    (0x1680, 0x1680),
    (0x2000, 0x200A),
    (0x2028, 0x2029),
    (0x202F, 0x202F),
    (0x205F, 0x205F),
    (0x3000, 0x3000),
    (0xFEFF, 0xFEFF),
];
const LINE_ENDS: &[(u32, u32)] = &[(0x0A, 0x0A), (0x0D, 0x0D), (0x2028, 0x2029)];

pub(super) fn is_line_end(character: u32) -> bool {
    matches!(character, 0x0A | 0x0D | 0x2028 | 0x2029)
}

impl Set {
    pub(super) fn digits() -> Set {
        Set::Ranges(DIGITS.to_vec())
    }

    pub(super) fn word() -> Set {
        Set::Ranges(WORD.to_vec())
    }

    pub(super) fn spaces() -> Set {
        Set::Ranges(SPACES.to_vec())
    }

    pub(super) fn line_ends() -> Set {
        Set::Ranges(LINE_ENDS.to_vec())
    }

    /// Returns the complement if `negated` is true.
    pub(super) fn negated(self, negated: bool) -> Set {
        if negated {
            Set::Not(Box::new(self))
        } else {
            self
        }
    }

    /// Sorts ranges and merges adjacent ones.
    pub(super) fn ranges(mut ranges: Vec<(u32, u32)>) -> Set {
        ranges.sort_unstable();
        let mut merged: Vec<(u32, u32)> = Vec::with_capacity(ranges.len());
        for (first, last) in ranges {
            match merged.last_mut() {
                Some((_, end)) if first <= end.saturating_add(1) => *end = last.max(*end),
                _ => merged.push((first, last)),
            }
        }
        merged.shrink_to_fit();
        Set::Ranges(merged)
    }

    /// Returns the maximum number of tests for one character.
    fn parts(&self) -> u64 {
        match self {
            Set::Ranges(_) | Set::Property { .. } => 1,
            Set::Union(sets) | Set::Intersection(sets) | Set::Subtraction(sets) => {
                1 + sets.iter().map(Set::parts).sum::<u64>()
            }
            Set::Not(set) => set.parts(),
        }
    }

    /// Recursion is bounded by the depth of the pattern.
    fn contains(&self, character: u32, fold: Fold) -> bool {
        let like = |holds: &dyn Fn(u32) -> bool| {
            holds(character)
                || case_variants(character, fold)
                    .iter()
                    .any(|other| holds(*other))
        };
        match self {
            Set::Ranges(ranges) => like(&|character| in_ranges(ranges, character)),
            Set::Property { property, negated } => {
                like(&|character| property.contains(character) != *negated)
            }
            Set::Union(sets) => sets.iter().any(|set| set.contains(character, fold)),
            Set::Intersection(sets) => sets.iter().all(|set| set.contains(character, fold)),
            Set::Subtraction(sets) => {
                let mut sets = sets.iter();
                sets.next().is_some_and(|set| set.contains(character, fold))
                    && !sets.any(|set| set.contains(character, fold))
            }
            Set::Not(set) => !set.contains(character, fold),
        }
    }
}

fn in_ranges(ranges: &[(u32, u32)], character: u32) -> bool {
    let after = ranges.partition_point(|(first, _)| *first <= character);
    after > 0 && ranges[after - 1].1 >= character
}

impl Class {
    pub(super) fn new(set: Set, fold: Fold) -> Class {
        let bits = (0..128u32).filter(|character| set.contains(*character, fold));
        let ascii = bits.fold(0u128, |ascii, character| ascii | 1 << character);
        let each = if fold == Fold::None { 1 } else { 3 };
        let weight = set.parts() * each / PARTS_PER_STEP;
        Class {
            ascii,
            set,
            fold,
            weight,
        }
    }

    #[inline]
    pub(super) fn contains(&self, character: u32) -> bool {
        if character < 128 {
            self.ascii & (1 << character) != 0
        } else {
            self.set.contains(character, self.fold)
        }
    }

    #[cfg(test)]
    pub(super) fn byte_size(&self) -> usize {
        size_of::<Class>() + self.set.inner_bytes()
    }
}

#[cfg(test)]
impl Set {
    fn inner_bytes(&self) -> usize {
        match self {
            Set::Ranges(ranges) => ranges.capacity() * 8,
            Set::Property { .. } => 0,
            Set::Union(sets) | Set::Intersection(sets) | Set::Subtraction(sets) => {
                let inner = sets.iter().map(Set::inner_bytes).sum::<usize>();
                sets.capacity() * size_of::<Set>() + inner
            }
            Set::Not(set) => size_of::<Set>() + set.inner_bytes(),
        }
    }
}
