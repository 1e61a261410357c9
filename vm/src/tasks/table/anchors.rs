//! [`Anchors`]: the nodes that stand for the open spans of an async or class worker.

use serde::{Deserialize, Serialize};

use crate::protocol::spans::SpanKey;
use js::data::value::NodeId;

/// The scope of each traced handler, step, try and undo, and the promise of each traced wait.
///
/// The table names each of these nodes anyway, so an anchor keeps nothing alive. Runs that differ only in their anchors
/// are equal, because no result depends on them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Anchors(Vec<(NodeId, SpanKey)>);

impl PartialEq for Anchors {
    fn eq(&self, _: &Anchors) -> bool {
        true
    }
}

impl Anchors {
    pub(crate) fn add(&mut self, node: NodeId, span: Option<SpanKey>) {
        self.0.extend(span.map(|span| (node, span)));
    }

    pub(crate) fn get(&self, node: NodeId) -> Option<SpanKey> {
        Some(self.0.iter().rfind(|(known, _)| *known == node)?.1)
    }

    pub(crate) fn contains(&self, span: SpanKey) -> bool {
        self.0.iter().any(|(_, known)| *known == span)
    }

    pub(crate) fn remove(&mut self, node: NodeId) -> Option<SpanKey> {
        let at = self.0.iter().rposition(|(known, _)| *known == node)?;
        Some(self.0.remove(at).1)
    }

    pub(crate) fn nodes(&mut self) -> impl Iterator<Item = &mut NodeId> {
        self.0.iter_mut().map(|(node, _)| node)
    }
}
