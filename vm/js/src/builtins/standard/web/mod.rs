//! The byte-level operations of the web APIs. The classes that scripts see are in `vm/runtime`, whose
//! `runtime.d.ts` and `natives.d.ts` describe each function.
//!
//! Every program stores the functions named `runtime.…`. It stores one named `#native.…` only if a runtime file asks for
//! it with `native(name)`, so new functions belong there.

mod bytes;
mod charsets;
mod compression;
mod context;
mod crypto;
mod encoding;
mod locales;
mod primitive_calls;
mod primitives;
mod requests;
mod streams;
mod urls;

use super::Library;
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::{Attributes, Intrinsic};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::machine::standard::{Completion, Descriptor};

pub(super) static LIBRARY: Library = Library {
    families: &[
        &FAMILY,
        &charsets::FAMILY,
        &compression::FAMILY,
        &context::FAMILY,
        &crypto::FAMILY,
        &encoding::FAMILY,
        &locales::FAMILY,
        &primitives::FAMILY,
        &requests::FAMILY,
        &streams::FAMILY,
        &urls::FAMILY,
    ],
    setup: |_| {},
};

static FAMILY: Family = Family {
    natives: natives! {
        "runtime.defineGlobals" / 1 => define_globals;
        "#natives" / 0 => |machine, _, _| machine.new_native("#native", []);
        "#native" / 1 => |machine, _, arguments| {
            let name = machine.to_text(argument(arguments, 0))?;
            machine.new_native(&format!("#native.{name}"), [])
        };
        "#native.isDeploying" / 0 => |machine, _, _| Ok(machine.heap.nodes.base().origins.is_empty().into());
        "#native.acknowledgeStream" / 2 => |machine, _, arguments| machine.host.api(machine, &"acknowledgeStream".into(), arguments);
        "#native.closeStream" / 1 => |machine, _, arguments| machine.host.api(machine, &"closeStream".into(), arguments);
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
