//! Script values in request and response bodies, carried as raw JSON.
//!
//! The JSON passes through unchanged. This preserves deep nesting and strings with unpaired surrogates, which JSON can
//! escape but a Rust string cannot hold.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::value::RawValue;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{ObjectBuilder, Schema, SchemaType};
use utoipa::{PartialSchema, ToSchema};

/// Any JSON value.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct JsonText(Box<RawValue>);

impl JsonText {
    /// Wraps JSON that Troupe itself serialized.
    ///
    /// # Panics
    /// If `written` is not valid JSON.
    #[must_use]
    pub fn of(written: String) -> JsonText {
        let text = RawValue::from_string(written);
        JsonText(text.expect("serialized values are valid JSON"))
    }

    /// Returns a JSON array of `items`.
    #[must_use]
    pub fn list(items: &[JsonText]) -> JsonText {
        let items: Vec<&str> = items.iter().map(JsonText::as_str).collect();
        let text = RawValue::from_string(format!("[{}]", items.join(",")));
        JsonText(text.expect("an array of JSON values is valid JSON"))
    }

    /// Parses untrusted JSON.
    ///
    /// # Errors
    /// If `text` is not valid JSON. The error includes the position.
    pub fn parse(text: &str) -> serde_json::Result<JsonText> {
        serde_json::from_str(text).map(JsonText)
    }

    /// Returns the raw JSON.
    #[must_use]
    pub fn as_str(&self) -> &str {
        self.0.get()
    }

    /// Deserializes the value.
    ///
    /// # Errors
    /// If the value is not a `T`, exceeds the nesting limit of `serde_json`, or contains an unpaired surrogate.
    pub fn read<T: DeserializeOwned>(&self) -> serde_json::Result<T> {
        serde_json::from_str(self.as_str())
    }
}

impl PartialSchema for JsonText {
    fn schema() -> RefOr<Schema> {
        let any = ObjectBuilder::new().schema_type(SchemaType::AnyValue);
        any.description(Some("Any JSON value.")).into()
    }
}

impl ToSchema for JsonText {}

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

/// Deserializes a present field as `Some`, including `null`, which serde would map to `None`.
pub(crate) fn present<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<JsonText>, D::Error> {
    JsonText::deserialize(deserializer).map(Some)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unpaired_surrogates_and_deep_nesting_round_trip() {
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
