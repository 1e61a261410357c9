//! Conversions between numbers and strings, as ECMAScript defines them.
//!
//! Results are the same on every platform, because no libc floating-point function is used.

use crate::text::Text;

/// Formats a number like `String(number)`.
pub fn number_to_text(number: f64) -> Text {
    let integer = number as i64;
    if integer as f64 == number && number.abs() < 1e15 {
        return integer_to_text(integer);
    }
    if let Some(text) = decimal_to_text(number) {
        return text;
    }
    if number.is_nan() {
        return Text::from("NaN");
    }
    if number.is_infinite() {
        return Text::from(if number > 0.0 {
            "Infinity"
        } else {
            "-Infinity"
        });
    }
    Text::from(ryu_js::Buffer::new().format(number))
}

/// Fast path for numbers with at most three decimals, such as prices. Up to 15 digits identify a double uniquely, so
/// the first round-tripping form, trying fewer decimals first, is the shortest.
fn decimal_to_text(number: f64) -> Option<Text> {
    let magnitude = number.abs();
    if magnitude >= 1e11 || number.is_nan() {
        return None;
    }
    for (decimals, scale) in [(1, 10.0), (2, 100.0), (3, 1000.0)] {
        let mut rest = (magnitude * scale + 0.5) as u64;
        if rest as f64 / scale != magnitude {
            continue;
        }
        let mut digits = [b'0'; 17];
        let mut at = digits.len();
        while rest > 0 || at + decimals >= digits.len() - 1 {
            at -= 1;
            if at + decimals + 1 == digits.len() {
                digits[at] = b'.';
                continue;
            }
            digits[at] = b'0' + (rest % 10) as u8;
            rest /= 10;
        }
        if number < 0.0 {
            at -= 1;
            digits[at] = b'-';
        }
        return Text::from_ascii(&digits[at..]);
    }
    None
}

/// Formats an integer of at most 15 digits.
fn integer_to_text(number: i64) -> Text {
    let mut digits = [b'0'; 16];
    let mut rest = number.unsigned_abs();
    let mut at = digits.len();
    while rest > 0 || at == digits.len() {
        at -= 1;
        digits[at] = b'0' + (rest % 10) as u8;
        rest /= 10;
    }
    if number < 0 {
        at -= 1;
        digits[at] = b'-';
    }
    Text::from_ascii(&digits[at..]).expect("digits are ASCII")
}

/// Parses a string like `Number(text)`. Returns NaN if it is not a number.
pub fn text_to_number(text: &Text) -> f64 {
    let units = text.to_string_lossy();
    let trimmed = units.trim_matches(is_space);
    if trimmed.is_empty() {
        return 0.0;
    }
    let bytes = trimmed.as_bytes();
    if bytes.len() > 2 && bytes[0] == b'0' {
        let radix = match bytes[1] {
            b'x' | b'X' => 16,
            b'o' | b'O' => 8,
            b'b' | b'B' => 2,
            _ => 0,
        };
        if radix > 0 {
            return digits_to_number(&trimmed[2..], radix);
        }
    }
    if !bytes
        .iter()
        .all(|byte| matches!(byte, b'0'..=b'9' | b'+' | b'-' | b'.' | b'e' | b'E'))
    {
        return match trimmed {
            "Infinity" | "+Infinity" => f64::INFINITY,
            "-Infinity" => f64::NEG_INFINITY,
            _ => f64::NAN,
        };
    }
    trimmed.parse().unwrap_or(f64::NAN)
}

/// Parses digits in a radix and rounds to the nearest double. Returns NaN if a digit is invalid.
pub fn digits_to_number(digits: &str, radix: u32) -> f64 {
    if digits.is_empty() {
        return f64::NAN;
    }
    let mut exact: u128 = 0;
    let mut exponent: i32 = 0;
    let mut sticky = false;
    for digit in digits.chars() {
        let Some(digit) = digit.to_digit(radix) else {
            return f64::NAN;
        };
        if exact < (1 << 120) {
            exact = exact * u128::from(radix) + u128::from(digit);
        } else {
            exponent += 1;
            sticky |= digit != 0;
        }
    }
    if sticky {
        exact |= 1;
    }
    let mut number = exact as f64;
    for _ in 0..exponent.min(2000) {
        number *= f64::from(radix);
    }
    number
}

