//! Hides the values of secrets in everything that this process shows: responses, logs and traces.
//!
//! The list belongs to the process, because its log does. It only grows.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use cluster::SystemState;
use parking_lot::RwLock;
use regex::Regex;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::redaction::Redactor;

/// A shorter text would also occur by chance, and be hidden there.
const PART_BYTES_MIN: usize = 8;
/// A shorter secret may be part of unrelated values, which hiding or replacing it would change.
pub(crate) const PRIVATE_BYTES_MIN: usize = 2 * PART_BYTES_MIN;
/// The length from which a field of a JSON document counts as private, whatever its name.
const FIELD_BYTES_MIN: usize = 40;

static HIDDEN: RwLock<(BTreeSet<String>, Option<Redactor>)> = RwLock::new((BTreeSet::new(), None));

/// Hides these values from now on.
pub fn hide(values: &[String]) {
    if values.iter().all(|value| HIDDEN.read().0.contains(value)) {
        return;
    }
    let (known, redactor) = &mut *HIDDEN.write();
    for value in values.iter().filter(|value| known.insert((*value).clone())) {
        let redactor = redactor.get_or_insert_default();
        for part in parts(value) {
            // Connection strings and PEM files start with public text, and their private parts are in the list too.
            if part.contains("://") || part.contains("-----") || !passwords(&part).is_empty() {
                redactor.add(&part, None);
            } else {
                redactor.add_with_start(&part);
            }
        }
    }
}

/// Hides the value of a secret for which scripts have a placeholder. It can still reach them as a caller's token.
pub(crate) fn hide_private(value: &str) {
    if value.len() >= PRIVATE_BYTES_MIN {
        hide(&[value.to_owned()]);
    }
}

fn is_private(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    ["key", "secret", "token", "password", "sig"]
        .iter()
        .any(|end| name.ends_with(end))
}

/// Returns the strings in a JSON document that are long, or whose names mark them as private.
fn private_strings(value: &Value, name: &str) -> Vec<String> {
    match value {
        Value::Object(fields) => fields
            .iter()
            .flat_map(|(name, it)| private_strings(it, name))
            .collect(),
        Value::Array(items) => items
            .iter()
            .flat_map(|it| private_strings(it, name))
            .collect(),
        Value::String(text)
            if is_private(name) || text.len() >= FIELD_BYTES_MIN && !text.contains([':', '@']) =>
        {
            parts(text)
        }
        _ => Vec::new(),
    }
}

/// Returns the passwords in a connection string. A URL parser would reject many, such as those with several hosts.
fn passwords(value: &str) -> Vec<String> {
    static PATTERNS: LazyLock<[Regex; 2]> = LazyLock::new(|| {
        let in_url = r"^[^/@]*://[^:/?#]*:([^/?#]*|[0-9]*[^0-9/,?][^?]*)@";
        let named =
            r#"(?i-u:key|secret|token|password|pwd|sig)=(?:"([^"]*)"|'([^']*)'|([^;& \n]*))"#;
        [in_url, named].map(|pattern| Regex::new(pattern).expect("the pattern is valid"))
    });
    let found = PATTERNS
        .iter()
        .flat_map(|pattern| pattern.captures_iter(value));
    let texts = found.filter_map(|groups| groups.iter().skip(1).flatten().next());
    let texts = texts.filter(|text| !text.is_empty());
    let decode = |text| percent_encoding::percent_decode_str(text).decode_utf8_lossy();
    texts
        .map(|text| decode(text.as_str()).into_owned())
        .collect()
}

/// Returns whether a password would also occur by chance, like `postgres`, so that replacing it would change results.
fn is_ordinary_text(password: &str) -> bool {
    let is_word = password.len() < 2 * PART_BYTES_MIN
        && password.bytes().all(|byte| byte.is_ascii_lowercase());
    password.len() < PART_BYTES_MIN || is_word
}

/// Returns whether a value contains a password that is hidden only as a part of it.
#[must_use]
pub fn has_visible_password(value: &str) -> bool {
    let passwords = passwords(value);
    !value.contains("-----BEGIN") && passwords.iter().any(|it| is_ordinary_text(it))
}

