//! Daylight saving rules for schedules that name specific hours.
//!
//! A wall-clock time that occurs twice fires at its first occurrence. One that is skipped fires right after the gap.
//! Schedules that run every hour do not use these rules, and fire in every elapsed hour.

use chrono::{DateTime, Duration, LocalResult, NaiveDateTime, TimeZone, Utc};
use croner::Cron;
use js::time_zones::Zone;

/// An upper bound on the time that a clock change can skip. A zone that crosses the date line skips a whole day.
const AROUND_GAP: Duration = Duration::hours(48);

/// Returns the first scheduled time after `after`.
pub(super) fn next(cron: &Cron, zone: &Zone, after: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let mut local = after.with_timezone(zone).naive_local();
    loop {
        local = cron.find_next_occurrence(&local, false).ok()?;
        let time = first_instant(zone, local)?;
        // If the clock was set back, this wall-clock time may already have occurred.
        if time > after {
            return Some(time);
        }
    }
}

/// Returns the last scheduled time at or before `until`.
pub(super) fn last(cron: &Cron, zone: &Zone, until: DateTime<Utc>) -> Option<DateTime<Utc>> {
    let mut local = until.with_timezone(zone).naive_local();
    let before = cron.find_previous_occurrence(&local, true).ok();
    let mut last = before.and_then(|local| first_instant(zone, local));
    // If the clock was set back, later wall-clock times may already have occurred.
    while let Ok(later) = cron.find_next_occurrence(&local, false) {
        match first_instant(zone, later) {
            Some(time) if time <= until => (local, last) = (later, Some(time)),
            _ => break,
        }
    }
    last
}

/// Returns the first instant at which a zone's clock reaches or passes a wall-clock time.
fn first_instant(zone: &Zone, local: NaiveDateTime) -> Option<DateTime<Utc>> {
    match zone.from_local_datetime(&local) {
        LocalResult::Single(time) | LocalResult::Ambiguous(time, _) => {
            Some(time.with_timezone(&Utc))
        }
        LocalResult::None => end_of_gap(zone, local),
    }
}

/// Returns the first second after the forward clock change that skips the wall-clock time `skipped`.
fn end_of_gap(zone: &Zone, skipped: NaiveDateTime) -> Option<DateTime<Utc>> {
    let is_past = |second: i64| {
        let time = Utc.timestamp_opt(second, 0).single()?;
        Some(time.with_timezone(zone).naive_local() >= skipped)
    };
    let mut before = (skipped - AROUND_GAP).and_utc().timestamp();
    let mut past = (skipped + AROUND_GAP).and_utc().timestamp();
    while past - before > 1 {
        let middle = before + (past - before) / 2;
        if is_past(middle)? {
            past = middle;
        } else {
            before = middle;
        }
    }
    Utc.timestamp_opt(past, 0).single()
}
