//! `sort` and `toSorted`, implemented as a stable merge sort.
//!
//! Even an inconsistent comparator yields a permutation of the items. Without a comparator, items are compared as
//! strings. `undefined` sorts last.

use crate::builtins::sorting::{comparator, merge_sort, sorted_by_text};
use crate::builtins::support::{array_length, mutable_array, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Array.prototype.sort" / 1 @host => sort;
        "Array.prototype.toSorted" / 1 @host => to_sorted;
    },
    constants: &[],
};

fn sort<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let comparator = comparator(machine, arguments)?;
    let id = mutable_array(
        machine,
        receiver,
        "sort",
        "`list.toSorted(…)`, which copies",
    )?;
    let sorted = sorted(machine, receiver, comparator)?;
    // The comparator may have resized the array, so overwrite only as many leading items as were sorted.
    let count = sorted.len();
    let length = machine.heap.array(id).len();
    machine.charge(count.saturating_sub(length) * 16)?;
    let array = machine.heap.array_mut(id);
    if array.len() <= count {
        *array = sorted;
    } else {
        array.splice(0..count, sorted);
    }
    Ok(*receiver)
}

fn to_sorted<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let comparator = comparator(machine, arguments)?;
    array_length(machine, receiver, "toSorted")?;
    let sorted = sorted(machine, receiver, comparator)?;
    Ok(Value::Array(machine.heap.add_array(sorted)))
}

fn sorted<'p>(
    machine: &mut Machine<'p>,
    array: &Value<'p>,
    comparator: Option<&Value<'p>>,
) -> Result<Vec<Value<'p>>, Trap> {
    let length = machine.array_length(array).unwrap_or(0);
    machine.spend(length as u64)?;
    // Charge for the copy and for the merge buffer.
    machine.charge(32 + length * 32)?;
    let mut items = Vec::with_capacity(length);
    let mut undefined = 0;
    for at in 0..length {
        match machine.array_item(array, at) {
            Some(item) if item.is_undefined() => undefined += 1,
            Some(item) => items.push(item),
            None => {}
        }
    }
    let mut items = match comparator.map(|comparator| machine.callback(comparator)) {
        Some(comparator) => merge_sort(machine, items, |machine, left, right| {
            let result = machine.call_back(&comparator, [*left, *right])?;
            match result.as_number() {
                Some(number) => Ok(number),
                None => machine.to_number(&result),
            }
        })?,
        None => sorted_by_text(machine, items)?,
    };
    items.resize(items.len() + undefined, Value::Undefined);
    Ok(items)
}
