//! Completes a relinked heap: creates new variables, initialises new fields, and converts states.
//!
//! The code that runs here can have no effect outside the heap, so a dry run can run it too.

use std::collections::BTreeMap;

use super::conversion::ConversionCheck;
use super::fresh::{Fragments, MigrationHost};
use super::plan::{BRAND, ClassMove, Converter, Field, FrameMove, Source, TaskPlan};
use super::relink::{Heap, Instance, missing_capture};
use super::replayed::{self, Replayed};
use super::reversal;
use super::script::{Script, Unit};
use crate::functions::RunHost;
use crate::protocol::migration::{AcceptedRisks, Blocker};
use crate::protocol::{RunCore, TurnContext, Used};
use crate::tasks::table::State;
use js::bytecode::CaptureSource;
use js::data::Symbolic;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::coroutine;
use js::image::{Attributes, Class, HeapNode, Intrinsic, Key, Slot};
use js::machine::Machine;
use js::machine::host::Host;
use js::machine::host::PureHost;

enum Failure {
    Trap(Trap),
    Blocker(Blocker),
}

impl From<Trap> for Failure {
    fn from(trap: Trap) -> Failure {
        Failure::Trap(trap)
    }
}

impl From<Blocker> for Failure {
    fn from(blocker: Blocker) -> Failure {
        Failure::Blocker(blocker)
    }
}

/// Returns whether a field replaces one of the same name without taking its value.
fn is_transient(class: &ClassMove, field: &Field) -> bool {
    field.is_new
        && field.renames.is_none()
        && class.removed.iter().any(|(name, _)| *name == field.name)
}

/// Fails if the objects of a class cannot take its new fields. `has` tells whether an object has a field.
fn check_class(
    class: &ClassMove,
    accepted: AcceptedRisks,
    has: impl Fn(&str) -> bool,
) -> Result<(), Blocker> {
    let describe = |name: &str| format!("the field `{name}` of `{}`", class.name);
    let is_renamed = |name: &String| {
        class.fields.iter().any(|field| {
            field.renames.as_ref() == Some(name)
                || field.name == *name && is_transient(class, field)
        })
    };
    let lost = class
        .removed
        .iter()
        .find(|(name, _)| name != BRAND && has(name) && !is_renamed(name));
    match (lost, class.assigned.iter().find(|name| !has(name))) {
        (Some((name, _)), _) if !accepted.lost => Err(Blocker::Lost(describe(name))),
        (_, Some(name)) if !accepted.shape => Err(Blocker::Field(describe(name))),
        _ => Ok(()),
    }
}

/// Fails if a change to a class or a state blocks the runs that have such an object.
pub(super) fn check_data(plan: &TaskPlan, old: &Script<'_>) -> Result<(), Blocker> {
    // In a rollback, that depends on the result of `revert` and on what each run has set aside.
    for class in plan.classes.iter().filter(|_| plan.reversal.is_none()) {
        let constructor = old
            .unit
            .node(class.prototype)
            .and_then(|prototype| prototype.properties.get(&"constructor".into()));
        let function = constructor.and_then(|entry| old.unit.function_of(entry.value.as_node()?));
        let is_converted = plan.conversion.is_some() && function == old.main();
        if !is_converted && !function.is_some_and(|function| old.is_of_other_worker(function)) {
            check_class(class, plan.accepted, |name| {
                class.removed.iter().any(|(removed, _)| removed == name)
            })?;
        }
    }
    plan.states
        .iter()
        .try_for_each(|state| state.change.clone().map(drop))
}

