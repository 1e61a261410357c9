//! Analyzes the command trees of a program for likely mistakes, and for functions that always fail.
//!
//! Lints stay silent when unsure, and report each location once even if a command is used several times. The bytecode
//! compiler and the build stage report some lints of their own.

mod busy_loops;
mod callbacks;
mod copy_hints;
mod deadlocks;
pub(crate) mod function_analysis;
mod growing_state;
pub(crate) mod ignores;
mod infinite_loops;
mod late_messages;
mod later_waits;
mod literals;
mod message_kinds;
mod numbers;
mod queries;
pub(crate) mod tasks;
mod unhandled_messages;
mod unknown_states;
mod unreachable;
mod unused_concurrency;
pub(crate) mod walk;

use vm::codes::{self, ErrorCode};
use vm::commands::options::WorkerOptions;
use vm::source::diagnostic::{Diagnostic, Severity};
use vm::source::{Sources, Span};

use crate::trees::{Command, FunctionId};

/// The command trees of a program's workers, before they are converted to instructions.
pub(crate) struct Trees<'a> {
    pub(crate) workers: Vec<Worker<'a>>,
    /// The source span of each run-time function that is a literal.
    pub(crate) functions: Vec<Option<Span>>,
    pub(crate) sources: &'a Sources,
}

pub(crate) struct Worker<'a> {
    pub(crate) name: &'a str,
    pub(crate) options: &'a WorkerOptions,
    pub(crate) keyed: bool,
    /// Whether the `reuse` option is set explicitly.
    pub(crate) has_explicit_reuse: bool,
    /// Whether the worker has `query` functions.
    pub(crate) queried: bool,
    /// Whether the worker has a `labels` function.
    pub(crate) labelled: bool,
    pub(crate) limit: Option<&'a vm::data::Data>,
    /// The span of the `act` call.
    pub(crate) span: Span,
    pub(crate) tree: &'a Command,
}

impl<'a> Trees<'a> {
    fn text(&self, function: FunctionId) -> Option<&'a str> {
        let span = self.functions.get(function.0 as usize).copied().flatten()?;
        let text = self.sources.slice(span);
        (!text.is_empty()).then_some(text)
    }
}

/// Runs all lints and returns their diagnostics, unsorted.
pub(crate) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found = unreachable::check(trees);
    found.extend(busy_loops::check(trees));
    found.extend(unused_concurrency::check(trees));
    found.extend(unhandled_messages::check(trees));
    found.extend(late_messages::check(trees));
    found.extend(growing_state::check(trees));
    found.extend(literals::check(trees));
    found.extend(unknown_states::check(trees));
    found.extend(numbers::check(trees));
    found.extend(queries::check(trees));
    found.extend(deadlocks::check(trees));
    found
}

/// The lints that predict a wrong result, a leak or a certain failure.
const REFUSED: [ErrorCode; 14] = [
    codes::FIXED_ZONE,
    codes::UNKNOWN_STATE,
    codes::INEXACT_NUMBER,
    codes::INVALID_API_USE,
    codes::KEY_IN_SOURCE,
    codes::UNDECLARED_VALUE,
    codes::SHARED_RANDOM_VALUE,
    codes::BUILT_IN_DIFFERS,
    codes::DEPLOY_TIME_CLOCK,
    codes::RANDOM_KEY,
    codes::SECRET_MAY_BE_USED,
    codes::TIMESTAMP_AS_DURATION,
    codes::LOST_ERROR_CLASS,
    codes::DROPPED_WAIT,
];

pub(super) fn is_refused(lint: &Diagnostic) -> bool {
    REFUSED.contains(&lint.code)
}

/// Turns the lints that predict a wrong result into errors. They remain lints, so that `troupe-ignore` can lift them.
pub(crate) fn refuse_wrong_results(lints: &[Diagnostic]) -> Result<(), Vec<Diagnostic>> {
    if !lints.iter().any(is_refused) {
        return Ok(());
    }
    let mut all = lints.to_vec();
    for lint in all.iter_mut().filter(|lint| is_refused(lint)) {
        lint.severity = Severity::Error;
    }
    Err(all)
}
