//! Maps store keys to keyspace keys, preserving their order and reserving one key for [`INDEX`].
//!
//! A key of only zero bytes is stored with one more zero byte. This preserves the order and frees the key `[0]` for
//! `INDEX`. It is also why the maximum key length is one byte less than fjall's.

use std::borrow::Cow;
use std::ops::Bound;

use cluster::store::KeyRange;
use cluster::store::merge::Range;

/// The reserved key whose value is the raft log index of the last stored commit. A group that was split off
/// uses its split key instead.
pub(super) const INDEX: &[u8] = &[0];

/// The smallest stored form of a store key.
const FIRST: &[u8] = &[0, 0];

type Bounds<'a> = (Bound<Cow<'a, [u8]>>, Bound<Cow<'a, [u8]>>);

/// Returns the stored form of a key. The empty key never has a value.
pub(super) fn stored(key: &[u8]) -> Cow<'_, [u8]> {
    if !key.is_empty() && key.iter().all(|byte| *byte == 0) {
        return Cow::Owned(vec![0; key.len() + 1]);
    }
    Cow::Borrowed(key)
}

/// The inverse of [`stored`]. Must not be called with [`INDEX`].
pub(super) fn original(stored: &[u8]) -> &[u8] {
    if stored.iter().all(|byte| *byte == 0) {
        stored.get(1..).unwrap_or_default()
    } else {
        stored
    }
}

/// Returns the stored bounds of the part of a scan that lies in the `owned` keys, or `None` if there is no such part.
pub(super) fn bounds<'a>(range: &Range<'a>, owned: &'a KeyRange) -> Option<Bounds<'a>> {
    let until = range.until.into_iter().chain(owned.until.as_deref()).min();
    let start = range.from.max(&owned.after);
    if range.limit == 0 || until.is_some_and(|until| until <= start) {
        return None;
    }
    let from = match start {
        [] => Bound::Included(Cow::Borrowed(FIRST)),
        start if *start == *owned.after => Bound::Excluded(stored(start)),
        start => Bound::Included(stored(start)),
    };
    let until = until.map_or(Bound::Unbounded, |until| Bound::Excluded(stored(until)));
    Some((from, until))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All keys of up to four bytes made of 0, 1 and 255.
    fn keys() -> Vec<Vec<u8>> {
        let mut keys: Vec<Vec<u8>> = vec![Vec::new()];
        let mut start = 0;
        for _ in 0..4 {
            let end = keys.len();
            for at in start..end {
                for byte in [0, 1, 255] {
                    let mut longer = keys[at].clone();
                    longer.push(byte);
                    keys.push(longer);
                }
            }
            start = end;
        }
        keys.remove(0);
        keys.sort();
        keys
    }

    #[test]
    fn stored_keys_keep_their_order_round_trip_and_avoid_the_index() {
        let keys = keys();
        assert_eq!(keys.len(), 120);
        for pair in keys.windows(2) {
            assert!(stored(&pair[0]) < stored(&pair[1]), "{pair:?}");
        }
        assert!(stored(b"").is_empty());
        for key in &keys {
            assert_eq!(original(&stored(key)), &key[..]);
            assert!(&*stored(key) > INDEX, "{key:?}");
        }
    }

    #[test]
    fn bounds_hold_the_keys_of_a_range_and_never_the_index() {
        let keys = keys();
        let some = [
            &b""[..],
            b"\0",
            b"\0\0",
            b"\0\0\0\0",
            b"\0\x01",
            b"\x01",
            b"\xff\0",
        ];
        for from in some {
            for until in some.into_iter().map(Some).chain([None]) {
                let range = Range::forward(from, until, 1);
                if range.is_empty() {
                    continue;
                }
                let whole = KeyRange::default();
                let (lower, upper) = bounds(&range, &whole).unwrap();
                let inside = |key: &[u8]| {
                    let below = matches!(&lower, Bound::Included(from) if key < &**from);
                    let above = matches!(&upper, Bound::Excluded(until) if key >= &**until);
                    !below && !above
                };
                assert!(!inside(INDEX));
                for key in &keys {
                    let wanted = &key[..] >= from && until.is_none_or(|until| &key[..] < until);
                    assert_eq!(inside(&stored(key)), wanted, "{key:?} in {range:?}");
                }
            }
        }
    }
}
