//! The binary encoding of data, for snapshots, programs and envelopes.
//!
//! It is canonical: equal values have equal bytes. Decoding is bounded in depth and size and never panics. The
//! enclosing format carries the version.

mod segmented;

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use thiserror::Error;

use super::{Address, Capture, DEPTH_MAX, Data, ErrorKind, FunctionIndex, PropertyTable, Symbolic};
use crate::regex::Flags;
use crate::text::{Text, Units};

pub(crate) use segmented::write_shared_text;

/// The reason why bytes are not valid data. Its text can be stored in a failure, so it must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum DecodeError {
    /// The bytes end in the middle of a value.
    #[error("the data ends in the middle of a value")]
    Truncated,
    /// A tag, length or number is invalid.
    #[error("the data holds a byte that is never written")]
    Malformed,
    /// The value is nested too deeply.
    #[error("the data nests too deep")]
    TooDeep,
    /// There are bytes after the value.
    #[error("the data has bytes behind its end")]
    Trailing,
}

/// The initial buffer size, which fits most messages.
const INITIAL_BYTES: usize = 64;

struct Out {
    bytes: Vec<u8>,
    /// Whether non-ASCII strings are written as UTF-8 instead of UTF-16 if that is shorter.
    is_compact: bool,
}

impl std::ops::Deref for Out {
    type Target = Vec<u8>;

    fn deref(&self) -> &Vec<u8> {
        &self.bytes
    }
}

impl std::ops::DerefMut for Out {
    fn deref_mut(&mut self) -> &mut Vec<u8> {
        &mut self.bytes
    }
}

impl Data {
    /// Encodes the value.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_after(Vec::with_capacity(INITIAL_BYTES))
    }

    /// Appends the result of `encode` to other bytes.
    pub fn encode_after(&self, bytes: Vec<u8>) -> Vec<u8> {
        self.encode_as(bytes, false)
    }

    /// Like `encode`, but writes strings as UTF-8 if that is shorter than UTF-16, which halves a mostly ASCII string.
    /// Nodes that support only semantics version 1 cannot decode the result.
    pub fn encode_compact(&self) -> Vec<u8> {
        self.encode_as(Vec::with_capacity(INITIAL_BYTES), true)
    }

    fn encode_as(&self, bytes: Vec<u8>, is_compact: bool) -> Vec<u8> {
        let mut out = Out { bytes, is_compact };
        write(self, &mut out);
        out.bytes
    }

    /// Decodes a value, which must span all bytes.
    pub fn decode(bytes: &[u8]) -> Result<Data, DecodeError> {
        let mut reader = Reader { rest: bytes };
        let data = reader.data(0)?;
        reader.finish().map(|()| data)
    }
}

