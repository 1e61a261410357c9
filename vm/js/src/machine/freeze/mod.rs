//! Freezing: converts the mutable values of a turn to immutable [`Data`] for state, messages and captures.
//!
//! Parts that are already frozen are shared, not copied. Cycles, excessive depth or size, and unsupported types are
//! errors.

mod captures;
mod message;
mod sizes;

pub(crate) use captures::CapturedCells;

use smallvec::SmallVec;

use crate::codes;
use crate::data::value::{ArrayId, ObjectId, Value};
use crate::data::{Data, ObjectData, PropertyTable, is_normal};
use crate::error::Trap;
use crate::heap::{KeyedEntries, ObjectKind};
use crate::limits::Limit;
use crate::machine::Machine;
use crate::machine::host::Misuse;
use crate::stored::messages::revised;

/// The use of a frozen value, which determines the allowed types and whether it is normalised.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// Stored between turns. Any value except a function is allowed.
    State,
    /// Sent as a message, and normalised like `JSON.parse(JSON.stringify(m))`.
    Message,
    /// Captured by a function, or stored in a program as a constant. Functions are allowed.
    Capture,
}

pub(super) struct Freezing {
    pub(super) purpose: Purpose,
    /// The kinds and indices of the enclosing arrays and objects, for cycle detection.
    path: SmallVec<[(u8, u64); 8]>,
    bytes: u64,
}

impl Freezing {
    pub(super) fn new(purpose: Purpose) -> Freezing {
        Freezing {
            purpose,
            path: SmallVec::new(),
            bytes: 0,
        }
    }

    /// Returns whether the array or object is being frozen already.
    pub(super) fn is_inside(&self, identity: (u8, u64)) -> bool {
        self.path.contains(&identity)
    }

    /// Ends the array or object that `enter_compound` began.
    pub(super) fn leave_compound(&mut self) {
        self.path.pop();
    }
}

/// Fast path for scalars that are valid for every purpose.
#[inline]
fn frozen_scalar(value: &Value<'_>) -> Option<Data> {
    match value {
        Value::Text(text) => Some(Data::Text((*text).clone())),
        Value::Number(number) if is_normal(number.get()) => Some(Data::Number(number.get())),
        Value::Boolean(boolean) => Some(Data::Boolean(boolean.get())),
        _ => None,
    }
}

impl<'p> Machine<'p> {
    /// Converts a value to immutable data.
    pub fn freeze(&mut self, value: &Value<'p>, purpose: Purpose) -> Result<Data, Trap> {
        if purpose == Purpose::Message && value.is_undefined() {
            return Err(self.cannot_freeze("undefined cannot be sent: send `null`, or an object"));
        }
        let mut freezing = Freezing::new(purpose);
        let data = self.freeze_part(value, &mut freezing)?;
        if purpose == Purpose::Capture {
            self.freeze_pending_cells()?;
        }
        if purpose == Purpose::Message {
            self.check_reserved_keys(&data)?;
        }
        self.check_shape(&data)?;
        if purpose != Purpose::Capture && data.shape().has_symbolic {
            let message = "an address is used outside the block of its child or message";
            return Err(Trap::fatal(codes::CLOSED_BLOCK, message));
        }
        Ok(data)
    }

    pub(super) fn check_shape(&mut self, data: &Data) -> Result<(), Trap> {
        let shape = data.shape();
        if shape.depth > self.limits.value_depth {
            return Err(self.limit_exceeded(codes::LIMIT_VALUE_DEPTH, Limit::ValueDepth));
        }
        if shape.byte_count > self.limits.value_bytes {
            return Err(self.too_large(codes::LIMIT_VALUE_SIZE, Limit::ValueBytes, data));
        }
        Ok(())
    }

