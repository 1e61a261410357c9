//! Messages and long polls that outlast the timeout of a proxy and the restart of a node.

use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{anyhow, ensure};
use api::{Accepted, Problem};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Client, read};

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

/// An error status without a problem description, which therefore does not come from a node.
#[derive(Debug)]
pub(super) struct ProxyError(pub(super) ureq::http::StatusCode);

impl std::fmt::Display for ProxyError {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "a proxy in front of the node returned {}", self.0)
    }
}

impl std::error::Error for ProxyError {}

impl Client {
    /// Sends a message or a start, and repeats it with the same idempotency key while a proxy fails to reach a node.
    ///
    /// # Errors
    /// Fails like [`Client::post`].
    pub fn submit(
        &self,
        path: &str,
        body: &impl Serialize,
        key: Option<&str>,
        expects_reply: bool,
    ) -> anyhow::Result<Accepted> {
        let random = || getrandom::u64().map_err(|error| anyhow!("cannot generate a key: {error}"));
        let key = match key {
            Some(key) => key.to_owned(),
            None => format!("{:016x}{:016x}", random()?, random()?),
        };
        let started = Instant::now();
        loop {
            let sent = self.send_idempotent(path, &|url| {
                let request = self.post_request(url, Some(&key));
                request
                    .header(api::EXPECT_REPLY, expects_reply.to_string())
                    .send_json(body)
            });
            match sent.and_then(read) {
                Err(error) if error.is::<ProxyError>() => {
                    ensure!(
                        started.elapsed() < RETRY_FOR,
                        "{error}; the request may have been applied\nhint: repeat it with `--idempotency-key {quoted_key}`",
                        quoted_key = crate::output::shell_word(&key)
                    );
                    std::thread::sleep(RETRY_DELAY);
                }
                result => return result,
            }
        }
    }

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
            let path = path(wait.as_millis() as u64);
            // An invalid path must not count as a transient failure.
            self.address(&path)?;
            let sent = self.send(&path, &|url| {
                let request = self
                    .agent
                    .get(url)
                    .header("Prefer", format!("wait={}", wait.as_secs_f64()));
                request.config().timeout_global(remaining).build().call()
            });
            let error = match sent.and_then(read) {
                Err(error) if is_transient(&error) => error,
                result => return result,
            };
            if first_failure.get_or_insert_with(Instant::now).elapsed() > RETRY_FOR
                || deadline.is_some_and(|deadline| deadline <= Instant::now())
            {
                return Err(error);
            }
            // A proxy may have tried several nodes, each for the length of its timeout.
            let open_ms = started.elapsed().min(wait).as_millis() as u64;
            if open_ms > WAIT_MS_MIN {
                self.wait_ms
                    .store(WAIT_MS_MIN.max(open_ms / 4), Ordering::Relaxed);
            }
            std::thread::sleep(RETRY_DELAY);
        }
    }
}
