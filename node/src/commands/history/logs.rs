//! `troupe logs`: prints an instance's console output and errors from its history. `--follow` reconnects automatically.

use std::time::Duration;

use api::{HistoryEvent, HistoryPage};
use serde_json::json;

use crate::arguments::{LogsArguments, Output};
use crate::client::{Client, instance_path, is_transient};
use crate::{output, timestamps};

const RESUME_AFTER: Duration = Duration::from_millis(500);

pub(in crate::commands) fn run(arguments: &LogsArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.instance.client);
    let path = format!("{}/history", instance_path(&arguments.instance.instance));
    let form = arguments.instance.client.output;
    let mut cursor = "0".to_owned();
    loop {
        let page: HistoryPage = client.get(&format!("{path}?limit=1000&cursor={cursor}"))?;
        page.events.iter().for_each(|event| print(event, form));
        let last = page.events.last().map(|event| (event.step + 1).to_string());
        cursor = last.unwrap_or(cursor);
        if page.next.is_none() {
            break;
        }
    }
    if arguments.follow {
        follow(&client, &path, cursor, form)
    } else {
        Ok(())
    }
}

fn follow(client: &Client, path: &str, mut cursor: String, form: Output) -> anyhow::Result<()> {
    loop {
        let followed = client.follow(&format!("{path}?cursor={cursor}"), None, |event| {
            let event: HistoryEvent = serde_json::from_str(&event.data)?;
            cursor = (event.step + 1).to_string();
            print(&event, form);
            Ok(true)
        });
        if let Err(error) = followed {
            if !is_transient(&error) {
                return Err(error);
            }
            eprintln!("{error}; retrying");
        }
        std::thread::sleep(RESUME_AFTER);
    }
}

/// Prints a step's log entries. Continuation lines are indented instead of timestamped.
fn print(event: &HistoryEvent, form: Output) {
    for note in &event.notes {
        if form == Output::Json {
            let line = json!({ "at_ms": event.at_ms, "step": event.step, "line": note });
            output::exact_line(&line.to_string());
            continue;
        }
        let mut margin = timestamps::iso(event.at_ms);
        for line in note.lines() {
            output::line(&format!("{margin}  {line}"));
            margin = " ".repeat(margin.len());
        }
    }
}
