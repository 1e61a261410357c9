//! Decides whether a timer can be set at deploy time.
//!
//! Most programs mention `setTimeout` and few call it while they load, so only the evaluation can tell which need the
//! runtime's file for such timers. Those are compiled a second time.

use vm::codes;
use vm::data::value::Value;
use vm::error::Trap;
use vm::image::Intrinsic;
use vm::machine::Machine;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Lookup, Span};

use super::current_span;

const UNSUPPORTED: &str = "a package sets a timer while it loads";

/// Returns whether an evaluation has failed only because the program lacks the runtime's file.
pub(super) fn needs_runtime(error: &Diagnostic) -> bool {
    error.message == UNSUPPORTED
}

/// Handles a package's call of `setTimeout` or `setInterval`.
pub(super) fn set<'p>(machine: &mut Machine<'p>) -> Result<Value<'p>, Trap> {
    let hook = machine.get(Intrinsic::Runtime.id(), "fireModuleTimers")?;
    if hook.is_function() {
        return Ok(Value::Undefined);
    }
    let error = Diagnostic::error(codes::STAGE, own_span(machine), UNSUPPORTED);
    Err(Trap::rejected(error))
}

/// Returns the innermost call in the script's own files, or else the current one.
pub(super) fn own_span(machine: &Machine<'_>) -> Span {
    let code = &machine.code;
    let frames = machine.call_sites();
    let mut spans = frames
        .iter()
        .map(|(function, at)| code.function(*function).span_of(*at));
    let is_own = |span: &Span| {
        code.sources
            .file_at(span.start)
            .is_some_and(|(file, _)| file.is_own())
    };
    spans.find(is_own).unwrap_or_else(|| current_span(machine))
}
