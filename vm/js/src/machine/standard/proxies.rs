//! The internal methods of proxies, with the invariants that their traps must keep.

use std::collections::BTreeSet;

use super::{Completion, Descriptor, Machine};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Key, Slot};
use crate::machine::is_truthy;

impl<'p> Machine<'p> {
    /// Runs an internal method of a proxy, whose target may be another proxy.
    pub(super) fn through_proxy<T>(
        &mut self,
        run: impl FnOnce(&mut Self) -> Result<T, Trap>,
    ) -> Result<T, Trap> {
        self.spend(1)?;
        self.nested(run)
    }

    /// Returns the target, and the result of calling a trap with the target and `arguments` if the handler has it.
    fn trap(
        &mut self,
        proxy: HeapId,
        name: &str,
        arguments: impl FnOnce(&mut Self) -> Result<Vec<Value<'p>>, Trap>,
    ) -> Result<(HeapId, Option<Value<'p>>), Trap> {
        let (Value::Node(target), handler) = (self.field(proxy, 0), self.field(proxy, 1)) else {
            return Err(self.type_error(format!(
                "cannot perform '{name}' on a proxy that has been revoked"
            )));
        };
        let Some(trap) = self.method(&handler, name)? else {
            return Ok((target, None));
        };
        let mut arguments = arguments(self)?;
        arguments.insert(0, Value::Node(target));
        Ok((
            target,
            Some(self.call_with_receiver(&trap, &handler, &arguments)?),
        ))
    }

    fn invariant(&mut self, holds: bool, name: &str) -> Result<(), Trap> {
        if holds {
            Ok(())
        } else {
            Err(self.type_error(format!(
                "the result of the proxy trap '{name}' is invalid or contradicts its target"
            )))
        }
    }

