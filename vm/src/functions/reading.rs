//! Tracks which sources a reactive function reads, and implements the functions that create sources at the run stage.

use std::collections::BTreeMap;

use crate::commands::durations::duration_ms;
use crate::reactive::{
    self, ReactiveState, SourceValue, clock_source, effect_source, keeps_values_intact,
    result_source, state_source,
};
use js::data::value::Value;
use js::data::{Address, Data};
use js::error::Trap;
use js::machine::Machine;
use js::stored::messages::revised;
use js::text::Text;

/// The sources that are available to one evaluation of a reactive function, and which of them it has read.
#[derive(Debug, Default)]
pub(crate) struct Reading {
    /// The index of each stored source, by its encoding.
    indices: BTreeMap<Vec<u8>, usize>,
    values: Vec<Option<SourceValue>>,
    /// Whether each source was read.
    pub(crate) read: Vec<bool>,
    /// The source that stopped the evaluation because it has no value yet.
    pub(crate) missing: Option<Data>,
}

impl Reading {
    pub(crate) fn of(state: &ReactiveState) -> Reading {
        let dependency = state.sources.iter();
        let indices = dependency
            .enumerate()
            .map(|(at, dependency)| (dependency.source.encode(), at));
        Reading {
            indices: indices.collect(),
            values: state
                .sources
                .iter()
                .map(|dependency| dependency.value.clone())
                .collect(),
            read: vec![false; state.sources.len()],
            missing: None,
        }
    }

    pub(super) fn look_up(&mut self, source: &Data) -> Option<SourceValue> {
        let index = self.indices.get(&source.encode()).copied();
        if let Some(read) = index.and_then(|index| self.read.get_mut(index)) {
            *read = true;
        }
        let value = index.and_then(|index| self.values.get(index).cloned().flatten());
        if value.is_none() {
            self.missing = Some(source.clone());
        }
        value
    }
}

/// Implements `stateOf(address, name)`.
pub(super) fn state_of<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let of = address(machine, arguments, "stateOf")?;
    let name = arguments.get(1).cloned().unwrap_or(Value::Undefined);
    if name.as_text().is_none_or(Text::is_empty) {
        let message = revised!(
            machine.semantics,
            state_name(),
            "`stateOf` needs the `as` name of a state, as in `stateOf(worker(\"Account\", id), \"balance\")`"
        );
        return Err(machine.type_error(message));
    }
    state_source(machine, of, name)
}

/// Implements `effect(Service, request)`.
pub(super) fn effect<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let of = address(machine, arguments, "effect")?;
    let request = arguments.get(1).cloned().unwrap_or(Value::Null);
    effect_source(machine, of, request)
}

/// Implements `clock(ms)`.
pub(super) fn clock<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let period = arguments.first().cloned().unwrap_or(Value::Undefined);
    let duration = period
        .as_text()
        .filter(|_| machine.semantics.follows_tree_rules() || keeps_values_intact(machine));
    let duration = duration.and_then(|text| duration_ms(&text.to_string_lossy()));
    match duration.map(|ms| ms as f64).or(period.as_number()) {
        Some(ms) if reactive::is_period(ms) => clock_source(machine, Value::number(ms)),
        _ => {
            let found = machine.describe(&period);
            let message = revised!(
                machine.semantics,
                clock_period(found),
                "`clock` needs an integer period of at least 100 milliseconds, got {found}"
            );
            Err(machine.range_error(message))
        }
    }
}

/// Returns the source for a call to a reactive function.
pub(super) fn result_of<'p>(
    machine: &mut Machine<'p>,
    of: &Address,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    if of.key.is_some() {
        let message = revised!(
            machine.semantics,
            instance_called(of),
            "{of} is the address of an instance, not a reactive function"
        );
        return Err(machine.type_error(message));
    }
    let of = machine.value(Data::from(of.clone()));
    result_source(machine, of, arguments)
}

fn address<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    name: &str,
) -> Result<Value<'p>, Trap> {
    match arguments.first() {
        Some(address @ Value::Frozen(Data::Address(_) | Data::Symbolic(_))) => Ok(*address),
        other => {
            let got = other.map_or("nothing".to_owned(), |other| machine.describe(other));
            Err(machine.type_error(format!("`{name}` needs an address, got {got}")))
        }
    }
}
