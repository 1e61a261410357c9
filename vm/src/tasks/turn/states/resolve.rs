//! Finds the nodes that the [`Link`]s of inherited states stand for in the current program.

use std::collections::BTreeMap;

use crate::program::WorkerDefinition;
use crate::tasks::carried::Link;
use crate::tasks::names;
use crate::tasks::names::{Anchor, Step};
use js::data::value::HeapId;
use js::error::Trap;
use js::image::{Class, Flags, Intrinsic, Key};
use js::machine::Machine;

/// The files and nodes that have each name.
type Index<'p> = BTreeMap<String, Vec<(&'p str, HeapId)>>;

pub(super) struct Resolver<'p> {
    is_same_program: bool,
    /// The class or function of the worker.
    worker: Option<HeapId>,
    constructors: Index<'p>,
    variables: Index<'p>,
}

impl<'p> Resolver<'p> {
    pub(super) fn new(
        machine: &Machine<'p>,
        definition: &WorkerDefinition,
        is_same_program: bool,
    ) -> Resolver<'p> {
        let code = machine.code;
        let base = machine.heap.nodes.base();
        let mut constructors = Index::new();
        let mut variables = Index::new();
        for index in 0..machine.heap.nodes.next_index() {
            let id = HeapId::new(index, true);
            let node = machine.node(id);
            if let Some((file, name)) = names::constructor_name(code, node)
                && !name.is_empty()
                && ((index as usize) < base.nodes.len() || !node.has(Flags::LAZY))
            {
                constructors.entry(name).or_default().push((file, id));
            }
        }
        for (file, name, slot) in names::variables(code) {
            let value = names::target(|id| base.nodes.get(id.index() as usize), slot);
            variables
                .entry(name)
                .or_default()
                .extend(value.map(|id| (file, id)));
        }
        Resolver {
            is_same_program,
            worker: definition.body_in(base),
            constructors,
            variables,
        }
    }

    pub(super) fn resolve(
        &self,
        machine: &mut Machine<'p>,
        link: &Link,
    ) -> Result<Option<HeapId>, Trap> {
        if let Some(id) = link.shared
            && self.is_same_program
        {
            return Ok(
                ((id.index() as usize) < machine.heap.nodes.base().nodes.len()).then_some(id),
            );
        }
        let Some(name) = &link.name else {
            return Ok(None);
        };
        let mut found = match &name.anchor {
            Anchor::Intrinsic(at) => Intrinsic::ALL.get(*at as usize).map(|known| known.id()),
            Anchor::Variable { file, name } => find(&self.variables, file, name),
            Anchor::Constructor {
                file,
                name,
                is_worker,
            } => find(&self.constructors, file, name).or(self.worker.filter(|_| *is_worker)),
        };
        for step in &name.steps {
            let Some(id) = found else { break };
            if matches!(step, Step::Property(_)) {
                machine.materialise(id)?;
            }
            found = follow(machine, id, step);
        }
        Ok(found)
    }
}

/// Returns the only node of a name in its file, or in the whole program if it has moved or the file was renamed.
fn find(index: &Index<'_>, file: &str, name: &str) -> Option<HeapId> {
    let all = index.get(name)?;
    let mut in_file = all.iter().filter(|(other, _)| *other == file);
    match (in_file.next(), in_file.next(), all.as_slice()) {
        (Some((_, id)), None, _) | (None, _, [(_, id)]) => Some(*id),
        _ => None,
    }
}

fn follow(machine: &Machine<'_>, id: HeapId, step: &Step) -> Option<HeapId> {
    let nodes = |id| Some(machine.node(id));
    let node = machine.node(id);
    match step {
        Step::Prototype => node.prototype,
        Step::Property(name) => {
            let key = Key::from(name.as_str());
            let element = key.as_index().filter(|_| node.class == Class::Array);
            let element = element.and_then(|at| node.slots.get(at as usize));
            element
                .or(node.properties.get(key.slot()).map(|entry| &entry.value))?
                .reference()
        }
        Step::Capture(name) => {
            let (_, slot) = names::captures(machine.code, node).find(|(other, _)| other == name)?;
            names::target(nodes, slot)
        }
        Step::Private(name) => {
            let classes = super::chain(machine, Some(id));
            let mut declared = classes.flat_map(|class| names::private_names(nodes, class));
            declared.find(|(other, _)| other == name).map(|(_, id)| id)
        }
    }
}
