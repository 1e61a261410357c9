//! Tracks the expected value of each counter. It is a range, because a failed request may still have been applied.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::bail;
use api::{InstanceView, JsonText};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use hyper::{Method, StatusCode};

use crate::servers::Servers;
use crate::traffic::Client;

const READERS: usize = 16;
/// The maximum number of counters to verify. If there are more, an evenly spaced sample is verified.
const READ_MAX: usize = 100_000;

/// The number of increments of each counter that were acknowledged, and the number whose outcome is unknown.
pub(crate) struct Tally {
    acknowledged: Vec<AtomicU64>,
    uncertain: Vec<AtomicU64>,
}

impl Tally {
    pub(crate) fn new(counters: u64) -> Tally {
        let zeros = || (0..counters).map(|_| AtomicU64::new(0)).collect();
        Tally {
            acknowledged: zeros(),
            uncertain: zeros(),
        }
    }

    pub(crate) fn len(&self) -> usize {
        self.acknowledged.len()
    }

    /// Returns the counter that an operation targets. Operations visit all counters in a scattered order.
    pub(crate) fn counter_for(&self, operation: u64) -> u64 {
        // Multiplying by a prime visits every counter, unless the number of counters is a multiple of that prime.
        operation.wrapping_mul(7919) % self.acknowledged.len() as u64
    }

    /// Records an acknowledged increment.
    pub(crate) fn add(&self, counter: u64) {
        self.acknowledged[counter as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Records an increment whose request failed, but which may have been applied.
    pub(crate) fn may_add(&self, counter: u64) {
        self.uncertain[counter as usize].fetch_add(1, Ordering::Relaxed);
    }

    /// Checks that a counter's value is within its expected range.
    pub(crate) fn verify(&self, counter: u64, value: u64) -> Result<(), String> {
        let of = |counts: &[AtomicU64]| counts[counter as usize].load(Ordering::Relaxed);
        let (acknowledged, uncertain) = (of(&self.acknowledged), of(&self.uncertain));
        if value < acknowledged {
            return Err(format!(
                "the value is {value} after {acknowledged} acknowledged adds: some were lost"
            ));
        }
        if value > acknowledged + uncertain {
            return Err(format!(
                "the value is {value} after {acknowledged} acknowledged and {uncertain} uncertain adds: some were applied twice"
            ));
        }
        Ok(())
    }

    /// Reads and verifies the counters that were incremented. `path` returns a counter's URL path.
    pub(crate) async fn check(
        &self,
        servers: &Servers,
        path: impl Fn(u64) -> String,
    ) -> anyhow::Result<String> {
        let used = self.used();
        let every = used.len().div_ceil(READ_MAX).max(1);
        let readers = (0..READERS).map(|reader| {
            let own = used.iter().step_by(every).skip(reader).step_by(READERS);
            let own = own.map(|counter| (*counter, path(*counter))).collect();
            read_each(servers.client(reader), own)
        });
        let read: Vec<_> = stream::iter(readers)
            .buffer_unordered(READERS)
            .try_concat()
            .await?;
        self.compare(&read, path)?;
        let sum: u64 = read.iter().map(|(_, value)| value).sum();
        let of = if every == 1 {
            String::new()
        } else {
            format!(" of {}", used.len())
        };
        Ok(format!(
            "{}{of} counters hold the acknowledged total of {sum}",
            read.len()
        ))
    }

    /// Verifies pairs of counter and value.
    pub(crate) fn compare(
        &self,
        read: &[(u64, u64)],
        path: impl Fn(u64) -> String,
    ) -> anyhow::Result<()> {
        let errors = read
            .iter()
            .filter_map(|(counter, value)| Some((counter, self.verify(*counter, *value).err()?)));
        let wrong: Vec<_> = errors.collect();
        if let Some((counter, error)) = wrong.first() {
            bail!(
                "{} of {} counters are wrong; the first is {}: {error}",
                wrong.len(),
                read.len(),
                path(**counter)
            );
        }
        Ok(())
    }

    /// Returns the counters that have at least one acknowledged increment.
    fn used(&self) -> Vec<u64> {
        let all = 0..self.acknowledged.len() as u64;
        all.filter(|counter| self.verify(*counter, 0).is_err())
            .collect()
    }
}

/// Reads counters sequentially over one connection.
async fn read_each(
    mut client: Client,
    counters: Vec<(u64, String)>,
) -> anyhow::Result<Vec<(u64, u64)>> {
    let mut read = Vec::with_capacity(counters.len());
    for (counter, path) in counters {
        let value = number(&client.get::<InstanceView>(&path).await?);
        read.push((counter, value));
    }
    Ok(read)
}

/// Reads a counter that may have had no message yet, in which case an actor does not exist.
pub(crate) async fn read_or_zero(client: &mut Client, path: &str) -> anyhow::Result<u64> {
    let reply = client.call(Method::GET, path, None, Bytes::new()).await?;
    if reply.status == StatusCode::NOT_FOUND {
        return Ok(0);
    }
    Ok(number(&reply.read()?))
}

/// Returns the value of a counter, or 0 if it has none.
pub(crate) fn number(view: &InstanceView) -> u64 {
    total(&view.state).unwrap_or(0)
}

/// Returns the first state, or the field `total` of a class, if it is a number.
pub(crate) fn total(states: &[JsonText]) -> Option<u64> {
    let state: serde_json::Value = states.first()?.read().ok()?;
    Some(state.get("total").unwrap_or(&state).as_f64()? as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_go_through_all_counters() {
        let tally = Tally::new(10);
        let mut counters: Vec<u64> = (0..10)
            .map(|operation| tally.counter_for(operation))
            .collect();
        counters.sort_unstable();
        assert_eq!(counters, (0..10).collect::<Vec<_>>());
    }

    #[test]
    fn value_must_be_within_the_expected_range() {
        let tally = Tally::new(2);
        tally.add(1);
        tally.add(1);
        tally.may_add(1);
        assert!(tally.verify(1, 1).unwrap_err().contains("lost"));
        assert_eq!(tally.verify(1, 2), Ok(()));
        assert_eq!(tally.verify(1, 3), Ok(()));
        assert!(tally.verify(1, 4).unwrap_err().contains("twice"));
        assert_eq!(tally.verify(0, 0), Ok(()));
    }
}
