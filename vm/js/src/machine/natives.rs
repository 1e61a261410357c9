//! The table of built-in functions, which `builtins` fills.
//!
//! Programs refer to built-ins by name, so names never change. Indices are valid only within one binary.

use std::collections::BTreeMap;

use super::Machine;
use crate::bytecode::prototypes::{Methods, Prototype};
use crate::data::value::{NativeIndex, Value};
use crate::error::Trap;
use crate::text::Text;

/// The implementation of a built-in. It takes the receiver (`undefined` if there is none) and the arguments.
pub type NativeFunction =
    for<'p> fn(&mut Machine<'p>, &Value<'p>, &[Value<'p>]) -> Result<Value<'p>, Trap>;

/// A built-in function.
#[derive(Debug)]
pub struct Native {
    /// Stable name.
    pub name: &'static str,
    /// Its `length`.
    pub length: u8,
    /// The implementation.
    pub run: NativeFunction,
    /// Whether it accepts build-stage values such as commands and refs. Array methods do, because they move values
    /// without inspecting them. Otherwise the interpreter rejects them before the call.
    pub takes_host: bool,
}

impl Native {
    /// Returns the `name` property of the function: `get size` for `get Map.prototype.size`, `[Symbol.split]` for
    /// `RegExp.prototype[@@split]`, and an empty string for an internal function.
    pub fn function_name(&self) -> Text {
        let (prefix, path) = match self.name.split_once(' ') {
            Some((kind, path)) => (format!("{kind} "), path),
            None => (String::new(), self.name),
        };
        Text::from(match path.split_once("[@@") {
            _ if path.starts_with('#') => String::new(),
            Some((_, symbol)) => format!("{prefix}[Symbol.{symbol}"),
            None => prefix + path.rsplit('.').next().unwrap_or(path),
        })
    }
}

impl crate::image::NativeNames for Natives {
    fn name(&self, index: u32) -> &str {
        self.natives
            .get(index as usize)
            .map_or("", |native| native.name)
    }

    fn index(&self, name: &str) -> Option<u32> {
        self.find(name).map(|index| index.0 as u32)
    }
}

/// A constant of a namespace, for example `Math.PI`.
#[derive(Debug)]
pub struct Constant {
    /// Stable name.
    pub name: &'static str,
    /// Its value.
    pub value: f64,
}

/// A group of built-ins, defined by one module of `builtins`.
#[derive(Debug)]
pub struct Family {
    /// Functions.
    pub natives: &'static [Native],
    /// Constants.
    pub constants: &'static [Constant],
}

/// All built-ins.
#[derive(Debug)]
pub struct Natives {
    natives: Vec<&'static Native>,
    /// Indices of `natives`, sorted by name.
    by_name: Vec<u16>,
    constants: Vec<&'static Constant>,
    /// For each method name, its implementation in each prototype.
    methods: BTreeMap<&'static str, Methods>,
    /// For each built-in, the one that implements `new` for it.
    constructors: Vec<Option<NativeIndex>>,
    /// The getter of the `length` of typed arrays.
    pub(super) typed_length: Option<NativeIndex>,
    /// The `resolve` and `reject` functions of promises, which are created too often to be found by name.
    pub(super) resolvers: [Option<NativeIndex>; 2],
}

impl Natives {
    /// Builds the table.
    pub(crate) fn of(families: impl Iterator<Item = &'static Family> + Clone) -> Natives {
        let natives: Vec<&'static Native> =
            families.clone().flat_map(|family| family.natives).collect();
        let mut by_name: Vec<u16> = (0..natives.len() as u16).collect();
        by_name.sort_by_key(|at| natives[*at as usize].name);
        let constants = families.flat_map(|family| family.constants).collect();
        let mut table = Natives {
            methods: methods(&natives),
            natives,
            by_name,
            constants,
            constructors: Vec::new(),
            typed_length: None,
            resolvers: [None; 2],
        };
        table.typed_length = table.find("get TypedArray.prototype.length");
        table.resolvers = ["#resolve", "#reject"].map(|name| table.find(name));
        table.constructors = table
            .natives
            .iter()
            .map(|native| table.find(&format!("new {}", native.name)))
            .collect();
        table
    }

    /// Returns the built-in that implements `new` for another, if that is a constructor.
    pub fn constructor(&self, index: NativeIndex) -> Option<NativeIndex> {
        *self.constructors.get(index.0 as usize)?
    }

    /// Finds a built-in by its stable name.
    pub fn find(&self, name: &str) -> Option<NativeIndex> {
        let found = self
            .by_name
            .binary_search_by_key(&name, |at| self.natives[*at as usize].name)
            .ok()?;
        Some(NativeIndex(u64::from(self.by_name[found])))
    }

    /// Returns the built-in at an index from `find`.
    #[inline]
    pub fn get(&self, index: NativeIndex) -> &'static Native {
        self.natives[index.0 as usize]
    }

    /// Finds a constant by its stable name.
    pub fn constant(&self, name: &str) -> Option<f64> {
        self.constants
            .iter()
            .find(|constant| constant.name == name)
            .map(|constant| constant.value)
    }

    /// Iterates over the names of all functions and constants, for spelling suggestions.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        let constants = self.constants.iter().map(|constant| constant.name);
        self.natives
            .iter()
            .map(|native| native.name)
            .chain(constants)
    }

    /// Returns the implementations of a method in each prototype.
    pub(crate) fn methods(&self, name: &Text) -> Methods {
        let Some(name) = name.as_keyword() else {
            return Methods::default();
        };
        self.methods.get(name).copied().unwrap_or_default()
    }
}

fn methods(natives: &[&'static Native]) -> BTreeMap<&'static str, Methods> {
    let mut methods: BTreeMap<&'static str, Methods> = BTreeMap::new();
    for (index, native) in natives.iter().enumerate() {
        let Some((class, name)) = native.name.split_once(".prototype.") else {
            continue;
        };
        let at = Prototype::ALL.iter().position(|it| it.name() == class);
        if let Some(at) = at {
            methods.entry(name).or_default().0[at] = Some(NativeIndex(index as u64));
        }
    }
    methods
}
