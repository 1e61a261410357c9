//! Lists the kinds of record that a run holds, for the rehearsal of a deploy.

use std::collections::BTreeSet;

use super::Worker;
use crate::program::Program;
use crate::tasks::Tasks;
use js::bytecode::standard::FileOrigin;
use js::data::value::HeapId;
use js::data::{Data, FunctionIndex};
use js::image::layout::coroutine;
use js::image::{Class, Intrinsic, Key, Slot, view};
use js::observation::{KEYS_MAX, Shape, shape_of};
use js::text::Text;

/// Objects whose keys are data would otherwise each add a shape.
const SHAPES_MAX: usize = 256;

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
                        let is_own_field =
                            id == tasks.root && Key::of_entry(&entry.key).is_private();
                        if is_own_field || !matches!(entry.key, Slot::Symbol(_)) {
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

    /// Returns the top-level variables of the script's own files that hold plain data, and that the run has changed.
    pub fn changed_module_variables(&self, program: &Program) -> BTreeSet<String> {
        let (code, Some(tasks)) = (program.code(), self.tasks.as_deref()) else {
            return BTreeSet::new();
        };
        let initial = |id: HeapId| tasks.base.nodes.get(id.index() as usize);
        let is_changed = |slot: &Slot| {
            let before = match slot {
                Slot::Variable(id) => initial(*id).map_or(slot, |variable| variable.slot(0)),
                value => value,
            };
            let now = tasks.value_of(slot);
            // The object of any other class, such as a client, is meant to be created again.
            let is_plain = now
                .as_node()
                .and_then(|id| tasks.node(id))
                .is_none_or(|node| {
                    matches!(
                        node.class,
                        Class::Array | Class::Map | Class::Set | Class::Date
                    ) || node.class == Class::Object
                        && node.prototype == Some(Intrinsic::ObjectPrototype.id())
                });
            is_plain && tasks.view(now).encode() != view(&initial, before).encode()
        };
        let variables = code
            .standard
            .iter()
            .flat_map(|standard| &standard.variables);
        let own = variables
            .zip(&tasks.base.variables)
            .filter(|(variable, slot)| {
                let file = code.sources.file(variable.file as usize);
                !slot.is_empty()
                    && file.is_some_and(|(source, _)| source.is_own())
                    && is_changed(slot)
            });
        own.filter_map(|(variable, _)| Some(code.keys.get(variable.name as usize)?.to_string()))
            .collect()
    }
}
