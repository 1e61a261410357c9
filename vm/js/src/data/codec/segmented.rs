//! Writes the encoding of large data in [segments](crate::segments). The bytes are those of the plain encoder.

use std::mem::{self, Discriminant};
use std::sync::Arc;

use super::{Out, write, write_count, write_text};
use crate::data::{Data, ObjectData};
use crate::segments::{Output, PART_BYTES_MIN, PartKey};
use crate::text::{Text, Units};

/// The length of the segments of a string that is being appended to.
const BLOCK_UNITS: usize = 4096;

/// The number of consecutive items of an array, map or set that form a part.
const PART_ITEMS: usize = 128;

impl Data {
    /// Returns whether the value is large enough for its own segments.
    pub fn is_segmented(&self) -> bool {
        self.shape().byte_count as usize >= PART_BYTES_MIN
    }

    /// Appends the same bytes as `Serialize`. The output must be segmented.
    pub fn serialize_segments(&self, out: &mut Output<'_>) {
        if self.is_segmented() {
            out.length_prefixed(|out| write_data(self, out));
        } else {
            out.serialize(self);
        }
    }
}

/// Like [`write_text`], but a long string gets its own segment if the output is segmented.
#[inline]
pub(crate) fn write_shared_text(text: &Text, out: &mut Output<'_>) {
    if !out.is_segmented() || text.byte_size() < PART_BYTES_MIN {
        return write_text(text, out);
    }
    if text.is_buffered() {
        return write_growing_text(text, out);
    }
    if let Some(part) = out.begin_part(PartKey::Address(text.identity()), |_| true) {
        write_text(text, out);
        out.end_part(part, text.clone(), 0);
    }
}

/// Gives each full block of a string its own segment, so that an append rewrites only the last one.
fn write_growing_text(text: &Text, out: &mut Output<'_>) {
    write_count(text.len() << 1 | usize::from(text.is_wide()), out);
    for start in (0..text.len()).step_by(BLOCK_UNITS) {
        let block = text
            .units()
            .range(start, BLOCK_UNITS.min(text.len() - start));
        let write = |out: &mut Output<'_>| match block {
            Units::Ascii(ascii) => out.extend_from_slice(ascii),
            Units::Wide(wide) => out.extend(wide.iter().flat_map(|unit| unit.to_le_bytes())),
        };
        let key = PartKey::Address(block.as_bytes().as_ptr().addr() as u64);
        if block.len() < BLOCK_UNITS {
            write(out);
        } else if let Some(part) = out.begin_part(key, |_| true) {
            write(out);
            out.end_part(part, text.clone(), 0);
        }
    }
}

fn write_data(data: &Data, out: &mut Output<'_>) {
    match data {
        _ if !data.is_segmented() => write_plain(data, out),
        Data::Text(text) => {
            out.push(6);
            write_shared_text(text, out);
        }
        Data::Array(array) if array.named().is_none() => {
            let items = array.items();
            write_collection(array, (7, items.len()), items.iter(), out);
        }
        Data::Object(object) => out.shared(object, |out| write_object(object, out)),
        Data::Map(map) => {
            let items = map.entries().iter().flat_map(|(key, value)| [key, value]);
            write_collection(map, (11, map.entries().len()), items, out);
        }
        Data::Set(set) => write_collection(set, (12, set.values().len()), set.values().iter(), out),
        _ => write_plain(data, out),
    }
}

fn write_plain(data: &Data, out: &mut Output<'_>) {
    let mut plain = Out {
        bytes: mem::take(&mut **out),
        is_compact: false,
    };
    write(data, &mut plain);
    **out = plain.bytes;
}

fn write_object(object: &ObjectData, out: &mut Output<'_>) {
    let write_property = |key: &Text, value: &Data, out: &mut Output<'_>| {
        write_text(key, out);
        write_data(value, out);
    };
    let properties = object.properties();
    out.push(8);
    write_count(properties.len(), out);
    let Some(chunks) = properties.ordered_chunks() else {
        let properties = properties.iter();
        return properties.for_each(|(key, value)| write_property(key, value, out));
    };
    for chunk in chunks {
        out.shared(chunk, |out| {
            let properties = chunk.iter().flatten();
            properties.for_each(|(key, value)| write_property(key, value, out));
        });
    }
}

/// Writes an array, map or set. Modified copies of these share their items but not their storage, so a run of items
/// is recognised by comparing each with the cached one.
fn write_collection<'a, T: Send + Sync + 'static>(
    collection: &Arc<T>,
    (tag, count): (u8, usize),
    items: impl Iterator<Item = &'a Data>,
    out: &mut Output<'_>,
) {
    let Some(whole) = out.begin_part(PartKey::of(collection), |_| true) else {
        return;
    };
    out.push(tag);
    write_count(count, out);
    let items: Vec<&Data> = items.collect();
    if items.len() > PART_ITEMS {
        (0..)
            .zip(items.chunks(PART_ITEMS))
            .for_each(|(number, run)| write_run(number, run, out));
    } else {
        items.iter().for_each(|item| write_data(item, out));
    }
    let storage_bytes = items.len() * size_of::<Data>();
    out.end_part(whole, Arc::clone(collection), storage_bytes);
}

fn write_run(number: u64, run: &[&Data], out: &mut Output<'_>) {
    let ends = run.first().into_iter().chain(run.last());
    let hash = ends.fold(number, |hash, item| {
        let word = identity(item).map_or(0, |(_, word)| word);
        hash.wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31) ^ word
    });
    let is_same = |(known, item): (&Data, &&Data)| match (identity(known), identity(item)) {
        (None, None) => known == *item,
        (known, item) => known == item,
    };
    let part = out.begin_part(PartKey::Hash(hash), |owner| {
        let known = owner.downcast_ref::<Vec<Data>>();
        known.is_some_and(|known| known.len() == run.len() && known.iter().zip(run).all(is_same))
    });
    if let Some(part) = part {
        run.iter().for_each(|item| write_data(item, out));
        let owner: Vec<Data> = run.iter().copied().cloned().collect();
        out.end_part(part, owner, run.len() * size_of::<Data>());
    }
}

/// Returns a value's kind with its bits or address, or `None` if it is inline and `==` compares it exactly.
fn identity(data: &Data) -> Option<(Discriminant<Data>, u64)> {
    let word = match data {
        Data::Undefined | Data::Null | Data::Boolean(_) | Data::Symbolic(_) => return None,
        Data::Number(number) | Data::Date(number) => number.to_bits(),
        Data::Text(text) => text.identity(),
        Data::Array(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Object(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Error(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Map(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Set(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::RegExp(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Address(shared) => Arc::as_ptr(shared).addr() as u64,
        Data::Function(shared) => Arc::as_ptr(shared).addr() as u64,
    };
    Some((mem::discriminant(data), word))
}
