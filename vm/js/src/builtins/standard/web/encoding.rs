//! UTF-8, Latin-1 and Base64.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};

use super::bytes::{buffer, pay, source_of, utf8_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "runtime.joinBytes" / 0 => join_bytes;
        "runtime.encodeUtf8" / 1 => encode_utf8;
        "runtime.decodeUtf8" / 2 => decode_utf8;
        "runtime.encodeLatin1" / 1 => encode_latin1;
        "runtime.decodeLatin1" / 1 => decode_latin1;
        "runtime.encodeBase64" / 1 => encode_base64;
        "runtime.decodeBase64" / 1 => decode_base64;
    },
    constants: &[],
};

/// Decodes Base64 whose padding has been removed. The web platform ignores the unused bits of the last digit.
const UNPADDED: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone),
);

fn join_bytes<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let mut bytes = Vec::new();
    for source in arguments {
        bytes.append(&mut source_of(machine, source)?);
    }
    buffer(machine, bytes)
}

fn encode_utf8<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = utf8_of(machine, argument(arguments, 0))?;
    buffer(machine, text.into_bytes())
}

fn decode_utf8<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let bytes = source_of(machine, argument(arguments, 0))?;
    pay(machine, bytes.len(), if bytes.is_ascii() { 0 } else { 3 })?;
    let ascii = Text::from_ascii(&bytes);
    let (whole, rest) = if ascii.is_none() && is_truthy(argument(arguments, 1)) {
        split_incomplete(&bytes)
    } else {
        (bytes.as_slice(), &[][..])
    };
    let valid = ascii.or_else(|| std::str::from_utf8(whole).ok().map(Text::from));
    let is_valid = Value::boolean(valid.is_some());
    let text =
        machine.new_text(valid.unwrap_or_else(|| (*String::from_utf8_lossy(whole)).into()))?;
    let rest = match rest {
        [] => Value::Undefined,
        rest => buffer(machine, rest.to_vec())?,
    };
    machine
        .object_of([("text", text), ("isValid", is_valid), ("rest", rest)])
        .map(Value::Node)
}

/// Splits off the last character if further bytes could complete it.
fn split_incomplete(bytes: &[u8]) -> (&[u8], &[u8]) {
    let tail = bytes
        .utf8_chunks()
        .last()
        .map_or(&[][..], |chunk| chunk.invalid());
    let is_incomplete = std::str::from_utf8(tail).is_err_and(|error| error.error_len().is_none());
    bytes.split_at(bytes.len() - if is_incomplete { tail.len() } else { 0 })
}

fn encode_latin1<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = machine.to_text(argument(arguments, 0))?;
    pay(machine, text.len(), 1)?;
    let bytes: Result<Vec<u8>, _> = text.iter_units().map(u8::try_from).collect();
    bytes.map_or(Ok(Value::Undefined), |bytes| buffer(machine, bytes))
}

fn decode_latin1<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let bytes = source_of(machine, argument(arguments, 0))?;
    pay(machine, bytes.len(), 2)?;
    let units: Vec<u16> = bytes.into_iter().map(u16::from).collect();
    machine.new_text(Text::from_units(&units))
}

fn encode_base64<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let bytes = source_of(machine, argument(arguments, 0))?;
    pay(machine, bytes.len(), 2)?;
    machine.new_text(STANDARD.encode(bytes))
}

/// Implements "forgiving-base64 decode" of the Infra standard.
fn decode_base64<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let mut text = utf8_of(machine, argument(arguments, 0))?.into_bytes();
    pay(machine, text.len(), 1)?;
    text.retain(|byte| !byte.is_ascii_whitespace());
    let unpadded = text.strip_suffix(b"==").or_else(|| text.strip_suffix(b"="));
    let digits = unpadded.filter(|_| text.len() % 4 == 0).unwrap_or(&text);
    UNPADDED
        .decode(digits)
        .map_or(Ok(Value::Undefined), |bytes| buffer(machine, bytes))
}
