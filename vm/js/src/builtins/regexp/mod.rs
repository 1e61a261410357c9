//! The `RegExp` constructor and `toString`. A pattern is compiled and checked on construction.

mod matches;
mod methods;

pub(super) use matches::{
    Match, advanced, all_matches, group_text, match_array, matches_from, named_groups,
};
pub(super) use methods::{search_from, search_once};

use std::sync::Arc;

use super::support::{argument, natives};
use crate::data::value::Value;
use crate::data::{Data, ErrorKind, PropertyTable};
use crate::error::Trap;
use crate::heap::ObjectKind;
use crate::image::{Attributes, Intrinsic, NAMES, Payload, Slot};
use crate::machine::natives::Family;
use crate::machine::{Machine, is_truthy};
use crate::regex::{Flags, RegExpData};
use crate::text::Text;

pub(crate) static FAMILIES: [&Family; 2] = [&FAMILY, &methods::FAMILY];

static FAMILY: Family = Family {
    natives: natives! {
        "RegExp" / 2 => as_function;
        "new RegExp" / 2 => new_expression;
        "RegExp.prototype.toString" / 0 => to_string;
    },
    constants: &[],
};

/// The instructions charged for compiling a pattern: a fixed cost, and a cost per UTF-16 unit.
const COMPILING: (u64, u64) = (50, 32);

/// Returns the regular expression in a value, if it is one.
pub(super) fn expression_of<'p>(
    machine: &Machine<'p>,
    value: &Value<'p>,
) -> Option<Arc<RegExpData>> {
    match value {
        Value::Frozen(Data::RegExp(expression)) => Some(expression.clone()),
        Value::Object(id) => match &machine.heap.object(*id).kind {
            ObjectKind::RegExp(expression, _) => Some(expression.clone()),
            _ => None,
        },
        Value::Node(id) => match &machine.node(*id).payload {
            Payload::RegExp(expression) => Some(expression.clone()),
            _ => None,
        },
        _ => None,
    }
}

/// `IsRegExp`
pub(super) fn is_regexp<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<bool, Trap> {
    if let Value::Node(object) = value {
        let matcher = machine.get(*object, Intrinsic::SymbolMatch)?;
        if !matcher.is_undefined() {
            return Ok(is_truthy(&matcher));
        }
    }
    Ok(expression_of(machine, value).is_some())
}

/// Returns the receiver, or throws if it is not a regular expression.
pub(super) fn receiver<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    method: &str,
) -> Result<Arc<RegExpData>, Trap> {
    match expression_of(machine, value) {
        Some(expression) => Ok(expression),
        None => {
            let found = machine.describe(value);
            Err(machine.type_error(format!(
                "`{method}` needs a regular expression, not {found}"
            )))
        }
    }
}

fn to_string<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let expression = receiver(machine, value, "toString")?;
    machine.charge(expression.source().byte_size() * 2)?;
    machine.new_text(expression.literal())
}

fn as_function<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let pattern = argument(arguments, 0);
    if expression_of(machine, pattern).is_some() && argument(arguments, 1).is_undefined() {
        return Ok(*pattern);
    }
    new_expression(machine, this, arguments)
}

fn new_expression<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let (pattern, flags) = (argument(arguments, 0), argument(arguments, 1));
    let data = match (expression_of(machine, pattern), flags.is_undefined()) {
        // A literal or a copy shares the compiled program.
        (Some(expression), true) => expression,
        (Some(expression), false) => {
            let flags = machine.to_text(flags)?;
            compile(machine, expression.source().clone(), &flags)?
        }
        (None, no_flags) => {
            let pattern = text_or_empty(machine, pattern)?;
            let flags = if no_flags {
                Text::empty()
            } else {
                machine.to_text(flags)?
            };
            compile(machine, pattern, &flags)?
        }
    };
    new_value(machine, data)
}

/// Converts a pattern or flags to a string.
pub(super) fn text_or_empty<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
) -> Result<Text, Trap> {
    if value.is_undefined() {
        return Ok(Text::empty());
    }
    machine.to_text(value)
}

/// Compiles a pattern with flags, and charges for it.
pub(super) fn compile<'p>(
    machine: &mut Machine<'p>,
    pattern: Text,
    flags: &Text,
) -> Result<Arc<RegExpData>, Trap> {
    let known = flags.as_keyword().and_then(Flags::parse);
    let Some(known) = known else {
        let flags = flags.slice(0, 20);
        let message = format!("Invalid flags supplied to RegExp constructor '{flags}'");
        return Err(machine.error(ErrorKind::SyntaxError, message));
    };
    let data = RegExpData::new(pattern, known);
    machine.spend(COMPILING.0 + COMPILING.1 * data.source().len() as u64)?;
    let bytes = if machine.semantics.bounds_patterns_closely() {
        data.close_byte_count()
    } else {
        data.byte_count()
    };
    machine.charge(bytes as usize)?;
    if let Err(error) = data.program(machine.semantics) {
        let shown = data.source().slice(0, 80);
        let message = format!("Invalid regular expression: /{shown}/: {error}");
        return Err(machine.error(ErrorKind::SyntaxError, message));
    }
    Ok(Arc::new(data))
}

/// Converts the argument of `match` or a similar method to a regular expression.
pub(super) fn from_argument<'p>(
    machine: &mut Machine<'p>,
    value: &Value<'p>,
    flags: &str,
) -> Result<Value<'p>, Trap> {
    let pattern = text_or_empty(machine, value)?;
    let data = compile(machine, pattern, &Text::from(flags))?;
    new_value(machine, data)
}

fn new_value<'p>(machine: &mut Machine<'p>, data: Arc<RegExpData>) -> Result<Value<'p>, Trap> {
    let kind = ObjectKind::RegExp(data, Value::number(0.0));
    super::support::new_object(machine, kind, PropertyTable::default())
}

/// The upper bound of `ToLength`.
const LENGTH_MAX: f64 = 9_007_199_254_740_991.0;

/// Returns `lastIndex`, converted with `ToLength`.
pub(super) fn last_index<'p>(
    machine: &mut Machine<'p>,
    expression: &Value<'p>,
) -> Result<f64, Trap> {
    let index = match expression {
        Value::Frozen(Data::RegExp(expression)) => machine.frozen_last_index(expression),
        Value::Node(object) => machine.get_by(*object, &NAMES.last_index)?,
        expression => machine.property(expression, &Text::from("lastIndex"))?,
    };
    Ok(machine.to_integer(&index)?.clamp(0.0, LENGTH_MAX))
}

/// Sets `lastIndex`. Throws if the script has called `Object.freeze` on the regular expression.
pub(super) fn set_last_index<'p>(
    machine: &mut Machine<'p>,
    expression: &Value<'p>,
    index: usize,
) -> Result<(), Trap> {
    let index = Value::number(index as f64);
    let Value::Node(object) = *expression else {
        return machine.set_property(expression, &Text::from("lastIndex"), index);
    };
    // Any write to a module's object is stored in the instance, so a write that changes nothing is skipped.
    let key = &NAMES.last_index;
    let current = machine.node(object).properties.get(key.slot());
    if current.is_some_and(|entry| {
        entry.attributes() == Attributes::WRITABLE && entry.value == Slot::from(index)
    }) {
        Ok(())
    } else {
        machine.set_by(object, key, index)
    }
}
