//! Implements the `subscribe` option, which delivers messages from a NATS subject or JetStream stream to a worker.
//!
//! The leader of one shard reads each stream. A subject cannot wait for an election, so its reader does not depend on who leads.

mod feed;
mod gaps;
mod jetstream;
mod plan;
mod status;
mod subject;
mod subjects;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::SystemState;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use transport::{Address, NodeId, ShardId};
use vm::options::Subscription;

use crate::gateway::Gateway;
use crate::outgoing::EgressPolicy;
pub(crate) use gaps::{alarming_gaps, gap_problems};
use plan::{Plan, plans};
use status::Registration;
pub use status::{FailingSubscription, Subscriptions};
pub use subject::ReaderTiming;
use subjects::Subjects;

/// How often a node checks which subscriptions it should run. Bounds how long a stream is unserved after an election.
const RECONCILE_EVERY: Duration = Duration::from_millis(100);

/// Spawns a task that runs this node's share of the subscriptions. Once `leaving` is set, it hands over its subjects and ends.
#[must_use]
pub fn serve_subscriptions(
    gateway: &Arc<Gateway>,
    egress: &Arc<EgressPolicy>,
    statuses: Arc<Subscriptions>,
    timing: ReaderTiming,
    mut leaving: watch::Receiver<bool>,
) -> JoinHandle<()> {
    let (gateway, egress) = (Arc::clone(gateway), Arc::clone(egress));
    tokio::spawn(async move {
        let gaps = statuses.gaps();
        let mut subjects = Subjects::new(&gateway, &statuses, &gaps, timing);
        tokio::select! {
            never = follow(&gateway, &egress, &statuses, &mut subjects) => match never {},
            never = gaps.run(&gateway) => match never {},
            _ = leaving.wait_for(|is_leaving| *is_leaving) => {}
        }
        subjects.stop().await;
        gaps.record(&gateway).await;
    })
}

/// Waits for the readers of the subscriptions that were added since `before`, so that a client can publish once its deploy has returned.
pub(crate) async fn await_new_readers(
    gateway: &Gateway,
    egress: &EgressPolicy,
    before: &SystemState,
) {
    let state = gateway.system();
    if state.is_paused() {
        return;
    }
    let (earlier, current) = (plans(before, egress), plans(&state, egress));
    let waits =
        (current.iter()).map(|(name, plan)| await_if_new(gateway, name, plan, earlier.get(name)));
    futures::future::join_all(waits).await;
}

async fn await_if_new(gateway: &Gateway, name: &Address, plan: &Plan, earlier: Option<&Plan>) {
    if plan.shared_subject().is_some() && earlier.and_then(Plan::shared_subject).is_none() {
        subject::await_first_reader(gateway, name).await;
    } else if let Some(stream) = plan.pulled_stream()
        && earlier.and_then(Plan::pulled_stream) != Some(stream)
    {
        jetstream::await_first_reader(gateway, name, stream).await;
    }
}

async fn follow(
    gateway: &Arc<Gateway>,
    egress: &EgressPolicy,
    statuses: &Arc<Subscriptions>,
    subjects: &mut Subjects,
) -> std::convert::Infallible {
    let mut system = gateway.groups().system();
    let mut running: BTreeMap<Address, Running> = BTreeMap::new();
    let mut earlier = None;
    loop {
        let state = Arc::clone(&system.borrow_and_update());
        let current = plans(&state, egress);
        reconcile(gateway, statuses, &state, &current, &mut running);
        subjects.reconcile(&state, &current, earlier.as_ref());
        if let Some(earlier) = &earlier {
            delete_consumers(gateway, &state, earlier, &current);
        }
        earlier = Some(current);
        note_rejections(gateway, statuses);
        // Deploys wake the loop immediately; leadership changes are polled.
        let _ = tokio::time::timeout(RECONCILE_EVERY, system.changed()).await;
    }
}

/// A subscription that runs while this node leads a shard, and stops on drop.
struct Running {
    _registration: Registration,
    plan: Plan,
    task: JoinHandle<()>,
}

