//! Reads, writes and deletes properties, and looks up built-in methods.
//!
//! Own properties take precedence over the built-in prototype. Writing to a frozen value throws a `TypeError` that
//! shows how to make a modified copy.

use crate::bytecode::ops::Register;
use crate::bytecode::prototypes::{Methods, Prototype};
use crate::bytecode::{Code, Instruction};
use crate::data::Data;
use crate::data::value::{NativeIndex, Value};
use crate::error::Trap;
use crate::heap::{Heap, ObjectKind};
use crate::machine::Machine;
use crate::machine::comparison::{is_constant, same};
use crate::machine::host::Misuse;
use crate::machine::stack::Window;
use crate::stored::messages::revised;
use crate::text::Text;

/// Fast path for an own property. Returns `None` if it is absent or needs the slow path.
#[inline(always)]
pub(in crate::machine) fn own_property<'p>(
    object: Value<'p>,
    heap: &Heap<'p>,
    code: &'p Code,
    key: u32,
) -> Option<Value<'p>> {
    match object {
        Value::Frozen(Data::Object(object)) => {
            code.property(object.properties(), key).map(Value::of)
        }
        Value::Object(id) => code.property(&heap.object(id).properties, key).copied(),
        value if code.links.length == Some(key) => length_of(value, heap),
        _ => None,
    }
}

/// Reads an own property or a built-in method into a register. Returns false if the slow path is needed.
#[inline]
pub(in crate::machine) fn get_property<'p>(
    window: &mut Window<'_, 'p>,
    heap: &Heap<'p>,
    code: &'p Code,
    to: Register,
    object: Register,
    key: u32,
) -> bool {
    let object = window[object];
    match own_property(object, heap, code, key) {
        Some(value) => window.set(to, value),
        None => match built_in_method(object, heap, code, key) {
            Some(native) => window.set(to, Value::Native(native)),
            None => false,
        },
    }
}

/// Looks up a built-in method, if the value cannot have an own property that shadows it.
#[inline(never)]
fn built_in_method<'p>(
    receiver: Value<'p>,
    heap: &Heap<'p>,
    code: &Code,
    key: u32,
) -> Option<NativeIndex> {
    let prototype = match receiver {
        Value::Array(_) | Value::Frozen(Data::Array(_)) => Prototype::Array,
        Value::Text(_) => Prototype::String,
        Value::Number(_) => Prototype::Number,
        Value::Frozen(Data::Map(_)) => Prototype::Map,
        Value::Frozen(Data::Set(_)) => Prototype::Set,
        Value::Object(id) if heap.object(id).is_empty() && !heap.is_bare(&receiver) => {
            prototype_of_kind(&heap.object(id).kind)
        }
        _ => return None,
    };
    code.links.methods[key as usize].get(prototype)
}

fn prototype_of_kind(kind: &ObjectKind<'_>) -> Prototype {
    match kind {
        ObjectKind::Plain => Prototype::Object,
        ObjectKind::Error(_) => Prototype::Error,
        ObjectKind::Date(_) => Prototype::Date,
        ObjectKind::RegExp(..) => Prototype::RegExp,
        ObjectKind::Map(_) => Prototype::Map,
        ObjectKind::Set(_) => Prototype::Set,
    }
}

/// Returns the length of an array or string.
#[inline]
fn length_of<'p>(value: Value<'p>, heap: &Heap<'p>) -> Option<Value<'p>> {
    let length = match value {
        Value::Array(id) => heap.array(id).len(),
        Value::Frozen(Data::Array(array)) => array.items().len(),
        Value::Text(text) => text.len(),
        _ => return None,
    };
    Some(Value::number(length as i64 as f64))
}

/// Reads a chain of own properties into a register. Returns false if the slow path is needed.
#[inline]
pub(in crate::machine) fn get_path<'p>(
    window: &mut Window<'_, 'p>,
    heap: &Heap<'p>,
    code: &'p Code,
    path: &[u32],
    (to, object): (Register, Register),
) -> bool {
    let mut part = window[object];
    for key in path {
        match own_property(part, heap, code, *key) {
            Some(value) => part = value,
            None => return false,
        }
    }
    window.set(to, part)
}

