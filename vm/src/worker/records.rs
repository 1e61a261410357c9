//! Lists the kinds of record that a run holds, for the rehearsal of a deploy.

use std::collections::BTreeSet;

use super::Worker;
use crate::program::Program;
use crate::tables::{Rows, Selection};
use crate::tasks::Tasks;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Data, FunctionIndex};
use js::image::layout::coroutine;
use js::image::{Attributes, Class, Entry, HeapNode, Intrinsic, Key, Slot};
use js::observation::{KEYS_MAX, Shape, shape_of};
use js::text::Text;

/// Objects whose keys are data would otherwise each add a shape.
const SHAPES_MAX: usize = 256;

/// Selects the changes of a top-level variable that count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Changes {
    /// Those that cannot be made again.
    OfData,
    /// Also the promises, clients and other objects that it has cached.
    All,
}

/// The kinds of record in some values.
#[derive(Clone, Debug, Default)]
pub struct Records {
    /// The keys of the objects.
    pub shapes: BTreeSet<Shape>,
    /// The strings that were sought and found.
    pub choices: BTreeSet<String>,
}

impl Records {
    fn add_shape(&mut self, shape: Option<Shape>) {
        if self.shapes.len() < SHAPES_MAX {
            self.shapes.extend(shape.filter(|it| !it.is_empty()));
        }
    }

    fn add_text(&mut self, text: &Text, choices: &BTreeSet<String>) {
        let found = choices.iter().find(|choice| *text == *choice.as_str());
        self.choices.extend(found.cloned());
    }

    /// Adds the objects of a message, and those of the `choices` that it contains.
    pub fn add_data(&mut self, value: &Data, choices: &BTreeSet<String>) {
        match value {
            Data::Text(text) => self.add_text(text, choices),
            Data::Array(array) => array
                .items()
                .iter()
                .for_each(|it| self.add_data(it, choices)),
            Data::Object(object) => {
                let properties = object.properties();
                self.add_shape((properties.len() <= KEYS_MAX).then(|| {
                    let keys = properties.iter().map(|(key, _)| key.to_string_lossy());
                    Vec::from_iter(BTreeSet::from_iter(keys))
                }));
                properties
                    .iter()
                    .for_each(|(_, it)| self.add_data(it, choices));
            }
            _ => {}
        }
    }

    /// Follows only data, and not the functions and promises behind which the runtime keeps its own records.
    fn add_heap(&mut self, tasks: &Tasks, mut open: Vec<HeapId>, choices: &BTreeSet<String>) {
        let mut seen = BTreeSet::new();
        while let Some(id) = open.pop() {
            let is_shared = (id.index() as usize) < tasks.base.nodes.len();
            let Some(node) = tasks
                .node(id)
                .filter(|_| !is_shared && seen.insert(id.index()))
            else {
                continue;
            };
            if node.class == Class::Object && id != tasks.root {
                self.add_shape(shape_of(node));
            }
            let mut visit = |slot: &Slot| match slot {
                Slot::Text(text) => self.add_text(text, choices),
                Slot::Node(id) | Slot::Variable(id) => open.push(*id),
                _ => {}
            };
            match node.class {
                Class::Object => {
                    for entry in node.properties.iter() {
                        let is_private = Key::of_entry(&entry.key).is_private();
                        if is_private || !matches!(entry.key, Slot::Symbol(_)) {
                            visit(&entry.value);
                        }
                    }
                }
                Class::Array | Class::Map | Class::Set | Class::Variable => {
                    node.visit_slots(true, &mut visit);
                }
                _ => {}
            }
        }
    }
}

/// Returns whether a node is data, or an object, a class or a closure of the script itself. An object of any other class,
/// such as a client, is meant to be created again.
fn is_own_data(program: &Program, tasks: &Tasks, node: &HeapNode) -> bool {
    let is_own_function = |function: &HeapNode| {
        let details = program.code().details(FunctionIndex(function.word));
        function.class == Class::Closure
            && details.is_some_and(|it| it.origin == FileOrigin::Script)
    };
    let constructor = || {
        let properties = &tasks.node(node.prototype?)?.properties;
        let entry = properties.get(Key::from("constructor").slot())?;
        tasks.node(entry.value.as_node()?)
    };
    match node.class {
        Class::Array | Class::Map | Class::Set | Class::Date | Class::Variable => true,
        Class::ArrayBuffer | Class::TypedArray | Class::DataView => true,
        Class::Object => {
            node.prototype
                .is_none_or(|it| it == Intrinsic::ObjectPrototype.id())
                || constructor().is_some_and(is_own_function)
        }
        _ => is_own_function(node),
    }
}

/// Returns the values of a node, without the properties that the engine adds to a function on demand.
fn contents(node: &HeapNode) -> Vec<Slot> {
    let is_data = |entry: &&Entry| {
        entry.attributes().has(Attributes::ENUMERABLE) || Key::of_entry(&entry.key).is_private()
    };
    let entries = node.entries().into_iter().flat_map(|it| it.iter());
    let entries = entries.chain(node.properties.iter().filter(is_data));
    let values = entries.flat_map(|entry| [&entry.key, &entry.value]);
    values.chain(node.slots.iter()).cloned().collect()
}

