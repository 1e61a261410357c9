//! `replace` and `replaceAll`.
//!
//! A replacement string can contain `$$`, `$&`, `` $` ``, `$'`, `$1` and `$<name>`. A replacement function is called
//! only after all matches have been found.

use super::searching::find;
use super::{receiver_text, text_argument};
use crate::builtins::regexp::{
    Match, all_matches, expression_of, group_text, named_groups, search_once,
};
use crate::builtins::support::{TextBuilder, argument, natives, slice_value};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::regex::{Flags, RegExpData};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "String.prototype.replace" / 2 => replace;
        "String.prototype.replaceAll" / 2 => replace_all;
    },
    constants: &[],
};

/// The second argument of `replace`.
pub(in crate::builtins) enum Replacement<'p> {
    Text(Text),
    Function(Value<'p>),
}

/// A match to be replaced.
pub(in crate::builtins) struct Occurrence<'p> {
    pub(in crate::builtins) start: usize,
    pub(in crate::builtins) end: usize,
    /// The captured strings. The first is the whole match.
    pub(in crate::builtins) groups: Vec<Value<'p>>,
    /// The object of named groups, or `undefined`.
    pub(in crate::builtins) named: Value<'p>,
}

fn replace<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = receiver_text(machine, receiver, "replace")?;
    let pattern = argument(arguments, 0);
    if let Some(expression) = expression_of(machine, pattern) {
        let replacement = replacement(machine, arguments)?;
        return replace_by(machine, text, (pattern, &expression), &replacement);
    }
    replace_text(machine, text, arguments)
}

/// Implements `replace` with a string as the pattern.
pub(in crate::builtins) fn replace_text<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let wanted = text_argument(machine, arguments, 0)?;
    let replacement = replacement(machine, arguments)?;
    let occurrence = find(machine, text, &wanted, 0)?;
    let occurrences = occurrence.map(|at| string_occurrence(machine, at, &wanted));
    replaced(machine, text, &replacement, occurrences, |_, found| {
        Ok(found)
    })
}

fn replace_all<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = receiver_text(machine, receiver, "replaceAll")?;
    let pattern = argument(arguments, 0);
    if let Some(expression) = expression_of(machine, pattern) {
        if !expression.flags().has(Flags::GLOBAL) {
            return Err(machine.type_error(
                "`replaceAll` needs a regular expression with the flag g: write `/…/g`",
            ));
        }
        let replacement = replacement(machine, arguments)?;
        return replace_by(machine, text, (pattern, &expression), &replacement);
    }
    replace_all_text(machine, text, arguments)
}

/// Implements `replaceAll` with a string as the pattern.
pub(in crate::builtins) fn replace_all_text<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let wanted = text_argument(machine, arguments, 0)?;
    let replacement = replacement(machine, arguments)?;
    let mut occurrences = Vec::new();
    let mut from = 0;
    while let Some(at) = find(machine, text, &wanted, from)? {
        machine.spend(1)?;
        machine.charge(64)?;
        occurrences.push(string_occurrence(machine, at, &wanted));
        from = at + wanted.len().max(1);
    }
    replaced(machine, text, &replacement, occurrences, |_, found| {
        Ok(found)
    })
}

fn string_occurrence<'p>(machine: &Machine<'p>, at: usize, wanted: &Text) -> Occurrence<'p> {
    Occurrence {
        start: at,
        end: at + wanted.len(),
        groups: vec![machine.text(wanted.clone())],
        named: Value::Undefined,
    }
}

/// Converts the second argument.
pub(in crate::builtins) fn replacement<'p>(
    machine: &mut Machine<'p>,
    arguments: &[Value<'p>],
) -> Result<Replacement<'p>, Trap> {
    let value = argument(arguments, 1);
    if value.is_function() {
        return Ok(Replacement::Function(*value));
    }
    machine.to_text(value).map(Replacement::Text)
}

/// Implements `replace` with a regular expression.
pub(in crate::builtins) fn replace_by<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    (value, expression): (&Value<'p>, &RegExpData),
    replacement: &Replacement<'p>,
) -> Result<Value<'p>, Trap> {
    let all = if expression.flags().has(Flags::GLOBAL) {
        all_matches(machine, value, expression, text)?
    } else {
        Vec::from_iter(search_once(machine, value, expression, text)?)
    };
    let mut occurrences = Vec::with_capacity(all.len());
    for found in all {
        occurrences.push(regexp_occurrence(machine, text, expression, &found)?);
    }
    replaced(machine, text, replacement, occurrences, |_, found| {
        Ok(found)
    })
}

fn regexp_occurrence<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    expression: &RegExpData,
    found: &Match,
) -> Result<Occurrence<'p>, Trap> {
    machine.charge(64 + found.len() * 16)?;
    machine.spend(found.len() as u64)?;
    let groups = found.iter().map(|group| group_text(machine, text, *group));
    let groups = groups.collect::<Result<Vec<Value<'p>>, Trap>>()?;
    let named = named_groups(machine, expression, &groups)?;
    let (start, end) = found[0].unwrap_or((0, 0));
    Ok(Occurrence {
        start,
        end,
        groups,
        named,
    })
}

