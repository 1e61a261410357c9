//! Converts between JSON and data, following ECMAScript's `JSON`.
//!
//! Depth and size are bounded during parsing. Numbers are formatted as in JavaScript. An address is written as `{
//! "$address": "NAME/KEY" }`, and parsed from that form if the caller asks for it.

mod exact;
mod read;

use thiserror::Error;

use super::{Data, PropertyTable};
use crate::limits::Limits;
use crate::text::number::number_to_text;
use crate::text::{Text, Units};

pub(crate) use exact::first_exact_json;
pub(crate) use read::{Build, read_json};
pub use read::{parse_foreign_json, parse_json};

/// 2^53. Every integer below it is exactly representable as a double.
const EXACT_MAX: f64 = 9_007_199_254_740_992.0;

/// Returns whether the integer literal `number` survives conversion to the double `nearest`: printing the double gives
/// the same digits, either in JavaScript (shortest form) or in a language that prints all digits.
pub fn is_exact(number: &str, nearest: f64) -> bool {
    is_written_as(number, nearest) || format!("{nearest:.0}") == number
}

/// Returns whether JavaScript prints the nearest double of an integer literal with the same digits.
fn is_written_as(number: &str, nearest: f64) -> bool {
    nearest.abs() < EXACT_MAX || number_to_text(nearest).as_ascii() == Some(number)
}

/// The reason why JSON is invalid or was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{message} at offset {offset}")]
pub struct JsonError {
    /// The byte offset in the input.
    pub offset: usize,
    /// The problem.
    pub message: String,
    /// Whether it exceeded the size limit.
    pub too_large: bool,
}

impl Data {
    /// Parses a message body or `config`. `{ "$address": … }` becomes an address, and other top-level keys that start
    /// with `$` are rejected.
    pub fn from_json(text: &str, limits: &Limits) -> Result<Data, JsonError> {
        parse_json(text, limits, true)?.without_reserved_keys()
    }

    /// Like `from_json`, but rejects an integer that would be rounded. Use it for input that the sender can correct.
    pub fn from_exact_json(text: &str, limits: &Limits) -> Result<Data, JsonError> {
        exact::parse_exact_json(text, limits, true)?.without_reserved_keys()
    }

    /// Like `from_exact_json`, for a workflow or an actor, to which no key is special.
    pub fn from_plain_json(text: &str, limits: &Limits) -> Result<Data, JsonError> {
        exact::parse_exact_json(text, limits, false)
    }

    /// Rejects top-level keys that start with `$`. `$schema` is allowed, because third parties put it into their
    /// events.
    pub(crate) fn without_reserved_keys(self) -> Result<Data, JsonError> {
        let reserved = match &self {
            Data::Object(object) => {
                let mut keys = object.properties().keys();
                keys.find(|key| {
                    key.unit_at(0) == Some(u16::from(b'$')) && key.as_ascii() != Some("$schema")
                })
            }
            _ => None,
        };
        let Some(key) = reserved else {
            return Ok(self);
        };
        Err(JsonError {
            too_large: false,
            offset: 0,
            message: format!("the key `{key}` is reserved: top-level keys cannot start with `$`"),
        })
    }

    /// Formats the value as JSON. As in `JSON.stringify`, `undefined` and functions are omitted from objects and become
    /// `null` elsewhere. Unlike there, maps and sets become arrays.
    pub fn to_json(&self) -> String {
        self.to_json_within(usize::MAX)
    }

    /// Returns a text whose first `bytes` bytes are those of `to_json`, without formatting the rest of a large value.
    pub(super) fn to_json_within(&self, bytes: usize) -> String {
        let mut out = Vec::new();
        write_json(self, &mut out, bytes);
        text_of(out)
    }
}

fn write_json(data: &Data, out: &mut Vec<u8>, bytes: usize) {
    match data {
        Data::Undefined | Data::Null | Data::Function(_) => out.extend_from_slice(b"null"),
        Data::Boolean(boolean) => out.extend_from_slice(if *boolean { b"true" } else { b"false" }),
        Data::Number(number) if number.is_finite() => {
            let text = number_to_text(*number);
            out.extend_from_slice(text.as_ascii_bytes().unwrap_or(b"0"));
        }
        Data::Number(_) => out.extend_from_slice(b"null"),
        Data::Text(text) => write_text(text, out, bytes),
        Data::Array(_) if data.as_tagged().is_some() => write_json(&data.to_plain(), out, bytes),
        Data::Array(array) => write_items(array.items().iter(), out, bytes),
        Data::Set(set) => write_items(set.values().iter(), out, bytes),
        Data::Map(map) => {
            let pairs = map
                .entries()
                .iter()
                .map(|(key, value)| Data::array(vec![key.clone(), value.clone()]));
            let pairs: Vec<Data> = pairs.filter_map(Result::ok).collect();
            write_items(pairs.iter(), out, bytes);
        }
        Data::Object(object) => write_properties(object.properties(), out, bytes),
        Data::Error(error) => {
            let message = error
                .properties()
                .get(&Text::from("message"))
                .cloned()
                .unwrap_or(Data::from(""));
            let pairs = [
                (Text::from("name"), Data::from(error.kind.name())),
                (Text::from("message"), message),
            ];
            write_properties(&pairs.into_iter().collect(), out, bytes);
        }
        Data::RegExp(expression) => {
            let shown = format!("/{}/{}", expression.source(), expression.flags());
            write_quoted(&Text::from(shown), out);
        }
        Data::Date(time) => match crate::text::date::iso_time(*time) {
            Some(iso) => write_quoted(&Text::from(iso), out),
            None => out.extend_from_slice(b"null"),
        },
        Data::Address(address) => write_address(&address.to_string(), out),
        Data::Symbolic(symbolic) => {
            write_address(&format!("{symbolic:?}").to_ascii_lowercase(), out);
        }
    }
}

