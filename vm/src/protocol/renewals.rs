//! Tracks the steps that a saga has undone inside an open `attempt`. A retry repeats them under new idempotency keys,
//! and every other step under its original key.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::calls::StepKey;

/// Identifies one execution of a saga by the items of its enclosing loops.
pub(crate) type Scope = [u8; 16];

/// The maximum table size. On overflow, all steps of the open attempts get new keys, not only the undone steps.
const RENEWALS_MAX: usize = 20_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Renewals {
    /// The number of times that a step's saga was undone, by step id and scope.
    undone: BTreeMap<(u32, Scope), u32>,
    /// Subtracted from `undone` for requests that were interrupted and so never undone, by original idempotency key.
    exempt: BTreeMap<StepKey, u32>,
}

impl Renewals {
    pub(crate) fn is_empty(&self) -> bool {
        self.undone.is_empty()
    }

    /// Records that these steps were undone. If the table would overflow, clears it and returns false.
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

    /// Returns how many times a request was undone, given its original key, its step id and its enclosing scopes.
    pub(crate) fn generation(&self, key: StepKey, step_id: u32, scopes: &[Scope]) -> u32 {
        let counts = scopes
            .iter()
            .filter_map(|scope| self.undone.get(&(step_id, *scope)));
        let undone = counts.fold(0, |sum: u32, count| sum.saturating_add(*count));
        undone.saturating_sub(self.exempt.get(&key).copied().unwrap_or(0))
    }

    /// Lowers the number of times that the request with this original key counts as undone by `generations`.
    pub(crate) fn exempt(&mut self, key: StepKey, generations: u32) {
        *self.exempt.entry(key).or_default() += generations;
    }
}
