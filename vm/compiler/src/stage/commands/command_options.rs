//! Parses command options such as `timeout`, `otherwise`, `retry`, `key` and `progress`.
//!
//! A duration is a number of milliseconds or a string such as `"30s"`. Retry durations must be known at deploy time; a
//! timeout may be a ref.

use vm::commands::instruction::Retry;
use vm::commands::options::{
    Backoff, DEFAULT_ATTEMPTS, DEFAULT_BACKOFF, DEFAULT_CALL_TIMEOUT_MS, DURATION_FORMS,
};
use vm::data::Data;
use vm::data::value::Value;
use vm::duration_ms;
use vm::error::Trap;

use super::super::arguments::Arguments;
use super::super::tables::{Debounce, OperandSpec, TimeoutSpec};
use crate::trees::{FunctionId, RetryPolicy, UnmatchedPolicy};

/// Maximum value of `attempts`.
const ATTEMPTS_MAX: f64 = 1_000_000.0;

#[derive(Default)]
pub(super) struct CommandOptions<'p> {
    pub(super) timeout: Option<TimeoutSpec<'p>>,
    pub(super) retry: Option<RetryPolicy>,
    /// The `key` option, from which the request's idempotency key is derived.
    pub(super) key: Option<OperandSpec>,
    /// The `as` option: a name by which a migration recognizes the command after the script is edited.
    pub(super) name: Option<String>,
    /// Whether a wait drops the messages that do not match its predicate, or leaves them in the mailbox.
    pub(super) others: UnmatchedPolicy,
    /// How long no further matching message must arrive before the wait completes.
    pub(super) debounce: Option<Debounce>,
    /// The handler for a service's progress reports.
    pub(super) progress: Option<Value<'p>>,
}

/// Reads the options of a command. Only those in `known` are allowed.
pub(super) fn read<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    options: &Value<'p>,
    known: &[&str],
) -> Result<CommandOptions<'p>, Trap> {
    let mut milliseconds = None;
    let mut otherwise = None;
    let mut retry = None;
    let (mut key, mut name) = (None, None);
    let mut progress = None;
    let mut others = UnmatchedPolicy::Unspecified;
    let mut debounce = None;
    for (option, value) in arguments.options(options, known)? {
        let read = match option.as_str() {
            _ if value.is_undefined() => Ok(()),
            "timeout" => timeout(arguments, &value).map(|time| milliseconds = Some(time)),
            "retry" => retry_policy(arguments, &value).map(|tries| retry = Some(tries)),
            "key" => step_key(arguments, &value).map(|given| key = Some(given)),
            "as" => step_name(arguments, &value).map(|given| name = Some(given)),
            "others" => self::others(arguments, &value).map(|policy| others = policy),
            "debounce" => self::debounce(arguments, &value).map(|time| debounce = Some(time)),
            "progress" => {
                progress = Some(value);
                Ok(())
            }
            _ => {
                otherwise = Some(value);
                Ok(())
            }
        };
        arguments.recover(read)?;
    }
    // Only `call` accepts `retry`, and only `call` has a default timeout.
    let is_call = known.contains(&"retry");
    if is_call && (otherwise.is_some() || retry.is_some()) {
        milliseconds = milliseconds.or(Some(OperandSpec::Constant(Data::from(
            DEFAULT_CALL_TIMEOUT_MS as f64,
        ))));
    }
    let timeout = match (milliseconds, otherwise) {
        (Some(milliseconds), otherwise) => Some(TimeoutSpec {
            milliseconds,
            otherwise,
        }),
        (None, None) => None,
        (None, Some(_)) => {
            return Err(arguments.error_with_hint(
                format!("`{}` has `otherwise` without `timeout`", arguments.name),
                "add a timeout: `{ timeout: 1000, otherwise: … }`",
            ));
        }
    };
    Ok(CommandOptions {
        timeout,
        retry,
        key,
        name,
        others,
        debounce,
        progress,
    })
}

