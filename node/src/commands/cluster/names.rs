//! Converts between node ids and the names that users type and read.

use api::{ClusterView, NodeView};

/// Returns a node's name, with its id if the name is ambiguous. Returns only the id for a non-member.
pub(super) fn of(view: &ClusterView, id: u64) -> String {
    let Some(known) = view.nodes.iter().find(|node| node.id == id) else {
        return id.to_string();
    };
    let same = view.nodes.iter().filter(|node| node.name == known.name);
    match same.count() {
        1 => known.name.clone(),
        _ => format!("{} ({id})", known.name),
    }
}

/// Finds a node by name, decimal id or hexadecimal id.
pub(super) fn find<'a>(view: &'a ClusterView, name: &str) -> Option<&'a NodeView> {
    let mut nodes = view.nodes.iter();
    nodes.find(|node| node.name == name || node.id.to_string() == name || hex_id(node) == name)
}

/// Formats a node's id in hexadecimal, as in logs and errors.
pub(super) fn hex_id(node: &NodeView) -> String {
    format!("{:016x}", node.id)
}

/// Returns a comma-separated list of node names.
pub(super) fn list(view: &ClusterView, ids: &[u64]) -> String {
    let names: Vec<String> = ids.iter().map(|id| of(view, *id)).collect();
    names.join(", ")
}
