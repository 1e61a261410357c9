//! Long strings that share their units, so that a loop of `+=` or of `slice` takes linear time.
//!
//! The results of successive appends are ranges of one *buffer*, which can be read at any time. Those of prepends, and
//! before semantics version 6 also of appends, are ranges of one *builder*. Reading any of them copies the builder once
//! and closes it. Starting a builder pays for that copy in advance, so reading a string never needs the meter.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::buffers::Buffered;
use super::{Hash, Stored, Text, Units};

/// The room in a new buffer, which saves a second copy if a few short pieces follow, as in a template.
const SPARE_BYTES: usize = 128;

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
    /// `None` if it was closed from the start.
    owner: Option<Owner>,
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

/// A range of shared units. If they are wide, the range has a unit that is not ASCII.
pub(super) struct Part {
    source: Source,
    pub(super) length: usize,
    pub(super) hash: Hash,
    role: Role,
}

#[derive(Clone)]
enum Source {
    Builder {
        builder: Arc<Builder>,
        /// Relative to the builder's first piece, so that prepending does not move it.
        start: isize,
    },
    /// Only the given interpreter appends for free.
    Buffer(Buffered, Option<Owner>),
}

#[derive(Clone)]
enum Role {
    Plain,
    /// This interpreter has made it without paying for its length, and other such strings start elsewhere.
    Cut(Owner),
    /// It is a prefix of the entry with this key in an image's pool of strings.
    Pooled(u64),
}

impl Owner {
    fn is(&self, other: &Owner) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

fn text_of(source: Source, length: usize, role: Role) -> Text {
    Text(Stored::Part(Arc::new(Part {
        source,
        length,
        hash: Hash::default(),
        role,
    })))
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
        let source = Source::Builder {
            builder: Arc::clone(self),
            start: -pieces.prepended.cast_signed(),
        };
        let role = match &self.owner {
            Some(owner) if pieces.prepended > 0 => Role::Cut(owner.clone()),
            _ => Role::Plain,
        };
        text_of(source, pieces.units, role)
    }
}

impl Part {
    /// Closes the builder, if there is one.
    #[inline(never)]
    pub(super) fn units(&self) -> Units<'_> {
        match &self.source {
            Source::Builder { builder, start } => {
                let (whole, prepended) = builder.whole();
                (whole.units()).range(prepended.wrapping_add_signed(*start), self.length)
            }
            Source::Buffer(buffered, _) => buffered.units(),
        }
    }

    pub(super) fn is_wide(&self) -> bool {
        match &self.source {
            Source::Builder { builder, .. } => builder.is_wide,
            Source::Buffer(buffered, _) => buffered.is_wide,
        }
    }
}

impl Text {
    #[inline]
    fn as_part(&self) -> Option<&Part> {
        match &self.0 {
            Stored::Part(part) => Some(part),
            _ => None,
        }
    }

    fn source_of(&self, offset: usize, length: usize) -> Source {
        match self.as_part().map(|part| &part.source) {
            Some(Source::Buffer(buffered, owner)) => {
                Source::Buffer(buffered.range(offset, length), owner.clone())
            }
            Some(Source::Builder { builder, start }) => Source::Builder {
                builder: Arc::clone(builder),
                start: start + offset.cast_signed(),
            },
            None => Source::Builder {
                builder: Arc::new(Builder {
                    owner: None,
                    is_wide: self.is_wide(),
                    pieces: Mutex::default(),
                    whole: OnceLock::from((self.clone(), 0)),
                }),
                start: offset.cast_signed(),
            },
        }
    }

    /// Concatenates two strings that are not empty in a new builder.
    pub(crate) fn start_builder(&self, other: &Text, end: End, owner: &Owner) -> Text {
        let builder = Arc::new(Builder {
            owner: Some(owner.clone()),
            is_wide: self.is_wide() || other.is_wide(),
            pieces: Mutex::default(),
            whole: OnceLock::new(),
        });
        builder.push(self, End::Back);
        builder.push(other, end)
    }

    /// Concatenates two strings in a new buffer.
    pub(crate) fn start_buffer(&self, other: &Text, owner: &Owner) -> Text {
        let buffered = Buffered::new([self.units(), other.units()], SPARE_BYTES);
        text_of(
            Source::Buffer(buffered, Some(owner.clone())),
            self.len() + other.len(),
            Role::Plain,
        )
    }

