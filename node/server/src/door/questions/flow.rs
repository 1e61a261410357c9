//! Queries about flow control: the missed times of a schedule, and deadlocks.

use std::time::Duration;

use cluster::deadlock::{self, Blocked, Deadlock, Node, Search, Step};
use cluster::engine::script;
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::{InstanceStatus, MissedTimes};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::Address;

use super::Question;
use super::asking::Consistency;
use crate::door::Door;

/// How long the search for a deadlock may delay the response about an instance.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(2);

/// The times of a schedule that started no run.
#[derive(Debug, Serialize, Deserialize)]
pub struct Missed(pub Address);

impl Question for Missed {
    type Answer = Vec<MissedTimes>;
    const ASKED: u32 = 50;
    const ANSWERED: u32 = 50;

    fn answer(&self, _: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        MissedTimes::of(reader, &self.0)
    }
}

/// The dependencies of a blocked run or concurrency limiter.
#[derive(Debug, Serialize, Deserialize)]
pub struct WaitsFor(pub Node);

impl Question for WaitsFor {
    type Answer = Option<Blocked>;
    const ASKED: u32 = 51;
    const ANSWERED: u32 = 51;

    fn answer(&self, door: &Door, reader: &dyn StateRead) -> Result<Self::Answer, QueryError> {
        let program = |id| door.programs.get(id, || query::decoded_program(reader, id));
        deadlock::read(reader, &self.0, program)
    }
}

impl Door {
    /// Describes the deadlock that an instance is stuck in. None if there is none, or a shard does not respond in time.
    pub async fn deadlock(&self, view: &InstanceView) -> Option<String> {
        if view.status != InstanceStatus::Running
            || !self.supports(vm::semantics::tracks_slot_holders)
        {
            return None;
        }
        let confirmed = async {
            let program = self.program(view.program, &view.address).await.ok()?;
            let run = script::run(&program, view.snapshot.as_ref()?).ok()?;
            run.waits_only_for_replies().then_some(())?;
            // Shards are read at different times. If no run advanced between two searches, all were blocked
            // simultaneously.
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
            let blocked = self.ask(shard, WaitsFor(node.clone()), consistency).await;
            search.add(node, blocked.ok()?);
            // Local reads are ready at once, and would keep the timeout from firing.
            tokio::task::yield_now().await;
        }
    }
}
