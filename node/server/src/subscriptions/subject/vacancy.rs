//! Decides whether a subject has lost its reader.
//!
//! A single ping proves nothing: one that is in flight to a reader that hands over is lost, and the successor's subscription
//! takes time to reach the other NATS servers.

use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio::time::{Instant, MissedTickBehavior};
use transport::{BusError, Headers, Subject};

use super::source::{Role, Source};
use crate::gateway::Gateway;

/// How often the leader of the home shard checks that the reader is present.
pub(super) const PING_EVERY: Duration = Duration::from_millis(100);
/// How many pings in a row a connected reader may leave unanswered. Replacing it loses its queue, so a busy one gets time.
/// Unlike a deadline, a count does not run out while this node itself hangs.
const SILENT_PINGS_MAX: u32 = 30;

pub(super) async fn ping(gateway: &Gateway, reader: Subject) -> Result<(), BusError> {
    let (bus, deadline) = (gateway.bus(), SILENT_PINGS_MAX * PING_EVERY);
    let response = bus.request(reader, Headers::default(), Bytes::new(), deadline);
    response.await.map(drop)
}

/// Returns once this node leads the home shard, and no reader responds.
pub(super) async fn await_vacancy(source: &Source) {
    let leads = || source.gateway.groups().leads(source.home);
    let ping_reader = || ping(&source.gateway, source.address(Role::Reader));
    while !(leads() && is_vacant(ping_reader, source.timing.round_trip).await && leads()) {
        tokio::time::sleep(PING_EVERY).await;
    }
}

/// Sends overlapping pings until one is answered, or the reader's absence is certain.
async fn is_vacant<F>(mut ping: impl FnMut() -> F, round_trip: Duration) -> bool
where
    F: Future<Output = Result<(), BusError>>,
{
    let mut ticks = tokio::time::interval(PING_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut pings, mut sent) = (FuturesUnordered::new(), 0);
    let mut absent_since = None;
    loop {
        tokio::select! {
            biased;
            Some(result) = pings.next() => match result {
                Err(BusError::NoResponders { .. }) => {
                    if absent_since.get_or_insert_with(Instant::now).elapsed() >= round_trip {
                        return true;
                    }
                }
                Err(BusError::Deadline { .. }) => {}
                // Any other error concerns this node's own connection.
                Ok(()) | Err(_) => return false,
            },
            _ = ticks.tick() => {
                if sent == SILENT_PINGS_MAX {
                    return true;
                }
                pings.push(ping());
                sent += 1;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is the fate of a ping: answered, lost, or without responders. The last one repeats.
    async fn verdict(fates: &str) -> (bool, Duration) {
        let (started, mut rest) = (Instant::now(), fates.chars());
        let ping = || {
            let fate = rest.next().or(fates.chars().last());
            async move {
                let subject = Subject::new("reader").unwrap();
                let deadline = SILENT_PINGS_MAX * PING_EVERY;
                match fate {
                    Some('a') => Ok(()),
                    Some('n') => Err(BusError::NoResponders { subject }),
                    _ => {
                        tokio::time::sleep(deadline).await;
                        Err(BusError::Deadline { subject, deadline })
                    }
                }
            }
        };
        let is_vacant = is_vacant(ping, Duration::from_millis(40)).await;
        (is_vacant, started.elapsed())
    }

    #[tokio::test(start_paused = true)]
    async fn one_failed_ping_does_not_replace_a_reader() {
        assert_eq!(verdict("la").await, (false, PING_EVERY));
        assert_eq!(verdict("na").await, (false, PING_EVERY));
        assert_eq!(verdict("n").await, (true, PING_EVERY));
        assert_eq!(verdict("l").await, (true, Duration::from_secs(3)));
    }
}
