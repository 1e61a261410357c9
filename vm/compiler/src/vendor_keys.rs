//! Recognizes API keys by the prefixes that their vendors give them for scanners.

const PRIVATE_PREFIXES: [&str; 7] = [
    "sk-",
    "sk_live_",
    "rk_live_",
    "ghp_",
    "github_pat_",
    "xoxb-",
    "xoxp-",
];
/// The ids of AWS access keys and Google's browser keys, which are often public configuration.
const PUBLIC_PREFIXES: [&str; 2] = ["AKIA", "AIza"];
const KEY_BYTES_MIN: usize = 20;

/// Returns whether a text contains a key, alone or as in `Bearer KEY`.
pub(crate) fn has_key(text: &str) -> bool {
    has_private_key(text) || is_key(text, &PUBLIC_PREFIXES)
}

/// Returns whether a text contains a key that grants access by itself. A placeholder with a key's prefix is none.
#[must_use]
pub fn has_private_key(text: &str) -> bool {
    let mut words = text.split([' ', '\n', '=', ':', '&', '"']);
    words.any(|word| is_key(word, &PRIVATE_PREFIXES) && vm::placeholder::find(word).is_none())
}

fn is_key(word: &str, prefixes: &[&str]) -> bool {
    let is_token = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    word.len() >= KEY_BYTES_MIN
        && prefixes.iter().any(|prefix| word.starts_with(prefix))
        && word.bytes().all(is_token)
        && word.bytes().any(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_found_within_a_header_or_a_query() {
        let key = format!("sk_live_{}", "a1".repeat(12));
        for text in [
            "KEY",
            "Bearer KEY",
            "/v1?key=KEY&page=2",
            r#"{"key":"KEY"}"#,
        ] {
            assert!(has_private_key(&text.replace("KEY", &key)), "{text}");
        }
        let placeholder = vm::placeholder::new("stripe1", "sk_live_");
        for text in [
            "task-0123456789abcdef01234",
            "https://news.example/sk-hynix-reports-2026-results",
            "AKIAIOSFODNN7EXAMPLE",
            &placeholder,
        ] {
            assert!(!has_private_key(text), "{text}");
        }
    }
}
