//! Compares values without the tags of their placeholders.
//!
//! A program from before semantics version 6 has another placeholder for the same secret than a later one. Nodes
//! replace both with the same value, so that difference is no change to a run's past.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::placeholder::{MARKER, without_tags};
use js::data::Data;
use js::text::Text;

pub(super) fn is_same_data(old: &Data, new: &Data) -> bool {
    match (old, new) {
        _ if old == new => true,
        (Data::Text(old), Data::Text(new)) => is_same_text(old, new),
        (Data::Array(old), Data::Array(new)) => {
            let mut pairs = old.items().iter().zip(new.items());
            old.items().len() == new.items().len() && pairs.all(|(old, new)| is_same_data(old, new))
        }
        (Data::Object(old), Data::Object(new)) => {
            let mut pairs = old.properties().iter().zip(new.properties().iter());
            old.properties().len() == new.properties().len()
                && pairs.all(|(old, new)| old.0 == new.0 && is_same_data(old.1, new.1))
        }
        _ => false,
    }
}

pub(super) fn is_same_text(old: &Text, new: &Text) -> bool {
    old == new || untagged(old).is_some_and(|old| Some(old) == untagged(new))
}

/// Returns `None` for a text without a placeholder. Basic credentials and binary bodies have theirs in Base64.
fn untagged(text: &Text) -> Option<String> {
    let text = text.to_string_lossy();
    if text.contains(MARKER) {
        return Some(without_tags(&text));
    }
    let encoded = text.strip_prefix("Basic ").unwrap_or(&text);
    let scheme = &text[..text.len() - encoded.len()];
    let decoded: String = STANDARD
        .decode(encoded)
        .ok()?
        .into_iter()
        .map(char::from)
        .collect();
    decoded
        .contains(MARKER)
        .then(|| format!("{scheme}{}", STANDARD.encode(without_tags(&decoded))))
}
