//! The setters of `Date`. Local time is UTC.
//!
//! A frozen date cannot be modified. An invalid date stays invalid unless its time or its year is set.

use super::receiver_time;
use crate::builtins::support::{argument, natives};
use crate::data::Data;
use crate::data::value::Value;
use crate::error::Trap;
use crate::heap::ObjectKind;
use crate::image::{Class, Flags};
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::text::date::{Parts, time_clip};

/// Defines a setter for the given fields, in argument order.
macro_rules! set {
    ($($part:ident),*) => {
        |machine, receiver, arguments| {
            let count = [$(stringify!($part)),*].len();
            let (time, numbers) = operands(machine, receiver, arguments, count)?;
            let Some(mut parts) = Parts::of(time) else {
                return Ok(Value::number(f64::NAN));
            };
            let fields = [$(&mut parts.$part),*];
            for (field, number) in fields.into_iter().zip(numbers) {
                *field = number;
            }
            store(machine, receiver, parts.time())
        }
    };
}

pub(in crate::builtins) static FAMILY: Family = Family {
    natives: natives! {
        "Date.prototype.setTime" / 1 => set_time;
        "Date.prototype.setFullYear" / 3 => set_full_year;
        "Date.prototype.setUTCFullYear" / 3 => set_full_year;
        "Date.prototype.setMonth" / 2 => set!(month, day);
        "Date.prototype.setUTCMonth" / 2 => set!(month, day);
        "Date.prototype.setDate" / 1 => set!(day);
        "Date.prototype.setUTCDate" / 1 => set!(day);
        "Date.prototype.setHours" / 4 => set!(hour, minute, second, millisecond);
        "Date.prototype.setUTCHours" / 4 => set!(hour, minute, second, millisecond);
        "Date.prototype.setMinutes" / 3 => set!(minute, second, millisecond);
        "Date.prototype.setUTCMinutes" / 3 => set!(minute, second, millisecond);
        "Date.prototype.setSeconds" / 2 => set!(second, millisecond);
        "Date.prototype.setUTCSeconds" / 2 => set!(second, millisecond);
        "Date.prototype.setMilliseconds" / 1 => set!(millisecond);
        "Date.prototype.setUTCMilliseconds" / 1 => set!(millisecond);
    },
    constants: &[],
};

/// Returns the time of the date, and the arguments of a setter of `count` fields as at least one number. Throws if the
/// date is frozen.
pub(in crate::builtins) fn operands<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
    count: usize,
) -> Result<(f64, Vec<f64>), Trap> {
    let node = machine.node_of(receiver, Class::Date);
    if matches!(receiver, Value::Frozen(Data::Date(_)))
        || node.is_some_and(|id| machine.node(id).has(Flags::FROZEN))
    {
        return Err(machine.frozen_error("change a Date", "`new Date(date)` and change the copy"));
    }
    let time = receiver_time(machine, receiver)?;
    // The restricted object model also converts excess arguments, and reads the time after the conversions.
    let count = if node.is_some() { count } else { 4 };
    let mut numbers = vec![machine.to_number(argument(arguments, 0))?];
    for value in arguments.iter().take(count).skip(1) {
        numbers.push(machine.to_number(value)?);
    }
    match node {
        Some(_) => Ok((time, numbers)),
        None => Ok((receiver_time(machine, receiver)?, numbers)),
    }
}

fn store<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    time: f64,
) -> Result<Value<'p>, Trap> {
    match receiver {
        Value::Object(id) => machine.heap.object_mut(*id).kind = ObjectKind::Date(time),
        Value::Node(id) => machine.set_field(*id, 0, time),
        _ => {}
    }
    Ok(Value::number(time))
}

fn set_time<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let (_, numbers) = operands(machine, receiver, arguments, 1)?;
    store(machine, receiver, time_clip(numbers[0]))
}

fn set_full_year<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let (time, numbers) = operands(machine, receiver, arguments, 3)?;
    store_date(machine, receiver, time, numbers)
}

/// Sets the year and optionally the month and day, which also makes an invalid date valid.
pub(in crate::builtins) fn store_date<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    time: f64,
    numbers: impl IntoIterator<Item = f64>,
) -> Result<Value<'p>, Trap> {
    let start = if time.is_nan() { 0.0 } else { time };
    let Some(mut parts) = Parts::of(start) else {
        return Ok(Value::number(f64::NAN));
    };
    let fields = [&mut parts.year, &mut parts.month, &mut parts.day];
    for (field, number) in fields.into_iter().zip(numbers) {
        *field = number;
    }
    store(machine, receiver, parts.time())
}
