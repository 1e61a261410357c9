//! Converts between the values of a script and rows.
//!
//! A row is frozen on both ways, because a change to it would otherwise be lost without an error.

use js::codes;
use js::data::Data;
use js::data::tagged::Tag;
use js::data::value::Value;
use js::error::Trap;
use js::image::{Class, Flags};
use js::machine::Machine;
use js::machine::standard::Completion;

use super::layout::Refusal;
use super::row::Row;

const ROW_INSTRUCTIONS: u64 = 50;
const BYTES_PER_INSTRUCTION: u64 = 16;

pub(super) fn unreadable(reason: impl std::fmt::Display) -> Trap {
    let message = format!("the rows of the table cannot be read: {reason}");
    Trap::fatal(codes::UNREADABLE_ROWS, message)
}

impl Refusal {
    pub(super) fn throw(self, machine: &mut Machine<'_>) -> Trap {
        match self {
            Refusal::Invalid(message) => machine.coded_error(codes::BAD_TABLE, message),
            Refusal::TooLarge(message) => machine.coded_error(codes::LIMIT_TABLE, message),
        }
    }
}

/// Describes the first part of a value that a row cannot hold.
fn foreign_part(value: &Data) -> Option<String> {
    match (value, value.as_tagged()) {
        (_, Some((Tag::Undefined | Tag::Number | Tag::Date | Tag::BigInt, _))) => None,
        (_, Some((Tag::Instance, [_, Data::Text(description)]))) => {
            Some(description.to_string_lossy())
        }
        (_, Some((Tag::Bytes, _))) => Some("binary data".to_owned()),
        (_, Some((tag, _))) => Some(format!("an instance of `{tag:?}`")),
        (Data::Array(array), _) => array.items().iter().find_map(foreign_part),
        (Data::Object(object), _) => object
            .properties()
            .iter()
            .find_map(|(_, it)| foreign_part(it)),
        (Data::Address(_), _) => Some("an address".to_owned()),
        _ => None,
    }
}

/// Copies a value that is to become a row.
pub(super) fn copy<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Data, Trap> {
    let copy = machine.freeze_tagged(value)?;
    let foreign = match value {
        Value::Undefined => Some("`undefined`".to_owned()),
        _ => foreign_part(&copy),
    };
    match foreign {
        Some(part) => Err(machine.coded_error(
            codes::BAD_TABLE,
            format!("a row holds only JSON values, dates and BigInts, and not {part}"),
        )),
        None => Ok(copy),
    }
}

pub(super) fn spend_on(machine: &mut Machine<'_>, row: &Row) -> Result<(), Trap> {
    machine.spend(ROW_INSTRUCTIONS + row.size() / BYTES_PER_INSTRUCTION)
}

/// Returns a mutable copy of a row.
pub(super) fn thaw<'p>(machine: &mut Machine<'p>, row: &Row) -> Completion<'p> {
    spend_on(machine, row)?;
    machine.thaw(&row.value().map_err(unreadable)?)
}

pub(super) fn frozen<'p>(machine: &mut Machine<'p>, row: &Row) -> Completion<'p> {
    let value = thaw(machine, row)?;
    freeze(machine, &value).map(|()| value)
}

/// Freezes a value with all its parts, except for the constants of modules.
pub(super) fn freeze<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<(), Trap> {
    let first_own = machine.heap.nodes.base().nodes.len();
    let mut open = Vec::from_iter(value.as_node());
    while let Some(id) = open.pop() {
        let node = machine.node(id);
        let is_data = matches!(node.class, Class::Object | Class::Array | Class::Date);
        if !is_data || node.has(Flags::FROZEN) || (id.index() as usize) < first_own {
            continue;
        }
        let values = node
            .properties
            .iter()
            .map(|it| &it.value)
            .chain(node.slots.iter());
        open.extend(values.filter_map(|it| it.as_node()));
        machine.make_read_only(id)?;
        machine.node_mut(id).set_flag(Flags::FROZEN, true);
    }
    Ok(())
}
