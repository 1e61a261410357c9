//! Unresolved side effects: undos that failed or never ran, and requests whose outcome is unknown.
//!
//! Turns record them as they occur. If a run ends without a turn, they are derived from its last state.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::StepKey;
use js::data::Data;

/// The maximum number of individual entries. Further ones are merged by kind and line.
const ENTRIES_MAX: usize = 64;
/// The maximum length of an entry's detail.
const DETAIL_BYTES_MAX: usize = 300;

/// Why a side effect needs attention. Variants are only ever appended: they are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UnresolvedKind {
    /// The undo of a step failed.
    UndoFailed,
    /// The undo of a step did not run, or did not finish.
    NotUndone,
    /// A step that has an undo was interrupted. It may have taken effect, and its undo was not recorded.
    Interrupted,
    /// A call without an undo of its own was abandoned. It may have taken effect.
    OpenCall,
    /// A request may be a retry or a new one, so it may have taken effect too often or too rarely.
    Ambiguous,
    /// A method, or work that nothing awaits, had not finished when its run ended or was cancelled.
    CutOff,
}

/// Side effects of one kind at one line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unresolved {
    /// Why they need attention.
    pub kind: UnresolvedKind,
    /// The step's location as `FILE:LINE`, in the program that was running when the entry was recorded.
    pub at: String,
    /// The error, or the target of the call.
    pub detail: String,
    /// The number of side effects.
    pub count: u64,
    /// The request's idempotency key. A later reply under the same key resolves the entry.
    pub(crate) key: Option<StepKey>,
}

impl UnresolvedKind {
    /// Returns the name of this kind in the HTTP API.
    pub const fn as_str(self) -> &'static str {
        match self {
            UnresolvedKind::UndoFailed => "undo-failed",
            UnresolvedKind::NotUndone => "not-undone",
            UnresolvedKind::Interrupted => "interrupted",
            UnresolvedKind::OpenCall => "open-call",
            UnresolvedKind::Ambiguous => "ambiguous",
            UnresolvedKind::CutOff => "cut-off",
        }
    }
}

impl fmt::Display for Unresolved {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let description = match self.kind {
            UnresolvedKind::UndoFailed => "undo failed",
            UnresolvedKind::NotUndone => "not undone",
            UnresolvedKind::Interrupted => "outcome unknown and not undone",
            UnresolvedKind::OpenCall => "outcome unknown",
            UnresolvedKind::Ambiguous => "ambiguous retry",
            UnresolvedKind::CutOff => "cut off",
        };
        write!(out, "{description} at {}", self.at)?;
        if self.count > 1 {
            write!(out, " ({} times)", self.count)?;
        }
        write!(out, ": {}", self.detail)
    }
}

impl Unresolved {
    pub(crate) fn new(kind: UnresolvedKind, at: String, mut detail: String) -> Unresolved {
        detail.truncate(detail.floor_char_boundary(DETAIL_BYTES_MAX));
        Unresolved {
            kind,
            at,
            detail,
            count: 1,
            key: None,
        }
    }

    pub(crate) fn cut_off(method: &str, reason: &str) -> Unresolved {
        let detail = format!("`{method}` had not finished when {reason}");
        Unresolved::new(
            UnresolvedKind::CutOff,
            format!("method \"{method}\""),
            detail,
        )
    }

    /// Adds this entry to a list. If the list is full or the entry has no key, it is merged by kind and line.
    pub(crate) fn add_to(self, entries: &mut Vec<Unresolved>) {
        if entries.len() >= ENTRIES_MAX || self.key.is_none() {
            self.count_in(entries);
        } else if entries.iter().all(|known| known.key != self.key) {
            entries.push(self);
        }
    }

    fn count_in(self, entries: &mut Vec<Unresolved>) {
        let same = |known: &&mut Unresolved| {
            known.key.is_none() && (known.kind, &known.at) == (self.kind, &self.at)
        };
        match entries.iter_mut().find(same) {
            Some(known) => known.count += self.count,
            None => entries.push(Unresolved { key: None, ..self }),
        }
    }

    /// Merges entries by kind and line.
    pub(crate) fn summary(entries: impl IntoIterator<Item = Unresolved>) -> Vec<Unresolved> {
        let mut summary = Vec::new();
        entries
            .into_iter()
            .for_each(|entry| entry.count_in(&mut summary));
        summary
    }
}

/// Ends the error message of a cancelled run that left steps unresolved. Its parent detects that case by this suffix.
pub(crate) const INCOMPLETE: &str = ", and some of its steps were not undone";

/// Returns why the steps of a cancelled child may still be in effect, given its end.
pub(crate) fn child_not_undone(end: &Data) -> Option<&'static str> {
    match end {
        Data::Error(error) => {
            let text = |name: &str| {
                Some(
                    error
                        .properties()
                        .get(&name.into())?
                        .as_text()?
                        .to_string_lossy(),
                )
            };
            match text("message") {
                Some(message) if message.ends_with(INCOMPLETE) => {
                    Some("did not undo all of its steps")
                }
                _ => (text("code").as_deref() == Some("E-killed"))
                    .then_some("was killed before it had undone its steps"),
            }
        }
        _ => Some("completed before it could be cancelled"),
    }
}
