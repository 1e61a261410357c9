//! The regular expression engine: ECMAScript 2024 patterns over UTF-16 units.
//!
//! A search uses the same steps and bytes on every platform. Recursion is bounded by the checked depth of the pattern
//! and does not depend on the input. `builtins::regexp` manages `lastIndex` and builds match arrays.

mod class;
mod emit;
mod first;
mod fold;
mod loops;
mod matcher;
mod parse;
mod program;
mod property;
mod size;
mod units;

use std::sync::{Arc, OnceLock};

use oxc_allocator::Allocator;
use thiserror::Error;

use crate::semantics;
use crate::semantics::Semantics;
use crate::text::Text;

pub(crate) use matcher::{Budget, Captures, Exhausted, Scratch, SearchStart, search};
pub(crate) use program::Program;

/// The flags in the order of the `flags` property.
const FLAGS: &[u8; 8] = b"dgimsuvy";

/// The flags of a regular expression.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Flags(u8);

/// A syntax error in a pattern.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message}")]
pub struct PatternError {
    /// The problem.
    pub message: String,
    /// A suggested fix.
    pub hint: Option<String>,
    /// The byte range in the UTF-8 form of the pattern, with an exclusive end.
    pub range: (u32, u32),
}

/// An immutable regular expression, compiled on first use.
#[derive(Debug)]
pub struct RegExpData {
    source: Text,
    flags: Flags,
    /// The program of a pattern that has control escapes, from the semantics version that reads them inside classes.
    with_controls: OnceLock<Option<Box<RegExpData>>>,
    compiled: OnceLock<Result<Arc<Program>, PatternError>>,
    /// The value of the `source` property.
    escaped_source: OnceLock<Text>,
    /// The result of `close_byte_count`, which a commit needs whenever `lastIndex` changes.
    close_byte_count: OnceLock<u32>,
}

impl Flags {
    pub(crate) const INDICES: Flags = Flags(1);
    pub(crate) const GLOBAL: Flags = Flags(1 << 1);
    pub(crate) const IGNORE_CASE: Flags = Flags(1 << 2);
    pub(crate) const MULTILINE: Flags = Flags(1 << 3);
    pub(crate) const DOT_ALL: Flags = Flags(1 << 4);
    pub(crate) const UNICODE: Flags = Flags(1 << 5);
    pub(crate) const UNICODE_SETS: Flags = Flags(1 << 6);
    pub(crate) const STICKY: Flags = Flags(1 << 7);

    /// Parses flags. Returns `None` for an unknown or repeated flag, or for `u` combined with `v`.
    pub fn parse(text: &str) -> Option<Flags> {
        let mut flags = Flags::default();
        for byte in text.bytes() {
            let flag = Flags(1 << FLAGS.iter().position(|known| *known == byte)?);
            if flags.has(flag) {
                return None;
            }
            flags = flags.with(flag);
        }
        flags.is_possible().then_some(flags)
    }

    /// Decodes the result of `bits`. Returns `None` for an invalid combination.
    pub(crate) fn from_bits(bits: u8) -> Option<Flags> {
        Some(Flags(bits)).filter(|flags| flags.is_possible())
    }

    /// Encodes the flags in one byte.
    pub(crate) fn bits(self) -> u8 {
        self.0
    }

    fn is_possible(self) -> bool {
        !(self.has(Flags::UNICODE) && self.has(Flags::UNICODE_SETS))
    }

    pub(crate) fn has(self, flag: Flags) -> bool {
        self.0 & flag.0 != 0
    }

    /// Returns whether the pattern matches code points instead of UTF-16 units.
    pub(crate) fn by_code_points(self) -> bool {
        self.has(Flags::UNICODE) || self.has(Flags::UNICODE_SETS)
    }

    pub(crate) fn with(self, flag: Flags) -> Flags {
        Flags(self.0 | flag.0)
    }

    pub(crate) fn without(self, flag: Flags) -> Flags {
        Flags(self.0 & !flag.0)
    }
}

impl std::fmt::Display for Flags {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for (at, flag) in FLAGS.iter().enumerate() {
            if self.0 & (1 << at) != 0 {
                write!(formatter, "{}", *flag as char)?;
            }
        }
        Ok(())
    }
}

