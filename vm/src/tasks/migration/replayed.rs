//! Gives the new variables of a relinked run the values that they have in a replay of it.

use super::bodies::{key, variable_at};
use super::plan::{FrameMove, Source};
use super::script::Unit;
use crate::protocol::migration::Blocker;
use crate::tasks::Tasks;
use js::data::Data;
use js::image::layout::coroutine;
use js::image::{Class, Intrinsic, Slot};

/// The number of values that one new variable can hold.
const VALUES_MAX: usize = 100_000;

/// A heap that the new code has computed from a run's history.
#[derive(Clone, Copy)]
pub(crate) struct Replayed<'a> {
    pub(super) tasks: &'a Tasks,
    /// Whether the replay has made requests that the run has not. A variable may then record a step that never ran.
    pub(super) has_skipped: bool,
    /// Whether it depends on the replies that were made up for those.
    pub(super) is_guessed: bool,
}

/// Returns the value of a new variable in the `nth` call that moves by `frame`, or `None` if the plan's value applies.
pub(super) fn value_of(
    replayed: Option<Replayed<'_>>,
    unit: Unit<'_>,
    (frame, nth): (&FrameMove, usize),
    (slot, source): (u16, &Source),
) -> Result<Option<Data>, Blocker> {
    let initial = match source {
        Source::Literal(initial) | Source::State(initial, ..) if replayed.is_some() => {
            Some(initial)
        }
        Source::Replayed => None,
        Source::Computed(_) if replayed.is_some() => None,
        _ => return Ok(None),
    };
    let details = unit.function(frame.function).map(|(_, details)| details);
    let Some(variable) = details.and_then(|details| variable_at(details, slot, frame.instruction))
    else {
        return Ok(None);
    };
    let value = replayed.and_then(
        |Replayed {
             tasks,
             has_skipped,
             is_guessed,
         }| {
            let mut calls = tasks.image.nodes().filter(|node| {
                unit.wait_of(tasks, node) == Some((frame.function, frame.instruction))
            });
            let value = tasks.value_of(
                calls
                    .nth(nth)?
                    .slot(coroutine::REGISTERS + usize::from(slot)),
            );
            // Only a literal is sure to create an object that nothing else refers to.
            let data = (is_data(tasks, value) && (initial.is_some() || value.as_node().is_none()))
                .then(|| tasks.view(value))?;
            initial
                .map_or(!is_guessed, |initial| !has_skipped || *initial == data)
                .then_some(data)
        },
    );
    value.map(Some).ok_or_else(|| Blocker::Variable {
        name: key(unit.code, variable.name),
        function: unit.describe_function(frame.function),
    })
}

/// Returns whether a copy of a value as [`Data`] is complete.
fn is_data(tasks: &Tasks, value: &Slot) -> bool {
    let (mut open, mut count) = (vec![value], 0);
    while let Some(value) = open.pop() {
        count += 1;
        if count > VALUES_MAX || matches!(value, Slot::BigInt(_) | Slot::Symbol(_)) {
            return false;
        }
        let Some(node) = value.as_node().and_then(|id| tasks.node(id)) else {
            continue;
        };
        let is_plain = node.prototype == Some(Intrinsic::ObjectPrototype.id());
        if !is_plain
            && !matches!(
                node.class,
                Class::Array | Class::Map | Class::Set | Class::Date
            )
        {
            return false;
        }
        open.extend(
            node.slots
                .iter()
                .chain(node.properties.iter().map(|entry| &entry.value)),
        );
        let entries = node
            .entries()
            .into_iter()
            .flat_map(|entries| entries.iter());
        open.extend(entries.flat_map(|entry| [&entry.key, &entry.value]));
    }
    true
}
