//! Queries about flow control: the times of a schedule, waits and deadlocks.
//!
//! The latter two require `Semantics::indexes_waits`.

use cluster::deadlock::{self, Blocked, Node};
use cluster::query::{self, waits};
use cluster::record::{MissedTimes, WaitCounts};
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

/// Queries the scheduled times at which a worker's schedule started no run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Missed(pub Address);

query!(Missed -> Vec<MissedTimes>, tags(50, 50), |this, _, reader| {
    MissedTimes::of(reader, &this.0)
});

/// Queries for each of some times whether a worker's schedule has started its run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Started(pub Address, pub Vec<u64>);

query!(Started -> Vec<bool>, tags(280, 280), |this, _, reader| {
    let has_started = |time_ms: &u64| query::has_started(reader, &this.0, *time_ms);
    this.1.iter().map(has_started).collect::<Result<Vec<_>, _>>()
});

/// Queries how the last expired run of an instance has ended. It requires `Semantics::remembers_scheduled_times`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Expired(pub Address);

query!(Expired -> Option<cluster::record::InstanceStatus>, tags(293, 293), |this, _, reader| {
    cluster::shard::expired_status(reader, &this.0)
});

/// Queries the waits of a blocked run or concurrency limiter, with the run's mailbox from a position.
#[derive(Debug, Serialize, Deserialize)]
pub struct WaitsFor(pub Node, pub u64);

// Earlier releases use tag 51 for another form of this query.
query!(WaitsFor -> Option<Blocked>, tags(230, 230), |this, gateway, reader| {
    let program = |id| {
        gateway
            .programs
            .get(id, || query::decoded_program(reader, id))
    };
    deadlock::read(reader, &this.0, this.1, program)
});

/// Queries up to a number of the runs that may be deadlocked.
#[derive(Debug, Serialize, Deserialize)]
pub struct Suspects(pub waits::Cursor, pub usize);

query!(Suspects -> Vec<(u64, Address)>, tags(231, 231), |this, _, reader| {
    waits::suspects(reader, &this.0, this.1)
});

/// Queries the counts of waits by worker; `None` while the shard indexes them after an upgrade.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct CountWaits(pub Namespace);

query!(CountWaits -> Option<Vec<(Address, WaitCounts)>>, tags(232, 232), |this, _, reader| {
    waits::counts(reader, Some(&this.0))
});
