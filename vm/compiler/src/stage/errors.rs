//! Converts the VM errors (traps) raised while a script is evaluated at deploy time to diagnostics.
//!
//! A validation error keeps its span and hint. A thrown error points to the line that threw and to its callers.

use vm::codes::{self, ErrorCode};
use vm::error::{Trap, TrapKind};
use vm::machine::Machine;
use vm::source::Span;
use vm::source::diagnostic::Diagnostic;

/// Maximum number of callers shown.
const CALLERS_MAX: usize = 3;

/// Rewords a VM limit error so that it names the build stage and its settings instead of a turn and the turn limits.
fn for_build_stage(message: &str) -> String {
    message
        .replace("setting `limits.", "setting `build.run.")
        .replace(" in one turn (", " at deploy time (")
}

/// Returns the hint for a limit that the build stage exceeded.
fn hint_of_limit(code: ErrorCode) -> Option<&'static str> {
    if code == codes::LIMIT_INSTRUCTIONS {
        Some(
            "make sure that the loop ends, or move the computation into a worker, where it runs later",
        )
    } else if code == codes::LIMIT_MEMORY {
        Some("create large data inside a worker, or send it to the worker")
    } else if code == codes::LIMIT_CALL_DEPTH {
        Some("make sure that the recursion ends, or use a loop: `for (const item of items) …`")
    } else {
        None
    }
}

pub(super) fn diagnostic(machine: &mut Machine<'_>, trap: Trap) -> Diagnostic {
    let data = *trap.0;
    let frames = data
        .call_sites
        .iter()
        .map(|(function, instruction)| machine.code.function(*function).span_of(*instruction));
    let frames: Vec<Span> = frames.collect();
    let span = frames.first().copied().unwrap_or_default();
    let diagnostic = match data.kind {
        TrapKind::Rejected(diagnostic) => return *diagnostic,
        TrapKind::Fatal { code, message } => {
            let mut limit = Diagnostic::error(code, span, for_build_stage(&message));
            limit.hint = hint_of_limit(code).map(str::to_owned);
            limit
        }
        TrapKind::Throw => {
            let message = machine.script_error(Trap::thrown()).message;
            Diagnostic::error(codes::BUILD_THREW, span, message)
                .with_note("this code runs once, at deploy time")
        }
    };
    let callers = frames
        .into_iter()
        .skip(1)
        .take(CALLERS_MAX)
        .filter(|caller| *caller != span);
    callers.fold(diagnostic, |diagnostic, caller| {
        diagnostic.with_related(caller, "called from here")
    })
}