/// Returns the nodes of the script's own data that a value of the base leads to, and that a run has changed.
fn changed_data(program: &Program, tasks: &Tasks, value: &Slot, changes: Changes) -> Vec<u32> {
    let is_foreign = |slot: &Slot| {
        let node = slot.as_node().and_then(|id| tasks.node(id));
        changes == Changes::OfData && node.is_some_and(|it| !is_own_data(program, tasks, it))
    };
    let (mut open, mut seen) = (Vec::from_iter(value.reference()), BTreeSet::new());
    let mut changed = Vec::new();
    while let Some(id) = open.pop() {
        let nodes = tasks
            .base
            .nodes
            .get(id.index() as usize)
            .zip(tasks.node(id));
        let Some((initial, now)) = nodes.filter(|_| seen.insert(id.index())) else {
            continue;
        };
        if !is_own_data(program, tasks, now) {
            continue;
        }
        let (before, after) = (contents(initial), contents(now));
        let is_changed = |(old, new): (&Slot, &Slot)| old != new && !is_foreign(new);
        let has_changed = before.len() != after.len()
            || initial.bytes() != now.bytes()
            || before.iter().zip(&after).any(is_changed);
        if has_changed && !std::ptr::eq(initial, now) {
            changed.push(id.index());
        }
        open.extend(after.iter().filter_map(Slot::reference));
    }
    changed
}

/// Returns the top-level variables of the script's own files whose data a run has changed, each with those nodes.
fn changed_variables(
    program: &Program,
    tasks: &Tasks,
    changes: Changes,
) -> Vec<(String, Vec<u32>)> {
    let code = program.code();
    let variables = code.standard.iter().flat_map(|it| &it.variables);
    let changed = variables
        .zip(&tasks.base.variables)
        .filter_map(|(variable, slot)| {
            let (source, _) = code.sources.file(variable.file as usize)?;
            let nodes = source
                .is_own()
                .then(|| changed_data(program, tasks, slot, changes))?;
            let name = code.keys.get(variable.name as usize)?;
            (!nodes.is_empty()).then(|| (name.to_string(), nodes))
        });
    changed.collect()
}

impl Worker {
    /// Returns the records in the run's input, its fields and states, and the variables of its own suspended functions.
    pub fn records(&self, program: &Program, choices: &BTreeSet<String>) -> Records {
        let mut records = Records::default();
        records.add_data(&self.core.config, choices);
        let Some(tasks) = self.tasks.as_deref() else {
            for state in self.open_states() {
                records.add_data(&state, choices);
            }
            return records;
        };
        let mut roots = Vec::from_iter(tasks.states().map(|(_, object)| object));
        roots.push(tasks.root);
        for call in tasks
            .table()
            .suspended
            .iter()
            .filter_map(|id| tasks.node(*id))
        {
            let function = call.slot(coroutine::FUNCTION).as_node();
            let function = function.and_then(|id| tasks.node(id));
            let details = function.and_then(|it| program.code().details(FunctionIndex(it.word)));
            if details.is_some_and(|it| it.origin == FileOrigin::Script) {
                let registers = call.slots.iter().skip(coroutine::REGISTERS);
                roots.extend(registers.filter_map(Slot::reference));
            }
        }
        records.add_heap(tasks, roots, choices);
        records
    }

    /// Adds the records in the first and the last rows of the run's tables, as far as they can be read.
    pub fn add_row_records(
        &self,
        records: &mut Records,
        rows: &dyn Rows,
        choices: &BTreeSet<String>,
    ) {
        const SAMPLED_ROWS: usize = 32;
        for (name, _) in self.tables() {
            for is_reversed in [false, true] {
                let selection = Selection {
                    is_reversed,
                    ..Selection::default()
                };
                let entries = (self.table_node(&name))
                    .and_then(|node| selection.first_rows(node, rows, SAMPLED_ROWS))
                    .unwrap_or_default();
                for value in entries.iter().filter_map(|it| it.row.value().ok()) {
                    records.add_data(&value, choices);
                }
            }
        }
    }

    /// Returns the names of the top-level variables of the script's own files whose data the run has changed.
    pub fn changed_module_variables(&self, program: &Program, changes: Changes) -> Vec<String> {
        let tasks = self.tasks.iter();
        let changed = tasks.flat_map(|tasks| changed_variables(program, tasks, changes));
        changed.map(|(name, _)| name).collect()
    }

    /// Gives those variables their initial data.
    pub fn revert_module_variables(&mut self, program: &Program) {
        let Some(tasks) = self.tasks.as_deref_mut() else {
            return;
        };
        let changes = changed_variables(program, tasks, Changes::All).into_iter();
        let reverted = BTreeSet::from_iter(changes.flat_map(|(_, nodes)| nodes));
        let overlay = tasks.image.overlay().iter();
        let kept = overlay.filter(|(index, _)| !reverted.contains(index));
        let kept = kept.map(|(index, node)| (*index, HeapNode::clone(node)));
        let nodes = tasks.image.nodes().cloned().collect();
        tasks.image = tasks.image.with_nodes(nodes, kept.collect());
    }
}
