//! Cancels a scope or the whole run.
//!
//! A cancellation starts after the current job: it withdraws the scope's waits and detaches its suspended calls from the
//! promises that they await. It then throws its error into those calls, the last begun first, each after the one before
//! has ended. Undos, and scopes whose own cancellation is in progress, are awaited but not interrupted.

use super::{Scheduler, Step};
use crate::protocol::PendingExit;
use crate::tasks::table::Cancellation;
use js::codes::CANCELLED;
use js::data::value::{HeapId, Value};
use js::error::{ScriptError, Trap};
use js::image::layout::{coroutine, scope, wait};
use js::image::{Class, Intrinsic};
use js::machine::standard::Event;

impl<'p> Scheduler<'_, 'p> {
    /// Handles a request to cancel the instance.
    pub(super) fn cancel_self(&mut self) -> Result<(), Trap> {
        self.report_cancelled_methods();
        if self.setting.class.is_some()
            && self.rules().keeps_fields_on_cancel()
            && !self.setting.is_workflow()
        {
            return self.cancel_handlers();
        }
        self.cancel_run(PendingExit::Failure(None, ScriptError::cancelled()))
    }

    /// Cancels all that the run has begun, and then ends it.
    pub(super) fn cancel_run(&mut self, exit: PendingExit) -> Result<(), Trap> {
        self.changes.table.ending = Some(Box::new(exit));
        self.cancel_scope(None).map(drop)
    }

    /// Requests a cancellation, and returns the promise of its completion.
    pub(super) fn cancel_scope(&mut self, scope: Option<HeapId>) -> Result<HeapId, Trap> {
        let mut cancellations = self.changes.table.cancellations.iter();
        self.machine.scan(cancellations.len());
        if let Some(known) = cancellations.find(|known| known.scope == scope) {
            return Ok(known.promise);
        }
        let message = match scope {
            Some(_) => "the task was cancelled",
            None => "the run was cancelled",
        };
        let error = self.coded(CANCELLED, message);
        self.machine.set_field(error, 1, scope);
        if let Some(scope) = scope {
            self.machine.set_field(scope, scope::CANCELLATION, error);
        }
        let promise = self.machine.new_promise()?;
        self.changes.table.cancellations.push(Cancellation {
            scope,
            error,
            promise,
            suspended: Vec::new(),
        });
        self.machine.state.events.push(Event::Cancelled(error));
        Ok(promise)
    }

    /// Returns the error with which the current scope or one around it has been cancelled.
    pub(super) fn current_cancellation(&self) -> Option<HeapId> {
        let mut scopes = self.scopes_from(self.machine.state.scope);
        let own = scopes.find_map(|id| self.machine.node(id).slot(scope::CANCELLATION).as_node());
        let mut cancellations = self.changes.table.cancellations.iter();
        own.or_else(|| Some(cancellations.find(|known| known.scope.is_none())?.error))
    }

    /// Returns whether the cancellation of `outer` interrupts work in `inner`.
    pub(super) fn interrupts(&self, outer: Option<HeapId>, inner: Option<HeapId>) -> bool {
        let cancellations = &self.changes.table.cancellations;
        let mut between = self.scopes_from(inner).take_while(|id| Some(*id) != outer);
        self.is_within(inner, outer)
            && !between.any(|id| {
                let node = self.machine.node(id);
                matches!(node.word, scope::UNDO | scope::SHIELDED)
                    || (node.slots.len() > scope::CANCELLATION
                        && self.machine.scan(cancellations.len())
                        && cancellations.iter().any(|known| known.scope == Some(id)))
            })
    }

    pub(super) fn start_cancellation(&mut self, error: HeapId) -> Result<(), Trap> {
        let cancellations = &self.changes.table.cancellations;
        let Some(at) = cancellations.iter().rposition(|known| known.error == error) else {
            return Ok(());
        };
        let scope = cancellations[at].scope;
        self.machine
            .spend_on_scan(cancellations.len() + self.unless_indexed(self.ledger().steps.len()))?;
        self.follow_events();
        self.update_waits()?;
        self.shield_steps(scope);
        let table = &self.changes.table;
        self.machine
            .spend((table.wait_count() + table.suspended.len()) as u64 / 4)?;
        let scope_of = |scheduler: &Self, call: HeapId| {
            scheduler
                .machine
                .node(call)
                .slot(coroutine::SCOPE)
                .as_node()
        };
        let mut suspended = self.calls_to_examine(scope);
        if self.machine.semantics.meters_scope_walks() {
            self.machine.spend_on_scan(16 * suspended.len())?;
        }
        suspended.retain(|call| {
            self.is_suspended(*call) && self.is_within(scope_of(self, *call), scope)
        });
        suspended.sort_unstable_by_key(|call| call.index());
        for call in &suspended {
            if self.interrupts(scope, scope_of(self, *call)) {
                self.machine.detach(*call)?;
            }
        }
        self.changes.table.cancellations[at].suspended = suspended;
        self.withdraw_waits(scope, Value::Node(error))
    }

    /// Returns the calls that may be suspended within a scope. It forgets those of them that have ended, so that
    /// the scopes of a recursion do not each examine all the calls inside them.
    fn calls_to_examine(&mut self, scope: Option<HeapId>) -> Vec<HeapId> {
        let machine = &*self.machine;
        let changes = &mut *self.changes;
        let calls = &mut changes.table.suspended;
        let is_generator = |call: &HeapId| machine.node(*call).class == Class::AsyncGenerator;
        // A generator works for whichever scope asks it. Any other call is younger than its scope.
        let Some(scope) = scope.filter(|_| {
            machine.semantics.meters_all_work()
                && !*changes
                    .has_generator
                    .get_or_insert_with(|| calls.iter().any(is_generator))
        }) else {
            return calls.clone();
        };
        let mut younger = Vec::new();
        let mut kept = 0;
        let mut earlier = changes.earlier_calls;
        let first = scope.index();
        let all = calls.as_mut_slice();
        for at in 0..all.len() {
            let call = all[at];
            if call.index() > first {
                if !matches!(
                    machine.coroutine_state(call),
                    coroutine::AWAITING | coroutine::RETURNING
                ) {
                    earlier -= usize::from(at < changes.earlier_calls);
                    continue;
                }
                younger.push(call);
            }
            all[kept] = call;
            kept += 1;
        }
        calls.truncate(kept);
        changes.earlier_calls = earlier;
        younger
    }

    fn withdraw_waits(&mut self, scope: Option<HeapId>, error: Value<'p>) -> Result<(), Trap> {
        for at in (0..self.changes.table.waits.len()).rev() {
            if self.interrupts(scope, self.scope_of(self.changes.table.waits[at].promise)) {
                let promise = self.close_wait(at, crate::spans::Ending::Cancelled);
                self.machine.settle(promise, Err(error))?;
            }
        }
        for at in (0..self.changes.table.calls.len()).rev() {
            if self.interrupts(scope, self.scope_of(self.changes.table.calls[at].promise)) {
                let promise = self.changes.table.calls[at].promise;
                if !self.drains_call(at, scope) {
                    self.withdraw(at, "was in flight");
                }
                self.machine.settle(promise, Err(error))?;
            }
        }
        for at in (0..self.changes.table.timers.len()).rev() {
            let terms = self.machine.node(self.changes.table.timers[at].terms);
            if self.interrupts(scope, terms.slot(wait::SCOPE).as_node()) {
                let timer = self.changes.table.timers.remove(at).timer;
                self.cancel_timer(Some(timer));
            }
        }
        Ok(())
    }

    /// Takes the next step of the innermost cancellation that can continue.
    pub(super) fn continue_cancellations(&mut self) -> Result<Option<Step<'p>>, Trap> {
        if self.changes.table.cancellations.is_empty() {
            return Ok(None);
        }
        if self.continue_shielded_steps()? {
            return Ok(Some(Step::Continue));
        }
        // Inner scopes are younger. They come first, so that an outer cancellation never finds them stuck.
        let cancellations = &mut self.changes.table.cancellations;
        self.machine.spend_on_scan(4 * cancellations.len())?;
        cancellations.sort_by_key(|known| known.scope.map(HeapId::index));
        for at in (0..cancellations.len()).rev() {
            if let Some(step) = self.continue_cancellation(at)? {
                return Ok(Some(step));
            }
        }
        Ok(None)
    }

    fn continue_cancellation(&mut self, at: usize) -> Result<Option<Step<'p>>, Trap> {
        self.machine.spend(1)?;
        self.machine.spend_on_scan(0)?;
        while let Some(call) = self.changes.table.cancellations[at].suspended.last()
            && !self.is_suspended(*call)
        {
            self.changes.table.cancellations[at].suspended.pop();
        }
        let table = &self.changes.table;
        let Cancellation {
            scope,
            error,
            promise,
            ref suspended,
        } = table.cancellations[at];
        let mut children = table.cancelled_children.iter();
        if children.any(|child| self.is_within(self.scope_of(child.promise), scope))
            || self.is_draining(scope)
        {
            return Ok(None);
        }
        let is_detached = |call: &&HeapId| {
            self.is_suspended(**call)
                && self
                    .machine
                    .field(**call, coroutine::AWAITED)
                    .is_undefined()
        };
        let is_busy = suspended.last().is_some_and(|call| !is_detached(&call));
        if is_busy && self.has_waits(scope) {
            return Ok(None);
        }
        // A call that is busy without a wait depends on the cleanup of an older one, such as the release of a lock.
        if let Some(call) = suspended.iter().rfind(is_detached) {
            return Ok(Some(Step::Interrupt { call: *call, error }));
        }
        if is_busy && let Some(step) = self.report_stuck_undos(scope)? {
            return Ok(Some(step));
        }
        self.changes.table.cancellations.remove(at);
        self.machine.settle(promise, Ok(Value::Undefined))?;
        // A handler may have returned a promise that belongs to other work.
        let mut handlers = self.changes.table.handlers.iter();
        if let Some(handler) = handlers.find(|handler| Some(handler.scope) == scope) {
            self.machine
                .settle(handler.promise, Err(Value::Node(error)))?;
        }
        Ok(Some(
            match self.changes.table.ending.take_if(|_| scope.is_none()) {
                Some(exit) => Step::End((*exit).into()),
                None => Step::Continue,
            },
        ))
    }

    /// Lets the runtime ask an operator before a run or a handler ends without its remaining undos.
    fn report_stuck_undos(&mut self, scope: Option<HeapId>) -> Result<Option<Step<'p>>, Trap> {
        if !self.machine.semantics.resends_requests()
            || !self.rules().records_steps()
            || self.changes.has_reported_stuck
            || scope.is_some_and(|id| self.machine.node(id).word != scope::HANDLER)
            || self.can_wake()
            || (self.machine.get(Intrinsic::Runtime.id(), "stuck")?).is_undefined()
        {
            return Ok(None);
        }
        self.changes.has_reported_stuck = true;
        self.runtime_callback("stuck").map(Some)
    }

    /// Returns whether an input can still continue work within a scope.
    fn has_waits(&self, scope: Option<HeapId>) -> bool {
        let table = &self.changes.table;
        let waits = table.waits.iter();
        let waits = waits
            .filter(|open| scope.is_some() || open.kind != wait::UNTIL || open.timer.is_some());
        let promises = waits
            .map(|open| open.promise)
            .chain(table.calls.iter().map(|call| call.promise));
        let timers = table
            .timers
            .iter()
            .map(|timer| self.machine.node(timer.terms).slot(wait::SCOPE).as_node());
        promises
            .map(|promise| self.scope_of(promise))
            .chain(timers)
            .any(|inner| self.is_within(inner, scope))
    }
}
