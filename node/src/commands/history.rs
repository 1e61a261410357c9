//! `troupe history`: prints the steps of an instance, oldest first.

pub(super) mod changes;
pub(super) mod debug;
pub(super) mod expression;
pub(super) mod fork;
pub(super) mod logs;
pub(super) mod query;
pub(super) mod record;
pub(super) mod replay;
pub(super) mod runs;
pub(super) mod trace;
pub(super) mod verify;
pub(super) mod when;

use std::collections::BTreeMap;

use api::{HistoryEvent, HistoryPage};

use super::services::calls::records;
use crate::arguments::{Output, PageArguments};
use crate::client::{Client, instance_path, segment};
use crate::{output, timestamps};

pub(super) fn run(arguments: &PageArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.instance.client);
    let base = format!("{}/history", instance_path(&arguments.instance.instance));
    let mut all = HistoryPage {
        events: Vec::new(),
        next: None,
    };
    loop {
        let left = arguments.limit - all.events.len();
        let cursor = all
            .next
            .as_ref()
            .map(|next| format!("&cursor={}", segment(next)));
        let path = format!("{base}?limit={left}{}", cursor.unwrap_or_default());
        let page: HistoryPage = client.get(&path)?;
        all.events.extend(page.events);
        all.next = page.next;
        if all.next.is_none() || all.events.len() >= arguments.limit {
            break;
        }
    }
    if arguments.instance.client.output == Output::Json {
        return output::json(&all);
    }
    let mut names = BTreeMap::new();
    let rows = all.events.iter().flat_map(|event| {
        let message = event
            .message
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        let step = vec![
            event.step.to_string(),
            timestamps::iso(event.at_ms),
            event.input.clone(),
            event.from.clone().unwrap_or_default(),
            event.outcome.clone(),
            output::shortened(&message, 60),
        ];
        let notes = note_rows(&lines(event, &mut names), step.len());
        std::iter::once(step).chain(notes)
    });
    output::table(
        &["step", "time", "input", "from", "outcome", "message"],
        rows,
    );
    if all.next.is_some() {
        eprintln!("more results are available; raise --limit");
    }
    Ok(())
}

/// Lists the outcome that a step received, its notes, and its calls. `names` has the earlier calls by their ids.
fn lines(event: &HistoryEvent, names: &mut BTreeMap<String, String>) -> Vec<String> {
    let name = |id: &String| names.get(id).map_or("the call", String::as_str);
    let answered = event.call.iter().filter_map(|call| {
        Some(format!(
            "{} {}",
            name(&call.id),
            records::outcome(call.outcome.as_ref()?, call.error.as_ref())
        ))
    });
    let abandoned = event
        .abandoned
        .iter()
        .map(|id| format!("stopped waiting for {}", name(id)));
    let mut lines: Vec<String> = answered
        .chain(abandoned)
        .chain(event.notes.iter().cloned())
        .collect();
    for call in &event.calls {
        names.extend(call.id.clone().map(|id| (id, call.name())));
        let verb = if call.id.is_some() { "calls" } else { "sends" };
        lines.push(format!("{verb} {}", records::describe(call)));
    }
    lines
}

/// Gives each line of a step's console output and errors a row, in the last of `columns`.
fn note_rows(notes: &[String], columns: usize) -> Vec<Vec<String>> {
    let lines = notes.iter().flat_map(|note| note.lines());
    let row = |line| [vec![String::new(); columns - 1], vec![format!("| {line}")]].concat();
    lines.map(row).collect()
}
