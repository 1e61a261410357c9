//! Waits for conditions with a deadline. Tests use these functions instead of sleeping.

use std::time::{Duration, Instant};

/// The timeout for something that normally takes under a second. It allows for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(30);

const BETWEEN_TRIES: Duration = Duration::from_millis(20);

/// Polls `attempt` until it returns a value. A running attempt is not interrupted.
///
/// After `timeout` it panics with the prefix `TIMEOUT: `, and `./test` retries the test once. If a timeout could mean a
/// lost message or diverged replicas, use [`assert_eventually`].
pub fn until<T>(description: &str, timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> T {
    try_until(timeout, &mut attempt)
        .unwrap_or_else(|| panic!("TIMEOUT: waited {timeout:?} for {description}"))
}

/// Like [`until`], for a condition that Troupe guarantees, such as the arrival of an acknowledged message. A timeout
/// may mean lost data, so the panic has no `TIMEOUT: ` prefix and `./test` does not retry the test.
pub fn assert_eventually<T>(
    description: &str,
    timeout: Duration,
    attempt: impl FnMut() -> Option<T>,
) -> T {
    try_until(timeout, attempt)
        .unwrap_or_else(|| panic!("expected {description} within {timeout:?}"))
}

/// Like [`until`], but returns `None` on timeout, so that the caller can report details.
pub fn try_until<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        if let Some(value) = attempt() {
            return Some(value);
        }
        if started.elapsed() >= timeout {
            return None;
        }
        std::thread::sleep(BETWEEN_TRIES);
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, assert_eventually, try_until, until};

    #[test]
    fn returns_the_first_value() {
        let mut tries = 0;
        let value = until("three tries", Duration::from_secs(5), || {
            tries += 1;
            (tries == 3).then_some(tries)
        });
        assert_eq!(value, 3);
    }

    #[test]
    fn only_until_marks_its_panic_as_a_timeout() {
        let message = |wait: fn()| {
            let panic = std::panic::catch_unwind(wait).unwrap_err();
            *panic.downcast::<String>().unwrap()
        };
        let retried = message(|| until("a port", Duration::ZERO, || None));
        assert_eq!(retried, "TIMEOUT: waited 0ns for a port");
        let fatal = message(|| assert_eventually("a total", Duration::ZERO, || None));
        assert_eq!(fatal, "expected a total within 0ns");
    }

    #[test]
    fn returns_none_after_the_deadline() {
        assert_eq!(try_until(Duration::ZERO, || None::<u8>), None);
    }
}
