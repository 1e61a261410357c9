//! Source files and positions in them.
//!
//! Lines and columns start at 1, and columns count characters. All files of a program share one offset space, so a span
//! also identifies its file.

pub mod diagnostic;
pub(crate) mod lines;

use serde::{Deserialize, Serialize};

/// The start of the name of a file that belongs to a package, as in `npm:zod/index.js`.
pub const PACKAGE_PREFIX: &str = "npm:";

/// The start of the name of a file of the runtime, which the compiler adds to the programs that need it.
pub const RUNTIME_PREFIX: &str = "troupe:";

/// A script file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The file name, such as `transfer.js`. Its extension determines whether it is TypeScript.
    pub name: String,
    /// The contents.
    pub text: String,
}

/// A range of bytes in a source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Span {
    /// Offset of the first byte.
    pub start: u32,
    /// Offset after the last byte.
    pub end: u32,
}

/// A line and column.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// 1-based.
    pub line: u32,
    /// 1-based, in characters.
    pub column: u32,
}

impl Span {
    /// Creates a span from byte offsets.
    pub fn new(start: u32, end: u32) -> Self {
        Span { start, end }
    }

    /// Creates a span that is widened to character boundaries and covers at least one character, except at the end of
    /// the text. The regular expression parser can report offsets inside a character.
    pub fn of_characters(text: &str, start: u32, end: u32) -> Span {
        let start = text.floor_char_boundary(start as usize);
        let first = text[start..].chars().next().map_or(0, char::len_utf8);
        let end = text.ceil_char_boundary((end as usize).max(start + first));
        Span::new(start as u32, end as u32)
    }

    /// Adds the base offset of a file.
    pub fn shifted(self, base: u32) -> Span {
        Span::new(self.start + base, self.end + base)
    }
}

impl From<oxc_span::Span> for Span {
    fn from(span: oxc_span::Span) -> Self {
        Span::new(span.start, span.end)
    }
}

impl Source {
    /// Creates a source from its name and text.
    pub fn new(name: impl Into<String>, text: impl Into<String>) -> Self {
        Source {
            name: name.into(),
            text: text.into(),
        }
    }

    /// Returns the line and column of a byte offset, which is clamped to the text.
    pub fn position(&self, offset: u32) -> Position {
        let mut end = (offset as usize).min(self.text.len());
        while !self.text.is_char_boundary(end) {
            end -= 1;
        }
        let before = &self.text[..end];
        let line_start = before.rfind('\n').map_or(0, |at| at + 1);
        Position {
            line: before.bytes().filter(|byte| *byte == b'\n').count() as u32 + 1,
            column: before[line_start..].chars().count() as u32 + 1,
        }
    }

    /// Returns the text of a span, or an empty string if the span is out of range.
    pub fn slice(&self, span: Span) -> &str {
        self.text
            .get(span.start as usize..span.end as usize)
            .unwrap_or("")
    }

    /// Returns the file name without its directory and script extension.
    pub fn stem(&self) -> &str {
        let file = self.name.rsplit(['/', '\\']).next().unwrap_or(&self.name);
        [".js", ".mjs", ".ts", ".mts"]
            .iter()
            .find_map(|end| file.strip_suffix(end))
            .unwrap_or(file)
    }

    /// Returns whether the file belongs to a package.
    pub fn is_package(&self) -> bool {
        self.name.starts_with(PACKAGE_PREFIX)
    }

    /// Returns whether the file belongs to the runtime.
    pub fn is_runtime(&self) -> bool {
        self.name.starts_with(RUNTIME_PREFIX)
    }

    /// Returns whether the file is one of the script's own, rather than part of a package or of the runtime.
    pub fn is_own(&self) -> bool {
        !self.is_package() && !self.is_runtime()
    }

    /// Returns whether the file has a TypeScript extension.
    pub fn is_typescript(&self) -> bool {
        self.name.ends_with(".ts") || self.name.ends_with(".mts")
    }
}

/// The files of a program: the entry module, then its imports. Their offset ranges are separated by a gap of one, so
/// that the end of a file is not also the start of the next.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "Vec<Source>")]
pub struct Sources {
    files: Vec<Source>,
    /// The base offset of each file.
    bases: Vec<u32>,
}

