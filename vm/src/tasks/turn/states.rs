//! `state`, which shows an object to clients and lets a restarted run inherit it.

mod merge;
mod objects;
mod resolve;

use objects::{Missing, Objects};
use resolve::Resolver;

use super::Scheduler;
use crate::commands::instruction::Instruction;
use crate::protocol::{Input, KeptState};
use crate::tasks::carried::Carried;
use crate::tasks::names::private_names;
use crate::tasks::table::State;
use js::codes;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::Key;
use js::machine::Machine;
use js::machine::standard::Completion;

/// The maximum length of a prototype chain that is searched for private names.
const CHAIN_MAX: usize = 64;
const CONVERT_HINT: &str = "raise the state's `version` and convert it with `migrate`";

/// The states of the previous run, during the first turn of the next one.
pub(super) struct Inheritance {
    /// The states that have not been taken, each with its position among all.
    states: Vec<(usize, KeptState)>,
    /// The state that is reserved for the instance of a class.
    instance: Option<(usize, KeptState)>,
    /// The encoded [`Carried`], until the first state is taken.
    details: Option<Data>,
    versions: Vec<u32>,
    objects: Objects,
}

impl Inheritance {
    pub(super) fn new(mut states: Vec<KeptState>, is_class: bool) -> Inheritance {
        let details = states.pop_if(|state| state.name.as_deref() == Some(KeptState::DETAILS));
        let mut inheritance = Inheritance {
            states: states.into_iter().enumerate().collect(),
            instance: None,
            details: details.map(|details| details.value),
            versions: Vec::new(),
            objects: Objects::default(),
        };
        if is_class {
            inheritance.instance = inheritance.take(None);
        }
        inheritance
    }

    /// Named states are matched by name, and unnamed states by order.
    fn take(&mut self, name: Option<&String>) -> Option<(usize, KeptState)> {
        let mut states = self.states.iter();
        let at = states.position(|(_, state)| state.name.as_ref() == name)?;
        Some(self.states.remove(at))
    }
}

/// The object that the new run has initialised for a state, with the state's options.
struct Initial<'p> {
    object: HeapId,
    version: u32,
    migrate: Option<Value<'p>>,
}

