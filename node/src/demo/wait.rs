//! Waits for conditions, so that the demo's result does not depend on the speed of the machine.

use std::time::{Duration, Instant};

/// The timeout for the cluster to reach an expected state. It allows for an unoptimized build on a busy machine.
pub(super) const SETTLE_WITHIN: Duration = Duration::from_secs(120);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Repeats `attempt` until it succeeds. Returns its last error after the timeout.
pub(super) async fn until_ok<T>(
    mut attempt: impl AsyncFnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let start = Instant::now();
    loop {
        let result = attempt().await;
        if result.is_ok() || start.elapsed() > SETTLE_WITHIN {
            return result;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