    pub(super) fn freeze_part(
        &mut self,
        value: &Value<'p>,
        freezing: &mut Freezing,
    ) -> Result<Data, Trap> {
        match value {
            Value::Number(number) if freezing.purpose == Purpose::Message => {
                self.normalise(&Data::Number(number.get()))
            }
            Value::Undefined if freezing.purpose == Purpose::Message => Ok(Data::Null),
            Value::Undefined => Ok(Data::Undefined),
            Value::Null => Ok(Data::Null),
            Value::Boolean(boolean) => Ok(Data::Boolean(boolean.get())),
            Value::Number(number) => Ok(Data::Number(self.semantics.canonical(number.get()))),
            Value::Text(text) => Ok(Data::Text((*text).clone())),
            Value::Frozen(data) if freezing.purpose == Purpose::Message => self.normalise(data),
            Value::Frozen(Data::Function(_)) if freezing.purpose == Purpose::State => {
                Err(self.no_function())
            }
            Value::Frozen(data) => Ok((*data).clone()),
            Value::Array(id) => self.freeze_array(*id, freezing),
            Value::Object(id) => {
                let object = self.heap.object(*id);
                let shared = object
                    .base
                    .as_ref()
                    .map_or(0, |base| base.properties().len());
                let count = object.properties.len() + shared / 64;
                self.enter_compound((2, id.0), count, freezing)?;
                let data = self.freeze_object(*id, freezing)?;
                freezing.path.pop();
                Ok(data)
            }
            Value::Closure(id) if freezing.purpose == Purpose::Capture => self.freeze_closure(*id),
            Value::Closure(_) => Err(self.no_function()),
            Value::Native(native) => {
                let name = self.natives.get(*native).name;
                let problem = revised!(
                    self.semantics,
                    freeze_built_in(name),
                    "the built-in `{name}` cannot be stored as a value; wrap it in a function: `value => {name}(value)`"
                );
                Err(self.cannot_freeze(&problem))
            }
            Value::Host(host) => match self.host.keep(*host) {
                Some(data) => Ok(data),
                None => Err(self.host.misuse(self, *host, Misuse::Kept)),
            },
            Value::Node(id) => self.freeze_node(*id, freezing),
            Value::Symbol(_) | Value::BigInt(_) => {
                let message = format!(
                    "{} cannot be sent, or stored in a command tree; convert it with `String(…)`",
                    self.describe(value)
                );
                Err(self.cannot_freeze(&message))
            }
            Value::Iterator(_) | Value::Cell(_) | Value::Variable(_) | Value::Uninitialised => {
                let message = revised!(
                    self.semantics,
                    freeze_iterator(),
                    "an iterator cannot be stored or sent; convert it to an array: `[...values]`"
                );
                Err(self.cannot_freeze(&message))
            }
        }
    }

    fn freeze_array(&mut self, id: ArrayId, freezing: &mut Freezing) -> Result<Data, Trap> {
        let count = self.heap.array(id).len();
        self.enter_compound((1, id.0), count, freezing)?;
        // The items are moved out temporarily. `path` detects any reference back to this array.
        let items = std::mem::take(self.heap.array_mut(id));
        let mut frozen = Vec::with_capacity(count);
        let mut failed = None;
        for item in &items {
            if let Some(data) = frozen_scalar(item) {
                frozen.push(data);
                continue;
            }
            match self.freeze_item(item, freezing) {
                Ok(data) => frozen.push(data),
                Err(trap) => {
                    failed = Some(trap);
                    break;
                }
            }
        }
        *self.heap.array_mut(id) = items;
        if let Some(trap) = failed {
            return Err(trap);
        }
        let named = match freezing.purpose {
            Purpose::Message => PropertyTable::default(),
            _ => self.freeze_named(id, freezing)?,
        };
        freezing.path.pop();
        Data::array_with(frozen, named).map_err(|_| self.too_deep())
    }

    /// Freezes an array item. In a message, `undefined` becomes `null`.
    fn freeze_item(&mut self, value: &Value<'p>, freezing: &mut Freezing) -> Result<Data, Trap> {
        if freezing.purpose == Purpose::Message && value.is_undefined() {
            return Ok(Data::Null);
        }
        self.freeze_part(value, freezing)
    }

