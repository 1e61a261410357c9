//! Lets a value that is set aside refer to classes and module objects that the program lacks.
//!
//! A placeholder that no script can reach becomes *dormant*: it stays in the heap with the name of what it stands for,
//! until a program has that name again. A closure of the run has no name, so a value that needs one is discarded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::super::plan::TaskPlan;
use super::super::script::Unit;
use super::aside;
use super::graph::Graph;
use super::lineage::field_names;
use crate::program::WorkerDefinition;
use crate::tasks::Tasks;
use crate::tasks::names::Names;
use js::data::value::HeapId;
use js::image::{Class, HeapNode, Image, Intrinsic, Slot};

/// The slot of a placeholder that has the index of its node in the old base, or its name once it is dormant.
const ORIGIN: usize = 2;
/// The cost of naming the nodes of a base.
const INSTRUCTIONS_PER_NODE: u64 = 16;

fn names_in(unit: Unit<'_>, worker: &WorkerDefinition) -> Names {
    let empty = Tasks {
        base: Arc::clone(unit.code.shared_base()),
        kind: worker.task_kind(),
        image: Image::new(),
        root: Intrinsic::GlobalObject.id(),
        table: None,
    };
    Names::new(&empty, unit.code, worker)
}

/// The name of a prototype includes the fields of its class, because nothing migrates the instances of a dormant one.
fn name_of(unit: Unit<'_>, names: &Names, index: u32) -> Option<String> {
    let id = HeapId::new(index, false);
    let name = names.of(id)?;
    let node = unit.node(id)?;
    let constructor = node.properties.get(&"constructor".into());
    let fields = field_names(unit, constructor.and_then(|entry| entry.value.as_node()));
    Some(format!(
        "{name} {} {}",
        node.class as u8,
        Vec::from_iter(fields).join(" ")
    ))
}

/// Returns the index and the name of each dormant node.
fn dormant(graph: &Graph) -> Vec<(u32, String)> {
    let proxies = (graph.first..)
        .zip(&graph.nodes)
        .filter(|(_, node)| node.class == Class::Proxy);
    proxies
        .filter_map(|(index, node)| Some((index, node.slot(ORIGIN).as_text()?.to_string())))
        .collect()
}

pub(super) fn note_origins(graph: &mut Graph, placeholders: &BTreeMap<u32, HeapId>) {
    for (origin, placeholder) in placeholders {
        if let Some(node) = graph.node_mut(*placeholder) {
            node.set_slot(ORIGIN, f64::from(*origin));
        }
    }
}

/// Replaces the dormant nodes that the new program has. Returns the number of instructions.
pub(super) fn wake(
    graph: &mut Graph,
    new: Unit<'_>,
    worker: &WorkerDefinition,
    plan: &TaskPlan,
) -> u64 {
    let dormant = dormant(graph);
    if dormant.is_empty() {
        return 0;
    }
    let names = names_in(new, worker);
    let linked: BTreeSet<u32> = plan
        .links
        .iter()
        .filter_map(|link| Some(link.target()?.index()))
        .collect();
    let added: BTreeMap<String, u32> = (0..graph.first)
        .filter(|index| !linked.contains(index))
        .filter_map(|index| Some((name_of(new, &names, index)?, index)))
        .collect();
    let targets: BTreeMap<u32, u32> = dormant
        .into_iter()
        .filter_map(|(index, name)| Some((index, *added.get(&name)?)))
        .collect();
    for node in &mut graph.nodes {
        node.relocate(|id| {
            let target = targets.get(&id.index());
            target.map_or(id, |target| HeapId::new(*target, id.is_marked()))
        });
    }
    u64::from(graph.first) * INSTRUCTIONS_PER_NODE
}

fn is_placeholder(node: &HeapNode) -> bool {
    node.class == Class::Proxy && node.word > 0
}

/// Keeps the values that the new program cannot represent from returning.
pub(super) fn discard_unresolved(graph: &mut Graph) {
    let placeholders = (graph.first..)
        .zip(&graph.nodes)
        .filter(|(_, node)| is_placeholder(node));
    let mut unresolved: Vec<u32> = placeholders.map(|(index, _)| index).collect();
    unresolved.extend(dormant(graph).into_iter().map(|(index, _)| index));
    let affected = graph.reaching(unresolved);
    aside::discard(graph, &affected, |entry| entry.word == aside::OFFERED);
}

/// Makes the placeholders dormant that a script cannot reach from `roots`. Returns the number of instructions.
pub(super) fn name_placeholders(
    graph: &mut Graph,
    old: Unit<'_>,
    worker: &WorkerDefinition,
    roots: Vec<HeapId>,
) -> u64 {
    if !graph.nodes.iter().any(is_placeholder) {
        return 0;
    }
    let visible = graph.reached_from(roots);
    let names = names_in(old, worker);
    let mut unnamed = Vec::new();
    for (index, node) in (graph.first..).zip(&mut graph.nodes) {
        if !is_placeholder(node) || visible.contains(&index) {
            continue;
        }
        let origin = node.slot(ORIGIN).as_number();
        match origin.and_then(|origin| name_of(old, &names, origin as u32)) {
            Some(name) => {
                node.word = 0;
                node.set_slot(ORIGIN, Slot::from(name.as_str()));
            }
            None => unnamed.push(index),
        }
    }
    let affected = graph.reaching(unnamed);
    aside::discard(graph, &affected, |_| true);
    old.base.nodes.len() as u64 * INSTRUCTIONS_PER_NODE
}
