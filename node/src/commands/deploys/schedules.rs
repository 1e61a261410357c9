//! `troupe schedules`: lists, pauses, resumes, triggers and backfills schedules.

use api::{BackfillRequest, MissedView, SchedulePage, ScheduleView, ScheduledRuns};

use crate::arguments::{
    BackfillArguments, ClientArguments, Output, ScheduleArguments, SchedulesArguments,
    SchedulesCommand,
};
use crate::client::{Client, segment};
use crate::output;
use crate::timestamps;

pub(in crate::commands) fn run(arguments: &SchedulesArguments) -> anyhow::Result<()> {
    match &arguments.command {
        None => list(&arguments.client),
        Some(SchedulesCommand::Pause(schedule)) => pause(schedule, "pause"),
        Some(SchedulesCommand::Resume(schedule)) => pause(schedule, "resume"),
        Some(SchedulesCommand::Trigger(schedule)) => trigger(schedule),
        Some(SchedulesCommand::Backfill(backfill)) => self::backfill(backfill),
    }
}

fn list(client: &ClientArguments) -> anyhow::Result<()> {
    let page: SchedulePage = Client::new(client).get("/schedules")?;
    match client.output {
        Output::Json => return output::json(&page),
        Output::Table if page.schedules.is_empty() => {
            eprintln!("no deployed worker has a `schedule` option");
        }
        Output::Table => show(&page.schedules),
    }
    Ok(())
}

fn pause(arguments: &ScheduleArguments, verb: &str) -> anyhow::Result<()> {
    let path = path(&arguments.name, verb);
    let view: ScheduleView = Client::new(&arguments.client).post(&path, &(), None)?;
    match arguments.client.output {
        Output::Json => output::json(&view)?,
        Output::Table => show(&[view]),
    }
    Ok(())
}

fn trigger(arguments: &ScheduleArguments) -> anyhow::Result<()> {
    let path = path(&arguments.name, "trigger");
    let runs = Client::new(&arguments.client).post(&path, &(), None)?;
    show_runs(&arguments.client, &runs)
}

fn backfill(arguments: &BackfillArguments) -> anyhow::Result<()> {
    let to = arguments.to.as_deref().map(timestamps::parse_time_or_ago);
    let request = BackfillRequest {
        from_ms: timestamps::parse_time_or_ago(&arguments.from)?,
        to_ms: to.transpose()?,
    };
    let path = path(&arguments.name, "backfill");
    let runs = Client::new(&arguments.client).post(&path, &request, None)?;
    show_runs(&arguments.client, &runs)
}

fn path(name: &str, verb: &str) -> String {
    format!("/schedules/{}/{verb}", segment(name))
}

fn show_runs(client: &ClientArguments, runs: &ScheduledRuns) -> anyhow::Result<()> {
    if client.output == Output::Json {
        return output::json(runs);
    }
    if runs.runs.is_empty() {
        eprintln!("the schedule has no times in this range");
    }
    for run in &runs.runs {
        output::line(run);
    }
    if runs.earlier > 0 {
        let all = runs.runs.len();
        eprintln!(
            "note: {} of {all} runs already existed and were not started again; a schedule has at most one run \
             per second",
            runs.earlier
        );
    }
    Ok(())
}

fn or_none(text: &Option<String>) -> String {
    text.clone().unwrap_or_else(|| "-".to_owned())
}

/// Describes the outcome of the last scheduled time.
fn last_status(schedule: &ScheduleView) -> String {
    let is_last = |times: &MissedView| Some(&times.last) == schedule.last.as_ref();
    match (&schedule.left_out_for, &schedule.last_status) {
        (Some(active_run), _) => format!("skipped: {active_run} is still running"),
        (None, None) if schedule.missed.iter().any(is_last) => "missed".to_owned(),
        (None, status) => or_none(status),
    }
}

fn missed_note(name: &str, times: &MissedView) -> String {
    let MissedView { first, last, .. } = times;
    let which = match times.count {
        1 => first.clone(),
        count => format!("{count} times from {first} to {last}"),
    };
    let why = match times.reason.as_str() {
        "unavailable" => "its shard was unavailable",
        "overlap" => "an earlier run was still active",
        "paused" => "the schedule was paused",
        other => other,
    };
    format!("note: {name} missed {which}: {why}")
}

fn show(schedules: &[ScheduleView]) {
    let rows = schedules.iter().map(|schedule| {
        let next = if schedule.paused {
            "paused".to_owned()
        } else {
            or_none(&schedule.next)
        };
        vec![
            schedule.name.clone(),
            schedule.schedule.clone(),
            next,
            or_none(&schedule.last),
            last_status(schedule),
        ]
    });
    output::table(&["worker", "schedule", "next", "last", "last status"], rows);
    for schedule in schedules {
        for times in &schedule.missed {
            eprintln!("{}", missed_note(&schedule.name, times));
        }
    }
    if schedules.iter().any(|schedule| !schedule.missed.is_empty()) {
        eprintln!(
            "hint: start the missed runs with `troupe schedules backfill NAME --from TIME --to TIME`"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skipped_time_names_the_active_run() {
        let view = |more: &str| {
            let text =
                format!(r#"{{ "name": "A", "schedule": "* * * * *", "paused": false {more} }}"#);
            serde_json::from_str::<ScheduleView>(&text).unwrap()
        };
        let left_out = view(r#", "left_out_for": "A/2026-01-01T00:00:00Z""#);
        assert_eq!(
            last_status(&left_out),
            "skipped: A/2026-01-01T00:00:00Z is still running"
        );
        assert_eq!(last_status(&view(r#", "last_status": "failed""#)), "failed");
        assert_eq!(last_status(&view("")), "-");
        let missed = view(
            r#", "last": "T3", "missed": [{ "first": "T1", "last": "T3", "count": 3, "reason": "unavailable" }]"#,
        );
        assert_eq!(last_status(&missed), "missed");
        assert_eq!(
            missed_note("A", &missed.missed[0]),
            "note: A missed 3 times from T1 to T3: its shard was unavailable"
        );
    }
}
