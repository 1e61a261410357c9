//! [`Data`]: immutable values that outlive a turn, such as messages, state, `config` and constants.
//!
//! A value is 16 bytes and shares its contents through `Arc`, so it is cheap to clone and `Send + Sync`. Its depth is
//! checked on construction, which bounds all recursion over it, including `Drop`.

mod bytes;
pub(crate) mod codec;
mod describe;
mod equality;
pub(crate) mod index;
mod input;
mod json;
pub(crate) mod keys;
pub mod messages;
mod properties;
mod sequence;
mod shared;
mod spelling;
mod symbolic;
pub mod tagged;
pub mod value;

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::regex::{Flags, RegExpData};
use crate::text::Text;
use index::FrozenIndex;
use keys::position_of;
use value::Value;

pub use codec::DecodeError;
pub use describe::describe;
pub use input::{NotText, decode_text};
pub(crate) use json::{Build, first_exact_json, read_json, write_quoted};
pub use json::{JsonError, is_exact, parse_foreign_json, parse_json, quote_json};
pub(crate) use properties::PositionCache;
pub use properties::PropertyTable;
pub use spelling::spellings;

/// The maximum nesting depth of data, regardless of the configured limit.
pub const DEPTH_MAX: u16 = 256;

/// The index of a function in a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FunctionIndex(pub u32);

/// An immutable value.
#[derive(Clone, Debug, Default)]
pub enum Data {
    /// `undefined`
    #[default]
    Undefined,
    /// `null`
    Null,
    /// `true` or `false`
    Boolean(bool),
    /// A double. All NaN values are treated as the same value.
    Number(f64),
    /// A string.
    Text(Text),
    /// An array without holes.
    Array(Arc<ArrayData>),
    /// An object with string keys.
    Object(Arc<ObjectData>),
    /// An error value.
    Error(Arc<ErrorData>),
    /// A `Date`: milliseconds since 1970 UTC, or NaN.
    Date(f64),
    /// A `Map`, in insertion order.
    Map(Arc<MapData>),
    /// A `Set`, in insertion order.
    Set(Arc<SetData>),
    /// A regular expression.
    RegExp(Arc<RegExpData>),
    /// The address of a worker or service.
    Address(Arc<Address>),
    /// An address that only a running instance can resolve.
    Symbolic(Symbolic),
    /// A function with its captures. Not allowed in state or messages.
    Function(Arc<FunctionData>),
}

/// The address of a worker or service within a namespace.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Address {
    /// Name of the worker or service.
    pub name: String,
    /// The key of the instance, or `None` for just the name.
    pub key: Option<String>,
}

/// A placeholder in a program for an address that is known only at run time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Symbolic {
    /// The instance itself.
    Itself,
    /// Its outbox.
    Outbox,
    /// A spawned child, by its handle.
    Child(u32),
    /// The sender of a message, by its handle.
    Slot(u32),
}

/// The precomputed depth, size and content flags of a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Shape {
    /// Levels of nesting: 0 for a scalar.
    pub depth: u16,
    /// Its size in bytes. A shared part counts each time it occurs.
    pub byte_count: u32,
    /// Whether it contains a symbolic address.
    pub has_symbolic: bool,
    /// Whether it contains a function.
    pub has_function: bool,
    /// Whether sending the value as a message would change it (as with NaN or a `Date`) or be rejected.
    pub needs_normalising: bool,
}

/// Items of an array.
#[derive(Debug)]
pub struct ArrayData {
    items: Vec<Data>,
    /// The named properties of a match array: `index`, `input`, `groups` and `indices`.
    named: Option<Box<PropertyTable<Data>>>,
    shape: Shape,
}

/// Properties of an object.
#[derive(Debug)]
pub struct ObjectData {
    properties: PropertyTable<Data>,
    shape: Shape,
    /// For a large object, the shape of each chunk, so that a modified copy recomputes only the changed chunks.
    parts: Box<[Shape]>,
}

/// An error object.
#[derive(Debug)]
pub struct ErrorData {
    /// `Error`, `TypeError`, …
    pub kind: ErrorKind,
    /// Its own properties, such as `message` and `cause`.
    properties: PropertyTable<Data>,
    shape: Shape,
}

/// Entries of a `Map`.
#[derive(Debug)]
pub struct MapData {
    entries: Vec<(Data, Data)>,
    index: FrozenIndex,
    shape: Shape,
}

/// Values of a `Set`.
#[derive(Debug)]
pub struct SetData {
    values: Vec<Data>,
    index: FrozenIndex,
    shape: Shape,
}

