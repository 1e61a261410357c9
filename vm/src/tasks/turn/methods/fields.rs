//! Lets `runtime/api/progress` read and set the instance's fields and the variables that a step's function assigns, so
//! that the retry of a dead letter can skip the step.
//!
//! A completed step that must run again does so in turns of its own. A turn works on copies of the nodes that it writes,
//! so the stored heap still has the fields as they were, and the step's changes can be undone.

use std::collections::BTreeSet;

use crate::tasks::turn::Scheduler;
use crate::tasks::turn::tries::property;
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::{scope, symbol};
use js::image::{Attributes, Class, Entry, HeapNode, Slot};
use js::machine::standard::Completion;

fn fields_of(instance: &HeapNode) -> impl Iterator<Item = &Entry> {
    let all = instance.properties.iter();
    all.filter(|it| !it.attributes().has(Attributes::ACCESSOR))
}

impl<'p> Scheduler<'_, 'p> {
    /// Returns the keys and the values of the instance's fields, including the private ones.
    pub(super) fn fields(&self) -> Vec<(Slot, Slot)> {
        let all = fields_of(self.machine.node(self.changes.root));
        all.map(|it| (it.key.clone(), it.value.clone())).collect()
    }

    pub(super) fn field_name(&self, key: &Slot) -> Slot {
        match key.reference() {
            Some(private) => self.machine.node(private).slot(symbol::DESCRIPTION).clone(),
            None => key.clone(),
        }
    }

    /// Implements the operation `fields`.
    pub(crate) fn field_values(&mut self) -> Completion<'p> {
        let values: Vec<Slot> = self.fields().into_iter().map(|(_, it)| it).collect();
        self.machine.spend(values.len() as u64)?;
        self.machine.array_of(values).map(Value::Node)
    }

    /// Implements the operation `initialFields`.
    pub(crate) fn initial_field_values(&mut self) -> Completion<'p> {
        let method = self.handler_of(self.machine.state.scope);
        let stored = self.setting.tasks.and_then(|it| it.node(it.root));
        let Some(instance) =
            stored.filter(|_| method.is_some() && method == self.changes.new_handler)
        else {
            return Ok(Value::Undefined);
        };
        let values: Vec<Slot> = fields_of(instance).map(|it| it.value.clone()).collect();
        self.machine.spend(values.len() as u64)?;
        self.machine.array_of(values).map(Value::Node)
    }

    /// Implements the operation `fieldNames`.
    pub(crate) fn field_names(&mut self) -> Completion<'p> {
        let fields = self.fields();
        let names: Vec<Slot> = fields.iter().map(|(key, _)| self.field_name(key)).collect();
        self.machine.spend(names.len() as u64)?;
        self.machine.array_of(names).map(Value::Node)
    }

    /// Implements the operation `setField`.
    pub(crate) fn set_named_field(&mut self, name: Value<'p>, value: Value<'p>) {
        let name = Slot::from(name);
        let mut keys = self.fields().into_iter().map(|(key, _)| key);
        let Some(key) = keys.find(|key| self.field_name(key) == name) else {
            return;
        };
        let instance = self.machine.node_mut(self.changes.root);
        if let Some(field) = instance.properties.value_mut(&key) {
            *field = value.into();
        }
    }

    /// Returns the names and the nodes of the variables that a function shares with the call that has created it.
    fn shared_variables(&self, function: Value<'p>) -> Vec<(Slot, HeapId)> {
        let code = self.machine.code;
        let closure = self.machine.node_of(&function, Class::Closure);
        let closure = closure.map(|id| self.machine.node(id));
        let details = closure.and_then(|it| code.details(FunctionIndex(it.word)));
        let Some((closure, details)) = closure.zip(details) else {
            return Vec::new();
        };
        let first_own = self.machine.heap.nodes.base().nodes.len() as u32;
        let captures = details.captures.iter().zip(closure.slots.iter());
        let variables = captures.filter_map(|(name, slot)| match slot {
            Slot::Variable(id) if id.index() >= first_own => {
                Some((Slot::from(code.keys.get(*name as usize)?.clone()), *id))
            }
            _ => None,
        });
        variables.collect()
    }

    /// Implements the operation `variables`.
    pub(crate) fn variables_of(&mut self, function: Value<'p>) -> Completion<'p> {
        let mut all = Vec::new();
        for (name, variable) in self.shared_variables(function) {
            let value = self.machine.node(variable).slot(0).clone();
            // Reading a variable before its declaration must remain an error.
            if value != Slot::Empty {
                all.push(Slot::from(self.machine.array_of(vec![name, value])?));
            }
        }
        self.machine.array_of(all).map(Value::Node)
    }

    /// Implements the operation `setVariable`.
    pub(crate) fn set_variable(&mut self, function: Value<'p>, name: Value<'p>, value: Value<'p>) {
        let name = Slot::from(name);
        let mut variables = self.shared_variables(function).into_iter();
        if let Some((_, variable)) = variables.find(|(other, _)| *other == name) {
            self.machine.node_mut(variable).set_slot(0, value);
        }
    }

    /// Notes whether the timer of this turn continues a step that is being repeated.
    pub(crate) fn note_repeated_step(&mut self, timer_scope: Option<HeapId>) {
        if !self.accounts_for_methods() || self.ledger().messages.is_empty() {
            return;
        }
        let machine = &*self.machine;
        let mut tasks = machine.scopes_from(timer_scope);
        let task = tasks.find_map(|id| machine.node(id).slot(scope::TASK).as_node());
        let step = task.and_then(|task| property(machine, task, "step")?.as_node());
        let repetition = step.and_then(|step| property(machine, step, "repetition")?.as_node());
        self.changes.methods.repeating_retry =
            repetition.and_then(|it| property(machine, it, "retry")?.as_node());
    }

    /// Returns whether a node holds data of the script. The state of a package's client or queue must stay consistent with
    /// the work that it is doing.
    fn is_own_data(&self, node: &HeapNode) -> bool {
        let constructor = node
            .prototype
            .and_then(|prototype| property(self.machine, prototype, "constructor")?.as_node());
        let constructor = constructor.map(|id| self.machine.node(id));
        let details = constructor
            .filter(|it| it.class == Class::Closure)
            .and_then(|it| self.machine.code.details(FunctionIndex(it.word)));
        let is_data = matches!(
            node.class,
            Class::Object
                | Class::Array
                | Class::Date
                | Class::Map
                | Class::Set
                | Class::TypedArray
                | Class::DataView
                | Class::ArrayBuffer
        );
        node.class == Class::Table
            || is_data && details.is_none_or(|it| it.origin == FileOrigin::Script)
    }

    /// Undoes this turn's changes to the fields and to the data that they hold, if it has repeated a step. Nodes are
    /// numbered by age, and those that the retry has created lack the changes of the first execution.
    pub(crate) fn revert_fields(&mut self) -> Result<(), Trap> {
        let retry = self.changes.methods.repeating_retry.take();
        let Some((stored, retry)) = self.setting.tasks.zip(retry) else {
            return Ok(());
        };
        let written: BTreeSet<u32> = self.machine.heap.nodes.written_indices().collect();
        let mut seen = BTreeSet::from([stored.root.index()]);
        let mut pending = vec![stored.root];
        while let Some(id) = pending.pop() {
            let Some(before) = stored.node(id).filter(|it| self.is_own_data(it)) else {
                continue;
            };
            let mut references = 1;
            before.for_each_reference(|next| {
                references += 1;
                if Some(next) != before.prototype && seen.insert(next.index()) {
                    pending.push(next);
                }
            });
            self.machine.spend_on_scan(4 * references)?;
            if id == stored.root {
                // Its flags belong to the scheduler.
                self.machine.node_mut(id).properties = before.properties.clone();
            } else if id.index() < retry.index() && written.contains(&id.index()) {
                *self.machine.node_mut(id) = before.clone();
            }
        }
        Ok(())
    }
}
