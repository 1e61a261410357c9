//! A bounded window of each gateway's latest requests, with their outcomes.
//!
//! A request is applied at most once, however often its gateway retries it. A request older than the window is rejected
//! with an unknown outcome.

use std::collections::{BTreeMap, BTreeSet};

use transport::{Incarnation, NodeId};

use crate::codes;
use crate::entries::command::GatewaySequence;
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys::{self, decode, number_of};
use crate::record::Meta;
use crate::shard::ShardError;
use crate::store::{StateRead, StateStore};

/// The recent request numbers of each node's gateway, for deduplication.
#[derive(Default)]
pub(crate) struct RequestWindows {
    windows: BTreeMap<NodeId, Window>,
}

#[derive(Default)]
struct Window {
    incarnation: Incarnation,
    highest: u64,
    sequences: BTreeSet<u64>,
}

pub(crate) enum Lookup {
    /// The request is new and must be applied.
    New,
    /// The request is a duplicate or too old, and gets this outcome without being applied.
    Answered(Outcome),
}

impl RequestWindows {
    pub(crate) fn load(store: &dyn StateRead) -> Result<RequestWindows, ShardError> {
        let mut gateways = RequestWindows::default();
        for (key, bytes) in crate::shard::scan_all(store, keys::GATEWAY)? {
            let (node, incarnation, _): (NodeId, Incarnation, Outcome) = decode(&key, &bytes)?;
            let sequence = number_of(&key)?;
            let window = gateways.windows.entry(node).or_default();
            window.incarnation = incarnation;
            window.highest = window.highest.max(sequence);
            window.sequences.insert(sequence);
        }
        Ok(gateways)
    }

    pub(crate) fn lookup(
        &self,
        store: &dyn StateRead,
        origin: GatewaySequence,
        width: u64,
    ) -> Result<Lookup, ShardError> {
        let Some(window) = self.windows.get(&origin.node) else {
            return Ok(Lookup::New);
        };
        if origin.incarnation > window.incarnation {
            return Ok(Lookup::New);
        }
        if origin.incarnation < window.incarnation {
            return Ok(Lookup::Answered(too_old()));
        }
        if window.sequences.contains(&origin.sequence) {
            let key = keys::gateway(origin.node, origin.sequence);
            if let Some(bytes) = store.get(&key)? {
                let (_, _, outcome): (NodeId, Incarnation, Outcome) = decode(&key, &bytes)?;
                return Ok(Lookup::Answered(outcome));
            }
        }
        if origin.sequence.saturating_add(width) <= window.highest {
            return Ok(Lookup::Answered(too_old()));
        }
        Ok(Lookup::New)
    }

    /// Stores an outcome, and removes those that fall out of the window.
    pub(crate) fn remember(
        &mut self,
        store: &mut dyn StateStore,
        meta: &mut Meta,
        origin: GatewaySequence,
        width: u64,
        outcome: &Outcome,
    ) {
        let window = self.windows.entry(origin.node).or_default();
        if window.incarnation != origin.incarnation {
            for sequence in std::mem::take(&mut window.sequences) {
                store.delete(&keys::gateway(origin.node, sequence));
            }
            window.incarnation = origin.incarnation;
            window.highest = 0;
        }
        window.highest = window.highest.max(origin.sequence);
        window.sequences.insert(origin.sequence);
        let bytes = keys::encode_record(&(origin.node, origin.incarnation, outcome));
        meta.link(keys::GATEWAY, &bytes);
        store.put(&keys::gateway(origin.node, origin.sequence), bytes);
        while let Some(oldest) = window.sequences.first().copied() {
            if oldest.saturating_add(width) > window.highest {
                break;
            }
            window.sequences.pop_first();
            store.delete(&keys::gateway(origin.node, oldest));
        }
    }
}

fn too_old() -> Outcome {
    Outcome::Rejected(Rejection::new(
        codes::OUTCOME_UNKNOWN,
        "the request is older than this shard's deduplication window, so an earlier attempt may have taken \
         effect; check the instance, then send it again",
    ))
}
