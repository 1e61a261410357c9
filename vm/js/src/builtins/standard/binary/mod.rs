//! `ArrayBuffer`, typed arrays and `DataView`.

mod buffer;
mod data_view;
mod methods;
mod typed;

use super::Library;
use super::realm::Realm;
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Attributes, Class, Element, Intrinsic};
use crate::machine::Machine;

pub(super) static LIBRARY: Library = Library {
    families: &[
        &buffer::FAMILY,
        &typed::FAMILY,
        &methods::FAMILY,
        &data_view::FAMILY,
    ],
    setup,
};

fn setup(realm: &mut Realm) {
    realm.tag(Intrinsic::ArrayBufferPrototype, "ArrayBuffer");
    realm.tag(Intrinsic::DataViewPrototype, "DataView");
    realm.alias(
        "TypedArray.prototype[@@iterator]",
        "TypedArray.prototype.values",
    );
    realm.alias("TypedArray.prototype.toString", "Array.prototype.toString");
    for element in Element::ALL {
        for holder in typed::intrinsics(element) {
            realm.value(
                holder,
                "BYTES_PER_ELEMENT",
                element.size() as f64,
                Attributes::NONE,
            );
        }
    }
}

/// Copies the bytes of an `ArrayBuffer`, a typed array or a `DataView`, and charges for them. A detached buffer has no
/// bytes. Returns `None` for any other value.
pub(super) fn bytes_of<'p>(
    machine: &mut Machine<'p>,
    source: &Value<'p>,
) -> Result<Option<Vec<u8>>, Trap> {
    let (buffer, range) = match source.as_node().map(|id| (id, machine.node(id).class)) {
        Some((id, Class::ArrayBuffer)) => (id, 0..buffer::length(machine, id)),
        Some((id, Class::TypedArray | Class::DataView)) => match machine.bounds(id) {
            Some(bounds) => (bounds.buffer, typed::byte_range(bounds, 0..bounds.length)),
            None => return Ok(Some(Vec::new())),
        },
        _ => return Ok(None),
    };
    machine.charge(range.len())?;
    buffer::read(machine, buffer, range).map(Some)
}

/// Creates an `ArrayBuffer`, and charges for its bytes.
pub(super) fn new_buffer(machine: &mut Machine<'_>, bytes: Vec<u8>) -> Result<HeapId, Trap> {
    machine.charge(bytes.len())?;
    machine.allocate(buffer::node(
        Intrinsic::ArrayBufferPrototype.id(),
        bytes,
        None,
    ))
}
