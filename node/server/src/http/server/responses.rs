//! Counts HTTP responses by status, including those to requests that reach no handler.

use std::sync::atomic::{AtomicU64, Ordering};

use hyper::StatusCode;

/// The statuses that are reported from the start. Prometheus cannot see the first increase of a new series.
const ALWAYS_REPORTED: [u16; 7] = [200, 429, 500, 502, 503, 504, 507];

/// The number of responses with each status.
pub struct ResponseCounts([AtomicU64; 600]);

impl Default for ResponseCounts {
    fn default() -> ResponseCounts {
        ResponseCounts([const { AtomicU64::new(0) }; 600])
    }
}

impl ResponseCounts {
    /// Returns whether a path is that of a probe or scrape. Counting those would distort the error rate of clients.
    pub(super) fn is_probe(path: &str) -> bool {
        matches!(path, "/healthz" | "/readyz" | "/metrics")
    }

    pub(super) fn add(&self, status: StatusCode) {
        if let Some(count) = self.0.get(usize::from(status.as_u16())) {
            count.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns each status with its count.
    pub(in crate::http) fn read(&self) -> impl Iterator<Item = (u16, u64)> {
        let counts = (0..).zip(self.0.iter().map(|count| count.load(Ordering::Relaxed)));
        counts.filter(|(status, count)| *count > 0 || ALWAYS_REPORTED.contains(status))
    }
}
