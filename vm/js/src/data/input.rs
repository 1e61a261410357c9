//! Decodes external text: files, standard input, request bodies and service replies.
//!
//! The input must be UTF-8, or UTF-16 with a byte order mark. The mark is removed. Other encodings are rejected, never
//! guessed.

use std::borrow::Cow;

use thiserror::Error;

/// The reason why bytes are not valid text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum NotText {
    /// Invalid UTF-8.
    #[error("byte {} (0x{byte:02X}) is not valid UTF-8; save the text as UTF-8", offset + 1)]
    Byte {
        /// The offset of the first invalid byte.
        offset: usize,
        /// Its value.
        byte: u8,
    },
    /// Invalid UTF-16 after a UTF-16 byte order mark.
    #[error("the text has a UTF-16 byte order mark but is not valid UTF-16; save it as UTF-8")]
    Utf16,
}

/// Decodes bytes as text.
///
/// # Errors
///
/// Fails unless they are UTF-8, or UTF-16 with a byte order mark.
pub fn decode_text(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    match bytes {
        [0xff, 0xfe, pairs @ ..] => from_utf16(pairs, u16::from_le_bytes),
        [0xfe, 0xff, pairs @ ..] => from_utf16(pairs, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, text @ ..] => from_utf8(text, 3),
        text => from_utf8(text, 0),
    }
}

fn from_utf8(text: &[u8], before: usize) -> Result<Cow<'_, str>, NotText> {
    let text = std::str::from_utf8(text).map_err(|error| NotText::Byte {
        offset: before + error.valid_up_to(),
        byte: text[error.valid_up_to()],
    });
    text.map(Cow::Borrowed)
}

fn from_utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<Cow<'static, str>, NotText> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let units: Vec<u16> = pairs.iter().copied().map(unit).collect();
    match String::from_utf16(&units) {
        Ok(text) if rest.is_empty() => Ok(Cow::Owned(text)),
        _ => Err(NotText::Utf16),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_byte_order_mark_is_removed() {
        let text = "{\"name\":\"Jürgen 🎉\"}";
        let marked = |mark: &[u8], rest: Vec<u8>| [mark, &rest].concat();
        let units = || text.encode_utf16();
        for saved in [
            text.as_bytes().to_vec(),
            marked(b"\xef\xbb\xbf", text.as_bytes().to_vec()),
            marked(b"\xff\xfe", units().flat_map(u16::to_le_bytes).collect()),
            marked(b"\xfe\xff", units().flat_map(u16::to_be_bytes).collect()),
        ] {
            assert_eq!(decode_text(&saved).unwrap(), text);
        }
        assert_eq!(decode_text(b"\xef\xbb\xbf").unwrap(), "");
    }

    #[test]
    fn other_encodings_are_rejected_with_an_offset() {
        let expected = NotText::Byte {
            offset: 5,
            byte: 0xfc,
        };
        assert_eq!(decode_text(b"\xef\xbb\xbf J\xfcrgen"), Err(expected));
        assert_eq!(decode_text(b"\xff\xfe\x00\xd8"), Err(NotText::Utf16));
        assert_eq!(decode_text(b"\xff\xfe1"), Err(NotText::Utf16));
    }
}
