//! The methods of `RegExp` under `Symbol.match`, `Symbol.replace` and the other well-known symbols.
//!
//! For an [`unmodified`] expression they search directly. For any other object they call `exec` as ECMAScript specifies.

use super::regexp::{execute, subject, unmodified};
use crate::builtins::regexp::{last_index, set_last_index};
use crate::builtins::string::parts::split_limit;
use crate::builtins::string::patterns::{match_by, search_by, split_by};
use crate::builtins::string::replacing::{
    Occurrence, Replacement, replace_by, replaced, replacement,
};
use crate::builtins::support::{Items, argument, natives, slice_value};
use crate::data::value::{HeapId, Value};
use crate::error::Trap;
use crate::image::{Class, Flags, HeapNode, Intrinsic, Key, Slot};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "RegExp.prototype[@@match]" / 1 => match_text;
        "RegExp.prototype[@@matchAll]" / 1 => match_all;
        "RegExp.prototype[@@replace]" / 2 => replace;
        "RegExp.prototype[@@search]" / 1 => search;
        "RegExp.prototype[@@split]" / 2 => split;
        "RegExpStringIterator.prototype.next" / 0 => next;
    },
    constants: &[],
};

/// The slots of the iterator of `matchAll`.
const MATCHER: usize = 0;
const SUBJECT: usize = 1;
const IS_GLOBAL: usize = 2;
const IS_UNICODE: usize = 3;

/// Reads a property as a string.
fn text_property(
    machine: &mut Machine<'_>,
    object: HeapId,
    key: impl Into<Key>,
) -> Result<Text, Trap> {
    let value = machine.get(object, key)?;
    machine.to_text(&value)
}

/// Reads the `flags` property, and charges for searching it.
pub(super) fn flags_of<'p>(machine: &mut Machine<'p>, this: &Value<'p>) -> Result<Text, Trap> {
    if let Some(expression) = unmodified(machine, this) {
        return Ok(expression.flags().to_string().into());
    }
    let flags = machine.get_of(this, "flags")?;
    let flags = machine.to_text(&flags)?;
    machine.spend(flags.len() as u64 / 4)?;
    Ok(flags)
}

/// Returns whether the result of `flags_of` contains a letter.
pub(super) fn has_flag(flags: &Text, letter: u8) -> bool {
    flags.iter_units().any(|unit| unit == u16::from(letter))
}

fn is_unicode(flags: &Text) -> bool {
    has_flag(flags, b'u') || has_flag(flags, b'v')
}

/// `AdvanceStringIndex`
fn advanced(text: &Text, index: usize, is_unicode: bool) -> usize {
    index
        + text
            .code_point_at(index)
            .filter(|_| is_unicode)
            .map_or(1, |(_, width)| width)
}

/// Finds the next match of a global search, and moves `lastIndex` past an empty one. Returns the result of `exec` and
/// the matched string.
fn next_match<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    text: &'p Text,
    is_unicode: bool,
) -> Result<Option<(HeapId, Text)>, Trap> {
    let Some(result) = execute(machine, this, text)? else {
        return Ok(None);
    };
    let matched = text_property(machine, result, 0)?;
    if matched.is_empty() {
        let index = last_index(machine, this)? as usize;
        set_last_index(machine, this, advanced(text, index, is_unicode))?;
    }
    Ok(Some((result, matched)))
}

/// Finds all matches of a global search from the start.
fn all_matches<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    text: &'p Text,
    flags: &Text,
) -> Result<Vec<(HeapId, Text)>, Trap> {
    set_last_index(machine, this, 0)?;
    let (mut matches, is_unicode) = (Vec::new(), is_unicode(flags));
    while let Some(found) = next_match(machine, this, text, is_unicode)? {
        machine.charge(32)?;
        matches.push(found);
    }
    Ok(matches)
}

fn match_text<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (_, text) = subject(machine, this, arguments)?;
    if let Some(expression) = unmodified(machine, this) {
        return match_by(machine, text, this, &expression);
    }
    let flags = flags_of(machine, this)?;
    if !has_flag(&flags, b'g') {
        return Ok(execute(machine, this, text)?.map_or(Value::Null, Value::Node));
    }
    match all_matches(machine, this, text, &flags)? {
        matches if matches.is_empty() => Ok(Value::Null),
        matches => machine
            .array_of(matches.into_iter().map(|(_, matched)| matched))
            .map(Value::Node),
    }
}

fn match_all<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (object, text) = subject(machine, this, arguments)?;
    let constructor = machine.species(object, Intrinsic::RegExp)?;
    let flags = flags_of(machine, this)?;
    let matcher = machine.construct(&constructor, &[*this, machine.text(flags.clone())])?;
    let index = last_index(machine, this)? as usize;
    set_last_index(machine, &Value::Node(matcher), index)?;
    let slots = [
        matcher.into(),
        text.clone().into(),
        has_flag(&flags, b'g').into(),
        is_unicode(&flags).into(),
    ];
    let node = HeapNode::new(
        Class::MatchIterator,
        Some(Intrinsic::RegExpStringIteratorPrototype.id()),
    );
    machine.allocate(node.with_slots(slots)).map(Value::Node)
}

