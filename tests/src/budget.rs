//! The seeds of randomized tests. A test tries a fixed number of them, so a busy machine checks as much as an idle one.
//!
//! For a long run, `TROUPE_TEST_SECONDS` lets each test continue until that time is spent, and `TROUPE_TEST_FIRST_SEED`
//! gives it new seeds.

use std::time::{Duration, Instant};

/// Returns the number in an environment variable, if that is set. Panics if it has anything else.
#[must_use]
pub fn setting(name: &str) -> Option<u64> {
    let text = std::env::var(name).ok()?;
    let Ok(number) = text.parse() else {
        panic!("invalid {name} `{text}`; expected a whole number");
    };
    Some(number)
}

/// Returns the seed from which a randomized test counts: `TROUPE_TEST_SEED`, or else `TROUPE_TEST_FIRST_SEED`, or 0.
#[must_use]
pub fn first_seed() -> u64 {
    setting("TROUPE_TEST_SEED")
        .or_else(|| setting("TROUPE_TEST_FIRST_SEED"))
        .unwrap_or(0)
}

/// Returns `count` seeds from [`first_seed`], and with `TROUPE_TEST_SECONDS` as many more as fit.
pub fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let first = first_seed();
    rounds(count).map(move |round| first + round)
}

/// Like [`seeds`], but always counts from 0.
pub fn rounds(count: u64) -> impl Iterator<Item = u64> {
    let seconds = setting("TROUPE_TEST_SECONDS").unwrap_or(0);
    rounds_within(count, Duration::from_secs(seconds))
}

/// Returns the seeds of a simulation: only `TROUPE_TEST_SEED`, or exactly `TROUPE_SIMULATION_SEEDS`, or else [`seeds`].
pub fn simulation_seeds(count: u64) -> Box<dyn Iterator<Item = u64> + Send> {
    if let Some(seed) = setting("TROUPE_TEST_SEED") {
        return Box::new(std::iter::once(seed));
    }
    match setting("TROUPE_SIMULATION_SEEDS") {
        Some(count) => Box::new(first_seed()..first_seed() + count),
        None => Box::new(seeds(count)),
    }
}

fn rounds_within(count: u64, duration: Duration) -> impl Iterator<Item = u64> {
    let started = Instant::now();
    (0..).take_while(move |round| *round < count || started.elapsed() < duration)
}

#[cfg(test)]
mod tests {
    use super::{Duration, rounds_within};

    #[test]
    fn without_time_the_count_decides() {
        assert_eq!(Vec::from_iter(rounds_within(3, Duration::ZERO)), [0, 1, 2]);
    }

    #[test]
    fn remaining_time_adds_rounds() {
        assert_eq!(rounds_within(3, Duration::MAX).nth(100), Some(100));
    }
}
