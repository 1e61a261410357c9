//! The built-ins of the restricted object model, which programs of format 3 and earlier use.
//!
//! Stored histories depend on their exact results and costs, so they get fixes but no new features. The built-ins that
//! both object models share are in [`crate::builtins`].

mod array;
mod boolean;
mod clone;
mod console;
mod errors;
mod functions;
mod json;
mod keyed;
mod object;

use std::sync::LazyLock;

use crate::builtins::{date, math, number, regexp, string, uri};
use crate::machine::natives::{Family, Natives};

/// Its own built-ins and the shared ones.
static FAMILIES: &[&[&Family]] = &[
    &array::FAMILIES,
    &date::FAMILIES,
    &keyed::FAMILIES,
    &number::FAMILIES,
    &object::FAMILIES,
    &regexp::FAMILIES,
    &string::FAMILIES,
    &[
        &boolean::FAMILY,
        &clone::FAMILY,
        &console::FAMILY,
        &errors::FAMILY,
        &functions::FAMILY,
        &json::FAMILY,
        &math::FAMILY,
        &math::OF_ONE_NUMBER,
        &uri::FAMILY,
    ],
];

/// Every built-in of the restricted object model.
pub static NATIVES: LazyLock<Natives> =
    LazyLock::new(|| Natives::of(FAMILIES.iter().copied().flatten().copied()));