/// Replaces the occurrences, which are requested one at a time. One that overlaps an earlier one is evaluated but
/// ignored.
pub(in crate::builtins) fn replaced<'p, T>(
    machine: &mut Machine<'p>,
    text: &Text,
    replacement: &Replacement<'p>,
    matches: impl IntoIterator<Item = T>,
    occurrence_of: impl Fn(&mut Machine<'p>, T) -> Result<Occurrence<'p>, Trap>,
) -> Result<Value<'p>, Trap> {
    let mut builder = TextBuilder::default();
    let mut previous_end = 0;
    for found in matches {
        let occurrence = occurrence_of(machine, found)?;
        if occurrence.start < previous_end {
            substitute(
                machine,
                &mut TextBuilder::default(),
                replacement,
                (text, &occurrence),
            )?;
            continue;
        }
        machine.charge((occurrence.start - previous_end) * 2)?;
        builder.push_text(machine, &text.slice(previous_end, occurrence.start))?;
        previous_end = occurrence.end;
        substitute(machine, &mut builder, replacement, (text, &occurrence))?;
    }
    builder.push_text(machine, &text.slice(previous_end, text.len()))?;
    builder.finish_value(machine)
}

/// Appends the replacement of one occurrence.
fn substitute<'p>(
    machine: &mut Machine<'p>,
    builder: &mut TextBuilder,
    replacement: &Replacement<'p>,
    (text, occurrence): (&Text, &Occurrence<'p>),
) -> Result<(), Trap> {
    match replacement {
        Replacement::Function(function) => {
            let mut arguments = occurrence.groups.clone();
            arguments.push(Value::number(occurrence.start as f64));
            arguments.push(machine.text(text.clone()));
            if !occurrence.named.is_undefined() {
                arguments.push(occurrence.named);
            }
            let result = machine.call(function, &arguments)?;
            let result = machine.to_text(&result)?;
            builder.push_text(machine, &result)
        }
        Replacement::Text(template) => expand(machine, builder, template, (text, occurrence)),
    }
}

/// Appends a replacement string with its `$` sequences expanded.
fn expand<'p>(
    machine: &mut Machine<'p>,
    builder: &mut TextBuilder,
    template: &Text,
    (text, occurrence): (&Text, &Occurrence<'p>),
) -> Result<(), Trap> {
    let dollar = Text::from("$");
    let mut from = 0;
    while let Some(sign) = find(machine, template, &dollar, from)? {
        builder.push_text(machine, &template.slice(from, sign))?;
        machine.spend(1)?;
        let (part, width) = sequence(machine, template, sign, (text, occurrence))?;
        builder.push_text(machine, &part)?;
        from = sign + width;
    }
    builder.push_text(machine, &template.slice(from, template.len()))
}

/// Returns the expansion of a `$` sequence, and the sequence's length. A `$` that starts no sequence is literal.
fn sequence<'p>(
    machine: &mut Machine<'p>,
    template: &Text,
    sign: usize,
    (text, occurrence): (&Text, &Occurrence<'p>),
) -> Result<(Text, usize), Trap> {
    let unit = |at: usize| {
        template
            .unit_at(sign + at)
            .and_then(|unit| u8::try_from(unit).ok())
    };
    let digit = |at: usize| unit(at).filter(u8::is_ascii_digit).map(|unit| unit - b'0');
    let part = match unit(1) {
        Some(b'&') => text_of(machine, &occurrence.groups[0])?,
        Some(b'`') => part(machine, text, 0, occurrence.start)?,
        Some(b'\'') => part(machine, text, occurrence.end, text.len())?,
        Some(b'<') if !occurrence.named.is_undefined() => {
            return named_sequence(machine, template, sign, occurrence);
        }
        Some(b'0'..=b'9') => {
            let one = usize::from(digit(1).unwrap_or(0));
            let two = digit(2).map(|second| one * 10 + usize::from(second));
            let is_group = |group: usize| (1..occurrence.groups.len()).contains(&group);
            let (group, width) = match two.filter(|two| is_group(*two)) {
                Some(two) => (two, 3),
                None => (one, 2),
            };
            if !is_group(group) {
                return Ok((Text::from("$"), 1));
            }
            return Ok((text_of(machine, &occurrence.groups[group])?, width));
        }
        Some(b'$') => Text::from("$"),
        _ => return Ok((Text::from("$"), 1)),
    };
    Ok((part, 2))
}

/// `$<name>`
fn named_sequence<'p>(
    machine: &mut Machine<'p>,
    template: &Text,
    sign: usize,
    occurrence: &Occurrence<'p>,
) -> Result<(Text, usize), Trap> {
    let Some(close) = find(machine, template, &Text::from(">"), sign + 2)? else {
        return Ok((Text::from("$"), 1));
    };
    let name = template.slice(sign + 2, close);
    let value = if machine.is_standard() {
        machine.get_of(&occurrence.named, name)?
    } else {
        machine.property(&occurrence.named, &name)?
    };
    Ok((text_of(machine, &value)?, close + 1 - sign))
}

/// Converts a group to a string. A group that did not participate is empty.
fn text_of<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Text, Trap> {
    match value {
        value if value.is_undefined() => Ok(Text::empty()),
        value => machine.to_text(value),
    }
}

fn part<'p>(
    machine: &mut Machine<'p>,
    text: &Text,
    start: usize,
    end: usize,
) -> Result<Text, Trap> {
    let value = slice_value(machine, text, start, end)?;
    text_of(machine, &value)
}
