//! Lints over whole trees: what runs, and does not do what its author can have meant; and errors of functions that
//! can only fail whenever they run.
//!
//! Before: the trees of all workers of a program. After: `check`, `deploy`, editors. Guarantees: one that is not
//! sure is silent; a place is named once, however often a command is used. Leaves to others: lints that the compiler
//! and expansion find on their way, and what a comment silences (`ignores`).

mod at_once;
mod circling;
mod copies;
mod deadlocks;
mod early;
mod endless;
mod functions;
mod given;
mod growing;
pub(crate) mod ignores;
mod kinds;
mod late;
mod literals;
mod numbers;
mod queries;
mod states;
mod unreachable;
mod untaken;
pub(crate) mod walk;

use vm::commands::options::WorkerOptions;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Sources, Span};

use crate::tree::{Command, FunctionId};

/// The workers of a program before they are lowered.
pub(crate) struct Trees<'a> {
    pub(crate) workers: Vec<Worker<'a>>,
    /// The text of each function of the run stage, where it is a literal.
    pub(crate) functions: Vec<Option<Span>>,
    pub(crate) sources: &'a Sources,
}

/// One of them.
pub(crate) struct Worker<'a> {
    pub(crate) name: &'a str,
    pub(crate) options: &'a WorkerOptions,
    pub(crate) keyed: bool,
    /// Whether it says what a message does that comes after its end.
    pub(crate) says_reuse: bool,
    /// Whether others may look at its state by functions of its own.
    pub(crate) queried: bool,
    /// Whether it is found by labels.
    pub(crate) labelled: bool,
    /// Its option `limit`.
    pub(crate) limit: Option<&'a vm::data::Data>,
    /// The call of `act`.
    pub(crate) span: Span,
    pub(crate) tree: &'a Command,
}

impl<'a> Trees<'a> {
    /// The text of a function.
    fn text(&self, function: FunctionId) -> Option<&'a str> {
        let span = self.functions.get(function.0 as usize).copied().flatten()?;
        let text = self.sources.slice(span);
        (!text.is_empty()).then_some(text)
    }
}

/// All that is found in some trees, in no order.
pub(crate) fn check(trees: &Trees<'_>) -> Vec<Diagnostic> {
    let mut found = unreachable::check(trees);
    found.extend(endless::check(trees));
    found.extend(at_once::check(trees));
    found.extend(untaken::check(trees));
    found.extend(early::check(trees));
    found.extend(late::check(trees));
    found.extend(growing::check(trees));
    found.extend(literals::check(trees));
    found.extend(states::check(trees));
    found.extend(numbers::check(trees));
    found.extend(queries::check(trees));
    found.extend(deadlocks::check(trees));
    found
}
