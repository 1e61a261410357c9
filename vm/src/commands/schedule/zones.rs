//! Suggests a time zone for a misspelt name.
//!
//! A wrong suggestion could shift a schedule by hours. Ambiguous abbreviations such as `IST` therefore get none, and a
//! name is suggested only if all similar zones have the same offsets.

use chrono::{NaiveDate, NaiveDateTime, Offset, TimeZone};
use chrono_tz::{TZ_VARIANTS, Tz};

use js::text::distance;

/// The maximum edit distance between a misspelt name and a suggested zone.
const DISTANCE_MAX: usize = 2;

/// The number of months over which two zones must have the same UTC offsets to count as equivalent.
const MONTHS: u32 = 240;

pub(super) fn guess(name: &str) -> Option<&'static str> {
    let written = name.replace(' ', "_");
    let same = |zone: &&Tz| zone.name().eq_ignore_ascii_case(&written);
    if let Some(zone) = TZ_VARIANTS.iter().find(same) {
        return Some(zone.name());
    }
    let is_region = written.contains('/') && !written.contains(|one: char| one.is_ascii_digit());
    if !is_region {
        return None;
    }
    let near = TZ_VARIANTS
        .iter()
        .map(|zone| (distance(&written, zone.name()), *zone))
        .filter(|(wrong, _)| *wrong <= DISTANCE_MAX);
    let near: Vec<(usize, Tz)> = near.collect();
    let (_, best) = near
        .iter()
        .min_by_key(|(wrong, zone)| (*wrong, zone.name()))?;
    let agree = near.iter().all(|(_, zone)| have_same_clocks(*best, *zone));
    agree.then(|| best.name())
}

fn have_same_clocks(left: Tz, right: Tz) -> bool {
    let mut months = (0..MONTHS).filter_map(|month| {
        NaiveDate::from_ymd_opt(2020 + (month / 12) as i32, month % 12 + 1, 15)?
            .and_hms_opt(12, 0, 0)
    });
    let offset = |zone: Tz, time: NaiveDateTime| zone.offset_from_utc_datetime(&time).fix();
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
