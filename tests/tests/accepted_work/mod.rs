//! Checks that accepted work never vanishes. Both simulations play these scenarios, one for each seed.
//!
//! Every acknowledged start, message, due time and decision must end with its own result or with a reported failure,
//! and until then its instance must show what it waits for. The oracle compares the records of the client and of the
//! receiver with the queries behind `get`, `problems` and `dead-letters`.

pub(crate) mod client;
mod observation;
pub(crate) mod oracle;
pub(crate) mod program;
mod receiver;
pub(crate) mod scenario;

use cluster::{Command, Outcome};
use transport::ShardId;

pub(crate) use observation::{Acknowledged, Observation};
pub(crate) use receiver::Receiver;

/// A simulated cluster, which injects its own faults.
pub(crate) trait Cluster {
    fn shard_count(&self) -> u32;

    /// Returns the time of day, in milliseconds since 1970.
    fn now_ms(&self) -> u64;

    /// Repeats a command until its outcome is known.
    fn submit(&mut self, shard: ShardId, command: &Command) -> Outcome;

    fn run_for(&mut self, duration_ms: u64);

    /// Runs until only distant timers are left.
    fn settle(&mut self);

    /// Lets time pass in which nothing runs.
    fn skip(&mut self, duration_ms: u64);

    /// Reads the current state of a shard.
    fn observe(&mut self, shard: ShardId, works: &[Acknowledged]) -> Observation;
}

/// Reads a file of this directory when the test runs, so that a new scenario needs no build.
fn read_file(name: &str) -> String {
    std::fs::read_to_string(format!("tests/accepted_work/{name}")).unwrap()
}
