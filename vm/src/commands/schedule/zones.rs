//! Suggests a time zone for a misspelt name.
//!
//! A wrong suggestion could shift a schedule by hours. Ambiguous abbreviations such as `IST` therefore get none, and a
//! name is suggested only if all similar zones have the same offsets.

use chrono::{NaiveDate, NaiveDateTime, Offset, TimeZone};

use js::text::distance;
use js::time_zones::{TimeZones, names};

/// The maximum edit distance between a misspelt name and a suggested zone.
const DISTANCE_MAX: usize = 2;

/// The number of months over which two zones must have the same UTC offsets to count as equivalent.
const MONTHS: u32 = 240;

pub(super) fn guess(name: &str) -> Option<&'static str> {
    let written = name.replace(' ', "_");
    if let Some(zone) = names().find(|zone| zone.eq_ignore_ascii_case(&written)) {
        return Some(zone);
    }
    let is_region = written.contains('/') && !written.contains(|one: char| one.is_ascii_digit());
    if !is_region {
        return None;
    }
    let near = names().map(|zone| (distance(&written, zone), zone));
    let near = Vec::from_iter(near.filter(|(wrong, _)| *wrong <= DISTANCE_MAX));
    let (_, best) = *near.iter().min()?;
    let agree = near.iter().all(|(_, zone)| have_same_clocks(best, zone));
    agree.then_some(best)
}

/// Uses the legacy rules, because a suggestion becomes part of stored errors.
fn have_same_clocks(left: &str, right: &str) -> bool {
    let mut months = (0..MONTHS).filter_map(|month| {
        NaiveDate::from_ymd_opt(2020 + (month / 12) as i32, month % 12 + 1, 15)?
            .and_hms_opt(12, 0, 0)
    });
    let offset = |name: &str, time: NaiveDateTime| {
        Some(
            TimeZones::Legacy
                .zone(name)?
                .offset_from_utc_datetime(&time)
                .fix(),
        )
    };
    months.all(|time| offset(left, time) == offset(right, time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_zones_get_a_suggestion() {
        for (written, zone) in [
            ("Europe/Berln", "Europe/Berlin"),
            ("europe/berlin", "Europe/Berlin"),
            ("America/New York", "America/New_York"),
            ("Asia/Tokio", "Asia/Tokyo"),
            ("utc", "UTC"),
        ] {
            assert_eq!(guess(written), Some(zone), "{written}");
        }
    }

    #[test]
    fn ambiguous_zones_get_no_suggestion() {
        for written in [
            "PST",
            "EDT",
            "IST",
            "BST",
            "JST",
            "MSK",
            "Z",
            "GMT+2",
            "Etc/GMT+20",
            "Mars/Base",
        ] {
            assert_eq!(guess(written), None, "{written}");
        }
    }
}
