//! `console.log` and `uuid`.
//!
//! `console.log` writes primitives, errors, functions and addresses as strings, and other values as JSON.

use super::json::to_json;
use crate::builtins::support::natives;
use crate::builtins::uuid::uuid;
use crate::data::Data;
use crate::data::value::Value;
use crate::error::{Trap, TrapKind};
use crate::machine::Machine;
use crate::machine::natives::Family;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "console.log" / 0 => log;
        "uuid" / 0 => uuid;
    },
    constants: &[],
};

fn log<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Result<Value<'p>, Trap> {
    let mut line = String::new();
    for (at, value) in arguments.iter().enumerate() {
        if at > 0 {
            line.push(' ');
        }
        let shown = shown(machine, value)?;
        machine.charge(shown.len())?;
        line.push_str(&shown);
    }
    machine.host.print(line);
    Ok(Value::Undefined)
}

fn shown<'p>(machine: &mut Machine<'p>, value: &Value<'p>) -> Result<String, Trap> {
    let is_error =
        machine.prototype_of(value) == Some(crate::bytecode::prototypes::Prototype::Error);
    let plain = match value {
        Value::Frozen(Data::Address(_)) => true,
        value => is_error || value.is_primitive() || value.is_function(),
    };
    if !plain {
        match to_json(machine, value) {
            Ok(Value::Text(json)) => return Ok(json.to_string_lossy()),
            Ok(_) => {}
            // Describe the value if it has a cycle or its `toJSON` throws. Limit errors still end the turn.
            Err(trap) if matches!(trap.0.kind, TrapKind::Throw) => {
                return Ok(machine.describe(value));
            }
            Err(trap) => return Err(trap),
        }
    }
    machine.to_text(value).map(|text| text.to_string_lossy())
}
