//! Implements the `subscribe` option, which delivers messages from a NATS subject or JetStream stream to a worker.
//!
//! The leader of the worker's home shard runs the subscription; two nodes that overlap briefly share its messages.
//! Messages from a plain subject may be lost if the node fails. Each stream message is processed once.

mod feed;
mod jetstream;
mod standing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::SystemState;
use tokio::task::JoinHandle;
use transport::Address;
use vm::options::Subscription;

use crate::door::Door;
use crate::outgoing::Outside;
pub use standing::{Subscriptions, Unheard};

/// How often the set of subscriptions is reconciled. Bounds the gap after an election.
const LOOK: Duration = Duration::from_millis(500);

/// Runs the subscriptions of the workers whose home shards this node leads, until the task is aborted.
#[must_use]
pub fn serve_subscriptions(door: &Arc<Door>, outside: &Arc<Outside>) -> JoinHandle<()> {
    let (door, outside) = (Arc::clone(door), Arc::clone(outside));
    tokio::spawn(async move {
        let mut system = door.groups().system();
        let mut running: BTreeMap<Address, Running> = BTreeMap::new();
        loop {
            let state = Arc::clone(&system.borrow_and_update());
            adjust(&door, &outside, &state, &mut running);
            note_refusals(&door, &running);
            // Deploys wake the loop immediately; leadership changes are polled.
            let _ = tokio::time::timeout(LOOK, system.changed()).await;
        }
    })
}

/// A running subscription, which stops on drop.
struct Running {
    door: Arc<Door>,
    name: Address,
    subscription: Subscription,
    /// Whether the namespace's policy allows the subscription.
    is_allowed: bool,
    task: JoinHandle<()>,
}

impl Running {
    fn start(
        door: &Arc<Door>,
        name: Address,
        subscription: Subscription,
        is_allowed: bool,
    ) -> Running {
        let standing = door.subscriptions().begin(&name, &subscription);
        let (to, heard_by) = (Arc::clone(door), name.clone());
        let task = match subscription.clone() {
            _ if !is_allowed => tokio::spawn(async move {
                let namespace = heard_by.namespace();
                standing.hears_nothing(&format!(
                    "workers in namespace `{namespace}` may not subscribe to it; ask an administrator to add it \
                     to `bus` in [namespace.{namespace}] of access.toml"
                ));
                std::future::pending::<()>().await;
            }),
            Subscription::Subject(subject) => {
                tokio::spawn(feed::hear(to, heard_by, subject, standing))
            }
            Subscription::Stream(stream) => {
                tokio::spawn(jetstream::hear(to, heard_by, stream, standing))
            }
        };
        Running {
            door: Arc::clone(door),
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
        self.door.subscriptions().end(&self.name);
    }
}

/// Starts and stops subscriptions to match the system state.
fn adjust(
    door: &Arc<Door>,
    outside: &Outside,
    state: &SystemState,
    running: &mut BTreeMap<Address, Running>,
) {
    let all = subscriptions(state);
    let is_allowed =
        |name: &Address, wanted: &Subscription| outside.hears(name.namespace(), wanted);
    let leads = |name: &Address| {
        let home = door.shard_of(name);
        home.is_ok_and(|home| door.groups().leads(home))
    };
    running.retain(|name, served| {
        let wanted = all.get(name);
        if wanted != Some(&served.subscription)
            && let Subscription::Stream(stream) = &served.subscription
        {
            // The worker was undeployed or no longer subscribes to this stream.
            tokio::spawn(jetstream::forget(
                Arc::clone(door),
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
            let started = Running::start(door, name.clone(), subscription, allowed);
            running.insert(name, started);
        }
    }
}

fn note_refusals(door: &Door, running: &BTreeMap<Address, Running>) {
    let refused = door.bus().refused_patterns();
    for (name, served) in running {
        let is_refused = refused.iter().any(|pattern| match &served.subscription {
            Subscription::Subject(subject) => pattern == subject,
            Subscription::Stream(_) => pattern == door.groups().subjects().stream(name).as_str(),
        });
        door.subscriptions().set_refused(name, is_refused);
    }
}

/// Returns the subscriptions of all deployed workers.
fn subscriptions(state: &SystemState) -> BTreeMap<Address, Subscription> {
    let mut found = BTreeMap::new();
    for ((namespace, name), active) in &state.names {
        let program = state.programs.get(&active.program);
        let said = program.and_then(|program| {
            let mut all = program.subscriptions.iter();
            all.find(|(worker, _)| worker == name)
        });
        let address = Address::bare(namespace.clone(), name.as_str());
        if let (Some((_, subscription)), Ok(address)) = (said, address) {
            found.insert(address, subscription.clone());
        }
    }
    found
}
