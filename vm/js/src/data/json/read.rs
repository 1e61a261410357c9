//! A JSON parser that builds data, or script values directly. Depth and size are bounded during parsing.
//!
//! `JSON.parse` exposes its error messages to scripts, so they are part of the semantics.

use std::ops::Range;

use super::JsonError;
use super::{find_special, is_exact, is_written_as};
use crate::data::{Address, Data, PropertyTable};
use crate::limits::Limits;
use crate::semantics;
use crate::semantics::Semantics;
use crate::stored::messages::revised;
use crate::text::Text;

/// Integers with up to this many digits are exact as doubles.
const EXACT_DIGITS: usize = 15;

/// Builds the values that the parser produces.
pub(crate) trait Build {
    /// The type of value built.
    type Value: Clone;

    /// Builds `null`, a boolean, a number or a string.
    fn scalar(&mut self, data: Data) -> Self::Value;

    /// Builds a key that has no escape sequences.
    #[inline]
    fn key(&self, key: &str) -> Text {
        Text::from(key)
    }

    /// Builds an array.
    ///
    /// # Errors
    ///
    /// Returns a message if the array is not allowed.
    fn array(&mut self, items: Vec<Self::Value>) -> Result<Self::Value, String>;

    /// Builds an object.
    ///
    /// # Errors
    ///
    /// Returns a message if the object is not allowed.
    fn object(&mut self, properties: PropertyTable<Self::Value>) -> Result<Self::Value, String>;
}

/// Builds data. If `addresses` is set, `{ "$address": … }` becomes an address.
pub(super) struct BuildData {
    pub(super) addresses: bool,
}

impl Build for BuildData {
    type Value = Data;

    fn scalar(&mut self, data: Data) -> Data {
        data
    }

    fn array(&mut self, items: Vec<Data>) -> Result<Data, String> {
        Data::array(items).map_err(|error| error.to_string())
    }

    fn object(&mut self, properties: PropertyTable<Data>) -> Result<Data, String> {
        if self.addresses
            && properties.len() == 1
            && let Some(address) = properties.get(&Text::from("$address"))
        {
            let Data::Text(text) = address else {
                return Err("`$address` must be a string".to_owned());
            };
            let address = text.to_string_lossy().parse::<Address>();
            return Ok(Data::from(address.unwrap_or_else(|never| match never {})));
        }
        Data::object(properties).map_err(|error| error.to_string())
    }
}

/// Parses JSON. If `addresses` is set, `{ "$address": … }` becomes an address.
///
/// # Errors
///
/// Fails if the input is invalid, nested too deeply or too large.
pub fn parse_json(text: &str, limits: &Limits, addresses: bool) -> Result<Data, JsonError> {
    Reader::new(text, limits, BuildData { addresses }).only_value()
}

/// Parses JSON from a third party that cannot correct it: a service, a webhook or a publisher. An integer that would be
/// printed with different digits, such as a 64-bit id, becomes a string.
///
/// # Errors
///
/// Fails like [`parse_json`].
pub fn parse_foreign_json(text: &str, limits: &Limits, addresses: bool) -> Result<Data, JsonError> {
    let mut reader = Reader::new(text, limits, BuildData { addresses });
    reader.keeps_digits = true;
    reader.only_value()
}

pub(crate) fn read_json<M: Build>(
    text: &str,
    limits: &Limits,
    builder: M,
    semantics: Semantics,
) -> Result<M::Value, JsonError> {
    let mut reader = Reader::new(text, limits, builder);
    reader.semantics = semantics;
    reader.only_value()
}

pub(super) struct Reader<'a, M> {
    pub(super) text: &'a str,
    bytes: &'a [u8],
    pub(super) at: usize,
    limits: &'a Limits,
    builder: M,
    size: usize,
    /// The first integer that was rounded.
    pub(super) rounded: Option<Range<usize>>,
    /// Whether integers that would be rounded become strings instead.
    keeps_digits: bool,
    semantics: Semantics,
}

