//! Bus subjects and patterns: tokens joined by dots, with `*` matching one token and `>` the rest.
//!
//! Every bus accepts a `Subject` for publishing and a `Pattern` for subscribing.

use std::fmt;
use std::sync::Arc;

use crate::limits::SUBJECT_BYTES_MAX;

/// An invalid subject or pattern.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SubjectError {
    /// The string is empty or has an empty token.
    #[error("{text:?} has an empty token")]
    EmptyToken {
        /// The invalid string.
        text: String,
    },
    /// The string is too long.
    #[error("the subject has {bytes} bytes, at most {SUBJECT_BYTES_MAX} are allowed")]
    TooLong {
        /// Its length in bytes.
        bytes: usize,
    },
    /// The string contains white space or a control character.
    #[error("{text:?} contains white space or a control character")]
    Character {
        /// The invalid string.
        text: String,
    },
    /// A wildcard is misplaced.
    #[error(
        "{text:?}: misplaced wildcard; '*' must be a whole token, '>' the whole last token, and messages cannot be published to either"
    )]
    Wildcard {
        /// The invalid string.
        text: String,
    },
}

/// The subject that a message is published to. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subject(Arc<str>);

/// The pattern of a subscription: a subject that may contain wildcards. Cheap to clone.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Pattern(Arc<str>);

impl Subject {
    /// Parses a subject, which must not contain wildcards.
    pub fn new(text: &str) -> Result<Self, SubjectError> {
        check(text)?;
        if text.contains(['*', '>']) {
            Err(SubjectError::Wildcard {
                text: text.to_owned(),
            })
        } else {
            Ok(Self(text.into()))
        }
    }

    /// Wraps the subject of a received message without validation. A server accepts more than [`Subject::new`] does,
    /// such as a `*` inside a token, and such messages must not be lost.
    #[must_use]
    pub fn received(text: &str) -> Self {
        Self(text.into())
    }

    /// Wraps a subject that is known to be valid.
    pub(crate) fn trusted(text: String) -> Self {
        debug_assert!(
            Self::new(&text).is_ok(),
            "builders make valid subjects: {text}"
        );
        Self(text.into())
    }

    /// Returns the subject as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the pattern that matches only this subject.
    #[must_use]
    pub fn pattern(&self) -> Pattern {
        Pattern(Arc::clone(&self.0))
    }
}

impl Pattern {
    /// Parses a pattern, in which `*` matches one token and a final `>` matches one or more.
    pub fn new(text: &str) -> Result<Self, SubjectError> {
        check(text)?;
        let mut tokens = text.split('.').peekable();
        while let Some(token) = tokens.next() {
            let alone = token == "*" || (token == ">" && tokens.peek().is_none());
            if token.contains(['*', '>']) && !alone {
                return Err(SubjectError::Wildcard {
                    text: text.to_owned(),
                });
            }
        }
        Ok(Self(text.into()))
    }

    /// Returns the pattern as a string.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns whether the pattern has no wildcards.
    #[must_use]
    pub fn is_plain(&self) -> bool {
        !self.0.contains(['*', '>'])
    }

    /// Returns whether the pattern matches `subject`.
    #[must_use]
    pub fn matches(&self, subject: &Subject) -> bool {
        let mut tokens = subject.as_str().split('.');
        for wanted in self.0.split('.') {
            let Some(token) = tokens.next() else {
                return false;
            };
            match wanted {
                ">" => return true,
                "*" => {}
                _ if wanted == token => {}
                _ => return false,
            }
        }
        tokens.next().is_none()
    }
}

fn check(text: &str) -> Result<(), SubjectError> {
    if text.len() > SUBJECT_BYTES_MAX {
        return Err(SubjectError::TooLong { bytes: text.len() });
    }
    if text.split('.').any(str::is_empty) {
        return Err(SubjectError::EmptyToken {
            text: text.to_owned(),
        });
    }
    if text.contains(|letter: char| letter.is_whitespace() || letter.is_control()) {
        return Err(SubjectError::Character {
            text: text.to_owned(),
        });
    }
    Ok(())
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl fmt::Debug for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Subject({self})")
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

impl fmt::Debug for Pattern {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "Pattern({self})")
    }
}

#[cfg(test)]
mod tests;
