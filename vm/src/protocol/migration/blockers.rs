//! The reasons why a run cannot migrate.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The reason why a run stays on its old program. Plans store it, so variants must only be appended.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Error)]
pub enum Blocker {
    /// The command at which the run waits was removed, or cannot be distinguished from a similar command.
    #[error("no wait in the new script is an unambiguous match")]
    NoMatch,
    /// A completed step has moved to after the run's position, so it would run twice.
    #[error("{0} has moved from before this wait to after it, and would run twice")]
    Repeated(String),
    /// A pending step has moved to before the run's position, so it would be skipped.
    #[error("{0} has moved from after this wait to before it, and would be skipped")]
    Skipped(String),
    /// A state or loop that the run is inside has no counterpart in the new program.
    #[error("the new script has no counterpart for {0}")]
    Lost(String),
    /// An open state has no certain counterpart among the new states.
    #[error(
        "cannot determine which state of the new script corresponds to {0}; name both with `as`, or keep the name \
         of its handle"
    )]
    AmbiguousState(String),
    /// A state's initial value has different properties in the new program.
    #[error("the initial value of {0} has different properties in the new script")]
    Shape(String),
    /// The wait is now inside a block whose value the run does not have.
    #[error("the wait is now inside {0} that this run has not entered")]
    Inside(String),
    /// The concurrent branches around the wait have changed.
    #[error("the concurrent branches around this wait have changed")]
    Branches,
    /// An undo that the run has recorded has no counterpart in the new program.
    #[error("an undo that this run has recorded has no counterpart in the new script")]
    Undo,
    /// An `attempt` has gained `retry`, but the idempotency keys of its earlier requests cannot be derived again.
    #[error("the new enclosing `attempt` would repeat earlier requests under new idempotency keys")]
    Attempt,
    /// The run is incompatible with the new program.
    #[error("the run is incompatible with the new program: {0}")]
    Incompatible(String),
    /// A function of the new script failed.
    #[error("{0}")]
    Failed(String),
    /// A state was converted for a later version of the script.
    #[error(
        "{0} has a later version than its `version` option in this script; add a `migrate` function that handles that version"
    )]
    LaterVersion(String),
    /// A step moved into or out of a loop, a branch, an undo or another worker.
    #[error(
        "{0} has moved into or out of a loop, a branch, an undo or another worker, and may have run already"
    )]
    MovedAcrossBlock(String),
    /// An old step and a new one elsewhere may be the same step, edited and moved.
    #[error("{step} at {old} may now be the one at {new}: it could run twice, or be skipped")]
    Ambiguous {
        /// A description of the old step.
        step: String,
        /// Its line in the old program.
        old: String,
        /// The line of the other step in the new program.
        new: String,
    },
    /// A request that may have been sent would be repeated under another idempotency key.
    #[error("a retry would send {step} at {at} again under a new idempotency key")]
    NewKey {
        /// A description of the step.
        step: String,
        /// Its line in the old program.
        at: String,
    },
    /// A step that the run has already completed has gained an undo, at this line of the new program.
    #[error(
        "the undo at {0} is new, and would not undo the step that this run has already performed"
    )]
    UndoNotRecorded(String),
    /// The pending call has a timeout in the old program, but none in the new program.
    #[error(
        "the pending request expires at the old `timeout`, so the new call without one would wait forever"
    )]
    Deadline,
    /// The worker has changed between a command tree, an async function and a class.
    #[error("the worker was {0}, and is now {1}")]
    Form(String, String),
    /// The new code reads a variable that the suspended call or stored closure does not have.
    #[error(
        "the new code needs the variable `{name}` of {function}, for which this run has no value"
    )]
    Variable {
        /// The name of the variable.
        name: String,
        /// A description of the function in the new program.
        function: String,
    },
    /// The run refers to a function or a module object that the new program does not have.
    #[error("this run refers to {0}, which has no unambiguous match in the new script")]
    Reference(String),
    /// A construct or package that the run is inside has changed.
    #[error("this run is inside {0}, which has changed")]
    Changed(String),
    /// A constructor assigns a new field, which existing objects would lack.
    #[error("the constructor now assigns {0}, which existing objects do not have")]
    Field(String),
    /// Only a running handler prevents the migration of a class, so the shard tries again when it has finished.
    #[error("a running handler must finish in the old code first: {0}")]
    Handler(String),
    /// The plan alone does not decide whether the run can migrate.
    #[error(
        "the code before this wait has changed, so each run must be checked against its history"
    )]
    Unchecked,
    /// The new code differs from the run's past.
    #[error("{summary}")]
    Differs {
        /// The first difference that the user has not accepted.
        summary: String,
        /// The `--accept` values that allow all differences, separated by commas.
        accept: String,
    },
    /// A completed `step` with this name now follows the wait.
    #[error("the step \"{0}\" has moved from before this wait to after it, and would run twice")]
    MovedStep(String),
    /// The run has a value that the new code would misread.
    #[error("this run has {0}")]
    Outdated(String),
    /// A write that the run has made is now part of a step that is still open, and has no record of it.
    #[error("{0} has a new place in an unfinished step, whose next try would repeat it")]
    MovedIntoStep(String),
    /// A table cannot take the form that the new code declares.
    #[error("{0}")]
    Table(String),
}

impl Blocker {
    /// Returns the `--accept` values that override this reason, separated by commas.
    #[must_use]
    pub fn accept_value(&self) -> Option<&str> {
        match self {
            Blocker::Differs { accept, .. } => Some(accept),
            Blocker::Repeated(_)
            | Blocker::Skipped(_)
            | Blocker::MovedAcrossBlock(_)
            | Blocker::Ambiguous { .. } => Some("order"),
            Blocker::Attempt | Blocker::NewKey { .. } => Some("keys"),
            Blocker::UndoNotRecorded(_) => Some("undo"),
            Blocker::Lost(_) | Blocker::AmbiguousState(_) => Some("lost"),
            Blocker::Shape(_)
            | Blocker::LaterVersion(_)
            | Blocker::Field(_)
            | Blocker::Outdated(_) => Some("shape"),
            _ => None,
        }
    }
}