/// Fast path for comparing an own property of a frozen object with a constant.
#[inline]
pub(in crate::machine) fn property_is_constant(
    object: Value<'_>,
    code: &Code,
    key: u32,
    constant: u32,
) -> Option<bool> {
    let Value::Frozen(Data::Object(object)) = object else {
        return None;
    };
    let value = code.property(object.properties(), key)?;
    is_constant(Value::of(value), code, constant)
}

/// Reads an array item into a register. Returns false if the slow path is needed.
#[inline]
pub(in crate::machine) fn get_element<'p>(
    window: &mut Window<'_, 'p>,
    heap: &Heap<'p>,
    to: Register,
    object: Register,
    key: Register,
) -> bool {
    let Some(at) = window[key].as_index() else {
        return false;
    };
    let found = match window[object] {
        Value::Array(id) => heap.array(id).get(at).copied(),
        Value::Frozen(Data::Array(array)) => array.items().get(at).map(Value::of),
        _ => None,
    };
    match found {
        Some(value) => window.set(to, value),
        None => false,
    }
}

impl<'p> Machine<'p> {
    pub(in crate::machine) fn properties(&mut self, instruction: Instruction) -> Result<(), Trap> {
        match instruction {
            Instruction::GetElementMethod => {
                let key = self.pop();
                let object = self.top();
                let value = self.element(&object, &key)?;
                self.push(value);
            }
            Instruction::SetProperty(key) => {
                let value = self.pop();
                let object = self.pop();
                let code = self.code;
                self.set_property(&object, &code.keys[key as usize], value)?;
                self.push(value);
            }
            Instruction::SetElement => {
                let value = self.pop();
                let key = self.pop();
                let object = self.pop();
                self.set_element(&object, &key, value)?;
                self.push(value);
            }
            Instruction::DeleteProperty(key) => {
                let object = self.pop();
                let code = self.code;
                self.delete_property(&object, &code.keys[key as usize])?;
                self.push(Value::boolean(true));
            }
            Instruction::DeleteElement => {
                let key = self.pop();
                let object = self.pop();
                let key = self.to_key(&key)?;
                self.delete_property(&object, &key)?;
                self.push(Value::boolean(true));
            }
            Instruction::RequireObject => self.require_object()?,
            _ => {
                let key = self.pop();
                let key = match key {
                    Value::Number(_) | Value::Text(_) => key,
                    other => {
                        let key = self.to_key(&other)?;
                        self.text(key)
                    }
                };
                self.push(key);
            }
        }
        Ok(())
    }

    fn require_object(&mut self) -> Result<(), Trap> {
        if self.top().is_nullish() {
            let value = self.describe(&self.top());
            let message = revised!(
                self.semantics,
                destructure(value),
                "cannot destructure {value}: it has no properties"
            );
            return Err(self.type_error(message));
        }
        Ok(())
    }

    /// Returns the prototype of a value, or `None` for `undefined`, `null` and host values.
    pub fn prototype_of(&self, value: &Value<'p>) -> Option<Prototype> {
        Some(match value {
            Value::Undefined | Value::Null => return None,
            Value::Boolean(_) => Prototype::Boolean,
            Value::Number(_) => Prototype::Number,
            Value::Text(_) => Prototype::String,
            Value::Frozen(data) => match data {
                Data::Array(_) => Prototype::Array,
                Data::Error(_) => Prototype::Error,
                Data::Date(_) => Prototype::Date,
                Data::RegExp(_) => Prototype::RegExp,
                Data::Map(_) => Prototype::Map,
                Data::Set(_) => Prototype::Set,
                Data::Function(_) => Prototype::Function,
                _ => Prototype::Object,
            },
            Value::Object(id) => prototype_of_kind(&self.heap.object(*id).kind),
            Value::Array(_) => Prototype::Array,
            Value::Closure(_) | Value::Native(_) => Prototype::Function,
            Value::Iterator(_) => Prototype::Iterator,
            _ => return None,
        })
    }

    /// Slow path for reading a property.
    pub(in crate::machine) fn property_op(
        &mut self,
        to: usize,
        object: usize,
        key: u32,
    ) -> Result<(), Trap> {
        let object = self.stack[object];
        let value = self.property_by_key(&object, key)?;
        self.stack[to] = value;
        Ok(())
    }

