//! Searches the wait-for graph. A run is deadlocked if every node that it can reach is blocked.
//!
//! The search stops at the first node that can continue, so it needs few reads if there is no deadlock. It also stops
//! if it cannot find the receiver of a call nearby. A deadlock may therefore be missed, but is never reported falsely.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use transport::{Address, MessageId};
use vm::CallId;

use super::{Blocked, Node, Wait};

/// The maximum number of nodes read to find the receiver of one call.
const READS_PER_CALL: usize = 32;

/// The maximum number of runs named in a description.
const NAMED_MAX: usize = 8;

/// The next step of a search.
#[derive(Debug)]
pub enum Step {
    /// Read this node, and pass it to [`Search::add`].
    Read(Node),
    /// The search is complete.
    Done(Option<Deadlock>),
}

/// Runs that wait for each other. A search is not atomic, so a deadlock is certain only if two searches agree.
#[derive(Debug, PartialEq, Eq)]
pub struct Deadlock {
    /// One chain of waits, from the inspected instance to the first repeated node.
    chain: Vec<Node>,
    /// All reachable nodes, with their steps.
    steps: BTreeMap<Node, u64>,
}

/// The state of a search from one instance.
pub struct Search {
    start: Node,
    read: BTreeMap<Node, Option<Blocked>>,
    callees: BTreeMap<CallId, Node>,
    /// The runs queued at limiters, grouped by story (the id of the request that caused them).
    queued: BTreeMap<MessageId, Vec<Node>>,
    /// Possible receivers of a call, most likely first.
    candidates: VecDeque<Node>,
    reads_left: usize,
    /// Waits not yet shown to be blocked, each with the waiting node.
    open: Vec<(Option<Node>, Wait)>,
    reached: BTreeMap<Node, u64>,
    /// For each node, the first node that it waits for.
    edges: BTreeMap<Node, Node>,
}

impl Search {
    /// Creates a search for a deadlock that the instance is part of or waits for.
    #[must_use]
    pub fn new(instance: Address) -> Search {
        let start = Node::Instance(instance);
        Search {
            open: vec![(None, Wait::For(start.clone()))],
            start,
            read: BTreeMap::new(),
            callees: BTreeMap::new(),
            queued: BTreeMap::new(),
            candidates: VecDeque::new(),
            reads_left: READS_PER_CALL,
            reached: BTreeMap::new(),
            edges: BTreeMap::new(),
        }
    }

    /// Adds the result of reading a node.
    pub fn add(&mut self, node: Node, blocked: Option<Blocked>) {
        if let Some(blocked) = &blocked {
            self.callees
                .extend(blocked.unanswered.iter().map(|call| (*call, node.clone())));
            for (neighbour, story) in blocked.neighbours.iter().rev() {
                match story {
                    None => self.candidates.push_front(neighbour.clone()),
                    Some(story) => {
                        self.queued
                            .entry(*story)
                            .or_default()
                            .push(neighbour.clone());
                        self.candidates.push_back(neighbour.clone());
                    }
                }
            }
        }
        self.read.insert(node, blocked);
    }

    /// Advances the search until it needs to read another node or has a result.
    pub fn advance(&mut self) -> Step {
        while let Some((from, wait)) = self.open.last().cloned() {
            let node = match wait {
                Wait::For(node) => node,
                Wait::Call(call) => match self.callees.get(&call) {
                    Some(callee) => callee.clone(),
                    None => return self.next_candidate(from.as_ref()),
                },
            };
            let blocked = match self.read.get(&node) {
                None => return Step::Read(node),
                Some(None) => return Step::Done(None),
                Some(Some(blocked)) => blocked,
            };
            // A run that waits for a slot which it already holds is not blocked: the limiter's reply is in flight.
            let holds =
                |wait: &Wait| matches!(wait, Wait::For(holder) if Some(holder) == from.as_ref());
            if matches!(node, Node::Limiter(..)) && blocked.waits.iter().any(holds) {
                return Step::Done(None);
            }
            self.open.pop();
            self.reads_left = READS_PER_CALL;
            if self.reached.insert(node.clone(), blocked.step).is_none() {
                let waits = blocked.waits.iter().rev();
                self.open
                    .extend(waits.map(|wait| (Some(node.clone()), wait.clone())));
            }
            if let Some(from) = from {
                self.edges.entry(from).or_insert(node);
            }
        }
        Step::Done(Some(self.deadlock()))
    }

    /// Returns the next node that may have received a call from `caller`.
    fn next_candidate(&mut self, caller: Option<&Node>) -> Step {
        // Try queued runs from the caller's story first, because a call and the run that it starts share a story.
        let story = caller.and_then(|caller| self.read.get(caller)?.as_ref()?.story);
        while self.reads_left > 0 {
            let related = story.and_then(|story| self.queued.get_mut(&story)?.pop());
            let Some(node) = related.or_else(|| self.candidates.pop_front()) else {
                break;
            };
            if !self.read.contains_key(&node) {
                self.reads_left -= 1;
                return Step::Read(node);
            }
        }
        Step::Done(None)
    }

    fn deadlock(&self) -> Deadlock {
        let mut chain = Vec::new();
        let mut seen = BTreeSet::new();
        for node in std::iter::successors(Some(&self.start), |node| self.edges.get(node)) {
            chain.push(node.clone());
            if !seen.insert(node) {
                break;
            }
        }
        Deadlock {
            chain,
            steps: self.reached.clone(),
        }
    }
}

impl std::fmt::Display for Deadlock {
    /// Omits the keys of other workers, which the reader of this instance may not be authorized to see.
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Some((first, rest)) = self.chain.split_first() else {
            return Ok(());
        };
        let first = first.address();
        write!(out, "{first}")?;
        let mut link = " waits for";
        for node in rest.iter().take(NAMED_MAX) {
            let name = node.address().name();
            match node {
                Node::Limiter(..) => write!(out, "{link} a slot of the `limit` of {name}")?,
                Node::Instance(run) if name == first.name() => write!(out, "{link} {run}")?,
                Node::Instance(_) => write!(out, "{link} an instance of {name}")?,
            }
            link = match node {
                Node::Limiter(..) => ", held by",
                Node::Instance(_) => ", which waits for",
            };
        }
        if rest.len() > NAMED_MAX {
            write!(out, ", and so on")?;
        }
        write!(
            out,
            "; these runs wait for each other until one times out or is cancelled"
        )
    }
}
