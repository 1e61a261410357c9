//! [`Anchors`]: the nodes that stand for the open spans of an async or class worker.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::Table;
use crate::protocol::spans::SpanKey;
use js::data::value::HeapId;

/// The scope of each traced handler, step, try and undo, and the promise of each traced wait.
///
/// The table names each of these nodes anyway, so an anchor keeps nothing alive. Runs that differ only in their anchors
/// are equal, because no result depends on them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Anchors(Vec<(HeapId, SpanKey)>);

impl PartialEq for Anchors {
    fn eq(&self, _: &Anchors) -> bool {
        true
    }
}

impl Anchors {
    pub(crate) fn add(&mut self, node: HeapId, span: Option<SpanKey>) {
        self.0.extend(span.map(|span| (node, span)));
    }

    pub(crate) fn get(&self, node: HeapId) -> Option<SpanKey> {
        Some(self.0.iter().rfind(|(known, _)| *known == node)?.1)
    }

    pub(crate) fn contains(&self, span: SpanKey) -> bool {
        self.0.iter().any(|(_, known)| *known == span)
    }

    pub(crate) fn remove(&mut self, node: HeapId) -> Option<SpanKey> {
        let at = self.0.iter().rposition(|(known, _)| *known == node)?;
        Some(self.0.remove(at).1)
    }

    pub(crate) fn nodes(&mut self) -> impl Iterator<Item = &mut HeapId> {
        self.0.iter_mut().map(|(node, _)| node)
    }
}

/// The part that a node plays in a run, by which it is found again in a replay on another program.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Role<'t> {
    Handler(&'t str),
    Step(&'t str),
    /// The tries of an `attempt` that has `retry`.
    Try,
    Undo,
    /// A wait of this kind.
    Wait(u32),
}

impl Table {
    /// Iterates over the nodes that can have an anchor. Those of one role are in the order in which they began.
    fn roles(&self) -> impl Iterator<Item = (Role<'_>, HeapId)> {
        let handlers = (self.handlers.iter()).map(|it| (Role::Handler(&it.name), it.scope));
        let steps = self.ledger.steps.iter().filter(|step| step.is_running);
        let attempts = self.attempts.iter().filter(|it| it.policy.is_some());
        let undos = self.sagas.iter().filter_map(|saga| saga.undo_scope);
        handlers
            .chain(steps.map(|step| (Role::Step(&step.name), step.scope)))
            .chain(attempts.map(|attempt| (Role::Try, attempt.scope)))
            .chain(undos.map(|scope| (Role::Undo, scope)))
            .chain((self.waits.iter()).map(|wait| (Role::Wait(wait.kind), wait.promise)))
    }

    /// Continues the open spans of `actual` in this table, which is that of its replay.
    pub(crate) fn adopt_anchors(&mut self, actual: &Table) {
        let mut spans = BTreeMap::<_, VecDeque<_>>::new();
        for (role, node) in actual.roles().filter(|_| !actual.anchors.0.is_empty()) {
            spans
                .entry(role)
                .or_default()
                .push_back(actual.anchors.get(node));
        }
        let mut anchors = Anchors::default();
        for (role, node) in self.roles() {
            anchors.add(node, spans.get_mut(&role).and_then(|all| all.pop_front()?));
        }
        self.anchors = anchors;
    }
}
