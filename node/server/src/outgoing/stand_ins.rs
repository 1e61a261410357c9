//! Replaces the secrets that callers send for `matchesSecret`, before their messages are stored.
//!
//! A stand-in derives from the secret's value alone, so every node computes the same one and accepts it in a comparison.
//! Only a gateway may insert one: it removes those that arrive in a message.

use std::borrow::Cow;
use std::sync::LazyLock;

use aho_corasick::{AhoCorasick, MatchKind};
use regex::Regex;
use vm::Data;
use vm::text::Text;

use crate::known_secrets::{self, PRIVATE_BYTES_MIN};
use crate::redaction::REDACTED;

/// A stand-in has the form of a placeholder with this name. The runtime therefore refuses to send it in a header, and a
/// recording omits its tag.
const NAME: &str = "sent_by_caller";
/// The length of a placeholder's tag.
const TAG_DIGITS: usize = 32;

/// Ignores case, because a script may convert a token to lower case before it compares it.
static ANY_STAND_IN: LazyLock<Regex> = LazyLock::new(|| {
    let marker = vm::placeholder::MARKER;
    Regex::new(&format!("(?i){marker}[0-9]+_[0-9]+_{NAME}")).expect("the pattern is valid")
});

/// Returns the stand-in of a secret's value.
pub(super) fn of(value: &str) -> String {
    let tag = blake3::derive_key("troupe stand-in of a compared secret", value.as_bytes());
    let tag = blake3::Hash::from(tag).to_hex();
    vm::placeholder::new(NAME, &format!("{}_", &tag[..TAG_DIGITS]))
}

/// Returns whether a text contains the stand-in of any secret.
pub(crate) fn has_stand_in(text: &str) -> bool {
    text.len() >= PRIVATE_BYTES_MIN && ANY_STAND_IN.is_match(text)
}

/// The values of the compared secrets, and their stand-ins.
#[derive(Default)]
pub(crate) struct StandIns {
    /// `None` if there are no values.
    values: Option<AhoCorasick>,
    /// In the order of the values.
    stand_ins: Vec<String>,
}

impl StandIns {
    /// Also hides the values and their stand-ins in everything that this process shows.
    pub(super) fn new(mut values: Vec<String>) -> StandIns {
        values.retain(|value| value.len() >= PRIVATE_BYTES_MIN);
        let stand_ins = Vec::from_iter(values.iter().map(|value| of(value)));
        known_secrets::hide(&values);
        known_secrets::hide(&stand_ins);
        let search = || {
            AhoCorasick::builder()
                .match_kind(MatchKind::LeftmostLongest)
                .build(&values)
                .expect("secrets are far smaller than the limits of the automaton")
        };
        StandIns {
            values: (!values.is_empty()).then(search),
            stand_ins,
        }
    }

    /// Returns a message from outside the cluster as it may be stored.
    pub(crate) fn conceal(&self, message: Data) -> Data {
        if self.affects(&message) {
            self.in_data(&message)
        } else {
            message
        }
    }

    fn affects(&self, data: &Data) -> bool {
        match data {
            Data::Text(text) => self.in_text(text).is_some(),
            Data::Array(array) => array.items().iter().any(|item| self.affects(item)),
            Data::Object(object) => {
                let mut properties = object.properties().iter();
                properties.any(|(name, value)| self.in_text(name).is_some() || self.affects(value))
            }
            // JSON has no other containers.
            _ => false,
        }
    }

    fn in_data(&self, data: &Data) -> Data {
        let text = |text: &Text| self.in_text(text).unwrap_or_else(|| text.clone());
        let changed = match data {
            Data::Text(own) => Ok(Data::Text(text(own))),
            Data::Array(array) => {
                let items = array.items().iter();
                Data::array(items.map(|item| self.in_data(item)).collect())
            }
            Data::Object(object) => {
                let properties = object.properties().iter();
                let properties = properties.map(|(name, value)| (text(name), self.in_data(value)));
                Data::object(properties.collect())
            }
            other => Ok(other.clone()),
        };
        changed.expect("a replacement does not change the nesting depth")
    }

    /// Returns `None` if the text stays as it is.
    fn in_text(&self, text: &Text) -> Option<Text> {
        // A UTF-16 unit has up to three bytes in UTF-8.
        if text.len() * 3 < PRIVATE_BYTES_MIN {
            return None;
        }
        let text = text
            .as_ascii()
            .map_or_else(|| Cow::Owned(text.to_string_lossy()), Cow::Borrowed);
        let values = self.values.as_ref().filter(|it| it.is_match(&*text));
        if values.is_none() && !has_stand_in(&text) {
            return None;
        }
        let genuine = ANY_STAND_IN.replace_all(&text, REDACTED);
        Some(match values {
            Some(values) => values
                .replace_all(&genuine, &self.stand_ins)
                .as_str()
                .into(),
            None => Text::from(&*genuine),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const SECRET: &str = "compared-5c1e07b9a3d4";

    fn conceal(message: &Value) -> Value {
        let stand_ins = StandIns::new(vec![SECRET.to_owned(), "short".to_owned()]);
        let message = Data::from_json(&message.to_string(), &vm::Limits::default()).unwrap();
        serde_json::from_str(&stand_ins.conceal(message).to_json()).unwrap()
    }

    #[test]
    fn only_the_secret_changes_wherever_it_is() {
        let message = |token: &str| json!({ "args": [1, "short", { "cookie": format!("ü=1; t={token}") }], token: null });
        assert_eq!(conceal(&message(SECRET)), message(&of(SECRET)));
    }

    #[test]
    fn a_caller_cannot_send_a_stand_in() {
        for forged in [of(SECRET), of(SECRET).to_uppercase()] {
            let stored = conceal(&json!([format!("Bearer {forged}")])).to_string();
            assert!(!stored.to_lowercase().contains(&of(SECRET)), "{stored}");
        }
    }
}
