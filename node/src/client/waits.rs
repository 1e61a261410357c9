//! Long polls that outlast the timeout of a proxy and the restart of a node.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use api::Problem;
use serde::de::DeserializeOwned;

use super::Client;

/// A write waits only briefly, because its receipt would be lost if a proxy ended it. Long polls continue the wait.
pub(super) const SHORT_WAIT: &str = "wait=0.5";
/// The longest and shortest long poll.
pub(super) const WAIT_MS_MAX: u64 = 60_000;
const WAIT_MS_MIN: u64 = 250;

/// How long a wait continues without a response from a node.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Returns whether a read may succeed if it is repeated. Only a node's own error is final.
#[must_use]
pub fn is_transient(error: &anyhow::Error) -> bool {
    error.downcast_ref().is_none_or(Problem::is_retryable)
}

impl Client {
    /// Sends a long poll, and repeats it until a node responds. `path` gets the length of the wait in milliseconds.
    ///
    /// # Errors
    /// Fails if a node returns a final error, or none responds for 30 seconds or before `deadline`.
    pub fn poll<T: DeserializeOwned>(
        &self,
        path: impl Fn(u64) -> String,
        deadline: Option<Instant>,
    ) -> anyhow::Result<T> {
        let mut first_failure = None;
        loop {
            let started = Instant::now();
            let remaining = deadline.map(|deadline| deadline.saturating_duration_since(started));
            let wait = Duration::from_millis(self.wait_ms.load(Ordering::Relaxed));
            let wait = remaining.map_or(wait, |remaining| remaining.min(wait));
            let request = self
                .agent
                .get(self.address(&path(wait.as_millis() as u64))?);
            let request = request.header("Prefer", format!("wait={}", wait.as_secs_f64()));
            let request = request.config().timeout_global(remaining).build();
            let error = match self.read(request.call()) {
                Err(error) if is_transient(&error) => error,
                result => return result,
            };
            if first_failure.get_or_insert_with(Instant::now).elapsed() > RETRY_FOR
                || deadline.is_some_and(|deadline| deadline <= Instant::now())
            {
                return Err(error);
            }
            let half_ms = started.elapsed().as_millis() as u64 / 2;
            if half_ms >= WAIT_MS_MIN {
                self.wait_ms.fetch_min(half_ms, Ordering::Relaxed);
            }
            std::thread::sleep(RETRY_DELAY);
        }
    }
}
