//! Upper bounds on the memory of a compiled pattern, which limits count.
//!
//! They are computed from the pattern's text, because a stored pattern is compiled only when it is used again. The
//! numbers are part of the semantics.

use std::iter::Peekable;

use super::Flags;
use crate::text::Text;

/// The most that one unit of a pattern can need, including all tables.
const UNIT_MAX: u32 = 192;
/// What every pattern needs.
const FIXED: u32 = 256;
const INSTRUCTION: u32 = 12;
/// A range of characters in a class.
const RANGE: u32 = 8;
/// A class without its ranges, and the instruction that tests it.
const CLASS: u32 = 144;
/// A character that gets a class for its case variants.
const FOLDED: u32 = 84;
/// A loop and its four instructions.
const QUANTIFIER: u32 = 96;

/// Returns the bound that takes every unit for the most expensive one.
pub(super) fn by_length(source: &Text) -> u32 {
    (source.len() as u32)
        .saturating_mul(UNIT_MAX)
        .saturating_add(FIXED)
}

/// Returns the bound that prices each construct, and includes the text. Most of a long pattern consists of words or of
/// Unicode ranges, which need a small fraction of `UNIT_MAX`.
pub(super) fn by_constructs(source: &Text, flags: Flags) -> u32 {
    let mut scanner = Scanner {
        units: source.iter_units().peekable(),
        ignores_case: flags.has(Flags::IGNORE_CASE),
        letters: 0,
    };
    let bytes = (!flags.has(Flags::UNICODE_SETS)).then(|| scanner.pattern());
    let bytes = bytes
        .flatten()
        .map(|bytes| bytes + u64::from(FIXED) + 2 * source.len() as u64);
    bytes.unwrap_or(u64::MAX).min(by_length(source).into()) as u32
}

struct Scanner<I: Iterator<Item = u16>> {
    units: Peekable<I>,
    ignores_case: bool,
    /// The ASCII letters that have a class, which their later occurrences share.
    letters: u128,
}

impl<I: Iterator<Item = u16>> Scanner<I> {
    /// Returns the next unit if it is ASCII, and the byte 0x80 for any other.
    fn next(&mut self) -> Option<u8> {
        self.units.next().map(|unit| unit.min(0x80) as u8)
    }

    fn skip(&mut self, accepts: impl Fn(u8) -> bool) -> bool {
        let skipped = self.units.next_if(|unit| accepts((*unit).min(0x80) as u8));
        skipped.is_some()
    }

    /// Returns `None` for a named reference or a group with modifiers, which change the size of other parts.
    fn pattern(&mut self) -> Option<u64> {
        let mut bytes = 0;
        while let Some(unit) = self.next() {
            bytes += match unit {
                b'[' => self.class(),
                b'\\' => self.escape()?.into(),
                b'(' => self.group()?.into(),
                b'.' => CLASS.into(),
                b'*' | b'+' | b'?' | b'{' => QUANTIFIER.into(),
                b'|' => (2 * INSTRUCTION).into(),
                _ => self.character(unit).into(),
            };
        }
        Some(bytes)
    }

    fn character(&mut self, unit: u8) -> u32 {
        if !self.ignores_case || unit.is_ascii() && !unit.is_ascii_alphabetic() {
            return INSTRUCTION;
        }
        let letter = 1u128.checked_shl(unit.into()).unwrap_or(0);
        let is_shared = self.letters & letter != 0;
        self.letters |= letter;
        if is_shared { INSTRUCTION } else { FOLDED }
    }

    fn group(&mut self) -> Option<u32> {
        if !self.skip(|unit| unit == b'?') || self.skip(|unit| b":=!".contains(&unit)) {
            return Some(2 * INSTRUCTION);
        }
        // A lookbehind or a name. Any other group has modifiers.
        self.skip(|unit| unit == b'<').then_some(UNIT_MAX)
    }

    fn escape(&mut self) -> Option<u32> {
        Some(match self.next() {
            Some(b'k') => return None,
            Some(b'u') => FOLDED * self.code_unit(),
            Some(unit) if unit.is_ascii_punctuation() => INSTRUCTION,
            _ => UNIT_MAX,
        })
    }

    fn class(&mut self) -> u64 {
        let mut bytes = u64::from(CLASS);
        while let Some(unit) = self.next().filter(|unit| *unit != b']') {
            let escaped = (unit == b'\\').then(|| self.next()).flatten();
            bytes += u64::from(match escaped {
                Some(b'u') => RANGE * self.code_unit(),
                Some(b'd' | b'D' | b'p' | b'P' | b's' | b'S' | b'w' | b'W') => UNIT_MAX,
                // Without a letter, `\c` stands for two characters.
                Some(_) => 2 * RANGE,
                None => RANGE,
            });
        }
        bytes
    }

    /// Skips the digits of `\uXXXX`. Returns the number of characters, which is one unless digits are missing.
    fn code_unit(&mut self) -> u32 {
        let digits = (0..4)
            .take_while(|_| self.skip(|unit| unit.is_ascii_hexdigit()))
            .count() as u32;
        if digits == 4 { 1 } else { 1 + digits }
    }
}
