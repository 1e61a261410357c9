//! Searches the wait-for graph. A strand is deadlocked if every strand that it can reach is blocked.
//!
//! The search stops at the first strand that can continue, so it needs few reads if there is no deadlock. If a caller does
//! not know its callee, as in a command tree, the search looks only nearby, and may miss a deadlock.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use transport::{Address, MessageId};
use vm::CallId;

use super::cycle::Deadlock;
use super::{Blocked, Edge, MAIN, Node, Unanswered, Vertex, Wait};

/// The maximum number of nodes read to find the receiver of one call.
const READS_PER_CALL: usize = 32;

/// The next step of a search.
#[derive(Debug)]
pub enum Step {
    /// Read this node with its mailbox from this position, and pass it to [`Search::add`].
    Read(Node, u64),
    /// The search is complete.
    Done(Option<Deadlock>),
}

/// The part of the graph that has been read. Searches from several instances can share it, one after the other.
#[derive(Default)]
pub struct Search {
    read: BTreeMap<Node, Option<Blocked>>,
    callees: BTreeMap<CallId, (Node, Unanswered)>,
    /// The runs queued at limiters, grouped by story (the id of the request that caused them).
    queued: BTreeMap<MessageId, Vec<Node>>,
    /// Possible receivers of a call, most likely first.
    candidates: VecDeque<Node>,
    /// The number of candidates that were read for the current call.
    tried: usize,
    /// The strands that are known to reach one that can continue.
    live: BTreeSet<Vertex>,
    /// The strand of the instance at which the current walk began.
    strand: usize,
    /// The strands from that one to the one whose waits are being followed.
    path: Vec<Vertex>,
    /// The followed waits of each strand that the walk has reached.
    edges: BTreeMap<Vertex, Vec<Edge>>,
}

impl Search {
    /// Adds the result of reading a node.
    pub fn add(&mut self, node: Node, mut blocked: Option<Blocked>) {
        if let Some(Some(known)) = self.read.get_mut(&node) {
            // A further page of the mailbox refers to the strands by position, so those must not have changed.
            let is_same = |page: &Blocked| {
                page.unanswered.iter().all(|it| {
                    it.position.is_none()
                        || page.strands.get(it.strand) == known.strands.get(it.strand)
                })
            };
            blocked = blocked.filter(is_same);
            known.unread = blocked.as_ref().and_then(|page| page.unread);
            let calls = blocked
                .iter()
                .flat_map(|page| &page.unanswered)
                .filter(|it| it.position.is_some());
            self.callees
                .extend(calls.map(|it| (it.call, (node.clone(), *it))));
            return;
        }
        if let Some(blocked) = &blocked {
            self.callees.extend(
                blocked
                    .unanswered
                    .iter()
                    .map(|it| (it.call, (node.clone(), *it))),
            );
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

    /// Returns whether an instance that has been read is blocked and reported as deadlocked.
    #[must_use]
    pub fn is_reported(&self, instance: &Address) -> bool {
        self.blocked(&Node::Instance(instance.clone()))
            .is_some_and(|it| it.is_reported)
    }

    /// Looks for a deadlock that an instance is part of or waits for. Call it with the same instance until it is done.
    pub fn advance(&mut self, instance: &Address) -> Step {
        let node = Node::Instance(instance.clone());
        let strands = match self.read.get(&node) {
            None => return Step::Read(node, 0),
            Some(blocked) => blocked.as_ref().map_or(0, |it| it.strands.len()),
        };
        let mut found = None;
        while found.is_none() && self.strand < strands {
            match self.walk(&(node.clone(), self.strand)) {
                Step::Done(result) => found = result,
                read @ Step::Read(..) => return read,
            }
            self.live.extend(self.path.drain(..));
            self.edges.clear();
            self.tried = 0;
            self.strand += 1;
        }
        self.strand = 0;
        Step::Done(found)
    }

    fn blocked(&self, node: &Node) -> Option<&Blocked> {
        self.read.get(node)?.as_ref()
    }

    fn waits(&self, vertex: &Vertex) -> &[Wait] {
        let waits = self
            .blocked(&vertex.0)
            .and_then(|it| it.strands.get(vertex.1));
        waits.map_or(&[], Vec::as_slice)
    }

    /// Follows the waits of a strand depth first.
    fn walk(&mut self, start: &Vertex) -> Step {
        self.enter(start);
        while let Some(from) = self.path.last().cloned() {
            if self.waits(&from).is_empty() || self.live.contains(&from) {
                return Step::Done(None);
            }
            let followed = self.edges.get(&from).map_or(0, Vec::len);
            let Some(wait) = self.waits(&from).get(followed).cloned() else {
                self.path.pop();
                continue;
            };
            let Some(edge) = self.resolve(&wait) else {
                return self.next_read(&from.0, wait);
            };
            // A run that waits for a slot which it already holds is not blocked: the limiter's reply is in flight.
            if matches!(edge.to.0, Node::Limiter(..))
                && self.waits(&edge.to).contains(&Wait::For(from.0.clone()))
            {
                return Step::Done(None);
            }
            self.tried = 0;
            self.enter(&edge.to);
            self.edges.entry(from).or_default().push(edge);
        }
        Step::Done(Some(Deadlock::new(start, std::mem::take(&mut self.edges))))
    }

    fn enter(&mut self, vertex: &Vertex) {
        if !self.edges.contains_key(vertex) {
            self.edges.insert(vertex.clone(), Vec::new());
            self.path.push(vertex.clone());
        }
    }

    /// Returns the edge of a wait, if its target has been read.
    fn resolve(&self, wait: &Wait) -> Option<Edge> {
        match wait {
            Wait::For(node) => self.read.contains_key(node).then(|| Edge {
                wait: wait.clone(),
                to: (node.clone(), MAIN),
                position: None,
            }),
            Wait::Call(call, _) => self.callees.get(call).map(|(node, held)| Edge {
                wait: wait.clone(),
                to: (node.clone(), held.strand),
                position: held.position,
            }),
        }
    }

    fn next_read(&mut self, from: &Node, wait: Wait) -> Step {
        match wait {
            Wait::Call(_, None) => self.next_candidate(from),
            Wait::Call(_, Some(node)) if self.read.contains_key(&node) => {
                match self.blocked(&node).and_then(|it| it.unread) {
                    Some(position) => Step::Read(node, position),
                    // The callee can continue, or the call or its reply is in flight.
                    None => Step::Done(None),
                }
            }
            Wait::For(node) | Wait::Call(_, Some(node)) => Step::Read(node, 0),
        }
    }

    /// Returns the next node that may have received a call from `caller`.
    fn next_candidate(&mut self, caller: &Node) -> Step {
        // Try queued runs from the caller's story first, because a call and the run that it starts share a story.
        let story = self.blocked(caller).and_then(|it| it.story);
        while self.tried < READS_PER_CALL {
            let related = story.and_then(|story| self.queued.get_mut(&story)?.pop());
            let Some(node) = related.or_else(|| self.candidates.pop_front()) else {
                break;
            };
            if !self.read.contains_key(&node) {
                self.tried += 1;
                return Step::Read(node, 0);
            }
        }
        Step::Done(None)
    }
}
