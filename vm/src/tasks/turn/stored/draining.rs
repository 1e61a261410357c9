//! The calls that stay open in edition 2 although the script no longer waits for them.
//!
//! An undo must not overtake its request, so a cancellation *drains* the calls of a saga: it waits for their replies.
//! A step with an undo is *shielded* meanwhile, so that it can still produce the result that its undo needs. A call to
//! a worker that has timed out is *detached*, so that a retry gets its reply instead of running the handler again.

use crate::protocol::{Effect, Intent, Target};
use crate::tasks::table::{Call, Link, SentRequest, StepRecord, Tag};
use crate::tasks::turn::Scheduler;
use js::data::value::HeapId;
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::scope;

/// The time for which a cancellation waits for a call that has no short `timeout` of its own.
const DRAIN_MS: u64 = 5 * 60 * 1000;

/// The number of further attempts of a call that a cancellation waits for.
const DRAIN_ATTEMPTS: u32 = 2;

/// The time for which a detached call waits for its reply.
const DETACHED_MS: u64 = 24 * 60 * 60 * 1000;

impl Scheduler<'_, '_> {
    /// Keeps a call to a worker open. Returns false if it must be withdrawn instead.
    pub(in crate::tasks::turn) fn detach_call(&mut self, at: usize) -> bool {
        let call = self.changes.table.calls[at].clone();
        let link = self.request_of(&call).map(|sent| sent.link);
        if !self.matches_worker_calls() || call.is_child || call.request.is_some() {
            return false;
        }
        // Without a timer, its time as a detached call is over.
        if link != Some(Link::Awaited) {
            return link == Some(Link::Detached) && call.timer.is_some();
        }
        self.add_doubt(&call, None);
        self.set_link(call.number, Link::Detached);
        self.limit_call(at, DETACHED_MS);
        true
    }

    fn set_link(&mut self, number: u64, link: Link) {
        if let Some(sent) = self.request_mut(number) {
            sent.link = link;
        }
    }

    fn limit_call(&mut self, at: usize, time_ms: u64) {
        self.cancel_timer(self.changes.table.calls[at].timer);
        let timer = self.set_timer(time_ms);
        let call = &mut self.changes.table.calls[at];
        call.timer = Some(timer);
        call.retries = None;
    }

    /// Lets the cancellation of a scope wait for a call. Returns false if the call must be withdrawn instead.
    pub(in crate::tasks::turn) fn drains_call(
        &mut self,
        at: usize,
        cancelled: Option<HeapId>,
    ) -> bool {
        let table = &self.changes.table;
        let call = &table.calls[at];
        let sent = self
            .request_of(call)
            .filter(|sent| !sent.is_read && !call.is_child);
        let Some(sent) = sent.filter(|_| self.rules().awaits_calls_before_undos()) else {
            return false;
        };
        self.machine.scan(table.sagas.len() + table.attempts.len());
        let precedes_undo = table.sagas.iter().any(|saga| {
            !saga.undos.is_empty()
                && self.is_within(sent.scope, Some(saga.scope))
                && self.is_within(Some(saga.scope), cancelled)
        });
        // The next try wants the reply of a handler, so the end of a try does not cancel it.
        let parent = self.scopes_from(cancelled).nth(1);
        if !precedes_undo
            && table
                .attempts
                .iter()
                .any(|attempt| Some(attempt.scope) == parent)
        {
            return false;
        }
        // Only a class of this program is known to answer a cancellation.
        let callee = call
            .address()
            .and_then(|to| self.setting.program.worker(&to.name));
        let drains = precedes_undo || callee.is_some_and(|callee| callee.class().is_some());
        if drains {
            self.add_doubt(&call.clone(), None);
            self.drain_call(at);
        } else {
            self.cancel_called_handler(&call.clone());
        }
        drains
    }