pub(super) fn complete(
    new: Unit<'_>,
    plan: &TaskPlan,
    heap: &mut Heap<'_>,
    core: &RunCore,
    replayed: Option<Replayed<'_>>,
    check: Option<&ConversionCheck<'_>>,
    context: &TurnContext<'_>,
) -> Result<Used, Blocker> {
    let image = std::mem::take(&mut heap.image);
    let (host, memory) = (PureHost(context.semantics), new.program.pool.take());
    let full_host = MigrationHost::new(new.program, core, context);
    let fragments = Fragments::of(new, heap);
    let result = {
        let mut machine = Machine::with(
            new.code.built_ins(),
            new.code,
            match &full_host {
                Some(full_host) => full_host,
                None => &host,
            },
            context.limits,
            &memory,
            context.semantics,
        );
        machine.load_image(&image);
        let addresses = RunHost::new(core, context);
        let addresses = [Symbolic::Itself, Symbolic::Outbox]
            .map(|name| Value::of(&addresses.resolve(name).unwrap_or_default()).into());
        let mut completer = Completer {
            machine: &mut machine,
            new,
            plan,
            core,
            replayed,
            calls: BTreeMap::new(),
            addresses,
            fragments: &fragments,
        };
        match completer.run(heap, check) {
            Ok(()) => {
                let mut roots = heap.table.roots();
                roots.push(&mut heap.root);
                let used = machine.used();
                heap.image = std::mem::take(&mut machine.heap.nodes).commit(&mut roots, u64::MAX);
                // Copying the heap counts too, so that a shard migrates fewer large instances at a time.
                let instructions = used.instructions + image.stored_bytes() / 8;
                Ok(Used {
                    instructions,
                    allocated_bytes: used.allocated_bytes,
                })
            }
            Err(Failure::Blocker(blocker)) => Err(blocker),
            Err(Failure::Trap(trap)) => Err(describe_trap(&mut machine, trap)),
        }
    };
    new.program.pool.give_back(memory);
    result
}

fn describe_trap(machine: &mut Machine<'_>, trap: Trap) -> Blocker {
    let error = machine.script_error(trap);
    let at = error
        .stack
        .first()
        .map(|frame| format!(" at {}:{}", frame.file, frame.line));
    Blocker::Failed(format!(
        "{}: {}{}",
        error.code,
        error.message,
        at.unwrap_or_default()
    ))
}

struct Completer<'a, 'p> {
    machine: &'a mut Machine<'p>,
    new: Unit<'a>,
    plan: &'a TaskPlan,
    core: &'a RunCore,
    replayed: Option<Replayed<'a>>,
    /// The number of completed calls at each wait.
    calls: BTreeMap<(u32, u32), usize>,
    /// The worker's own address, and its outbox.
    addresses: [Slot; 2],
    fragments: &'p Fragments,
}