    #[inline(always)]
    pub(in crate::machine) fn built_in_method(
        &self,
        receiver: &Value<'p>,
        key: u32,
    ) -> Option<NativeIndex> {
        built_in_method(*receiver, &self.heap, self.code, key)
    }

    /// Slow path for reading a chain of properties.
    pub(in crate::machine) fn path_op(
        &mut self,
        to: usize,
        object: usize,
        path: u32,
    ) -> Result<(), Trap> {
        let keys = &self.frame.code.paths[path as usize];
        let mut value = self.stack[object];
        for (at, key) in keys.iter().enumerate() {
            self.frame.within = at as u32;
            value = self.property_by_key(&value, *key)?;
        }
        self.frame.within = 0;
        self.stack[to] = value;
        Ok(())
    }

    /// Slow path for comparing a property with a constant.
    pub(in crate::machine) fn property_equals(
        &mut self,
        object: usize,
        key: u32,
        constant: u32,
    ) -> Result<bool, Trap> {
        let code = self.code;
        let constant = &code.constants[constant as usize];
        if let Data::Text(text) = constant {
            self.spend_on_units(text.len())?;
        }
        let object = self.stack[object];
        match self.property_by_key(&object, key)? {
            Value::Host(host) => {
                self.frame.within = 1;
                Err(self.equality_misuse(host))
            }
            value => Ok(same(value, constant)),
        }
    }

    /// Slow path for reading an element.
    pub(in crate::machine) fn element_op(
        &mut self,
        to: usize,
        object: usize,
        key: usize,
    ) -> Result<(), Trap> {
        let (object, key) = (self.stack[object], self.stack[key]);
        let value = self.element(&object, &key)?;
        self.stack[to] = value;
        Ok(())
    }

