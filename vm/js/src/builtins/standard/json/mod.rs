//! `JSON`, `structuredClone` and `console`, which traverse whole values, and the globals `uuid` and `now`.
//!
//! Traversals use an explicit stack, so a deep value does not count against the limit for nested built-ins.

mod clone;
mod console;
mod parse;
mod sources;
mod stringify;

use super::Library;
use crate::builtins::support::{argument, natives};
use crate::image::Intrinsic;
use crate::machine::natives::Family;

static FAMILY: Family = Family {
    natives: natives! {
        "JSON.parse" / 2 => parse::parse;
        "JSON.stringify" / 3 => stringify::stringify;
        "#native.markRawJson" / 1 => stringify::mark_raw;
        "#native.isRawJson" / 1 => |machine, _, arguments| Ok(stringify::is_raw(machine, argument(arguments, 0)).into());
        "structuredClone" / 1 => clone::structured_clone;
        "uuid" / 0 => crate::builtins::uuid::uuid;
        "now" / 0 => crate::builtins::date::now;
    },
    constants: &[],
};

pub(super) static LIBRARY: Library = Library {
    families: &[&FAMILY, &console::FAMILY],
    setup: |realm| {
        realm.tag(Intrinsic::Json, "JSON");
        realm.tag(Intrinsic::Console, "console");
    },
};
