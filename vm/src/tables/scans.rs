//! Scans ranges of keys, in stored rows that have changes on top.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::keys::OWN;
use super::row::{Entry, Row};

/// The number of entries to which a page grows while a scan passes over deleted rows.
const SKIPPED_PAGE: usize = 64;

/// A range of keys with a direction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    /// The lowest key.
    pub from: Vec<u8>,
    /// The first key above the range.
    pub until: Vec<u8>,
    /// Whether the highest key comes first.
    pub is_reversed: bool,
}

impl Span {
    /// Returns the span of all rows under their own keys.
    #[must_use]
    pub fn all_rows() -> Span {
        Span {
            from: vec![OWN],
            until: vec![OWN + 1],
            is_reversed: false,
        }
    }

    /// Returns the span of one key.
    #[must_use]
    pub fn of_key(key: &[u8]) -> Span {
        Span {
            from: key.to_vec(),
            until: [key, &[0]].concat(),
            is_reversed: false,
        }
    }

    /// Returns whether it has no keys.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.from >= self.until
    }

    /// Removes a key, and all that come before it.
    pub fn pass(&mut self, key: &[u8]) {
        if self.is_reversed {
            self.until = key.to_vec();
        } else {
            self.from = [key, &[0]].concat();
        }
    }

    /// Iterates over its part of a map, in its direction.
    pub fn within<'a, V>(
        &self,
        map: &'a BTreeMap<Bytes, V>,
    ) -> impl Iterator<Item = (&'a Bytes, &'a V)> + use<'a, V> {
        use std::ops::Bound::{Excluded, Included};
        let until = self.until.as_slice().max(&self.from);
        let mut entries = map.range::<[u8], _>((Included(&self.from[..]), Excluded(until)));
        let is_reversed = self.is_reversed;
        std::iter::from_fn(move || {
            if is_reversed {
                entries.next_back()
            } else {
                entries.next()
            }
        })
    }
}

/// Returns the first entries of a span. `stored` and then `changed` return the first of theirs, and a change takes precedence.
pub fn scan_with_changes(
    span: &Span,
    limit: usize,
    mut stored: impl FnMut(&Span, usize) -> Result<Vec<Entry>, String>,
    mut changed: impl FnMut(&Span, usize) -> Vec<(Bytes, Option<Row>)>,
) -> Result<Vec<Entry>, String> {
    let (mut rest, mut count, mut found) = (span.clone(), limit, Vec::new());
    while found.len() < limit && !rest.is_empty() {
        let page = stored(&rest, count)?;
        let changes = changed(&rest, count);
        if changes.is_empty() {
            found.extend(page);
            break;
        }
        // Beyond the last key of a full page, the other page alone says nothing.
        let ends = [
            page.get(count - 1).map(|it| &it.key),
            changes.get(count - 1).map(|it| &it.0),
        ];
        let ends = ends.into_iter().flatten().cloned();
        let end = if rest.is_reversed {
            ends.max()
        } else {
            ends.min()
        };
        let merged = BTreeMap::from_iter(
            page.into_iter()
                .map(|it| (it.key, Some(it.row)))
                .chain(changes),
        );
        for (key, row) in rest.within(&merged) {
            found.extend(row.clone().map(|row| Entry {
                key: key.clone(),
                row,
            }));
            if Some(key) == end.as_ref() {
                break;
            }
        }
        let Some(end) = end else { break };
        rest.pass(&end);
        count = (2 * count).min(limit.max(SKIPPED_PAGE));
    }
    found.truncate(limit);
    Ok(found)
}

/// Ranges of one table that are known to be empty. Without them, each read of a queue would pass over its deleted head.
#[derive(Debug, Default)]
pub struct Gaps(BTreeMap<(u8, bool), std::ops::Range<Vec<u8>>>);

impl Gaps {
    /// Runs a scan on the part of its span that can have entries, and remembers the range before its first one.
    pub fn scan<E>(
        &mut self,
        span: &Span,
        scan: impl FnOnce(&Span) -> Result<Vec<Entry>, E>,
    ) -> Result<Vec<Entry>, E> {
        let kind = (
            span.from.first().copied().unwrap_or_default(),
            span.is_reversed,
        );
        let mut rest = span.clone();
        if let Some(gap) = self.0.get(&kind) {
            if gap.contains(&rest.from) {
                rest.from.clone_from(&gap.end);
            }
            if gap.start < rest.until && rest.until <= gap.end {
                rest.until.clone_from(&gap.start);
            }
        }
        if rest.is_empty() {
            return Ok(Vec::new());
        }
        let found = scan(&rest)?;
        let gap = match found.first() {
            None => span.from.clone()..span.until.clone(),
            Some(first) if span.is_reversed => [&first.key[..], &[0]].concat()..span.until.clone(),
            Some(first) => span.from.clone()..first.key.to_vec(),
        };
        // The later pages of a scan from the edge must not replace its gap.
        let is_outer = |known: &std::ops::Range<Vec<u8>>| {
            if span.is_reversed {
                gap.end >= known.end
            } else {
                gap.start <= known.start
            }
        };
        if self.0.get(&kind).is_none_or(is_outer) {
            self.0.insert(kind, gap);
        }
        Ok(found)
    }

    /// Notes that a key has got a row.
    pub fn fill(&mut self, key: &[u8]) {
        for ((_, is_reversed), gap) in &mut self.0 {
            if gap.start.as_slice() <= key && key < gap.end.as_slice() {
                if *is_reversed {
                    gap.start = [key, &[0]].concat();
                } else {
                    gap.end = key.to_vec();
                }
            }
        }
    }
}
