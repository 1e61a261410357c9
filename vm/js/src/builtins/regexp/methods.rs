//! `exec` and `test`, following `RegExpBuiltinExec`.
//!
//! Only the `g` and `y` flags use `lastIndex`. A failed search resets it to 0.

use super::matches::{Match, match_array};
use super::receiver;
use super::{last_index, set_last_index};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::regex::{Flags, RegExpData, SearchStart};
use crate::text::Text;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "RegExp.prototype.exec" / 1 => exec;
        "RegExp.prototype.test" / 1 => test;
    },
    constants: &[],
};

/// Performs one search like `exec`.
pub(in crate::builtins) fn search_once<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    expression: &RegExpData,
    text: &Text,
) -> Result<Option<Match>, Trap> {
    let last_index = last_index(machine, value)?;
    search_from(machine, value, expression, text, last_index)
}

/// Like `search_once`, after `lastIndex` has been read.
pub(in crate::builtins) fn search_from<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    expression: &RegExpData,
    text: &Text,
    last_index: f64,
) -> Result<Option<Match>, Trap> {
    let flags = expression.flags();
    let is_anchored = flags.has(Flags::STICKY);
    let uses_last_index = is_anchored || flags.has(Flags::GLOBAL);
    let start = if uses_last_index { last_index } else { 0.0 };
    let mut found = None;
    if start <= text.len() as f64 {
        let from = SearchStart {
            position: start as usize,
            is_anchored,
        };
        found = machine.search(expression, text, from)?;
    }
    if uses_last_index {
        let whole = found.as_ref().and_then(|found| found[0]);
        set_last_index(machine, value, whole.map_or(0, |(_, end)| end))?;
    }
    Ok(found)
}

fn exec<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let expression = receiver(machine, value, "exec")?;
    let text = machine.to_text(argument(arguments, 0))?;
    match search_once(machine, value, &expression, &text)? {
        Some(found) => match_array(machine, &expression, &text, &found),
        None => Ok(Value::Null),
    }
}

fn test<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let expression = receiver(machine, value, "test")?;
    let text = machine.to_text(argument(arguments, 0))?;
    let found = search_once(machine, value, &expression, &text)?;
    Ok(Value::boolean(found.is_some()))
}
