//! Encodes keys so that their bytes sort as the keys do. The encoding is stored, so it never changes.
//!
//! Missing values come first, then booleans, numbers, strings and arrays. Strings compare as they do in JavaScript.

use js::data::Data;
use js::data::tagged::Tag;
use js::text::Text;

/// The first byte of a row's own key. That of a key in an index is the number of the index.
pub(super) const OWN: u8 = 0;
/// Follows a prefix to make a key above all that have it.
pub(super) const ABOVE: u8 = 0xff;
pub(super) const KEY_BYTES_MAX: usize = 2048;

const END: u8 = 0;
const MISSING: u8 = 1;
const FALSE: u8 = 2;
const TRUE: u8 = 3;
const NUMBER: u8 = 4;
const TEXT: u8 = 5;
const ARRAY: u8 = 6;

const SIGN: u64 = 1 << 63;
const WIDE: u8 = 0x80;

fn push_number(bytes: &mut Vec<u8>, number: f64) {
    // The addition turns -0 into 0.
    let bits = (number + 0.0).to_bits();
    bytes.push(NUMBER);
    bytes.extend((if bits & SIGN == 0 { bits | SIGN } else { !bits }).to_be_bytes());
}

/// No byte of a unit is zero, so a string sorts before those that begin with it.
fn push_text(bytes: &mut Vec<u8>, text: &Text) {
    bytes.push(TEXT);
    for unit in text.iter_units() {
        let digit = |shift: u16| ((unit >> shift) & 0x7f) as u8;
        if unit < 0x7f {
            bytes.push(digit(0) + 1);
        } else {
            bytes.extend([WIDE + digit(14), digit(7) + 1, digit(0) + 1]);
        }
    }
    bytes.push(END);
}

/// Returns `None` unless the value is a string, or a number other than `NaN`.
fn push_scalar(bytes: &mut Vec<u8>, value: &Data) -> Option<()> {
    match (value, value.as_tagged()) {
        (_, Some((Tag::Number, [Data::Text(text)]))) => {
            push_number(
                bytes,
                text.as_ascii()?
                    .parse()
                    .ok()
                    .filter(|it: &f64| !it.is_nan())?,
            );
        }
        (Data::Number(number), None) => push_number(bytes, *number),
        (Data::Text(text), None) => push_text(bytes, text),
        _ => return None,
    }
    Some(())
}

/// Returns the elements of an array, which the tagged form of a date or a number only looks like.
pub(super) fn elements(value: &Data) -> Option<&[Data]> {
    value.as_array().filter(|_| value.as_tagged().is_none())
}

/// Appends a key without the end of an array, and so a prefix of all arrays that begin with it.
pub(super) fn push_prefix(bytes: &mut Vec<u8>, key: &Data) -> Option<()> {
    let Some(parts) = elements(key) else {
        return push_scalar(bytes, key);
    };
    bytes.push(ARRAY);
    parts.iter().try_for_each(|part| push_scalar(bytes, part))
}

/// Returns `None` unless the key is a string, a number, or an array of them.
pub(super) fn own(key: &Data) -> Option<Vec<u8>> {
    let mut bytes = vec![OWN];
    push_prefix(&mut bytes, key)?;
    bytes.extend(elements(key).map(|_| END));
    Some(bytes)
}

/// Appends the value of an indexed property. A date sorts as its ISO string does, so either can bound a range.
pub(super) fn push_indexed(bytes: &mut Vec<u8>, value: &Data) -> Option<()> {
    const SAFE_INTEGER_MAX: u64 = (1 << 53) - 1;
    match (value, value.as_tagged()) {
        (Data::Undefined | Data::Null, _) | (_, Some((Tag::Undefined, _))) => bytes.push(MISSING),
        (Data::Boolean(flag), _) => bytes.push(if *flag { TRUE } else { FALSE }),
        (_, Some((Tag::Date, [Data::Number(_)]))) => {
            push_text(bytes, &value.to_plain().to_json().trim_matches('"').into());
        }
        (_, Some((Tag::BigInt, [Data::Text(digits)]))) => {
            let integer: i64 = digits.as_ascii()?.parse().ok()?;
            (integer.unsigned_abs() <= SAFE_INTEGER_MAX)
                .then(|| push_number(bytes, integer as f64))?;
        }
        _ => push_scalar(bytes, value)?,
    }
    Some(())
}

fn take(bytes: &mut &[u8]) -> Option<Data> {
    match *bytes.split_off_first()? {
        NUMBER => {
            let bits = u64::from_be_bytes(bytes.split_off(..8)?.try_into().ok()?);
            let bits = if bits & SIGN == 0 { !bits } else { bits ^ SIGN };
            Some(Data::Number(f64::from_bits(bits)))
        }
        TEXT => {
            let mut units = Vec::new();
            loop {
                let digit = |byte: u8| u16::from(byte.wrapping_sub(1));
                units.push(match *bytes.split_off_first()? {
                    END => return Some(Data::Text(Text::from_units(&units))),
                    narrow if narrow < WIDE => digit(narrow),
                    first => {
                        let rest = bytes.split_off(..2)?;
                        u16::from(first & 3) << 14 | digit(rest[0]) << 7 | digit(rest[1])
                    }
                });
            }
        }
        ARRAY => {
            let mut parts = Vec::new();
            while bytes.first().is_some_and(|it| [NUMBER, TEXT].contains(it)) {
                parts.push(take(bytes)?);
            }
            bytes.split_off_first()?;
            Data::array(parts).ok()
        }
        MISSING | FALSE | TRUE => Some(Data::Undefined),
        _ => None,
    }
}

/// Decodes the result of [`own`], or the own key with which a key in an index ends.
pub(super) fn decode(key: &[u8]) -> Option<Data> {
    let (mut rest, mut last) = (key.get(1..)?, None);
    while !rest.is_empty() {
        last = Some(take(&mut rest)?);
    }
    last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_their_order_and_their_value() {
        let json = r#"[-1e300, -1, -0.5, 0, 1e-300, 2, 10, "", "\u0000", "a", "a\u0000", "ab", "~", "\u007f", "\u00e9", "\ud83d\ude00",
            "\uffff", [], [1], [1, 1], [1, "a"], [2], ["a"], ["a", 1], ["ab"]]"#;
        let keys = Data::from_plain_json(json, &js::limits::Limits::default()).unwrap();
        let keys = keys.as_array().unwrap();
        let encoded = Vec::from_iter(keys.iter().map(|key| own(key).unwrap()));
        assert!(encoded.is_sorted_by(|one, other| one < other));
        assert_eq!(
            Vec::from_iter(encoded.iter().filter_map(|it| decode(it))),
            keys
        );
    }
}
