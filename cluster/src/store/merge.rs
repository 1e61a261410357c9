//! Merges layers of changes with a base during a scan.
//!
//! The result equals applying the layers to the base, oldest first, and then scanning. Only as many changes are
//! collected as the limit needs.

use bytes::Bytes;

pub use super::range::Range;
use super::{Key, Layer, Pair};

/// Returns the newest change per key from `layers` (newest first), in the range's order. Stops after `limit` puts,
/// which is enough for [`over`].
pub fn changes(layers: &[&Layer], range: &Range<'_>) -> Vec<(Bytes, Option<Bytes>)> {
    let mut found = Vec::new();
    let mut cursors: Vec<_> = layers
        .iter()
        .filter(|layer| !layer.is_empty())
        .map(|layer| layer.range(range).peekable())
        .collect();
    let mut puts = 0;
    while puts < range.limit {
        let mut next: Option<&Key> = None;
        for cursor in &mut cursors {
            if let Some(&(key, _)) = cursor.peek()
                && next.is_none_or(|best| range.precedes(key, best))
            {
                next = Some(key);
            }
        }
        let Some(key) = next else { break };
        let mut newest = None;
        for cursor in &mut cursors {
            if let Some((_, change)) = cursor.next_if(|(other, _)| *other == key) {
                newest = newest.or(Some(change));
            }
        }
        let change = newest.expect("the next key comes from a layer");
        puts += usize::from(change.is_some());
        found.push((key.bytes(), change.clone()));
    }
    found
}

/// Returns the first `limit` pairs of `base` with `changes` applied. Both must be in the range's order.
///
/// # Errors
///
/// The first error of `base` that affects the result.
pub fn over<E>(
    changes: Vec<(Bytes, Option<Bytes>)>,
    base: impl Iterator<Item = Result<Pair, E>>,
    range: &Range<'_>,
) -> Result<Vec<Pair>, E> {
    let mut pairs = Vec::new();
    let mut changes = changes.into_iter().peekable();
    let mut base = base.peekable();
    while pairs.len() < range.limit {
        let changed_first = match (changes.peek(), base.peek()) {
            (None, None) => break,
            (None, Some(_)) => false,
            (Some(_), None) => true,
            (Some(_), Some(Err(_))) => false,
            (Some((changed, _)), Some(Ok((key, _)))) => !range.precedes(key, changed),
        };
        if !changed_first {
            pairs.extend(base.next().transpose()?);
            continue;
        }
        let Some((key, change)) = changes.next() else {
            break;
        };
        base.next_if(|pair| matches!(pair, Ok((other, _)) if *other == key));
        pairs.extend(change.map(|value| (key, value)));
    }
    Ok(pairs)
}
