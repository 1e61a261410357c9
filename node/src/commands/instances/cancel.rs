//! `troupe cancel`: cancels an instance, which undoes the completed steps of its sagas and then ends. An actor
//! continues, and only its methods are cancelled.

use std::time::{Duration, Instant};

use anyhow::anyhow;
use api::{Accepted, InstanceView, LineView, WorkerModel};

use super::all_instances::DISCARDS_FIELDS;
use super::result::has_ended;
use crate::arguments::{CancelArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Cancels the instance and prints its status. With `--within`, waits for it to end and fails if steps were not undone.
pub(in crate::commands) fn run(arguments: &CancelArguments) -> anyhow::Result<()> {
    let path = instance_path(&arguments.instance.instance);
    let client = Client::new(&arguments.instance.client);
    if !arguments.yes
        && let Ok(view) = client.get(&path)
    {
        super::kill::confirm_daemon_loss(&client, &view)?;
    }
    let accepted: Accepted = client.delete(&format!("{path}?undo=true"))?;
    let mut view: InstanceView = client.get(&path)?;
    if view.survives_cancel && !has_ended(&view) {
        return report_handlers(arguments, &view);
    }
    let mut undone = Ok(());
    if let Some(within_ms) = arguments.within {
        let within = Duration::from_millis(within_ms);
        let killed;
        (view, killed) = end_within(&client, &path, view, within)?;
        if let Some(killed) = killed.filter(|killed| killed.undos > 0) {
            undone = Err(anyhow!("the time limit expired with {}", killed.describe()));
        }
    }
    let steps = view.unresolved.iter().filter(|entry| entry.has_undo());
    let steps: u64 = steps.map(|entry| entry.count).sum();
    if undone.is_ok() && steps > 0 && arguments.within.is_some() {
        let steps = super::kill::steps(steps as usize);
        undone = Err(anyhow!("the run ended with {steps} not undone"));
    }
    if arguments.instance.client.output == Output::Json {
        output::json(&view)?;
        return undone;
    }
    let name = format!("{}/{}", view.name, view.key);
    output::line(&if has_ended(&view) {
        format!("{:<10}{name}", view.status)
    } else if let Some(reason) = suspension(&view) {
        format!("suspended {name} cannot finish its undos until you resume it: {reason}")
    } else {
        format!(
            "undoing   {name} ends when its saga steps are undone; `troupe history {quoted_name}` shows the progress",
            quoted_name = output::shell_word(&name)
        )
    });
    if view.has_steps() && view.calls.iter().any(|call| call.attempts > 0) {
        output::line(&format!(
            "note      a failing call is still retried; if it has had no effect, end it with `troupe calls fail {quoted_name}`",
            quoted_name = output::shell_word(&name)
        ));
    }
    if view.is_class && view.model == Some(WorkerModel::StoredAsync) && !view.survives_cancel {
        output::line(&format!(
            "warning   {DISCARDS_FIELDS}; to keep them, run `troupe restart {quoted_name}` before its next message",
            quoted_name = output::shell_word(&name)
        ));
    }
    super::get::unresolved(&view.unresolved);
    for child in accepted.left.iter().flat_map(super::kill::children) {
        output::line(&format!("note      {child}"));
    }
    undone
}

fn suspension(view: &InstanceView) -> Option<&str> {
    let error = view.error.as_ref().filter(|_| view.status == "suspended");
    error.map(|it| it.message.as_str())
}

/// Reports an instance that continues. `--within` must not kill it, because that would discard its fields.
fn report_handlers(arguments: &CancelArguments, view: &InstanceView) -> anyhow::Result<()> {
    if arguments.within.is_some() {
        eprintln!("--within does not apply to an instance that continues; `troupe kill` ends it");
    }
    if arguments.instance.client.output == Output::Json {
        return output::json(view);
    }
    output::line(&format!(
        "cancelled the running methods of {}/{}; the instance continues and keeps its fields",
        view.name, view.key
    ));
    super::get::unresolved(&view.unresolved);
    Ok(())
}

/// A run that was killed because it did not finish undoing in time.
struct Killed {
    /// The number of steps that were not undone.
    undos: usize,
    /// The script line of the unfinished undo.
    at: Option<LineView>,
}

impl Killed {
    fn describe(&self) -> String {
        let steps = super::kill::steps(self.undos);
        let at = self.at.as_ref().map_or_else(String::new, |at| {
            let text = at.text.trim();
            format!(
                "; the undo at {}:{} had not finished: {text}",
                at.file, at.line
            )
        });
        format!("{steps} of its saga not undone{at}")
    }
}

/// Waits for the instance to end, and kills it after `within`.
fn end_within(
    client: &Client,
    path: &str,
    mut view: InstanceView,
    within: Duration,
) -> anyhow::Result<(InstanceView, Option<Killed>)> {
    let started = Instant::now();
    let mut killed = None;
    while !has_ended(&view) {
        let remaining = within.saturating_sub(started.elapsed());
        if remaining.is_zero() {
            if let Some(reason) = suspension(&view) {
                eprintln!("note: the run was waiting for a decision: {reason}");
            }
            let accepted: Accepted = client.delete(path)?;
            let has_steps = view.has_steps();
            killed = accepted.left.map(|remaining| Killed {
                undos: remaining.undos,
                // A step runs its undo outside the code that waits. Its warning names the line.
                at: view.waits_at.take().filter(|_| !has_steps),
            });
        } else {
            std::thread::sleep(remaining.min(POLL_INTERVAL));
        }
        view = client.get(path)?;
    }
    Ok((view, killed))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undo_that_had_not_ended_is_named_by_its_line() {
        let at = LineView {
            file: "shop.js".to_owned(),
            line: 3,
            column: 3,
            text: "  compensate(pay, refund),".to_owned(),
        };
        let mut killed = Killed {
            undos: 2,
            at: Some(at),
        };
        assert_eq!(
            killed.describe(),
            "2 steps of its saga not undone; the undo at shop.js:3 had not finished: compensate(pay, refund),"
        );
        killed.at = None;
        assert_eq!(killed.describe(), "2 steps of its saga not undone");
    }
}
