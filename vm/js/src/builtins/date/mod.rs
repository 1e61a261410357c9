//! The `Date` constructor and its static functions. Local time is UTC.
//!
//! `new Date()` and `Date.now()` return the time of the turn's input, and fail at the build stage.

pub(super) mod english;
pub(super) mod format;
pub(super) mod getters;
pub(super) mod parse;
pub(super) mod setters;

use super::support::{argument, natives};
use crate::data::value::Value;
use crate::data::{Data, PropertyTable};
use crate::error::Trap;
use crate::heap::ObjectKind;
use crate::image::Class;
use crate::machine::natives::Family;
use crate::machine::{Machine, Preferred};
use crate::text::date::{date_text, make_date, make_day, make_time, time_clip};

pub(crate) static FAMILIES: [&Family; 5] = [
    &FAMILY,
    &getters::FAMILY,
    &setters::FAMILY,
    &format::FAMILY,
    &format::SHARED,
];

static FAMILY: Family = Family {
    natives: natives! {
        "Date" / 7 => as_function;
        "new Date" / 7 => new_date;
        "Date.now" / 0 => now;
        "now" / 0 => now;
        "Date.parse" / 1 => parse_text;
        "Date.UTC" / 7 => utc;
    },
    constants: &[],
};

/// Returns the time of the receiver, or throws if it is not a date.
pub(super) fn receiver_time<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
) -> Result<f64, Trap> {
    match time_of(machine, receiver) {
        Some(time) => Ok(time),
        None => {
            let found = machine.describe(receiver);
            Err(machine.type_error(format!("the method needs a Date, not {found}")))
        }
    }
}

/// Returns the time of a value if it is a date.
pub(super) fn time_of<'p>(machine: &Machine<'p>, value: &Value<'p>) -> Option<f64> {
    match value {
        Value::Frozen(Data::Date(time)) => Some(*time),
        Value::Object(id) => match machine.heap.object(*id).kind {
            ObjectKind::Date(time) => Some(time),
            _ => None,
        },
        _ => {
            let date = machine.node(machine.node_of(value, Class::Date)?);
            Some(date.slot(0).as_number().map_or(f64::NAN, time_clip))
        }
    }
}

pub(super) fn as_function<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let now = machine.now_ms()?;
    machine.new_text(date_text(now))
}

pub(super) fn now<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    machine.now_ms().map(Value::number)
}

fn new_date<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let time = match arguments {
        [] => machine.now_ms()?,
        [only] => match time_of(machine, only) {
            Some(time) => time,
            None => match machine.to_primitive(only, Preferred::Either)? {
                Data::Text(text) => time_of_text(machine, &text)?,
                primitive => {
                    let primitive = machine.value(primitive);
                    time_clip(machine.to_number(&primitive)?)
                }
            },
        },
        parts => from_parts(machine, parts)?,
    };
    super::support::new_object(machine, ObjectKind::Date(time), PropertyTable::default())
}

/// Stored restricted programs know only the ISO format.
fn time_of_text(machine: &mut Machine<'_>, text: &crate::text::Text) -> Result<f64, Trap> {
    if machine.state.parses_all_dates {
        english::parse(machine, text)
    } else {
        parse::parse(machine, text)
    }
}

fn parse_text<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let text = machine.to_text(argument(arguments, 0))?;
    time_of_text(machine, &text).map(Value::number)
}

pub(super) fn utc<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    from_parts(machine, arguments).map(Value::number)
}

/// `MakeFullYear`: the years from 0 to 99 are those from 1900.
pub(super) fn full_year(year: f64) -> f64 {
    let integer = year.trunc();
    if (0.0..=99.0).contains(&integer) {
        1900.0 + integer
    } else {
        year
    }
}

/// Converts year, month, day, hour, minute, second and millisecond arguments to a time.
pub(super) fn from_parts<'p>(machine: &mut Machine<'p>, parts: &[Value<'p>]) -> Result<f64, Trap> {
    let mut numbers = [f64::NAN, 0.0, 1.0, 0.0, 0.0, 0.0, 0.0];
    for (number, part) in numbers.iter_mut().zip(parts) {
        *number = machine.to_number(part)?;
    }
    let [year, month, day, hour, minute, second, millisecond] = numbers;
    let day = make_day(full_year(year), month, day);
    Ok(time_clip(make_date(
        day,
        make_time(hour, minute, second, millisecond),
    )))
}
