//! Describes a deadlock that a search has found, and chooses how to end it.

use std::collections::{BTreeMap, BTreeSet};

use transport::Address;

use super::{Edge, Node, Vertex, Wait};
use crate::entries::command::DeadlockAction;

/// The maximum number of runs named in a description.
const NAMED_MAX: usize = 8;

/// Runs that wait for each other. A search is not atomic, so a deadlock is certain only if a later search confirms it.
#[derive(Debug)]
pub struct Deadlock {
    /// The strands from the inspected instance to the cycle, if it is not part of that.
    approach: Vec<Vertex>,
    cycle: Vec<Vertex>,
    /// The waits of all reachable strands. The cycle follows the first of each.
    edges: BTreeMap<Vertex, Vec<Edge>>,
}

/// An action that ends a wait of a deadlock.
#[derive(Debug)]
pub struct Remedy {
    /// The run whose wait ends.
    pub waiter: Address,
    /// The instance to which the action applies.
    pub target: Address,
    /// The action.
    pub action: DeadlockAction,
}

impl Deadlock {
    pub(super) fn new(start: &Vertex, edges: BTreeMap<Vertex, Vec<Edge>>) -> Deadlock {
        let mut approach = Vec::new();
        let mut cycle = Vec::new();
        let mut positions = BTreeMap::new();
        let mut next = Some(start.clone());
        while let Some(vertex) = next {
            if let Some(at) = positions.insert(vertex.clone(), approach.len()) {
                cycle = approach.split_off(at);
                break;
            }
            next = edges
                .get(&vertex)
                .and_then(|all| all.first())
                .map(|edge| edge.to.clone());
            approach.push(vertex);
        }
        Deadlock {
            approach,
            cycle,
            edges,
        }
    }

    /// Returns whether an earlier search has found the same waits. All of them were then open between the two searches.
    #[must_use]
    pub fn confirms(&self, earlier: &Deadlock) -> bool {
        self.waits() == earlier.waits()
    }

    /// Omits the numbers of strands, which change while concurrent methods come and go.
    fn waits(&self) -> BTreeSet<(&Node, &Wait, Option<u64>)> {
        let strands = self.edges.iter();
        strands
            .flat_map(|((node, _), edges)| {
                edges.iter().map(move |it| (node, &it.wait, it.position))
            })
            .collect()
    }

    /// Returns the instances of the cycle, each with a description that begins with it.
    #[must_use]
    pub fn members(&self) -> BTreeMap<Address, String> {
        let mut members = BTreeMap::new();
        for (at, (node, _)) in self.cycle.iter().enumerate() {
            if let Node::Instance(address) = node {
                members.insert(
                    address.clone(),
                    describe(self.cycle[at..].iter().chain(&self.cycle[..=at])),
                );
            }
        }
        members
    }

    /// Returns the actions that free one strand of the cycle: the first one whose wait can end with the least harm.
    #[must_use]
    pub fn remedies(&self) -> Vec<Remedy> {
        let choices = self.cycle.iter().filter_map(|vertex| {
            let edges = self.edges.get(vertex)?;
            let (harm, _) = remedy(&vertex.0, edges.first()?)?;
            Some((harm, &vertex.0, edges))
        });
        let named = self
            .approach
            .first()
            .or(self.cycle.first())
            .map(|(node, _)| node);
        let Some((least, node, edges)) =
            choices.min_by_key(|(harm, node, _)| (*harm, Some(*node) != named))
        else {
            return Vec::new();
        };
        // The strand may await all its calls, as with `Promise.allSettled`.
        let all = edges.iter().filter_map(|edge| remedy(node, edge));
        all.filter_map(|(harm, it)| (harm <= least).then_some(it))
            .collect()
    }
}

/// Returns the action that ends a wait, and the rank of its harm. The wait for the end of a run has none.
fn remedy(from: &Node, edge: &Edge) -> Option<(u8, Remedy)> {
    let waiter = from.address();
    let callee = edge.to.0.address();
    let (harm, target, action) = match (&edge.wait, edge.position) {
        (Wait::Call(call, _), Some(position)) => {
            (0, callee, DeadlockAction::RefuseQueued(*call, position))
        }
        (Wait::For(Node::Limiter(..)), _) => (1, waiter, DeadlockAction::CancelQueued),
        (Wait::Call(call, _), None) => (
            2,
            callee,
            DeadlockAction::FailReceived(*call, waiter.clone()),
        ),
        (Wait::For(Node::Instance(_)), _) => return None,
    };
    Some((
        harm,
        Remedy {
            waiter: waiter.clone(),
            target: target.clone(),
            action,
        },
    ))
}

/// Omits the keys of other workers, which the reader of the first instance may not be authorized to see.
fn describe<'a>(mut chain: impl Iterator<Item = &'a Vertex>) -> String {
    let Some(first) = chain.next().map(|(node, _)| node.address()) else {
        return String::new();
    };
    let mut text = first.to_string();
    let mut link = " waits for";
    for (node, _) in chain.by_ref().take(NAMED_MAX) {
        let name = node.address().name();
        text.push_str(&match node {
            Node::Limiter(..) => format!("{link} a slot of the `limit` of {name}"),
            Node::Instance(run) if name == first.name() => format!("{link} {run}"),
            Node::Instance(_) => format!("{link} an instance of {name}"),
        });
        link = match node {
            Node::Limiter(..) => ", held by",
            Node::Instance(_) => ", which waits for",
        };
    }
    if chain.next().is_some() {
        text.push_str(", and so on");
    }
    text
}

impl std::fmt::Display for Deadlock {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let chain = self
            .approach
            .iter()
            .chain(&self.cycle)
            .chain(self.cycle.first());
        write!(out, "{}; these runs wait for each other", describe(chain))
    }
}
