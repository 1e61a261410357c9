//! Parses the `limit` option of `act`: a worker's concurrency limit and start rate limit.

use vm::data::Data;
use vm::data::value::Value;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::command_options;

/// The maximum value of `limit.runs`, the number of concurrent runs.
const RUNS_MAX: f64 = 1000.0;

/// The maximum value of `limit.starts`, the number of runs that may start in each `every` interval.
const STARTS_MAX: f64 = 1_000_000.0;

/// Validates the `limit` option and returns it as the object that each run sends to the limiter to be admitted.
pub(super) fn limit<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Data, Trap> {
    let known = ["runs", "starts", "every", "per"];
    let mut rule = Vec::new();
    for (option, value) in arguments.parts("limit", value, &known)? {
        if value.is_undefined() {
            continue;
        }
        let setting = match option.as_str() {
            "runs" => count(arguments, "runs", &value, RUNS_MAX)?,
            "starts" => count(arguments, "starts", &value, STARTS_MAX)?,
            "every" => Data::Number(
                command_options::constant_duration(arguments, "every", &value)?.max(1) as f64,
            ),
            _ if value.as_text().and_then(|text| text.as_ascii()) == Some("group") => {
                Data::text("group")
            }
            _ => return Err(arguments.bad_option("per", "\"group\"", &value)),
        };
        rule.push((option, setting));
    }
    let has = |wanted: &str| rule.iter().any(|(option, _)| option == wanted);
    if has("starts") != has("every") || !(has("runs") || has("starts")) {
        let message = "`limit` requires `runs`, or both `starts` and `every`";
        let hint = "for example `limit: { runs: 5 }`, or `limit: { starts: 100, every: '1m' }`";
        return Err(arguments.option_error("limit", message, Some(hint.to_owned())));
    }
    let rule = rule.into_iter();
    let rule = rule.map(|(option, setting)| (option.as_str().into(), setting));
    Data::object(rule.collect()).map_err(|error| arguments.error(error.to_string()))
}

fn count<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    option: &str,
    value: &Value<'p>,
    max: f64,
) -> Result<Data, Trap> {
    match value {
        Value::Number(count)
            if (1.0..=max).contains(&count.get()) && count.get().fract() == 0.0 =>
        {
            Ok(Data::Number(count.get()))
        }
        _ => {
            let expected = format!("an integer from 1 to {max}");
            Err(arguments.bad_option(option, &expected, value))
        }
    }
}
