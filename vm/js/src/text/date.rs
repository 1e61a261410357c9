//! ECMAScript date arithmetic (`MakeDay`, `MakeTime`, `TimeClip`) and formatting.
//!
//! Times are integer milliseconds, or NaN if they are more than 100 million days from 1970. The time zone is always
//! UTC.

use super::Text;
use super::number::to_integer;

/// Milliseconds per day.
pub(crate) const DAY_MS: f64 = 86_400_000.0;

/// The calendar fields of a time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Parts {
    pub(crate) year: f64,
    /// The month, where 0 is January.
    pub(crate) month: f64,
    /// The day of the month, starting at 1.
    pub(crate) day: f64,
    pub(crate) hour: f64,
    pub(crate) minute: f64,
    pub(crate) second: f64,
    pub(crate) millisecond: f64,
    /// 0 is Sunday.
    pub(crate) weekday: f64,
}

impl Parts {
    /// Splits a time into its fields. Returns `None` for NaN.
    pub(crate) fn of(time: f64) -> Option<Parts> {
        if time.is_nan() {
            return None;
        }
        let days = (time / DAY_MS).floor();
        let in_day = (time - days * DAY_MS) as u32;
        let (year, month, day) = civil_date(days as i64);
        Some(Parts {
            year: year as f64,
            month: f64::from(month - 1),
            day: f64::from(day),
            hour: f64::from(in_day / 3_600_000),
            minute: f64::from(in_day / 60_000 % 60),
            second: f64::from(in_day / 1000 % 60),
            millisecond: f64::from(in_day % 1000),
            weekday: ((days as i64) + 4).rem_euclid(7) as f64,
        })
    }

    /// Combines the fields into a time.
    pub(crate) fn time(&self) -> f64 {
        time_clip(make_date(
            make_day(self.year, self.month, self.day),
            make_time(self.hour, self.minute, self.second, self.millisecond),
        ))
    }
}

/// `MakeDay`: returns the days since 1970. Months count from 0 and days from 1; both may overflow.
pub(crate) fn make_day(year: f64, month: f64, day: f64) -> f64 {
    if !(year.is_finite() && month.is_finite() && day.is_finite()) {
        return f64::NAN;
    }
    let (year, month, day) = (to_integer(year), to_integer(month), to_integer(day));
    let years = year + (month / 12.0).floor();
    if years.abs() > 400_000.0 {
        return f64::NAN;
    }
    let month = month - (month / 12.0).floor() * 12.0;
    first_of_month(years as i64, month as i64) as f64 + day - 1.0
}

/// Returns the days from 1970 to the first day of a month (from 0) in the Gregorian calendar.
fn first_of_month(year: i64, month: i64) -> i64 {
    // Starting the year in March puts the leap day at its end.
    let year = if month < 2 { year - 1 } else { year };
    // Rounding in `make_day` can leave any month if a huge year and a huge month cancel each other.
    let month_from_march = month.wrapping_add(10) % 12;
    let era = year.div_euclid(400);
    let year_of_era = year.rem_euclid(400);
    let day_of_year = (153 * month_from_march + 2) / 5;
    let day_of_era = year_of_era * 365 + year_of_era / 4 - year_of_era / 100 + day_of_year;
    era * 146_097 + day_of_era - 719_468
}

/// `MakeTime`: returns the milliseconds since midnight.
pub(crate) fn make_time(hour: f64, minute: f64, second: f64, millisecond: f64) -> f64 {
    let all = [hour, minute, second, millisecond];
    if !all.iter().all(|part| part.is_finite()) {
        return f64::NAN;
    }
    to_integer(hour) * 3_600_000.0
        + to_integer(minute) * 60_000.0
        + to_integer(second) * 1000.0
        + to_integer(millisecond)
}

/// `MakeDate`: combines days and milliseconds since midnight.
pub(crate) fn make_date(day: f64, in_day: f64) -> f64 {
    let time = day * DAY_MS + in_day;
    if time.is_finite() { time } else { f64::NAN }
}

/// `TimeClip`: truncates a time to an integer, or returns NaN if it is out of range.
pub(crate) fn time_clip(time: f64) -> f64 {
    if !time.is_finite() || time.abs() > 8.64e15 {
        return f64::NAN;
    }
    to_integer(time)
}

