//! The options of `act` that say when and by what a worker is started, and how long it is kept: `schedule`,
//! `missed`, `overlap`, `subscribe`, `idle`, `retention`.
//!
//! `act` asks here. What is read is checked, so that whoever hosts instances finds nothing wrong with it.

use vm::codes;
use vm::commands::options::{Subscription, WorkerOptions};
use vm::commands::schedule::{Missed, Overlap, Schedule, ScheduleError};
use vm::data::value::Value;
use vm::error::Trap;
use vm::source::diagnostic::Diagnostic;

use super::super::arguments::Arguments;
use super::timing;

/// Reads an option that `act` does not read itself; `missed` and `overlap` belong to the schedule and wait for
/// [`fit`].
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

/// Checks what belongs together, and gives the schedule what becomes of times that start no run.
pub(super) fn fit<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    given: &[(String, Value<'p>)],
    options: &mut WorkerOptions,
) -> Result<(), Trap> {
    let option = |wanted: &str| given.iter().find(|(name, _)| name == wanted);
    if option("schedule").is_some() && options.daemon {
        return Err(refuse(
            arguments,
            "schedule",
            "a daemon runs always, so it cannot have a `schedule`",
            "leave `daemon` out: each time of the schedule starts a run; or use `delay` in a loop",
        ));
    }
    if option("limit").is_some() && options.daemon {
        return Err(refuse(
            arguments,
            "limit",
            "a daemon has one run that does not end, so it cannot have a `limit`",
            "leave `daemon` out: each message to the name starts a run",
        ));
    }
    let missed = option("missed").map(|(_, value)| missed_ticks(arguments, value));
    let missed = missed.transpose()?;
    let overlap = option("overlap").map(|(_, value)| overlapping(arguments, value));
    let overlap = overlap.transpose()?;
    if missed.is_some() && option("schedule").is_none() {
        return Err(refuse(
            arguments,
            "missed",
            "`missed` says what becomes of missed times of a `schedule`, and there is none",
            "say when: `schedule: \"0 6 * * *\"`, or leave `missed` out",
        ));
    }
    if overlap.is_some() && option("schedule").is_none() {
        return Err(refuse(
            arguments,
            "overlap",
            "`overlap` says whether a time of a `schedule` starts a run while another works, and there is none",
            "say when: `schedule: \"0 6 * * *\"`, or limit all runs with `limit: { runs: 1 }`",
        ));
    }
    if let Some(schedule) = &mut options.schedule {
        schedule.missed = missed.unwrap_or_default();
        schedule.overlap = overlap.unwrap_or_default();
    }
    Ok(())
}

fn schedule<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    value: &Value<'p>,
) -> Result<Schedule, Trap> {
    const EXPECTED: &str = "the text of a cron: \"0 6 * * *\", or \"TZ=Europe/Berlin 0 6 * * *\"";
    let hint =
        "zones have English names, such as `Europe/Zurich`, and fields use plain spaces and `-`";
    require_ascii(arguments, "schedule", value, hint)?;
    let Some(text) = text(value) else {
        return Err(arguments.bad_option("schedule", EXPECTED, value));
    };
    let schedule = Schedule::parse(text, Missed::default()).map_err(|error| {
        let hint = match error {
            ScheduleError::Zone { .. } => {
                "zones have the names of places, such as `Europe/Berlin` and `America/New_York`; the list is \
                 https://en.wikipedia.org/wiki/List_of_tz_database_time_zones"
            }
            ScheduleError::Never(_) => "no year has that day: give another day or month",
            ScheduleError::Pattern { .. } => {
                "minute, hour, day of the month, month, day of the week: `0 6 * * 1-5` is six o'clock \
                 on working days, in UTC or behind `TZ=Europe/Berlin `"
            }
        };
        refuse(arguments, "schedule", &error.to_string(), hint)
    })?;
    if let Some((zone, seasonal, fixed)) = schedule.ambiguous_zone() {
        let message = format!(
            "`{zone}` has no daylight saving time: in summer, runs start an hour late by the clocks of {seasonal}"
        );
        let hint = format!(
            "write `TZ={seasonal}` to follow the clocks, or `TZ={fixed}` to keep the offset all year"
        );
        let lint = Diagnostic::lint(codes::FIXED_ZONE, arguments.span, message);
        arguments.stage.add_lint(lint.with_hint(hint));
    }
    Ok(schedule)
}

/// Names the first character outside ASCII, which may be invisible or look like another.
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
        format!("the option `{option}` allows only ASCII, and contains `{stray}` (U+{code:04X})");
    Err(refuse(arguments, option, &message, hint))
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
    const EXPECTED: &str = "a subject of the bus, or \"jetstream:STREAM\"";
    let hint = "match that word with a wildcard, as in `orders.*`";
    require_ascii(arguments, "subscribe", value, hint)?;
    let Some(text) = text(value) else {
        return Err(arguments.bad_option("subscribe", EXPECTED, value));
    };
    let refused = |hint| {
        refuse(
            arguments,
            "subscribe",
            &format!("`{text}` cannot be subscribed to"),
            hint,
        )
    };
    Subscription::parse(text).map_err(refused)
}

fn duration<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    name: &str,
    value: &Value<'p>,
) -> Result<u64, Trap> {
    let time_ms = timing::milliseconds(value).filter(|time_ms| *time_ms >= 1);
    time_ms.ok_or_else(|| arguments.bad_option(name, &timing::expected(""), value))
}

fn refuse<'p>(
    arguments: &Arguments<'_, '_, '_, 'p>,
    option: &str,
    message: &str,
    hint: &str,
) -> Trap {
    arguments.refuse_option(option, message, Some(hint.to_owned()))
}

fn text<'p>(value: &Value<'p>) -> Option<&'p str> {
    value.as_text().and_then(|text| text.as_ascii())
}
