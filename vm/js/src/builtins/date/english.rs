//! Parses dates: the ISO format, HTTP dates, the output of `toString`, and English forms such as `Dec 25, 2026 3:30 PM`
//! and `12/25/2026`.
//!
//! ECMAScript leaves all but the first to the implementation, so this follows V8: a day up to 31 overflows into the next
//! month, and the default year is 2001. A time without an offset is UTC.

use super::parse::parse as parse_iso;
use crate::error::Trap;
use crate::machine::Machine;
use crate::text::Text;
use crate::text::date::{make_date, make_day, make_time, time_clip};

/// The length above which a string is not a date.
const LENGTH_MAX: usize = 256;

const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];

/// The zone names of RFC 2822, with their offsets in hours.
const ZONES: [(&str, i32); 12] = [
    ("z", 0),
    ("ut", 0),
    ("utc", 0),
    ("gmt", 0),
    ("edt", -4),
    ("est", -5),
    ("cdt", -5),
    ("cst", -6),
    ("mdt", -6),
    ("mst", -7),
    ("pdt", -7),
    ("pst", -8),
];

/// Returns the time of a date string, or NaN if it is invalid.
pub(in crate::builtins) fn parse(machine: &mut Machine<'_>, text: &Text) -> Result<f64, Trap> {
    let time = parse_iso(machine, text)?;
    if !time.is_nan() || text.len() > LENGTH_MAX {
        return Ok(time);
    }
    machine.spend(10 + text.len() as u64 / 2)?;
    let text = text.to_string_lossy().to_ascii_lowercase();
    let parser = Parser {
        rest: &text,
        skips_leading_signs: machine.semantics.skips_signs_before_dates()
            && !starts_with_expanded_year(&text),
        ..Parser::default()
    };
    Ok(parser.parse().unwrap_or(f64::NAN))
}

fn starts_with_expanded_year(text: &str) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or_default();
    digits.bytes().take_while(u8::is_ascii_digit).count() == 6
}

#[derive(Default)]
struct Parser<'a> {
    rest: &'a str,
    /// Whether a sign before the first number is punctuation, as in `FY-2026`.
    skips_leading_signs: bool,
    /// The numbers of the date in their order, each with its count of digits.
    numbers: Vec<(i32, usize)>,
    /// The month, from 1, if it is given by name.
    month: Option<i32>,
    /// The milliseconds since midnight.
    time: Option<f64>,
    /// The offset from UTC in minutes.
    offset: Option<i32>,
}

impl<'a> Parser<'a> {
    fn parse(mut self) -> Option<f64> {
        while let Some(next) = self.rest.chars().next() {
            match next {
                '0'..='9' => self.number()?,
                '+' | '-' if self.skips_leading_signs && !self.has_numbers() => {
                    self.take(next);
                }
                '+' | '-' => self.signed()?,
                '(' => self.rest = self.rest.split_once(')').map_or("", |(_, rest)| rest),
                ')' => return None,
                _ if next.is_alphabetic() => self.word()?,
                _ => drop(self.take(next)),
            }
        }
        let offset = f64::from(self.offset.unwrap_or(0)) * 60_000.0;
        Some(time_clip(
            make_date(self.day()?, self.time.unwrap_or(0.0)) - offset,
        ))
    }

    fn has_numbers(&self) -> bool {
        !self.numbers.is_empty() || self.time.is_some()
    }

    fn take(&mut self, wanted: char) -> bool {
        self.rest
            .strip_prefix(wanted)
            .map(|rest| self.rest = rest)
            .is_some()
    }

