//! Rejects JSON integers that a double cannot represent, such as 64-bit ids.
//!
//! An integer that JavaScript, or a language that prints all digits, has printed from a double is always accepted.

use super::JsonError;
use super::read::{BuildData, Reader};
use crate::data::Data;
use crate::limits::Limits;
use crate::text::number::number_to_text;

/// Parses JSON with addresses.
///
/// # Errors
///
/// Fails like [`super::parse_json`], and if an integer would be rounded.
pub(super) fn parse_exact_json(
    text: &str,
    limits: &Limits,
    addresses: bool,
) -> Result<Data, JsonError> {
    let mut reader = Reader::new(text, limits, BuildData { addresses });
    let data = reader.only_value()?;
    reject_rounded(&reader)?;
    Ok(data)
}

/// Like `parse_exact_json`, for the first value of the input. Also returns the offset of its end.
pub(crate) fn first_exact_json(text: &str, limits: &Limits) -> Result<(Data, usize), JsonError> {
    let mut reader = Reader::new(text, limits, BuildData { addresses: true });
    let data = reader.value(0)?;
    reject_rounded(&reader)?;
    Ok((data, reader.at))
}

/// The maximum number of digits in an error message.
const DIGITS_SHOWN: usize = 40;

fn reject_rounded(reader: &Reader<'_, BuildData>) -> Result<(), JsonError> {
    let Some(range) = reader.rounded.clone() else {
        return Ok(());
    };
    let offset = range.start;
    let number = &reader.text[range];
    let nearest = number_to_text(number.parse().unwrap_or(f64::NAN));
    // Truncate the number in the message, because it could be as long as the whole input.
    let number = match number.get(..DIGITS_SHOWN) {
        Some(first) => format!("{first}…"),
        None => number.to_owned(),
    };
    Err(JsonError {
        offset,
        message: format!(
            "the integer {number} is beyond 2^53 and would be rounded to {nearest}; send it as a string"
        ),
        too_large: false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_integer_that_would_be_rounded_is_rejected_with_its_offset() {
        for (number, nearest) in [
            ("9007199254740993", "9007199254740992"),
            ("-9007199254740993", "-9007199254740992"),
            ("3544790567247868102", "3544790567247868000"),
        ] {
            let text = format!("{{\"id\": {number}}}");
            let error = Data::from_exact_json(&text, &Limits::default()).unwrap_err();
            assert_eq!(error.offset, 7);
            assert!(error.message.contains(number), "{error}");
            assert!(
                error.message.contains(&format!("rounded to {nearest};")),
                "{error}"
            );
            assert!(Data::from_json(&text, &Limits::default()).is_ok());
        }
    }

    #[test]
    fn foreign_json_keeps_the_digits_of_long_ids_and_its_dollar_keys() {
        // The third number is exactly representable, but JavaScript would print it as 4611686018427388000.
        let text = r#"{"$type":[9007199254740993,-9007199254740993,4611686018427387904,9007199254740991,1e30]}"#;
        let read = crate::data::parse_foreign_json(text, &Limits::default(), true).unwrap();
        assert_eq!(
            read.to_json(),
            r#"{"$type":["9007199254740993","-9007199254740993","4611686018427387904",9007199254740991,1e+30]}"#
        );
        assert!(Data::from_exact_json(r#"{"$schema":"a"}"#, &Limits::default()).is_ok());
    }

    #[test]
    fn printed_doubles_are_accepted() {
        for number in [
            "9007199254740992",
            "-9007199254740992",
            "123456789012345680000",
            "123456789012345683968",
            "1e300",
            "0.1234567890123456789",
            "1234567890123456789.5",
        ] {
            let read = Data::from_exact_json(number, &Limits::default());
            assert!(read.is_ok(), "{number}");
        }
    }
}