    fn drain_call(&mut self, at: usize) {
        let call = self.changes.table.calls[at].clone();
        let Some(sent) = self
            .request_of(&call)
            .filter(|sent| sent.link != Link::Draining)
        else {
            return;
        };
        if sent.link != Link::Awaited || !sent.has_short_timeout || call.request.is_none() {
            self.limit_call(at, DRAIN_MS);
        } else if let Some(retries) = &mut self.changes.table.calls[at].retries {
            let attempts = retries.attempts.saturating_add(DRAIN_ATTEMPTS);
            retries.policy.attempts = retries.policy.attempts.min(attempts);
        }
        self.set_link(call.number, Link::Draining);
        self.cancel_called_handler(&call);
    }

    /// Notifies a class that the caller of one of its handlers is cancelled. Like progress, this bypasses its mailbox.
    fn cancel_called_handler(&mut self, call: &Call) {
        let Some(to) = call
            .address()
            .filter(|_| self.rules().cancels_called_handlers())
        else {
            return;
        };
        let callee = self.setting.program.worker(&to.name);
        let is_single =
            callee.is_some_and(|callee| callee.class().is_some() && !callee.options.keyed());
        if let Some(key) = to.key.as_deref().or(is_single.then_some("default")) {
            self.changes.effects.push(Effect::Send {
                to: Target::Address(Address::keyed(to.name.clone(), key)),
                message: Data::object_from([("type", Data::text("cancel"))]).unwrap_or_default(),
                intent: Intent::Progress(self.call_id(call)),
            });
        }
    }

    pub(in crate::tasks::turn) fn is_draining(&self, scope: Option<HeapId>) -> bool {
        let requests = &self.ledger().requests;
        let mut draining = requests.tagged(SentRequest::DRAINING, Tag::SET).peekable();
        draining.peek().is_some()
            && self.machine.scan(self.unless_indexed(requests.len()))
            && (draining.take_while(|_| self.count_lookups(1)))
                .any(|(_, sent)| self.is_within(sent.scope, scope))
    }

    fn running_steps(&self) -> impl Iterator<Item = &StepRecord> {
        let running = self.ledger().running_steps();
        running.take_while(|_| self.count_lookups(1))
    }

    /// Returns the calls that a running step with an undo waits for, each with the scopes of those steps.
    fn calls_of_steps(&self) -> Vec<(usize, HeapId)> {
        let ledger = self.ledger();
        let is_open = |step: &&StepRecord| step.is_running && step.undo.is_some();
        if !self.running_steps().any(|step| is_open(&step)) {
            return Vec::new();
        }
        let calls = self.changes.table.calls.iter().enumerate();
        let calls = calls
            .filter(|(_, call)| !call.is_child && self.machine.outcome(call.promise).is_none());
        calls
            .flat_map(|(at, call)| {
                let scopes = self.scopes_from(self.scope_of(call.promise));
                let steps = scopes.filter_map(|id| Some(&ledger.steps[ledger.step_at(id)?]));
                steps.filter(is_open).map(move |step| (at, step.scope))
            })
            .collect()
    }

    /// Exempts the steps that have calls in flight from a cancellation.
    pub(in crate::tasks::turn) fn shield_steps(&mut self, cancelled: Option<HeapId>) {
        for (_, step) in self.calls_of_steps() {
            if Some(step) != cancelled && self.interrupts(cancelled, Some(step)) {
                self.machine.node_mut(step).word = scope::SHIELDED;
            }
        }
    }

    /// Drains the calls of shielded steps, and cancels those that wait for anything else. Returns whether it has.
    pub(in crate::tasks::turn) fn continue_shielded_steps(&mut self) -> Result<bool, Trap> {
        self.machine
            .spend_on_scan(self.unless_indexed(8 * self.ledger().steps.len()))?;
        let steps = self.running_steps();
        let mut idle: Vec<HeapId> = steps.map(|step| step.scope).collect();
        idle.retain(|step| self.machine.node(*step).word == scope::SHIELDED);
        if idle.is_empty() {
            return Ok(false);
        }
        for (at, step) in self.calls_of_steps() {
            if self.machine.node(step).word == scope::SHIELDED {
                self.drain_call(at);
                self.machine.spend_on_scan(idle.len())?;
                idle.retain(|other| *other != step);
            }
        }
        for step in &idle {
            self.machine.node_mut(*step).word = scope::PLAIN;
            self.cancel_scope(Some(*step))?;
        }
        Ok(!idle.is_empty())
    }
}
