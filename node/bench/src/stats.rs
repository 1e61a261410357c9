//! Collects latencies, rejections and failures from concurrent clients.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use hdrhistogram::Histogram;
use parking_lot::{Mutex, MutexGuard};

use super::series::Series;

/// The number of histogram stripes, which reduces lock contention between clients.
const LANES: usize = 16;
/// The significant digits of the histograms.
const DIGITS: u8 = 3;

#[derive(Clone, Copy, Debug)]
pub(super) struct Request {
    pub client: usize,
    pub due: Instant,
    pub sent: Instant,
    /// The time that the request is meant to take, such as a timer's delay, which is subtracted from its latency.
    pub intended_delay: Duration,
}

/// Latency histograms in microseconds.
#[derive(Clone, Debug)]
pub(super) struct LatencyHistograms {
    /// Successful requests, measured from their due time.
    pub from_due_us: Histogram<u64>,
    /// Successful requests, measured from their send time.
    pub from_sent_us: Histogram<u64>,
    /// Rejected requests, measured from their send time.
    pub refused_us: Histogram<u64>,
}

impl LatencyHistograms {
    fn new() -> LatencyHistograms {
        let empty = || Histogram::new(DIGITS).expect("three digits are allowed");
        LatencyHistograms {
            from_due_us: empty(),
            from_sent_us: empty(),
            refused_us: empty(),
        }
    }

    fn add(&mut self, other: &LatencyHistograms) {
        let sum = "auto-resizing histograms can be added";
        self.from_due_us.add(&other.from_due_us).expect(sum);
        self.from_sent_us.add(&other.from_sent_us).expect(sum);
        self.refused_us.add(&other.refused_us).expect(sum);
    }
}

/// The statistics of all clients in one measurement.
pub(super) struct ClientStats {
    lanes: [Mutex<LatencyHistograms>; LANES],
    done: AtomicU64,
    refused: AtomicU64,
    refused_without_time: AtomicU64,
    failed: AtomicU64,
    unsent: AtomicU64,
    first_failure: OnceLock<String>,
    series: Option<Mutex<Series>>,
}

impl ClientStats {
    pub(super) fn new() -> ClientStats {
        ClientStats {
            lanes: std::array::from_fn(|_| Mutex::new(LatencyHistograms::new())),
            done: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            refused_without_time: AtomicU64::new(0),
            failed: AtomicU64::new(0),
            unsent: AtomicU64::new(0),
            first_failure: OnceLock::new(),
            series: None,
        }
    }

    /// Creates statistics that also record latency over time.
    pub(super) fn over_time() -> ClientStats {
        ClientStats {
            series: Some(Mutex::new(Series::new(Instant::now()))),
            ..ClientStats::new()
        }
    }

    /// Records a successful request.
    pub(super) fn done(&self, request: &Request) {
        let now = Instant::now();
        let of =
            |since: Instant| microseconds((now - since).saturating_sub(request.intended_delay));
        let mut lane = locked(&self.lanes[request.client % LANES]);
        // Recording cannot fail, because the histograms resize automatically.
        let _ = lane.from_due_us.record(of(request.due));
        let _ = lane.from_sent_us.record(of(request.sent));
        drop(lane);
        self.done.fetch_add(1, Ordering::Relaxed);
        if let Some(series) = &self.series {
            locked(series).add(request.due, now);
        }
    }

    /// Records a request rejected because of overload. `has_time` is whether the response had a `Retry-After` header.
    pub(super) fn refused(&self, request: &Request, has_time: bool) {
        let mut lane = locked(&self.lanes[request.client % LANES]);
        let _ = lane.refused_us.record(microseconds(request.sent.elapsed()));
        drop(lane);
        self.refused.fetch_add(1, Ordering::Relaxed);
        if !has_time {
            self.refused_without_time.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Records a failed request or a wrong response.
    pub(super) fn failed(&self, why: impl FnOnce() -> String) {
        self.failed.fetch_add(1, Ordering::Relaxed);
        self.first_failure.get_or_init(why);
    }

    /// Records requests that were due but never sent.
    pub(super) fn add_unsent(&self, count: u64) {
        self.unsent.fetch_add(count, Ordering::Relaxed);
    }

    /// Returns the number of successful requests.
    pub(super) fn count(&self) -> u64 {
        self.done.load(Ordering::Relaxed)
    }

    /// Returns the number of rejections, and how many of them lacked a `Retry-After` header.
    pub(super) fn rejections(&self) -> (u64, u64) {
        let of = |count: &AtomicU64| count.load(Ordering::Relaxed);
        (of(&self.refused), of(&self.refused_without_time))
    }

    pub(super) fn failures(&self) -> u64 {
        self.failed.load(Ordering::Relaxed)
    }

    pub(super) fn unsent(&self) -> u64 {
        self.unsent.load(Ordering::Relaxed)
    }

    pub(super) fn first_failure(&self) -> Option<&str> {
        self.first_failure.get().map(String::as_str)
    }

    pub(super) fn latencies(&self) -> LatencyHistograms {
        let mut all = LatencyHistograms::new();
        for lane in &self.lanes {
            all.add(&locked(lane));
        }
        all
    }

    /// Returns latency over time, if it is recorded.
    pub(super) fn series(&self) -> Option<Series> {
        self.series.as_ref().map(|series| locked(series).clone())
    }
}

pub(super) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // A panic while holding the lock fails the benchmark when its task is joined.
    mutex.lock()
}

fn microseconds(wait: Duration) -> u64 {
    u64::try_from(wait.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(due: Duration, sent: Duration, intended_delay: Duration) -> Request {
        let now = Instant::now();
        Request {
            client: 0,
            due: now - due,
            sent: now - sent,
            intended_delay,
        }
    }

    #[test]
    fn latency_counts_from_the_due_time_minus_the_intended_delay() {
        let stats = ClientStats::new();
        let ms = Duration::from_millis;
        stats.done(&request(ms(900), ms(600), ms(500)));
        let latencies = stats.latencies();
        let (due, sent) = (latencies.from_due_us.max(), latencies.from_sent_us.max());
        assert!(due >= 400_000 && sent >= 100_000, "{due} {sent}");
        // Both latencies end at the same instant and have three significant digits.
        let apart = (due - sent) as f64;
        assert!(
            (apart - 300_000.0).abs() <= 0.002 * due as f64,
            "{due} {sent}"
        );
    }

    #[test]
    fn rejections_and_failures_are_excluded_from_latency() {
        let stats = ClientStats::new();
        let done = request(Duration::ZERO, Duration::ZERO, Duration::ZERO);
        stats.refused(&done, true);
        stats.refused(&done, false);
        stats.failed(|| "first".to_owned());
        stats.failed(|| "second".to_owned());
        assert_eq!(stats.rejections(), (2, 1));
        assert_eq!(
            (stats.failures(), stats.first_failure()),
            (2, Some("first"))
        );
        assert_eq!((stats.count(), stats.latencies().from_due_us.len()), (0, 0));
        assert_eq!(stats.latencies().refused_us.len(), 2);
    }
}
