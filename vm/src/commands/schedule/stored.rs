//! The encoding of a schedule in a program.
//!
//! A schedule without `overlap` has the same bytes as before that option existed, so its program keeps its hash.

use serde::{Deserialize, Serialize};

use super::{Missed, Overlap, Schedule};

#[derive(Serialize, Deserialize)]
pub(super) struct Stored {
    text: String,
    policy: Policy,
}

/// The `missed` option, combined with `overlap: "skip"` in the last three variants. Variants must only be appended.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum Policy {
    Skip,
    One,
    All,
    SkipAlone,
    OneAlone,
    AllAlone,
}

impl From<Schedule> for Stored {
    fn from(schedule: Schedule) -> Stored {
        let policy = match (schedule.overlap, schedule.missed) {
            (Overlap::Allow, Missed::Skip) => Policy::Skip,
            (Overlap::Allow, Missed::One) => Policy::One,
            (Overlap::Allow, Missed::All) => Policy::All,
            (Overlap::Skip, Missed::Skip) => Policy::SkipAlone,
            (Overlap::Skip, Missed::One) => Policy::OneAlone,
            (Overlap::Skip, Missed::All) => Policy::AllAlone,
        };
        Stored {
            text: schedule.text,
            policy,
        }
    }
}

impl From<Stored> for Schedule {
    fn from(stored: Stored) -> Schedule {
        let (overlap, missed) = match stored.policy {
            Policy::Skip => (Overlap::Allow, Missed::Skip),
            Policy::One => (Overlap::Allow, Missed::One),
            Policy::All => (Overlap::Allow, Missed::All),
            Policy::SkipAlone => (Overlap::Skip, Missed::Skip),
            Policy::OneAlone => (Overlap::Skip, Missed::One),
            Policy::AllAlone => (Overlap::Skip, Missed::All),
        };
        Schedule {
            text: stored.text,
            zones: js::time_zones::TimeZones::default(),
            missed,
            overlap,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_without_overlap_has_the_bytes_that_it_had() {
        for (missed, number) in [(Missed::Skip, 0), (Missed::One, 1), (Missed::All, 2)] {
            let mut schedule = Schedule::parse("@daily", missed).unwrap();
            let bytes = postcard::to_allocvec(&schedule).unwrap();
            assert_eq!(bytes, [&b"\x06@daily"[..], &[number]].concat());
            schedule.overlap = Overlap::Skip;
            let bytes = postcard::to_allocvec(&schedule).unwrap();
            assert_eq!(bytes.last(), Some(&(number + 3)));
            assert_eq!(postcard::from_bytes::<Schedule>(&bytes), Ok(schedule));
        }
    }
}
