//! String methods that take a regular expression: `match`, `matchAll`, `search` and `split`.
//!
//! Unlike in ECMAScript, `matchAll` finds all matches eagerly. This affects only the turn's resource usage.

use super::receiver_text;
use crate::builtins::regexp::{
    advanced, all_matches, expression_of, from_argument, group_text, last_index, match_array,
    matches_from, search_once,
};
use crate::builtins::support::{Items, argument, natives, slice_value};
use crate::data::value::Value;
use crate::error::Trap;
use crate::heap::IteratorKind;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::regex::{Flags, RegExpData, SearchStart};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "String.prototype.match" / 1 => match_text;
        "String.prototype.matchAll" / 1 => match_all;
        "String.prototype.search" / 1 => search;
    },
    constants: &[],
};

/// Returns the first argument as a regular expression, compiling it if it is not one.
fn expression_argument<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
    flags: &str,
) -> Result<(Value<'p>, std::sync::Arc<RegExpData>), Trap> {
    let mut value = *argument(arguments, 0);
    if expression_of(machine, &value).is_none() {
        value = from_argument(machine, &value, flags)?;
    }
    match expression_of(machine, &value) {
        Some(expression) => Ok((value, expression)),
        None => Err(machine.type_error("a regular expression is needed")),
    }
}

fn match_text<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = receiver_text(machine, receiver, "match")?;
    let (value, expression) = expression_argument(machine, arguments, "")?;
    match_by(machine, text, &value, &expression)
}

/// Implements `match` with a regular expression.
pub(in crate::builtins) fn match_by<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    value: &Value<'p>,
    expression: &RegExpData,
) -> Result<Value<'p>, Trap> {
    if !expression.flags().has(Flags::GLOBAL) {
        return match search_once(machine, value, expression, text)? {
            Some(found) => match_array(machine, expression, text, &found),
            None => Ok(Value::Null),
        };
    }
    let all = all_matches(machine, value, expression, text)?;
    if all.is_empty() {
        return Ok(Value::Null);
    }
    let mut items = Items::default();
    for found in all {
        machine.spend(1)?;
        let item = group_text(machine, text, found[0])?;
        items.push(machine, item)?;
    }
    items.finish(machine)
}

fn match_all<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = receiver_text(machine, receiver, "matchAll")?;
    let (value, expression) = expression_argument(machine, arguments, "g")?;
    if !expression.flags().has(Flags::GLOBAL) {
        return Err(machine
            .type_error("`matchAll` needs a regular expression with the flag g: write `/…/g`"));
    }
    let start = last_index(machine, &value)?.min(text.len() as f64 + 1.0) as usize;
    let mut items = Items::default();
    for found in matches_from(machine, &expression, text, start)? {
        let item = match_array(machine, &expression, text, &found)?;
        items.push(machine, item)?;
    }
    let items = items.finish(machine)?;
    machine.new_iterator(items, IteratorKind::Values)
}

fn search<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = receiver_text(machine, receiver, "search")?;
    let (_, expression) = expression_argument(machine, arguments, "")?;
    search_by(machine, text, &expression)
}

/// Implements `search` with a regular expression.
pub(in crate::builtins) fn search_by<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    expression: &RegExpData,
) -> Result<Value<'p>, Trap> {
    let from = SearchStart {
        position: 0,
        is_anchored: expression.flags().has(Flags::STICKY),
    };
    let found = machine.search(expression, text, from)?;
    let start = found.and_then(|found| found[0]);
    Ok(Value::number(start.map_or(-1.0, |(start, _)| start as f64)))
}

/// Implements `split` with a regular expression. The groups of each separator are inserted between the parts.
pub(in crate::builtins) fn split_by<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    expression: &RegExpData,
    limit: usize,
) -> Result<Value<'p>, Trap> {
    let mut items = Items::default();
    let mut count = 0;
    let (mut part, mut position) = (0, 0);
    while position < text.len() || text.is_empty() {
        let from = SearchStart {
            position,
            is_anchored: text.is_empty(),
        };
        let Some(found) = machine.search(expression, text, from)? else {
            break;
        };
        let (start, end) = found[0].unwrap_or((position, position));
        if text.is_empty() {
            return items.finish(machine);
        }
        if start >= text.len() {
            break;
        }
        if end == part {
            position = advanced(expression, text, start);
            continue;
        }
        let before = slice_value(machine, text, part, start)?;
        items.push(machine, before)?;
        count += 1;
        for group in &found[1..] {
            if count < limit {
                let item = group_text(machine, text, *group)?;
                items.push(machine, item)?;
                count += 1;
            }
        }
        if count >= limit {
            return items.finish(machine);
        }
        (part, position) = (end, end);
    }
    let rest = slice_value(machine, text, part, text.len())?;
    items.push(machine, rest)?;
    items.finish(machine)
}
