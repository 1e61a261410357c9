//! The options, errors and alignment algorithm that the migrations of async workers and of command trees share.

mod alignment;
mod blockers;
mod differences;
mod manual_pairs;

use serde::{Deserialize, Serialize};

pub(crate) use alignment::align;
pub use blockers::Blocker;
pub use differences::{Difference, DifferenceKind};
pub use manual_pairs::ManualPair;
pub(crate) use manual_pairs::{is_at, is_line};

/// The position that reports give for a class that migrates once its handler has finished.
pub const AFTER_HANDLER: &str =
    "the next message, after the running handler has finished in the old code";

/// Like [`AFTER_HANDLER`], for an actor that begins further methods in the old code until then.
pub const AFTER_OVERLAP: &str =
    "the first message after its `concurrent` methods have finished; earlier ones run the old code";

/// The risks that the user has accepted with `--accept`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedRisks {
    /// A step may run twice or be skipped, because it moved from one side of the run's position to the other.
    pub order: bool,
    /// A state's value is lost, because the new program has no corresponding state.
    pub lost: bool,
    /// A state keeps its value although its initial value has different properties in the new program.
    pub shape: bool,
    /// The migration is a rollback, so the target program's `migrate` functions cannot convert the newer states.
    pub back: bool,
    /// A retry may send a request again under a new idempotency key.
    pub keys: bool,
    /// A completed step gains an undo, which does not apply to runs that are already past the step.
    pub undo: bool,
    /// The new code would have sent a past request with other contents.
    #[serde(skip)]
    pub requests: bool,
    /// A variable keeps its value, although the new code would have computed another.
    #[serde(skip)]
    pub values: bool,
    /// The run migrates although its past cannot be checked. This includes `requests` and `values`.
    #[serde(skip)]
    pub history: bool,
    /// The variables get the values that the new code computes from the run's history.
    #[serde(skip)]
    pub recompute: bool,
}

impl AcceptedRisks {
    /// Returns the risks that all plans encode. Only the check of async code has the others.
    pub(crate) fn encoded(self) -> AcceptedRisks {
        AcceptedRisks {
            requests: false,
            values: false,
            history: false,
            recompute: false,
            ..self
        }
    }
}

/// The reason why a plan cannot be created or decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// One of the programs has no such worker.
    #[error("the new program has no worker `{0}`")]
    MissingWorker(String),
    /// Reactive functions are not migrated; each deploy restarts them.
    #[error("`{0}` is a reactive function; it restarts automatically and is not migrated")]
    Reactive(String),
    /// A `--place` pair matches nothing in the new program, or is ambiguous.
    #[error("{0}")]
    InvalidPair(String),
    /// The bytes are not a valid plan.
    #[error("cannot decode the migration plan: {0}")]
    Malformed(String),
}