impl Sources {
    /// Adds a file and returns its base offset.
    pub fn add(&mut self, source: Source) -> u32 {
        let last = self.files.last().zip(self.bases.last());
        let base = last.map_or(0, |(last, base)| base.saturating_add(extent(last)));
        self.files.push(source);
        self.bases.push(base);
        base
    }

    /// Iterates over the files, the entry module first.
    pub fn iter(&self) -> impl Iterator<Item = &Source> {
        self.files.iter()
    }

    /// Returns the number of files.
    pub fn len(&self) -> usize {
        self.files.len()
    }

    /// Returns whether there are no files.
    pub fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Returns the file at an index, with its base offset.
    pub fn file(&self, index: usize) -> Option<(&Source, u32)> {
        Some((self.files.get(index)?, *self.bases.get(index)?))
    }

    /// Returns the file, line and column of an offset, or `None` if there are no files.
    pub fn locate(&self, offset: u32) -> Option<(&Source, Position)> {
        let (source, base) = self.file_at(offset)?;
        Some((source, source.position(offset - base)))
    }

    /// Returns the text of a span, or an empty string if the span is not within one file.
    pub fn slice(&self, span: Span) -> &str {
        let Some((source, base)) = self.file_at(span.start) else {
            return "";
        };
        let end = span.end.saturating_sub(base);
        source.slice(Span::new(span.start - base, end))
    }

    /// Renames each file.
    pub fn rename(&mut self, name: impl Fn(&str) -> String) {
        for source in &mut self.files {
            source.name = name(&source.name);
        }
    }
}

/// Maps offsets to files.
pub trait Lookup {
    /// Returns the file that contains an offset, with its base offset. An offset past the end maps to the last file.
    fn file_at(&self, offset: u32) -> Option<(&Source, u32)>;
}

impl Lookup for Source {
    fn file_at(&self, _: u32) -> Option<(&Source, u32)> {
        Some((self, 0))
    }
}

impl Lookup for Sources {
    fn file_at(&self, offset: u32) -> Option<(&Source, u32)> {
        let after = self.bases.partition_point(|base| *base <= offset);
        self.file(after.checked_sub(1)?)
    }
}

impl Serialize for Sources {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.files.serialize(serializer)
    }
}

impl From<Vec<Source>> for Sources {
    fn from(files: Vec<Source>) -> Sources {
        let mut sources = Sources::default();
        for source in files {
            sources.add(source);
        }
        sources
    }
}

impl From<Source> for Sources {
    fn from(source: Source) -> Sources {
        Sources::from(vec![source])
    }
}

/// Returns the number of offsets that a file occupies.
fn extent(source: &Source) -> u32 {
    (source.text.len() as u32).saturating_add(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_have_consecutive_offsets() {
        let mut sources = Sources::default();
        assert_eq!(sources.locate(3), None);
        assert_eq!(sources.add(Source::new("a.js", "a\nb")), 0);
        assert_eq!(sources.add(Source::new("b.js", "")), 4);
        assert_eq!(sources.add(Source::new("c.js", "one\ntwo")), 5);
        let location = |offset| {
            let (source, position) = sources.locate(offset).unwrap();
            format!("{}:{}:{}", source.name, position.line, position.column)
        };
        assert_eq!(location(3), "a.js:2:2", "the end of a file belongs to it");
        assert_eq!(location(4), "b.js:1:1");
        assert_eq!(location(9), "c.js:2:1");
        assert_eq!(location(99), "c.js:2:4");
        assert_eq!(sources.slice(Span::new(9, 12)), "two");
        assert_eq!(
            sources.slice(Span::new(2, 12)),
            "",
            "a span cannot cover two files"
        );
        assert_eq!(sources.file(2).map(|(_, base)| base), Some(5));
        assert_eq!(sources.file(3), None);
    }

    #[test]
    fn positions_are_one_based_and_count_characters() {
        let source = Source::new("a.js", "a\néb\n");
        assert_eq!(source.position(0), Position { line: 1, column: 1 });
        assert_eq!(source.position(4), Position { line: 2, column: 2 });
        assert_eq!(source.position(99), Position { line: 3, column: 1 });
    }

    #[test]
    fn the_stem_names_a_default_export() {
        assert_eq!(Source::new("flows/transfer.ts", "").stem(), "transfer");
        assert!(Source::new("x.ts", "").is_typescript());
    }
}
