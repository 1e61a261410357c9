//! The JavaScript built-ins.
//!
//! Each is a metered function that never panics. Programs refer to them by name, so names never change. The forms are
//! `parseInt` (global function), `Math.floor` (static function), `Array.prototype.map` (method), `new Map`
//! (constructor) and `String` (constructor called as a function).

mod array;
mod boolean;
mod clone;
mod console;
mod date;
mod errors;
mod functions;
mod json;
mod keyed;
mod link;
mod math;
mod number;
mod object;
mod regexp;
pub mod standard;
mod string;
mod support;
mod uri;

pub use object::{BARE_OBJECT_SOURCES, REMOVE_PROTOTYPE};

use std::sync::LazyLock;

use crate::bytecode::Code;
use crate::limits::Limits;
use crate::machine::Machine;
use crate::machine::host::Host;
use crate::machine::memory::Memory;
use crate::machine::natives::{Family, Natives};
use crate::semantics;

/// The built-ins of each submodule. Add new modules here.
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

impl Code {
    /// Returns the built-ins of the code's object model.
    #[inline]
    pub fn built_ins(&self) -> &'static Natives {
        match self.standard {
            Some(_) => &standard::NATIVES,
            None => &NATIVES,
        }
    }

    /// Returns the context in which the nodes of a standard program are encoded.
    pub fn image_context(&self) -> crate::image::Context<'static> {
        crate::image::Context {
            natives: &*standard::NATIVES,
            functions: self.functions.len(),
        }
    }
}

impl<'p> Machine<'p> {
    /// Creates an interpreter with all built-ins and the latest semantics.
    #[inline]
    pub fn new(
        code: &'p Code,
        host: &'p dyn Host<'p>,
        limits: &'p Limits,
        memory: &'p Memory,
    ) -> Machine<'p> {
        Machine::with(
            code.built_ins(),
            code,
            host,
            limits,
            memory,
            semantics::LATEST,
        )
    }
}
