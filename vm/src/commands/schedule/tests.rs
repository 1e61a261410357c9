//! Tests of scheduled times, including daylight saving changes.

use super::*;

fn times(text: &str, after: &str, count: usize) -> Vec<String> {
    let schedule = Schedule::parse(text, Missed::Skip).unwrap();
    let after: DateTime<Utc> = after.parse().unwrap();
    let mut at = after.timestamp_millis() as u64;
    (0..count)
        .map(|_| {
            at = schedule.next_after(at).unwrap();
            tick_name(at)
        })
        .collect()
}

#[test]
fn times_come_in_utc() {
    let expected = ["2026-11-25T06:00:00Z", "2026-11-26T06:00:00Z"];
    assert_eq!(times("0 6 * * *", "2026-11-25T05:59:59.999Z", 2), expected);
    assert_eq!(
        times("0 6 * * *", "2026-11-25T06:00:00Z", 1),
        ["2026-11-26T06:00:00Z"]
    );
    assert_eq!(
        times("*/20 * * * *", "2026-11-25T05:00:30Z", 3),
        [
            "2026-11-25T05:20:00Z",
            "2026-11-25T05:40:00Z",
            "2026-11-25T06:00:00Z"
        ]
    );
}

#[test]
fn a_zone_moves_with_its_summer_time() {
    assert_eq!(
        times("TZ=Europe/Berlin 0 6 * * *", "2026-03-28T00:00:00Z", 2),
        ["2026-03-28T05:00:00Z", "2026-03-29T04:00:00Z"]
    );
}

#[test]
fn a_time_in_the_gap_comes_after_it_and_one_in_the_overlap_once() {
    assert_eq!(
        times("TZ=Europe/Berlin 30 2 * * *", "2026-03-28T12:00:00Z", 2),
        ["2026-03-29T01:00:00Z", "2026-03-30T00:30:00Z"]
    );
    assert_eq!(
        times("TZ=Europe/Berlin 30 2 * * *", "2026-10-24T12:00:00Z", 2),
        ["2026-10-25T00:30:00Z", "2026-10-26T01:30:00Z"]
    );
}

#[test]
fn the_last_time_is_looked_up_backwards() {
    let schedule = Schedule::parse("0 6 * * *", Missed::One).unwrap();
    let last = |until: &str| {
        let until: DateTime<Utc> = until.parse().unwrap();
        let last = schedule.last_until(until.timestamp_millis() as u64);
        tick_name(last.unwrap())
    };
    assert_eq!(last("2026-11-25T05:59:59.999Z"), "2026-11-24T06:00:00Z");
    assert_eq!(last("2026-11-25T06:00:00Z"), "2026-11-25T06:00:00Z");
    assert_eq!(last("2026-11-25T06:00:00.001Z"), "2026-11-25T06:00:00Z");
}

/// Returns the times of a schedule in Berlin between two instants.
fn between(cron: &str, (from, to): (&str, &str)) -> Vec<String> {
    let schedule = Schedule::parse(&format!("TZ=Europe/Berlin {cron}"), Missed::All).unwrap();
    let at = |text: &str| text.parse::<DateTime<Utc>>().unwrap().timestamp_millis() as u64;
    let first = schedule.next_after(at(from));
    std::iter::successors(first, |time| schedule.next_after(*time))
        .take_while(|time| *time < at(to))
        .map(|time| tick_name(time)[11..16].to_owned())
        .collect()
}

/// Clocks go back from 03:00 to 02:00 at 01:00 UTC.
const AUTUMN: (&str, &str) = ("2026-10-24T21:00:00Z", "2026-10-25T04:00:00Z");
/// Clocks go forward from 02:00 to 03:00 at 01:00 UTC.
const SPRING: (&str, &str) = ("2027-03-27T22:00:00Z", "2027-03-28T04:00:00Z");

#[test]
fn each_wall_clock_time_fires_once_across_clock_changes() {
    for (cron, autumn, spring) in [
        ("30 2 * * *", vec!["00:30"], vec!["01:00"]),
        ("30 2,14 * * *", vec!["00:30"], vec!["01:00"]),
        // The spring clock change skips both times, so one run starts right after the change.
        ("0,30 2 * * *", vec!["00:00", "00:30"], vec!["01:00"]),
        ("*/30 2 * * *", vec!["00:00", "00:30"], vec!["01:00"]),
        (
            "0 */2 * * *",
            vec!["22:00", "00:00", "03:00"],
            vec!["23:00", "01:00", "02:00"],
        ),
        (
            "0 1-3 * * *",
            vec!["23:00", "00:00", "02:00"],
            vec!["00:00", "01:00"],
        ),
        (
            "45 0-22 * * *",
            vec!["22:45", "23:45", "00:45", "02:45", "03:45"],
            vec!["23:45", "00:45", "01:00", "01:45", "02:45", "03:45"],
        ),
    ] {
        assert_eq!(between(cron, AUTUMN), autumn, "{cron} in autumn");
        assert_eq!(between(cron, SPRING), spring, "{cron} in spring");
    }
}

