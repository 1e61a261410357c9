//! Tracks the cause of the running code, from which idempotency keys derive.
//!
//! The cause of a method is its message, and that of a workflow its start. If a stored async function receives messages in
//! a loop, each of those is the cause of its turn, and of the waits that follow from that turn.

use smallvec::SmallVec;

use super::Scheduler;
use crate::protocol::{CallId, Cause, Input};
use crate::tasks::table::{CauseRange, KeySpace, RecordId, Tag};
use js::data::value::HeapId;
use js::image::layout::wait;

impl Scheduler<'_, '_> {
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

    /// Returns the cause of the running method or run.
    pub(crate) fn frame_cause(&mut self) -> Cause {
        let Some(handler) = self.handler_of(self.machine.state.scope) else {
            return self.run_cause();
        };
        let space = self.space_of(Some(handler));
        self.ledger().spaces[space].cause
    }

    /// Implements the operation `callerHasUndos`.
    pub(crate) fn caller_has_undos(&mut self) -> bool {
        self.frame_cause().has_undos()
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
