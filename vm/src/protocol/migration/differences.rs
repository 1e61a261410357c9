//! The differences between what a run did and what a new program would have done in its place.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The kind of a [`Difference`], which determines the `--accept` value that allows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum DifferenceKind {
    /// The run made a request that the new code would not have made yet, and may make later.
    Removed,
    /// The new code would have made a request that the run has not made.
    Skipped,
    /// A request would have had other contents.
    Changed,
    /// The run's output would have been different.
    Output,
    /// A retry may send a request that the service does not recognise.
    Key,
    /// The run's sagas would hold other undos.
    Undo,
    /// A variable would have another value.
    Value,
    /// The run's past cannot be replayed, or only a part of it.
    Unchecked,
    /// The run's variables would be replaced with those of the replay.
    Recomputed,
    /// An open wait would have another deadline. This never prevents a migration.
    Timer,
    /// A rollback sets aside a field or variable that the earlier code lacks.
    SetAside,
    /// A field or variable gets the value that was set aside.
    Returned,
    /// Such a value cannot be kept, or cannot return.
    Discarded,
}

impl DifferenceKind {
    /// Returns whether it reports on a value that a rollback sets aside. That never prevents a migration.
    #[must_use]
    pub fn is_about_fields(self) -> bool {
        matches!(
            self,
            DifferenceKind::SetAside | DifferenceKind::Returned | DifferenceKind::Discarded
        )
    }

    /// Returns the `--accept` value that allows such a difference.
    #[must_use]
    pub fn accept_value(self) -> Option<&'static str> {
        Some(match self {
            DifferenceKind::Removed | DifferenceKind::Skipped => "order",
            DifferenceKind::Changed | DifferenceKind::Output => "requests",
            DifferenceKind::Key => "keys",
            DifferenceKind::Undo => "undo",
            DifferenceKind::Value => "values",
            DifferenceKind::Unchecked => "history",
            DifferenceKind::Recomputed => "recompute",
            DifferenceKind::Timer
            | DifferenceKind::SetAside
            | DifferenceKind::Returned
            | DifferenceKind::Discarded => return None,
        })
    }
}

/// One difference between a run's past and a replay of it on the new code. `Display` gives a summary that is the same
/// for all runs with this kind and subject.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Difference {
    /// Its kind.
    pub kind: DifferenceKind,
    /// The request or variable, without the values of this run.
    pub subject: String,
    /// Completes the sentence "The run …".
    pub did: String,
    /// Completes the sentence "The new code …".
    pub would: String,
}

impl Difference {
    pub(crate) fn new(
        kind: DifferenceKind,
        subject: impl Into<String>,
        did: impl Into<String>,
        would: impl Into<String>,
    ) -> Difference {
        Difference {
            kind,
            subject: subject.into(),
            did: did.into(),
            would: would.into(),
        }
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let subject = &self.subject;
        match self.kind {
            DifferenceKind::Removed => write!(
                out,
                "{subject} is done, and would run twice if it has moved"
            ),
            DifferenceKind::Skipped => write!(out, "{subject} is skipped"),
            DifferenceKind::Changed => write!(out, "{subject} was sent with other contents"),
            DifferenceKind::Output => write!(out, "the earlier output differs"),
            DifferenceKind::Key => write!(out, "a retry may perform {subject} twice"),
            DifferenceKind::Undo => write!(out, "the undos of completed steps differ"),
            DifferenceKind::Value => write!(out, "{subject} has another value"),
            DifferenceKind::Unchecked => {
                write!(out, "the code before the wait has changed, and {subject}")
            }
            DifferenceKind::Recomputed => write!(out, "the variables are recomputed from history"),
            DifferenceKind::Timer => write!(out, "{subject} differs"),
            DifferenceKind::SetAside => write!(out, "{subject} is set aside"),
            DifferenceKind::Returned => {
                write!(out, "{subject} returns with the value that was set aside")
            }
            DifferenceKind::Discarded => {
                write!(out, "the rolled-back value of {subject} is discarded")
            }
        }
    }
}
