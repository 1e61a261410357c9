//! Finds out whether a script has stopped waiting for a promise, even through async functions and promise wrappers.
//!
//! A combinator that settles early flags its other inputs, and a timer or an error that settles a `new Promise` flags
//! the record of its resolving functions. Work is *abandoned* if its result can reach such a node, but no promise that
//! the host waits for.

use super::Machine;
use crate::data::value::HeapId;
use crate::error::Trap;
use crate::image::layout::{coroutine, promise, reaction};
use crate::image::{Class, Flags, Slot};

/// The maximum number of nodes that one search visits. Beyond it, the work does not count as abandoned.
pub(super) const VISITED_MAX: usize = 256;

/// The promises at which a result counts as awaited.
#[derive(Clone, Copy)]
pub enum Destination {
    /// This root promise of the run, and the promises of its handlers.
    Run(HeapId),
    /// Only this promise.
    Promise(HeapId),
}

impl Machine<'_> {
    /// Flags a node whose result is no longer awaited. A race that another reply has won flags nothing, because pools
    /// of concurrent work are written that way.
    pub(crate) fn abandon(&mut self, id: HeapId, is_race: bool, is_rejected: bool) {
        let is_timeout = is_race && self.state.is_timer_turn;
        if (is_timeout || is_rejected) && self.semantics.derives_keys_from_causes() {
            let node = self.heap.nodes.get_mut(id);
            node.set_flag(Flags::ABANDONED, true);
            node.set_flag(Flags::TIMED_OUT, is_timeout);
            self.state.has_abandoned = true;
            // The runtime of steps then looks for the losers. That of a stored program lacks the property.
            let runtime = crate::image::Intrinsic::Runtime.id();
            let key = "hasTimerWon".into();
            if is_timeout && self.node(runtime).properties.get(&key).is_some() {
                let properties = &mut self.heap.nodes.get_mut(runtime).properties;
                properties.insert(&key, true.into(), crate::image::Attributes::ALL);
            }
        }
    }

    /// Flags an input of a combinator that has just settled, if the input is pending.
    pub(super) fn abandon_input(&mut self, input: HeapId, combinator: HeapId) {
        let listeners = self.node(input).slots.iter().skip(promise::LISTENERS);
        let mut listeners = listeners.filter_map(Slot::as_node).map(|id| self.node(id));
        let own = listeners.find(|listener| {
            listener.class == Class::Reaction
                && listener.slot(reaction::COMBINATOR).as_node() == Some(combinator)
        });
        drop(listeners);
        // A race passes on a value with its `resolve` function, which has one slot. A collector has more.
        if let Some(callback) = own.and_then(|own| own.slot(reaction::ON_FULFILLED).as_node()) {
            let is_race = self.node(callback).slots.len() == 1;
            let is_rejected = self.node(combinator).word == promise::REJECTED;
            self.abandon(input, is_race, is_rejected);
            if is_race && self.semantics.reports_unfinished_work() {
                self.node_mut(input).set_flag(Flags::LOST_RACE, true);
            }
        }
    }

    /// If the result of a promise or listener is abandoned, returns the flagged node at which it gets lost. `root` and
    /// the promises of handlers are awaited.
    pub fn abandoned_at(&mut self, start: HeapId, root: HeapId) -> Result<Option<HeapId>, Trap> {
        self.follow_result(start, Destination::Run(root))
            .map(|(lost_at, _)| lost_at)
    }

    /// Returns whether the result of a promise or listener is known to reach `root` or a handler.
    pub fn is_awaited(&mut self, start: HeapId, root: HeapId) -> Result<bool, Trap> {
        self.follow_result(start, Destination::Run(root))
            .map(|(_, is_awaited)| is_awaited)
    }

    /// Returns the results of both `abandoned_at` and `is_awaited`.
    pub fn follow_result(
        &mut self,
        start: HeapId,
        destination: Destination,
    ) -> Result<(Option<HeapId>, bool), Trap> {
        self.follow_to(Flags::ABANDONED, start, destination)
    }

    /// Returns whether the result of a promise is not awaited, and reaches the loser of any race.
    pub fn has_lost_race(&mut self, start: HeapId, destination: Destination) -> Result<bool, Trap> {
        self.follow_to(Flags::LOST_RACE, start, destination)
            .map(|(lost_at, _)| lost_at.is_some())
    }

    fn follow_to(
        &mut self,
        flag: Flags,
        start: HeapId,
        destination: Destination,
    ) -> Result<(Option<HeapId>, bool), Trap> {
        let (mut visited, mut next, mut found, mut is_awaited) = (vec![start], 0, None, false);
        while let Some(id) = visited.get(next).copied() {
            let node = self.node(id);
            is_awaited = node.class == Class::Promise
                && match destination {
                    Destination::Run(root) => id == root || node.has(Flags::TRACKED),
                    Destination::Promise(promise) => id == promise,
                };
            if is_awaited || visited.len() > VISITED_MAX {
                found = None;
                break;
            }
            found = found.or(node.has(flag).then_some(id));
            for receiver in self.receivers(id) {
                if !visited.contains(&receiver) {
                    visited.push(receiver);
                }
            }
            next += 1;
        }
        self.spend(visited.len() as u64)
            .map(|()| (found, is_awaited))
    }

    /// Iterates over the nodes to which a node can pass a result. A function can call those that it has captured.
    pub(super) fn receivers(&self, id: HeapId) -> impl Iterator<Item = HeapId> {
        let node = self.node(id);
        let (skipped, count) = match node.class {
            Class::Promise => (promise::LISTENERS, VISITED_MAX),
            Class::AsyncCall | Class::AsyncGenerator => (coroutine::RESULT, 1),
            Class::Reaction | Class::Record | Class::Native => (0, VISITED_MAX),
            Class::Closure | Class::Bound | Class::Variable => (0, VISITED_MAX),
            _ => (0, 0),
        };
        let captures = matches!(node.class, Class::Closure | Class::Bound | Class::Variable);
        let slots = node.slots.iter().skip(skipped).take(count);
        slots.filter_map(Slot::reference).filter(move |id| {
            id.index() as usize >= self.heap.nodes.base().nodes.len()
                && (!captures || id.is_marked() || self.node(*id).class == Class::Variable)
        })
    }
}
