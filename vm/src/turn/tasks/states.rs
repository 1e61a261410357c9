//! `state`, which shows an object to clients and lets a restarted run inherit it.

use super::Scheduler;
use crate::codes;
use crate::data::Data;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::standard::Completion;
use crate::worker::tasks::table::State;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn state(&mut self, initial: Value<'p>, options: Value<'p>) -> Completion<'p> {
        let Some(mut object) = initial.as_node().filter(|_| !initial.is_function()) else {
            return Err(self.bad_argument(
                "state",
                "an object, as in `state({ count: 0 })`",
                &initial,
            ));
        };
        let options = self.options("state", options, &["as", "version", "migrate"])?;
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
        // The first unnamed state of a class is its instance.
        let skipped = usize::from(name.is_none() && self.setting.class.is_some());
        if let Some(kept) = self.take_inherited(name.as_ref(), skipped) {
            object = self.machine.thaw(&kept)?.as_node().unwrap_or(object);
        }
        self.changes.table.states.push(State {
            name,
            object,
            version,
        });
        Ok(Value::Node(object))
    }

    /// Named states are matched by name, and unnamed states by order.
    fn take_inherited(&mut self, name: Option<&String>, skipped: usize) -> Option<Data> {
        let inherited = &mut self.changes.inherited_states;
        let mut positions = (0..inherited.len()).filter(|at| inherited[*at].name.as_ref() == name);
        let at = positions.nth(skipped)?;
        Some(inherited.remove(at).value)
    }

    /// Gives the new instance of a class the fields that it had in the previous run.
    pub(super) fn restore_instance(&mut self) -> Result<(), Trap> {
        let Some(Data::Object(kept)) = self.take_inherited(None, 0) else {
            return Ok(());
        };
        for (name, value) in kept.properties().iter() {
            let value = self.machine.thaw(value)?;
            self.machine.insert(
                self.changes.root,
                name.clone(),
                value,
                crate::image::Attributes::ALL,
            )?;
        }
        Ok(())
    }
}
