//! `String`, `RegExp` and the functions that escape URIs.

mod legacy;
mod patterns;
mod regexp;
mod strings;

use super::Library;
use crate::builtins::{string, uri};
use crate::image::{Attributes, Class, Intrinsic};

pub(super) static LIBRARY: Library = Library {
    families: &[
        &strings::FAMILY,
        &string::SHARED,
        &string::building::FAMILY,
        &string::cases::FAMILY,
        &string::parts::FAMILY,
        &string::searching::FAMILY,
        &regexp::FAMILY,
        &patterns::FAMILY,
        &uri::FAMILY,
        &legacy::FAMILY,
    ],
    setup: |realm| {
        let prototype = realm.node(Intrinsic::StringPrototype.id());
        prototype.class = Class::Primitive;
        prototype.set_slot(0, "");
        // The shared table has the `length` that restricted programs see.
        for name in ["String.prototype.padStart", "String.prototype.padEnd"] {
            if let Some(function) = realm.property(name).as_node() {
                realm.define(
                    function,
                    &"length".into(),
                    1.0.into(),
                    Attributes::CONFIGURABLE,
                );
            }
        }
        realm.alias("String.prototype.trimLeft", "String.prototype.trimStart");
        realm.alias("String.prototype.trimRight", "String.prototype.trimEnd");
        realm.tag(Intrinsic::StringIteratorPrototype, "String Iterator");
        realm.tag(
            Intrinsic::RegExpStringIteratorPrototype,
            "RegExp String Iterator",
        );
    },
};
