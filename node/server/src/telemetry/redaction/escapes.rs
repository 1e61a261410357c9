//! Decodes the escapes of JSON, URLs and HTML, and remembers where each character came from.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

use regex::Regex;

/// Only escapes of ASCII characters are decoded, because only those delimit or name a credential.
static ESCAPE: LazyLock<Regex> = LazyLock::new(|| {
    let hex = "[0-7][0-9a-fA-F]";
    let pattern =
        format!(r#"\\["'\\/nrt]|(?:\\u00|%){hex}|&(?:quot|apos|amp|lt|gt|#0?[0-9]{{2}}|#x{hex});"#);
    Regex::new(&pattern).expect("the pattern is valid")
});

/// A text from which some levels of escapes have been removed.
pub(super) struct Decoded<'a> {
    text: Cow<'a, str>,
    /// For each byte and for the end, its offset in the original. Empty if this is the original.
    offsets: Vec<usize>,
}

fn character(escape: &str) -> char {
    let code = |digits: &str, radix| u8::from_str_radix(digits, radix).map_or(' ', char::from);
    match escape.trim_end_matches(';') {
        r"\n" => '\n',
        r"\r" => '\r',
        r"\t" => '\t',
        r#"\""# | "&quot" => '"',
        r"\'" | "&apos" => '\'',
        r"\\" => '\\',
        r"\/" => '/',
        "&amp" => '&',
        "&lt" => '<',
        "&gt" => '>',
        decimal if decimal.starts_with("&#") && !decimal.contains('x') => code(&decimal[2..], 10),
        hex => code(&hex[hex.len() - 2..], 16),
    }
}

impl<'a> Decoded<'a> {
    pub(super) fn of(original: &'a str) -> Self {
        Decoded {
            text: original.into(),
            offsets: Vec::new(),
        }
    }

    pub(super) fn text(&self) -> &str {
        &self.text
    }

    fn offset(&self, at: usize) -> usize {
        self.offsets.get(at).copied().unwrap_or(at)
    }

    pub(super) fn in_original(&self, range: Range<usize>) -> Range<usize> {
        self.offset(range.start)..self.offset(range.end)
    }

    /// Returns `None` if no escape is left.
    pub(super) fn next_level(&self) -> Option<Self> {
        let (mut text, mut offsets, mut copied) = (String::new(), Vec::new(), 0);
        for escape in ESCAPE.find_iter(&self.text) {
            text.push_str(&self.text[copied..escape.start()]);
            text.push(character(escape.as_str()));
            offsets.extend((copied..=escape.start()).map(|at| self.offset(at)));
            copied = escape.end();
        }
        (copied > 0).then(|| {
            offsets.extend((copied..=self.text.len()).map(|at| self.offset(at)));
            Decoded {
                text: (text + &self.text[copied..]).into(),
                offsets,
            }
        })
    }
}