    /// Adds to the builder or buffer that ends with this string. Returns `None` if there is none that `owner` may extend.
    pub(crate) fn extend(&self, other: &Text, end: End, owner: &Owner) -> Option<Text> {
        let part = self.as_part()?;
        // `other` may belong to the same builder, which this closes.
        let units = other.units();
        let is_own = |known: &Option<Owner>| known.as_ref().is_some_and(|it| it.is(owner));
        match &part.source {
            Source::Builder { builder, .. } => {
                let is_open = is_own(&builder.owner)
                    && builder.whole.get().is_none()
                    && builder.pieces().units == part.length;
                (is_open && (builder.is_wide || !other.is_wide())).then(|| builder.push(other, end))
            }
            Source::Buffer(buffered, known) if end == End::Back && is_own(known) => {
                let source = Source::Buffer(buffered.append(units)?, known.clone());
                Some(text_of(
                    source,
                    part.length + other.len(),
                    part.role.clone(),
                ))
            }
            Source::Buffer(..) => None,
        }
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
        let role = if start > 0 || self.is_cut_by(owner) {
            Role::Cut(owner.clone())
        } else {
            Role::Plain
        };
        (
            Some(text_of(self.source_of(start, length), length, role)),
            examined,
        )
    }

    /// Returns whether `owner` has made this string by prepending, or by slicing off a start.
    pub(crate) fn is_cut_by(&self, owner: &Owner) -> bool {
        (self.as_part())
            .is_some_and(|part| matches!(&part.role, Role::Cut(known) if known.is(owner)))
    }

    /// Returns whether the string may keep more memory alive than its own.
    #[inline]
    pub(crate) fn is_part(&self) -> bool {
        self.as_part().is_some()
    }

    /// Returns whether its units are in a buffer, where they keep their address while the string grows.
    pub(crate) fn is_buffered(&self) -> bool {
        (self.as_part()).is_some_and(|part| matches!(part.source, Source::Buffer(..)))
    }

    /// Returns an equal string that keeps no other memory alive.
    pub(crate) fn detached(&self) -> Text {
        let Some(part) = self.as_part() else {
            return self.clone();
        };
        match (&part.source, part.units()) {
            (Source::Builder { builder, .. }, _) if builder.whole().0.len() == part.length => {
                builder.whole().0.clone()
            }
            (_, Units::Ascii(ascii)) => Text::ascii(ascii),
            (_, Units::Wide(wide)) => Text::wide(wide),
        }
    }

    /// Appends to an entry of a pool, in place if that is possible.
    pub(crate) fn grown(&self, units: Units<'_>) -> Text {
        let appended = match self.as_part().map(|part| &part.source) {
            Some(Source::Buffer(buffered, None)) => buffered.append(units),
            _ => None,
        };
        let buffered =
            appended.unwrap_or_else(|| Buffered::new([self.units(), units], SPARE_BYTES));
        text_of(
            Source::Buffer(buffered, None),
            self.len() + units.len(),
            Role::Plain,
        )
    }

    /// Returns a prefix of an entry of a pool. If the entry is wide, the prefix must have a unit that is not ASCII.
    pub(crate) fn pooled_prefix(&self, length: usize, key: u64) -> Text {
        text_of(self.source_of(0, length), length, Role::Pooled(key))
    }

    /// Returns the key that `pooled_prefix` was given. Only for a slot of a stored image is it the same on all replicas.
    #[inline]
    pub fn pool_key(&self) -> Option<u64> {
        match self.as_part()?.role {
            Role::Pooled(key) => Some(key),
            _ => None,
        }
    }

    /// Returns an equal string without a `pool_key`, in constant time.
    pub(crate) fn unpooled(&self) -> Text {
        match self.pool_key() {
            Some(_) => text_of(self.source_of(0, self.len()), self.len(), Role::Plain),
            None => self.clone(),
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
            for (at, text) in texts.into_iter().enumerate() {
                let plain = Text::from(format!("{start}{}", piece.repeat(at + 1)));
                assert_eq!(text.byte_size(), plain.byte_size());
                assert_eq!((&text, text.hash32()), (&plain, plain.hash32()));
                assert_eq!(text.detached(), plain);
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
            let inner = outer.share(3, 12, &owner).0.unwrap();
            assert_eq!(
                (&inner, inner.hash32()),
                (&text.slice(5, 17), text.slice(5, 17).hash32())
            );
            assert!(inner.extend(&"x".into(), End::Back, &owner).is_none());
            assert_eq!(inner.detached(), text.slice(5, 17));
            assert_eq!(text.share(0, 12, &owner).0.is_some(), !text.is_wide());
        }
    }

    #[test]
    fn a_buffer_is_extended_once_at_its_end_also_after_a_read() {
        for (start, piece) in [
            ("a long start", "word "),
            ("größer", "word "),
            ("größer", "é"),
        ] {
            let (owner, mut expected) = (Owner::default(), format!("{start}{piece}"));
            let mut text = Text::from(start).start_buffer(&piece.into(), &owner);
            for _ in 0..500 {
                assert_eq!(text, *expected);
                assert!(
                    text.extend(&piece.into(), End::Back, &Owner::default())
                        .is_none()
                );
                let longer = text.extend(&piece.into(), End::Back, &owner).unwrap();
                assert!(text.extend(&piece.into(), End::Back, &owner).is_none());
                assert_eq!(text, *expected);
                (text, expected) = (longer, expected + piece);
            }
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
