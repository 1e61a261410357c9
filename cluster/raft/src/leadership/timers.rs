//! Waits until the shard's next timer is due in shard time, then proposes `TimerFired` until it is committed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cluster::{Command, query};
use tokio::sync::watch;
use vm::Semantics;

use super::{DriverParts, log_unreadable};
use crate::clock::test_clock::TestClock;
use crate::errors::ProposeError;

/// The longest sleep before the shard's clock is read again, because it may be adjusted meanwhile.
const STEP_MS: u64 = 1_000;
/// The interval at which a leader with a full disk looks for expired data.
const FULL_DISK_PAUSE_MS: u64 = 250;
/// The number of timers that one such search reads.
const PAGE_TIMERS: usize = 64;

/// Fires the timer in `due`; each new value replaces the previous one. Returns when the sender is dropped.
pub(super) async fn run(parts: Arc<DriverParts>, mut due: watch::Receiver<Option<u64>>) {
    let mut advances = parts.time.test_clock().map(TestClock::advances);
    loop {
        let at_ms = *due.borrow_and_update();
        let left_ms = at_ms.map(|at_ms| at_ms.saturating_sub(parts.time.now_ms()));
        let armed = match left_ms {
            Some(0) => {
                fire(&parts).await;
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

/// Fires the due timers. While a full disk prevents that, it fires those that free space.
async fn fire(parts: &DriverParts) {
    let mut searched = None;
    loop {
        let pause_ms = match parts.try_propose(Command::TimerFired).await {
            Ok(_) => return,
            Err(ProposeError::NotLeader { .. }) if !parts.group.leads() => return,
            Err(ProposeError::Full { .. }) if parts.supports(Semantics::expires_separately) => {
                expire(parts, &mut searched).await;
                FULL_DISK_PAUSE_MS
            }
            Err(error) => {
                tracing::debug!(shard = %parts.shard, %error, "failed to fire timers; retrying");
                parts.limits.propose_retry_ms
            }
        };
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    }
}

/// Fires the due timers of retention that follow the key `searched`, and advances it.
async fn expire(parts: &DriverParts, searched: &mut Option<Bytes>) {
    loop {
        let now_ms = parts.time.now_ms();
        let page = match query::expired(&*parts.reader, now_ms, searched.as_deref(), PAGE_TIMERS) {
            Ok(page) if page.last.is_some() => page,
            Ok(_) => return,
            Err(error) => return log_unreadable(parts.shard, "the timers", &error),
        };
        if page.timers.is_empty() {
            tokio::task::yield_now().await;
        } else if parts
            .try_propose(Command::Expire(page.timers))
            .await
            .is_err()
        {
            return;
        }
        *searched = page.last;
    }
}
