//! Derives new idempotency keys from a cause, the content of a request, and the number of equal requests before it.
//!
//! None of these depends on the order of replies or on other requests, so a run that is restored from a backup derives
//! the same keys again.

use crate::protocol::StepKey;
use crate::tasks::table::{Fingerprint, KeySpace, RequestCount};
use crate::tasks::turn::Scheduler;
use js::error::Trap;
use js::image::layout::wait;
use js::limits::WAITS_MAX;

/// The number of different requests of one kind after which sequential code starts a new epoch, which keeps the size
/// of a loop constant. Concurrent code sends its requests in no fixed order, so it counts up to `WAITS_MAX`.
const KIND_COUNTS_MAX: usize = 64;
/// The same for all kinds together.
const COUNTS_MAX: usize = 512;

/// A new key.
pub(super) struct DerivedKey {
    pub(super) key: StepKey,
    /// The last turn that derived a key for an equal request.
    pub(super) previous_turn: Option<u64>,
}

impl KeySpace {
    fn limit_counts(&mut self, kind: u32, is_sequential: bool) {
        let total = self.counts.len();
        let total_max = if is_sequential { COUNTS_MAX } else { WAITS_MAX };
        let of_kind = || {
            self.counts
                .iter()
                .filter(|known| known.kind == kind)
                .count()
        };
        if total >= total_max || self.kind_epochs.len() >= KIND_COUNTS_MAX {
            // The counts start again at zero, and the new epoch keeps their keys from repeating.
            self.epoch = self.epoch.wrapping_add(1);
            (self.kind_epochs, self.counts) = Default::default();
        } else if is_sequential && total >= KIND_COUNTS_MAX && of_kind() >= KIND_COUNTS_MAX {
            self.counts.retain(|known| known.kind != kind);
            let epoch = self.kind_epoch(kind).wrapping_add(1);
            self.kind_epochs.retain(|(known, _)| *known != kind);
            self.kind_epochs.push((kind, epoch));
        }
    }

    fn kind_epoch(&self, kind: u32) -> u64 {
        let found = self.kind_epochs.iter().find(|(known, _)| *known == kind);
        found.map_or(0, |(_, epoch)| *epoch)
    }

    /// `first` is the count of a request that has not occurred yet.
    fn next_key(
        &mut self,
        first: RequestCount,
        generation: u32,
        is_sequential: bool,
    ) -> DerivedKey {
        let RequestCount { kind, content, .. } = first;
        let is_equal = |known: &RequestCount| known.content == content && known.kind == kind;
        let mut count = first.count;
        let mut previous_turn = None;
        if let Some(at) = self.counts.position(is_equal) {
            let known = &mut self.counts[at];
            count = known.count.wrapping_add(1);
            previous_turn = Some(known.turn);
            *known = RequestCount { count, ..first };
        } else {
            self.limit_counts(kind, is_sequential);
            self.counts.push(first);
        }
        // Services remember these keys, so the constant and the order of the parts must never change.
        let mut secret = *b"troupe causes 1 ................";
        secret[16..].copy_from_slice(&self.cause.id);
        let kind_and_generation = u64::from(kind) << 32 | u64::from(generation);
        let epochs = (self.epoch, self.kind_epoch(kind));
        let parts = [kind_and_generation, epochs.0, epochs.1, content, count].map(u64::to_le_bytes);
        let mut key = StepKey([0; 16]);
        let hash = blake3::keyed_hash(&secret, parts.as_flattened());
        key.0.copy_from_slice(&hash.as_bytes()[..16]);
        DerivedKey { key, previous_turn }
    }
}

impl Scheduler<'_, '_> {
    /// Derives the key of a request that repeats no earlier one. If its caller runs failed work again, `is_renewed`
    /// decides whether the key differs from that of the first time.
    pub(super) fn derive_key(
        &mut self,
        request: &Fingerprint,
        is_renewed: impl Fn(&Self) -> bool,
    ) -> Result<DerivedKey, Trap> {
        let at = self.space_of(self.machine.state.scope);
        let table = &self.changes.table;
        let space = &table.ledger.spaces[at];
        // The requests of a step with `key` are the same whatever their content.
        let step = space.scope.and_then(|scope| table.ledger.step_at(scope));
        let first = RequestCount {
            kind: request.kind,
            content: step.map_or(request.content ^ request.path, |_| 0),
            count: 0,
            turn: self.setting.core.step,
        };
        let repetitions = space.cause.generation.saturating_sub(1);
        let is_renewed = repetitions > 0 && is_renewed(self);
        let mut sleeps = table.waits.iter().filter(|open| open.kind == wait::SLEEP);
        let is_sequential = table.calls.is_empty() && sleeps.nth(1).is_none();
        self.machine.spend(space.counts.len() as u64 / 128)?;
        let generation = if is_renewed { repetitions } else { 0 };
        Ok(self.ledger_mut().spaces[at].next_key(first, generation, is_sequential))
    }
}
