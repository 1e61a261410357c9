//! Computes a shard's next timestamp: the last one plus elapsed time, adjusted gradually towards a target clock.
//!
//! The result never goes backwards or stops. If it is ahead of the target, the gap never grows.

/// Nanoseconds since 1970.
pub type Nanos = u64;

/// While off its target, time runs faster or slower by `1 / SLEW`.
const SLEW: u64 = 8;

/// The largest lag that is corrected gradually. After a larger one (restart, suspend), time jumps to the target.
const STEP: Nanos = 500_000_000;

/// A known shard time and the corresponding monotonic time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Base {
    /// The shard time, or 0 if nothing has been stamped.
    pub time: Nanos,
    /// The node's monotonic clock.
    pub monotonic: Nanos,
}

impl Base {
    /// Moves the base forward to an applied entry's timestamp, which may come from another node. Ignores older ones.
    #[must_use]
    pub fn after_stamp(self, stamp: Nanos, monotonic: Nanos) -> Self {
        if stamp > self.time {
            Self {
                time: stamp,
                monotonic,
            }
        } else {
            self
        }
    }

    /// Returns a new base at the current time, adjusted gradually towards the clock `target` if there is one.
    #[must_use]
    pub fn advance(self, monotonic: Nanos, target: Option<Nanos>) -> Self {
        let elapsed = monotonic.saturating_sub(self.monotonic);
        let free = self.time.saturating_add(elapsed);
        let time = match target {
            None => free,
            Some(target) if self.time == 0 || target > free.saturating_add(STEP) => target,
            Some(target) if target >= free => target.min(free.saturating_add(elapsed / SLEW)),
            Some(target) => {
                let slow = self.time.saturating_add(elapsed - elapsed / SLEW);
                slow.max(target)
            }
        };
        debug_assert!(time >= self.time, "shard time never goes back");
        Self {
            time: time.max(self.time),
            // A monotonic clock that went back would count the same time twice.
            monotonic: monotonic.max(self.monotonic),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Nanos = 1_000_000_000;
    const HOUR: Nanos = 3_600 * SECOND;
    const START: Nanos = 1_700_000_000 * SECOND;

    fn base(time: Nanos) -> Base {
        Base {
            time,
            monotonic: 10 * SECOND,
        }
    }

    #[test]
    fn without_a_target_time_follows_the_monotonic_clock() {
        let later = base(START).advance(17 * SECOND, None);
        assert_eq!(later.time, START + 7 * SECOND);
        assert_eq!(later.advance(17 * SECOND, None), later);
        assert_eq!(base(0).advance(10 * SECOND, Some(START)).time, START);
    }

    #[test]
    fn small_offsets_slew_and_large_lags_step() {
        let after = |target: Nanos| base(START).advance(18 * SECOND, Some(target)).time - START;
        assert_eq!(after(START + 8 * SECOND), 8 * SECOND);
        assert_eq!(after(START + 8 * SECOND + STEP), 8 * SECOND + STEP);
        let near = base(START).advance(11 * SECOND, Some(START + SECOND + STEP));
        assert_eq!(near.time, START + SECOND + SECOND / SLEW);
        assert_eq!(after(START + 8 * SECOND - 1), 8 * SECOND - 1);
        assert_eq!(after(START + 7 * SECOND - 1), 7 * SECOND);
        assert_eq!(after(START + HOUR), HOUR);
    }

    #[test]
    fn a_clock_that_steps_back_slows_time_and_never_stops_it() {
        let mut now = base(START);
        let mut reached = None;
        for second in 1..10_000_u64 {
            let target = START - HOUR / 4 + second * SECOND;
            let before = now;
            now = now.advance(10 * SECOND + second * SECOND, Some(target));
            assert!(now.time >= before.time + SECOND - SECOND / SLEW);
            if now.time == target && reached.is_none() {
                reached = Some(second);
            }
        }
        let reached = reached.expect("time converges on the clock");
        assert!((7_199..=7_201).contains(&reached), "after {reached} s");
    }

    #[test]
    fn time_is_independent_of_read_frequency() {
        let target = |monotonic: Nanos| START + (monotonic - 10 * SECOND) - SECOND / 4;
        let mut often = base(START);
        for step in 0..1_000_000_u64 {
            let monotonic = 10 * SECOND + step * 1_000;
            often = often.advance(monotonic, Some(target(monotonic)));
        }
        let end = 10 * SECOND + 999_999 * 1_000;
        let once = base(START).advance(end, Some(target(end)));
        assert!(
            often.time.abs_diff(once.time) < 1_000_000,
            "{often:?} {once:?}"
        );
    }

    #[test]
    fn a_stamp_of_another_node_counts_only_forwards() {
        let own = base(START);
        assert_eq!(own.after_stamp(START - 1, 99 * SECOND), own);
        let other = own.after_stamp(START + 5, 99 * SECOND);
        assert_eq!(other.advance(99 * SECOND, None).time, START + 5);
    }

    #[test]
    fn whatever_the_clocks_do_time_goes_forwards() {
        let mut state = 7_u64;
        let mut random = |bound: u64| {
            state = state
                .wrapping_mul(6_364_136_223_846_793_005)
                .wrapping_add(1);
            (state >> 33) % bound
        };
        let mut now = base(START);
        for _ in 0..100_000 {
            let monotonic = (now.monotonic + random(SECOND)).saturating_sub(random(1_000));
            let target = match random(4) {
                0 => None,
                1 => Some(START + random(HOUR)),
                2 => Some(now.time.saturating_sub(random(SECOND))),
                _ => Some(now.time + random(SECOND)),
            };
            let next = now.advance(monotonic, target);
            assert!(next.time >= now.time && next.monotonic >= now.monotonic);
            let bound = target
                .unwrap_or(0)
                .max(now.time + (next.monotonic - now.monotonic));
            assert!(
                next.time <= bound,
                "time never exceeds both the target and the elapsed time"
            );
            now = next;
        }
    }
}
