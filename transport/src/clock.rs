//! A hybrid logical clock, which never goes backwards and orders causes before their effects.
//!
//! `tick` and `merge` return a time later than every `HybridTime` passed to them. Callers supply the wall clock and
//! must reject times from peers that are too far ahead. Source: Kulkarni et al., "Logical Physical Clocks", 2014; here,
//! the physical and logical parts are packed into one number.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// Milliseconds since 1970 in the upper 48 bits and a counter in the lower 16. Ordered chronologically.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct HybridTime(u64);

const COUNTER_BITS: u32 = 16;

/// The largest number of milliseconds that fits: the year 10889.
pub const MILLIS_MAX: u64 = u64::MAX >> COUNTER_BITS;

/// A string is not a valid hybrid time.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid timestamp; expected decimal MILLISECONDS.COUNTER, at most {MILLIS_MAX}.65535")]
pub struct TimeError;

impl HybridTime {
    /// Creates a time from milliseconds since 1970, clamped to [`MILLIS_MAX`], and a counter.
    #[must_use]
    pub const fn new(millis: u64, counter: u16) -> Self {
        let millis = if millis > MILLIS_MAX {
            MILLIS_MAX
        } else {
            millis
        };
        Self(millis << COUNTER_BITS | counter as u64)
    }

    /// Creates a time from its packed form.
    #[must_use]
    pub const fn from_packed(packed: u64) -> Self {
        Self(packed)
    }

    /// Returns milliseconds and counter packed into one number with the same ordering.
    #[must_use]
    pub const fn packed(self) -> u64 {
        self.0
    }

    /// Returns the milliseconds since 1970.
    #[must_use]
    pub const fn millis(self) -> u64 {
        self.0 >> COUNTER_BITS
    }

    /// Returns the counter, which orders times within one millisecond.
    #[must_use]
    pub const fn counter(self) -> u16 {
        self.0 as u16
    }

    /// Returns the time of the next local event at wall clock `wall_ms`. It is later than `self` even if the wall clock
    /// went back. A full counter carries into the milliseconds.
    #[must_use]
    pub fn tick(self, wall_ms: u64) -> Self {
        Self(self.0.saturating_add(1)).max(Self::new(wall_ms, 0))
    }

    /// Returns the time of receiving a message stamped `seen`, which is later than both `self` and `seen`.
    #[must_use]
    pub fn merge(self, seen: Self, wall_ms: u64) -> Self {
        self.max(seen).tick(wall_ms)
    }

    /// Returns how many milliseconds this time is ahead of a wall clock, or 0.
    #[must_use]
    pub const fn ahead_ms(self, wall_ms: u64) -> u64 {
        self.millis().saturating_sub(wall_ms)
    }
}

impl fmt::Display for HybridTime {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}.{}", self.millis(), self.counter())
    }
}

impl FromStr for HybridTime {
    type Err = TimeError;

    fn from_str(text: &str) -> Result<Self, TimeError> {
        let (millis, counter) = text.split_once('.').ok_or(TimeError)?;
        let plain = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit());
        if !plain(millis) || !plain(counter) {
            return Err(TimeError);
        }
        let millis: u64 = millis.parse().map_err(|_| TimeError)?;
        let counter = counter.parse().map_err(|_| TimeError)?;
        if millis > MILLIS_MAX {
            return Err(TimeError);
        }
        Ok(Self::new(millis, counter))
    }
}

#[cfg(test)]
mod tests;