impl<'a, M: Build> Reader<'a, M> {
    pub(super) fn new(text: &'a str, limits: &'a Limits, builder: M) -> Reader<'a, M> {
        Reader {
            text,
            bytes: text.as_bytes(),
            at: 0,
            limits,
            builder,
            size: 0,
            rounded: None,
            keeps_digits: false,
            semantics: semantics::LATEST,
        }
    }

    /// Parses a value that must span the whole input.
    pub(super) fn only_value(&mut self) -> Result<M::Value, JsonError> {
        let value = self.value(0)?;
        self.skip_space();
        if self.at < self.bytes.len() {
            let message = revised!(
                self.semantics,
                json_trailing(),
                "unexpected text after the value"
            );
            return Err(self.error(message));
        }
        Ok(value)
    }

    fn error(&self, message: impl Into<String>) -> JsonError {
        JsonError {
            offset: self.at,
            message: message.into(),
            too_large: false,
        }
    }

    fn skip_space(&mut self) {
        while matches!(self.bytes.get(self.at), Some(b' ' | b'\t' | b'\n' | b'\r')) {
            self.at += 1;
        }
    }

    fn take(&mut self, byte: u8) -> bool {
        self.skip_space();
        let found = self.bytes.get(self.at) == Some(&byte);
        self.at += usize::from(found);
        found
    }

    fn expect(&mut self, byte: u8) -> Result<(), JsonError> {
        if self.take(byte) {
            Ok(())
        } else {
            Err(self.error(format!("expected `{}`", byte as char)))
        }
    }

    pub(super) fn value(&mut self, depth: u16) -> Result<M::Value, JsonError> {
        if depth >= self.limits.value_depth {
            return Err(self.error(format!(
                "nests deeper than {} levels",
                self.limits.value_depth
            )));
        }
        self.size += 16;
        if self.size > self.limits.value_bytes as usize {
            let message = format!("is larger than {} bytes", self.limits.value_bytes);
            return Err(JsonError {
                too_large: true,
                ..self.error(message)
            });
        }
        self.skip_space();
        match self.bytes.get(self.at) {
            Some(b'{') => self.object(depth),
            Some(b'[') => self.array(depth),
            Some(b'"') => {
                let text = self.string(|_, text| Text::from(text))?;
                Ok(self.builder.scalar(Data::Text(text)))
            }
            Some(b't') => self.word("true", Data::Boolean(true)),
            Some(b'f') => self.word("false", Data::Boolean(false)),
            Some(b'n') => self.word("null", Data::Null),
            Some(b'-' | b'0'..=b'9') => self.number(),
            Some(_) => Err(self.error("unexpected character")),
            None => Err(self.error("unexpected end")),
        }
    }

    fn word(&mut self, word: &str, data: Data) -> Result<M::Value, JsonError> {
        if self.bytes[self.at..].starts_with(word.as_bytes()) {
            self.at += word.len();
            return Ok(self.builder.scalar(data));
        }
        Err(self.error("unexpected word"))
    }

    fn array(&mut self, depth: u16) -> Result<M::Value, JsonError> {
        self.at += 1;
        let mut items = Vec::new();
        if !self.take(b']') {
            loop {
                items.push(self.value(depth + 1)?);
                if self.take(b']') {
                    break;
                }
                self.expect(b',')?;
            }
        }
        let made = self.builder.array(items);
        made.map_err(|message| self.error(message))
    }

    fn object(&mut self, depth: u16) -> Result<M::Value, JsonError> {
        self.at += 1;
        let mut properties = PropertyTable::default();
        if !self.take(b'}') {
            loop {
                self.skip_space();
                if self.bytes.get(self.at) != Some(&b'"') {
                    return Err(self.error("expected a key in double quotes"));
                }
                let key = self.string(M::key)?;
                self.expect(b':')?;
                let value = self.value(depth + 1)?;
                properties.insert(key, value);
                if self.take(b'}') {
                    break;
                }
                self.expect(b',')?;
            }
        }
        let made = self.builder.object(properties);
        made.map_err(|message| self.error(message))
    }

    fn number(&mut self) -> Result<M::Value, JsonError> {
        let start = self.at;
        let digits = |reader: &mut Self| {
            let from = reader.at;
            while matches!(reader.bytes.get(reader.at), Some(b'0'..=b'9')) {
                reader.at += 1;
            }
            reader.at - from
        };
        self.at += usize::from(self.bytes[self.at] == b'-');
        let leading_zero = self.bytes.get(self.at) == Some(&b'0');
        let integer_digits = digits(self);
        let integer_end = self.at;
        if integer_digits == 0 || (leading_zero && integer_digits > 1) {
            return Err(self.error("malformed number"));
        }
        if integer_digits <= EXACT_DIGITS
            && !matches!(self.bytes.get(self.at), Some(b'.' | b'e' | b'E'))
        {
            let digits = &self.bytes[self.at - integer_digits..self.at];
            let add = |sum: u64, digit: &u8| sum * 10 + u64::from(digit - b'0');
            let number = digits.iter().fold(0, add) as f64;
            let is_negative = self.bytes[start] == b'-';
            let number = if is_negative { -number } else { number };
            return Ok(self.builder.scalar(Data::Number(number)));
        }
        if self.bytes.get(self.at) == Some(&b'.') {
            self.at += 1;
            if digits(self) == 0 {
                return Err(self.error("expected a digit"));
            }
        }
        if matches!(self.bytes.get(self.at), Some(b'e' | b'E')) {
            self.at += 1;
            self.at += usize::from(matches!(self.bytes.get(self.at), Some(b'+' | b'-')));
            if digits(self) == 0 {
                return Err(self.error("expected a digit"));
            }
        }
        let number = self.text[start..self.at]
            .parse::<f64>()
            .map_err(|_| self.error("malformed number"))?;
        let is_integer = self.at == integer_end;
        let digits = &self.text[start..self.at];
        if is_integer && self.keeps_digits && !is_written_as(digits, number) {
            self.size += digits.len();
            return Ok(self.builder.scalar(Data::text(digits)));
        }
        if is_integer && self.rounded.is_none() && !is_exact(&self.text[start..self.at], number) {
            self.rounded = Some(start..self.at);
        }
        Ok(self.builder.scalar(Data::Number(number)))
    }

    #[inline(always)]
    fn string(&mut self, build: impl FnOnce(&M, &str) -> Text) -> Result<Text, JsonError> {
        self.at += 1;
        let start = self.at;
        self.skip_plain();
        match self.bytes.get(self.at) {
            Some(b'"') => {
                let text = build(&self.builder, &self.text[start..self.at]);
                self.size += self.at - start;
                self.at += 1;
                Ok(text)
            }
            _ => self.string_with_escapes(start),
        }
    }

    /// Moves to the next quote, backslash or control character, or to the end.
    fn skip_plain(&mut self) {
        let rest = &self.bytes[self.at..];
        self.at += find_special(rest).unwrap_or(rest.len());
    }

    fn string_with_escapes(&mut self, start: usize) -> Result<Text, JsonError> {
        let mut units: Vec<u16> = self.text[start..self.at].encode_utf16().collect();
        loop {
            let plain = self.at;
            self.skip_plain();
            units.extend(self.text[plain..self.at].encode_utf16());
            match self.bytes.get(self.at) {
                Some(b'"') => break,
                Some(b'\\') => {}
                Some(_) => return Err(self.error("control character in a string")),
                None => return Err(self.error("unterminated string")),
            }
            let unit = match self.bytes.get(self.at + 1) {
                Some(b'n') => 10,
                Some(b't') => 9,
                Some(b'r') => 13,
                Some(b'b') => 8,
                Some(b'f') => 12,
                Some(byte @ (b'"' | b'\\' | b'/')) => u16::from(*byte),
                Some(b'u') => self.hexadecimal()?,
                _ => return Err(self.error("unknown escape")),
            };
            units.push(unit);
            self.at += 2;
        }
        self.at += 1;
        self.size += units.len();
        Ok(Text::from_units(&units))
    }

    /// Reads the four digits of `\uXXXX` and leaves two bytes for the caller to skip.
    fn hexadecimal(&mut self) -> Result<u16, JsonError> {
        let digits = self
            .bytes
            .get(self.at + 2..self.at + 6)
            .ok_or_else(|| self.error("unfinished escape"))?;
        if !digits.iter().all(u8::is_ascii_hexdigit) {
            return Err(self.error("malformed escape"));
        }
        let unit = digits.iter().fold(0u16, |unit, digit| {
            (unit << 4) | (*digit as char).to_digit(16).unwrap_or(0) as u16
        });
        self.at += 4;
        Ok(unit)
    }
}
