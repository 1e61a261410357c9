//! Why a worker does not move, in words that name the remedy.

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// Why a worker stays with its old program.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Error)]
pub enum Stays {
    /// What it waits for is no longer there, or cannot be told from something like it.
    #[error("no wait in the new script is an unambiguous match")]
    Gone,
    /// A step stood before the wait, and now stands behind it.
    #[error("{0} has moved from before this wait to after it, and would run twice")]
    Again(String),
    /// A step stood behind the wait, and now stands before it.
    #[error("{0} has moved from after this wait to before it, and would be skipped")]
    Never(String),
    /// A state that is open has no partner.
    #[error("the new script has no place for {0}")]
    Lost(String),
    /// A state that is open has no certain partner among several.
    #[error(
        "it cannot be told which state of the new script is {0}: name both with `as`, or keep the name of its handle"
    )]
    Unclear(String),
    /// A state begins with other properties.
    #[error("{0} begins with other properties in the new script")]
    Shape(String),
    /// The wait now stands inside a block that only something else opens.
    #[error("the wait now stands inside {0}, which this worker has not reached")]
    Inside(String),
    /// Commands that run side by side are more or fewer than they were.
    #[error("it waits inside commands that run side by side, of which there are now more or fewer")]
    Branches,
    /// What it would undo has no partner.
    #[error("a step that it may have to undo is undone in another place")]
    Undo,
    /// A try that may be repeated has asked services.
    #[error("the new `attempt` around it would repeat earlier requests under new idempotency keys")]
    Attempt,
    /// The worker and the new program do not fit together.
    #[error("it does not fit the new program: {0}")]
    Unfit(String),
    /// A function of the new script failed.
    #[error("{0}")]
    Failed(String),
    /// A state was converted for a later version of the script.
    #[error(
        "{0} has a later version than this script knows: give it `migrate`, which gets that version"
    )]
    Later(String),
    /// A step stood inside a loop, a branch or another worker, and now stands around it, or the reverse.
    #[error(
        "{0} has moved into or out of a loop, a branch, an undo or another worker, and may have run already"
    )]
    Around(String),
    /// An old step and a new one elsewhere may be the same step, edited and moved.
    #[error("{step} at {old} may now be the one at {new}: it could run twice, or be skipped")]
    Ambiguous {
        /// What the old step does.
        step: String,
        /// Its line in the old program.
        old: String,
        /// The line of the other step in the new program.
        new: String,
    },
    /// A request that may have been sent would be repeated under another idempotency key.
    #[error("a retry would send {step} at {at} again under a new idempotency key")]
    NewKey {
        /// What the step does.
        step: String,
        /// Its line in the old program.
        at: String,
    },
    /// A step that the run has passed has an undo now, at this line.
    #[error(
        "the undo at {0} is new, and would not undo the step that this run has already performed"
    )]
    UndoNotRecorded(String),
    /// The call in flight has a timeout, and the new one has none.
    #[error("its request expires at the old `timeout`, and the new call would wait for ever")]
    Deadline,
}

impl Stays {
    /// What the author can accept so that the worker moves all the same.
    #[must_use]
    pub fn word(&self) -> Option<&'static str> {
        match self {
            Stays::Again(_) | Stays::Never(_) | Stays::Around(_) | Stays::Ambiguous { .. } => {
                Some("order")
            }
            Stays::Attempt | Stays::NewKey { .. } => Some("keys"),
            Stays::UndoNotRecorded(_) => Some("undo"),
            Stays::Lost(_) | Stays::Unclear(_) => Some("lost"),
            Stays::Shape(_) | Stays::Later(_) => Some("shape"),
            _ => None,
        }
    }
}
