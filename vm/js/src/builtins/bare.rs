//! Objects without a prototype: the named groups of a match, and the result of `Object.groupBy`.
//!
//! Freezing such an object makes it a plain one. Only programs that list [`REMOVE_PROTOTYPE`] get them, so programs
//! compiled before it existed keep their plain objects.

use crate::data::PropertyTable;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::{Family, Native};

/// The name of the built-in that removes a prototype. Scripts cannot refer to it.
pub const REMOVE_PROTOTYPE: &str = "object of groups";

/// The functions that create objects without a prototype. Using one makes the compiler add [`REMOVE_PROTOTYPE`].
pub const BARE_OBJECT_SOURCES: [&str; 6] = [
    "exec",
    "match",
    "matchAll",
    "replace",
    "replaceAll",
    "Object.groupBy",
];

pub(crate) static FAMILY: Family = Family {
    natives: &[Native {
        name: REMOVE_PROTOTYPE,
        length: 0,
        run: remove_prototype,
        takes_host: false,
    }],
    constants: &[],
};

fn remove_prototype<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    machine.charge(32)?;
    machine.heap.remove_prototype(receiver);
    Ok(*receiver)
}

/// Creates a `groups` or `groupBy` object. It has no prototype if the program lists [`REMOVE_PROTOTYPE`].
pub(crate) fn of_groups<'p>(
    machine: &mut Machine<'p>,
    groups: PropertyTable<Value<'p>>,
) -> Result<Value<'p>, Trap> {
    let object = machine.new_object(groups)?;
    if machine.code.links.has_bare_objects {
        remove_prototype(machine, &object, &[])
    } else {
        Ok(object)
    }
}
