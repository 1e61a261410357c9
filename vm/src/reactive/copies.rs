//! Copies the sources and live values of workflows and actors, which arrive intact or are refused.

use super::source::{ARGUMENTS, Source};
use js::codes;
use js::data::Data;
use js::data::value::Value;
use js::error::Trap;
use js::machine::Machine;

/// Returns whether the running program follows the rules of this module.
pub(crate) fn keeps_values_intact(machine: &Machine<'_>) -> bool {
    let standard = machine.code.standard.as_deref();
    standard.is_some_and(|it| it.rules.has_workflows()) && !machine.state.is_in_tree
}

/// Copies a source. Its arguments identify a subscription by their JSON text, so they must survive that conversion.
pub(crate) fn copy_source<'p>(machine: &mut Machine<'p>, source: &Value<'p>) -> Result<Data, Trap> {
    let copy = machine.freeze_tagged(source)?;
    let message = if copy.property(ARGUMENTS).is_some_and(Data::has_tags) {
        "the arguments of a live value must be JSON; replace `undefined` with `null`, and a `Date` with a number"
            .to_owned()
    } else if Source::read(&copy).is_err() {
        format!(
            "expected `queryOf(Worker, key, name)`, `clock(period)` or a reactive function with its arguments, got {}",
            machine.describe(source)
        )
    } else {
        return Ok(copy);
    };
    Err(machine.coded_error(codes::NOT_A_SOURCE, message))
}

/// Copies the value of a getter, query or reactive function for the workers that read it.
pub(crate) fn copy_value<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Data, Trap> {
    let copy = machine.freeze_tagged(value)?;
    match copy.refusal(true) {
        Some(refusal) => Err(machine.coded_error(codes::NOT_A_MESSAGE, refusal.to_string())),
        None => Ok(copy),
    }
}
