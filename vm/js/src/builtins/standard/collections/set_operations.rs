//! `union`, `intersection` and the other methods that combine a set with any object that has `size`, `has` and `keys`.

use super::storage::{find, insert, key_in, new_collection, next_entry, remove, size, to_key};
use crate::builtins::support::{argument, natives};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, Entries, Intrinsic, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};

/// Implements a method with a function of the receiver and the operand, whose result `$wrap` converts to a value.
macro_rules! operation {
    ($name:literal, $run:ident, $wrap:path) => {
        |machine, this, arguments| {
            let set = machine.require_class(this, Class::Set, concat!("Set.prototype.", $name))?;
            let other = SetLike::of(machine, argument(arguments, 0))?;
            $run(machine, set, &other).map($wrap)
        }
    };
}

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Set.prototype.difference" / 1 => operation!("difference", difference, Value::Node);
        "Set.prototype.intersection" / 1 => operation!("intersection", intersection, Value::Node);
        "Set.prototype.isDisjointFrom" / 1 => operation!("isDisjointFrom", is_disjoint, Value::boolean);
        "Set.prototype.isSubsetOf" / 1 => operation!("isSubsetOf", is_subset, Value::boolean);
        "Set.prototype.isSupersetOf" / 1 => operation!("isSupersetOf", is_superset, Value::boolean);
        "Set.prototype.symmetricDifference" / 1 => operation!("symmetricDifference", symmetric_difference, Value::Node);
        "Set.prototype.union" / 1 => operation!("union", union, Value::Node);
    },
    constants: &[],
};

/// The operand of a set method.
struct SetLike<'p> {
    object: Value<'p>,
    size: f64,
    has: Value<'p>,
    keys: Value<'p>,
}

impl<'p> SetLike<'p> {
    /// `GetSetRecord`
    fn of(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<SetLike<'p>, Trap> {
        let object = machine.require_node(value, "the other set")?;
        let size = machine.get(object, "size")?;
        let size = machine.to_number(&size)?.trunc();
        if size.is_nan() {
            return Err(machine
                .type_error("the other set has no numeric `size`; convert it with `new Set(…)`"));
        }
        if size < 0.0 {
            return Err(machine.range_error("the `size` of the other set is negative"));
        }
        let mut method = |name: &str| -> Completion<'p> {
            let method = machine.get(object, name)?;
            machine.require_function(&method).map(|()| method)
        };
        Ok(SetLike {
            object: *value,
            size,
            has: method("has")?,
            keys: method("keys")?,
        })
    }

    fn has(&self, machine: &mut Machine<'p>, key: Value<'p>) -> Result<bool, Trap> {
        Ok(is_truthy(&machine.call_with_receiver(
            &self.has,
            &self.object,
            &[key],
        )?))
    }

    fn cursor(&self, machine: &mut Machine<'p>) -> Result<HeapId, Trap> {
        let iterator = machine.call_with_receiver(&self.keys, &self.object, &[])?;
        machine.cursor_over(&iterator)
    }

    fn is_smaller_than(&self, machine: &Machine<'p>, set: HeapId) -> bool {
        self.size < size(machine, set) as f64
    }
}

fn new_set(machine: &mut Machine<'_>) -> Result<HeapId, Trap> {
    new_collection(
        machine,
        Class::Set,
        Intrinsic::SetPrototype.id(),
        Entries::default(),
    )
}

fn add<'p>(machine: &mut Machine<'p>, set: HeapId, key: Value<'p>) -> Result<(), Trap> {
    let key = to_key(machine, &key)?;
    insert(machine, set, key, Slot::Undefined)
}

fn contains<'p>(machine: &mut Machine<'p>, set: HeapId, key: Value<'p>) -> Result<bool, Trap> {
    let key = key_in(machine, set, &key)?;
    Ok(find(machine, set, &key).is_some())
}

fn for_each_key<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    mut visit: impl FnMut(&mut Machine<'p>, Value<'p>) -> Result<(), Trap>,
) -> Result<(), Trap> {
    let mut position = 0;
    while let Some([key, _]) = next_entry(machine, set, &mut position)? {
        visit(machine, key)?;
    }
    Ok(())
}

fn copy(machine: &mut Machine<'_>, set: HeapId) -> Result<HeapId, Trap> {
    let result = new_set(machine)?;
    for_each_key(machine, set, |machine, key| add(machine, result, key)).map(|()| result)
}

fn union<'p>(machine: &mut Machine<'p>, set: HeapId, other: &SetLike<'p>) -> Result<HeapId, Trap> {
    let (cursor, result) = (other.cursor(machine)?, copy(machine, set)?);
    machine.for_each_value(cursor, |machine, key| add(machine, result, key))?;
    Ok(result)
}

fn intersection<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<HeapId, Trap> {
    let result = new_set(machine)?;
    if other.is_smaller_than(machine, set) {
        let cursor = other.cursor(machine)?;
        machine.for_each_value(cursor, |machine, key| {
            if contains(machine, set, key)? {
                add(machine, result, key)
            } else {
                Ok(())
            }
        })?;
    } else {
        for_each_key(machine, set, |machine, key| {
            if other.has(machine, key)? {
                add(machine, result, key)
            } else {
                Ok(())
            }
        })?;
    }
    Ok(result)
}

fn difference<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<HeapId, Trap> {
    let result = copy(machine, set)?;
    if other.is_smaller_than(machine, set) {
        let cursor = other.cursor(machine)?;
        machine.for_each_value(cursor, |machine, key| {
            remove(machine, result, &key).map(drop)
        })?;
    } else {
        for_each_key(machine, result, |machine, key| {
            if other.has(machine, key)? {
                remove(machine, result, &key).map(drop)
            } else {
                Ok(())
            }
        })?;
    }
    Ok(result)
}

fn symmetric_difference<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<HeapId, Trap> {
    let (cursor, result) = (other.cursor(machine)?, copy(machine, set)?);
    machine.for_each_value(cursor, |machine, key| {
        if contains(machine, set, key)? {
            remove(machine, result, &key).map(drop)
        } else {
            add(machine, result, key)
        }
    })?;
    Ok(result)
}

/// Returns whether `other.has` answers `expected` for every key of the set.
fn all_own_keys<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
    expected: bool,
) -> Result<bool, Trap> {
    let mut position = 0;
    while let Some([key, _]) = next_entry(machine, set, &mut position)? {
        if other.has(machine, key)? != expected {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns whether the set's `has` answers `expected` for every key of `other`.
fn all_other_keys<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
    expected: bool,
) -> Result<bool, Trap> {
    let cursor = other.cursor(machine)?;
    while let Some(key) = machine.next_value(cursor)? {
        machine.spend(1)?;
        if contains(machine, set, key)? != expected {
            return machine.close_cursor(cursor).map(|()| false);
        }
    }
    Ok(true)
}

fn is_subset<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<bool, Trap> {
    Ok(!other.is_smaller_than(machine, set) && all_own_keys(machine, set, other, true)?)
}

fn is_superset<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<bool, Trap> {
    Ok(size(machine, set) as f64 >= other.size && all_other_keys(machine, set, other, true)?)
}

fn is_disjoint<'p>(
    machine: &mut Machine<'p>,
    set: HeapId,
    other: &SetLike<'p>,
) -> Result<bool, Trap> {
    if other.is_smaller_than(machine, set) {
        all_other_keys(machine, set, other, false)
    } else {
        all_own_keys(machine, set, other, false)
    }
}
