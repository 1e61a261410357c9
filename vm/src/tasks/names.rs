//! [`Name`]: identifies a class, function or other module object in a way that another program can resolve.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use super::Tasks;
use crate::program::WorkerDefinition;
use js::bytecode::Code;
use js::bytecode::standard::FunctionKind;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::image::layout::symbol;
use js::image::{Class, Flags, HeapNode, Intrinsic, Key, Slot};
use js::source::Lookup;

/// The maximum number of steps in a name.
const STEPS_MAX: usize = 16;

/// A starting point and the steps that lead from it to a node.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Name {
    pub(crate) anchor: Anchor,
    pub(crate) steps: Vec<Step>,
}

/// The starting point of a name. Anchors are stored in history, so variants must only be appended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Anchor {
    /// A position in [`Intrinsic::ALL`].
    Intrinsic(u32),
    /// The only class or `function` of this name in a file, or the class of the worker.
    Constructor {
        file: String,
        name: String,
        is_worker: bool,
    },
    /// A top-level variable.
    Variable { file: String, name: String },
}

/// A reference from one node to another. Steps are stored in history, so variants must only be appended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Step {
    Property(String),
    Prototype,
    /// A variable that a closure has captured.
    Capture(String),
    /// A private name of a class, with its `#`.
    Private(String),
}

impl std::fmt::Display for Name {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (name, file) = match &self.anchor {
            Anchor::Intrinsic(at) => {
                let intrinsic = Intrinsic::ALL.get(*at as usize);
                (intrinsic.map_or("", |known| known.name()), "the runtime")
            }
            Anchor::Constructor { file, name, .. } | Anchor::Variable { file, name } => {
                (name.as_str(), file.as_str())
            }
        };
        write!(
            formatter,
            "`{}",
            if name.is_empty() { "class" } else { name }
        )?;
        for step in &self.steps {
            match step {
                Step::Property(key) if key == "prototype" => {}
                Step::Property(key) | Step::Capture(key) | Step::Private(key) => {
                    write!(formatter, ".{key}")?;
                }
                Step::Prototype => formatter.write_str(".__proto__")?,
            }
        }
        write!(formatter, "` of {file}")
    }
}

/// Returns the file and the name of a class or `function`, or `None` for any other node.
pub(crate) fn constructor_name<'c>(code: &'c Code, node: &HeapNode) -> Option<(&'c str, String)> {
    let index = (node.class == Class::Closure).then_some(FunctionIndex(node.word))?;
    let kind = code.details(index)?.kind;
    let function = code.functions.get(index.0 as usize);
    let function = function.filter(|_| kind.is_class() || kind == FunctionKind::Plain)?;
    let (source, _) = code.sources.file_at(function.span.start)?;
    Some((&source.name, function.name.to_string()))
}

/// Iterates over the file, the name and the slot of each top-level variable that a worker uses.
pub(crate) fn variables(code: &Code) -> impl Iterator<Item = (&str, String, &Slot)> {
    let declared = code
        .standard
        .iter()
        .flat_map(|standard| &standard.variables);
    let used = (0..).zip(declared.zip(&code.shared_base().variables));
    let used = used.filter(|(_, (_, slot))| !slot.is_empty());
    used.filter_map(|(at, (variable, slot))| {
        let (source, _) = code.sources.file(variable.file as usize)?;
        Some((
            source.name.as_str(),
            code.variable_name(at).to_string(),
            slot,
        ))
    })
}

/// Iterates over the names and slots of a closure's captures.
pub(crate) fn captures<'a>(
    code: &'a Code,
    node: &'a HeapNode,
) -> impl Iterator<Item = (String, &'a Slot)> {
    let details = code.details(FunctionIndex(node.word));
    let details = details.filter(|_| node.class == Class::Closure);
    let keys = details.into_iter().flat_map(|details| &details.captures);
    keys.zip(node.slots.iter())
        .filter_map(|(key, slot)| Some((code.keys.get(*key as usize)?.to_string(), slot)))
}

/// Returns the private fields and the brand that a class gives to its instances.
pub(crate) fn private_names<'a>(
    nodes: impl Fn(HeapId) -> Option<&'a HeapNode>,
    class: HeapId,
) -> Vec<(String, HeapId)> {
    let fields = nodes(class).and_then(|class| {
        let entry = class.properties.get(Key::from(Intrinsic::Fields).slot())?;
        nodes(entry.value.as_node()?)
    });
    let captured = fields.into_iter().flat_map(|fields| fields.slots.iter());
    let names = captured.filter_map(|slot| match slot {
        Slot::Symbol(id) if id.is_marked() => {
            let name = nodes(*id).filter(|name| name.word == symbol::IS_FIELD)?;
            Some((name.slot(symbol::DESCRIPTION).as_text()?.to_string(), *id))
        }
        _ => None,
    });
    names.collect()
}

/// Returns the node in a slot, or in the variable that the slot refers to.
pub(crate) fn target<'a>(
    nodes: impl Fn(HeapId) -> Option<&'a HeapNode>,
    slot: &Slot,
) -> Option<HeapId> {
    match slot {
        Slot::Variable(id) => nodes(*id)?.slot(0).reference(),
        other => other.reference(),
    }
}