impl Running {
    fn start(
        gateway: &Arc<Gateway>,
        statuses: &Arc<Subscriptions>,
        name: Address,
        plan: Plan,
    ) -> Running {
        let registration = statuses.register(&name, &plan.subscription);
        let status = registration.status();
        let (to, worker) = (Arc::clone(gateway), name);
        let task = match plan.subscription.clone() {
            _ if !plan.is_allowed => tokio::spawn(async move {
                let namespace = worker.namespace();
                status.set_failing(&format!(
                    "workers in namespace `{namespace}` may not subscribe to it; ask an administrator to add it \
                     to `bus` in [namespace.{namespace}] of access.toml"
                ));
                std::future::pending::<()>().await;
            }),
            Subscription::Subject(subject) => {
                tokio::spawn(feed::consume(to, worker, subject, status))
            }
            Subscription::Stream(stream) => {
                tokio::spawn(jetstream::consume(to, worker, stream, plan.program, status))
            }
        };
        Running {
            _registration: registration,
            plan,
            task,
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Returns whether this node leads the shard that is chosen for a subscription.
fn is_responsible(gateway: &Gateway, state: &SystemState, name: &Address, plan: &Plan) -> bool {
    let shard = gateway.shard_of(name).map(|home| match plan.program {
        Some(_) => reader_shard(state, home),
        None => home,
    });
    shard.is_ok_and(|shard| gateway.groups().leads(shard))
}

/// Starts and stops subscriptions to match the system state.
fn reconcile(
    gateway: &Arc<Gateway>,
    statuses: &Arc<Subscriptions>,
    state: &SystemState,
    plans: &BTreeMap<Address, Plan>,
    running: &mut BTreeMap<Address, Running>,
) {
    // A stream forgets the messages that it has had acknowledged, so a paused cluster must not consume any.
    let runs = |name: &Address, plan: &Plan| {
        !state.is_paused()
            && plan.shared_subject().is_none()
            && is_responsible(gateway, state, name, plan)
    };
    running
        .retain(|name, served| plans.get(name) == Some(&served.plan) && runs(name, &served.plan));
    for (name, plan) in plans {
        if !running.contains_key(name) && runs(name, plan) {
            let started = Running::start(gateway, statuses, name.clone(), plan.clone());
            running.insert(name.clone(), started);
        }
    }
}

/// Deletes the consumers of the subscriptions that a deploy has removed. They need not have been running.
fn delete_consumers(
    gateway: &Arc<Gateway>,
    state: &SystemState,
    earlier: &BTreeMap<Address, Plan>,
    current: &BTreeMap<Address, Plan>,
) {
    for (name, plan) in earlier {
        if current.get(name).map(|it| &it.subscription) != Some(&plan.subscription)
            && let Subscription::Stream(stream) = &plan.subscription
            && is_responsible(gateway, state, name, plan)
        {
            let gateway = Arc::clone(gateway);
            tokio::spawn(jetstream::delete_consumer(
                gateway,
                name.clone(),
                stream.clone(),
            ));
        }
    }
}

/// Returns the shard whose leader reads a stream. The reader sees every message, so it belongs on a node with few replicas.
/// Among equals, the search starts at the worker's home shard, which spreads the readers of different workers.
fn reader_shard(state: &SystemState, home: ShardId) -> ShardId {
    let replicas_on = |node: &NodeId| {
        let groups = state.groups.values();
        groups.filter(|it| it.replicas.contains(node)).count()
    };
    let own = state.group_of(home);
    let groups = state.groups.range(own..).chain(state.groups.range(..own));
    let lightest = groups.min_by_key(|(_, group)| replicas_on(&group.preferred_leader));
    lightest.map_or(home, |(first, _)| *first)
}

fn note_rejections(gateway: &Gateway, statuses: &Subscriptions) {
    let refused = gateway.bus().rejected_patterns();
    statuses.set_refused(|name, subscription| {
        refused.iter().any(|pattern| match subscription {
            Subscription::Subject(subject) => pattern == subject,
            Subscription::Stream(_) => {
                let subject = gateway.groups().subjects().stream(name);
                pattern.trim_end_matches(".*") == subject.as_str()
            }
        })
    });
}

#[cfg(test)]
mod tests {
    use cluster::system::ShardAssignment;

    use super::*;

    #[test]
    fn a_stream_is_read_by_a_leader_with_few_replicas() {
        let group = |replicas: [u64; 3]| ShardAssignment {
            incarnation: transport::Incarnation(1),
            recovered_from: None,
            replicas: replicas.map(NodeId).into(),
            preferred_leader: NodeId(replicas[0]),
            created: true,
            step: None,
            reason: None,
            placement: None,
        };
        let groups = [(0, [1, 2, 3]), (2, [2, 3, 4]), (4, [5, 2, 3])];
        let state = SystemState {
            shard_count: 6,
            groups: groups
                .map(|(first, nodes)| (ShardId(first), group(nodes)))
                .into(),
            ..SystemState::default()
        };
        let readers = [1, 3, 5].map(|home| reader_shard(&state, ShardId(home)).0);
        assert_eq!(readers, [0, 4, 4]);
    }
}