/// Formats a time like `Date.prototype.toISOString`. Returns `None` for an invalid time.
pub fn iso_time(time_ms: f64) -> Option<String> {
    if time_ms.is_nan() || time_ms.abs() > 8.64e15 {
        return None;
    }
    let time_ms = time_ms as i64;
    let (days, in_day) = (
        time_ms.div_euclid(86_400_000),
        time_ms.rem_euclid(86_400_000),
    );
    let (year, month, day) = civil_date(days);
    let year = if (0..=9999).contains(&year) {
        format!("{year:04}")
    } else {
        format!("{}{:06}", if year < 0 { '-' } else { '+' }, year.abs())
    };
    let (hour, minute) = (in_day / 3_600_000, in_day / 60_000 % 60);
    let (second, rest) = (in_day / 1000 % 60, in_day % 1000);
    Some(format!(
        "{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{rest:03}Z"
    ))
}

/// Converts days since 1970-01-01 to a Gregorian year, month (1 to 12) and day. See Howard Hinnant, "chrono-compatible
/// low-level date algorithms".
pub(crate) fn civil_date(days: i64) -> (i64, u32, u32) {
    let shifted = days + 719_468;
    let era = shifted.div_euclid(146_097);
    let day_of_era = shifted.rem_euclid(146_097);
    let year_of_era =
        (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_from_march = (5 * day_of_year + 2) / 153;
    let day = (day_of_year - (153 * month_from_march + 2) / 5 + 1) as u32;
    let month = if month_from_march < 10 {
        month_from_march + 3
    } else {
        month_from_march - 9
    } as u32;
    (year_of_era + era * 400 + i64::from(month <= 2), month, day)
}

const WEEKDAYS: [&str; 7] = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];

const MONTHS: [&str; 12] = [
    "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
];

/// `String(date)`
pub(crate) fn date_text(time: f64) -> Text {
    let text =
        Parts::of(time).map_or_else(|| "Invalid Date".to_owned(), |parts| date_and_time(&parts));
    Text::from(text)
}

fn year(parts: &Parts) -> String {
    let sign = if parts.year < 0.0 { "-" } else { "" };
    format!("{sign}{:04}", parts.year.abs())
}

fn weekday(parts: &Parts) -> &'static str {
    WEEKDAYS[parts.weekday as usize % 7]
}

fn month(parts: &Parts) -> &'static str {
    MONTHS[parts.month as usize % 12]
}

fn clock(parts: &Parts) -> String {
    format!(
        "{:02}:{:02}:{:02} GMT",
        parts.hour, parts.minute, parts.second
    )
}

/// Formats the date, as in `Wed Nov 25 2026`.
pub(crate) fn date(parts: &Parts) -> String {
    let (weekday, month, year) = (weekday(parts), month(parts), year(parts));
    format!("{weekday} {month} {:02} {year}", parts.day)
}

/// Formats the time of day with its zone.
pub(crate) fn time(parts: &Parts) -> String {
    format!("{}+0000 (Coordinated Universal Time)", clock(parts))
}

/// Formats the date and the time of day.
pub(crate) fn date_and_time(parts: &Parts) -> String {
    format!("{} {}", date(parts), time(parts))
}

/// Formats a time as in HTTP headers.
pub(crate) fn utc(parts: &Parts) -> String {
    let (weekday, month, year) = (weekday(parts), month(parts), year(parts));
    format!(
        "{weekday}, {:02} {month} {year} {}",
        parts.day,
        clock(parts)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn days_and_dates_are_inverse() {
        for days in (-200_000_000i64..200_000_000).step_by(99_991) {
            let (year, month, day) = civil_date(days);
            let back = make_day(year as f64, f64::from(month - 1), f64::from(day));
            if year.abs() <= 400_000 {
                assert_eq!(back, days as f64);
            }
        }
        assert_eq!(make_day(2024.0, 14.0, 0.0), make_day(2025.0, 2.0, 0.0));
        assert_eq!(make_day(2024.0, -1.0, 31.0), make_day(2023.0, 11.0, 31.0));
        assert!(make_day(500_000.0, 0.0, 1.0).is_nan());
    }

    #[test]
    fn times_are_written_as_iso() {
        assert_eq!(iso_time(0.0).as_deref(), Some("1970-01-01T00:00:00.000Z"));
        assert_eq!(iso_time(-1.0).as_deref(), Some("1969-12-31T23:59:59.999Z"));
        assert_eq!(
            iso_time(951_782_400_000.0).as_deref(),
            Some("2000-02-29T00:00:00.000Z")
        );
        assert_eq!(
            iso_time(8.64e15).as_deref(),
            Some("+275760-09-13T00:00:00.000Z")
        );
        assert_eq!(iso_time(f64::NAN), None);
    }
}