/// A function and its captures.
#[derive(Debug)]
pub struct FunctionData {
    /// The index of the function.
    pub function: FunctionIndex,
    /// The values of its captured variables.
    pub captures: Vec<Capture>,
    shape: Shape,
}

/// One captured variable of a frozen function.
#[derive(Clone, Debug)]
pub enum Capture {
    /// An index into the program's cell table, which allows cycles.
    Cell(u32),
    /// The value itself.
    Value(Data),
}

/// The built-in error types.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ErrorKind {
    /// `Error`
    Error,
    /// `TypeError`
    TypeError,
    /// `RangeError`
    RangeError,
    /// `SyntaxError`
    SyntaxError,
    /// `ReferenceError`
    ReferenceError,
    /// `EvalError`
    EvalError,
    /// `URIError`
    UriError,
}

/// The error for a value that is nested too deeply. Its text can be stored in a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("the value nests deeper than {DEPTH_MAX} levels")]
pub struct TooDeep;

impl ErrorKind {
    /// All kinds.
    pub const ALL: [ErrorKind; 7] = [
        ErrorKind::Error,
        ErrorKind::TypeError,
        ErrorKind::RangeError,
        ErrorKind::SyntaxError,
        ErrorKind::ReferenceError,
        ErrorKind::EvalError,
        ErrorKind::UriError,
    ];

    /// Returns its name in scripts.
    pub fn name(self) -> &'static str {
        match self {
            ErrorKind::Error => "Error",
            ErrorKind::TypeError => "TypeError",
            ErrorKind::RangeError => "RangeError",
            ErrorKind::SyntaxError => "SyntaxError",
            ErrorKind::ReferenceError => "ReferenceError",
            ErrorKind::EvalError => "EvalError",
            ErrorKind::UriError => "URIError",
        }
    }
}

/// Returns whether a number is valid in a message: it is finite and not -0.
#[inline]
pub(crate) fn is_normal(number: f64) -> bool {
    number.is_finite() && (number != 0.0 || number.is_sign_positive())
}

impl Shape {
    const TEXT_OVERHEAD: u32 = 16;

    fn container() -> Shape {
        Shape {
            depth: 1,
            byte_count: 32,
            ..Shape::default()
        }
    }

    fn include(&mut self, child: Shape) {
        self.depth = self.depth.max(child.depth.saturating_add(1));
        self.byte_count = self.byte_count.saturating_add(child.byte_count);
        self.has_symbolic |= child.has_symbolic;
        self.has_function |= child.has_function;
        self.needs_normalising |= child.needs_normalising;
    }

    #[inline]
    fn include_key(&mut self, key: &Text) {
        self.include_bytes(key.byte_size(), 8);
    }

    /// Adds a property's size, depth and flags to the shape.
    #[inline]
    fn include_property(&mut self, key: &Text, value: &Data) {
        self.include_key(key);
        self.include_value(value);
    }

    #[inline]
    fn include_value(&mut self, value: &Data) {
        match value {
            // Fast path for the most common values, which affect only the size.
            Data::Text(text) => self.include_bytes(text.byte_size(), Shape::TEXT_OVERHEAD),
            Data::Number(number) if is_normal(*number) => self.include_bytes(8, 0),
            value => self.include(value.shape()),
        }
    }

    #[inline]
    fn include_bytes(&mut self, bytes: usize, more: u32) {
        let bytes = (bytes as u32).saturating_add(more);
        self.byte_count = self.byte_count.saturating_add(bytes);
    }

    fn checked(self) -> Result<Shape, TooDeep> {
        if self.depth > DEPTH_MAX {
            Err(TooDeep)
        } else {
            Ok(self)
        }
    }
}

impl Data {
    /// Creates a string.
    pub fn text(text: impl Into<Text>) -> Data {
        Data::Text(text.into())
    }

    /// Creates an array.
    pub fn array(items: Vec<Data>) -> Result<Data, TooDeep> {
        let mut shape = Shape::container();
        items.iter().for_each(|item| shape.include_value(item));
        Ok(Data::Array(Arc::new(ArrayData {
            items,
            named: None,
            shape: shape.checked()?,
        })))
    }

    /// Creates an array with named properties, like a regular expression match.
    pub fn array_with(items: Vec<Data>, named: PropertyTable<Data>) -> Result<Data, TooDeep> {
        if named.is_empty() {
            return Data::array(items);
        }
        let mut shape = table_shape(&named)?;
        items.iter().for_each(|item| shape.include(item.shape()));
        // Sending the array as a message drops its named properties.
        shape.needs_normalising = true;
        Ok(Data::Array(Arc::new(ArrayData {
            items,
            named: Some(Box::new(named)),
            shape: shape.checked()?,
        })))
    }

