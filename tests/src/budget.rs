//! Time budgets for randomized tests, which run for a duration instead of a fixed number of cases.
//!
//! `TROUPE_TEST_SECONDS` overrides the duration; `./test --long` sets it, and a random `TROUPE_TEST_FIRST_SEED`.

use std::time::{Duration, Instant};

/// The time that a randomized test may use.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    started: Instant,
    duration: Duration,
}

impl Budget {
    /// Starts a budget of `default` seconds, unless `TROUPE_TEST_SECONDS` is set.
    #[must_use]
    pub fn seconds(default: u64) -> Self {
        let configured = std::env::var("TROUPE_TEST_SECONDS").ok();
        let configured = configured.map(|text| match text.parse() {
            Ok(seconds) => seconds,
            Err(_) => panic!("invalid TROUPE_TEST_SECONDS `{text}`; expected a number of seconds"),
        });
        Self {
            started: Instant::now(),
            duration: Duration::from_secs(configured.unwrap_or(default)),
        }
    }

    /// Yields consecutive numbers from `first` until the budget is spent. Always yields at least one.
    pub fn numbers(self, first: u64) -> impl Iterator<Item = u64> {
        (first..)
            .take_while(move |number| *number == first || self.started.elapsed() < self.duration)
    }
}

/// Returns the seed from which a randomized test counts: `TROUPE_TEST_SEED`, or else `TROUPE_TEST_FIRST_SEED`, or 0.
#[must_use]
pub fn first_seed() -> u64 {
    let mut names = ["TROUPE_TEST_SEED", "TROUPE_TEST_FIRST_SEED"].into_iter();
    let given = names.find_map(|name| std::env::var(name).ok());
    given.map_or(0, |text| text.parse().expect("a seed is a number"))
}

/// Returns the seeds of a test that usually tries `count`: that many, or with `TROUPE_TEST_SECONDS` as many as fit.
pub fn seeds(count: u64) -> impl Iterator<Item = u64> {
    let (first, budget) = (first_seed(), Budget::seconds(0));
    (first..)
        .take_while(move |seed| seed - first < count || budget.started.elapsed() < budget.duration)
}

#[cfg(test)]
mod tests {
    use super::{Budget, Duration, Instant};

    #[test]
    fn an_empty_budget_yields_one_number() {
        let budget = Budget {
            started: Instant::now(),
            duration: Duration::ZERO,
        };
        assert_eq!(budget.numbers(7).collect::<Vec<_>>(), [7]);
    }
}