enum Link {
    Anchor(Anchor),
    Step(HeapId, Step),
}

/// The shortest name of each module object of a run, and of the classes that the run has declared.
pub(super) struct Names {
    links: BTreeMap<u32, Link>,
}

impl Names {
    pub(super) fn new(tasks: &Tasks, code: &Code, definition: &WorkerDefinition) -> Names {
        let mut links = BTreeMap::new();
        let mut open = VecDeque::new();
        let mut add = |open: &mut VecDeque<_>, id: HeapId, link, depth: usize| {
            links.entry(id.index()).or_insert_with(|| {
                open.push_back((id, depth));
                link
            });
        };
        for (id, anchor) in anchors(tasks, code, definition) {
            add(&mut open, id, Link::Anchor(anchor), 0);
        }
        while let Some((id, depth)) = open.pop_front().filter(|(_, depth)| *depth < STEPS_MAX) {
            for (next, step) in steps_from(tasks, code, id) {
                add(&mut open, next, Link::Step(id, step), depth + 1);
            }
        }
        Names { links }
    }

    pub(super) fn contains(&self, id: HeapId) -> bool {
        self.links.contains_key(&id.index())
    }

    pub(super) fn of(&self, mut id: HeapId) -> Option<Name> {
        let mut steps = Vec::new();
        loop {
            match self.links.get(&id.index())? {
                Link::Anchor(anchor) => {
                    steps.reverse();
                    let anchor = anchor.clone();
                    return Some(Name { anchor, steps });
                }
                Link::Step(from, step) => {
                    steps.push(step.clone());
                    id = *from;
                }
            }
        }
    }
}

fn anchors(tasks: &Tasks, code: &Code, definition: &WorkerDefinition) -> Vec<(HeapId, Anchor)> {
    let intrinsics = (0..).zip(Intrinsic::ALL);
    let mut anchors: Vec<(HeapId, Anchor)> = intrinsics
        .map(|(at, known)| (known.id(), Anchor::Intrinsic(at)))
        .collect();
    let worker = definition.body_in(&tasks.base);
    let mut constructors: BTreeMap<(&str, String), Vec<HeapId>> = BTreeMap::new();
    for index in 0..tasks.base.nodes.len() + tasks.image.node_count() {
        let id = HeapId::new(index as u32, true);
        // A function of the run itself matters only if it has a prototype.
        let node = tasks.node(id);
        let node = node.filter(|node| index < tasks.base.nodes.len() || !node.has(Flags::LAZY));
        if let Some(name) = node.and_then(|node| constructor_name(code, node)) {
            constructors.entry(name).or_default().push(id);
        }
    }
    for ((file, name), ids) in constructors {
        let is_unique = ids.len() == 1 && !name.is_empty();
        for id in ids
            .into_iter()
            .filter(|id| is_unique || Some(*id) == worker)
        {
            let anchor = Anchor::Constructor {
                file: file.to_owned(),
                name: name.clone(),
                is_worker: Some(id) == worker,
            };
            anchors.push((id, anchor));
        }
    }
    for (file, name, slot) in variables(code) {
        let file = file.to_owned();
        let value = target(|id| tasks.base.nodes.get(id.index() as usize), slot);
        anchors.extend(value.map(|id| (id, Anchor::Variable { file, name })));
    }
    anchors
}

/// Returns the steps from a node. A new run starts with unmodified modules, so they follow the base, not the overlay.
fn steps_from(tasks: &Tasks, code: &Code, id: HeapId) -> Vec<(HeapId, Step)> {
    let shared = |id: HeapId| tasks.base.nodes.get(id.index() as usize);
    let mut steps = Vec::new();
    if let Some(class) = tasks.node(id).filter(|node| node.class == Class::Closure) {
        let prototype = class.properties.get(Key::from("prototype").slot());
        let prototype = prototype.and_then(|entry| entry.value.as_node());
        steps.extend(prototype.map(|id| (id, Step::Property("prototype".to_owned()))));
        let names = private_names(|id| tasks.node(id), id).into_iter();
        steps.extend(names.map(|(name, id)| (id, Step::Private(name))));
    }
    let Some(node) = shared(id) else {
        return steps;
    };
    let elements = (0u32..).zip(node.slots.iter().filter(|_| node.class == Class::Array));
    steps.extend(
        elements.filter_map(|(at, slot)| Some((slot.reference()?, Step::Property(at.to_string())))),
    );
    steps.extend(node.properties.iter().filter_map(|entry| {
        let value = entry.value.reference()?;
        Some((
            value,
            Step::Property(Key::of_entry(&entry.key).to_text()?.to_string()),
        ))
    }));
    steps.extend(node.prototype.map(|id| (id, Step::Prototype)));
    // Which functions capture a private name changes with their code, so only its class leads to it.
    let captured = captures(code, node).filter(|(name, _)| !name.starts_with('#'));
    steps.extend(
        captured.filter_map(|(name, slot)| Some((target(shared, slot)?, Step::Capture(name)))),
    );
    steps
}
