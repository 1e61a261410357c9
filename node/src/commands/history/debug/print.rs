//! Prints the debugger's current step or script command.

use api::{LineView, StepView};

use crate::commands::history::changes;
use crate::commands::instances::get::stack_lines;
use crate::{output, timestamps};

/// The maximum length of a message, in characters.
const SHOWN: usize = 100;

/// Prints a step: its input, state changes, sent messages and script lines.
pub(super) fn stop(stop: &StepView) {
    let event = &stop.event;
    output::line(&format!(
        "{}  step {} of {}  {}  {}",
        stop.instance,
        event.step,
        stop.last,
        timestamps::iso(event.at_ms),
        event.outcome
    ));
    let message = event.message.iter();
    let message = message.map(|message| format!(" {}", output::fitting(message.as_str(), SHOWN)));
    let from = event.from.iter().map(|from| format!(" from {from}"));
    let input: String = message.chain(from).collect();
    row("input", &format!("{}{input}", event.input));
    let Some(turn) = &stop.turn else {
        return;
    };
    if let Some(at) = &turn.began_at {
        row("received", &line(at));
    }
    let changed = turn
        .commands
        .iter()
        .rev()
        .find(|command| command.state.is_some());
    let state = changes::between(Some(&turn.before), Some(&turn.after));
    if !state.is_empty() {
        row("state", &state);
        if let Some(command) = changed {
            row("", &line(&command.at));
        }
    }
    for (at, sent) in turn.sent.iter().enumerate() {
        let message = output::fitting(sent.message.as_str(), SHOWN);
        let text = format!(
            "{} {} to {} {message}  {}",
            at + 1,
            sent.kind,
            sent.to,
            sent.line
        );
        row(if at == 0 { "sent" } else { "" }, &text);
    }
    for note in &event.notes {
        row("note", note);
    }
    match &turn.waits_at {
        _ if turn
            .stacks
            .as_ref()
            .is_some_and(|stacks| !stacks.is_empty()) =>
        {
            let lines = turn.stacks.iter().flatten().flat_map(stack_lines);
            lines.for_each(|(name, text)| row(name, &text));
        }
        Some(at) => row("waits at", &line(at)),
        None => row("waits at", "nothing: the run has ended"),
    }
}

/// Prints the script command at index `at` of the step's turn.
pub(super) fn command(stop: &StepView, at: usize) {
    let Some(turn) = &stop.turn else { return };
    let Some(command) = turn.commands.get(at) else {
        return;
    };
    output::line(&format!(
        "{} of {}  {}",
        at + 1,
        turn.commands.len(),
        line(&command.at)
    ));
    if let Some(after) = &command.state {
        let earlier = turn.commands[..at].iter().rev();
        let before = earlier.filter_map(|command| command.state.as_ref()).next();
        let before = before.unwrap_or(&turn.before);
        row("state", &changes::between(Some(before), Some(after)));
    }
}

fn line(at: &LineView) -> String {
    format!("{}:{}  {}", at.file, at.line, at.text)
}

fn row(name: &str, value: &str) {
    output::line(&format!("  {name:<9} {value}"));
}
