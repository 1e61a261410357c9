//! The built-ins of standard JavaScript.
//!
//! A function's name determines where [`realm`] installs it:
//!
//! | Name | Installed as |
//! | --- | --- |
//! | `parseInt` | a global function |
//! | `Map`, `new Map` | the constructor, when called and with `new`; the latter receives `new.target` as its receiver |
//! | `Math.floor`, `Array.prototype.map` | a method of that [`Intrinsic`](crate::image::Intrinsic) |
//! | `RegExp.prototype[@@split]` | a method under a well-known symbol |
//! | `get Map.prototype.size`, `set …` | an accessor |
//! | `runtime.parseUrl` | a function for the runtime's TypeScript files |
//! | `#await` | nowhere: compiled code calls it, or a built-in instantiates it with `new_native` |
//!
//! Functions that need no objects, such as those of `Math`, are shared with the restricted object model.

mod api;
mod classes;
mod coroutines;
mod language;
mod promise;
mod realm;

mod array;
mod binary;

mod collections;
mod errors;
mod json;
mod object;

mod numbers;
mod text;
mod web;

use std::sync::LazyLock;

use crate::image::HeapNode;
use crate::machine::natives::{Family, Natives};
use realm::Realm;

/// A part of the standard library.
struct Library {
    /// Its functions and numeric constants.
    families: &'static [&'static Family],
    /// Adds the properties that are not functions of their own, such as aliases and `Symbol.toStringTag`.
    setup: fn(&mut Realm),
}

static LIBRARIES: &[&Library] = &[
    &object::LIBRARY,
    &errors::LIBRARY,
    &array::LIBRARY,
    &text::LIBRARY,
    &numbers::LIBRARY,
    &collections::LIBRARY,
    &binary::LIBRARY,
    &json::LIBRARY,
    &promise::LIBRARY,
    &coroutines::LIBRARY,
    &classes::LIBRARY,
    &language::LIBRARY,
    &web::LIBRARY,
    &api::LIBRARY,
];

fn families() -> impl Iterator<Item = &'static Family> + Clone {
    LIBRARIES
        .iter()
        .flat_map(|library| library.families)
        .copied()
}

/// Every built-in function of standard JavaScript.
pub static NATIVES: LazyLock<Natives> = LazyLock::new(|| Natives::of(families()));

/// The built-in objects, before any module has run.
pub static REALM: LazyLock<Vec<HeapNode>> = LazyLock::new(|| {
    let mut realm = Realm::new(&NATIVES);
    families().for_each(|family| realm.install(family));
    LIBRARIES
        .iter()
        .for_each(|library| (library.setup)(&mut realm));
    realm.nodes
});
