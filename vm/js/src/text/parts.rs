//! Long strings that share their units, so that a loop of `+=` or of `slice` takes linear time.
//!
//! The results of successive appends and prepends are ranges of one builder. Reading any of them copies the builder once and closes
//! it. Starting a builder pays for that copy in advance, so reading a string never needs the meter. A slice is a part of
//! a closed builder.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Hash, Stored, Text, Units};

/// Identifies an interpreter. Only its creator appends to a builder, so that the cost of a turn does not depend on
/// whether a replica has decoded a string or still holds it from an earlier turn.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owner(Arc<()>);

/// The end of a string at which a piece is added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum End {
    Front,
    Back,
}

struct Builder {
    owner: Owner,
    is_wide: bool,
    pieces: Mutex<Pieces>,
    /// The closed builder, and the number of units that were prepended.
    whole: OnceLock<(Text, usize)>,
}

#[derive(Default)]
struct Pieces {
    texts: VecDeque<Text>,
    units: usize,
    prepended: usize,
}

/// A range of a builder's units. If the builder has a unit that is not ASCII, so does the range.
pub(super) struct Part {
    builder: Arc<Builder>,
    /// Relative to the builder's first piece, so that prepending does not move it.
    start: isize,
    pub(super) length: usize,
    pub(super) hash: Hash,
}

impl Builder {
    fn pieces(&self) -> MutexGuard<'_, Pieces> {
        self.pieces.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn whole(&self) -> &(Text, usize) {
        self.whole.get_or_init(|| {
            let pieces = std::mem::take(&mut *self.pieces());
            (Text::join(pieces.texts.iter()), pieces.prepended)
        })
    }

    fn push(self: &Arc<Builder>, text: &Text, end: End) -> Text {
        // Closing the part's own builder first keeps `whole` from recursing.
        text.units();
        let mut pieces = self.pieces();
        pieces.units += text.len();
        match end {
            End::Back => pieces.texts.push_back(text.clone()),
            End::Front => {
                pieces.texts.push_front(text.clone());
                pieces.prepended += text.len();
            }
        }
        Text(Stored::Part(Arc::new(Part {
            builder: Arc::clone(self),
            start: -pieces.prepended.cast_signed(),
            length: pieces.units,
            hash: Hash::default(),
        })))
    }
}

impl Part {
    /// Closes the builder, and returns its string with the position of this part.
    fn locate(&self) -> (&Text, usize) {
        let (whole, prepended) = self.builder.whole();
        (whole, prepended.wrapping_add_signed(self.start))
    }

    #[inline(never)]
    pub(super) fn units(&self) -> Units<'_> {
        let (whole, start) = self.locate();
        match whole.units() {
            Units::Ascii(ascii) => Units::Ascii(&ascii[start..][..self.length]),
            Units::Wide(wide) => Units::Wide(&wide[start..][..self.length]),
        }
    }

    pub(super) fn is_wide(&self) -> bool {
        self.builder.is_wide
    }
}

impl Text {
    /// Concatenates two strings that are not empty in a new builder.
    pub(crate) fn start_builder(&self, other: &Text, end: End, owner: &Owner) -> Text {
        let builder = Arc::new(Builder {
            owner: owner.clone(),
            is_wide: self.is_wide() || other.is_wide(),
            pieces: Mutex::default(),
            whole: OnceLock::new(),
        });
        builder.push(self, End::Back);
        builder.push(other, end)
    }

    /// Adds to the builder of which this string is the whole. Returns `None` if there is none that `owner` may extend.
    pub(crate) fn extend(&self, other: &Text, end: End, owner: &Owner) -> Option<Text> {
        let Stored::Part(part) = &self.0 else {
            return None;
        };
        // `other` may belong to the same builder, which this closes.
        other.units();
        let builder = &part.builder;
        let is_open = Arc::ptr_eq(&builder.owner.0, &owner.0)
            && builder.whole.get().is_none()
            && builder.pieces().units == part.length;
        (is_open && (builder.is_wide || !other.is_wide())).then(|| builder.push(other, end))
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
            Stored::Part(part) => (Arc::clone(&part.builder), part.start + start.cast_signed()),
            _ => {
                let builder = Builder {
                    owner: owner.clone(),
                    is_wide: self.is_wide(),
                    pieces: Mutex::default(),
                    whole: OnceLock::from((self.clone(), 0)),
                };
                (Arc::new(builder), start.cast_signed())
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
            let (whole, start) = part.locate();
            *self = whole.slice(start, start + part.length);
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
            let mut texts = vec![Text::from(start).start_builder(&piece.into(), End::Back, &owner)];
            for at in 0..5 {
                texts.push(texts[at].extend(&piece.into(), End::Back, &owner).unwrap());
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
    fn earlier_results_are_unchanged_by_pieces_at_either_end() {
        let owner = Owner::default();
        let first = Text::from("a long start").start_builder(&"<".into(), End::Front, &owner);
        let second = first.extend(&">".into(), End::Back, &owner).unwrap();
        let third = second.extend(&"[[".into(), End::Front, &owner).unwrap();
        assert_eq!(first, Text::from("<a long start"));
        assert_eq!(
            second.share(1, 12, &owner).0.unwrap(),
            Text::from("a long start")
        );
        assert_eq!(third, Text::from("[[<a long start>"));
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
            assert!(inner.extend(&"x".into(), End::Back, &owner).is_none());
            inner.detach();
            assert_eq!(inner, text.slice(5, 17));
            assert_eq!(text.share(0, 12, &owner).0.is_some(), !text.is_wide());
        }
    }

    #[test]
    fn only_the_owner_extends_the_end_of_an_unread_builder() {
        let (owner, x) = (Owner::default(), Text::from("x"));
        let first = Text::from("a long start").start_builder(&x, End::Back, &owner);
        assert!(first.extend(&x, End::Back, &Owner::default()).is_none());
        assert!(first.extend(&"é".into(), End::Back, &owner).is_none());
        let second = first.extend(&x, End::Back, &owner).unwrap();
        assert!(first.extend(&x, End::Back, &owner).is_none());
        assert!(second.extend(&second, End::Back, &owner).is_none());
        assert!(second.extend(&x, End::Back, &owner).is_none());
    }
}
