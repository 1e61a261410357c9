//! Finds the fields that still have the value of their initialiser, by running that again on a copy of the heap.

use std::collections::BTreeSet;

use super::super::fingerprint::fingerprint;
use super::super::plan::{BRAND, TaskPlan};
use super::super::script::Unit;
use super::origins::Initialiser;
use crate::program::WorkerDefinition;
use crate::protocol::TurnContext;
use crate::tasks::Tasks;
use js::data::value::{HeapId, Value};
use js::image::Key;
use js::machine::Machine;
use js::machine::host::PureHost;
use js::text::Text;

/// The fields of the worker's object that a move removes, and whose initialisers would give them their values again.
#[derive(Default)]
pub(in super::super) struct InitialFields {
    pub(in super::super) names: BTreeSet<String>,
    pub(in super::super) instructions: u64,
}

struct StoredField<'a> {
    object: HeapId,
    name: &'a str,
    key: Key,
    initialiser: HeapId,
}

impl InitialFields {
    /// An initialiser that needs the time, randomness or the script API fails, so its value counts as data.
    pub(in super::super) fn of(
        old: Unit<'_>,
        worker: &WorkerDefinition,
        plan: &TaskPlan,
        tasks: &Tasks,
        context: &TurnContext<'_>,
    ) -> InitialFields {
        let prototype = tasks.node(tasks.root).and_then(|root| root.prototype);
        let classes = plan
            .classes
            .iter()
            .filter(|class| Some(class.prototype) == prototype);
        let host = PureHost(context.semantics);
        let mut found = InitialFields::default();
        for (name, private_name) in classes.flat_map(|class| &class.removed) {
            let Some(initialiser) = Initialiser::of(old, worker, name).filter(|_| name != BRAND)
            else {
                continue;
            };
            let field = StoredField {
                object: tasks.root,
                name,
                key: private_name.map_or_else(|| Key::from(name.as_str()), Key::symbol),
                initialiser: initialiser.closure,
            };
            let memory = old.program.pool.take();
            {
                let mut machine = Machine::with(
                    old.code.built_ins(),
                    old.code,
                    &host,
                    context.limits,
                    &memory,
                    context.semantics,
                );
                machine.load_image(&tasks.image);
                if field.is_initial(&mut machine, old) {
                    found.names.insert(name.clone());
                }
                found.instructions += machine.used().instructions;
            }
            old.program.pool.give_back(memory);
        }
        found
    }
}

impl StoredField<'_> {
    fn fingerprint(&self, machine: &Machine<'_>, unit: Unit<'_>) -> Option<u64> {
        let entry = machine.node(self.object).properties.get(self.key.slot())?;
        Some(fingerprint(machine, unit, &entry.value))
    }

    fn is_initial(&self, machine: &mut Machine<'_>, unit: Unit<'_>) -> bool {
        let stored = self.fingerprint(machine, unit);
        machine
            .node_mut(self.object)
            .properties
            .remove(self.key.slot());
        let name = machine.text(Text::from(self.name));
        let receiver = Value::Node(self.object);
        let result = machine.call_with_receiver(&Value::Node(self.initialiser), &receiver, &[name]);
        result.is_ok() && self.fingerprint(machine, unit) == stored
    }
}
