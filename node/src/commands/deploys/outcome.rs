//! Prints the notes, warnings and stranded actors of a deploy or rollback.

use std::process::ExitCode;

use api::DeployOutcome;

use crate::output;

/// Returns a failure if actors stay on reverted code, and otherwise `code`.
pub(super) fn exit_code(outcome: &DeployOutcome, code: ExitCode) -> ExitCode {
    if outcome.stranded.is_empty() {
        code
    } else {
        ExitCode::FAILURE
    }
}

pub(super) fn print(outcome: &DeployOutcome, is_dry_run: bool) {
    for note in &outcome.notes {
        eprintln!("note: {note}");
    }
    for warning in &outcome.warnings {
        eprintln!("warning: {warning}");
    }
    let verb = if is_dry_run { "would keep" } else { "keeps" };
    for actors in &outcome.stranded {
        let examples = if actors.examples.is_empty() {
            String::new()
        } else {
            format!(" (such as {})", actors.examples.join(", "))
        };
        eprintln!(
            "error: the reverted code {verb} running in {} of {}{examples}: {}",
            output::count(actors.instances as usize, "instance"),
            actors.name,
            actors.why
        );
    }
    if !is_dry_run && !outcome.stranded.is_empty() {
        eprintln!(
            "hint: the earlier code is deployed for all other instances; a further rollback would replace it"
        );
    }
}
