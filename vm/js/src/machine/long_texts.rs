//! Concatenates and slices long strings without copying them, and meters that.

use super::Machine;
use super::arithmetic::TEXT_UNITS_MAX;
use crate::data::value::Value;
use crate::error::Trap;
use crate::text::{End, Text};

/// The length from which sharing a string is cheaper than copying it, and the memory that each shared part takes.
const SHARED_UNITS_MIN: usize = 256;
const PART_BYTES: usize = 32;

impl<'p> Machine<'p> {
    /// Returns whether a string of this length is shared instead of copied.
    #[inline]
    pub(crate) fn shares_text(&self, units: usize) -> bool {
        units >= SHARED_UNITS_MIN && self.is_standard() && self.semantics.appends_in_place()
    }

    /// Concatenates without copying the longer string. Only the start of a builder or buffer pays for that part.
    #[cold]
    pub(super) fn append_text(&mut self, left: &Text, right: &Text) -> Result<Value<'p>, Trap> {
        let units = left.len() + right.len();
        let (long, short, end) = if left.len() >= right.len() {
            (left, right, End::Back)
        } else {
            (right, left, End::Front)
        };
        if short.is_empty() {
            return Ok(self.text(long.clone()));
        }
        if units > TEXT_UNITS_MAX {
            return Err(self.range_error("Invalid string length"));
        }
        let has_buffers = self.semantics.shares_strings();
        let owner = self.heap.nodes.owner.get_or_insert_default();
        let (text, paid) = match long.extend(short, end, owner) {
            Some(text) => (text, short.len()),
            None if has_buffers && end == End::Back => (long.start_buffer(short, owner), units),
            None => (long.start_builder(short, end, owner), units),
        };
        self.charge_concat(paid, PART_BYTES + (paid << u8::from(text.is_wide())))?;
        Ok(self.text(text))
    }

    /// Returns a range of a string without copying it, if that is possible.
    #[cold]
    pub(crate) fn share_text(
        &mut self,
        text: &Text,
        start: usize,
        length: usize,
    ) -> Result<Option<Value<'p>>, Trap> {
        let (part, examined) =
            text.share(start, length, self.heap.nodes.owner.get_or_insert_default());
        self.spend(examined as u64 / 8)?;
        self.charge(3 * PART_BYTES)?;
        Ok(part.map(|part| self.text(part)))
    }
}
