//! Strings that a script builds by appending, so that a loop of `+=` takes linear time.
//!
//! The results of successive appends are prefixes of one builder. Reading any of them copies the builder once and closes
//! it. Starting a builder pays for that copy in advance, so reading a string never needs the meter.

use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use super::{Hash, Stored, Text, Units};

/// Identifies an interpreter. Only its creator appends to a builder, so that the cost of a turn does not depend on
/// whether a replica has decoded a string or still holds it from an earlier turn.
#[derive(Clone, Debug, Default)]
pub(crate) struct Owner(Arc<()>);

struct Builder {
    owner: Owner,
    is_wide: bool,
    parts: Mutex<Parts>,
    whole: OnceLock<Text>,
}

#[derive(Default)]
struct Parts {
    texts: Vec<Text>,
    units: usize,
}

/// The first `length` units of a builder.
pub(super) struct Prefix {
    builder: Arc<Builder>,
    pub(super) length: usize,
    pub(super) hash: Hash,
}

impl Builder {
    fn parts(&self) -> MutexGuard<'_, Parts> {
        self.parts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn whole(&self) -> &Text {
        self.whole
            .get_or_init(|| Text::join(std::mem::take(&mut *self.parts()).texts.iter()))
    }

    fn push(self: &Arc<Builder>, text: &Text) -> Text {
        // Closing the part's own builder first keeps `whole` from recursing.
        text.units();
        let mut parts = self.parts();
        parts.units += text.len();
        parts.texts.push(text.clone());
        Text(Stored::Prefix(Arc::new(Prefix {
            builder: Arc::clone(self),
            length: parts.units,
            hash: Hash::default(),
        })))
    }
}

impl Prefix {
    #[inline(never)]
    pub(super) fn units(&self) -> Units<'_> {
        match self.builder.whole().units() {
            Units::Ascii(ascii) => Units::Ascii(&ascii[..self.length]),
            Units::Wide(wide) => Units::Wide(&wide[..self.length]),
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
            parts: Mutex::default(),
            whole: OnceLock::new(),
        });
        builder.push(self);
        builder.push(other)
    }

    /// Appends to the builder of which this string is the end. Returns `None` if there is none that `owner` may extend.
    pub(crate) fn append(&self, other: &Text, owner: &Owner) -> Option<Text> {
        let Stored::Prefix(prefix) = &self.0 else {
            return None;
        };
        // `other` may belong to the same builder, which this closes.
        other.units();
        let builder = &prefix.builder;
        let is_open = Arc::ptr_eq(&builder.owner.0, &owner.0)
            && builder.whole.get().is_none()
            && builder.parts().units == prefix.length;
        (is_open && (builder.is_wide || !other.is_wide())).then(|| builder.push(other))
    }

    /// Replaces a prefix with a plain string, so that storing it does not keep the rest of its builder in memory.
    #[inline]
    pub(crate) fn detach(&mut self) {
        if let Stored::Prefix(prefix) = &self.0 {
            *self = prefix.builder.whole().slice(0, prefix.length);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_equal_the_plain_strings() {
        for (start, part) in [
            ("a long start", "x"),
            ("a long start", "é"),
            ("größer", "plain"),
        ] {
            let owner = Owner::default();
            let mut texts = vec![Text::from(start).start_builder(&part.into(), &owner)];
            for at in 0..5 {
                texts.push(texts[at].append(&part.into(), &owner).unwrap());
            }
            for (at, mut text) in texts.into_iter().enumerate() {
                let plain = Text::from(format!("{start}{}", part.repeat(at + 1)));
                assert_eq!(text.byte_size(), plain.byte_size());
                assert_eq!((&text, text.hash32()), (&plain, plain.hash32()));
                text.detach();
                assert_eq!(text, plain);
            }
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
