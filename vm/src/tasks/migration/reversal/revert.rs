//! Runs the `revert` functions, in the program that the run leaves. They have no time, randomness or script API.

use std::sync::Arc;

use super::super::plan::{BRAND, Converter, Reversal, Revert, StateMove, TaskPlan};
use super::super::script::Unit;
use super::graph::{holder_key, holder_of};
use crate::protocol::TurnContext;
use crate::protocol::migration::Blocker;
use crate::tasks::Tasks;
use crate::tasks::table::State;
use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::coroutine;
use js::image::{Attributes, Class, HeapNode, Key, Table};
use js::machine::Machine;
use js::machine::host::PureHost;

/// The slot of the holder of the worker's object in which the result of `revert` passes to the other program.
pub(super) const RESULT: usize = 0;

/// Describes a problem with reverting from a version, and the remedy that needs nothing of the deployed code.
pub(super) fn refusal(problem: &str, version: u32) -> Blocker {
    Blocker::Failed(format!(
        "{problem}; deploy the earlier code with `version: {}` and `migrate: (old, from) => from === {version} ? \
         {{ /* the fields, converted back */ }} : old`",
        version.saturating_add(1)
    ))
}

/// Converts the fields and the states of a run. Returns the number of instructions.
pub(super) fn run(
    old: Unit<'_>,
    plan: &TaskPlan,
    reversal: &Reversal,
    tasks: &mut Tasks,
    context: &TurnContext<'_>,
) -> Result<u64, Blocker> {
    if reversal.revert.is_none() && reversal.states.is_empty() {
        return Ok(0);
    }
    let before = tasks.clone();
    let host = PureHost(context.semantics);
    let memory = old.program.pool.take();
    let result = {
        let mut machine = Machine::with(
            old.code.built_ins(),
            old.code,
            &host,
            context.limits,
            &memory,
            context.semantics,
        );
        machine.load_image(&before.image);
        match convert(&mut machine, old, plan, reversal, &before) {
            Ok(()) => {
                let table = tasks.table.as_mut();
                let mut roots = table
                    .map(|table| Arc::make_mut(table).roots())
                    .unwrap_or_default();
                roots.push(&mut tasks.root);
                let instructions = machine.used().instructions;
                tasks.image = std::mem::take(&mut machine.heap.nodes).commit(&mut roots, u64::MAX);
                Ok(instructions)
            }
            Err(trap) => Err(Blocker::Failed(format!(
                "`revert` has failed: {}; deploy the earlier code with a higher `version`, and convert the state back \
                 in `migrate`",
                machine.script_error(trap).message
            ))),
        }
    };
    old.program.pool.give_back(memory);
    result
}

fn convert(
    machine: &mut Machine<'_>,
    old: Unit<'_>,
    plan: &TaskPlan,
    reversal: &Reversal,
    tasks: &Tasks,
) -> Result<(), Trap> {
    if let Some(revert) = &reversal.revert {
        convert_fields(machine, plan, revert, tasks.root)?;
    }
    for state in &tasks.table().states {
        let found = reversal.states.iter().find(|(at, _)| {
            let change = plan.states.get(*at as usize);
            change.is_some_and(|change| applies(change, old, tasks, state))
        });
        for converter in found.into_iter().flat_map(|(_, converters)| converters) {
            convert_state(machine, state.object, *converter)?;
        }
    }
    if !machine.state.events.is_empty() || machine.run_job()? {
        return Err(misuse("it starts asynchronous work"));
    }
    Ok(())
}

fn misuse(message: &str) -> Trap {
    Trap::fatal(codes::BAD_OPTION, message.to_owned())
}

fn convert_fields(
    machine: &mut Machine<'_>,
    plan: &TaskPlan,
    revert: &Revert,
    root: HeapId,
) -> Result<(), Trap> {
    // A `migrate` that spreads its argument leaves the former fields behind, with values that have become stale.
    let prototype = machine.node(root).prototype;
    let classes = plan
        .classes
        .iter()
        .filter(|class| Some(class.prototype) == prototype);
    for former in classes.flat_map(|class| &class.fields) {
        if revert.fields.iter().all(|field| field.name != former.name) {
            machine
                .node_mut(root)
                .properties
                .remove(Key::from(former.name.as_str()).slot());
        }
    }
    let mut fields = HeapNode::object(Table::new());
    for entry in machine.node(root).properties.iter() {
        let field = revert
            .fields
            .iter()
            .find(|field| *field.key().slot() == entry.key);
        let key = field.map_or_else(
            || Key::of_entry(&entry.key),
            |field| Key::from(field.name.as_str()),
        );
        if !key.is_private() && !key.is(BRAND) && !entry.attributes().has(Attributes::ACCESSOR) {
            fields
                .properties
                .insert(key.slot(), entry.value.clone(), Attributes::ALL);
        }
    }
    let arguments = [
        Value::Node(machine.allocate(fields)?),
        Value::number(f64::from(revert.version)),
    ];
    let result = machine.call(&Value::Node(revert.function), &arguments)?;
    let holder = match holder_of(machine.node(root)) {
        Some(holder) => holder,
        None => machine.allocate(HeapNode::new(Class::Record, None))?,
    };
    machine.set_field(holder, RESULT, result);
    machine.insert(root, holder_key(), holder, Attributes::WRITABLE)
}

/// A state without a name is recognised by the variable that holds it.
fn applies(change: &StateMove, old: Unit<'_>, tasks: &Tasks, state: &State) -> bool {
    let is_held_by = |(function, slot): (u32, u16)| {
        tasks.image.nodes().any(|call| {
            let register = call.slot(coroutine::REGISTERS + usize::from(slot));
            old.wait_of(tasks, call)
                .is_some_and(|(waiting, _)| waiting == function)
                && tasks.value_of(register).as_node() == Some(state.object)
        })
    };
    change.name == state.name
        && change.version == Some(state.version)
        && (state.name.is_some() || change.variable.is_some_and(is_held_by))
}

/// Converts a state in place, because variables and closures refer to its object.
fn convert_state(
    machine: &mut Machine<'_>,
    object: HeapId,
    converter: Converter,
) -> Result<(), Trap> {
    let function = match converter {
        Converter::Node(id) => Value::Node(id),
        Converter::Function(function) => machine.new_closure(function, Vec::new())?,
    };
    let copy = machine.allocate(machine.node(object).clone())?;
    let result = machine.call(&function, &[Value::Node(copy)])?;
    let node = result.as_node().map(|id| machine.node(id).clone());
    let node = node.filter(|node| !result.is_function() && node.class != Class::Promise);
    let mut node = node.ok_or_else(|| misuse("it must return the earlier state as an object"))?;
    // Marks all parts as modified, so that the commit finds the nodes that they refer to.
    node.rewrite(|_| {});
    *machine.node_mut(object) = node;
    Ok(())
}
