//! Records the source text of the values that `JSON.parse` reads, for the third argument of its reviver.

use crate::data::{Build, Data, PropertyTable};
use crate::image::{Attributes, Key, Slot, Table};
use crate::text::Text;

/// The values of a JSON text as they were parsed, each after its members.
#[derive(Default)]
pub(super) struct Sources(Vec<Record>);

struct Record {
    value: Slot,
    source: Source,
}

enum Source {
    Primitive(Text),
    /// The position of each member's record, by its key.
    Members(Table),
}

impl Sources {
    pub(super) fn root(&self) -> Option<usize> {
        self.0.len().checked_sub(1)
    }

    pub(super) fn value(&self, record: usize) -> &Slot {
        &self.0[record].value
    }

    pub(super) fn text(&self, record: usize) -> Option<&Text> {
        match &self.0[record].source {
            Source::Primitive(text) => Some(text),
            Source::Members(_) => None,
        }
    }

    pub(super) fn member(&self, record: usize, key: &Key) -> Option<usize> {
        match &self.0[record].source {
            Source::Members(members) => Some(members.get(key.slot())?.value.as_number()? as usize),
            Source::Primitive(_) => None,
        }
    }

    fn add(&mut self, value: Slot, source: Source) -> usize {
        self.0.push(Record { value, source });
        self.0.len() - 1
    }
}

/// Builds values with another builder, and records them.
pub(super) struct SourceBuilder<'a, B> {
    inner: B,
    text: &'a Text,
    /// The end of the previous primitive value.
    at: usize,
    sources: &'a mut Sources,
}

impl<'a, B> SourceBuilder<'a, B> {
    pub(super) fn new(inner: B, text: &'a Text, sources: &'a mut Sources) -> Self {
        SourceBuilder {
            inner,
            text,
            at: 0,
            sources,
        }
    }

    /// Returns the current character if it is ASCII, and otherwise any other one.
    fn peek(&self) -> Option<char> {
        Some(char::from(self.text.unit_at(self.at)?.min(0x80) as u8))
    }

    fn skip(&mut self, is_skipped: impl Fn(char) -> bool) {
        while self.peek().is_some_and(&is_skipped) {
            self.at += 1;
        }
    }

    /// Returns the text of the next primitive value, which the reader has already found to be valid.
    fn next_primitive(&mut self) -> Text {
        let is_separator = |it: char| it.is_ascii_whitespace() || "[]{},:".contains(it);
        loop {
            self.skip(is_separator);
            let start = self.at;
            if self.peek() != Some('"') {
                self.skip(|it| !is_separator(it));
                return self.text.slice(start, self.at);
            }
            self.at += 1;
            while let Some(character) = self.peek().filter(|it| *it != '"') {
                self.at += 1 + usize::from(character == '\\');
            }
            self.at += 1;
            let end = self.at;
            self.skip(|it| it.is_ascii_whitespace());
            let is_key = self.peek() == Some(':');
            if !is_key {
                return self.text.slice(start, end);
            }
        }
    }
}

impl<B: Build<Value = Slot>> Build for SourceBuilder<'_, B> {
    type Value = usize;

    fn scalar(&mut self, data: Data) -> usize {
        let source = Source::Primitive(self.next_primitive());
        self.sources.add(self.inner.scalar(data), source)
    }

    fn array(&mut self, items: Vec<usize>) -> Result<usize, String> {
        let mut members = Table::new();
        for (index, record) in (0u64..).zip(&items) {
            members.insert(
                Key::from(index).slot(),
                (*record as f64).into(),
                Attributes::NONE,
            );
        }
        let values = items.iter().map(|it| self.sources.value(*it).clone());
        let array = self.inner.array(values.collect())?;
        Ok(self.sources.add(array, Source::Members(members)))
    }

    fn object(&mut self, properties: PropertyTable<usize>) -> Result<usize, String> {
        let (mut members, mut values) = (Table::new(), PropertyTable::default());
        for (name, record) in properties.into_pairs() {
            members.insert(
                Key::from(name.clone()).slot(),
                (record as f64).into(),
                Attributes::NONE,
            );
            values.insert(name, self.sources.value(record).clone());
        }
        let object = self.inner.object(values)?;
        Ok(self.sources.add(object, Source::Members(members)))
    }
}