    fn take_while(&mut self, is_wanted: impl Fn(char) -> bool) -> &'a str {
        let (taken, rest) = self.rest.split_at(
            self.rest
                .find(|next| !is_wanted(next))
                .unwrap_or(self.rest.len()),
        );
        self.rest = rest;
        taken
    }

    /// Reads an integer. Returns it and its count of digits.
    fn integer(&mut self) -> Option<(i32, usize)> {
        let digits = self.take_while(|next| next.is_ascii_digit());
        Some((digits.parse().ok()?, digits.len()))
    }

    fn minute_or_second(&mut self) -> Option<i32> {
        self.integer()
            .map(|(value, _)| value)
            .filter(|value| *value < 60)
    }

    /// Reads a time of day, or one number of the date.
    fn number(&mut self) -> Option<()> {
        let number = self.integer()?;
        if !self.take(':') {
            self.numbers.push(number);
            self.take('-');
            return Some(());
        }
        let (minute, mut second, mut millisecond) = (self.minute_or_second()?, 0, 0.0);
        if self.take(':') {
            second = self.minute_or_second()?;
            if self.take('.') {
                let digits = self.take_while(|next| next.is_ascii_digit());
                millisecond = format!("{digits:0<3.3}")
                    .parse()
                    .ok()
                    .filter(|_| !digits.is_empty())?;
            }
        }
        let time = make_time(number.0.into(), minute.into(), second.into(), millisecond);
        (self.time.replace(time).is_none() && time <= make_time(24.0, 0.0, 0.0, 0.0)).then_some(())
    }

    /// Reads an offset from UTC, or a year with a sign.
    fn signed(&mut self) -> Option<()> {
        let sign = if self.take('-') { -1 } else { 1 };
        if sign > 0 {
            self.take('+');
        }
        let (value, digits) = self.integer()?;
        if self.time.is_none() && self.offset.is_none() {
            self.numbers.push((sign * value, digits));
            self.take('-');
            return (digits >= 4 && (sign, value) != (-1, 0)).then_some(());
        }
        let (hours, minutes) = match digits {
            1 | 2 if self.take(':') => (value, self.minute_or_second()?),
            1 | 2 => (value, 0),
            3 | 4 => (value / 100, value % 100),
            _ => return None,
        };
        self.offset = Some(sign * (hours * 60 + minutes));
        (hours < 24 && minutes < 60).then_some(())
    }

    /// Reads a month, a zone, `AM`, `PM` or the `T` before a time. Other words, such as a weekday, may only lead.
    fn word(&mut self) -> Option<()> {
        let word = self.take_while(char::is_alphabetic);
        let has_numbers = self.has_numbers();
        if let Some(month) = (1..).zip(MONTHS).find(|(_, name)| word.starts_with(name)) {
            self.month = Some(month.0);
            self.take('-');
        } else if let ("am" | "pm", Some(time)) = (word, self.time) {
            let noon = make_time(12.0, 0.0, 0.0, 0.0);
            self.time = Some(time % noon + if word == "pm" { noon } else { 0.0 });
            return (time < make_time(13.0, 0.0, 0.0, 0.0)).then_some(());
        } else if let Some((_, hours)) = ZONES.iter().find(|(name, _)| has_numbers && *name == word)
        {
            self.offset = Some(hours * 60);
        } else if word == "t" && has_numbers {
            let is_iso = matches!(self.numbers[..], [(_, 4 | 6), (_, 2), (_, 2)]);
            return (is_iso && matches!(self.rest.as_bytes(), [b'0'..=b'9', _, b':', ..]))
                .then_some(());
        } else if has_numbers || self.rest.starts_with(|next: char| next.is_ascii_digit()) {
            return None;
        }
        Some(())
    }

    /// Assigns the numbers to year, month and day, and returns the days since 1970.
    fn day(&self) -> Option<f64> {
        if !(1..=3 - usize::from(self.month.is_some())).contains(&self.numbers.len()) {
            return None;
        }
        let [first, second, third] =
            [0, 1, 2].map(|at| self.numbers.get(at).copied().unwrap_or((1, 1)));
        let starts_with_year = !(1..=31).contains(&first.0) || first.1 >= 4;
        let ((year, digits), month, day) = match (self.month, starts_with_year) {
            (Some(month), true) => (first, month, second.0),
            (Some(month), false) => (second, month, first.0),
            (None, true) => (first, second.0, third.0),
            (None, false) => (third, first.0, second.0),
        };
        let year = match year {
            0..50 if digits < 4 => year + 2000,
            50..100 if digits < 4 => year + 1900,
            _ => year,
        };
        ((1..=12).contains(&month) && (1..=31).contains(&day))
            .then(|| make_day(year.into(), (month - 1).into(), day.into()))
    }
}
