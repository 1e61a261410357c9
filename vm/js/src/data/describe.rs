//! Describes values in error messages.

use super::{Data, ErrorKind};

/// Returns the type of a value and up to 40 characters of its contents.
pub fn describe(value: &Data) -> String {
    let kind = match value {
        Data::Undefined => return "undefined".to_owned(),
        Data::Null => return "null".to_owned(),
        Data::Number(number) if number.is_nan() => return "NaN".to_owned(),
        Data::Boolean(_) => "the boolean",
        Data::Number(_) => "the number",
        Data::Text(_) => "the string",
        Data::Array(_) => "the array",
        Data::Object(_) => "the object",
        Data::Error(error) => return format!("an error ({})", ErrorKind::name(error.kind)),
        Data::Date(_) => return "a date".to_owned(),
        Data::RegExp(_) => return "a regular expression".to_owned(),
        Data::Map(_) => return "a Map".to_owned(),
        Data::Set(_) => return "a Set".to_owned(),
        Data::Address(address) => return format!("the address {address}"),
        Data::Symbolic(_) => return "an address".to_owned(),
        Data::Function(_) => return "a function".to_owned(),
    };
    let text = value.to_json();
    let short: String = text.chars().take(40).collect();
    let rest = if short.len() < text.len() { "…" } else { "" };
    format!("{kind} {short}{rest}")
}
