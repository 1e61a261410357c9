//! The built-in prototypes.
//!
//! Linking resolves each key of a program to its method in every prototype, so a call needs no name comparison.

use crate::data::value::NativeIndex;

/// A built-in prototype.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prototype {
    /// `Object.prototype`
    Object,
    /// `Function.prototype`
    Function,
    /// `Array.prototype`
    Array,
    /// `String.prototype`
    String,
    /// `Number.prototype`
    Number,
    /// `Boolean.prototype`
    Boolean,
    /// `Error.prototype`
    Error,
    /// `Map.prototype`
    Map,
    /// `Set.prototype`
    Set,
    /// `Date.prototype`
    Date,
    /// `RegExp.prototype`
    RegExp,
    /// The prototype of iterators.
    Iterator,
}

/// The implementations of one method name, by prototype.
#[derive(Clone, Copy, Debug, Default)]
pub struct Methods(pub(crate) [Option<NativeIndex>; Prototype::ALL.len()]);

impl Prototype {
    /// All prototypes, in the order of the enum.
    pub const ALL: [Prototype; 12] = [
        Prototype::Object,
        Prototype::Function,
        Prototype::Array,
        Prototype::String,
        Prototype::Number,
        Prototype::Boolean,
        Prototype::Error,
        Prototype::Map,
        Prototype::Set,
        Prototype::Date,
        Prototype::RegExp,
        Prototype::Iterator,
    ];

    /// Returns its name in scripts.
    pub fn name(self) -> &'static str {
        match self {
            Prototype::Object => "Object",
            Prototype::Function => "Function",
            Prototype::Array => "Array",
            Prototype::String => "String",
            Prototype::Number => "Number",
            Prototype::Boolean => "Boolean",
            Prototype::Error => "Error",
            Prototype::Map => "Map",
            Prototype::Set => "Set",
            Prototype::Date => "Date",
            Prototype::RegExp => "RegExp",
            Prototype::Iterator => "Iterator",
        }
    }
}

impl Methods {
    /// Returns the method of a prototype, falling back to `Object.prototype`.
    pub fn get(&self, prototype: Prototype) -> Option<NativeIndex> {
        self.0[prototype as usize].or(self.0[Prototype::Object as usize])
    }
}