impl<'p> Completer<'_, 'p> {
    fn run(
        &mut self,
        heap: &mut Heap<'_>,
        check: Option<&ConversionCheck<'_>>,
    ) -> Result<(), Failure> {
        // The worker's function comes first, because the closures of other calls may need its new variables.
        let (main, others): (Vec<_>, Vec<_>) = heap
            .frames
            .iter()
            .copied()
            .partition(|(call, _)| Some(*call) == heap.main);
        for (call, frame) in main {
            self.frame(call, frame, &mut heap.table.states)?;
        }
        for (closure, at, slot) in &heap.captures {
            let value = heap.main.and_then(|main| {
                self.machine
                    .node(main)
                    .slots
                    .get(coroutine::REGISTERS + usize::from(*slot))
            });
            let value = value.filter(|value| !value.is_empty()).cloned();
            let value = value
                .ok_or_else(|| missing_capture(self.new, self.machine.node(*closure).word, *at))?;
            self.machine.set_field(*closure, *at, value);
        }
        for (call, frame) in others {
            self.frame(call, frame, &mut heap.table.states)?;
        }
        let conversion = self.plan.conversion;
        let (converted, others): (Vec<_>, Vec<_>) = heap
            .instances
            .iter()
            .partition(|instance| conversion.is_some() && instance.object == heap.root);
        let unfit = self.instances(&others)?;
        if let Some((migrate, version)) = conversion {
            let unknown = || {
                Blocker::Incompatible(
                    "the constructor has returned an object of another class".to_owned(),
                )
            };
            let instance = converted.first().ok_or_else(unknown)?;
            self.convert_checked(instance, migrate, version, check)?;
        }
        for (object, blocker) in self.check_repairs(&unfit)? {
            *self.machine.node_mut(object) = heap.placeholder(blocker);
        }
        for (at, change) in &heap.states {
            let (version, converter) = change.change.clone()?;
            if let Some(state) = heap.table.states.get_mut(*at) {
                self.convert_state(state, converter)?;
                state.version = version;
            }
        }
        heap.is_converted |=
            !heap.instances.is_empty() || !heap.states.is_empty() || !heap.frames.is_empty();
        if !self.machine.state.events.is_empty() || self.machine.run_job()? {
            return Err(Blocker::Failed(
                "a new field or a `migrate` function starts asynchronous work".to_owned(),
            )
            .into());
        }
        Ok(())
    }

    /// Gives a suspended call its new variables. Closures come last, because they copy the others.
    fn frame(
        &mut self,
        call: HeapId,
        frame: &FrameMove,
        states: &mut Vec<State>,
    ) -> Result<(), Failure> {
        let mut registers: Vec<_> = (coroutine::REGISTERS..)
            .zip(frame.registers.iter().flatten())
            .collect();
        registers.sort_by_key(|(_, register)| match &register.source {
            Source::Closure(_) => u32::MAX,
            Source::Computed(range) => range.end,
            _ => 0,
        });
        let count = self
            .calls
            .entry((frame.function, frame.instruction))
            .or_default();
        let nth = std::mem::replace(count, *count + 1);
        for (at, register) in registers {
            let slot = (at - coroutine::REGISTERS) as u16;
            let replayed = replayed::value_of(
                self.replayed,
                self.new,
                (frame, nth),
                (slot, &register.source),
            )?;
            let value: Slot = match &register.source {
                Source::Uninitialised | Source::Old(..) | Source::Completion(_) => continue,
                Source::Literal(data) => {
                    self.machine.thaw(replayed.as_ref().unwrap_or(data))?.into()
                }
                Source::Computed(range) if replayed.is_none() => self
                    .fragments
                    .run(self.machine, call, frame.function, range)?
                    .into(),
                Source::Replayed | Source::Computed(_) => {
                    self.machine.thaw(&replayed.unwrap_or_default())?.into()
                }
                Source::Config => self.machine.thaw(&self.core.config)?.into(),
                Source::Itself => self.addresses[0].clone(),
                Source::Outbox => self.addresses[1].clone(),
                Source::Closure(function) => self.closure(call, *function)?,
                Source::State(data, name, version) => {
                    let object = self.machine.thaw(replayed.as_ref().unwrap_or(data))?;
                    let object = self.machine.require_node(&object, "a state")?;
                    if name.is_some() && states.iter().any(|state| state.name == *name) {
                        return Err(Blocker::AmbiguousState(format!(
                            "the state `{}`",
                            name.as_deref().unwrap_or_default()
                        ))
                        .into());
                    }
                    states.push(State {
                        name: name.clone(),
                        object,
                        version: *version,
                    });
                    object.into()
                }
            };
            let place = (call, frame, slot);
            let value = reversal::returning_variable(self.machine, self.new, place, value, states);
            match self.machine.node(call).slot(at) {
                Slot::Variable(variable) => self.machine.set_field(*variable, 0, value),
                _ => self.machine.set_field(call, at, value),
            }
        }
        Ok(())
    }

    /// Creates a closure as the suspended call would have.
    fn closure(&mut self, call: HeapId, function: u32) -> Result<Slot, Failure> {
        let call = self.machine.node(call);
        let outer = call
            .slot(coroutine::FUNCTION)
            .as_node()
            .map(|outer| self.machine.node(outer));
        let sources = self
            .new
            .function(function)
            .into_iter()
            .flat_map(|(code, _)| &code.captures);
        let captures = sources.enumerate().map(|(at, source)| {
            let slot = match *source {
                CaptureSource::Slot(slot) => {
                    call.slots.get(coroutine::REGISTERS + usize::from(slot))
                }
                CaptureSource::Capture(capture) => {
                    outer.and_then(|outer| outer.slots.get(usize::from(capture)))
                }
            };
            slot.filter(|slot| !slot.is_empty())
                .cloned()
                .ok_or_else(|| missing_capture(self.new, function, at))
        });
        let captures = captures.collect::<Result<_, _>>()?;
        Ok(self.machine.new_closure(function, captures)?.into())
    }

    fn has(&self, object: HeapId, field: &Field) -> bool {
        self.machine
            .node(object)
            .properties
            .get(field.key().slot())
            .is_some()
    }

    fn define(&mut self, object: HeapId, field: &Field, value: Slot) -> Result<(), Trap> {
        let attributes = field
            .private_name
            .map_or(Attributes::ALL, |_| Attributes::WRITABLE);
        self.machine.insert(object, field.key(), value, attributes)
    }

    fn initialise(&mut self, object: HeapId, field: &Field) -> Result<(), Trap> {
        let Some(initialiser) = field.initialiser.filter(|_| !self.has(object, field)) else {
            return Ok(());
        };
        let name = self.machine.text(js::text::Text::from(field.name.as_str()));
        self.machine
            .call_with_receiver(&Value::Node(initialiser), &Value::Node(object), &[name])
            .map(drop)
    }

    /// Gives a new field its initial value, or the one that a rollback has set aside.
    fn add_field(&mut self, object: HeapId, field: &Field) -> Result<(), Failure> {
        if self.has(object, field) {
            return Ok(());
        }
        self.initialise(object, field)?;
        let initial = self.machine.node(object).properties.get(field.key().slot());
        let initial = initial.map(|entry| entry.value.clone()).unwrap_or_default();
        reversal::check_return(self.machine, object, &field.name, &initial)?;
        if let Some(value) =
            reversal::returning(self.machine, self.new, object, &field.name, &initial)
        {
            self.define(object, field, value)?;
        }
        Ok(())
    }

    fn instance(
        &mut self,
        Instance {
            object,
            class,
            removed,
        }: &Instance<'_>,
    ) -> Result<(), Failure> {
        let has = |name: &str| {
            removed.iter().any(|(other, _)| *other == name)
                || class
                    .fields
                    .iter()
                    .any(|field| field.name == name && self.has(*object, field))
        };
        check_class(class, self.plan.accepted, has)?;
        for field in class.fields.iter().filter(|field| field.is_new) {
            match removed
                .iter()
                .find(|(name, _)| field.renames.as_deref() == Some(*name))
            {
                Some((_, value)) => self.define(*object, field, value.clone())?,
                None => self.add_field(*object, field)?,
            }
        }
        Ok(())
    }

    /// Gives objects their new fields. Returns those that `migrate` must repair or replace, for which they keep their
    /// removed fields as plain properties.
    fn instances<'i, 'c>(
        &mut self,
        all: &[&'i Instance<'c>],
    ) -> Result<Vec<&'i Instance<'c>>, Failure> {
        let can_repair =
            self.plan.conversion.is_some() && self.machine.semantics.initialises_in_migrations();
        let mut unfit = Vec::new();
        for &instance in all {
            match self.instance(instance) {
                Err(Failure::Blocker(_)) if can_repair => {
                    for (name, value) in &instance.removed {
                        self.machine.insert(
                            instance.object,
                            *name,
                            value.clone(),
                            Attributes::ALL,
                        )?;
                    }
                    unfit.push(instance);
                }
                other => other?,
            }
        }
        Ok(unfit)
    }

    /// Completes the objects that `migrate` has repaired. Returns the others, which must have become unreachable.
    fn check_repairs(
        &mut self,
        unfit: &[&Instance<'_>],
    ) -> Result<Vec<(HeapId, Blocker)>, Failure> {
        let mut blocked = Vec::new();
        for &instance in unfit {
            let properties = &mut self.machine.node_mut(instance.object).properties;
            let mut removed = Vec::new();
            for (name, _) in &instance.removed {
                let key = Key::from(*name);
                removed.extend(
                    properties
                        .get(key.slot())
                        .map(|entry| (*name, entry.value.clone())),
                );
                properties.remove(key.slot());
            }
            match self.instance(&Instance {
                removed,
                ..*instance
            }) {
                Err(Failure::Blocker(blocker)) => blocked.push((instance.object, blocker)),
                other => other?,
            }
        }
        Ok(blocked)
    }

    /// Calls a `migrate` function, and returns the properties of its result.
    fn call_migrate(
        &mut self,
        migrate: Value<'p>,
        old: HeapId,
        version: u32,
    ) -> Result<HeapNode, Failure> {
        let result = self.machine.call(
            &migrate,
            &[Value::Node(old), Value::number(f64::from(version))],
        )?;
        match result.as_node().map(|id| self.machine.node(id)) {
            Some(node) if !result.is_function() && node.class != Class::Promise => Ok(node.clone()),
            _ => Err(Blocker::Failed(
                "`migrate` must return the new state as an object".to_owned(),
            )
            .into()),
        }
    }

    /// Moves the fields of an object to a plain one.
    fn take_fields(
        &mut self,
        object: HeapId,
        class: &ClassMove,
        removed: &[(&str, Slot)],
    ) -> Result<HeapId, Trap> {
        let private = || class.private_fields();
        let mut old = HeapNode::new(Class::Object, Some(Intrinsic::ObjectPrototype.id()));
        let properties = &mut self.machine.node_mut(object).properties;
        properties.retain(|entry| {
            let field = private().find(|field| *field.key().slot() == entry.key);
            let key = field.map_or_else(|| entry.key.clone(), |field| field.name.as_str().into());
            let is_hidden = Key::of_entry(&key).is_private();
            if !is_hidden {
                old.properties.insert(
                    &key,
                    entry.value.clone(),
                    field.map_or(entry.attributes(), |_| Attributes::ALL),
                );
            }
            is_hidden
        });
        for (name, value) in removed.iter().filter(|(name, _)| *name != BRAND) {
            old.properties
                .insert(Key::from(*name).slot(), value.clone(), Attributes::ALL);
        }
        self.machine.allocate(old)
    }

    fn convert_checked(
        &mut self,
        instance: &Instance<'_>,
        migrate: HeapId,
        version: u32,
        check: Option<&ConversionCheck<'_>>,
    ) -> Result<(), Failure> {
        let Some(check) = check else {
            return self.convert_instance(instance, migrate, version).map(drop);
        };
        let kept = check.observe(self.machine, instance);
        let initialised = self.convert_instance(instance, migrate, version)?;
        check.check_kept(self.machine, instance, &kept)?;
        Ok(check.check_dropped(self.machine, instance, &initialised)?)
    }

    /// Converts the worker's object. `migrate` gets and returns its fields, the private ones under names such as `#id`.
    /// Returns the fields that had to be initialised.
    fn convert_instance<'c>(
        &mut self,
        Instance {
            object,
            class,
            removed,
        }: &Instance<'c>,
        migrate: HeapId,
        version: u32,
    ) -> Result<Vec<&'c Field>, Failure> {
        let private = || class.private_fields();
        let mut removed = removed.to_vec();
        removed.retain(|(name, _)| {
            !class
                .fields
                .iter()
                .any(|it| it.name == *name && is_transient(class, it))
        });
        let old = self.take_fields(*object, class, &removed)?;
        let result = self.call_migrate(Value::Node(migrate), old, version)?;
        for entry in result.properties.iter() {
            match private().rfind(|field| Key::of_entry(&entry.key).is(&field.name)) {
                Some(field) => self.define(*object, field, entry.value.clone())?,
                None => self.machine.insert(
                    *object,
                    Key::of_entry(&entry.key),
                    entry.value.clone(),
                    entry.attributes(),
                )?,
            }
        }
        let mut initialised = Vec::new();
        // A field that the result omits keeps its value, or is initialised if it is new.
        for field in &class.fields {
            let name = Key::from(field.renames.as_deref().unwrap_or(&field.name));
            match self
                .machine
                .node(old)
                .properties
                .get(name.slot())
                .map(|entry| entry.value.clone())
            {
                _ if self.has(*object, field) => {}
                Some(value) => self.define(*object, field, value)?,
                None if class.assigned.contains(&field.name) && !self.plan.accepted.shape => {
                    return Err(Blocker::Field(format!(
                        "the field `{}` of `{}`",
                        field.name, class.name
                    ))
                    .into());
                }
                None => {
                    self.add_field(*object, field)?;
                    initialised.push(field);
                }
            }
        }
        Ok(initialised)
    }

    /// Converts a state in place, because variables and closures refer to its object.
    fn convert_state(
        &mut self,
        state: &State,
        converter: Option<Converter>,
    ) -> Result<(), Failure> {
        let migrate = match converter {
            None => return Ok(()),
            Some(Converter::Node(id)) => Value::Node(id),
            Some(Converter::Function(function)) => {
                self.machine.new_closure(function, Vec::new())?
            }
        };
        // The result may contain its argument, which must not become a reference to the result itself.
        let old = self
            .machine
            .allocate(self.machine.node(state.object).clone())?;
        let mut result = self.call_migrate(migrate, old, state.version)?;
        // Marks all parts as modified, so that the commit finds the nodes that they refer to.
        result.rewrite(|_| {});
        *self.machine.node_mut(state.object) = result;
        Ok(())
    }
}
