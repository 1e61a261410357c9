//! The fundamental objects: `Object`, `Function`, `Reflect`, `Proxy`, `Symbol`, `Boolean`, and the methods of addresses.

mod functions;
mod primitives;
mod properties;
mod prototype;
mod reflect;
mod statics;

pub(super) use primitives::symbol_text;
pub(super) use properties::{enumerable_keys, enumerable_value};
pub(super) use statics::group_by;

use super::Library;

pub(super) static LIBRARY: Library = Library {
    families: &[
        &statics::FAMILY,
        &prototype::FAMILY,
        &functions::FAMILY,
        &primitives::FAMILY,
        &reflect::FAMILY,
    ],
    setup: |realm| {
        functions::setup(realm);
        primitives::setup(realm);
        realm.tag(crate::image::Intrinsic::Reflect, "Reflect");
    },
};
