//! Time budgets for randomized tests, which run for a duration instead of a fixed number of cases.
//!
//! `TROUPE_TEST_SECONDS` overrides the duration; `./test --long` sets it.

use std::time::{Duration, Instant};

/// The time that a randomized test may use.
#[derive(Clone, Copy, Debug)]
pub struct Budget {
    began: Instant,
    whole: Duration,
}

impl Budget {
    /// Starts a budget of `default` seconds, unless `TROUPE_TEST_SECONDS` is set.
    #[must_use]
    pub fn seconds(usual: u64) -> Self {
        let given = std::env::var("TROUPE_TEST_SECONDS").ok();
        let given = given.map(|text| match text.parse() {
            Ok(seconds) => seconds,
            Err(_) => panic!("invalid TROUPE_TEST_SECONDS `{text}`; expected a number of seconds"),
        });
        Self {
            began: Instant::now(),
            whole: Duration::from_secs(given.unwrap_or(usual)),
        }
    }

    /// Yields consecutive numbers from `first` until the budget is spent. Always yields at least one.
    pub fn numbers(self, first: u64) -> impl Iterator<Item = u64> {
        (first..).take_while(move |number| *number == first || self.began.elapsed() < self.whole)
    }
}

#[cfg(test)]
mod tests {
    use super::{Budget, Duration, Instant};

    #[test]
    fn a_test_without_time_does_one_thing() {
        let budget = Budget {
            began: Instant::now(),
            whole: Duration::ZERO,
        };
        assert_eq!(budget.numbers(7).collect::<Vec<_>>(), [7]);
    }
}
