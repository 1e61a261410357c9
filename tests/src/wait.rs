//! Waits for conditions with a deadline. Tests use these functions instead of sleeping.

use std::time::{Duration, Instant};

/// The timeout for something that normally takes under a second. It allows for a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(60);

const BETWEEN_TRIES: Duration = Duration::from_millis(20);

/// Polls `attempt` until it returns a value. A running attempt is not interrupted.
/// Panics after `timeout`.
pub fn until<T>(description: &str, timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> T {
    try_until(timeout, &mut attempt)
        .unwrap_or_else(|| panic!("waited {timeout:?} for {description}"))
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
    use super::{Duration, try_until, until};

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
    #[should_panic(expected = "waited 0ns for a port")]
    fn a_timeout_names_the_condition() {
        until("a port", Duration::ZERO, || None::<()>);
    }

    #[test]
    fn returns_none_after_the_deadline() {
        assert_eq!(try_until(Duration::ZERO, || None::<u8>), None);
    }
}