    /// Creates a regular expression.
    pub fn regular_expression(source: Text, flags: Flags) -> Data {
        Data::RegExp(Arc::new(RegExpData::new(source, flags)))
    }

    /// Creates an object, sorting its properties into JavaScript's order.
    pub fn object(properties: PropertyTable<Data>) -> Result<Data, TooDeep> {
        Ok(Data::Object(ObjectData::new(properties)?))
    }

    /// Creates an object from pairs.
    pub fn object_from<const N: usize>(pairs: [(&str, Data); N]) -> Result<Data, TooDeep> {
        Data::object(
            pairs
                .into_iter()
                .map(|(key, value)| (Text::from(key), value))
                .collect(),
        )
    }

    /// Creates an error object.
    pub fn error(kind: ErrorKind, mut properties: PropertyTable<Data>) -> Result<Data, TooDeep> {
        properties.normalise();
        let mut shape = table_shape(&properties)?;
        shape.needs_normalising = true;
        Ok(Data::Error(Arc::new(ErrorData {
            kind,
            properties,
            shape,
        })))
    }

    /// Creates a `Map` from entries with distinct keys.
    pub fn map(entries: Vec<(Data, Data)>) -> Result<Data, TooDeep> {
        Data::map_with(entries, FrozenIndex::default())
    }

    /// Like `map`, with an existing index.
    pub(crate) fn map_with(
        entries: Vec<(Data, Data)>,
        index: FrozenIndex,
    ) -> Result<Data, TooDeep> {
        let mut shape = Shape {
            needs_normalising: true,
            ..Shape::container()
        };
        for (key, value) in &entries {
            shape.include_value(key);
            shape.include_value(value);
        }
        Ok(Data::Map(Arc::new(MapData {
            entries,
            index,
            shape: shape.checked()?,
        })))
    }

    /// Creates a `Set` from distinct values.
    pub fn set(values: Vec<Data>) -> Result<Data, TooDeep> {
        Data::set_with(values, FrozenIndex::default())
    }

    /// Like `set`, with an existing index.
    pub(crate) fn set_with(values: Vec<Data>, index: FrozenIndex) -> Result<Data, TooDeep> {
        let mut shape = Shape {
            needs_normalising: true,
            ..Shape::container()
        };
        values.iter().for_each(|value| shape.include_value(value));
        Ok(Data::Set(Arc::new(SetData {
            values,
            index,
            shape: shape.checked()?,
        })))
    }

    /// Creates a function with its captures.
    pub fn function(function: FunctionIndex, captures: Vec<Capture>) -> Result<Data, TooDeep> {
        let mut shape = Shape {
            has_function: true,
            needs_normalising: true,
            ..Shape::container()
        };
        for capture in &captures {
            if let Capture::Value(value) = capture {
                shape.include(value.shape());
            }
        }
        Ok(Data::Function(Arc::new(FunctionData {
            function,
            captures,
            shape: shape.checked()?,
        })))
    }

    /// Creates an address without a key.
    pub fn address(name: &str) -> Data {
        Data::Address(Arc::new(Address {
            name: name.to_owned(),
            key: None,
        }))
    }

    /// Returns the value's precomputed depth, size and content flags.
    #[inline]
    pub fn shape(&self) -> Shape {
        let scalar = |byte_count, needs_normalising| Shape {
            byte_count,
            needs_normalising,
            ..Shape::default()
        };
        match self {
            Data::Undefined | Data::Date(_) => scalar(8, true),
            Data::Null | Data::Boolean(_) => scalar(8, false),
            Data::Number(number) => scalar(8, !is_normal(*number)),
            Data::Text(text) => scalar(
                (text.byte_size() as u32).saturating_add(Shape::TEXT_OVERHEAD),
                false,
            ),
            Data::Array(array) => array.shape,
            Data::Object(object) => object.shape,
            Data::Error(error) => error.shape,
            Data::Map(map) => map.shape,
            Data::Set(set) => set.shape,
            Data::Address(address) => scalar(
                (address.name.len() + address.key.as_ref().map_or(0, String::len)) as u32 + 16,
                false,
            ),
            Data::Symbolic(_) => Shape {
                has_symbolic: true,
                ..scalar(8, false)
            },
            Data::Function(function) => function.shape,
            Data::RegExp(expression) => scalar(expression.byte_count(), true),
        }
    }

