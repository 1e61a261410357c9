//! The `Date` constructor, and the methods that the restricted object model lacks or implements differently.

use crate::builtins::date::english::parse;
use crate::builtins::date::setters::{operands, store_date};
use crate::builtins::date::{self, from_parts, full_year, receiver_time, time_of};
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::image::{Class, HeapNode, Intrinsic};
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, Preferred};
use crate::text::Text;
use crate::text::date::{Parts, time_clip};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Date" / 7 => date::as_function;
        "new Date" / 7 => construct;
        "Date.now" / 0 => date::now;
        "Date.UTC" / 7 => date::utc;
        "Date.parse" / 1 => parse_argument;
        "Date.prototype.toISOString" / 0 => date::format::to_iso_string;
        "Date.prototype.toJSON" / 1 => to_json;
        "Date.prototype.getYear" / 0 => get_year;
        "Date.prototype.setYear" / 1 => set_year;
        "Date.prototype[@@toPrimitive]" / 1 => to_primitive;
    },
    constants: &[],
};

fn construct<'p>(
    machine: &mut Machine<'p>,
    new_target: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let time = match arguments {
        [] => machine.now_ms()?,
        [only] => match time_of(machine, only) {
            Some(time) => time,
            None => match machine.to_primitive_value(only, Preferred::Either)? {
                Value::Text(text) => parse(machine, text)?,
                primitive => time_clip(machine.to_number(&primitive)?),
            },
        },
        parts => from_parts(machine, parts)?,
    };
    let prototype = machine.prototype_for(new_target, Intrinsic::DatePrototype)?;
    machine
        .allocate(HeapNode::new(Class::Date, Some(prototype)).with_slots([time.into()]))
        .map(Value::Node)
}

fn parse_argument<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = machine.to_text(argument(arguments, 0))?;
    parse(machine, &text).map(Value::number)
}

fn to_json<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let object = Value::Node(machine.to_object(this)?);
    match machine
        .to_primitive_value(&object, Preferred::Number)?
        .as_number()
    {
        Some(time) if !time.is_finite() => Ok(Value::Null),
        _ => machine.invoke(&object, "toISOString", &[]),
    }
}

fn get_year<'p>(machine: &mut Machine<'p>, this: &Value<'p>, _: &[Value<'p>]) -> Completion<'p> {
    let parts = Parts::of(receiver_time(machine, this)?);
    Ok(Value::number(
        parts.map_or(f64::NAN, |parts| parts.year - 1900.0),
    ))
}

fn set_year<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let (time, year) = operands(machine, this, arguments, 1)?;
    store_date(machine, this, time, year.into_iter().map(full_year))
}

fn to_primitive<'p>(
    machine: &mut Machine<'p>,
    this: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let object = machine.require_node(this, "the receiver of `Symbol.toPrimitive`")?;
    match argument(arguments, 0).as_text().and_then(Text::as_ascii) {
        Some("string" | "default") => machine.ordinary_to_primitive(object, Preferred::Text),
        Some("number") => machine.ordinary_to_primitive(object, Preferred::Number),
        _ => Err(machine.type_error("the hint must be \"string\", \"number\" or \"default\"")),
    }
}
