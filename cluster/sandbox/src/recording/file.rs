//! The format of `NAME.story.json`: JSON with one step per line, for readable diffs.
//!
//! A checksum detects truncation and manual edits. It ignores key order and whitespace.

use serde_json::{Value, json};

use super::{Recording, RecordingError};

/// The format that this version writes.
const FORMAT: u64 = 1;
/// The field with the scripts' checksum. Separate so that older versions, which ignore scripts, can read the file.
const SCRIPTS_CHECKSUM: &str = "scripts_checksum";

/// Serializes a recording.
#[must_use]
pub fn write(recording: &Recording) -> String {
    let document = serde_json::to_value(recording).unwrap_or_default();
    let lines = |name: &str| {
        let all = document[name].as_array().into_iter().flatten();
        let all: Vec<String> = all.map(|each| format!("    {each}")).collect();
        format!("  \"{name}\": [\n{}\n  ]", all.join(",\n"))
    };
    let scripts = if recording.scripts.is_empty() {
        String::new()
    } else {
        format!(
            ",\n  \"{SCRIPTS_CHECKSUM}\": \"{}\",\n{}",
            checksum(&document["scripts"]),
            lines("scripts")
        )
    };
    let rows = document
        .get("rows")
        .map(|it| format!(",\n  \"rows\": {it}"));
    let rows = rows.unwrap_or_default();
    format!(
        "{{\n  \"recording\": {FORMAT},\n  \"checksum\": \"{}\",\n{},\n{}{rows}{scripts}\n}}\n",
        checksum(&core_parts(&document)),
        lines("instances"),
        lines("steps")
    )
}

/// Returns the part of a recording that the main checksum covers: everything but the scripts.
fn core_parts(document: &Value) -> Value {
    let mut parts = json!({ "instances": document["instances"], "steps": document["steps"] });
    if let Some(rows) = document.get("rows") {
        parts["rows"] = rows.clone();
    }
    parts
}

/// Parses a recording.
///
/// # Errors
/// Fails if the text is not a recording, has a newer format, or was truncated or modified.
pub fn read(text: &str) -> Result<Recording, RecordingError> {
    let unreadable = |message: String| RecordingError::Unreadable(message);
    let document: Value = serde_json::from_str(text).map_err(|error| {
        unreadable(format!(
            "the recording is invalid or truncated JSON: {error}"
        ))
    })?;
    match document["recording"].as_u64() {
        Some(FORMAT) => {}
        Some(other) => {
            return Err(unreadable(format!(
                "the recording has format {other}, but this version reads format {FORMAT}; record it again or \
                 update troupe"
            )));
        }
        None => {
            return Err(unreadable(
                "not a recording; create one with `troupe record`".to_owned(),
            ));
        }
    }
    let mut parts = core_parts(&document);
    let is_intact = |name: &str, part: &Value| document[name].as_str() == Some(&checksum(part));
    let scripts = document.get("scripts");
    let has_scripts = scripts.is_none_or(|scripts| is_intact(SCRIPTS_CHECKSUM, scripts));
    if !is_intact("checksum", &parts) || !has_scripts {
        let message =
            "the recording was modified after it was created (checksum mismatch); record it again";
        return Err(unreadable(message.to_owned()));
    }
    if let Some(scripts) = scripts {
        parts["scripts"] = scripts.clone();
    }
    serde_json::from_value(parts).map_err(|error| unreadable(error.to_string()))
}

/// Hashes a JSON value independently of its formatting.
fn checksum(value: &Value) -> String {
    let mut hasher = blake3::Hasher::new();
    hash(value, &mut hasher);
    hasher.finalize().to_hex()[..16].to_owned()
}

fn hash(value: &Value, hasher: &mut blake3::Hasher) {
    let mut part = |tag: u8, bytes: &[u8]| {
        hasher.update(&[tag]);
        hasher.update(&(bytes.len() as u64).to_le_bytes());
        hasher.update(bytes);
    };
    match value {
        Value::Null => part(0, &[]),
        Value::Bool(truth) => part(1, &[u8::from(*truth)]),
        // Hash every number as an `f64`, so that 1 and 1.0 have the same checksum.
        Value::Number(number) => {
            let number = number.as_f64().unwrap_or_default() + 0.0;
            part(2, &number.to_bits().to_le_bytes());
        }
        Value::String(text) => part(3, text.as_bytes()),
        Value::Array(items) => {
            part(4, &(items.len() as u64).to_le_bytes());
            items.iter().for_each(|item| hash(item, hasher));
        }
        Value::Object(properties) => {
            part(5, &(properties.len() as u64).to_le_bytes());
            let mut sorted: Vec<_> = properties.iter().collect();
            sorted.sort_by_key(|(key, _)| *key);
            for (key, value) in sorted {
                hasher.update(key.as_bytes());
                hash(value, hasher);
            }
        }
    }
}