    /// Returns whether it contains a symbolic address.
    #[inline]
    pub fn has_symbolic(&self) -> bool {
        match self {
            Data::Array(array) => array.shape.has_symbolic,
            Data::Object(object) => object.shape.has_symbolic,
            Data::Error(error) => error.shape.has_symbolic,
            Data::Map(map) => map.shape.has_symbolic,
            Data::Set(set) => set.shape.has_symbolic,
            Data::Function(function) => function.shape.has_symbolic,
            Data::Symbolic(_) => true,
            _ => false,
        }
    }

    /// Returns a property if this is an object that has it.
    #[inline]
    pub fn property(&self, key: &str) -> Option<&Data> {
        match self {
            Data::Object(object) => object.properties.get(&Text::from(key)),
            _ => None,
        }
    }

    /// Returns the items if this is an array.
    pub fn as_array(&self) -> Option<&[Data]> {
        match self {
            Data::Array(array) => Some(&array.items),
            _ => None,
        }
    }

    /// Returns the string if this is one.
    #[inline]
    pub fn as_text(&self) -> Option<&Text> {
        match self {
            Data::Text(text) => Some(text),
            _ => None,
        }
    }

    /// Returns whether it is truthy.
    #[inline]
    pub fn is_truthy(&self) -> bool {
        match self {
            Data::Undefined | Data::Null => false,
            Data::Boolean(boolean) => *boolean,
            Data::Number(number) => *number != 0.0 && !number.is_nan(),
            Data::Text(text) => !text.is_empty(),
            _ => true,
        }
    }

    /// Returns whether it is `undefined` or `null`.
    pub fn is_nullish(&self) -> bool {
        matches!(self, Data::Undefined | Data::Null)
    }
}

fn table_shape(properties: &PropertyTable<Data>) -> Result<Shape, TooDeep> {
    let mut shape = Shape::container();
    for (key, value) in properties.iter() {
        shape.include_property(key, value);
    }
    shape.checked()
}

impl ArrayData {
    /// Returns the items.
    #[inline]
    pub fn items(&self) -> &[Data] {
        &self.items
    }

    /// Returns the named properties of a match array.
    pub fn named(&self) -> Option<&PropertyTable<Data>> {
        self.named.as_deref()
    }
}

impl ErrorData {
    /// Returns the error's own properties.
    pub fn properties(&self) -> &PropertyTable<Data> {
        &self.properties
    }
}

impl MapData {
    /// Returns the entries in insertion order.
    pub fn entries(&self) -> &[(Data, Data)] {
        &self.entries
    }

    pub(crate) fn index(&self) -> &FrozenIndex {
        &self.index
    }

    pub(crate) fn get(&self, key: &Value<'_>) -> Option<&Data> {
        let position = position_of(&self.entries, |(key, _)| key, &self.index, key)?;
        Some(&self.entries[position].1)
    }
}

impl SetData {
    /// Returns the values in insertion order.
    pub fn values(&self) -> &[Data] {
        &self.values
    }

    /// Returns the stored value that equals `value`.
    pub(crate) fn get(&self, value: &Value<'_>) -> Option<&Data> {
        let position = position_of(&self.values, |value| value, &self.index, value)?;
        Some(&self.values[position])
    }
}

impl Address {
    /// Creates an address without a key.
    pub fn bare(name: impl Into<String>) -> Address {
        Address {
            name: name.into(),
            key: None,
        }
    }

    /// Creates the address of an instance.
    pub fn keyed(name: impl Into<String>, key: impl Into<String>) -> Address {
        Address {
            name: name.into(),
            key: Some(key.into()),
        }
    }
}

impl std::fmt::Display for Address {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match &self.key {
            Some(key) => write!(formatter, "{}/{}", self.name, key),
            None => formatter.write_str(&self.name),
        }
    }
}

impl std::str::FromStr for Address {
    type Err = std::convert::Infallible;

    fn from_str(text: &str) -> Result<Address, Self::Err> {
        Ok(match text.split_once('/') {
            Some((name, key)) => Address::keyed(name, key),
            None => Address::bare(text),
        })
    }
}

impl From<bool> for Data {
    fn from(boolean: bool) -> Data {
        Data::Boolean(boolean)
    }
}

impl From<f64> for Data {
    fn from(number: f64) -> Data {
        Data::Number(if number.is_nan() { f64::NAN } else { number })
    }
}

impl From<&str> for Data {
    fn from(text: &str) -> Data {
        Data::Text(Text::from(text))
    }
}

impl From<Text> for Data {
    fn from(text: Text) -> Data {
        Data::Text(text)
    }
}

impl From<Address> for Data {
    fn from(address: Address) -> Data {
        Data::Address(Arc::new(address))
    }
}

#[cfg(test)]
mod tests;
