//! Waits until the shard's next timer is due in shard time, then proposes `TimerFired` until it is committed.

use std::sync::Arc;
use std::time::Duration;

use cluster::Command;
use tokio::sync::watch;

use super::DriverParts;
use crate::clock::test_clock::TestClock;

/// The longest sleep before the shard's clock is read again, because it may be adjusted meanwhile.
const STEP_MS: u64 = 1_000;

/// Fires the timer in `due`; each new value replaces the previous one. Returns when the sender is dropped.
pub(super) async fn run(parts: Arc<DriverParts>, mut due: watch::Receiver<Option<u64>>) {
    let mut advances = parts.time.test_clock().map(TestClock::advances);
    loop {
        let at_ms = *due.borrow_and_update();
        let left_ms = at_ms.map(|at_ms| at_ms.saturating_sub(parts.time.now_ms()));
        let armed = match left_ms {
            Some(0) => {
                parts.propose(Command::TimerFired).await;
                // The entry that fired these timers arms the next one.
                due.changed().await
            }
            Some(left_ms) => {
                let pause = Duration::from_millis(left_ms.min(STEP_MS));
                let changed = async {
                    let Some(advances) = &mut advances else {
                        return due.changed().await;
                    };
                    tokio::select! {
                        biased;
                        changed = due.changed() => changed,
                        advanced = advances.changed() => advanced,
                    }
                };
                let waited = tokio::time::timeout(pause, changed).await;
                waited.unwrap_or(Ok(()))
            }
            None => due.changed().await,
        };
        if armed.is_err() {
            return;
        }
    }
}
