//! Converts script values to `serde_json` values directly, so that numbers keep their exact bits.

use serde_json::{Map, Number, Value};

use vm::Data;
use vm::data::PropertyTable;

/// 2^53: every integer up to this magnitude is exact as a double.
const EXACT_INTEGER_MAX: f64 = 9_007_199_254_740_992.0;

/// Returns the value that [`Data::to_json`] would write.
pub(super) fn value_of(data: &Data) -> Value {
    match data {
        Data::Boolean(boolean) => Value::Bool(*boolean),
        Data::Number(number) => number_of(*number),
        Data::Text(text) => Value::String(text.to_string()),
        Data::Array(array) => Value::Array(array.items().iter().map(value_of).collect()),
        Data::Object(object) => Value::Object(properties_of(object.properties())),
        // Convert the remaining types through JSON text. They are rare, and the round trip does not alter them.
        _ => serde_json::from_str(&data.to_json()).unwrap_or_default(),
    }
}

/// Converts integral numbers to JSON integers, so that they equal the literals in tests.
fn number_of(number: f64) -> Value {
    if number.fract() == 0.0 && number.abs() <= EXACT_INTEGER_MAX {
        return Value::Number(Number::from(number as i64));
    }
    Number::from_f64(number).map_or(Value::Null, Value::Number)
}

fn properties_of(properties: &PropertyTable<Data>) -> Map<String, Value> {
    let kept = properties
        .iter()
        .filter(|(_, value)| !matches!(value, Data::Undefined | Data::Function(_)));
    kept.map(|(key, value)| (key.to_string(), value_of(value)))
        .collect()
}
