//! Private fields and methods.
//!
//! A field is an entry of the object's property table under a private name. A method belongs to its name instead, and
//! an instance holds only its class's *brand*. Instances therefore do not refer to code, which a migration can replace.

use super::{Completion, Machine};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::layout::symbol;
use crate::image::{Attributes, Slot};

impl<'p> Machine<'p> {
    /// Returns the entry that shows that an object has a private member.
    fn private_entry(&self, object: &Value<'p>, name: HeapId) -> Option<&Slot> {
        let own = Slot::Symbol(name);
        let key = match self.node(name) {
            node if node.word == symbol::IS_FIELD => &own,
            node => node.slot(symbol::BRAND),
        };
        self.node(object.as_node()?)
            .properties
            .get(key)
            .map(|entry| &entry.value)
    }

    pub(super) fn has_private(&self, object: &Value<'p>, name: HeapId) -> bool {
        self.private_entry(object, name).is_some()
    }

    pub(super) fn get_private(&mut self, object: &Value<'p>, name: HeapId) -> Completion<'p> {
        let Some(stored) = self.private_entry(object, name) else {
            return Err(self.private_error(name, "read", "the object's class does not declare it"));
        };
        match (self.node(name).word, self.field(name, symbol::METHOD)) {
            (symbol::IS_FIELD, _) => Ok(self.load(stored)),
            (symbol::IS_METHOD, method) => Ok(method),
            (_, Value::Undefined) => Err(self.private_error(name, "read", "it has no getter")),
            (_, getter) => self.call_with_receiver(&getter, object, &[]),
        }
    }

    pub(super) fn set_private(
        &mut self,
        object: &Value<'p>,
        name: HeapId,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        let Some(id) = object.as_node().filter(|_| self.has_private(object, name)) else {
            return Err(self.private_error(
                name,
                "write",
                "the object's class does not declare it",
            ));
        };
        match (self.node(name).word, self.field(name, symbol::SETTER)) {
            (symbol::IS_FIELD, _) => self.insert(
                id,
                crate::image::Key::symbol(name),
                value,
                Attributes::WRITABLE,
            ),
            (_, Value::Undefined) => {
                Err(self.private_error(name, "write", "it is a method or has no setter"))
            }
            (_, setter) => self.call_with_receiver(&setter, object, &[value]).map(drop),
        }
    }

    pub(super) fn define_private(
        &mut self,
        object: HeapId,
        name: HeapId,
        value: Value<'p>,
    ) -> Result<(), Trap> {
        if self.has_private(&Value::Node(object), name) {
            return Err(self.private_error(name, "initialise", "the object already has it"));
        }
        self.insert(
            object,
            crate::image::Key::symbol(name),
            value,
            Attributes::WRITABLE,
        )
    }

    #[cold]
    fn private_error(&mut self, name: HeapId, verb: &str, reason: &str) -> Trap {
        let name = self
            .node(name)
            .slot(symbol::DESCRIPTION)
            .as_text()
            .cloned()
            .unwrap_or_default();
        self.type_error(format!("cannot {verb} the private member {name}: {reason}"))
    }
}
