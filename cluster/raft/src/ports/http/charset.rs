//! Decodes HTTP bodies by the `charset` of their content type, as browsers do.
//!
//! Bytes that are not valid in the declared charset are an error; nothing is replaced.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, WINDOWS_1252};

/// Returns the `charset` parameter of a content type.
#[must_use]
pub fn of(content_type: &str) -> Option<&str> {
    content_type.split(';').skip(1).find_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        let is_charset = name.trim().eq_ignore_ascii_case("charset");
        is_charset.then(|| value.trim().trim_matches('"'))
    })
}

/// Decodes a body. Valid UTF-8 is read as UTF-8 even under the label ISO-8859-1, because many clients send that label by
/// default, and real text in that charset with non-ASCII letters is almost never valid UTF-8.
///
/// # Errors
/// The bytes are not text in that charset, or the charset is not supported. The message names the cause.
pub fn decode<'a>(bytes: &'a [u8], charset: Option<&str>) -> Result<Cow<'a, str>, String> {
    let label = charset.unwrap_or("utf-8");
    let Some(encoding) = Encoding::for_label_no_replacement(label.as_bytes()) else {
        return Err(format!(
            "the charset `{label}` is not supported; send UTF-8"
        ));
    };
    if encoding == UTF_8 || (encoding == WINDOWS_1252 && str::from_utf8(bytes).is_ok()) {
        return vm::data::decode_text(bytes).map_err(|error| error.to_string());
    }
    match encoding.decode(bytes) {
        (text, _, false) => Ok(text),
        (_, used, true) => Err(format!("the text is not valid {}", used.name())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_declared_charset_is_used_and_nothing_is_replaced() {
        let latin = of("text/plain; Charset=\"ISO-8859-1\"");
        assert_eq!(
            decode(b"K\xf6ln \x80\x9f\xa0", latin).unwrap(),
            "Köln €Ÿ\u{a0}"
        );
        assert_eq!(decode("Köln".as_bytes(), latin).unwrap(), "Köln");
        assert_eq!(decode(b"K\0\xf6\0", Some("UTF-16LE")).unwrap(), "Kö");
        assert!(decode(b"K\xf6ln", None).unwrap_err().contains("UTF-8"));
        assert_eq!(decode(b"\x93\x8c", Some("Shift_JIS")).unwrap(), "東");
        assert!(decode(b"\x93", Some("Shift_JIS")).is_err());
        let unknown = decode(b"\x93\x8c", Some("ebcdic")).unwrap_err();
        assert!(unknown.contains("`ebcdic` is not supported"));
    }
}
