//! The stable sorts behind `sort` and `toSorted`. Even an inconsistent comparator yields a permutation.

mod timsort;

use std::cmp::Ordering;

use super::support::argument;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::text::Text;

/// Returns the optional comparator argument, or throws a `TypeError` if it is not a function.
pub(crate) fn comparator<'p, 'a>(
    machine: &mut Machine<'p>,
    arguments: &'a [Value<'p>],
) -> Result<Option<&'a Value<'p>>, Trap> {
    let comparator = argument(arguments, 0);
    if comparator.is_undefined() {
        return Ok(None);
    }
    if !comparator.is_function() {
        let found = machine.describe(comparator);
        return Err(machine.type_error(format!("the comparator must be a function, not {found}")));
    }
    Ok(Some(comparator))
}

/// Sorts items by their string forms.
pub(crate) fn sorted_by_text<'p>(
    machine: &mut Machine<'p>,
    items: Vec<Value<'p>>,
) -> Result<Vec<Value<'p>>, Trap> {
    machine.charge(items.len() * 24)?;
    let mut keyed: Vec<(Text, Value<'p>)> = Vec::with_capacity(items.len());
    for item in items {
        keyed.push((machine.to_text(&item)?, item));
    }
    let sorted = merge_sort(machine, keyed, |machine, (left, _), (right, _)| {
        machine.spend(left.len().min(right.len()) as u64 / 32)?;
        Ok(match left.cmp(right) {
            Ordering::Less => -1.0,
            Ordering::Equal => 0.0,
            Ordering::Greater => 1.0,
        })
    })?;
    Ok(sorted.into_iter().map(|(_, item)| item).collect())
}

/// Sorts items with a script's comparator.
pub(crate) fn sorted_with<'p>(
    machine: &mut Machine<'p>,
    items: Vec<Value<'p>>,
    comparator: &Value<'p>,
) -> Result<Vec<Value<'p>>, Trap> {
    let compare = |machine: &mut Machine<'p>, left: &Value<'p>, right: &Value<'p>| {
        let order = machine.call_with_receiver(comparator, &Value::Undefined, &[*left, *right])?;
        machine.to_number(&order)
    };
    if !machine.semantics.sorts_with_timsort() {
        return merge_sort(machine, items, compare);
    }
    let (mut has_been_negative, mut ties) = (false, Vec::new());
    let order = timsort::sorted_indices(items.len(), |left, right| {
        machine.spend(1)?;
        let order = compare(machine, &items[left], &items[right])?;
        has_been_negative |= order < 0.0;
        if order == 0.0 && !has_been_negative {
            ties.push((left, right));
        }
        Ok(order < 0.0)
    })?;
    // Node.js leaves the items alone if the comparator is never negative, as `(a, b) => a > b` is. Such a comparator
    // has always sorted here, and scripts rely on that. It shows itself by a tie that does not hold in reverse.
    if !has_been_negative {
        for (left, right) in ties {
            if compare(machine, &items[right], &items[left])? > 0.0 {
                return merge_sort(machine, items, compare);
            }
        }
    }
    Ok(order.into_iter().map(|at| items[at]).collect())
}

/// A bottom-up merge sort. It merges indices, so that each item moves only once.
pub(crate) fn merge_sort<'p, T>(
    machine: &mut Machine<'p>,
    items: Vec<T>,
    mut compare: impl FnMut(&mut Machine<'p>, &T, &T) -> Result<f64, Trap>,
) -> Result<Vec<T>, Trap> {
    let count = items.len();
    let mut width = 1;
    let mut order: Vec<usize> = (0..count).collect();
    let mut merged: Vec<usize> = Vec::with_capacity(count);
    while width < count {
        machine.spend(count as u64)?;
        merged.clear();
        for run in order.chunks(width * 2) {
            let (mut left, mut right) = run.split_at(width.min(run.len()));
            while let (Some((first, others)), Some((second, more))) =
                (left.split_first(), right.split_first())
            {
                // A comparator result of NaN means "equal", as 0 does.
                if compare(machine, &items[*first], &items[*second])? > 0.0 {
                    merged.push(*second);
                    right = more;
                } else {
                    merged.push(*first);
                    left = others;
                }
            }
            merged.extend_from_slice(left);
            merged.extend_from_slice(right);
        }
        std::mem::swap(&mut order, &mut merged);
        width *= 2;
    }
    let mut items: Vec<Option<T>> = items.into_iter().map(Some).collect();
    let sorted = order.into_iter().filter_map(|at| items[at].take());
    Ok(sorted.collect())
}
