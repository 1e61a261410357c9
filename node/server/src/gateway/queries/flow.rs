//! Queries about flow control: the missed times of a schedule, waits and deadlocks.
//!
//! All but the first require `Semantics::indexes_waits`.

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
