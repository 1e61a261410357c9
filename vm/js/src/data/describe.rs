//! Describes values in error messages.

use super::{Data, ErrorKind};

const SHOWN_CHARACTERS: usize = 40;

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
    // A character has at most four bytes, and one more character shows that the text continues.
    let text = value.to_json_within(4 * (SHOWN_CHARACTERS + 1));
    let short: String = text.chars().take(SHOWN_CHARACTERS).collect();
    let rest = if short.len() < text.len() { "…" } else { "" };
    format!("{kind} {short}{rest}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::Limits;

    #[test]
    fn a_large_value_is_described_by_the_start_of_its_json() {
        let emoji = "😀".repeat(500);
        let numbers = vec!["1"; 500].join(",");
        for json in [
            format!("\"{emoji}\""),
            format!("[\"a{emoji}\",1]"),
            format!("[[{numbers}],2]"),
            format!("{{\"{emoji}\":[{numbers}],\"b\":1}}"),
        ] {
            let described = describe(&Data::from_json(&json, &Limits::default()).unwrap());
            let start: String = json.chars().take(40).collect();
            assert!(described.ends_with(&format!(" {start}…")), "{described}");
        }
    }
}
