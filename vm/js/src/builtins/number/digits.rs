//! The exact decimal digits of a double. Ties round away from zero, as `toFixed`, `toPrecision` and `toExponential`
//! require.

/// The exact value of a finite, non-negative number: `0.DIGITS × 10^point`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Digits {
    /// The decimal digits without leading zeros. Empty for 0.
    pub(super) digits: Vec<u8>,
    /// The position of the decimal point, counted from before the first digit.
    pub(super) point: i32,
}

impl Digits {
    /// Returns all digits of a number.
    pub(super) fn exact(number: f64) -> Digits {
        // A double has a decimal place for each binary one, at most 1074, and Rust formats them exactly.
        let bits = number.to_bits();
        let lowest_bit = (bits >> 52).max(1) + u64::from(bits.trailing_zeros().min(52));
        let fraction = if number == 0.0 {
            0
        } else {
            1075u64.saturating_sub(lowest_bit)
        };
        let fraction = fraction as usize;
        Digits::of_plain(&format!("{number:.fraction$}"))
    }

    /// Returns the digits of a number, rounded to `places` decimal places.
    pub(super) fn fixed(number: f64, places: i32) -> Digits {
        let (bits, shift) = (number.to_bits(), 1075 - (number.to_bits() >> 52) as i32);
        // Usual amounts need no big integers.
        if (1..120).contains(&shift) && (0..=20).contains(&places) {
            let scaled = u128::from(bits & ((1 << 52) - 1) | 1 << 52) * 10u128.pow(places as u32);
            let mut digits =
                Digits::of_plain(&((scaled + (1 << (shift - 1))) >> shift).to_string());
            digits.point -= places;
            return digits;
        }
        let mut digits = Digits::exact(number);
        digits.round(digits.point + places);
        digits
    }

    /// Returns the shortest digits that round-trip.
    pub(super) fn shortest(number: f64) -> Digits {
        let text = format!("{number:e}");
        let (digits, exponent) = text.split_once('e').unwrap_or((&text, "0"));
        let mut shortest = Digits::of_plain(digits);
        shortest.point += exponent.parse::<i32>().unwrap_or(0);
        shortest
    }

    fn of_plain(text: &str) -> Digits {
        let (integer, fraction) = text.split_once('.').unwrap_or((text, ""));
        let all: Vec<u8> = integer.bytes().chain(fraction.bytes()).collect();
        let zeros = all.iter().take_while(|digit| **digit == b'0').count();
        let mut digits: Vec<u8> = all[zeros..].iter().map(|digit| digit - b'0').collect();
        while digits.last() == Some(&0) {
            digits.pop();
        }
        Digits {
            point: if digits.is_empty() {
                0
            } else {
                integer.len() as i32 - zeros as i32
            },
            digits,
        }
    }

    /// Rounds half up to `count` leading digits. The result may be shorter.
    pub(super) fn round(&mut self, count: i32) {
        if count < 0 {
            self.digits.clear();
            return;
        }
        let count = count as usize;
        let up = self.digits.get(count).is_some_and(|digit| *digit >= 5);
        self.digits.truncate(count);
        if !up {
            return;
        }
        while self.digits.last() == Some(&9) {
            self.digits.pop();
        }
        match self.digits.last_mut() {
            Some(last) => *last += 1,
            None => {
                self.digits.push(1);
                self.point += 1;
            }
        }
    }

    /// Returns the digit at an index, or 0 if the index is out of range.
    pub(super) fn digit(&self, at: i32) -> char {
        let digit = usize::try_from(at)
            .ok()
            .and_then(|at| self.digits.get(at).copied());
        char::from(b'0' + digit.unwrap_or(0))
    }

    /// Returns a range of digits as a string.
    pub(super) fn text(&self, range: std::ops::Range<i32>) -> String {
        range.map(|at| self.digit(at)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::Digits;

    #[test]
    fn fixed_digits_equal_the_rounded_exact_ones() {
        let amounts = (0..3000).map(|at| f64::from(at) * 0.005);
        for number in amounts.chain([1e-9, 1e-30, 999.9999, 4e15 + 0.5, 1e20]) {
            for places in [0, 1, 2, 20, 21] {
                let (fixed, mut exact) = (Digits::fixed(number, places), Digits::exact(number));
                exact.round(exact.point + places);
                let text = |it: &Digits| it.text(it.point - 25..it.point + places);
                assert_eq!(text(&fixed), text(&exact), "{number}, {places}");
            }
        }
    }

    #[test]
    fn digits_are_exact_and_rounded_half_up() {
        let mut digits = Digits::exact(1.005);
        assert!(digits.digits.starts_with(&[1, 0, 0, 4, 9]));
        digits.round(3);
        assert_eq!(digits.text(0..3), "100");
        let mut half = Digits::exact(0.5);
        half.round(0);
        assert_eq!((half.point, half.text(0..1).as_str()), (1, "1"));
        let mut nines = Digits::exact(99.96);
        nines.round(3);
        assert_eq!((nines.point, nines.text(0..4).as_str()), (3, "1000"));
        assert_eq!(Digits::shortest(1e-7).point, -6);
        assert!(Digits::exact(0.0).digits.is_empty());
        for number in [
            0.1,
            1.5,
            3.0,
            1e21,
            123.456,
            f64::MIN_POSITIVE,
            5e-324,
            f64::MAX,
        ] {
            assert_eq!(
                Digits::exact(number),
                Digits::of_plain(&format!("{number:.1074}"))
            );
        }
    }
}