impl<'p> Scheduler<'_, 'p> {
    /// Prepares the first turn. `root` stands in until the function has returned its promise.
    pub(super) fn begin(&mut self, input: Input, root: HeapId) {
        self.changes.root = root;
        self.changes.is_input_final = matches!(input, Input::Start { .. } | Input::Restart { .. });
        if let Input::Restart { states, .. } = input {
            let is_class = self.setting.class.is_some();
            self.changes.inheritance = Some(Box::new(Inheritance::new(states, is_class)));
        }
    }

    pub(super) fn state(&mut self, initial: Value<'p>, options: Value<'p>) -> Completion<'p> {
        let Some(mut object) = initial.as_node().filter(|_| !initial.is_function()) else {
            return Err(self.bad_argument(
                "state",
                "an object, as in `state({ count: 0 })`",
                &initial,
            ));
        };
        let can_revert =
            self.machine.semantics.reverses_migrations() && self.rules().has_workflows();
        let known = ["as", "version", "migrate", "revert"];
        let options = self.options("state", options, &known[..3 + usize::from(can_revert)])?;
        if let Some(revert) = options
            .get("revert")
            .filter(|it| it.as_node().is_none() || it.is_function())
        {
            return Err(self.bad_option(
                "revert",
                "an object with a function for each earlier version",
                &revert,
            ));
        }
        let version = self.integer(&options, "version", u32::MAX)?.unwrap_or(1);
        if let Some(migrate) = options
            .get("migrate")
            .filter(|migrate| !migrate.is_function())
        {
            return Err(self.bad_option("migrate", "a function", &migrate));
        }
        let name = match options.get("as") {
            None => None,
            Some(name) => match name.as_text().filter(|name| !name.is_empty()) {
                Some(name) => Some(name.to_string()),
                None => return Err(self.bad_option("as", "a non-empty string", &name)),
            },
        };
        let states = &self.changes.table.states;
        self.machine.spend(states.len() as u64 / 8)?;
        if let Some(name) = name
            .as_ref()
            .filter(|_| states.iter().any(|state| state.name == name))
        {
            let message = format!("the run already has a state named `{name}`");
            return Err(self.machine.coded_error(codes::BAD_ARGUMENT, message));
        }
        let inheritance = self.changes.inheritance.as_mut();
        if let Some(kept) = inheritance.and_then(|states| states.take(name.as_ref())) {
            let migrate = options.get("migrate");
            object = self.inherit(
                kept,
                &Initial {
                    object,
                    version,
                    migrate,
                },
            )?;
        }
        self.changes.table.states.push(State {
            name,
            object,
            version,
        });
        Ok(Value::Node(object))
    }

    /// Gives the new instance of a class the fields that it had in the previous run. If that run was not a class and
    /// had only named states, the instance gets the outermost one that its constructor has not taken.
    pub(super) fn restore_instance(&mut self) -> Result<(), Trap> {
        let (Some(inheritance), Some(class)) = (&mut self.changes.inheritance, self.setting.class)
        else {
            return Ok(());
        };
        let outermost = || (!inheritance.states.is_empty()).then(|| inheritance.states.remove(0));
        let Some(kept) = inheritance.instance.take().or_else(outermost) else {
            return Ok(());
        };
        let definition = self.setting.definition;
        let migrate =
            definition
                .code
                .instructions
                .iter()
                .find_map(|instruction| match instruction {
                    Instruction::RunTasks { migrate, .. } => definition.constant((*migrate)?),
                    _ => None,
                });
        let initial = Initial {
            object: self.changes.root,
            version: class.version,
            migrate: migrate
                .map(|migrate| self.machine.thaw(migrate))
                .transpose()?,
        };
        let restored = self.inherit(kept, &initial)?;
        if restored != initial.object {
            let kind = self.machine.describe(&Value::Node(restored));
            return Err(refusal(&format!(
                "it is {kind}, which cannot become the instance of this class; {CONVERT_HINT}"
            )));
        }
        Ok(())
    }

    /// Returns the object of an inherited state. It is the initial object, unless they are of different kinds.
    fn inherit(
        &mut self,
        (at, kept): (usize, KeptState),
        initial: &Initial<'p>,
    ) -> Result<HeapId, Trap> {
        let Some(inheritance) = self.changes.inheritance.as_deref_mut() else {
            return Ok(initial.object);
        };
        let machine = &mut *self.machine;
        let program = self.setting.program;
        if let Some(details) = inheritance.details.take() {
            let carried = Carried::decode(&details, program)
                .ok_or_else(|| refusal("its encoding is damaged"))?;
            let resolver = Resolver::new(
                machine,
                self.setting.definition,
                carried.program == program.hash(),
            );
            inheritance.objects = Objects::new(machine, &carried, &resolver)?;
            inheritance.versions = carried.versions;
        }
        let version = inheritance.versions.get(at).copied().unwrap_or(1);
        let migrate = initial.migrate.filter(|_| version != initial.version);
        if version > initial.version && migrate.is_none() {
            return Err(refusal(&format!(
                "it has version {version}, but the script has version {}; deploy the newer script, or add `migrate`",
                initial.version
            )));
        }
        let objects = &mut inheritance.objects;
        let root = objects.roots.get(at).copied().flatten();
        let mut value = match root {
            Some(root) => {
                let missing = objects.first_missing(machine, root, initial.object);
                if let Some(missing) = missing
                    && migrate.is_none()
                {
                    return Err(refusal_for(missing));
                }
                objects
                    .fill(machine, root, initial.object)
                    .map(|()| Value::Node(root))?
            }
            None => machine.thaw(&kept.value)?,
        };
        if let Some(migrate) = migrate {
            value = machine.call(&migrate, &[value, Value::number(f64::from(version))])?;
        }
        let Some(source) = value.as_node().filter(|id| !id.is_marked()) else {
            let found = machine.describe(&value);
            return Err(refusal(&match migrate {
                Some(_) => {
                    format!("`migrate` returned {found}; it must return the new state as an object")
                }
                None => format!("it is {found}, not an object; {CONVERT_HINT}"),
            }));
        };
        if source == initial.object
            || machine.node(source).class != machine.node(initial.object).class
        {
            return Ok(source);
        }
        objects.merge(machine, root, source, initial.object)?;
        Ok(initial.object)
    }
}

/// Scripts cannot catch this error, so the run fails at its start, and the host retains the previous run's states.
fn refusal(reason: &str) -> Trap {
    Trap::fatal(
        codes::NOT_RESTORED,
        format!("cannot restore the state of the previous run: {reason}"),
    )
}

fn refusal_for(missing: &Missing) -> Trap {
    let what = match missing {
        Missing::Class(class) => format!("an instance of {class}"),
        Missing::Field(name) => format!("the private field `{name}`"),
        Missing::Value(value) => value.clone(),
    };
    refusal(&format!(
        "it contains {what}, which no worker of the script uses; keep it in use, or {CONVERT_HINT}"
    ))
}

/// Iterates over an object and its prototypes.
fn chain(machine: &Machine<'_>, first: Option<HeapId>) -> impl Iterator<Item = HeapId> {
    std::iter::successors(first, |id| machine.node(*id).prototype).take(CHAIN_MAX)
}

/// Returns the private names that the objects with a prototype have, starting with those of the most derived class.
fn declared_private_names(
    machine: &Machine<'_>,
    prototype: Option<HeapId>,
) -> Vec<(String, HeapId)> {
    let key = Key::from("constructor");
    let classes = chain(machine, prototype)
        .filter_map(|id| machine.node(id).properties.get(key.slot())?.value.as_node());
    classes
        .flat_map(|class| private_names(|id| Some(machine.node(id)), class))
        .collect()
}
