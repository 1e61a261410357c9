//! The stable merge sort behind `sort` and `toSorted`. Even an inconsistent comparator yields a permutation.

use std::cmp::Ordering;

use super::support::argument;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::semantics;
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

/// A bottom-up merge sort. It merges indices, so that each item moves only once.
pub(crate) fn merge_sort<'p, T>(
    machine: &mut Machine<'p>,
    items: Vec<T>,
    mut compare: impl FnMut(&mut Machine<'p>, &T, &T) -> Result<f64, Trap>,
) -> Result<Vec<T>, Trap> {
    let count = items.len();
    let mut width = 1;
    let compares_later_first = semantics::compares_later_first(machine.semantics);
    let mut has_been_negative = false;
    // Node.js only asks whether the later item is less, which decides the result of a comparator that never returns 0.
    // One that never returns a negative number, such as `(a, b) => a > b`, has always sorted here, and still does.
    // A result of NaN means "equal", as 0 does.
    let mut overtakes = |machine: &mut Machine<'p>, later: &T, earlier: &T| -> Result<bool, Trap> {
        if compares_later_first {
            let order = compare(machine, later, earlier)?;
            has_been_negative |= order < 0.0;
            if has_been_negative || order > 0.0 {
                return Ok(order < 0.0);
            }
        }
        Ok(compare(machine, earlier, later)? > 0.0)
    };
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
                if overtakes(machine, &items[*second], &items[*first])? {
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