pub(crate) fn write_count(count: usize, out: &mut Vec<u8>) {
    let mut rest = count as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

pub(crate) fn write_text(text: &Text, out: &mut Vec<u8>) {
    // The lowest bit of the length distinguishes ASCII bytes from UTF-16 units.
    match text.units() {
        Units::Ascii(ascii) => {
            write_count(ascii.len() << 1, out);
            out.extend_from_slice(ascii);
        }
        Units::Wide(wide) => {
            write_count(wide.len() << 1 | 1, out);
            wide.iter()
                .for_each(|unit| out.extend_from_slice(&unit.to_le_bytes()));
        }
    }
}

/// Returns a string as UTF-8 if that is shorter than its UTF-16 form.
fn shorter(text: &Text) -> Option<String> {
    let Units::Wide(wide) = text.units() else {
        return None;
    };
    let utf8 = String::from_utf16(wide).ok()?;
    (utf8.len() < 2 * wide.len()).then_some(utf8)
}

fn write_string(text: &str, out: &mut Vec<u8>) {
    write_count(text.len(), out);
    out.extend_from_slice(text.as_bytes());
}

fn write_table(properties: &PropertyTable<Data>, out: &mut Out) {
    write_count(properties.len(), out);
    for (key, value) in properties.iter() {
        write_text(key, out);
        write(value, out);
    }
}

fn write_all(values: &[Data], out: &mut Out) {
    write_count(values.len(), out);
    values.iter().for_each(|value| write(value, out));
}

fn write(data: &Data, out: &mut Out) {
    match data {
        Data::Undefined => out.push(0),
        Data::Null => out.push(1),
        Data::Boolean(boolean) => out.push(2 + u8::from(*boolean)),
        Data::Number(number) => write_number(*number, out),
        Data::Text(text) => match out.is_compact.then(|| shorter(text)).flatten() {
            Some(utf8) => {
                out.push(22);
                write_string(&utf8, out);
            }
            None => {
                out.push(6);
                write_text(text, out);
            }
        },
        Data::Array(array) => {
            out.push(if array.named().is_some() { 21 } else { 7 });
            write_all(array.items(), out);
            array
                .named()
                .into_iter()
                .for_each(|named| write_table(named, out));
        }
        Data::Object(object) => {
            out.push(8);
            write_table(object.properties(), out);
        }
        Data::Error(error) => {
            out.extend_from_slice(&[9, error.kind as u8]);
            write_table(error.properties(), out);
        }
        Data::Date(time) => {
            out.push(10);
            out.extend_from_slice(&time.to_le_bytes());
        }
        Data::Map(map) => {
            out.push(11);
            write_count(map.entries().len(), out);
            map.entries().iter().for_each(|(key, value)| {
                write(key, out);
                write(value, out);
            });
        }
        Data::Set(set) => {
            out.push(12);
            write_all(set.values(), out);
        }
        Data::RegExp(expression) => {
            out.extend_from_slice(&[20, expression.flags().bits()]);
            write_text(expression.source(), out);
        }
        Data::Address(address) => {
            out.push(if address.key.is_some() { 14 } else { 13 });
            write_string(&address.name, out);
            address.key.iter().for_each(|key| write_string(key, out));
        }
        Data::Symbolic(symbolic) => write_symbolic(*symbolic, out),
        Data::Function(function) => {
            out.push(19);
            write_count(function.function.0 as usize, out);
            write_count(function.captures.len(), out);
            function
                .captures
                .iter()
                .for_each(|capture| write_capture(capture, out));
        }
    }
}

fn write_number(number: f64, out: &mut Vec<u8>) {
    // Small integers are common, and take as little as two bytes.
    if number.fract() == 0.0 && (0.0..1e15).contains(&number) && number.is_sign_positive() {
        out.push(4);
        write_count(number as usize, out);
    } else {
        out.push(5);
        out.extend_from_slice(&number.to_le_bytes());
    }
}

fn write_symbolic(symbolic: Symbolic, out: &mut Vec<u8>) {
    match symbolic {
        Symbolic::Itself => out.push(15),
        Symbolic::Outbox => out.push(16),
        Symbolic::Child(slot) => {
            out.push(17);
            write_count(slot as usize, out);
        }
        Symbolic::Slot(slot) => {
            out.push(18);
            write_count(slot as usize, out);
        }
    }
}

fn write_capture(capture: &Capture, out: &mut Out) {
    match capture {
        Capture::Cell(cell) => {
            out.push(0);
            write_count(*cell as usize, out);
        }
        Capture::Value(value) => {
            out.push(1);
            write(value, out);
        }
    }
}

pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes }
    }

    /// Fails unless all bytes have been read.
    pub(crate) fn finish(&self) -> Result<(), DecodeError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(DecodeError::Trailing)
        }
    }

    #[inline]
    pub(crate) fn take(&mut self, count: usize) -> Result<&'a [u8], DecodeError> {
        let split = self.rest.split_at_checked(count);
        let (taken, rest) = split.ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(taken)
    }

    #[inline]
    pub(crate) fn byte(&mut self) -> Result<u8, DecodeError> {
        let (byte, rest) = self.rest.split_first().ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(*byte)
    }

    #[inline]
    pub(crate) fn count(&mut self) -> Result<usize, DecodeError> {
        match *self.rest {
            [byte, ref rest @ ..] if byte < 0x80 => {
                self.rest = rest;
                Ok(usize::from(byte))
            }
            _ => self.long_count(),
        }
    }

    fn long_count(&mut self) -> Result<usize, DecodeError> {
        let mut count = 0u64;
        for shift in (0..63).step_by(7) {
            let byte = self.byte()?;
            count |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return if byte == 0 && shift > 0 {
                    Err(DecodeError::Malformed)
                } else {
                    Ok(count as usize)
                };
            }
        }
        Err(DecodeError::Malformed)
    }

    /// Reads a count of elements that take at least one byte each, so that allocation is bounded by the input size.
    pub(crate) fn length(&mut self) -> Result<usize, DecodeError> {
        let count = self.count()?;
        if count > self.rest.len() {
            Err(DecodeError::Truncated)
        } else {
            Ok(count)
        }
    }

    pub(crate) fn index(&mut self) -> Result<u32, DecodeError> {
        u32::try_from(self.count()?).map_err(|_| DecodeError::Malformed)
    }

    pub(crate) fn double(&mut self) -> Result<f64, DecodeError> {
        let bytes = self
            .take(8)?
            .try_into()
            .map_err(|_| DecodeError::Truncated)?;
        let number = f64::from_le_bytes(bytes);
        Ok(if number.is_nan() { f64::NAN } else { number })
    }

    pub(crate) fn text(&mut self) -> Result<Text, DecodeError> {
        self.shared_text(|_| None)
    }

    /// Reads a string. If it is ASCII, `known` may return an equal one, whose memory it then shares.
    pub(crate) fn shared_text<'t>(
        &mut self,
        known: impl FnOnce(&[u8]) -> Option<&'t Text>,
    ) -> Result<Text, DecodeError> {
        let count = self.count()?;
        if count & 1 == 0 {
            let bytes = self.take(count >> 1)?;
            let ascii = known(bytes).cloned().or_else(|| Text::from_ascii(bytes));
            return ascii.ok_or(DecodeError::Malformed);
        }
        let pairs = self
            .take((count >> 1).checked_mul(2).ok_or(DecodeError::Truncated)?)?
            .as_chunks()
            .0;
        Ok(Text::from_units(
            &pairs
                .iter()
                .map(|pair| u16::from_le_bytes(*pair))
                .collect::<Vec<_>>(),
        ))
    }

    fn string(&mut self) -> Result<String, DecodeError> {
        let count = self.length()?;
        String::from_utf8(self.take(count)?.to_vec()).map_err(|_| DecodeError::Malformed)
    }

    fn all(&mut self, depth: u16) -> Result<Vec<Data>, DecodeError> {
        let count = self.length()?;
        (0..count).map(|_| self.data(depth + 1)).collect()
    }

    fn table(&mut self, depth: u16) -> Result<PropertyTable<Data>, DecodeError> {
        // A property takes at least two bytes, which bounds allocation by the input size.
        let count = self.count()?;
        if count > self.rest.len() / 2 {
            return Err(DecodeError::Truncated);
        }
        let mut entries = Vec::with_capacity(count.min(self.rest.len() / 32 + 8));
        for _ in 0..count {
            let key = self.text()?;
            entries.push(Some((key, self.data(depth + 1)?)));
        }
        PropertyTable::of_distinct(entries).ok_or(DecodeError::Malformed)
    }

    fn error_kind(&mut self) -> Result<ErrorKind, DecodeError> {
        let kind = ErrorKind::ALL.get(self.byte()? as usize);
        kind.copied().ok_or(DecodeError::Malformed)
    }

    fn address(&mut self, has_key: bool) -> Result<Data, DecodeError> {
        let name = self.string()?;
        let key = has_key.then(|| self.string()).transpose()?;
        Ok(Data::Address(Arc::new(Address { name, key })))
    }

    fn data(&mut self, depth: u16) -> Result<Data, DecodeError> {
        if depth > DEPTH_MAX {
            return Err(DecodeError::TooDeep);
        }
        let made = match self.byte()? {
            0 => return Ok(Data::Undefined),
            1 => return Ok(Data::Null),
            2 => return Ok(Data::Boolean(false)),
            3 => return Ok(Data::Boolean(true)),
            4 => return Ok(Data::Number(self.count()? as f64)),
            5 => return Ok(Data::Number(self.double()?)),
            6 => return Ok(Data::Text(self.text()?)),
            7 => Data::array(self.all(depth)?),
            8 => Data::object(self.table(depth)?),
            9 => Data::error(self.error_kind()?, self.table(depth)?),
            10 => return Ok(Data::Date(self.double()?)),
            11 => {
                let count = self.length()?;
                let entries =
                    (0..count).map(|_| Ok((self.data(depth + 1)?, self.data(depth + 1)?)));
                Data::map(entries.collect::<Result<Vec<_>, DecodeError>>()?)
            }
            12 => Data::set(self.all(depth)?),
            13 => return self.address(false),
            14 => return self.address(true),
            15 => return Ok(Data::Symbolic(Symbolic::Itself)),
            16 => return Ok(Data::Symbolic(Symbolic::Outbox)),
            17 => return Ok(Data::Symbolic(Symbolic::Child(self.index()?))),
            18 => return Ok(Data::Symbolic(Symbolic::Slot(self.index()?))),
            19 => {
                let function = FunctionIndex(self.index()?);
                let count = self.length()?;
                let captures = (0..count)
                    .map(|_| self.capture(depth))
                    .collect::<Result<Vec<_>, _>>()?;
                Data::function(function, captures)
            }
            20 => {
                let flags = Flags::from_bits(self.byte()?).ok_or(DecodeError::Malformed)?;
                return Ok(Data::regular_expression(self.text()?, flags));
            }
            21 => {
                let items = self.all(depth)?;
                let named = self.table(depth)?;
                if named.is_empty() {
                    return Err(DecodeError::Malformed);
                }
                Data::array_with(items, named)
            }
            22 => {
                let utf8 = self.string()?;
                let text = Text::from(utf8.as_str());
                return if utf8.len() < text.byte_size() {
                    Ok(Data::Text(text))
                } else {
                    Err(DecodeError::Malformed)
                };
            }
            _ => return Err(DecodeError::Malformed),
        };
        made.map_err(|_| DecodeError::TooDeep)
    }

    fn capture(&mut self, depth: u16) -> Result<Capture, DecodeError> {
        match self.byte()? {
            0 => Ok(Capture::Cell(self.index()?)),
            1 => Ok(Capture::Value(self.data(depth + 1)?)),
            _ => Err(DecodeError::Malformed),
        }
    }
}

impl Serialize for Data {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if self.shape().depth > DEPTH_MAX {
            return Err(ser::Error::custom("data nests too deep"));
        }
        serializer.serialize_bytes(&self.encode())
    }
}

impl<'de> Deserialize<'de> for Data {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Data, D::Error> {
        let bytes = super::bytes::deserialize(deserializer)?;
        Data::decode(&bytes).map_err(de::Error::custom)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = Vec::new();
        write_text(self, &mut out);
        serializer.serialize_bytes(&out)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Text, D::Error> {
        let bytes = super::bytes::deserialize(deserializer)?;
        let mut reader = Reader { rest: &bytes };
        let text = reader.text().map_err(de::Error::custom)?;
        if reader.rest.is_empty() {
            Ok(text)
        } else {
            Err(de::Error::custom(DecodeError::Trailing))
        }
    }
}