fn write_text(text: &Text, out: &mut Vec<u8>, bytes: usize) {
    if text.len() > bytes {
        write_quoted(&text.slice(0, bytes), out);
    } else {
        write_quoted(text, out);
    }
}

fn write_address(address: &str, out: &mut Vec<u8>) {
    out.extend_from_slice(b"{\"$address\":");
    write_quoted(&Text::from(address), out);
    out.push(b'}');
}

fn write_items<'a>(items: impl Iterator<Item = &'a Data>, out: &mut Vec<u8>, bytes: usize) {
    out.push(b'[');
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        if out.len() > bytes {
            break;
        }
        write_json(item, out, bytes);
    }
    out.push(b']');
}

fn write_properties(properties: &PropertyTable<Data>, out: &mut Vec<u8>, bytes: usize) {
    out.push(b'{');
    let mut first = true;
    for (key, value) in properties.iter() {
        if matches!(value, Data::Undefined | Data::Function(_)) || value.is_omitted() {
            continue;
        }
        if !first {
            out.push(b',');
        }
        if out.len() > bytes {
            break;
        }
        first = false;
        write_text(key, out, bytes);
        out.push(b':');
        write_json(value, out, bytes);
    }
    out.push(b'}');
}

/// Appends a JSON string literal. Lone surrogates are escaped; other non-ASCII characters are not.
pub fn quote_json(text: &Text, out: &mut String) {
    let mut quoted = Vec::new();
    write_quoted(text, &mut quoted);
    out.push_str(&text_of(quoted));
}

/// Like `quote_json`, for a byte buffer.
pub(crate) fn write_quoted(text: &Text, out: &mut Vec<u8>) {
    out.push(b'"');
    match text.units() {
        Units::Ascii(ascii) => write_ascii(ascii, out),
        Units::Wide(wide) => {
            for character in char::decode_utf16(wide.iter().copied()) {
                match character {
                    Ok(character) if character.is_ascii() => {
                        write_ascii(&[character as u8], out);
                    }
                    Ok(character) => {
                        let mut utf8 = [0; 4];
                        out.extend_from_slice(character.encode_utf8(&mut utf8).as_bytes());
                    }
                    Err(lone) => write_escape(lone.unpaired_surrogate(), out),
                }
            }
        }
    }
    out.push(b'"');
}

/// Returns the position of the first byte that a JSON string must escape.
#[inline]
fn find_special(bytes: &[u8]) -> Option<usize> {
    let is_special = |byte: &u8| (*byte < 32) | (*byte == b'"') | (*byte == b'\\');
    // Most strings are keys, which end before a block would pay off.
    if let Some(at) = bytes
        .first_chunk::<8>()
        .and_then(|start| start.iter().position(is_special))
    {
        return Some(at);
    }
    // A block is tested without an early exit, so that the compiler uses vector instructions.
    let is_plain = |block: &&[u8; 16]| {
        !block
            .iter()
            .fold(false, |found, byte| found | is_special(byte))
    };
    let skipped = 16 * bytes.as_chunks().0.iter().take_while(is_plain).count();
    Some(skipped + bytes[skipped..].iter().position(is_special)?)
}

/// Escapes ASCII, copying runs of ordinary characters at once.
fn write_ascii(mut ascii: &[u8], out: &mut Vec<u8>) {
    while let Some(at) = find_special(ascii) {
        out.extend_from_slice(&ascii[..at]);
        match ascii[at] {
            unit @ (b'"' | b'\\') => out.extend_from_slice(&[b'\\', unit]),
            8 => out.extend_from_slice(b"\\b"),
            9 => out.extend_from_slice(b"\\t"),
            10 => out.extend_from_slice(b"\\n"),
            12 => out.extend_from_slice(b"\\f"),
            13 => out.extend_from_slice(b"\\r"),
            unit => write_escape(u16::from(unit), out),
        }
        ascii = &ascii[at + 1..];
    }
    out.extend_from_slice(ascii);
}

fn write_escape(unit: u16, out: &mut Vec<u8>) {
    out.extend_from_slice(format!("\\u{unit:04x}").as_bytes());
}

fn text_of(json: Vec<u8>) -> String {
    String::from_utf8(json).expect("JSON is written as UTF-8")
}
