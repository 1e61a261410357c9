//! Values in a recording: plain JSON if that is lossless, and the binary encoding in base64 otherwise.
//!
//! A [tagged value](vm::data::tagged) is written as an object of its tag and its parts, so that it can be redacted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use vm::data::tagged::{TAG_PROPERTY, Tag};
use vm::placeholder::{MARKER, without_tags};
use vm::{Data, Limits};

/// The only property of an encoded value. A value that has it too is always encoded.
const ENCODED: &str = "$value";

/// A script value in its recorded form.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RecordedValue(pub Value);

impl Default for RecordedValue {
    fn default() -> RecordedValue {
        RecordedValue::of(&Data::Undefined)
    }
}

/// Removes the tags of placeholders, so that a recording from a cluster matches the same scripts in a test.
fn without_secret_tags(mut value: Value, json: &str) -> Value {
    fn strip(value: &mut Value) {
        match value {
            Value::String(text) => {
                let basic = text
                    .strip_prefix("Basic ")
                    .and_then(|it| String::from_utf8(STANDARD.decode(it).ok()?).ok());
                *text = match basic.filter(|it| it.contains(MARKER)) {
                    Some(credentials) => {
                        format!("Basic {}", STANDARD.encode(without_tags(&credentials)))
                    }
                    None => without_tags(text),
                };
            }
            Value::Array(items) => items.iter_mut().for_each(strip),
            Value::Object(properties) => properties.values_mut().for_each(strip),
            _ => {}
        }
    }
    if json.contains(MARKER) || json.contains("Basic ") {
        strip(&mut value);
    }
    value
}

/// Returns the form in which sent messages are compared. It lacks what depends on the placeholders of a cluster: their
/// tags, and the AWS signatures that an SDK computes from them and the node replaces.
pub(super) fn comparable(message: &Data) -> Data {
    const AWS: &str = "\"AWS4-HMAC-SHA256 ";
    let mut json = message.to_json();
    if ![MARKER, "Basic ", AWS].iter().any(|it| json.contains(it)) {
        return message.clone();
    }
    let signature = json.find(AWS).and_then(|header| {
        let start = header + json[header..].find("Signature=")?;
        Some(start..start + json[start..].find('"')?)
    });
    json.drain(signature.unwrap_or_default());
    let plain = Data::from_json(&json, &Limits::default()).ok();
    plain
        .and_then(|it| RecordedValue::of(&it).data().ok())
        .unwrap_or_else(|| message.clone())
}

impl RecordedValue {
    /// Converts a value to its recorded form.
    #[must_use]
    pub fn of(data: &Data) -> RecordedValue {
        let text = write_tags(data).unwrap_or_default().to_json();
        let round_trip = vm::data::parse_json(&text, &Limits::default(), true);
        let value = serde_json::from_str(&text);
        match (round_trip, value) {
            (Ok(same), Ok(value))
                if read_tags(&same).as_ref() == Some(data) && same.property(ENCODED).is_none() =>
            {
                RecordedValue(without_secret_tags(value, &text))
            }
            _ => RecordedValue(serde_json::json!({ ENCODED: STANDARD.encode(data.encode()) })),
        }
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// Fails if it is not a valid script value.
    pub fn data(&self) -> Result<Data, String> {
        let encoded = self.0.as_object().filter(|object| object.len() == 1);
        let encoded = encoded.and_then(|object| object.get(ENCODED)?.as_str());
        if let Some(encoded) = encoded {
            let bytes = STANDARD
                .decode(encoded)
                .map_err(|error| error.to_string())?;
            return Data::decode(&bytes).map_err(|error| error.to_string());
        }
        let data = vm::data::parse_json(&self.0.to_string(), &Limits::default(), true);
        read_tags(&data.map_err(|error| error.to_string())?)
            .ok_or_else(|| "a tagged value is invalid".to_owned())
    }

    /// Returns whether the value is `undefined`.
    #[must_use]
    pub fn is_nothing(&self) -> bool {
        *self == RecordedValue::default()
    }

    /// Returns the value as readable, possibly lossy JSON.
    #[must_use]
    pub fn readable(&self) -> Value {
        match self.data() {
            Ok(data) => serde_json::from_str(&data.to_json()).unwrap_or_default(),
            Err(_) => self.0.clone(),
        }
    }
}

fn write_tags(data: &Data) -> Option<Data> {
    if !data.has_tags() {
        return Some(data.clone());
    }
    let parts = map_parts(data, write_tags)?;
    match data.as_tagged() {
        Some((tag, _)) => {
            Data::object_from([(TAG_PROPERTY, tag.name().into()), ("parts", parts)]).ok()
        }
        None => Some(parts),
    }
}

fn read_tags(data: &Data) -> Option<Data> {
    let data = map_parts(data, read_tags)?;
    let Some(name) = data.property(TAG_PROPERTY) else {
        return Some(data);
    };
    Tag::named(name.as_text()?.as_ascii()?)?
        .with(data.property("parts")?.as_array()?.to_vec())
        .ok()
}

fn map_parts(data: &Data, convert: fn(&Data) -> Option<Data>) -> Option<Data> {
    match data {
        Data::Array(array) => {
            Data::array(array.items().iter().map(convert).collect::<Option<_>>()?).ok()
        }
        Data::Object(object) => {
            let properties = object
                .properties()
                .iter()
                .map(|(name, value)| Some((name.clone(), convert(value)?)));
            Data::object(properties.collect::<Option<_>>()?).ok()
        }
        other => Some(other.clone()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_match_across_clusters_unless_the_script_changes_them() {
        let request = |salt: u8, body: &str| {
            let token = vm::placeholder::with_tags(&vm::placeholder::new("api", ""), &[salt; 16]);
            let authorization = format!("AWS4-HMAC-SHA256 Credential=A, Signature={salt}");
            let json = serde_json::json!({ "headers": { "authorization": authorization, "token": token }, "body": body });
            comparable(&Data::from_json(&json.to_string(), &Limits::default()).unwrap())
        };
        assert_eq!(request(1, "a"), request(2, "a"));
        assert_ne!(request(1, "Signature=1"), request(1, "Signature=2"));
    }
}