/// Returns whether a character is JavaScript white space or a line terminator.
pub fn is_space(character: char) -> bool {
    matches!(
        character,
        '\t' | '\n' | '\u{b}' | '\u{c}' | '\r' | ' ' | '\u{a0}' | '\u{1680}' | '\u{2000}'
            ..='\u{200a}'
                | '\u{2028}'
                | '\u{2029}'
                | '\u{202f}'
                | '\u{205f}'
                | '\u{3000}'
                | '\u{feff}'
    )
}

/// `ToInt32`
#[inline(always)]
pub fn to_int32(number: f64) -> i32 {
    to_uint32(number) as i32
}

/// `ToUint32`
#[inline(always)]
pub fn to_uint32(number: f64) -> u32 {
    if number.abs() < 9e18 {
        return number as i64 as u32;
    }
    to_uint32_of_large(number)
}

#[inline(never)]
fn to_uint32_of_large(number: f64) -> u32 {
    if !number.is_finite() {
        return 0;
    }
    let rest = number.trunc() % 4_294_967_296.0;
    rest as i64 as u32
}

/// `ToIntegerOrInfinity`
pub fn to_integer(number: f64) -> f64 {
    // Adding 0 turns -0 into 0.
    if number as i64 as f64 == number {
        number + 0.0
    } else if number.is_nan() {
        0.0
    } else {
        number.trunc() + 0.0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_as_javascript_does() {
        for (number, text) in [
            (0.0, "0"),
            (-0.0, "0"),
            (1.5, "1.5"),
            (-1e21, "-1e+21"),
            (1e-7, "1e-7"),
            (123456789012345680000.0, "123456789012345680000"),
            (0.1 + 0.2, "0.30000000000000004"),
            (f64::NAN, "NaN"),
            (f64::NEG_INFINITY, "-Infinity"),
            (5e-324, "5e-324"),
        ] {
            assert_eq!(number_to_text(number).to_string(), text);
        }
    }

    #[test]
    fn decimals_are_written_as_any_other_number() {
        let mut many = 0x9e37_79b9_7f4a_7c15u64;
        for round in 0..200_000u64 {
            many = many.wrapping_mul(0x5851_f42d_4c95_7f2d).wrapping_add(round);
            let integer = (many >> (round % 48 + 16)) as f64;
            let near = integer / [10.0, 100.0, 1000.0, 10_000.0][round as usize % 4];
            for number in [near, -near, near.next_up(), near.next_down(), near + 0.1] {
                if number.fract() != 0.0 {
                    let expected = ryu_js::Buffer::new().format(number).to_owned();
                    assert_eq!(number_to_text(number).to_string(), expected);
                }
            }
        }
    }

    #[test]
    fn texts_are_read_as_javascript_does() {
        for (text, number) in [
            ("", 0.0),
            (" 12 ", 12.0),
            ("0x1f", 31.0),
            ("0b11", 3.0),
            ("1e3", 1000.0),
            (".5", 0.5),
            ("5.", 5.0),
            ("-Infinity", f64::NEG_INFINITY),
            ("+7", 7.0),
        ] {
            assert_eq!(text_to_number(&Text::from(text)), number, "{text}");
        }
        for text in [
            "1x", "inf", "nan", "0x", "--1", "1e", ".", "-0x1", "1 2", "e5",
        ] {
            assert!(text_to_number(&Text::from(text)).is_nan(), "{text}");
        }
    }

    #[test]
    fn integers_wrap() {
        assert_eq!(to_int32(4294967295.0), -1);
        assert_eq!(to_int32(2147483648.0), i32::MIN);
        assert_eq!(to_uint32(-1.0), u32::MAX);
        assert_eq!(to_int32(1e300), 0);
        assert_eq!(to_int32(f64::NAN), 0);
        assert_eq!(to_uint32(18446744073709551616.0 + 8192.0), 8192);
    }
}
