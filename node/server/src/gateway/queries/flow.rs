//! Queries about flow control: the missed times of a schedule, and deadlocks.

use std::time::Duration;

use cluster::deadlock::{self, Blocked, Deadlock, Node, Search, Step};
use cluster::engine::script;
use cluster::query::{self, InstanceView};
use cluster::record::{InstanceStatus, MissedTimes};
use serde::{Deserialize, Serialize};
use transport::Address;
use vm::Semantics;

use super::wire::Consistency;
use crate::gateway::Gateway;

/// How long the search for a deadlock may delay the response to a read of an instance.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(2);

/// Queries the scheduled times at which a worker's schedule started no run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Missed(pub Address);

query!(Missed -> Vec<MissedTimes>, tags(50, 50), |this, _, reader| {
    MissedTimes::of(reader, &this.0)
});

/// Queries what a blocked run or concurrency limiter is waiting for, to detect deadlocks.
#[derive(Debug, Serialize, Deserialize)]
pub struct WaitsFor(pub Node);

query!(WaitsFor -> Option<Blocked>, tags(51, 51), |this, gateway, reader| {
    let program = |id| {
        gateway
            .programs
            .get(id, || query::decoded_program(reader, id))
    };
    deadlock::read(reader, &this.0, program)
});

impl Gateway {
    /// Describes the deadlock that an instance is stuck in. None if there is none, or a shard does not respond in time.
    pub async fn deadlock(&self, view: &InstanceView) -> Option<String> {
        if view.status != InstanceStatus::Running || !self.supports(Semantics::tracks_slot_holders)
        {
            return None;
        }
        let confirmed = async {
            let program = self.program(view.program, &view.address).await.ok()?;
            let run = script::run(&program, view.snapshot.as_ref()?).ok()?;
            run.waits_only_for_replies().then_some(())?;
            // Shards are read at different times, so search twice. If no run advanced in between, all of the runs were
            // blocked at the same time.
            let found = self.search(&view.address, Consistency::Local).await?;
            let again = self.search(&view.address, Consistency::Linearisable);
            (again.await? == found).then(|| found.to_string())
        };
        let confirmed = tokio::time::timeout(SEARCH_TIME_MAX, Box::pin(confirmed));
        confirmed.await.ok()?
    }

    async fn search(&self, instance: &Address, consistency: Consistency) -> Option<Deadlock> {
        let mut search = Search::new(instance.clone());
        loop {
            let node = match search.advance() {
                Step::Read(node) => node,
                Step::Done(found) => return found,
            };
            let shard = self.shard_of(node.address()).ok()?;
            let blocked = self
                .query_shard(shard, WaitsFor(node.clone()), consistency)
                .await;
            search.add(node, blocked.ok()?);
            // Yield, because local reads complete without suspending and would keep the timeout from firing.
            tokio::task::yield_now().await;
        }
    }
}
