//! Implements the `subscribe` option, which delivers messages from a NATS subject or JetStream stream to a worker.
//!
//! The leader of the shard that routes the worker's name runs the subscription. During a leader change, two nodes may
//! share its messages. A node failure may lose messages from a plain subject; each stream message is processed once.

mod feed;
mod jetstream;
mod status;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::SystemState;
use tokio::task::JoinHandle;
use transport::Address;
use vm::options::Subscription;

use crate::gateway::Gateway;
use crate::outgoing::EgressPolicy;
pub use status::{FailingSubscription, Subscriptions};

/// How often a node checks which subscriptions it should run. Bounds how long one is unserved after an election.
const RECONCILE_EVERY: Duration = Duration::from_millis(500);

/// Spawns a task that runs each worker's subscription while this node leads the shard that routes its name.
#[must_use]
pub fn serve_subscriptions(
    gateway: &Arc<Gateway>,
    egress: &Arc<EgressPolicy>,
    statuses: Arc<Subscriptions>,
) -> JoinHandle<()> {
    let (gateway, egress) = (Arc::clone(gateway), Arc::clone(egress));
    tokio::spawn(async move {
        let mut system = gateway.groups().system();
        let mut running: BTreeMap<Address, Running> = BTreeMap::new();
        loop {
            let state = Arc::clone(&system.borrow_and_update());
            reconcile(&gateway, &egress, &statuses, &state, &mut running);
            note_rejections(&gateway, &statuses, &running);
            // Deploys wake the loop immediately; leadership changes are polled.
            let _ = tokio::time::timeout(RECONCILE_EVERY, system.changed()).await;
        }
    })
}

/// A running subscription, which stops on drop.
struct Running {
    statuses: Arc<Subscriptions>,
    name: Address,
    subscription: Subscription,
    /// Whether the namespace's policy allows the subscription.
    is_allowed: bool,
    task: JoinHandle<()>,
}

impl Running {
    fn start(
        gateway: &Arc<Gateway>,
        statuses: &Arc<Subscriptions>,
        name: Address,
        subscription: Subscription,
        is_allowed: bool,
    ) -> Running {
        let status = statuses.register(&name, &subscription);
        let (to, worker) = (Arc::clone(gateway), name.clone());
        let task = match subscription.clone() {
            _ if !is_allowed => tokio::spawn(async move {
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
                tokio::spawn(jetstream::consume(to, worker, stream, status))
            }
        };
        Running {
            statuses: Arc::clone(statuses),
            name,
            subscription,
            is_allowed,
            task,
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.task.abort();
        self.statuses.unregister(&self.name);
    }
}

/// Starts and stops subscriptions to match the system state.
fn reconcile(
    gateway: &Arc<Gateway>,
    egress: &EgressPolicy,
    statuses: &Arc<Subscriptions>,
    state: &SystemState,
    running: &mut BTreeMap<Address, Running>,
) {
    let all = subscriptions(state);
    let is_allowed =
        |name: &Address, wanted: &Subscription| egress.may_subscribe(name.namespace(), wanted);
    let leads = |name: &Address| {
        let home = gateway.shard_of(name);
        // A stream forgets the messages that it has had acknowledged, so a paused cluster must not consume any.
        !state.is_paused() && home.is_ok_and(|home| gateway.groups().leads(home))
    };
    running.retain(|name, served| {
        let wanted = all.get(name);
        if wanted != Some(&served.subscription)
            && let Subscription::Stream(stream) = &served.subscription
        {
            // The worker was undeployed or no longer subscribes to this stream.
            tokio::spawn(jetstream::delete_consumer(
                Arc::clone(gateway),
                name.clone(),
                stream.clone(),
            ));
        }
        let is_same = served.is_allowed == is_allowed(name, &served.subscription);
        wanted == Some(&served.subscription) && is_same && leads(name)
    });
    for (name, subscription) in all {
        if !running.contains_key(&name) && leads(&name) {
            let allowed = is_allowed(&name, &subscription);
            let started = Running::start(gateway, statuses, name.clone(), subscription, allowed);
            running.insert(name, started);
        }
    }
}

fn note_rejections(
    gateway: &Gateway,
    statuses: &Subscriptions,
    running: &BTreeMap<Address, Running>,
) {
    let refused = gateway.bus().rejected_patterns();
    for (name, served) in running {
        let is_refused = refused.iter().any(|pattern| match &served.subscription {
            Subscription::Subject(subject) => pattern == subject,
            Subscription::Stream(_) => pattern == gateway.groups().subjects().stream(name).as_str(),
        });
        statuses.set_refused(name, is_refused);
    }
}

/// Returns the subscriptions of all deployed workers.
fn subscriptions(state: &SystemState) -> BTreeMap<Address, Subscription> {
    let mut found = BTreeMap::new();
    for ((namespace, name), active) in &state.names {
        let program = state.programs.get(&active.program);
        let declared = program.and_then(|program| {
            let mut all = program.subscriptions.iter();
            all.find(|(worker, _)| worker == name)
        });
        let address = Address::bare(namespace.clone(), name.as_str());
        if let (Some((_, subscription)), Ok(address)) = (declared, address) {
            found.insert(address, subscription.clone());
        }
    }
    found
}
