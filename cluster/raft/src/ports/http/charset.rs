//! Decodes HTTP bodies by the `charset` of their content type: UTF-8, UTF-16, and Latin-1 or Windows-1252.
//!
//! Bytes that are not valid in the declared charset are an error; nothing is replaced.

use std::borrow::Cow;

/// Bytes 0x80 to 0x9F in Windows-1252. Browsers send these under the label ISO-8859-1 too, where they would be control
/// characters.
const WINDOWS_1252: &str = "€\u{81}‚ƒ„…†‡ˆ‰Š‹Œ\u{8d}Ž\u{8f}\u{90}‘’“”•–—˜™š›œ\u{9d}žŸ";

/// Returns the `charset` parameter of a content type.
#[must_use]
pub fn of(content_type: &str) -> Option<&str> {
    content_type.split(';').skip(1).find_map(|parameter| {
        let (name, value) = parameter.split_once('=')?;
        let is_charset = name.trim().eq_ignore_ascii_case("charset");
        is_charset.then(|| value.trim().trim_matches('"'))
    })
}

/// Decodes a body. Valid UTF-8 is read as UTF-8 even under a single-byte label, because many clients send that label by
/// default, and real single-byte text with non-ASCII letters is almost never valid UTF-8.
///
/// # Errors
/// The bytes are not text in that charset, or the charset is not supported. The message names the cause.
pub fn decode<'a>(bytes: &'a [u8], charset: Option<&str>) -> Result<Cow<'a, str>, String> {
    let label = charset.unwrap_or("utf-8").to_ascii_lowercase();
    let has_mark = matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]);
    let mark = match label.as_str() {
        "utf-16le" if !has_mark => Some([0xff, 0xfe]),
        "utf-16be" if !has_mark => Some([0xfe, 0xff]),
        _ => None,
    };
    if let Some(mark) = mark {
        let marked = [&mark, bytes].concat();
        let text = vm::data::decode_text(&marked).map_err(|error| error.to_string())?;
        return Ok(Cow::Owned(text.into_owned()));
    }
    vm::data::decode_text(bytes).or_else(|error| match label.as_str() {
        "iso-8859-1" | "iso8859-1" | "iso_8859-1" | "latin1" | "windows-1252" | "cp1252" => {
            Ok(bytes.iter().copied().map(windows_1252).collect())
        }
        "utf-8" | "utf8" | "utf-16" | "utf-16le" | "utf-16be" | "us-ascii" => {
            Err(error.to_string())
        }
        _ => Err(format!(
            "the charset `{label}` is not supported; send UTF-8, ISO-8859-1 or Windows-1252"
        )),
    })
}

fn windows_1252(byte: u8) -> char {
    let index = usize::from(byte).checked_sub(0x80);
    let special = index.and_then(|index| WINDOWS_1252.chars().nth(index));
    special.unwrap_or(char::from(byte))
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
        let unknown = decode(b"\x93\x8c", Some("Shift_JIS")).unwrap_err();
        assert!(unknown.contains("`shift_jis` is not supported"));
    }
}
