//! Reads units and code points from ASCII or UTF-16 input, in both directions. A lone surrogate counts as a code point.

/// The UTF-16 units of a string.
pub(super) trait UnitsOf: Copy {
    fn count(self) -> usize;
    /// Returns the unit at a position, which must be in bounds.
    fn unit(self, at: usize) -> u32;
}

impl UnitsOf for &[u8] {
    #[inline]
    fn count(self) -> usize {
        self.len()
    }

    #[inline]
    fn unit(self, at: usize) -> u32 {
        u32::from(self[at])
    }
}

impl UnitsOf for &[u16] {
    #[inline]
    fn count(self) -> usize {
        self.len()
    }

    #[inline]
    fn unit(self, at: usize) -> u32 {
        u32::from(self[at])
    }
}

fn is_high(unit: u32) -> bool {
    (0xD800..0xDC00).contains(&unit)
}

fn is_low(unit: u32) -> bool {
    (0xDC00..0xE000).contains(&unit)
}

/// Returns the character at a position and the position after it, or `None` at the end.
#[inline]
pub(super) fn next<U: UnitsOf>(units: U, at: usize, by_code_points: bool) -> Option<(u32, usize)> {
    if at >= units.count() {
        return None;
    }
    let unit = units.unit(at);
    if by_code_points && is_high(unit) && at + 1 < units.count() && is_low(units.unit(at + 1)) {
        return Some((joined(unit, units.unit(at + 1)), at + 2));
    }
    Some((unit, at + 1))
}

/// Returns the character before a position and its start position, or `None` at the start.
#[inline]
pub(super) fn previous<U: UnitsOf>(
    units: U,
    at: usize,
    by_code_points: bool,
) -> Option<(u32, usize)> {
    if at == 0 {
        return None;
    }
    let unit = units.unit(at - 1);
    if by_code_points && is_low(unit) && at >= 2 && is_high(units.unit(at - 2)) {
        return Some((joined(units.unit(at - 2), unit), at - 2));
    }
    Some((unit, at - 1))
}

fn joined(high: u32, low: u32) -> u32 {
    0x10000 + ((high - 0xD800) << 10) + (low - 0xDC00)
}
