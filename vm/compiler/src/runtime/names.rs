//! The names that the compiler treats specially when it selects runtime files.

/// The globals that a program keeps even if its reachable code does not name them, because instances hold their objects.
const CORE_GLOBALS: [&str; 17] = [
    "AbortController",
    "AbortSignal",
    "CryptoKey",
    "DOMException",
    "Event",
    "EventTarget",
    "Headers",
    "Request",
    "Response",
    "TextDecoder",
    "TextEncoder",
    "URL",
    "URLSearchParams",
    "atob",
    "btoa",
    "crypto",
    "fetch",
];

pub(super) fn is_core_global(name: &str) -> bool {
    CORE_GLOBALS.contains(&name)
}

/// Returns whether a name occurs as a whole word. That also finds `globalThis.crypto` and `globalThis["crypto"]`.
pub(crate) fn mentions(text: &str, name: &str) -> bool {
    let is_part = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    text.match_indices(name).any(|(at, _)| {
        !text[..at].ends_with(is_part) && !text[at + name.len()..].starts_with(is_part)
    })
}
