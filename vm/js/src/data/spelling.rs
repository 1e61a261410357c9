//! Unicode-equivalent spellings, for looking up names and keys that users type.
//!
//! For example, `é` can be one character, or `e` and a combining accent. Scripts are not affected: they compare strings
//! exactly.

use unicode_normalization::UnicodeNormalization;

/// Returns the composed (NFC) and decomposed (NFD) forms of a string that differ from it.
pub fn spellings(text: &str) -> Vec<String> {
    if text.is_ascii() {
        return Vec::new();
    }
    let forms = [text.nfc().collect(), text.nfd().collect()];
    let others = forms.into_iter().filter(|form: &String| form != text);
    others.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_forms_are_listed() {
        assert_eq!(spellings("J\u{f6}rg"), ["Jo\u{308}rg"]);
        assert_eq!(spellings("Jo\u{308}rg"), ["J\u{f6}rg"]);
        assert_eq!(
            spellings("o\u{308}\u{f6}"),
            ["\u{f6}\u{f6}", "o\u{308}o\u{308}"]
        );
        assert!(spellings("Joerg").is_empty());
        assert!(spellings("東京 🎉").is_empty());
    }
}