/// Returns the texts that hide a value: itself, and the parts of it that libraries extract.
pub(crate) fn parts(value: &str) -> Vec<String> {
    let mut parts = vec![value.to_owned()];
    if let Ok(document) = serde_json::from_str(value) {
        // Replacing a whole document or a number would make a JSON response invalid.
        parts = private_strings(&document, "");
    } else if value.contains("-----BEGIN") {
        let lines = value.replace("\\n", "\n");
        parts.extend(
            lines
                .split(['\r', '\n'])
                .filter(|line| line.len() >= 2 * PART_BYTES_MIN && !line.starts_with("-----"))
                .map(str::to_owned),
        );
    } else if let passwords = passwords(value)
        && !passwords.is_empty()
    {
        parts.extend(passwords.into_iter().filter(|it| !is_ordinary_text(it)));
    } else if let Some((_, key)) = value
        .split_once('_')
        .filter(|(prefix, key)| prefix.len() <= 6 && key.len() >= 20)
    {
        // A key without its vendor's prefix, such as `whsec_`.
        parts.push(key.to_owned());
    }
    parts.retain(|part| part.len() >= PART_BYTES_MIN);
    parts
}

/// Returns a redactor for the values, unless there are none.
pub(crate) fn redactor() -> Option<Redactor> {
    HIDDEN.read().1.clone()
}

/// Replaces the values in a text.
#[must_use]
pub fn redact(text: &str) -> Cow<'_, str> {
    redactor().map_or(Cow::Borrowed(text), |redactor| redactor.text(text))
}

/// Like [`redact`], for a description that a shard has cut off without an ellipsis if it was long.
pub(crate) fn redact_summary(text: &str) -> String {
    /// The shortest limit, less the rest of a character.
    const CUT_BYTES_MIN: usize = 197;
    if text.len() < CUT_BYTES_MIN {
        return text.to_owned();
    }
    let mut text = redact(&format!("{text}…")).into_owned();
    text.pop();
    text
}

/// Hides the values that the cluster has recorded, and those of later deploys.
pub(crate) fn follow(mut states: watch::Receiver<Arc<SystemState>>) -> JoinHandle<()> {
    let update = |state: &SystemState| state.secrets.iter().for_each(|it| hide(&it.readable));
    update(&states.borrow_and_update());
    tokio::spawn(async move {
        while states.changed().await.is_ok() {
            update(&states.borrow_and_update());
        }
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_secret_is_hidden_wherever_a_summary_is_cut() {
        super::hide(&["Zq8Lm2/Xv9Tb4Nc7Rk1".to_owned()]);
        let (path, encoded) = ("a/".repeat(100), "Zq8Lm2%2FXv9Tb4Nc7Rk1");
        for cut in 4..=encoded.len() {
            let shown = super::redact_summary(&format!("{path}{}", &encoded[..cut]));
            assert!(shown.starts_with(&format!("{path}[secret]")), "{shown}");
        }
        assert_eq!(super::redact_summary(&path), path);
    }

    #[test]
    fn the_private_parts_of_a_value_are_hidden_too() {
        for (value, password) in [
            ("postgres://app:pass%2Fword@db/shop", "pass/word"),
            ("postgres://app:Ab3/xY9+kLm2@db/shop", "Ab3/xY9+kLm2"),
            ("postgres://app:at@sign12@db/shop", "at@sign12"),
            (
                "postgres://db:5432/shop?user=a@b&password=hunter22",
                "hunter22",
            ),
            (
                "mongodb://app:M0ngoPass@one:27017,two:27017/shop",
                "M0ngoPass",
            ),
            ("redis://:R3disPass@cache", "R3disPass"),
            (
                "jdbc:mysql://db/shop?password=hunter22&ssl=true",
                "hunter22",
            ),
            ("Server=db;User Id=app;Password=hunter22;", "hunter22"),
            ("host=db password='two words' user=app", "two words"),
        ] {
            assert_eq!(super::parts(value), [value, password]);
            assert!(!super::has_visible_password(value), "{value}");
        }
        for value in ["postgres://postgres:postgres@db", "redis://:s3cr3t7@cache"] {
            assert_eq!(super::parts(value), [value]);
            assert!(super::has_visible_password(value), "{value}");
        }
        let line = "A".repeat(64);
        let account = format!(
            r#"{{"client_email":"shop@example.com","private_key":"-----BEGIN KEY-----\n{line}\n"}}"#
        );
        let parts = super::parts(&account);
        assert!(parts.len() == 2 && parts[1] == line, "{parts:?}");
    }
}