    /// Returns a property of the target if it is not configurable.
    fn permanent(&mut self, target: HeapId, key: &Key) -> Result<Option<Descriptor<'p>>, Trap> {
        Ok(self
            .own_descriptor(target, key)?
            .filter(|current| current.configurable == Some(false)))
    }

    /// Returns whether a trap may report a property of the target as absent.
    fn may_hide(&mut self, target: HeapId, key: &Key) -> Result<bool, Trap> {
        match self.own_descriptor(target, key)? {
            Some(current) => Ok(current.configurable == Some(true) && self.is_extensible(target)?),
            None => Ok(true),
        }
    }

    pub(super) fn proxy_get(
        &mut self,
        proxy: HeapId,
        key: &Key,
        receiver: Value<'p>,
    ) -> Completion<'p> {
        let (target, result) = self.trap(proxy, "get", |machine| {
            Ok(vec![machine.key_value(key), receiver])
        })?;
        let Some(value) = result else {
            return self.get_for(target, key, receiver);
        };
        let holds = self
            .permanent(target, key)?
            .is_none_or(|current| match current.get {
                Some(getter) => !getter.is_undefined() || value.is_undefined(),
                None => {
                    current.writable == Some(true)
                        || current.value.map(Slot::from) == Some(value.into())
                }
            });
        self.invariant(holds, "get").map(|()| value)
    }

    pub(super) fn proxy_set(
        &mut self,
        proxy: HeapId,
        key: &Key,
        value: Value<'p>,
        receiver: Value<'p>,
    ) -> Result<bool, Trap> {
        let (target, result) = self.trap(proxy, "set", |machine| {
            Ok(vec![machine.key_value(key), value, receiver])
        })?;
        let Some(result) = result else {
            return self.try_set(target, key, value, receiver);
        };
        if !is_truthy(&result) {
            return Ok(false);
        }
        let holds = self
            .permanent(target, key)?
            .is_none_or(|current| match current.set {
                Some(setter) => !setter.is_undefined(),
                None => {
                    current.writable == Some(true)
                        || current.value.map(Slot::from) == Some(value.into())
                }
            });
        self.invariant(holds, "set").map(|()| true)
    }

    pub(super) fn proxy_has(&mut self, proxy: HeapId, key: &Key) -> Result<bool, Trap> {
        let (target, result) =
            self.trap(proxy, "has", |machine| Ok(vec![machine.key_value(key)]))?;
        let Some(has) = result.as_ref().map(is_truthy) else {
            return self.has(target, key);
        };
        let holds = has || self.may_hide(target, key)?;
        self.invariant(holds, "has").map(|()| has)
    }

    pub(super) fn proxy_delete(&mut self, proxy: HeapId, key: &Key) -> Result<bool, Trap> {
        let (target, result) = self.trap(proxy, "deleteProperty", |machine| {
            Ok(vec![machine.key_value(key)])
        })?;
        let Some(is_deleted) = result.as_ref().map(is_truthy) else {
            return self.try_delete(target, key);
        };
        let holds = !is_deleted || self.may_hide(target, key)?;
        self.invariant(holds, "deleteProperty").map(|()| is_deleted)
    }

    pub(super) fn proxy_own_descriptor(
        &mut self,
        proxy: HeapId,
        key: &Key,
    ) -> Result<Option<Descriptor<'p>>, Trap> {
        const NAME: &str = "getOwnPropertyDescriptor";
        let (target, result) =
            self.trap(proxy, NAME, |machine| Ok(vec![machine.key_value(key)]))?;
        let Some(result) = result else {
            return self.own_descriptor(target, key);
        };
        if result.as_node().is_none() {
            let holds = result.is_undefined() && self.may_hide(target, key)?;
            return self.invariant(holds, NAME).map(|()| None);
        }
        let (current, is_extensible) = (
            self.own_descriptor(target, key)?,
            self.is_extensible(target)?,
        );
        let reported = self.to_descriptor(&result)?.completed(None);
        let holds = reported.may_replace(current.as_ref(), is_extensible)
            && is_as_fixed(&reported, current.as_ref());
        self.invariant(holds, NAME).map(|()| Some(reported))
    }

    pub(super) fn proxy_define(
        &mut self,
        proxy: HeapId,
        key: &Key,
        descriptor: Descriptor<'p>,
    ) -> Result<bool, Trap> {
        let (target, result) = self.trap(proxy, "defineProperty", |machine| {
            Ok(vec![
                machine.key_value(key),
                machine.descriptor_object(&descriptor)?,
            ])
        })?;
        let Some(result) = result else {
            return self.try_define(target, key, descriptor);
        };
        if !is_truthy(&result) {
            return Ok(false);
        }
        let (current, is_extensible) = (
            self.own_descriptor(target, key)?,
            self.is_extensible(target)?,
        );
        let holds = descriptor.may_replace(current.as_ref(), is_extensible)
            && is_as_fixed(&descriptor, current.as_ref());
        self.invariant(holds, "defineProperty").map(|()| true)
    }

    pub(super) fn proxy_own_keys(&mut self, proxy: HeapId) -> Result<Vec<Key>, Trap> {
        let (target, result) = self.trap(proxy, "ownKeys", |_| Ok(Vec::new()))?;
        let Some(result) = result else {
            return self.own_keys(target);
        };
        let identity = |key: &Key| (key.as_symbol().map(HeapId::index), key.to_text());
        let (mut keys, mut unmatched) = (Vec::new(), BTreeSet::new());
        for item in self.list_of(&result)? {
            self.invariant(matches!(item, Value::Text(_) | Value::Symbol(_)), "ownKeys")?;
            let key = self.to_property_key(&item)?;
            self.invariant(unmatched.insert(identity(&key)), "ownKeys")?;
            keys.push(key);
        }
        let is_extensible = self.is_extensible(target)?;
        let mut holds = true;
        for key in self.own_keys(target)? {
            let is_required = self.permanent(target, &key)?.is_some() || !is_extensible;
            holds &= unmatched.remove(&identity(&key)) || !is_required;
        }
        self.invariant(holds && (is_extensible || unmatched.is_empty()), "ownKeys")
            .map(|()| keys)
    }

    pub(super) fn proxy_prototype(&mut self, proxy: HeapId) -> Result<Option<HeapId>, Trap> {
        let (target, result) = self.trap(proxy, "getPrototypeOf", |_| Ok(Vec::new()))?;
        let Some(result) = result else {
            return self.prototype(target);
        };
        let holds = matches!(result, Value::Node(_) | Value::Null)
            && (self.is_extensible(target)? || self.prototype(target)? == result.as_node());
        self.invariant(holds, "getPrototypeOf")
            .map(|()| result.as_node())
    }

    pub(super) fn proxy_set_prototype(
        &mut self,
        proxy: HeapId,
        prototype: Option<HeapId>,
    ) -> Result<bool, Trap> {
        let value = prototype.map_or(Value::Null, Value::Node);
        let (target, result) = self.trap(proxy, "setPrototypeOf", |_| Ok(vec![value]))?;
        let Some(is_set) = result.as_ref().map(is_truthy) else {
            return self.try_set_prototype(target, prototype);
        };
        let holds = !is_set || self.is_extensible(target)? || self.prototype(target)? == prototype;
        self.invariant(holds, "setPrototypeOf").map(|()| is_set)
    }

    pub(super) fn proxy_is_extensible(&mut self, proxy: HeapId) -> Result<bool, Trap> {
        let (target, result) = self.trap(proxy, "isExtensible", |_| Ok(Vec::new()))?;
        let is_extensible = self.is_extensible(target)?;
        let holds = result.is_none_or(|result| is_truthy(&result) == is_extensible);
        self.invariant(holds, "isExtensible")
            .map(|()| is_extensible)
    }

    pub(super) fn proxy_prevent_extensions(&mut self, proxy: HeapId) -> Result<bool, Trap> {
        let (target, result) = self.trap(proxy, "preventExtensions", |_| Ok(Vec::new()))?;
        let Some(is_done) = result.as_ref().map(is_truthy) else {
            return self.try_prevent_extensions(target);
        };
        let holds = !is_done || !self.is_extensible(target)?;
        self.invariant(holds, "preventExtensions").map(|()| is_done)
    }

    pub(super) fn proxy_call(
        &mut self,
        proxy: HeapId,
        receiver: Value<'p>,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        let (target, result) = self.trap(proxy, "apply", |machine| {
            Ok(vec![receiver, machine.new_array(arguments.to_vec())?])
        })?;
        result.map_or_else(
            || self.call_with_receiver(&Value::Node(target), &receiver, arguments),
            Ok,
        )
    }

    pub(super) fn proxy_construct(
        &mut self,
        proxy: HeapId,
        arguments: &[Value<'p>],
        new_target: Value<'p>,
    ) -> Completion<'p> {
        let (target, result) = self.trap(proxy, "construct", |machine| {
            Ok(vec![machine.new_array(arguments.to_vec())?, new_target])
        })?;
        result.map_or_else(
            || {
                self.construct_for(&Value::Node(target), arguments, new_target)
                    .map(Value::Node)
            },
            Ok,
        )
    }
}

/// Returns whether the target's property is permanent and read-only wherever a trap claims that it is.
fn is_as_fixed(claimed: &Descriptor<'_>, current: Option<&Descriptor<'_>>) -> bool {
    match current.filter(|current| current.configurable == Some(false)) {
        Some(current) => !(claimed.writable == Some(false) && current.writable == Some(true)),
        None => claimed.configurable != Some(false),
    }
}
