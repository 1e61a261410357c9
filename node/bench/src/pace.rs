//! Decides when clients send: after each response (closed loop) or at a fixed rate (open loop).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use tokio::sync::Semaphore;

use super::schedule::Schedule;

/// The minimum sleep of the thread that releases due requests. Shorter sleeps would take CPU time from the nodes.
const RELEASE_EVERY: Duration = Duration::from_micros(200);

/// The parameters of a load: how many clients send requests, at what rate, and for how long.
#[derive(Clone, Copy, Debug)]
pub(super) struct Load {
    /// The number of clients, each with one request in flight.
    pub clients: u32,
    /// The total requests per second, or `None` if each client sends as soon as it has a response (closed loop).
    pub rate: Option<u64>,
    pub length: Duration,
    /// The maximum number of requests.
    pub count: Option<u64>,
    /// The time after which a client retries on the next node with the same idempotency key. `None` disables retries.
    pub attempt_timeout: Option<Duration>,
}

impl Load {
    /// Creates a load in which each client sends its next request as soon as it has a response (closed loop).
    pub(super) fn closed(clients: u32, length: Duration) -> Load {
        Load {
            clients,
            rate: None,
            length,
            count: None,
            attempt_timeout: None,
        }
    }
}

/// The pacer that clients wait on before each request.
pub(super) struct Pace {
    until: Instant,
    taken: AtomicU64,
    /// The number of fixed-rate requests that clients have picked up for sending.
    handed: AtomicU64,
    total: u64,
    stopped: AtomicBool,
    open: Option<(Schedule, Semaphore)>,
}

impl Pace {
    pub(super) fn start(load: &Load) -> Arc<Pace> {
        let start = Instant::now();
        let open = load
            .rate
            .map(|rate| (Schedule::new(start, rate), Semaphore::new(0)));
        let pace = Arc::new(Pace {
            until: start + load.length,
            taken: AtomicU64::new(0),
            handed: AtomicU64::new(0),
            total: load.count.unwrap_or(u64::MAX),
            stopped: AtomicBool::new(false),
            open,
        });
        if pace.open.is_some() {
            let pace = Arc::clone(&pace);
            // A dedicated thread, because Tokio's timers have only millisecond resolution.
            std::thread::spawn(move || pace.release());
        }
        pace
    }

    /// Waits until the next request is due and returns its due time, or `None` when the load is over.
    pub(super) async fn next(&self) -> Option<Instant> {
        let number = self.taken.fetch_add(1, Ordering::Relaxed);
        if number >= self.total || self.is_stopped() {
            return None;
        }
        let now = Instant::now();
        let Some((schedule, released)) = &self.open else {
            return (now < self.until).then_some(now);
        };
        if schedule.due(number) >= self.until {
            return None;
        }
        // The semaphore is closed when the load is over.
        released.acquire().await.ok()?.forget();
        // Clients may reach the semaphore in another order than they took their numbers.
        Some(schedule.due(self.handed.fetch_add(1, Ordering::Relaxed)))
    }

    /// Ends the load early.
    pub(super) fn stop(&self) {
        self.stopped.store(true, Ordering::Relaxed);
    }

    fn is_stopped(&self) -> bool {
        self.stopped.load(Ordering::Relaxed)
    }

    /// Returns whether requests are sent at a fixed rate (open loop).
    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns the number of requests that were due but not sent because all clients were busy, or 0 after `stop`.
    pub(super) fn unsent(&self) -> u64 {
        if self.is_stopped() {
            return 0;
        }
        self.open
            .as_ref()
            .map_or(0, |(_, released)| released.available_permits() as u64)
    }

    fn release(&self) {
        let Some((schedule, released)) = &self.open else {
            return;
        };
        let mut count = 0;
        let last = self.until - Duration::from_nanos(1);
        loop {
            let now = Instant::now().min(last);
            let due = schedule.due_by(now).min(self.total);
            if due > count {
                released.add_permits(usize::try_from(due - count).unwrap_or(0));
                count = due;
            }
            if now >= last || count >= self.total || self.is_stopped() {
                break;
            }
            let next = schedule.due(count).max(now + RELEASE_EVERY);
            std::thread::sleep(next - now);
        }
        self.end_when_taken(count);
    }

    /// Waits up to a second for clients to pick up all `count` requests, then closes the semaphore. Closing it earlier
    /// would also fail clients that have been granted a permit but have not been polled yet.
    fn end_when_taken(&self, count: u64) {
        let Some((_, released)) = &self.open else {
            return;
        };
        let deadline = Instant::now() + Duration::from_secs(1);
        while self.handed.load(Ordering::Relaxed) < count && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(1));
        }
        released.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn open(rate: u64, length: Duration) -> Load {
        Load {
            rate: Some(rate),
            ..Load::closed(1, length)
        }
    }

    #[tokio::test]
    async fn an_open_loop_hands_out_every_request_that_is_due_and_ends() {
        let pace = Pace::start(&open(1_000, Duration::from_millis(50)));
        let mut due = Vec::new();
        while let Some(at) = pace.next().await {
            due.push(at);
        }
        assert_eq!(due.len(), 50);
        assert!(
            due.windows(2)
                .all(|pair| pair[1] - pair[0] == Duration::from_millis(1))
        );
        assert_eq!(pace.unsent(), 0);
    }

    #[tokio::test]
    async fn a_request_that_had_to_wait_for_a_client_is_due_when_it_was() {
        let pace = Pace::start(&open(100, Duration::from_millis(100)));
        let first = pace.next().await.unwrap();
        // Stall the only client while its next request becomes due.
        tokio::time::sleep(Duration::from_millis(60)).await;
        let second = pace.next().await.unwrap();
        assert_eq!(second - first, Duration::from_millis(10));
        assert!(second.elapsed() >= Duration::from_millis(50));
    }

    #[tokio::test]
    async fn a_client_that_overtakes_others_gets_a_request_that_is_due() {
        let pace = Pace::start(&open(1, Duration::from_secs(600)));
        // These clients have taken their numbers, but have yet to wait for their turn.
        pace.taken.fetch_add(500, Ordering::Relaxed);
        assert!(pace.next().await.unwrap() <= Instant::now());
        pace.stop();
    }

    #[tokio::test]
    async fn a_closed_loop_ends_after_a_count() {
        let load = Load {
            count: Some(3),
            ..Load::closed(1, Duration::from_secs(60))
        };
        let pace = Pace::start(&load);
        for _ in 0..3 {
            assert!(pace.next().await.is_some());
        }
        assert!(pace.next().await.is_none());
    }
}