#[test]
fn a_cron_of_every_hour_runs_in_each_hour_that_passes() {
    let each = |from: u32, to: u32| {
        (from..to)
            .map(|hour| format!("{:02}:00", hour % 24))
            .collect::<Vec<_>>()
    };
    assert_eq!(between("0 * * * *", AUTUMN), each(22, 28));
    assert_eq!(between("0 * * * *", SPRING), each(23, 28));
    assert_eq!(between("*/20 * * * *", AUTUMN).len(), 20);
    assert_eq!(between("*/20 * * * *", SPRING).len(), 17);
}

#[test]
fn backward_and_forward_lookups_agree() {
    for (cron, night) in [
        ("0,30 2 * * *", AUTUMN),
        ("*/20 1-3 * * *", AUTUMN),
        ("*/20 1-3 * * *", SPRING),
    ] {
        let schedule = Schedule::parse(&format!("TZ=Europe/Berlin {cron}"), Missed::One).unwrap();
        let at = |text: &str| text.parse::<DateTime<Utc>>().unwrap().timestamp_millis() as u64;
        let (from, to) = (at(night.0), at(night.1));
        let mut last = schedule.last_until(from);
        for time in (from..to).step_by(60_000) {
            if schedule.next_after(time - 1) == Some(time) {
                last = Some(time);
            }
            assert_eq!(
                schedule.last_until(time),
                last,
                "{cron} at {}",
                tick_name(time)
            );
        }
    }
}

#[test]
fn programs_that_were_compiled_before_keep_their_times() {
    let before = Schedule {
        text: "TZ=Europe/Berlin 30 2,14 * * *".to_owned(),
        missed: Missed::Skip,
        overlap: Overlap::Allow,
        zones: TimeZones::Legacy,
    };
    let from = AUTUMN
        .0
        .parse::<DateTime<Utc>>()
        .unwrap()
        .timestamp_millis() as u64;
    let first = before.next_after(from).unwrap();
    let second = before.next_after(first).unwrap();
    assert_eq!(
        [tick_name(first), tick_name(second)],
        ["2026-10-25T00:30:00Z", "2026-10-25T01:30:00Z"]
    );
    before.check().unwrap();
    // Stored programs may have an oversized cron increment, which the compiler now rejects.
    let stored = Schedule {
        text: "*/90 * * * *".to_owned(),
        missed: before.missed,
        overlap: before.overlap,
        zones: TimeZones::Legacy,
    };
    stored.check().unwrap();
    let now = Schedule::parse(&before.text, Missed::Skip).unwrap();
    assert_eq!(now.text, "CLOCK=Europe/Berlin 30 2,14 * * *");
    assert_eq!(now.cron(), before.text);
}

#[test]
fn day_of_month_or_day_of_week_matches() {
    let either = |text: &str| {
        Schedule::parse(text, Missed::Skip)
            .unwrap()
            .matches_either_day()
    };
    assert!(either("0 0 29 2 1"));
    assert_eq!(
        times("0 0 29 2 1", "2027-01-31T12:00:00Z", 1),
        ["2027-02-01T00:00:00Z"]
    );
    for one_kind in [
        "0 0 29 2 *",
        "0 0 * 2 1",
        "0 0 * * *",
        "@weekly",
        "0 0 29 2 +1",
    ] {
        assert!(!either(one_kind), "{one_kind}");
    }
}

#[test]
fn a_change_of_the_rules_neither_skips_nor_repeats_a_run() {
    let ms = |time: &str| {
        format!("2027-01-15T{time}:00Z")
            .parse::<DateTime<Utc>>()
            .unwrap()
            .timestamp_millis() as u64
    };
    // Vancouver moves from UTC-8 to UTC-7.
    for (cron, now, due, moved) in [
        ("0 9 * * *", "10:00", "17:00", "16:00"),
        ("0 9 * * *", "16:30", "17:00", "16:00"),
        ("0 9,10 * * *", "10:00", "17:00", "16:00"),
        ("0 * * * *", "16:30", "17:00", "17:00"),
    ] {
        let schedule =
            Schedule::parse(&format!("TZ=America/Vancouver {cron}"), Missed::Skip).unwrap();
        assert_eq!(
            schedule.follow_rules(&TimeZones::Legacy, ms(due), ms(now)),
            Some(ms(moved)),
            "{cron} at {now}"
        );
    }
}
