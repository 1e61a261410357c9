//! Escapes any string as one subject token, using letters, digits, `_`, `-` and `=XX`.
//!
//! The mapping is one-to-one: non-canonical tokens are rejected.

use std::borrow::Cow;

/// An invalid token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// The token has a forbidden byte, or an escape that `encode` would not write.
    #[error(
        "invalid byte {at} in a subject token; expected a letter, digit, '_', '-' or a required '=XX' escape"
    )]
    Malformed {
        /// Offset of the byte in the token.
        at: usize,
    },
    /// The unescaped bytes are not valid UTF-8.
    #[error("the subject token does not decode to valid UTF-8")]
    NotText,
}

const UPPER_DIGITS: &[u8; 16] = b"0123456789ABCDEF";

/// Returns whether a byte needs no escape.
const fn is_plain(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

/// Escapes every byte outside `[A-Za-z0-9_-]` as `=XX`.
#[must_use]
pub fn encode(text: &str) -> Cow<'_, str> {
    if text.bytes().all(is_plain) {
        return Cow::Borrowed(text);
    }
    let mut token = String::with_capacity(text.len() + 8);
    for byte in text.bytes() {
        if is_plain(byte) {
            token.push(char::from(byte));
        } else {
            token.push('=');
            token.push(char::from(UPPER_DIGITS[usize::from(byte >> 4)]));
            token.push(char::from(UPPER_DIGITS[usize::from(byte & 15)]));
        }
    }
    Cow::Owned(token)
}

/// Decodes a token. Rejects anything that `encode` would not write, so that no two subjects have the same target.
pub fn decode(token: &str) -> Result<Cow<'_, str>, TokenError> {
    if token.bytes().all(is_plain) {
        return Ok(Cow::Borrowed(token));
    }
    let source = token.as_bytes();
    let mut bytes = Vec::with_capacity(source.len());
    let mut at = 0;
    while at < source.len() {
        if is_plain(source[at]) {
            bytes.push(source[at]);
            at += 1;
            continue;
        }
        bytes.push(escaped(&source[at..]).ok_or(TokenError::Malformed { at })?);
        at += 3;
    }
    String::from_utf8(bytes)
        .map(Cow::Owned)
        .map_err(|_| TokenError::NotText)
}

/// Decodes the escape at the start of `source`. Returns `None` if it is malformed or unnecessary.
fn escaped(source: &[u8]) -> Option<u8> {
    let [b'=', high, low, ..] = *source else {
        return None;
    };
    let digit = |byte| UPPER_DIGITS.iter().position(|digit| *digit == byte);
    let byte = (digit(high)? << 4 | digit(low)?) as u8;
    (!is_plain(byte)).then_some(byte)
}

#[cfg(test)]
mod tests;
