//! Memory to which units are appended while the earlier ones are being read.

use std::sync::{Arc, Mutex, PoisonError};

use append_only_bytes::{AppendOnlyBytes, BytesSlice};

use super::Units;

/// A range of a buffer. A full buffer is replaced by one of twice the size, so appending takes amortized constant time.
#[derive(Clone)]
pub(super) struct Buffered {
    buffer: Arc<Mutex<AppendOnlyBytes>>,
    bytes: BytesSlice,
    pub(super) is_wide: bool,
}

fn push(buffer: &mut AppendOnlyBytes, units: Units<'_>, is_wide: bool) {
    match units {
        Units::Ascii(ascii) if is_wide => {
            let wide: Vec<u16> = ascii.iter().copied().map(u16::from).collect();
            buffer.push_slice(bytemuck::cast_slice(&wide));
        }
        units => buffer.push_slice(units.as_bytes()),
    }
}

impl Buffered {
    /// Concatenates units in a new buffer that has `spare_bytes` left.
    pub(super) fn new(parts: [Units<'_>; 2], spare_bytes: usize) -> Buffered {
        let is_wide = parts.iter().any(|part| matches!(part, Units::Wide(_)));
        let size = (parts[0].len() + parts[1].len()) << u8::from(is_wide);
        let mut buffer = AppendOnlyBytes::with_capacity(size + spare_bytes + 1);
        // The allocator need not align bytes for 16-bit units.
        let start = buffer.as_bytes().as_ptr().addr() % 2;
        buffer.push_slice(&[0][..start]);
        parts
            .into_iter()
            .for_each(|part| push(&mut buffer, part, is_wide));
        Buffered {
            bytes: buffer.slice(start..),
            buffer: Arc::new(Mutex::new(buffer)),
            is_wide,
        }
    }

    #[inline]
    pub(super) fn units(&self) -> Units<'_> {
        if self.is_wide {
            Units::Wide(bytemuck::cast_slice(self.bytes.as_bytes()))
        } else {
            Units::Ascii(self.bytes.as_bytes())
        }
    }

    pub(super) fn range(&self, start: usize, length: usize) -> Buffered {
        let shift = u8::from(self.is_wide);
        Buffered {
            buffer: Arc::clone(&self.buffer),
            bytes: self
                .bytes
                .slice_clone(start << shift..(start + length) << shift),
            is_wide: self.is_wide,
        }
    }

    /// Appends in amortized constant time. Returns `None` if other units already follow, or these need wider ones.
    pub(super) fn append(&self, units: Units<'_>) -> Option<Buffered> {
        let mut buffer = self.buffer.lock().unwrap_or_else(PoisonError::into_inner);
        if buffer.len() != self.bytes.end() || matches!(units, Units::Wide(_)) && !self.is_wide {
            return None;
        }
        if units.len() << u8::from(self.is_wide) > buffer.capacity() - buffer.len() {
            // As if the units had fitted, no other string may append here. Callers cannot tell the two cases apart.
            *buffer = AppendOnlyBytes::new();
            return Some(Buffered::new([self.units(), units], self.bytes.len()));
        }
        push(&mut buffer, units, self.is_wide);
        Some(Buffered {
            buffer: Arc::clone(&self.buffer),
            bytes: buffer.slice(self.bytes.start()..),
            is_wide: self.is_wide,
        })
    }
}
