//! Long strings that share their units, so that a loop of `+=` or of `slice` takes linear time.
//!
//! The results of successive appends are prefixes of one builder. Reading any of them copies the builder once and closes
//! it. Starting a builder pays for that copy in advance, so reading a string never needs the meter. A slice is a part of
//! a closed builder.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Hash, Stored, Text, Units};

/// Identifies an interpreter. Only its creator appends to a builder, so that the cost of a turn does not depend on
/// whether a replica has decoded a string or still holds it from an earlier turn.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owner(Arc<()>);

struct Builder {
    owner: Owner,
    is_wide: bool,
    pieces: Mutex<Pieces>,
    whole: OnceLock<Text>,
}

#[derive(Default)]
struct Pieces {
    texts: Vec<Text>,
    units: usize,
}

/// A range of a builder's units. If the builder has a unit that is not ASCII, so does the range.
pub(super) struct Part {
    builder: Arc<Builder>,
    start: usize,
    pub(super) length: usize,
    pub(super) hash: Hash,
}

impl Builder {
    fn pieces(&self) -> MutexGuard<'_, Pieces> {
        self.pieces.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn whole(&self) -> &Text {
        self.whole
            .get_or_init(|| Text::join(std::mem::take(&mut *self.pieces()).texts.iter()))
    }

    fn push(self: &Arc<Builder>, text: &Text) -> Text {
        // Closing the part's own builder first keeps `whole` from recursing.
        text.units();
        let mut pieces = self.pieces();
        pieces.units += text.len();
        pieces.texts.push(text.clone());
        Text(Stored::Part(Arc::new(Part {
            builder: Arc::clone(self),
            start: 0,
            length: pieces.units,
            hash: Hash::default(),
        })))
    }
}

impl Part {
    #[inline(never)]
    pub(super) fn units(&self) -> Units<'_> {
        match self.builder.whole().units() {
            Units::Ascii(ascii) => Units::Ascii(&ascii[self.start..][..self.length]),
            Units::Wide(wide) => Units::Wide(&wide[self.start..][..self.length]),
        }
    }

    pub(super) fn is_wide(&self) -> bool {
        self.builder.is_wide
    }
}

impl Text {
    /// Concatenates two strings that are not empty in a new builder.
    pub(crate) fn start_builder(&self, other: &Text, owner: &Owner) -> Text {
        let builder = Arc::new(Builder {
            owner: owner.clone(),
            is_wide: self.is_wide() || other.is_wide(),
            pieces: Mutex::default(),
            whole: OnceLock::new(),
        });
        builder.push(self);
        builder.push(other)
    }

    /// Appends to the builder of which this string is the end. Returns `None` if there is none that `owner` may extend.
    pub(crate) fn append(&self, other: &Text, owner: &Owner) -> Option<Text> {
        let Stored::Part(part) = &self.0 else {
            return None;
        };
        // `other` may belong to the same builder, which this closes.
        other.units();
        let builder = &part.builder;
        let is_open = Arc::ptr_eq(&builder.owner.0, &owner.0)
            && builder.whole.get().is_none()
            && builder.pieces().units == part.length;
        (is_open && (builder.is_wide || !other.is_wide())).then(|| builder.push(other))
    }

    /// Returns a range without copying it, and the number of units that were examined. Returns no string if the range is
    /// ASCII and this string is not, because equal strings must have the same kind of units.
    pub(crate) fn share(
        &self,
        start: usize,
        length: usize,
        owner: &Owner,
    ) -> (Option<Text>, usize) {
        let mut examined = 0;
        if let Units::Wide(wide) = self.units() {
            let range = &wide[start..][..length];
            let mut from_both_ends = range.iter().zip(range.iter().rev());
            match from_both_ends.position(|(first, last)| first | last >= 128) {
                Some(distance) => examined = distance,
                None => return (None, length),
            }
        }
        let (builder, start) = match &self.0 {
            Stored::Part(part) => (Arc::clone(&part.builder), part.start + start),
            _ => {
                let builder = Builder {
                    owner: owner.clone(),
                    is_wide: self.is_wide(),
                    pieces: Mutex::default(),
                    whole: OnceLock::from(self.clone()),
                };
                (Arc::new(builder), start)
            }
        };
        let hash = Hash::default();
        let part = Part {
            builder,
            start,
            length,
            hash,
        };
        (Some(Text(Stored::Part(Arc::new(part)))), examined)
    }

    /// Replaces a part with a plain string, so that storing it does not keep the rest of its builder in memory.
    #[inline]
    pub(crate) fn detach(&mut self) {
        if let Stored::Part(part) = &self.0 {
            *self = part
                .builder
                .whole()
                .slice(part.start, part.start + part.length);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_equal_the_plain_strings() {
        for (start, piece) in [
            ("a long start", "x"),
            ("a long start", "é"),
            ("größer", "plain"),
        ] {
            let owner = Owner::default();
            let mut texts = vec![Text::from(start).start_builder(&piece.into(), &owner)];
            for at in 0..5 {
                texts.push(texts[at].append(&piece.into(), &owner).unwrap());
            }
            for (at, mut text) in texts.into_iter().enumerate() {
                let plain = Text::from(format!("{start}{}", piece.repeat(at + 1)));
                assert_eq!(text.byte_size(), plain.byte_size());
                assert_eq!((&text, text.hash32()), (&plain, plain.hash32()));
                text.detach();
                assert_eq!(text, plain);
            }
        }
    }

    #[test]
    fn shared_ranges_equal_the_copied_ones() {
        let owner = Owner::default();
        for text in ["0123456789abcdefghij", "0123456789abcdéfghij"].map(Text::from) {
            let outer = text.share(2, 17, &owner).0.unwrap();
            let mut inner = outer.share(3, 12, &owner).0.unwrap();
            assert_eq!(
                (&inner, inner.hash32()),
                (&text.slice(5, 17), text.slice(5, 17).hash32())
            );
            assert!(inner.append(&"x".into(), &owner).is_none());
            inner.detach();
            assert_eq!(inner, text.slice(5, 17));
            assert_eq!(text.share(0, 12, &owner).0.is_some(), !text.is_wide());
        }
    }

    #[test]
    fn only_the_owner_extends_the_end_of_an_unread_builder() {
        let (owner, x) = (Owner::default(), Text::from("x"));
        let first = Text::from("a long start").start_builder(&x, &owner);
        assert!(first.append(&x, &Owner::default()).is_none());
        assert!(first.append(&"é".into(), &owner).is_none());
        let second = first.append(&x, &owner).unwrap();
        assert!(first.append(&x, &owner).is_none());
        assert!(second.append(&second, &owner).is_none());
        assert!(second.append(&x, &owner).is_none());
    }
}