/// Reads the `debounce` option: a duration or `{ quiet, most }`.
fn debounce<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Debounce, Trap> {
    if let Some(quiet_ms) = milliseconds(value) {
        let max_ms = None;
        return Ok(Debounce { quiet_ms, max_ms });
    }
    let (mut quiet_ms, mut max_ms) = (None, None);
    for (option, value) in arguments.parts("debounce", value, &["quiet", "most"])? {
        let time = if value.is_undefined() {
            None
        } else {
            Some(constant_duration(arguments, &option, &value)?)
        };
        match option.as_str() {
            "quiet" => quiet_ms = time,
            _ => max_ms = time,
        }
    }
    match quiet_ms {
        Some(quiet_ms) => Ok(Debounce { quiet_ms, max_ms }),
        None => Err(arguments.bad_option("debounce", &expected(", or `{ quiet, most }`"), value)),
    }
}

/// Reads the `others` option of a wait or of `act`, which specifies whether non-matching messages are dropped or kept.
pub(super) fn others<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<UnmatchedPolicy, Trap> {
    match value.as_text().and_then(|text| text.as_ascii()) {
        Some("keep") => Ok(UnmatchedPolicy::Keep),
        Some("drop") => Ok(UnmatchedPolicy::Drop),
        _ => Err(arguments.bad_option("others", "\"keep\" or \"drop\"", value)),
    }
}

/// Reads the `key` option of `call` and `send`, which keeps the idempotency key the same even if the message changes.
fn step_key<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<OperandSpec, Trap> {
    let key = arguments.operand(value)?;
    let fits = match &key {
        OperandSpec::Constant(data) => vm::worker::key_text(data).is_ok(),
        _ => super::is_ref(value),
    };
    if fits {
        return Ok(key);
    }
    let got = arguments.describe(value);
    let message = format!(
        "the option `key` must be a non-empty string, an integer or a ref to one, got {got}"
    );
    let hint = "for example `key: readState(order, o => o.id)`".to_owned();
    Err(arguments.option_error("key", message, Some(hint)))
}

/// Reads the `as` option of `call` and `send`.
fn step_name<'p>(arguments: &Arguments<'_, '_, '_, 'p>, value: &Value<'p>) -> Result<String, Trap> {
    match value.as_text() {
        Some(name) if !name.is_empty() => Ok(name.to_string()),
        _ => Err(arguments.bad_option("as", "a non-empty string", value)),
    }
}

pub(super) fn retry_policy<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<RetryPolicy, Trap> {
    let mut retry = Retry {
        attempts: DEFAULT_ATTEMPTS,
        backoff: DEFAULT_BACKOFF,
    };
    let (mut most, mut unless) = (None, None);
    let known = ["attempts", "backoff", "most", "unless"];
    for (option, value) in arguments.parts("retry", value, &known)? {
        let read = match option.as_str() {
            _ if value.is_undefined() => Ok(()),
            "attempts" => attempts(arguments, &value).map(|attempts| retry.attempts = attempts),
            "most" => constant_duration(arguments, "most", &value)
                .map(|backoff_ms| most = Some(backoff_ms)),
            "unless" => unless_predicate(arguments, &value).map(|function| unless = Some(function)),
            _ => backoff(arguments, &value).map(|backoff| retry.backoff = backoff),
        };
        arguments.recover(read)?;
    }
    retry.backoff = with_max(retry.backoff, most);
    Ok(RetryPolicy { retry, unless })
}

/// Reads the `unless` option: a predicate that identifies non-retryable errors.
pub(super) fn unless_predicate<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<FunctionId, Trap> {
    if !value.is_function() {
        let expected = "a predicate function that tests an error";
        return Err(arguments.bad_option("unless", expected, value));
    }
    let mut tables = arguments.stage.tables.borrow_mut();
    Ok(tables.function(*value, arguments.span))
}