    fn freeze_object(&mut self, id: ObjectId, freezing: &mut Freezing) -> Result<Data, Trap> {
        let message = freezing.purpose == Purpose::Message;
        match &self.heap.object(id).kind {
            ObjectKind::Plain => {}
            ObjectKind::Error(kind) => {
                let kind = *kind;
                let properties = self.freeze_properties(id, freezing, false)?;
                let error = Data::error(kind, properties).map_err(|_| self.too_deep())?;
                return if message {
                    self.normalise(&error)
                } else {
                    Ok(error)
                };
            }
            ObjectKind::Date(time) => {
                let date = Data::Date(self.semantics.canonical(*time));
                return if message {
                    self.normalise(&date)
                } else {
                    Ok(date)
                };
            }
            ObjectKind::RegExp(..) if message => return Err(self.no_expression_in_message()),
            ObjectKind::RegExp(expression, _) => {
                freezing.bytes += u64::from(expression.byte_count());
                return Ok(Data::RegExp(expression.clone()));
            }
            ObjectKind::Map(_) | ObjectKind::Set(_) if message => {
                return Err(self.no_map_in_message());
            }
            ObjectKind::Map(_) | ObjectKind::Set(_) => return self.freeze_keyed(id, freezing),
        }
        if let Some(base) = self.heap.object(id).base {
            if !message {
                return self.freeze_changes(id, base, freezing);
            }
            self.flatten_properties(id)?;
        }
        let properties = self.freeze_properties(id, freezing, message)?;
        Data::object(properties).map_err(|_| self.too_deep())
    }

    /// Freezes a map or set.
    fn freeze_keyed(&mut self, id: ObjectId, freezing: &mut Freezing) -> Result<Data, Trap> {
        // The entries are moved out temporarily. `path` detects any reference back to this object.
        let mut kind = std::mem::replace(&mut self.heap.object_mut(id).kind, ObjectKind::Plain);
        let frozen = match &mut kind {
            ObjectKind::Map(entries) => {
                let frozen = self.freeze_entries(entries, freezing);
                frozen.map(|frozen| Data::map_with(frozen, entries.freeze_index()))
            }
            ObjectKind::Set(entries) => {
                let frozen = self.freeze_keys(entries, freezing);
                frozen.map(|frozen| Data::set_with(frozen, entries.freeze_index()))
            }
            _ => Ok(Ok(Data::Undefined)),
        };
        self.heap.object_mut(id).kind = kind;
        frozen?.map_err(|_| self.too_deep())
    }

    fn freeze_entries(
        &mut self,
        entries: &KeyedEntries<'p>,
        freezing: &mut Freezing,
    ) -> Result<Vec<(Data, Data)>, Trap> {
        let mut frozen = Vec::with_capacity(entries.len());
        for (key, value) in entries.iter() {
            let key = self.freeze_inner(key, freezing)?;
            frozen.push((key, self.freeze_inner(value, freezing)?));
        }
        Ok(frozen)
    }

    fn freeze_keys(
        &mut self,
        entries: &KeyedEntries<'p>,
        freezing: &mut Freezing,
    ) -> Result<Vec<Data>, Trap> {
        let mut frozen = Vec::with_capacity(entries.len());
        for (key, _) in entries.iter() {
            frozen.push(self.freeze_inner(key, freezing)?);
        }
        Ok(frozen)
    }

    /// Freezes a nested value, with a fast path for scalars.
    #[inline]
    fn freeze_inner(&mut self, value: &Value<'p>, freezing: &mut Freezing) -> Result<Data, Trap> {
        match frozen_scalar(value) {
            Some(data) => Ok(data),
            None => self.freeze_part(value, freezing),
        }
    }

    /// Freezes the named properties of a match array.
    fn freeze_named(
        &mut self,
        id: ArrayId,
        freezing: &mut Freezing,
    ) -> Result<PropertyTable<Data>, Trap> {
        match self.heap.named(id).cloned() {
            None => Ok(PropertyTable::default()),
            Some(named) => named.try_map(|value| self.freeze_part(value, freezing)),
        }
    }

