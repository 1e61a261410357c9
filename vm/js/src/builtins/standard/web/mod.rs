//! The byte-level operations of the web APIs. The classes that scripts see are in `vm/compiler/runtime`, whose
//! `runtime.d.ts` describes each function.

mod bytes;
mod crypto;
mod encoding;
mod urls;

use super::Library;
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::{Attributes, Intrinsic};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};

pub(super) static LIBRARY: Library = Library {
    families: &[&FAMILY, &crypto::FAMILY, &encoding::FAMILY, &urls::FAMILY],
    setup: |_| {},
};

static FAMILY: Family = Family {
    natives: natives! {
        "runtime.defineGlobals" / 1 => define_globals;
    },
    constants: &[],
};

fn define_globals<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let values = machine.require_node(argument(arguments, 0), "the table of globals")?;
    for key in machine.own_keys(values)? {
        let value = machine.get(values, key.clone())?;
        if let Some(prototype) = machine.get_of(&value, "prototype")?.as_node() {
            let tag = Descriptor::data(machine.key_value(&key), Attributes::CONFIGURABLE);
            machine.define(prototype, Intrinsic::SymbolToStringTag, tag)?;
        }
        machine.define(
            Intrinsic::GlobalObject.id(),
            key,
            Descriptor::data(value, Attributes::METHOD),
        )?;
    }
    Ok(Value::Undefined)
}