fn next<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let iterator = machine.require_class(this, Class::MatchIterator, "next")?;
    let [matcher, text, is_global, is_unicode] =
        [MATCHER, SUBJECT, IS_GLOBAL, IS_UNICODE].map(|at| machine.field(iterator, at));
    let (Value::Node(_), Value::Text(text), false) =
        (matcher, text, machine.node(iterator).has(Flags::DONE))
    else {
        return machine.iterator_result(Value::Undefined, true);
    };
    let result = if is_truthy(&is_global) {
        next_match(machine, &matcher, text, is_truthy(&is_unicode))?.map(|(result, _)| result)
    } else {
        execute(machine, &matcher, text)?
    };
    if result.is_none() || !is_truthy(&is_global) {
        machine.node_mut(iterator).set_flag(Flags::DONE, true);
    }
    machine.iterator_result(
        result.map_or(Value::Undefined, Value::Node),
        result.is_none(),
    )
}

fn replace<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (_, text) = subject(machine, this, arguments)?;
    let replacement = replacement(machine, arguments)?;
    if let Some(expression) = unmodified(machine, this) {
        return replace_by(machine, text, (this, &expression), &replacement);
    }
    let flags = flags_of(machine, this)?;
    let results: Vec<HeapId> = if has_flag(&flags, b'g') {
        all_matches(machine, this, text, &flags)?
            .into_iter()
            .map(|(result, _)| result)
            .collect()
    } else {
        execute(machine, this, text)?.into_iter().collect()
    };
    replaced(machine, text, &replacement, results, |machine, result| {
        let mut occurrence = occurrence(machine, result, text)?;
        if matches!(replacement, Replacement::Text(_)) && !occurrence.named.is_undefined() {
            occurrence.named = Value::Node(machine.to_object(&occurrence.named)?);
        }
        Ok(occurrence)
    })
}

/// Reads a result of `exec`, which may be any object.
fn occurrence<'p>(
    machine: &mut Machine<'p>,
    result: HeapId,
    text: &Text,
) -> Result<Occurrence<'p>, Trap> {
    let count = machine.length_of(result)?;
    machine.spend(count)?;
    machine.charge((count as usize).saturating_mul(16))?;
    let matched = text_property(machine, result, 0)?;
    let start = machine.get(result, "index")?;
    let start = machine.to_integer(&start)?.clamp(0.0, text.len() as f64) as usize;
    let end = start + matched.len();
    let mut groups = vec![machine.text(matched)];
    for index in 1..count {
        groups.push(match machine.get(result, index)? {
            Value::Undefined => Value::Undefined,
            group => machine.to_text(&group).map(|group| machine.text(group))?,
        });
    }
    let named = machine.get(result, "groups")?;
    Ok(Occurrence {
        start,
        end,
        groups,
        named,
    })
}

fn search<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (object, text) = subject(machine, this, arguments)?;
    if let Some(expression) = unmodified(machine, this) {
        return search_by(machine, text, &expression);
    }
    let previous = machine.get(object, "lastIndex")?;
    if Slot::from(previous) != Slot::Number(0.0) {
        set_last_index(machine, this, 0)?;
    }
    let result = execute(machine, this, text)?;
    if Slot::from(machine.get(object, "lastIndex")?) != Slot::from(previous) {
        machine.set(object, "lastIndex", previous)?;
    }
    result.map_or(Ok(Value::number(-1.0)), |result| {
        machine.get(result, "index")
    })
}

fn split<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (object, text) = subject(machine, this, arguments)?;
    let (constructor, limit) = (
        machine.species(object, Intrinsic::RegExp)?,
        argument(arguments, 1),
    );
    if constructor.as_node() == Some(Intrinsic::RegExp.id())
        && limit.is_primitive()
        && let Some(expression) = unmodified(machine, this)
    {
        return match split_limit(machine, limit)? {
            0 => machine.new_array(Vec::new()),
            limit => split_by(machine, text, &expression, limit),
        };
    }
    let flags = flags_of(machine, this)?;
    let sticky =
        machine.new_text(flags.concat(&if has_flag(&flags, b'y') { "" } else { "y" }.into()))?;
    let splitter = Value::Node(machine.construct(&constructor, &[*this, sticky])?);
    let limit = split_limit(machine, limit)?;
    if limit == 0 || (text.is_empty() && execute(machine, &splitter, text)?.is_some()) {
        return machine.new_array(Vec::new());
    }
    split_with(machine, &splitter, text, limit, is_unicode(&flags))
}

/// Splits a string by trying a sticky pattern at each position.
fn split_with<'p>(
    machine: &mut Machine<'p>,
    splitter: &Value<'p>,
    text: &'p Text,
    limit: usize,
    is_unicode: bool,
) -> Completion<'p> {
    let mut items = Items::default();
    let (mut start, mut position) = (0, 0);
    while position < text.len() {
        set_last_index(machine, splitter, position)?;
        let result = execute(machine, splitter, text)?;
        let end = match result {
            Some(_) => (last_index(machine, splitter)? as usize).min(text.len()),
            None => start,
        };
        let Some(result) = result.filter(|_| end != start) else {
            position = advanced(text, position, is_unicode);
            continue;
        };
        let part = slice_value(machine, text, start, position)?;
        items.push(machine, part)?;
        if items.values().len() < limit {
            let room = (limit - items.values().len()) as u64;
            for index in 1..machine.length_of(result)?.min(room + 1) {
                machine.spend(1)?;
                let group = machine.get(result, index)?;
                items.push(machine, group)?;
            }
        }
        if items.values().len() == limit {
            return items.finish(machine);
        }
        (start, position) = (end, end);
    }
    let rest = slice_value(machine, text, start, text.len())?;
    items.push(machine, rest)?;
    items.finish(machine)
}
