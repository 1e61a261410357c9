//! Derives new idempotency keys from a cause, the content of a request, and the number of equal requests before it.
//!
//! None of these depends on the order of replies or on other requests, so a run that is restored from a backup derives
//! the same keys again. The cause of a handler is its message. The cause of an async function is its start, until it
//! receives messages in a loop: each of those is the cause of its turn, and of the waits that follow from that turn.

use smallvec::SmallVec;

use crate::protocol::{CallId, Cause, Input, StepKey};
use crate::tasks::table::{CauseRange, Fingerprint, KeySpace, RecordId, RequestCount, Tag};
use crate::tasks::turn::Scheduler;
use js::data::value::HeapId;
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

    /// Returns the space in which a scope counts its requests, and creates it if necessary.
    pub(crate) fn space_of(&mut self, scope: Option<HeapId>) -> RecordId {
        self.store_handler_cause();
        let cause = self.changes.cause.unwrap_or_else(|| self.run_cause());
        let found = self.innermost_space(scope).or_else(|| {
            let mut shared = self.ledger().spaces_of(None);
            Some(shared.find(|(_, space)| space.cause == cause)?.0)
        });
        found.unwrap_or_else(|| self.ledger_mut().spaces.push(KeySpace::new(None, cause)))
    }

    fn innermost_space(&self, scope: Option<HeapId>) -> Option<RecordId> {
        let ledger = self.ledger();
        let scopes = self.scopes_from(scope);
        if self.has_indexes() {
            let mut scopes = scopes.take_while(|_| self.count_lookups(1));
            return Some(scopes.find_map(|id| ledger.spaces_of(Some(id)).next())?.0);
        }
        let spaces: SmallVec<[_; 4]> = ledger.spaces.entries().collect();
        let own = self.records_of(scopes, spaces.iter(), |(_, space)| space.scope);
        Some(spaces[*own.first()?].0)
    }

    /// Gives the handler that this turn has started its space. Most handlers end without needing one.
    pub(crate) fn store_handler_cause(&mut self) {
        if let Some(scope) = self.changes.handler_without_space.take() {
            let space = KeySpace::new(Some(scope), self.message_cause());
            self.ledger_mut().spaces.push(space);
        }
    }

    /// Returns whether the current work has run before and failed, so that even a new key may have been used.
    pub(crate) fn repeats_cause(&self) -> bool {
        let spaces = self.ledger().spaces.tagged(KeySpace::REPEATED, Tag::SET);
        let mut spaces = spaces.take_while(|_| self.count_lookups(1));
        spaces.any(|(_, space)| self.is_within(self.machine.state.scope, space.scope))
    }

    pub(crate) fn run_cause(&self) -> Cause {
        let core = self.setting.core;
        core.cause.unwrap_or(Cause::new(core.identity.run))
    }

    /// Returns the cause of the message that this turn delivers.
    pub(crate) fn message_cause(&self) -> Cause {
        let context = self.setting.context;
        let cause = context.cause.or(context.input.map(Cause::new));
        cause.unwrap_or_else(|| self.run_cause())
    }

    /// Gives the turn the cause of the wait that its input ends. No message causes the timeout of a `receive`.
    pub(crate) fn resume_cause(&mut self, input: &Input) {
        let table = &self.changes.table;
        let mut ranges = table.ledger.causes.iter();
        let mut receives = table.waits.iter().filter(|open| open.kind == wait::RECEIVE);
        let range = match input {
            Input::Timer { timer } => ranges
                .rfind(|range| range.first_timer <= *timer)
                .filter(|_| !receives.any(|open| open.timer == Some(*timer))),
            Input::Reply { call, .. }
            | Input::Progress { call, .. }
            | Input::SourceUpdate { watch: call, .. } => {
                ranges.rfind(|range| range.first_call <= CallId::sequence(call.number))
            }
            _ => None,
        };
        self.changes.cause = range.map(|range| range.cause);
    }

    /// Records the cause of the waits that this turn has begun, and forgets the causes that have none left.
    pub(crate) fn store_cause(&mut self) {
        let core = self.setting.core;
        let run_cause = self.run_cause();
        let cause = self.changes.cause.unwrap_or(run_cause);
        let table = &mut self.changes.table;
        let last = table.ledger.causes.last();
        if last.map_or(run_cause, |range| range.cause) == cause {
            return;
        }
        let mut ranges = std::mem::take(&mut table.ledger.causes);
        ranges.push(CauseRange {
            first_timer: core.timers,
            first_call: core.calls,
            cause,
        });
        // Position 0 stands for the waits before the first range.
        let mut is_used = vec![false; ranges.len() + 1];
        for timer in table.timer_numbers() {
            is_used[ranges.partition_point(|range| range.first_timer <= timer)] = true;
        }
        let calls = table.calls.iter().chain(&table.cancelled_children);
        let watches = table.waits.iter().filter_map(|open| open.watch);
        for call in watches.chain(calls.map(|call| CallId::sequence(call.number))) {
            is_used[ranges.partition_point(|range| range.first_call <= call)] = true;
        }
        let mut is_used = is_used.into_iter().skip(1);
        ranges.retain(|_| is_used.next() == Some(true));
        let mut open: Vec<_> = ranges.iter().map(|range| range.cause.id).collect();
        open.push(run_cause.id);
        open.sort_unstable();
        let spaces = &mut table.ledger.spaces;
        spaces.remove_tagged(KeySpace::BY_SCOPE, Tag::of_node(None), |space| {
            open.binary_search(&space.cause.id).is_err()
        });
        table.ledger.causes = ranges;
    }
}
