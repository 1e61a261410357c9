//! Locale-independent Unicode case conversion.
//!
//! It uses the same ICU tables as regular expressions. The standard library's tables vary with the Rust version, so
//! Clippy forbids them in this crate.

use icu_casemap::CaseMapper;

/// The BCP 47 tag for an undetermined language.
const UNKNOWN_LANGUAGE: &str = "und";

/// Converts a string to lower case. One letter may become several.
pub(crate) fn lower_case(text: &str) -> String {
    let language = UNKNOWN_LANGUAGE
        .parse()
        .expect("`und` is a valid language tag");
    let mapped = CaseMapper::new().lowercase_to_string(text, &language);
    mapped.into_owned()
}

/// Converts a string to upper case. One letter may become several.
pub(crate) fn upper_case(text: &str) -> String {
    let language = UNKNOWN_LANGUAGE
        .parse()
        .expect("`und` is a valid language tag");
    let mapped = CaseMapper::new().uppercase_to_string(text, &language);
    mapped.into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn letters_of_the_newest_version_have_two_cases() {
        for (upper, lower) in [("\u{A7DD}", "\u{277}"), ("\u{1DF40}", "\u{1DF41}")] {
            assert_eq!(
                (upper_case(lower), lower_case(upper)),
                (upper.to_owned(), lower.to_owned())
            );
        }
    }

    #[test]
    fn case_mapping_can_expand_and_depend_on_context() {
        assert_eq!(upper_case("straße ﬁ"), "STRASSE FI");
        assert_eq!(lower_case("ΑΣ ΣΑΣ İ"), "ας σας i\u{307}");
    }
}