impl Program {
    pub(crate) fn compile(source: &Text, flags: Flags) -> Result<Program, PatternError> {
        let allocator = Allocator::default();
        let pattern = parse::parse(&allocator, source, flags)?;
        let mut program = emit::emit(&pattern, flags)?;
        program.shrink_to_fit();
        program.first = first::first(&program);
        program.starts_at_beginning = first::starts_at_beginning(&program);
        Ok(program)
    }
}

impl RegExpData {
    /// Creates a regular expression without compiling it.
    pub fn new(source: Text, flags: Flags) -> RegExpData {
        RegExpData {
            source,
            flags,
            with_controls: OnceLock::new(),
            compiled: OnceLock::new(),
            escaped_source: OnceLock::new(),
            close_byte_count: OnceLock::new(),
        }
    }

    /// Returns the pattern as it was given.
    pub fn source(&self) -> &Text {
        &self.source
    }

    /// Returns the pattern, escaped for use in a literal.
    pub fn escaped_source(&self) -> &Text {
        self.escaped_source
            .get_or_init(|| escaped_source(&self.source))
    }

    /// Formats it as a literal.
    pub(crate) fn literal(&self) -> Text {
        let slash = Text::from("/");
        let flags = Text::from(self.flags.to_string());
        slash
            .concat(self.escaped_source())
            .concat(&slash)
            .concat(&flags)
    }

    /// Returns its flags.
    pub fn flags(&self) -> Flags {
        self.flags
    }

    /// Returns the syntax error in the pattern, if any.
    pub fn error(&self) -> Option<&PatternError> {
        self.program(semantics::LATEST).err()
    }

    /// Returns the program, compiling it on first use.
    pub(crate) fn program(&self, semantics: Semantics) -> Result<&Arc<Program>, &PatternError> {
        let rewritten = self.with_controls.get_or_init(|| {
            let source = parse::without_controls(&self.source, self.flags)?;
            Some(Box::new(RegExpData::new(source, self.flags)))
        });
        let pattern = match rewritten {
            Some(rewritten) if semantics.reads_controls_in_classes() => rewritten,
            _ => self,
        };
        let made = pattern
            .compiled
            .get_or_init(|| Program::compile(&pattern.source, self.flags).map(Arc::new));
        made.as_ref()
    }

    /// Returns an upper bound on the compiled size, which is the size that counts towards value size limits.
    pub(crate) fn byte_count(&self) -> u32 {
        size::by_length(&self.source)
    }

    /// Returns a closer bound than `byte_count`, for the limits on memory and state from semantics version 6.
    pub(crate) fn close_byte_count(&self) -> u32 {
        *self
            .close_byte_count
            .get_or_init(|| size::by_constructs(&self.source, self.flags))
    }
}

/// Escapes the slashes and line terminators in a pattern.
fn escaped_source(source: &Text) -> Text {
    if source.is_empty() {
        return Text::from("(?:)");
    }
    let mut units = Vec::with_capacity(source.len());
    let (mut is_escaped, mut in_class) = (false, false);
    for unit in source.iter_units() {
        let escape = match unit {
            0x2F if !is_escaped && !in_class => "\\/",
            0x0A => "\\n",
            0x0D => "\\r",
            0x2028 => "\\u2028",
            0x2029 => "\\u2029",
            _ => "",
        };
        // Reuse a preceding backslash.
        let escape = if is_escaped {
            escape.trim_start_matches('\\')
        } else {
            escape
        };
        match unit {
            0x5B if !is_escaped => in_class = true,
            0x5D if !is_escaped => in_class = false,
            _ => {}
        }
        is_escaped = unit == 0x5C && !is_escaped;
        if escape.is_empty() {
            units.push(unit);
        } else {
            units.extend(escape.encode_utf16());
        }
    }
    if units.len() == source.len() {
        source.clone()
    } else {
        Text::from_units(&units)
    }
}

impl PartialEq for RegExpData {
    fn eq(&self, other: &RegExpData) -> bool {
        self.flags == other.flags && self.source == other.source
    }
}

impl Eq for RegExpData {}

#[cfg(test)]
mod tests;
