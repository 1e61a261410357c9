//! Records latency over time, grouping requests by due time for the chart and by completion time for maxima.

use std::time::{Duration, Instant};

use hdrhistogram::Histogram;

/// The length of one time bucket.
pub(super) const STEP: Duration = Duration::from_millis(50);

/// The requests of one time bucket.
#[derive(Clone, Debug)]
struct Bucket {
    /// The latencies of the requests that were due in this bucket's interval.
    due_us: Histogram<u64>,
    /// The maximum latency of the requests that completed in this bucket's interval.
    longest_us: u64,
    /// The number of requests that completed in this bucket's interval.
    answered: u64,
}

/// Latency over time.
#[derive(Clone, Debug)]
pub(super) struct Series {
    start: Instant,
    steps: Vec<Bucket>,
}

/// A data point of the chart.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Point {
    /// Seconds since the start.
    pub at_s: f64,
    pub median_ms: f64,
    pub longest_ms: f64,
}

impl Series {
    pub(super) fn new(start: Instant) -> Series {
        Series {
            start,
            steps: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, due: Instant, answered: Instant) {
        let wait_us = u64::try_from((answered - due).as_micros()).unwrap_or(u64::MAX);
        let _ = self.step(due).due_us.record(wait_us);
        let step = self.step(answered);
        step.longest_us = step.longest_us.max(wait_us);
        step.answered += 1;
    }

    fn step(&mut self, at: Instant) -> &mut Bucket {
        let index = self.index(at);
        while self.steps.len() <= index {
            self.steps.push(Bucket {
                due_us: Histogram::new(2).expect("two digits are allowed"),
                longest_us: 0,
                answered: 0,
            });
        }
        &mut self.steps[index]
    }

    fn index(&self, at: Instant) -> usize {
        let since = at.saturating_duration_since(self.start);
        usize::try_from(since.as_millis() / STEP.as_millis()).unwrap_or(usize::MAX)
    }

    /// Converts an instant to seconds since the start.
    pub(super) fn seconds(&self, at: Instant) -> f64 {
        at.saturating_duration_since(self.start).as_secs_f64()
    }

    /// Returns the maximum latency of the requests that completed between `from` and `to`.
    pub(super) fn longest_ms(&self, from: Instant, to: Instant) -> f64 {
        let longest = self.between(from, to).iter().map(|step| step.longest_us);
        longest.max().unwrap_or(0) as f64 / 1000.0
    }

    /// Returns the lowest throughput per second of any half-second window between `from` and `to`.
    pub(super) fn lowest_rate(&self, from: Instant, to: Instant) -> f64 {
        const WINDOW: usize = 10;
        let steps = self.between(from, to);
        let sums = steps
            .windows(WINDOW)
            .map(|window| window.iter().map(|step| step.answered).sum::<u64>());
        sums.min().map_or(0.0, |fewest| {
            fewest as f64 / (STEP.as_secs_f64() * WINDOW as f64)
        })
    }

    fn between(&self, from: Instant, to: Instant) -> &[Bucket] {
        let end = (self.index(to) + 1).min(self.steps.len());
        let start = self.index(from).min(end);
        &self.steps[start..end]
    }

    /// Returns a point for each bucket in which requests were due.
    pub(super) fn points(&self) -> Vec<Point> {
        let steps = self.steps.iter().enumerate();
        let some = steps.filter(|(_, step)| !step.due_us.is_empty());
        some.map(|(number, step)| Point {
            at_s: STEP.as_secs_f64() * number as f64,
            median_ms: step.due_us.value_at_quantile(0.5) as f64 / 1000.0,
            longest_ms: step.due_us.max() as f64 / 1000.0,
        })
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: fn(u64) -> Duration = Duration::from_millis;

    #[test]
    fn the_longest_wait_of_a_period_is_that_of_a_request_which_ended_in_it() {
        let start = Instant::now();
        let mut series = Series::new(start);
        series.add(start + MS(10), start + MS(15));
        series.add(start + MS(20), start + MS(720));
        series.add(start + MS(1000), start + MS(1002));
        assert_eq!(series.longest_ms(start, start + MS(300)), 5.0);
        assert_eq!(series.longest_ms(start + MS(300), start + MS(800)), 700.0);
        assert_eq!(series.longest_ms(start + MS(900), start + MS(5000)), 2.0);
        assert_eq!(series.longest_ms(start + MS(3000), start + MS(5000)), 0.0);
    }

    #[test]
    fn a_point_shows_the_requests_that_were_due_then() {
        let start = Instant::now();
        let mut series = Series::new(start);
        series.add(start + MS(60), start + MS(64));
        series.add(start + MS(70), start + MS(470));
        let points = series.points();
        assert_eq!(points.len(), 1);
        assert_eq!(points[0].at_s, 0.05);
        assert!((points[0].median_ms - 4.0).abs() < 0.1, "{points:?}");
        assert!((points[0].longest_ms - 400.0).abs() < 4.0, "{points:?}");
    }

    #[test]
    fn a_dip_is_half_a_second_with_few_answers() {
        let start = Instant::now();
        let mut series = Series::new(start);
        for at in (0..2000).step_by(10).filter(|at| !(800..1400).contains(at)) {
            series.add(start + MS(at), start + MS(at));
        }
        assert_eq!(series.lowest_rate(start, start + MS(700)), 100.0);
        assert_eq!(series.lowest_rate(start, start + MS(1950)), 0.0);
    }
}