    fn freeze_properties(
        &mut self,
        id: ObjectId,
        freezing: &mut Freezing,
        without_undefined: bool,
    ) -> Result<PropertyTable<Data>, Trap> {
        // The properties are moved out temporarily. `path` detects any reference back to this object.
        let properties = std::mem::take(&mut self.heap.object_mut(id).properties);
        let is_left_out = |value: &Value<'p>| without_undefined && value.is_undefined();
        let frozen = if properties.iter().any(|(_, value)| is_left_out(value)) {
            let kept = properties.iter().filter(|(_, value)| !is_left_out(value));
            let frozen =
                kept.map(|(key, value)| Ok((key.clone(), self.freeze_part(value, freezing)?)));
            frozen.collect()
        } else {
            properties.try_map(|value| self.freeze_inner(value, freezing))
        };
        self.heap.object_mut(id).properties = properties;
        frozen
    }

    /// Freezes an object that extends a large frozen base, visiting only the changed properties.
    fn freeze_changes(
        &mut self,
        id: ObjectId,
        base: &ObjectData,
        freezing: &mut Freezing,
    ) -> Result<Data, Trap> {
        let changes = self.freeze_properties(id, freezing, false)?;
        let changes = changes.iter();
        let object = base.with(changes.map(|(key, value)| (key.clone(), value.clone())));
        let object = object.map_err(|_| self.too_deep())?;
        Ok(Data::Object(object))
    }

    /// Charges for an array or object, and checks for cycles and the size and depth limits.
    pub(super) fn enter_compound(
        &mut self,
        identity: (u8, u64),
        count: usize,
        freezing: &mut Freezing,
    ) -> Result<(), Trap> {
        self.spend(1 + count as u64)?;
        self.charge(48 + count * 16)?;
        freezing.bytes += 32 + 8 * count as u64;
        if freezing.bytes > u64::from(self.limits.value_bytes) {
            return Err(self.limit_exceeded(codes::LIMIT_VALUE_SIZE, Limit::ValueBytes));
        }
        if freezing.is_inside(identity) {
            let message = revised!(
                self.semantics,
                freeze_cycle(),
                "the value contains a circular reference; replace the reference with a key"
            );
            return Err(self.cannot_freeze(&message));
        }
        if freezing.path.len() >= usize::from(self.limits.value_depth) {
            return Err(self.too_deep());
        }
        freezing.path.push(identity);
        Ok(())
    }

    /// Creates the trap for a value that nests too deeply.
    pub fn too_deep(&self) -> Trap {
        self.limit_exceeded(codes::LIMIT_VALUE_DEPTH, Limit::ValueDepth)
    }

    pub(super) fn no_function(&mut self) -> Trap {
        let message = revised!(
            self.semantics,
            freeze_function(),
            "a function cannot be stored in state or sent; store its data instead, and define the function in the script"
        );
        self.cannot_freeze(&message)
    }

    pub(super) fn cannot_freeze(&mut self, message: &str) -> Trap {
        self.coded_error(codes::NOT_A_MESSAGE, message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bytecode::Code;
    use crate::limits::Limits;
    use crate::machine::host::NoHost;
    use crate::machine::memory::Memory;
    use crate::restricted::NATIVES;
    use crate::semantics::Semantics;

    fn stored(number: f64, version: u32) -> Vec<u8> {
        let (code, memory, limits) = (Code::default(), Memory::default(), Limits::default());
        let semantics = Semantics::new(version);
        let mut machine = Machine::with(&NATIVES, &code, &NoHost, &limits, &memory, semantics);
        let frozen = machine.freeze(&Value::number(number), Purpose::State);
        frozen.unwrap().encode()
    }

    #[test]
    fn the_sign_of_a_nan_is_stored_only_before_version_6() {
        assert_ne!(stored(-f64::NAN, 5), stored(f64::NAN, 5));
        assert_eq!(stored(-f64::NAN, 6), stored(f64::NAN, 5));
    }
}
