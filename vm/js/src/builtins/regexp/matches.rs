//! Builds match arrays, with `index`, `input`, `groups` and, for the `d` flag, `indices`.
//!
//! If several groups share a name, the name refers to the one that participated.

use super::{last_index, set_last_index};
use crate::builtins::support::{Items, slice_value};
use crate::data::PropertyTable;
use crate::data::value::Value;
use crate::error::Trap;
use crate::image::Attributes;
use crate::machine::Machine;
use crate::regex::{Captures, Flags, RegExpData, SearchStart};
use crate::text::Text;

/// The start and end of a match and of each group.
pub(in crate::builtins) type Match = Captures;

/// Returns the position at which to continue after an empty match.
pub(in crate::builtins) fn advanced(
    expression: &RegExpData,
    text: &Text,
    position: usize,
) -> usize {
    let width = match text.code_point_at(position) {
        Some((_, width)) if expression.flags().by_code_points() => width,
        _ => 1,
    };
    position + width
}

/// Returns all matches from a position, and charges for them.
pub(in crate::builtins) fn matches_from<'p>(
    machine: &mut Machine<'p>,
    expression: &RegExpData,
    text: &Text,
    mut position: usize,
) -> Result<Vec<Match>, Trap> {
    let is_anchored = expression.flags().has(Flags::STICKY);
    let mut all = Vec::new();
    while position <= text.len() {
        let from = SearchStart {
            position,
            is_anchored,
        };
        let Some(found) = machine.search(expression, text, from)? else {
            break;
        };
        machine.charge(24 + found.len() * 24)?;
        let (start, end) = found[0].unwrap_or((position, position));
        position = if start == end {
            advanced(expression, text, end)
        } else {
            end
        };
        all.push(found);
    }
    Ok(all)
}

/// Returns all matches of a global regular expression, and resets its `lastIndex` to 0.
pub(in crate::builtins) fn all_matches<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    expression: &RegExpData,
    text: &Text,
) -> Result<Vec<Match>, Trap> {
    set_last_index(machine, value, 0)?;
    let found = matches_from(machine, expression, text, 0)?;
    if last_index(machine, value)? != 0.0 {
        set_last_index(machine, value, 0)?;
    }
    Ok(found)
}

/// Returns the string that a group captured, or `undefined` if it did not participate.
pub(in crate::builtins) fn group_text<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    group: Option<(usize, usize)>,
) -> Result<Value<'p>, Trap> {
    match group {
        Some((start, end)) => slice_value(machine, text, start, end),
        None => Ok(Value::Undefined),
    }
}

pub(in crate::builtins) fn match_array<'p>(
    machine: &mut Machine<'p>,
    expression: &RegExpData,
    text: &Text,
    found: &Match,
) -> Result<Value<'p>, Trap> {
    let mut items = Items::default();
    for group in found {
        machine.spend(1)?;
        let item = group_text(machine, text, *group)?;
        items.push(machine, item)?;
    }
    let groups = named_groups(machine, expression, items.values())?;
    let array = items.finish(machine)?;
    let start = found[0].map_or(0, |(start, _)| start);
    let named = [
        (Text::from("index"), Value::number(start as f64)),
        (Text::from("input"), machine.text(text.clone())),
        (Text::from("groups"), groups),
    ];
    let mut named = PropertyTable::of_names(named.into_iter());
    if expression.flags().has(Flags::INDICES) {
        let indices = indices(machine, expression, found)?;
        named.insert(Text::from("indices"), indices);
    }
    set_named_properties(machine, &array, named)?;
    Ok(array)
}

fn set_named_properties<'p>(
    machine: &mut Machine<'p>,
    array: &Value<'p>,
    named: PropertyTable<Value<'p>>,
) -> Result<(), Trap> {
    if let Value::Node(array) = *array {
        return named.iter().try_for_each(|(key, value)| {
            machine.insert(array, key.clone(), *value, Attributes::ALL)
        });
    }
    machine.charge(96 + named.len() * 40)?;
    if let Value::Array(id) = array {
        machine.heap.set_named_properties(*id, named);
    }
    Ok(())
}

/// Builds the `groups` object from the values of all groups. Returns `undefined` if no group is named.
pub(in crate::builtins) fn named_groups<'p>(
    machine: &mut Machine<'p>,
    expression: &RegExpData,
    values: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let Ok(program) = expression.program(machine.semantics) else {
        return Ok(Value::Undefined);
    };
    if program.names().is_empty() {
        return Ok(Value::Undefined);
    }
    let mut properties = PropertyTable::with_capacity(program.names().len());
    for (name, groups) in program.names() {
        machine.spend(groups.len() as u64)?;
        let mut of_name = groups
            .iter()
            .filter_map(|group| values.get(*group as usize));
        let value = of_name.find(|value| !value.is_undefined());
        properties.insert(name.clone(), value.cloned().unwrap_or(Value::Undefined));
    }
    let groups = crate::builtins::bare::of_groups(machine, properties)?;
    if let Value::Node(groups) = groups {
        machine.node_mut(groups).prototype = None;
    }
    Ok(groups)
}

/// Builds the `indices` array, with the start and end of each group.
fn indices<'p>(
    machine: &mut Machine<'p>,
    expression: &RegExpData,
    found: &Match,
) -> Result<Value<'p>, Trap> {
    let mut items = Items::default();
    for group in found {
        let pair = match group {
            Some((start, end)) => {
                let pair = [start, end].map(|position| Value::number(*position as f64));
                machine.new_array(pair.to_vec())?
            }
            None => Value::Undefined,
        };
        items.push(machine, pair)?;
    }
    let groups = named_groups(machine, expression, items.values())?;
    let array = items.finish(machine)?;
    let named = [(Text::from("groups"), groups)].into_iter().collect();
    set_named_properties(machine, &array, named)?;
    Ok(array)
}
