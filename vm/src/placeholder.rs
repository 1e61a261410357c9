//! The strings that stand for secrets in a program. The node that sends a request replaces them.
//!
//! A placeholder is `PREFIXtroupe_secret_N_M_NAME`, where `N` and `M` are the lengths of the prefix and the name. Its
//! own characters survive headers, URLs, forms and JSON unchanged. Programs store placeholders, so the form is fixed.

use std::ops::Range;

/// The text by which a placeholder is recognised.
pub const MARKER: &str = "troupe_secret_";

/// Returns whether a secret can have this name.
#[must_use]
pub fn is_valid_name(name: &str) -> bool {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    !name.is_empty() && name.bytes().all(is_plain)
}

/// Returns the placeholder of a secret. `prefix` is the public start of its value, for libraries that check it.
#[must_use]
pub fn new(name: &str, prefix: &str) -> String {
    format!("{prefix}{MARKER}{}_{}_{name}", prefix.len(), name.len())
}

/// Returns the range of the first placeholder in a text, and the name of its secret.
#[must_use]
pub fn find(text: &str) -> Option<(Range<usize>, &str)> {
    text.match_indices(MARKER).find_map(|(at, _)| {
        let (prefix, rest) = text[at + MARKER.len()..].split_once('_')?;
        let (length, rest) = rest.split_once('_')?;
        let name = rest.get(..length.parse().ok()?)?;
        let start = at.checked_sub(prefix.parse().ok()?)?;
        let range = start..text.len() - rest.len() + name.len();
        (is_valid_name(name) && text.is_char_boundary(start)).then_some((range, name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_placeholder_is_found_with_its_prefix_in_any_surroundings() {
        let placeholder = new("API_KEY_2", "sk_test_");
        let text = format!("troupe_secret_ {placeholder}_more");
        let (range, name) = find(&text).unwrap();
        assert_eq!((&text[range], name), (placeholder.as_str(), "API_KEY_2"));
        for broken in [
            "troupe_secret_9_1_a",
            "troupe_secret_0_9_a",
            "étroupe_secret_1_1_a",
            "troupe_secret_0_2_..",
        ] {
            assert_eq!(find(broken), None, "{broken}");
        }
    }
}