    #[inline]
    pub(in crate::machine) fn property_by_key(
        &mut self,
        object: &Value<'p>,
        key: u32,
    ) -> Result<Value<'p>, Trap> {
        let code = self.code;
        if let Some(key) = code.links.property_keys.get(key as usize) {
            return self.read_member(object, key);
        }
        let name = &code.keys[key as usize];
        match object {
            Value::Object(id) => {
                if let Some(value) = code.property(&self.heap.object(*id).properties, key) {
                    return Ok(*value);
                }
            }
            Value::Frozen(Data::Object(object)) => {
                if let Some(value) = code.property(object.properties(), key) {
                    return Ok(Value::of(value));
                }
            }
            _ => {}
        }
        if let Some(native) = self.built_in_method(object, key) {
            return Ok(Value::Native(native));
        }
        self.other_property(object, name, Some(&code.links.methods[key as usize]))
    }

    /// Reads a property.
    pub fn property(&mut self, object: &Value<'p>, key: &Text) -> Result<Value<'p>, Trap> {
        self.other_property(object, key, None)
    }

    fn other_property(
        &mut self,
        object: &Value<'p>,
        key: &Text,
        methods: Option<&Methods>,
    ) -> Result<Value<'p>, Trap> {
        if let Value::Host(host) = object {
            return self.host.property(self, *host, key);
        }
        let Some(prototype) = self.prototype_of(object) else {
            let value = self.describe(object);
            return Err(self.type_error(format!(
                "cannot read properties of {value} (reading '{key}')"
            )));
        };
        if let Some(value) = self.own_property(object, key) {
            return Ok(value);
        }
        if self.heap.is_bare(object) {
            return Ok(Value::Undefined);
        }
        let method = match methods {
            Some(methods) => methods.get(prototype),
            None => self.natives.methods(key).get(prototype),
        };
        if let Some(native) = method {
            return Ok(Value::Native(native));
        }
        if *key == *"constructor" {
            return Ok(self.constructor_of(object, prototype));
        }
        Ok(self.inherited(object, key))
    }

    /// Returns the `constructor` property of a value, or `undefined` if there is no such built-in.
    fn constructor_of(&self, object: &Value<'p>, prototype: Prototype) -> Value<'p> {
        let error = match object {
            Value::Frozen(Data::Error(error)) => Some(error.kind),
            Value::Object(id) => match self.heap.object(*id).kind {
                ObjectKind::Error(kind) => Some(kind),
                _ => None,
            },
            _ => None,
        };
        let name = error.map_or(prototype.name(), |kind| kind.name());
        let native = self
            .natives
            .find(name)
            .or_else(|| self.natives.find(&format!("new {name}")));
        native.map_or(Value::Undefined, Value::Native)
    }

    /// Returns an own property, including built-in ones such as `length`.
    pub fn own_property(&self, object: &Value<'p>, key: &Text) -> Option<Value<'p>> {
        let ascii = key.as_keyword().unwrap_or("");
        match object {
            Value::Object(id) => match &self.heap.object(*id).kind {
                ObjectKind::RegExp(_, last_index) if ascii == "lastIndex" => Some(*last_index),
                _ => self.heap.object(*id).get(key),
            },
            Value::Frozen(Data::RegExp(expression)) if ascii == "lastIndex" => {
                Some(self.frozen_last_index(expression))
            }
            Value::Frozen(Data::Object(object)) => object.properties().get(key).map(Value::of),
            Value::Frozen(Data::Error(error)) => error.properties().get(key).map(Value::of),
            Value::Array(id) if ascii == "length" => {
                Some(Value::number(self.heap.array(*id).len() as f64))
            }
            Value::Frozen(Data::Array(array)) if ascii == "length" => {
                Some(Value::number(array.items().len() as f64))
            }
            Value::Array(_) | Value::Frozen(Data::Array(_)) => match key.array_index() {
                Some(at) => self.array_item(object, at as usize),
                None => self.named_property(object, key),
            },
            Value::Text(text) if ascii == "length" => Some(Value::number(text.len() as f64)),
            Value::Text(text) => text
                .unit_at(key.array_index()? as usize)
                .map(|unit| self.text(Text::from_unit(unit))),
            Value::Closure(_) | Value::Frozen(Data::Function(_)) | Value::Native(_) => {
                self.function_property(object, ascii)
            }
            _ => None,
        }
    }

    /// Returns a named property of a match array.
    fn named_property(&self, array: &Value<'p>, key: &Text) -> Option<Value<'p>> {
        match array {
            Value::Array(id) => self.heap.named(*id)?.get(key).cloned(),
            Value::Frozen(Data::Array(array)) => array.named()?.get(key).map(Value::of),
            _ => None,
        }
    }

    fn function_property(&self, function: &Value<'p>, key: &str) -> Option<Value<'p>> {
        let index = match function {
            Value::Closure(id) => self.heap.closure(*id).function(),
            Value::Frozen(Data::Function(function)) => function.function,
            Value::Native(native) => {
                let native = self.natives.get(*native);
                return match key {
                    "name" => Some(
                        self.text(native.name.rsplit(['.', ' ']).next().unwrap_or(native.name)),
                    ),
                    "length" => Some(Value::number(f64::from(native.length))),
                    _ => None,
                };
            }
            _ => return None,
        };
        let function = self.code.functions.get(index.0 as usize)?;
        match key {
            "name" => Some(self.text(function.name.clone())),
            "length" => Some(Value::number(f64::from(function.length))),
            _ => None,
        }
    }

    /// Returns an inherited property that is not a method, such as `size`.
    fn inherited(&self, object: &Value<'p>, key: &Text) -> Value<'p> {
        let kind = match object {
            Value::Frozen(Data::Error(error)) => Some(error.kind),
            Value::Object(id) => match &self.heap.object(*id).kind {
                ObjectKind::Error(kind) => Some(*kind),
                ObjectKind::RegExp(expression, _) => {
                    return self.regexp_property(expression, key);
                }
                ObjectKind::Map(entries) | ObjectKind::Set(entries) if *key == *"size" => {
                    return Value::number(entries.len() as f64);
                }
                _ => None,
            },
            Value::Frozen(Data::RegExp(expression)) => {
                return self.regexp_property(expression, key);
            }
            Value::Frozen(Data::Map(map)) if *key == *"size" => {
                return Value::number(map.entries().len() as f64);
            }
            Value::Frozen(Data::Set(set)) if *key == *"size" => {
                return Value::number(set.values().len() as f64);
            }
            _ => None,
        };
        match (kind, key.as_keyword()) {
            (Some(kind), Some("name")) => self.text(kind.name()),
            (Some(_), Some("message")) => self.text(Text::empty()),
            _ => Value::Undefined,
        }
    }

    /// Reads an element by a computed key.
    pub fn element(&mut self, object: &Value<'p>, key: &Value<'p>) -> Result<Value<'p>, Trap> {
        if self.is_standard() {
            let key = self.member_key(object, key)?;
            return self.read_member(object, &key);
        }
        if let Some(at) = key.as_index() {
            match object {
                Value::Array(_) | Value::Frozen(Data::Array(_)) => {
                    return Ok(self.array_item(object, at).unwrap_or(Value::Undefined));
                }
                Value::Text(text) => {
                    return Ok(text
                        .unit_at(at)
                        .map_or(Value::Undefined, |unit| self.text(Text::from_unit(unit))));
                }
                _ => {}
            }
        }
        if object.is_nullish() {
            let (object, key) = (self.describe(object), self.describe(key));
            return Err(self.type_error(format!(
                "cannot read properties of {object} (reading {key})"
            )));
        }
        if let (Value::Host(host), Value::Number(_)) = (object, key) {
            return Err(self.host.misuse(self, *host, Misuse::Element));
        }
        let key = self.to_key(key)?;
        self.property(object, &key)
    }

    /// Returns an item of a mutable or frozen array.
    #[inline]
    pub fn array_item(&self, array: &Value<'p>, at: usize) -> Option<Value<'p>> {
        match array {
            Value::Array(id) => self.heap.array(*id).get(at).cloned(),
            Value::Frozen(Data::Array(array)) => array.items().get(at).map(Value::of),
            _ => None,
        }
    }

    /// Returns the length of a mutable or frozen array.
    pub fn array_length(&self, array: &Value<'p>) -> Option<usize> {
        match array {
            Value::Array(id) => Some(self.heap.array(*id).len()),
            Value::Frozen(Data::Array(array)) => Some(array.items().len()),
            _ => None,
        }
    }

    /// Writes an element by a computed key.
    pub fn set_element(
        &mut self,
        object: &Value<'p>,
        key: &Value<'p>,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        if let (Value::Array(id), Some(at)) = (object, key.as_index())
            && !self.heap.is_locked(object)
            && let Some(item) = self.heap.array_mut(*id).get_mut(at)
        {
            *item = value;
            return Ok(());
        }
        let key = self.to_key(key)?;
        self.note_computed_key(Some(&key));
        self.set_property(object, &key, value)
    }

    /// Writes a property.
    pub fn set_property(
        &mut self,
        object: &Value<'p>,
        key: &Text,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        match object {
            locked if self.heap.is_locked(locked) => Err(self.frozen_error(
                &format!("set '{key}'"),
                "`{ ...object }` or `[...array]` first and change the copy",
            )),
            Value::Object(id) => {
                if *key == *"lastIndex"
                    && let ObjectKind::RegExp(_, last_index) = &mut self.heap.object_mut(*id).kind
                {
                    *last_index = value;
                    return Ok(());
                }
                if self
                    .heap
                    .object_mut(*id)
                    .properties
                    .insert(key.clone(), value)
                {
                    self.charge(48)?;
                }
                Ok(())
            }
            Value::Array(id) => {
                let id = *id;
                if *key == *"length" {
                    return self.set_length(id, &value);
                }
                let Some(index) = key.array_index() else {
                    let message = format!(
                        "cannot set '{key}' of an array: arrays have items only; use an object"
                    );
                    return Err(self.type_error(message));
                };
                self.grow_array(id, index as usize + 1)?;
                self.heap.array_mut(id)[index as usize] = value;
                Ok(())
            }
            Value::Host(host) => Err(self.host.misuse(self, *host, Misuse::Write)),
            Value::Undefined | Value::Null => {
                let object = self.describe(object);
                Err(self.type_error(format!(
                    "cannot set properties of {object} (setting '{key}')"
                )))
            }
            Value::Frozen(Data::Array(_)) => Err(self.frozen_error(
                &format!("set [{key}]"),
                "`[...array]` first, or `array.map(…)`, `array.with(…)`",
            )),
            Value::Frozen(Data::RegExp(expression)) if *key == *"lastIndex" => {
                let expression = expression.clone();
                self.set_frozen_last_index(&expression, value)
            }
            Value::Frozen(data) if data.shape().depth > 0 => Err(self.frozen_error(
                &format!("set '{key}'"),
                &format!("`{{ ...object, {key}: value }}`"),
            )),
            other => {
                let other = self.describe(other);
                Err(self.type_error(format!("cannot create property '{key}' on {other}")))
            }
        }
    }

    fn set_length(
        &mut self,
        id: crate::data::value::ArrayId,
        value: &Value<'p>,
    ) -> Result<(), Trap> {
        let length = self.to_number(value)?;
        if length < 0.0 || length.fract() != 0.0 || length > f64::from(u32::MAX) {
            return Err(self.range_error("Invalid array length"));
        }
        let length = length as usize;
        self.grow_array(id, length)?;
        self.heap.array_mut(id).truncate(length);
        Ok(())
    }

    /// Pads an array with `undefined` to at least this length.
    pub fn grow_array(
        &mut self,
        id: crate::data::value::ArrayId,
        length: usize,
    ) -> Result<(), Trap> {
        let current = self.heap.array(id).len();
        if length > current {
            self.charge((length - current).saturating_mul(16))?;
            self.heap.array_mut(id).resize(length, Value::Undefined);
        }
        Ok(())
    }

    fn delete_property(&mut self, object: &Value<'p>, key: &Text) -> Result<(), Trap> {
        match object {
            // Deleting an absent property succeeds, even on a frozen value.
            Value::Object(_) | Value::Array(_) | Value::Frozen(_)
                if !object.is_nullish() && self.own_property(object, key).is_none() =>
            {
                Ok(())
            }
            locked if self.heap.is_locked(locked) => Err(self.frozen_error(
                &format!("delete '{key}'"),
                &format!("`const {{ {key}, ...rest }} = object` and use `rest`"),
            )),
            Value::Object(id) => {
                self.flatten_properties(*id)?;
                self.heap.object_mut(*id).properties.remove(key);
                Ok(())
            }
            Value::Array(id) => {
                if let Some(item) = key
                    .array_index()
                    .and_then(|at| self.heap.array_mut(*id).get_mut(at as usize))
                {
                    *item = Value::Undefined;
                }
                Ok(())
            }
            Value::Host(host) => Err(self.host.misuse(self, *host, Misuse::Delete)),
            Value::Frozen(data) if data.shape().depth > 0 => Err(self.frozen_error(
                &format!("delete '{key}'"),
                &format!("`const {{ {key}, ...rest }} = object` and use `rest`"),
            )),
            other if other.is_nullish() => {
                let other = self.describe(other);
                Err(self.type_error(format!("cannot delete a property of {other}")))
            }
            _ => Ok(()),
        }
    }

    /// `key in object`
    pub fn has_property(&mut self, object: &Value<'p>, key: &Text) -> Result<bool, Trap> {
        let is_object = match object {
            value if value.is_primitive() => false,
            Value::Host(host) => return Err(self.host.misuse(self, *host, Misuse::Operator("in"))),
            _ => true,
        };
        if !is_object {
            let object = self.describe(object);
            return Err(
                self.type_error(format!("cannot use 'in' to search for '{key}' in {object}"))
            );
        }
        if let Value::Native(native) = object {
            // For example, `'MAX_VALUE' in Number`.
            let name = format!("{}.{key}", self.natives.get(*native).name);
            if self.natives.find(&name).is_some() || self.natives.constant(&name).is_some() {
                return Ok(true);
            }
        }
        if self.own_property(object, key).is_some() {
            return Ok(true);
        }
        if self.heap.is_bare(object) {
            return Ok(false);
        }
        Ok(self
            .prototype_of(object)
            .is_some_and(|prototype| self.natives.methods(key).get(prototype).is_some()))
    }
}
