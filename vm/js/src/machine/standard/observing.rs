//! Reports reads, functions and bugs to the [`Observer`](crate::observation::Observer) of a program that has one.

use super::Machine;
use crate::data::value::{HeapId, Value};
use crate::error::ScriptError;
use crate::image::{Attributes, Class, Key, Slot};
use crate::observation::{KEYS_MAX, Kind, Lookup};

/// The number of lookups that are kept of one turn.
const LOOKUPS_MAX: usize = 256;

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

    fn observed_offset(&self) -> Option<u32> {
        let origin = self.frame.code.origins.get(self.frame.next as usize - 1)?;
        self.code.offset_of(self.frame.code.index, origin.site)
    }

    /// Reports the key that the next op seeks, if the target is a `Map` or a `Set` from an earlier turn.
    #[cold]
    pub(in crate::machine) fn observe_lookup(
        &self,
        target: Value<'p>,
        key: Value<'p>,
    ) -> Option<()> {
        let id = target.as_node().filter(|id| !self.is_fresh(*id))?;
        let entries = self.node(id).entries()?;
        // A constant of the program is replaced with it.
        let initial = self.code.shared_base().nodes.get(id.index() as usize);
        if initial.is_some_and(|it| it.entries() == Some(entries)) {
            return None;
        }
        let key = match key {
            Value::Number(number) => Slot::Number(number.get()),
            text => Slot::Text(text.as_text()?.clone()),
        };
        let is_found = entries.get(&key).is_some();
        self.add_lookup(&entries.iter().next()?.key, &key, is_found)
    }

    fn add_lookup(&self, first: &Slot, key: &Slot, is_found: bool) -> Option<()> {
        let json = |slot| crate::image::view(&|_| None, slot).to_json();
        let mut seen = self.code.links.observer.as_ref()?.lock();
        if seen.lookups.len() < LOOKUPS_MAX {
            seen.lookups.insert(Lookup {
                collection: json(first),
                key: json(key),
                is_found,
                offset: self.observed_offset()?,
            });
        }
        Some(())
    }

    fn is_fresh(&self, id: HeapId) -> bool {
        id.index() >= self.heap.nodes.first_created()
    }

    /// Reports the read that the next op makes. It runs no script code.
    #[cold]
    pub(in crate::machine) fn observe_read(&self, target: Value<'p>, key: Value<'p>) -> Option<()> {
        let observer = self.code.links.observer.as_ref()?;
        let offset = self.observed_offset()?;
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
                if object.properties.len() > KEYS_MAX && !self.is_fresh(id) {
                    let first = &object.properties.iter().next()?.key;
                    return self.add_lookup(first, key.slot(), entry.is_some());
                }
                (Some(name), entry.map(|it| self.kind_of(&it.value)))
            }
            _ => return None,
        };
        let mut seen = observer.lock();
        let is_input = self.is_fresh(id) && seen.first_own.is_none_or(|it| id.index() < it);
        seen.add_read(offset, object, name, found, is_input);
        Some(())
    }

    #[cold]
    pub(in crate::machine) fn observe_statement(&self) {
        if let Some(observer) = &self.code.links.observer {
            let function = self.code.function(self.frame.code.index);
            let mut seen = observer.lock();
            seen.functions.insert(function.span.start);
            seen.first_own.get_or_insert(self.heap.nodes.next_index());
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
