//! Values of workers in the bodies of the interface, as their JSON text.
//!
//! Before: a logged value, or what a client typed. After: the body of a request or an answer. Guarantees: the text
//! passes as it is, whatever it nests and also where a string holds half of a surrogate pair, which JSON writes as an
//! escape and no Rust string can hold. Leaves to others: what the value means.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;

/// A value as JSON text.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JsonText(Box<RawValue>);

impl JsonText {
    /// The text of a value as this program wrote it.
    ///
    /// # Panics
    /// It is no JSON.
    #[must_use]
    pub fn of(written: String) -> JsonText {
        let text = RawValue::from_string(written);
        JsonText(text.expect("a value is written as JSON"))
    }

    /// The array of some values.
    #[must_use]
    pub fn list(items: &[JsonText]) -> JsonText {
        let items: Vec<&str> = items.iter().map(JsonText::as_str).collect();
        let text = RawValue::from_string(format!("[{}]", items.join(",")));
        JsonText(text.expect("an array of JSON is JSON"))
    }

    /// A text that someone wrote.
    ///
    /// # Errors
    /// It is no JSON; the error says where.
    pub fn parse(text: &str) -> serde_json::Result<JsonText> {
        serde_json::from_str(text).map(JsonText)
    }

    /// The text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.get()
    }

    /// What the text says, for who looks inside.
    ///
    /// # Errors
    /// It is no `T`, nests deeper than `serde_json` reads, or holds half of a pair.
    pub fn read<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        serde_json::from_str(self.as_str())
    }
}

impl PartialEq for JsonText {
    fn eq(&self, other: &JsonText) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for JsonText {}

impl std::fmt::Display for JsonText {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(self.as_str())
    }
}

/// Reads a value that is there, whatever it is: also `null`, which serde takes for none.
pub(crate) fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<JsonText>, D::Error> {
    JsonText::deserialize(deserializer).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_rust_cannot_hold_passes_as_it_is() {
        let deep = format!("{}{}", "[".repeat(250), "]".repeat(250));
        for text in ["\"caf\\ud83d\"", "{\"\\udc00\":1}", &deep] {
            let body = format!("{{\"state\":[{text}]}}");
            #[derive(Serialize, Deserialize)]
            struct Body {
                state: Vec<JsonText>,
            }
            let read: Body = serde_json::from_str(&body).unwrap();
            assert_eq!(read.state[0].as_str(), text);
            assert_eq!(serde_json::to_string(&read).unwrap(), body);
        }
    }
}
