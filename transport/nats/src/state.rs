//! Tracks the connection state, errors and drops that the NATS client reports, and computes the reconnect backoff.
//!
//! A lost connection immediately fails all pending requests.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use async_nats::Event;
use parking_lot::Mutex;
use tokio::sync::watch;
use transport::BusState;

use crate::limits::{AUTH_FAILURE_DELAY, RECONNECT_DELAY_MAX, RECONNECT_DELAY_MIN};
use crate::pending::Pending;
use crate::rejections::Rejections;

/// The state that a bus shares with the callbacks of its connection.
pub(crate) struct Shared {
    state: watch::Sender<BusState>,
    closed: AtomicBool,
    overruns: AtomicU64,
    last_error: Mutex<Option<String>>,
    pub(crate) pending: Pending,
    pub(crate) rejections: Rejections,
}

/// The reconnect delay for a closed bus. The library keeps retrying, so a long delay is used to stop it in effect.
const ABANDONED_DELAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Returns whether the server rejected the credentials. That needs an operator, so fast retries are pointless.
fn is_auth_failure(error: &str) -> bool {
    error.to_ascii_lowercase().contains("authorization")
}

impl Default for Shared {
    fn default() -> Self {
        Self {
            state: watch::Sender::new(BusState::Disconnected),
            closed: AtomicBool::new(false),
            overruns: AtomicU64::new(0),
            last_error: Mutex::new(None),
            pending: Pending::default(),
            rejections: Rejections::default(),
        }
    }
}

impl Shared {
    pub(crate) fn on_event(&self, event: &Event) {
        match event {
            Event::Connected => {
                tracing::info!("connected to the bus");
                self.error(None);
                self.set(BusState::Connected);
            }
            Event::Disconnected => {
                tracing::warn!("lost the connection to the bus");
                self.set(BusState::Disconnected);
                self.pending.fail_all();
            }
            Event::SlowConsumer(_) => {
                let overruns = self.overruns.fetch_add(1, Ordering::Relaxed) + 1;
                // These events come by the thousand, so log only at powers of two.
                if overruns.is_power_of_two() {
                    tracing::warn!(
                        overruns,
                        "bus messages dropped because the node is overloaded"
                    );
                }
            }
            Event::LameDuckMode => tracing::info!("the bus server is about to shut down"),
            Event::ServerError(error) if self.rejections.record(&error.to_string()) => {}
            Event::ServerError(error) => {
                tracing::warn!(%error, "the bus server reported an error");
                self.error(Some(error.to_string()));
            }
            Event::ClientError(error) => self.error(Some(error.to_string())),
            Event::Draining | Event::Closed => {}
        }
    }

    /// Returns the backoff before a connection attempt.
    pub(crate) fn reconnect_delay(&self, attempt: usize) -> Duration {
        if self.is_closed() {
            return ABANDONED_DELAY;
        }
        if self
            .last_error()
            .is_some_and(|error| is_auth_failure(&error))
        {
            AUTH_FAILURE_DELAY.max(reconnect_delay(attempt))
        } else {
            reconnect_delay(attempt)
        }
    }

    /// Changes the state; a closed bus stays closed.
    pub(crate) fn set(&self, state: BusState) {
        self.state.send_if_modified(|current| {
            let changes = *current != state && *current != BusState::Closed;
            if changes {
                *current = state;
            }
            changes
        });
    }

    /// Closes the bus permanently.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.set(BusState::Closed);
        self.pending.fail_all();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    pub(crate) fn watch(&self) -> watch::Receiver<BusState> {
        self.state.subscribe()
    }

    /// Returns a lower bound on the messages that the client library dropped before they reached a subscription.
    pub(crate) fn overruns(&self) -> u64 {
        self.overruns.load(Ordering::Relaxed)
    }

    pub(crate) fn last_error(&self) -> Option<String> {
        self.last_error.lock().clone()
    }

    pub(crate) fn error(&self, error: Option<String>) {
        let mut last = self.last_error.lock();
        // Attempts repeat several times per second, so log each distinct error once.
        if let Some(error) = error.as_ref().filter(|error| last.as_ref() != Some(error)) {
            tracing::warn!(%error, "cannot connect to the bus");
        }
        *last = error;
    }
}

/// Returns the backoff before a connection attempt: none before the first, then doubling up to the maximum.
fn reconnect_delay(attempt: usize) -> Duration {
    match u32::try_from(attempt.saturating_sub(2)) {
        _ if attempt <= 1 => Duration::ZERO,
        Ok(doublings) if doublings < 16 => {
            (RECONNECT_DELAY_MIN * 2u32.pow(doublings)).min(RECONNECT_DELAY_MAX)
        }
        _ => RECONNECT_DELAY_MAX,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_grow_to_the_maximum_and_stay_there() {
        let delays: Vec<u128> = (0..9)
            .map(|attempt| reconnect_delay(attempt).as_millis())
            .collect();
        assert_eq!(delays, [0, 0, 10, 20, 40, 50, 50, 50, 50]);
        assert_eq!(reconnect_delay(usize::MAX), RECONNECT_DELAY_MAX);
    }
}
