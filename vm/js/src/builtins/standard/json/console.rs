//! `console`. All levels write the same kind of line to the turn's history.
//!
//! The console keeps no state and time stands still during a turn, so groups do not indent, and counters and timers
//! write nothing.

use super::stringify::{inspect, stringify};
use crate::builtins::number::parsing::{parse_float, parse_int};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "console.log" / 0 => log;
        "console.info" / 0 => log;
        "console.warn" / 0 => log;
        "console.error" / 0 => log;
        "console.debug" / 0 => log;
        "console.dirxml" / 0 => log;
        "console.dir" / 0 => log_first;
        "console.table" / 0 => log_first;
        "console.group" / 0 => log_label;
        "console.groupCollapsed" / 0 => log_label;
        "console.timeLog" / 0 => log_label;
        "console.assert" / 0 => assert;
        "console.trace" / 0 => trace;
        "console.clear" / 0 => ignore;
        "console.count" / 0 => ignore;
        "console.countReset" / 0 => ignore;
        "console.groupEnd" / 0 => ignore;
        "console.time" / 0 => ignore;
        "console.timeEnd" / 0 => ignore;
    },
    constants: &[],
};

fn ignore<'p>(_: &mut Machine<'p>, _: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    Ok(Value::Undefined)
}

fn log<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    let line = line(machine, arguments)?;
    machine.host.print(line);
    Ok(Value::Undefined)
}

/// Logs the first argument, and ignores the display options that follow it.
fn log_first<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    log(machine, this, &[*argument(arguments, 0)])
}

fn log_label<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    match arguments {
        [] => Ok(Value::Undefined),
        _ => log(machine, this, arguments),
    }
}

fn assert<'p>(machine: &mut Machine<'p>, _: &Value<'p>, arguments: &[Value<'p>]) -> Completion<'p> {
    if !is_truthy(argument(arguments, 0)) {
        let message = line(machine, arguments.get(1..).unwrap_or_default())?;
        let separator = if message.is_empty() { "" } else { ": " };
        machine
            .host
            .print(format!("Assertion failed{separator}{message}"));
    }
    Ok(Value::Undefined)
}

fn trace<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let message = line(machine, arguments)?;
    let holder = machine.object_of([
        ("name", machine.text("Trace")),
        ("message", machine.text(message)),
    ])?;
    machine.capture_stack(holder);
    let stack = machine.get(holder, "stack")?;
    log(machine, this, &[stack])
}

/// Formats values, separated by spaces. The first one may have specifiers such as `%s` for those that follow.
fn line<'p>(machine: &mut Machine<'p>, values: &[Value<'p>]) -> Result<String, Trap> {
    let (mut parts, mut rest) = (Vec::with_capacity(values.len()), values.iter());
    if let [Value::Text(_), _, ..] = values
        && machine.semantics.replaces_console_specifiers()
        && let Some(first) = rest.next()
    {
        let template = part(machine, first)?;
        parts.push(substitute(machine, &template, &mut rest)?);
    }
    for value in rest {
        parts.push(part(machine, value)?);
    }
    Ok(parts.join(" "))
}

/// Replaces the specifiers of the Console Standard, and Node.js's `%j`, for as long as values remain.
fn substitute<'p>(
    machine: &mut Machine<'p>,
    mut template: &str,
    values: &mut std::slice::Iter<'_, Value<'p>>,
) -> Result<String, Trap> {
    let mut line = String::new();
    while let Some((before, after)) = template.split_once('%') {
        line.push_str(before);
        let letter = after.chars().next().filter(|it| "sdifjoOc".contains(*it));
        template = match letter.and_then(|letter| Some((letter, values.next()?))) {
            Some((letter, value)) => {
                let converted = convert(machine, letter, value);
                let converted = machine.caught(converted)?.unwrap_or(*value);
                line.push_str(&part(machine, &converted)?);
                &after[1..]
            }
            None => {
                line.push('%');
                after.strip_prefix('%').unwrap_or(after)
            }
        };
    }
    Ok(line + template)
}

fn convert<'p>(machine: &mut Machine<'p>, letter: char, value: &Value<'p>) -> Completion<'p> {
    match (letter, value) {
        // A style for a browser's console.
        ('c', _) => Ok(machine.text("")),
        ('j', _) => stringify(machine, &Value::Undefined, &[*value]),
        ('d' | 'i', Value::BigInt(_)) => Ok(*value),
        ('d', _) => machine.to_number(value).map(Value::number),
        ('i', _) => parse_int(machine, &Value::Undefined, &[*value]),
        ('f', _) => parse_float(machine, &Value::Undefined, &[*value]),
        _ => Ok(*value),
    }
}

/// Formats one value. A value whose conversion throws is described instead.
fn part<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<String, Trap> {
    let text = format(machine, value);
    let part = match machine.caught(text)? {
        Ok(text) => text.to_string_lossy(),
        Err(_) => machine.describe(value),
    };
    machine.charge(32 + part.len())?;
    Ok(part)
}

/// Formats errors, functions, addresses and most primitives as strings, and other values with [`inspect`].
fn format<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<Text, Trap> {
    let is_inspected = matches!(value, Value::Node(_) | Value::Symbol(_) | Value::BigInt(_))
        && !value.is_function()
        && machine.as_error(value).is_none();
    if is_inspected && let Value::Text(text) = inspect(machine, *value)? {
        return Ok(text.clone());
    }
    machine.to_text(value)
}
