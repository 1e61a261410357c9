//! Passes on that a worker has met a credential, which the cluster must record before it stores the worker's response.

use std::time::Duration;

use tokio::sync::watch;

/// How long a response waits for the record. After that it is stored anyway, and encrypted once the record exists.
const RECORD_WAIT: Duration = Duration::from_secs(5);

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    /// The record exists, or cannot be made yet.
    #[default]
    Idle,
    Watching,
    Sighted,
}

/// Connects the requests of this node's workers to the task that records credentials.
#[derive(Default)]
pub(crate) struct Sightings(watch::Sender<State>);

impl Sightings {
    pub(crate) fn start(&self) {
        self.0.send_replace(State::Watching);
    }

    pub(crate) fn stop(&self) {
        self.0.send_replace(State::Idle);
    }

    pub(crate) fn is_watching(&self) -> bool {
        *self.0.borrow() == State::Watching
    }

    pub(crate) fn report(&self) {
        self.0.send_if_modified(|state| {
            let is_first = *state == State::Watching;
            if is_first {
                *state = State::Sighted;
            }
            is_first
        });
    }

    /// Waits for the first report.
    pub(crate) async fn reported(&self) {
        // The sender is `self`, so the channel is open.
        let _ = self
            .0
            .subscribe()
            .wait_for(|it| *it == State::Sighted)
            .await;
    }

    /// Waits while a report has not been recorded.
    pub(crate) async fn recorded(&self) {
        if *self.0.borrow() == State::Sighted {
            let mut states = self.0.subscribe();
            let _ = tokio::time::timeout(RECORD_WAIT, states.wait_for(|it| *it != State::Sighted))
                .await;
        }
    }
}
