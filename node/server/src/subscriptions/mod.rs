//! What workers hear on the bus: the option `subscribe` of `act`. The leader of the shard at home of a
//! worker's name listens for it; after it the door, like a client's message to the bare name.
//! Guarantees: one node listens for a name at a time, and where two do for a moment, they share the
//! messages; what was heard from a subject may be lost with the node (the bus promises no more), what a
//! stream holds is heard once, because it is acknowledged after the commit and known by its number.
//! Leaves to others: keys, runs, dead letters (the shard). `Subscriptions` says what hears nothing, and why.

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

/// How often it is looked which names this node listens for: within this time after an election, somebody
/// does.
const LOOK: Duration = Duration::from_millis(500);

/// Listens for the workers whose names are at home in shards that this node leads, until it is aborted.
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
            // A change of the names at once, one of the leads soon.
            let _ = tokio::time::timeout(LOOK, system.changed()).await;
        }
    })
}

/// A subscription that is served here; dropping it ends that.
struct Running {
    door: Arc<Door>,
    name: Address,
    subscription: Subscription,
    /// Whether the rules of its namespace allow it.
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
                    "workers of the namespace `{namespace}` may not listen to it; an administrator allows it with `bus` in \
                     [namespace.{namespace}] of access.toml"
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

/// Starts and ends what has changed.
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
            // Another program serves the name, which hears something else or nothing.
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

/// What the programs say that serve names now.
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
