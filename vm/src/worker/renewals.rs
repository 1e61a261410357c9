//! Tracks the steps that a saga has undone inside an open `attempt`. A retry repeats them under new idempotency keys,
//! and every other step under its original key.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::calls::StepKey;

/// Identifies one execution of a saga by the items of its enclosing loops.
pub(crate) type Scope = [u8; 16];

/// Beyond this many entries, all steps of the open attempts get new keys instead.
const RENEWALS_MAX: usize = 20_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Renewals {
    /// The number of times that a step's saga was undone, by step id and scope.
    undone: BTreeMap<(u32, Scope), u32>,
    /// How many of those times a request was not undone with its saga, by its key in the first try.
    exempt: BTreeMap<StepKey, u32>,
}

impl Renewals {
    pub(crate) fn is_empty(&self) -> bool {
        self.undone.is_empty()
    }

    /// Counts an undo of these steps. If the table would overflow, clears it and returns false.
    pub(crate) fn renew(&mut self, step_ids: &[u32], scope: Scope) -> bool {
        if self.undone.len() + self.exempt.len() + step_ids.len() > RENEWALS_MAX {
            *self = Renewals::default();
            return false;
        }
        for step_id in step_ids {
            let count = self.undone.entry((*step_id, scope)).or_default();
            *count = count.saturating_add(1);
        }
        true
    }

    /// Returns how often a request was undone, given its first key, its step id and its enclosing scopes.
    pub(crate) fn generation(&self, key: StepKey, step_id: u32, scopes: &[Scope]) -> u32 {
        let counts = scopes
            .iter()
            .filter_map(|scope| self.undone.get(&(step_id, *scope)));
        let undone = counts.fold(0, |sum: u32, count| sum.saturating_add(*count));
        undone.saturating_sub(self.exempt.get(&key).copied().unwrap_or(0))
    }

    /// Excludes some generations from the count of one request.
    pub(crate) fn exempt(&mut self, key: StepKey, generations: u32) {
        *self.exempt.entry(key).or_default() += generations;
    }
}
