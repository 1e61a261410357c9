//! Reports reads, functions and bugs to the [`Observer`](crate::observation::Observer) of a program that has one.

use super::Machine;
use crate::data::value::Value;
use crate::error::ScriptError;
use crate::image::{Attributes, Class, Key, Slot};
use crate::observation::Kind;

impl<'p> Machine<'p> {
    fn kind_of(&self, slot: &Slot) -> Kind {
        match slot {
            Slot::Undefined | Slot::Null | Slot::Empty => Kind::Nullish,
            Slot::Boolean(_) => Kind::Boolean,
            Slot::Number(_) => Kind::Number,
            Slot::Text(_) => Kind::Text,
            Slot::Node(id) if self.node(*id).class == Class::Array => Kind::Array,
            Slot::Node(id) if self.node(*id).class == Class::Object => Kind::Object,
            _ => Kind::Other,
        }
    }

    /// Reports the read that the next op makes. It runs no script code.
    #[cold]
    pub(in crate::machine) fn observe_read(&self, target: Value<'p>, key: Value<'p>) -> Option<()> {
        let observer = self.code.links.observer.as_ref()?;
        let origin = self.frame.code.origins.get(self.frame.next as usize - 1)?;
        let offset = self.code.offset_of(self.frame.code.index, origin.site)?;
        // The objects of the program itself, such as `process.env`, are replaced with it.
        let shared = self.code.shared_base().nodes.len();
        let id = target
            .as_node()
            .filter(|id| id.index() as usize >= shared)?;
        let object = self.node(id);
        let (name, found) = match object.class {
            Class::Array => (None, Some(self.kind_of(object.slots.get(key.as_index()?)?))),
            Class::Object if super::data::frozen_data(object).is_none() => {
                let name = key.as_text()?;
                let key = Key::from(name.clone());
                let mut chain =
                    std::iter::successors(Some(object), |node| Some(self.node(node.prototype?)));
                let entry = chain.find_map(|node| node.properties.get(key.slot()));
                if entry.is_some_and(|it| it.attributes().has(Attributes::ACCESSOR)) {
                    return None;
                }
                (Some(name), entry.map(|it| self.kind_of(&it.value)))
            }
            _ => return None,
        };
        observer.lock().add_read(offset, object, name, found);
        Some(())
    }

    #[cold]
    pub(in crate::machine) fn observe_statement(&self) {
        if let Some(observer) = &self.code.links.observer {
            let function = self.code.function(self.frame.code.index);
            observer.lock().functions.insert(function.span.start);
        }
    }

    #[cold]
    pub(crate) fn observe_hidden_nan(&self) {
        if let Some(observer) = &self.code.links.observer {
            observer.lock().has_hidden_nan = true;
        }
    }

    pub(super) fn observe_uncaught(&self, thrown: &Value<'p>, error: &ScriptError) {
        if let Some(observer) = &self.code.links.observer
            && self.is_engine_error(thrown)
        {
            observer.lock().bugs.push(error.clone());
        }
    }
}