/// Sets the maximum backoff (the `most` option). The delay then grows up to it, even if `backoff` was a fixed duration.
pub(super) fn with_max(backoff: Backoff, most_ms: Option<u64>) -> Backoff {
    let Some(max_ms) = most_ms else {
        return backoff;
    };
    Backoff {
        first_ms: backoff.first_ms,
        factor: backoff.factor.max(DEFAULT_BACKOFF.factor),
        max_ms,
    }
}

pub(super) fn timeout<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<OperandSpec, Trap> {
    let time = time(arguments, value)?;
    time.ok_or_else(|| arguments.bad_option("timeout", &expected(", or a ref to one"), value))
}

/// Reads a duration: milliseconds, a string such as `"30s"`, or a ref. Returns `None` for other values.
pub(super) fn time<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Option<OperandSpec>, Trap> {
    if let Some(text) = value.as_text() {
        let time_ms = text.as_ascii().and_then(duration_ms);
        return Ok(time_ms.map(|time_ms| OperandSpec::Constant(Data::from(time_ms as f64))));
    }
    // The VM validates numbers at run time and treats a negative duration as 0.
    let is_time = value.as_number().is_some_and(|number| !number.is_nan()) || super::is_ref(value);
    is_time.then(|| arguments.operand(value)).transpose()
}

/// Describes the accepted duration formats for an error message.
pub(super) fn expected(more: &str) -> String {
    format!("a number of milliseconds or a duration such as {DURATION_FORMS}{more}")
}

pub(super) fn attempts<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<u32, Trap> {
    match value.as_number() {
        Some(number) if number.fract() == 0.0 && (1.0..=ATTEMPTS_MAX).contains(&number) => {
            Ok(number as u32)
        }
        _ => Err(arguments.bad_option("attempts", "an integer from 1 to 1000000", value)),
    }
}

pub(super) fn backoff<'p>(
    arguments: &mut Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Backoff, Trap> {
    const EXPECTED: &str = "\"exponential\", a number of milliseconds, a duration such as \"10s\", or { first, \
                         factor, max }";
    if let Some(backoff_ms) = milliseconds(value) {
        return Ok(Backoff {
            first_ms: backoff_ms,
            factor: 1,
            max_ms: backoff_ms,
        });
    }
    let mut backoff = DEFAULT_BACKOFF;
    if value.as_text().and_then(|text| text.as_ascii()) == Some("exponential") {
        return Ok(backoff);
    }
    if !matches!(value, Value::Object(_) | Value::Frozen(Data::Object(_))) {
        return Err(arguments.bad_option("backoff", EXPECTED, value));
    }
    for (option, value) in arguments.parts("backoff", value, &["first", "factor", "max"])? {
        let read = match option.as_str() {
            "factor" => factor(arguments, &value).map(|factor| backoff.factor = factor),
            "first" => constant_duration(arguments, "first", &value)
                .map(|backoff_ms| backoff.first_ms = backoff_ms),
            _ => constant_duration(arguments, "max", &value)
                .map(|backoff_ms| backoff.max_ms = backoff_ms),
        };
        arguments.recover(read)?;
    }
    Ok(backoff)
}

fn factor<'p>(arguments: &Arguments<'_, '_, '_, 'p>, value: &Value<'p>) -> Result<u32, Trap> {
    match value.as_number() {
        Some(number) if number.fract() == 0.0 && (1.0..=1000.0).contains(&number) => {
            Ok(number as u32)
        }
        _ => Err(arguments.bad_option("factor", "an integer from 1 to 1000", value)),
    }
}

pub(super) fn constant_duration<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    option: &str,
    value: &Value<'p>,
) -> Result<u64, Trap> {
    milliseconds(value).ok_or_else(|| arguments.bad_option(option, &expected(""), value))
}

/// Parses a constant duration of 0 to 100 years into milliseconds.
pub(super) fn milliseconds(value: &Value<'_>) -> Option<u64> {
    match value.as_number() {
        Some(number) => (0.0..=vm::limits::DELAY_MAX_MS)
            .contains(&number)
            .then_some(number.ceil() as u64),
        None => value.as_text()?.as_ascii().and_then(duration_ms),
    }
}
