//! Carries an instance's changes to a module object over to its counterpart in the new base.

use js::image::{Class, Flags, HeapNode, Table};

/// Applies the differences between `original` and `modified` to `new`. All three refer to the new base. Returns `None`
/// if the instance and the new script have changed the same part.
pub(super) fn merge(original: &HeapNode, modified: &HeapNode, new: &HeapNode) -> Option<HeapNode> {
    if original == new {
        return Some(modified.clone());
    }
    let with_properties = |node: &HeapNode, properties: &Table| {
        let mut node = node.clone();
        node.properties = properties.clone();
        node
    };
    let rest = |node: &HeapNode| with_properties(node, &Table::new());
    let mut merged = match () {
        () if rest(original) == rest(modified) => new.clone(),
        () if rest(original) == rest(new) => with_properties(modified, &new.properties),
        () => return None,
    };
    for key in original
        .properties
        .iter()
        .chain(modified.properties.iter())
        .map(|entry| &entry.key)
    {
        let [before, own, after] = [original, modified, new].map(|node| node.properties.get(key));
        match own {
            _ if own == before || own == after => {}
            _ if after != before => return None,
            Some(own) => drop(
                merged
                    .properties
                    .insert(key, own.value.clone(), own.attributes()),
            ),
            None => drop(merged.properties.remove(key)),
        }
    }
    Some(merged)
}

/// Returns whether the instance has created the `prototype` of a module's function, to which its objects refer.
pub(super) fn owns_prototype(original: &HeapNode, modified: &HeapNode) -> bool {
    original.class == Class::Closure
        && original.has(Flags::LAZY)
        && modified.properties.get(&"prototype".into()).is_some()
}

/// Gives a changed function the properties that the instance has created for the old one.
pub(super) fn keep_prototype(modified: &HeapNode, new: &HeapNode) -> Option<HeapNode> {
    let mut merged = new.clone();
    merged.properties = modified.properties.clone();
    merged.set_flag(Flags::LAZY, false);
    new.has(Flags::LAZY).then_some(merged)
}
