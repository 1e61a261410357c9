//! Methods that format a `Date`. They use UTC, and the `toLocale…` methods ignore the locale.

use super::receiver_time;
use crate::builtins::support::natives;
use crate::data::value::Value;
use crate::error::Trap;
use crate::machine::Machine;
use crate::machine::natives::Family;
use crate::text::date::{Parts, date, date_and_time, iso_time, time, utc};

macro_rules! written {
    ($write:expr) => {
        |machine, receiver, _| {
            let time = receiver_time(machine, receiver)?;
            let write: fn(&Parts) -> String = $write;
            let text = Parts::of(time).map_or_else(|| "Invalid Date".to_owned(), |it| write(&it));
            machine.new_text(text)
        }
    };
}

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "Date.prototype.toISOString" / 0 => to_iso_string;
        "Date.prototype.toJSON" / 1 => to_json;
    },
    constants: &[],
};

/// The methods that both object models use.
pub(in crate::builtins) static SHARED: Family = Family {
    natives: natives! {
        "Date.prototype.toString" / 0 => written!(date_and_time);
        "Date.prototype.toLocaleString" / 0 => written!(date_and_time);
        "Date.prototype.toDateString" / 0 => written!(date);
        "Date.prototype.toLocaleDateString" / 0 => written!(date);
        "Date.prototype.toTimeString" / 0 => written!(time);
        "Date.prototype.toLocaleTimeString" / 0 => written!(time);
        "Date.prototype.toUTCString" / 0 => written!(utc);
    },
    constants: &[],
};

pub(in crate::builtins) fn to_iso_string<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let time = receiver_time(machine, receiver)?;
    match iso_time(time) {
        Some(iso) => machine.new_text(iso),
        None => Err(machine.range_error("Invalid time value")),
    }
}

fn to_json<'p>(
    machine: &mut Machine<'p>,
    receiver: &Value<'p>,
    _: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let time = receiver_time(machine, receiver)?;
    match iso_time(time) {
        Some(iso) => machine.new_text(iso),
        None => Ok(Value::Null),
    }
}
