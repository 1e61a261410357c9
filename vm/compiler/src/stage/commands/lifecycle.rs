//! Parses the `act` options that control an instance's lifecycle: `schedule`, `missed`, `overlap`, `subscribe`, `idle`
//! and `retention`.
//!
//! The options are fully validated here, so the runtime never sees an invalid value.

use vm::codes;
use vm::commands::options::{Subscription, WorkerOptions};
use vm::commands::schedule::{Missed, Overlap, Schedule, ScheduleError};
use vm::data::value::Value;
use vm::error::Trap;
use vm::source::diagnostic::Diagnostic;

use super::super::arguments::Arguments;
use super::command_options;

/// Reads one lifecycle option. `missed` and `overlap` depend on the schedule and are read by [`validate`].
pub(super) fn read<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    name: &str,
    value: &Value<'p>,
    options: &mut WorkerOptions,
) -> Result<(), Trap> {
    match name {
        "schedule" => options.schedule = Some(schedule(arguments, value)?),
        "subscribe" => options.subscribe = Some(subscription(arguments, value)?),
        "idle" => options.idle_ms = Some(duration(arguments, name, value)?),
        "retention" => options.retention_ms = Some(duration(arguments, name, value)?),
        _ => {}
    }
    Ok(())
}

/// Checks combinations of options, and applies `missed` and `overlap` to the schedule.
pub(super) fn validate<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    given: &[(String, Value<'p>)],
    options: &mut WorkerOptions,
) -> Result<(), Trap> {
    let option = |wanted: &str| given.iter().find(|(name, _)| name == wanted);
    if option("schedule").is_some() && options.daemon {
        return Err(invalid_option(
            arguments,
            "schedule",
            "a daemon cannot have a `schedule` because it is always running",
            "remove `daemon` to start a run at each scheduled time, or use `delay` in a loop",
        ));
    }
    if option("limit").is_some() && options.daemon {
        return Err(invalid_option(
            arguments,
            "limit",
            "a daemon cannot have a `limit` because its run never ends",
            "remove `daemon` to start a run for each message sent to the worker",
        ));
    }
    let missed = option("missed").map(|(_, value)| missed_ticks(arguments, value));
    let missed = missed.transpose()?;
    let overlap = option("overlap").map(|(_, value)| overlapping(arguments, value));
    let overlap = overlap.transpose()?;
    if missed.is_some() && option("schedule").is_none() {
        return Err(invalid_option(
            arguments,
            "missed",
            "the option `missed` requires a `schedule`",
            "add a schedule such as `schedule: \"0 6 * * *\"`, or remove `missed`",
        ));
    }
    if overlap.is_some() && option("schedule").is_none() {
        return Err(invalid_option(
            arguments,
            "overlap",
            "the option `overlap` requires a `schedule`",
            "add a schedule such as `schedule: \"0 6 * * *\"`, or limit all runs with `limit: { runs: 1 }`",
        ));
    }
    if let Some(schedule) = &mut options.schedule {
        schedule.overlap = overlap.unwrap_or_default();
        schedule.missed = missed.unwrap_or(match schedule.overlap {
            Overlap::Allow => Missed::All,
            // The run of the oldest time would make the schedule skip all later ones.
            Overlap::Skip => Missed::One,
        });
    }
    Ok(())
}

fn schedule<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Schedule, Trap> {
    const EXPECTED: &str =
        "a cron expression such as \"0 6 * * *\" or \"TZ=Europe/Berlin 0 6 * * *\"";
    let hint = "use English time zone names such as `Europe/Zurich`, and plain spaces and `-` in the fields";
    require_ascii(arguments, "schedule", value, hint)?;
    let Some(text) = text(value) else {
        return Err(arguments.bad_option("schedule", EXPECTED, value));
    };
    let schedule = Schedule::parse(text, Missed::default()).map_err(|error| {
        let hint = match error {
            ScheduleError::Zone { .. } => {
                "use an IANA time zone name such as `Europe/Berlin` or `America/New_York`; see \
                 https://en.wikipedia.org/wiki/List_of_tz_database_time_zones"
            }
            ScheduleError::Never(_) => "this date does not exist in any year; change the day or the month",
            ScheduleError::Pattern { .. } => {
                "the fields are minute, hour, day of month, month and day of week: `0 6 * * 1-5` is 06:00 on \
                 weekdays, in UTC unless prefixed with a time zone such as `TZ=Europe/Berlin`"
            }
        };
        invalid_option(arguments, "schedule", &error.to_string(), hint)
    })?;
    if let Some((zone, seasonal, fixed)) = schedule.ambiguous_zone() {
        let message = format!(
            "`{zone}` has no daylight saving time, so in summer runs start an hour later in {seasonal} local time"
        );
        let hint = format!(
            "use `TZ={seasonal}` to follow daylight saving time, or `TZ={fixed}` for a fixed offset"
        );
        let lint = Diagnostic::lint(codes::FIXED_ZONE, arguments.span, message);
        arguments.stage.add_lint(lint.with_hint(hint));
    }
    Ok(schedule)
}

/// Reports the first non-ASCII character, which may be invisible or look like an ASCII one.
fn require_ascii<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    option: &str,
    value: &Value<'p>,
    hint: &str,
) -> Result<(), Trap> {
    let text = value.as_text().map(|text| text.to_string_lossy());
    let Some(stray) = text.and_then(|text| text.chars().find(|one| !one.is_ascii())) else {
        return Ok(());
    };
    let code = u32::from(stray);
    let message =
        format!("the option `{option}` must be ASCII, but contains `{stray}` (U+{code:04X})");
    Err(invalid_option(arguments, option, &message, hint))
}

fn missed_ticks<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Missed, Trap> {
    match text(value) {
        Some("skip") => Ok(Missed::Skip),
        Some("one") => Ok(Missed::One),
        Some("all") => Ok(Missed::All),
        _ => Err(arguments.bad_option("missed", "\"skip\", \"one\" or \"all\"", value)),
    }
}

fn overlapping<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Overlap, Trap> {
    match text(value) {
        Some("allow") => Ok(Overlap::Allow),
        Some("skip") => Ok(Overlap::Skip),
        _ => Err(arguments.bad_option("overlap", "\"allow\" or \"skip\"", value)),
    }
}

fn subscription<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Subscription, Trap> {
    const EXPECTED: &str = "a NATS subject or \"jetstream:STREAM\"";
    let hint = "match that token with a wildcard, as in `orders.*`";
    require_ascii(arguments, "subscribe", value, hint)?;
    let Some(text) = text(value) else {
        return Err(arguments.bad_option("subscribe", EXPECTED, value));
    };
    let to_error = |hint| {
        invalid_option(
            arguments,
            "subscribe",
            &format!("cannot subscribe to `{text}`"),
            hint,
        )
    };
    Subscription::parse(text).map_err(to_error)
}

fn duration<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    name: &str,
    value: &Value<'p>,
) -> Result<u64, Trap> {
    let time_ms = command_options::milliseconds(value).filter(|time_ms| *time_ms >= 1);
    time_ms.ok_or_else(|| arguments.bad_option(name, &command_options::expected(""), value))
}

fn invalid_option<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    option: &str,
    message: &str,
    hint: &str,
) -> Trap {
    arguments.option_error(option, message, Some(hint.to_owned()))
}

fn text<'p>(value: &Value<'p>) -> Option<&'p str> {
    value.as_text().and_then(|text| text.as_ascii())
}
