//! [`Finding`]: a difference, with the facts that decide whether it is harmless.

use super::actions::{Action, Form, excerpt, excerpts};
use crate::protocol::migration::{Difference, DifferenceKind};

#[derive(Clone, Debug)]
pub(super) struct Finding {
    pub(super) difference: Difference,
    /// The position of the turn in which it arose.
    pub(super) turn: usize,
    /// The name of its request, or an empty string.
    pub(super) name: String,
    /// The step that made its request.
    pub(super) step: Option<String>,
    /// Whether it involves no amount and no side effect, so that the replayed variables are still true.
    pub(super) is_minor: bool,
    /// Whether it is a change that cannot have moved any work to or from a later request.
    pub(super) moves_no_work: bool,
    /// The hash of a changed request in the replay, of which the report may show only a part.
    pub(super) digest: Option<u64>,
}

/// The key for comparing findings between replays: the old description, the new description and the request hash.
pub(super) type Identity = (String, String, Option<u64>);

impl From<Difference> for Finding {
    fn from(difference: Difference) -> Finding {
        Finding {
            difference,
            turn: usize::MAX,
            name: String::new(),
            step: None,
            is_minor: false,
            moves_no_work: false,
            digest: None,
        }
    }
}

impl Finding {
    fn of(kind: DifferenceKind, action: &Action, did: String, would: String) -> Finding {
        let kind = if action.form == Form::Output {
            DifferenceKind::Output
        } else {
            kind
        };
        Finding {
            difference: Difference::new(kind, action.subject(), did, would),
            turn: action.turn,
            name: action.name.clone(),
            step: action.step.clone(),
            is_minor: action.is_harmless(),
            moves_no_work: kind == DifferenceKind::Output,
            digest: None,
        }
    }

    pub(super) fn removed(old: &Action) -> Finding {
        Finding::of(
            DifferenceKind::Removed,
            old,
            excerpt(old.describe()),
            "would not have done so up to this wait".to_owned(),
        )
    }

    pub(super) fn skipped(new: &Action) -> Finding {
        let would = format!("would have {}", excerpt(new.describe()));
        Finding::of(
            DifferenceKind::Skipped,
            new,
            "is already past it".to_owned(),
            would,
        )
    }

    /// Describes two paired actions that differ. `was_rejected` is the outcome of the old one.
    pub(super) fn changed(old: &Action, new: &Action, was_rejected: bool) -> Finding {
        let [did, mut would] = excerpts([old, new].map(Action::describe));
        if did == would {
            would = "sent it with other headers or data".to_owned();
        }
        Finding {
            is_minor: old.has_same_amounts(new),
            moves_no_work: was_rejected
                || old.form == Form::Reply
                || (old.is_harmless() && new.is_harmless())
                || (old.equals_except_headers(new) && old.has_same_terms_in_headers(new)),
            digest: Some(new.digest()),
            ..Finding::of(
                DifferenceKind::Changed,
                old,
                did,
                format!("would have {would}"),
            )
        }
    }

    pub(super) fn key(old: &Action, would: &str) -> Finding {
        Finding::of(
            DifferenceKind::Key,
            old,
            format!("{}, and may retry it", excerpt(old.describe())),
            would.to_owned(),
        )
    }

    /// Returns whether the replay has sent this removed request at another point, and only with other contents.
    pub(super) fn is_replaced_in(&self, all: &[Finding]) -> bool {
        let skipped = || {
            all.iter()
                .filter(|other| other.kind() == DifferenceKind::Skipped && other.name == self.name)
        };
        skipped().next().is_some()
            && !skipped().any(|other| other.difference.would.ends_with(&self.difference.did))
    }

    pub(super) fn identity(&self) -> Identity {
        let Difference { did, would, .. } = &self.difference;
        (did.clone(), would.clone(), self.digest)
    }

    pub(super) fn kind(&self) -> DifferenceKind {
        self.difference.kind
    }
}
