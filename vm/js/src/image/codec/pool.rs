//! The encoding of an image's pool of strings. An entry with excerpts alternates between its own characters and
//! references to earlier entries.

use std::sync::Arc;

use super::{Decoded, Decoder, Writer};
use crate::data::DecodeError;
use crate::data::codec::write_text;
use crate::image::excerpts::{EXCERPTED_UNITS_MAX, Excerpt, Excerpts};
use crate::image::strings::{POOLED_UNITS_MIN, StringPool};
use crate::image::table::{Entry, Table};
use crate::text::Text;

/// The tag of an entry that has no excerpts, and of one that has.
const PLAIN: usize = 0;
const EXCERPTED: usize = 1;

impl Writer<'_, '_> {
    pub(super) fn pool(&mut self, pool: &StringPool) {
        self.count(pool.entries.entries.len());
        // Chunks of entries are cached by their address, which does not change with their excerpts.
        if pool.excerpts.is_empty() {
            return self.items(&pool.entries.entries, Writer::entry);
        }
        for entry in pool.entries.iter() {
            let key = entry.key.as_number().map(|key| key as u64);
            match key.and_then(|key| pool.excerpts.get(&key).zip(entry.value.as_text())) {
                None => self.entry(entry),
                Some((excerpts, text)) => {
                    self.slot(&entry.key);
                    self.slot(&Text::default().into());
                    self.count(EXCERPTED);
                    if self.out.is_segmented() {
                        self.shared(excerpts, |this| this.excerpted(text, excerpts));
                    } else {
                        self.excerpted(text, excerpts);
                    }
                }
            }
        }
    }

    fn excerpted(&mut self, text: &Text, excerpts: &Excerpts) {
        self.count(excerpts.ranges.len());
        let mut written = 0;
        for excerpt in &excerpts.ranges {
            write_text(&text.slice(written, excerpt.start), self.out);
            self.count(excerpt.source as usize);
            self.count(excerpt.source_start);
            self.count(excerpt.length);
            written = excerpt.start + excerpt.length;
        }
        write_text(&text.slice(written, text.len()), self.out);
    }
}

impl Decoder<'_> {
    pub(super) fn pool(&mut self) -> Decoded<StringPool> {
        let (mut entries, mut all_excerpts) = (Vec::new(), Vec::new());
        let mut units_left = EXCERPTED_UNITS_MAX;
        for _ in 0..self.bytes.length()? {
            let mut entry: Entry = self.entry()?;
            let number = entry.key.as_number().ok_or(DecodeError::Malformed)?;
            let key = number as u64;
            match std::mem::take(&mut entry.tag) as usize {
                PLAIN => {}
                EXCERPTED => {
                    let (text, excerpts) = self.excerpted(&mut units_left)?;
                    entry.value = text.into();
                    all_excerpts.push((key, Arc::new(excerpts)));
                }
                _ => return Err(DecodeError::Malformed),
            }
            let text = entry.value.as_text().ok_or(DecodeError::Malformed)?;
            let first_wide = text
                .is_wide()
                .then(|| text.iter_units().position(|unit| unit >= 128));
            let lengths =
                POOLED_UNITS_MIN.max(first_wide.flatten().map_or(0, |at| at + 1))..=text.len();
            let is_new = self.strings.insert(key, (text.clone(), lengths)).is_none();
            if !is_new || (key as f64).to_bits() != number.to_bits() {
                return Err(DecodeError::Malformed);
            }
            entries.push(entry);
        }
        StringPool::of(Table::of(entries.into()), all_excerpts).ok_or(DecodeError::Malformed)
    }

    fn excerpted(&mut self, units_left: &mut usize) -> Decoded<(Text, Excerpts)> {
        let (mut pieces, mut ranges, mut start) = (Vec::new(), Vec::new(), 0);
        for _ in 0..self.bytes.length()? {
            let own = self.bytes.text()?;
            let excerpt = Excerpt {
                start: start + own.len(),
                source: self.bytes.count()? as u64,
                source_start: self.bytes.count()?,
                length: self.bytes.count()?,
            };
            let end = excerpt.source_start.saturating_add(excerpt.length);
            let (source, _) = (self.strings.get(&excerpt.source))
                .filter(|(source, _)| end <= source.len() && excerpt.length <= *units_left)
                .ok_or(DecodeError::Malformed)?;
            *units_left -= excerpt.length;
            start = excerpt.start + excerpt.length;
            pieces.extend([own, source.slice(excerpt.source_start, end)]);
            ranges.push(excerpt);
        }
        pieces.push(self.bytes.text()?);
        let text = Text::join(pieces.iter());
        let entry_length = text.len();
        Ok((
            text,
            Excerpts {
                ranges,
                entry_length,
            },
        ))
    }

    pub(super) fn pooled_text(&mut self) -> Decoded<Text> {
        let (key, length) = (self.bytes.count()? as u64, self.bytes.count()?);
        let (entry, _) = (self.strings.get(&key))
            .filter(|(_, lengths)| lengths.contains(&length))
            .ok_or(DecodeError::Malformed)?;
        Ok(entry.pooled_prefix(length, key))
    }
}
