//! The parts of a snapshot that semantics versions 4 and 8 added, because the encoding of the older parts is frozen.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::{Branch, SentRequests, Shared};
use crate::protocol::{SagaRecords, StepKey};
use js::data::Address;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Extension<'a> {
    /// The cancelled children that a branch waits for, by the index of the branch.
    cancelled: Vec<(u32, Vec<(u64, Address)>)>,
    /// The idempotency keys of a branch's recorded undos, by the index of the branch.
    undo_keys: Vec<(u32, Vec<Option<StepKey>>)>,
    pub(crate) sagas: Option<Cow<'a, SagaRecords>>,
}

impl<'a> Extension<'a> {
    pub(crate) fn of(branches: &[Shared<Branch>], sagas: Option<&'a SagaRecords>) -> Extension<'a> {
        let mut extension = Extension {
            sagas: sagas.map(Cow::Borrowed),
            ..Extension::default()
        };
        for (index, branch) in (0..).zip(branches) {
            if !branch.cancelled.is_empty() {
                extension.cancelled.push((index, branch.cancelled.clone()));
            }
            if branch.undos.iter().any(|undo| undo.key.is_some()) {
                let keys = branch.undos.iter().map(|undo| undo.key);
                extension.undo_keys.push((index, keys.collect()));
            }
        }
        extension
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.cancelled.is_empty() && self.undo_keys.is_empty() && self.sagas.is_none()
    }

    /// Moves the extension's data back into the branches. Returns `None` if it refers to a missing branch.
    pub(crate) fn restore(&mut self, branches: &mut [Shared<Branch>]) -> Option<()> {
        for (index, cancelled) in self.cancelled.drain(..) {
            branches.get_mut(index as usize)?.cancelled = cancelled;
        }
        for (index, keys) in self.undo_keys.drain(..) {
            for (undo, key) in branches.get_mut(index as usize)?.undos.iter_mut().zip(keys) {
                undo.key = key;
            }
        }
        Some(())
    }
}

/// The writes of each open `attempt`, by the index of its branch.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SentByBranch<'a>(Vec<(u32, Vec<Cow<'a, SentRequests>>)>);

impl<'a> SentByBranch<'a> {
    pub(crate) fn of(branches: &'a [Shared<Branch>]) -> SentByBranch<'a> {
        let trackers = (0..).zip(branches.iter().map(|branch| &branch.requests));
        let recorded =
            trackers.filter(|(_, it)| it.sent().any(|sent| *sent != SentRequests::default()));
        SentByBranch(Vec::from_iter(
            recorded.map(|(index, it)| (index, it.sent().map(Cow::Borrowed).collect())),
        ))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Moves the records back into the branches. Returns `None` if one belongs to a missing branch or attempt.
    pub(crate) fn restore(self, branches: &mut [Shared<Branch>]) -> Option<()> {
        for (index, records) in self.0 {
            let mut attempts = branches.get_mut(index as usize)?.requests.sent_mut();
            for record in records {
                *attempts.next()? = record.into_owned();
            }
        }
        Some(())
    }
}
