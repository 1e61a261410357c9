//! Derives from the system state how each worker's subscription runs.

use std::collections::BTreeMap;

use cluster::{ProgramId, SystemState};
use transport::Address;
use vm::options::Subscription;

use crate::outgoing::EgressPolicy;

/// How a subscription runs. A change restarts it.
#[derive(Clone, PartialEq)]
pub(super) struct Plan {
    pub(super) subscription: Subscription,
    /// Whether the namespace's policy allows the subscription.
    pub(super) is_allowed: bool,
    /// Whether the shards store the reader's position, which they cannot while nodes of the last release may take over.
    has_position: bool,
    /// The program with which the reader of a stream selects instances. `None` if the shard of the name selects them.
    pub(super) program: Option<ProgramId>,
}

impl Plan {
    /// Returns the stream, if a reader with a stored position reads it.
    pub(super) fn pulled_stream(&self) -> Option<&str> {
        match &self.subscription {
            Subscription::Stream(stream) if self.is_allowed && self.has_position => Some(stream),
            _ => None,
        }
    }

    /// Returns the subject, if any node can read it.
    pub(super) fn shared_subject(&self) -> Option<&str> {
        match &self.subscription {
            Subscription::Subject(subject) if self.is_allowed && self.has_position => Some(subject),
            _ => None,
        }
    }
}

/// Returns the subscriptions of all deployed workers.
pub(super) fn plans(state: &SystemState, egress: &EgressPolicy) -> BTreeMap<Address, Plan> {
    let mut found = BTreeMap::new();
    for ((namespace, name), active) in &state.names {
        let program = state.programs.get(&active.program);
        let declared = program.and_then(|program| {
            let mut all = program.subscriptions.iter();
            all.find(|(worker, _)| worker == name)
        });
        let address = Address::bare(namespace.clone(), name.as_str());
        if let (Some((_, subscription)), Ok(address)) = (declared, address) {
            let has_position = state.semantics.stores_stream_positions();
            let has_reader = has_position && matches!(subscription, Subscription::Stream(_));
            let plan = Plan {
                subscription: subscription.clone(),
                is_allowed: egress.may_subscribe(namespace, subscription),
                has_position,
                program: has_reader.then_some(active.program),
            };
            found.insert(address, plan);
        }
    }
    found
}
