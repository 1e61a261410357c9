//! The bounds, direction and limit of a scan.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;

/// The parameters of a scan.
#[derive(Clone, Copy, Debug)]
pub struct Range<'a> {
    /// The first key of the range.
    pub from: &'a [u8],
    /// The first key above the range.
    pub until: Option<&'a [u8]>,
    /// Whether to scan backwards.
    pub back: bool,
    /// The maximum number of pairs.
    pub limit: usize,
}

impl<'a> Range<'a> {
    /// Creates an ascending scan.
    pub fn forward(from: &'a [u8], until: Option<&'a [u8]>, limit: usize) -> Self {
        Self {
            from,
            until,
            back: false,
            limit,
        }
    }

    /// Creates a descending scan.
    pub fn backward(from: &'a [u8], until: Option<&'a [u8]>, limit: usize) -> Self {
        Self {
            from,
            until,
            back: true,
            limit,
        }
    }

    /// Returns whether the scan cannot return anything. In that case, [`Range::bounds`] must not be used.
    pub fn is_empty(&self) -> bool {
        self.limit == 0 || self.until.is_some_and(|until| until <= self.from)
    }

    /// Returns the bounds for an ordered map.
    pub fn bounds(&self) -> (Bound<&'a [u8]>, Bound<&'a [u8]>) {
        let until = self.until.map_or(Bound::Unbounded, Bound::Excluded);
        (Bound::Included(self.from), until)
    }

    /// Returns whether `left` comes before `right` in the direction of the scan.
    pub(super) fn precedes<K: Ord + ?Sized>(&self, left: &K, right: &K) -> bool {
        if self.back {
            left > right
        } else {
            left < right
        }
    }

    /// Returns the entries of a map in this range and direction.
    pub fn of<'m, V>(
        &self,
        map: &'m BTreeMap<Bytes, V>,
    ) -> Box<dyn Iterator<Item = (&'m Bytes, &'m V)> + 'm> {
        if self.is_empty() {
            return Box::new(std::iter::empty());
        }
        let entries = map.range::<[u8], _>(self.bounds());
        if self.back {
            Box::new(entries.rev())
        } else {
            Box::new(entries)
        }
    }
}
