//! A minimal replacement for the histogram crate that openraft uses for its batch sizes.
//!
//! Values are counted in 65 buckets, one per power of two. The published crate allocates 25 MiB of tables for sixteen
//! resolutions when the first histogram is created.

use std::fmt;
use std::marker::PhantomData;

/// One counter for zero, and one for each number of significant bits.
const COUNTERS: usize = 65;

/// Counts of values, bucketed by their number of significant bits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Histogram<T = ()> {
    counts: [u64; COUNTERS],
    kind: PhantomData<T>,
}

/// Percentiles, each rounded up to the largest value of its bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PercentileStats {
    /// The number of recorded values.
    pub samples: u64,
    /// The 0.1th percentile.
    pub p0_1: u64,
    /// The 1st percentile.
    pub p1: u64,
    /// The 5th percentile.
    pub p5: u64,
    /// The 10th percentile.
    pub p10: u64,
    /// The median.
    pub p50: u64,
    /// The 90th percentile.
    pub p90: u64,
    /// The 99th percentile.
    pub p99: u64,
    /// The 99.9th percentile.
    pub p99_9: u64,
}

/// A printable list of named histograms.
#[derive(Debug, Clone, Default)]
pub struct AsciiChart {
    series: Vec<(String, PercentileStats)>,
}

impl<T> Default for Histogram<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Histogram<T> {
    /// Creates an empty histogram.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            counts: [0; COUNTERS],
            kind: PhantomData,
        }
    }

    /// Counts one value.
    pub fn record(&mut self, value: u64) {
        self.record_n(value, 1);
    }

    /// Counts a value `times` times.
    pub fn record_n(&mut self, value: u64, times: u64) {
        self.counts[significant_bits(value)] += times;
    }

    /// Returns the sample count and the percentiles.
    #[must_use]
    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats {
            samples: self.counts.iter().sum(),
            p0_1: self.quantile(1),
            p1: self.quantile(10),
            p5: self.quantile(50),
            p10: self.quantile(100),
            p50: self.quantile(500),
            p90: self.quantile(900),
            p99: self.quantile(990),
            p99_9: self.quantile(999),
        }
    }

    /// Returns the largest value of the bucket that contains the given quantile, or 0 if the histogram is empty.
    fn quantile(&self, thousandths: u64) -> u64 {
        let all: u64 = self.counts.iter().sum();
        let wanted = u128::from(all) * u128::from(thousandths);
        let mut reached = 0;
        for (bits, count) in self.counts.iter().enumerate() {
            reached += u128::from(*count) * 1_000;
            if *count > 0 && reached >= wanted {
                return largest(bits);
            }
        }
        0
    }
}

impl AsciiChart {
    /// Creates an empty chart.
    #[must_use]
    pub const fn new() -> Self {
        Self { series: Vec::new() }
    }

    /// Adds a histogram.
    #[must_use]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "the interface that openraft expects"
    )]
    pub fn add<T>(mut self, name: impl Into<String>, histogram: Histogram<T>) -> Self {
        self.series
            .push((name.into(), histogram.percentile_stats()));
        self
    }

    /// Returns a value that prints one line per histogram.
    #[must_use]
    pub const fn detailed(&self) -> &impl fmt::Display {
        self
    }
}

impl fmt::Display for AsciiChart {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, stats) in &self.series {
            writeln!(out, "{name}: {stats}")?;
        }
        Ok(())
    }
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            samples,
            p50,
            p90,
            p99,
            p99_9,
            ..
        } = self;
        write!(
            out,
            "{samples} values, p50 {p50}, p90 {p90}, p99 {p99}, p99.9 {p99_9}"
        )
    }
}

const fn significant_bits(value: u64) -> usize {
    (u64::BITS - value.leading_zeros()) as usize
}

const fn largest(bits: usize) -> u64 {
    match bits {
        64 => u64::MAX,
        bits => (1 << bits) - 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_count_by_their_significant_bits() {
        let mut histogram = Histogram::<()>::new();
        for value in [0, 1, 3, 3, 3, 3, 3, 3, 3, u64::MAX] {
            histogram.record(value);
        }
        let stats = histogram.percentile_stats();
        assert_eq!(stats.samples, 10);
        assert_eq!((stats.p10, stats.p50, stats.p90), (0, 3, 3));
        assert_eq!(stats.p99, u64::MAX);
        let shown = AsciiChart::new().add("sizes", histogram).to_string();
        assert!(shown.starts_with("sizes: 10 values, p50 3"), "{shown}");
    }

    #[test]
    fn nothing_recorded_is_zero() {
        let stats = Histogram::<()>::new().percentile_stats();
        assert_eq!((stats.samples, stats.p50, stats.p99_9), (0, 0, 0));
    }
}
