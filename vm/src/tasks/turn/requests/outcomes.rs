//! Records the outcomes of requests, and drops their records once nothing can need them.
//!
//! In edition 2, a request whose outcome is unknown is reported before its record is dropped.

use std::collections::BTreeSet;

use super::repeats::RETRY_WINDOW_MS;
use crate::protocol::{StepKey, Unresolved, UnresolvedKind};
use crate::tasks::table::{Call, Link, RequestOutcome, SentRequest};
use crate::tasks::turn::Scheduler;
use js::codes::CANCELLED;
use js::data::Data;
use js::data::value::NodeId;
use js::error::Trap;
use js::image::layout::wait;

fn outcome_of(sent: &SentRequest, call: &Call, reply: &Data, is_in_doubt: bool) -> RequestOutcome {
    let property = |name: &str| match reply {
        Data::Error(error) => error.properties().get(&name.into()),
        _ => reply
            .property(name)
            .filter(|_| call.address().is_some_and(|to| to.name == "Http")),
    };
    let status = match property("status") {
        Some(Data::Number(status)) => *status as u16,
        _ => 0,
    };
    if call.request.is_none() && property("code") == Some(&Data::text(CANCELLED)) {
        let has_started = property("started") != Some(&Data::Boolean(false));
        return if has_started {
            RequestOutcome::Cancelled
        } else {
            RequestOutcome::Rejected
        };
    }
    // A server refuses credentials and reused keys without saying what became of the first request.
    let body = property("body")
        .and_then(Data::as_text)
        .filter(|_| status >= 400);
    let may_repeat = sent.explicit.is_none()
        && call
            .request
            .as_ref()
            .is_some_and(|request| request.options.may_repeat);
    let hides_outcome = body.is_some_and(|body| body.to_string_lossy().contains("dempotency"))
        || (matches!(status, 400 | 401 | 403 | 422) && may_repeat);
    // A handler or child that fails with a transient error has not learned the outcome of its own request.
    let thrown = property("value")
        .filter(|_| call.request.is_none())
        .map(Data::to_plain);
    let passes_on_doubt =
        thrown.is_some_and(|thrown| thrown.property("passing") == Some(&Data::Boolean(true)));
    if is_in_doubt || hides_outcome || passes_on_doubt {
        RequestOutcome::Unknown
    } else if matches!(reply, Data::Error(_)) || status >= 400 {
        RequestOutcome::Rejected
    } else {
        RequestOutcome::Succeeded
    }
}

impl Scheduler<'_, '_> {
    pub(crate) fn request_of(&self, call: &Call) -> Option<&SentRequest> {
        let ledger = self.ledger();
        Some(&ledger.requests[ledger.request_of_call(call.number)?])
    }

    /// Returns the record of the request whose latest call has this number.
    pub(crate) fn request_mut(&mut self, number: u64) -> Option<&mut SentRequest> {
        let at = self.ledger().request_of_call(number)?;
        Some(&mut self.ledger_mut().requests[at])
    }

    pub(super) fn has_abandoned(&self) -> bool {
        self.ledger().has_abandoned || self.machine.state.has_abandoned
    }

    /// Leaves a doubt if the script has stopped waiting for the work that awaits a call.
    pub(crate) fn check_abandoned(&mut self, call: &Call) -> Result<(), Trap> {
        if self.has_abandoned()
            && self.machine.outcome(call.promise).is_none()
            && let Some(lost_at) = self.machine.abandoned_at(call.promise, self.changes.root)?
        {
            self.add_doubt(call, Some(lost_at));
        }
        Ok(())
    }

    /// Records the reply that has ended a call.
    pub(crate) fn close_request(&mut self, call: &Call, reply: &Data, is_in_doubt: bool) {
        let Some(at) = self.ledger().request_of_call(call.number) else {
            return;
        };
        let is_late = self.machine.outcome(call.promise).is_some()
            && self
                .undoing_step(self.ledger().requests[at].scope)
                .is_none();
        let sent = &mut self.ledger_mut().requests[at];
        sent.link = Link::Closed;
        if sent.outcome != RequestOutcome::Succeeded {
            sent.outcome = outcome_of(sent, call, reply, is_in_doubt);
            sent.is_missed = is_late && sent.outcome == RequestOutcome::Succeeded;
            let is_kept = call.request.is_none() && sent.outcome == RequestOutcome::Succeeded;
            sent.reply = is_kept.then(|| reply.clone());
        }
        let sent = sent.clone();
        self.note_step_request(&sent);
        self.note_undo_reply(&sent, reply);
        self.note_effect(&sent, reply);
        if sent.outcome == RequestOutcome::Unknown || sent.is_missed {
            if self.edition().never_guesses_keys() && (call.request.is_none() || !is_in_doubt) {
                self.add_doubt(call, None);
            }
            self.changes.must_prune = true;
            return;
        }
        if call.request.is_none() {
            self.resolve_step(sent.key, sent.outcome == RequestOutcome::Succeeded);
        }
        let mut doubts = self.changes.table.doubts.iter();
        if !self.is_needed(&sent) && !doubts.any(|doubt| doubt.key == sent.key) {
            self.ledger_mut().requests.remove(at);
        }
    }

    /// Returns whether a record is needed, other than for a doubt.
    pub(super) fn is_needed(&self, sent: &SentRequest) -> bool {
        let may_be_undone = || {
            self.edition().never_guesses_keys()
                && self
                    .scopes_from(sent.scope)
                    .any(|id| self.is_saga_or_undo(id))
        };
        sent.link != Link::Closed
            || self.is_retried(sent.scope)
            || ((sent.own_keys().next().is_some() || sent.is_in_doubt()) && may_be_undone())
    }

    /// Returns whether a retry can repeat the work of a scope.
    pub(crate) fn is_retried(&self, scope: Option<NodeId>) -> bool {
        let logs = &self.changes.table.key_logs;
        !self
            .records_of(self.scopes_from(scope), logs, |log| Some(log.scope))
            .is_empty()
    }

    /// Returns the keys of the recorded requests that a scope has made.
    pub(crate) fn keys_within(&self, scope: Option<NodeId>) -> BTreeSet<StepKey> {
        let requests = self.ledger().requests.iter();
        let own = requests.filter(|sent| self.is_within(sent.scope, scope));
        own.map(|sent| sent.key).collect()
    }

    /// Reports those of these requests that may or may not have taken effect.
    pub(crate) fn report_unknown(&mut self, keys: &BTreeSet<StepKey>) {
        if keys.is_empty() || !self.edition().never_guesses_keys() {
            return;
        }
        let (program, mut entries) = (self.setting.program, Vec::new());
        self.ledger_mut().requests.update(
            |sent| sent.is_in_doubt() && !sent.is_reported && keys.contains(&sent.key),
            |sent| {
                sent.is_reported = true;
                entries.push(sent.unresolved(program));
            },
        );
        entries.into_iter().for_each(|entry| self.report(entry));
    }

    /// Marks the requests that the successful try of an attempt has left out, although it has repeated an earlier one
    /// to the same target. A `catch` block may have sent them to reverse that one, whose key is then spent.
    pub(crate) fn mark_left_out(&mut self, attempt: Option<NodeId>) {
        let table = &self.changes.table;
        let log = table
            .key_logs
            .iter()
            .rfind(|log| Some(log.scope) == attempt);
        let tries = table
            .attempts
            .iter()
            .rfind(|known| Some(known.scope) == attempt);
        let Some((log, tries)) = log
            .zip(tries)
            .filter(|_| self.edition().never_guesses_keys())
        else {
            return;
        };
        if tries.failures == 0 || tries.failures != log.current.number {
            return;
        }
        let (mut repeated, mut left_out) = (BTreeSet::new(), BTreeSet::new());
        for logged in &log.keys {
            let Some(sent) = table
                .ledger
                .request_with_key(logged.key)
                .filter(|sent| !sent.is_read)
            else {
                continue;
            };
            if logged.last_use == log.current {
                repeated.insert(sent.target.clone());
            } else if repeated.contains(&sent.target) {
                left_out.insert(sent.key);
            }
        }
        let requests = &mut self.ledger_mut().requests;
        requests.update(
            |sent| left_out.contains(&sent.key),
            |sent| sent.is_bypassed = true,
        );
    }

    /// Makes later requests new, even if they equal those with these keys.
    pub(crate) fn forget_keys(&mut self, keys: &BTreeSet<StepKey>) {
        self.report_unknown(keys);
        let table = &mut self.changes.table;
        let logged: usize = table.key_logs.iter().map(|log| 1 + log.keys.len()).sum();
        self.machine
            .scan(2 * (logged + table.doubts.len() + table.ledger.requests.len()));
        table.doubts.retain(|doubt| !keys.contains(&doubt.key));
        for log in &mut table.key_logs {
            log.keys.retain(|logged| !keys.contains(&logged.key));
        }
        let ledger = &mut table.ledger;
        ledger.requests.retain(|sent| !keys.contains(&sent.key));
        ledger
            .library_keys
            .retain(|known| known.sent.is_none() || !keys.contains(&known.key));
    }

    /// Drops the records that nothing needs, or all of them if the run has ended.
    pub(crate) fn prune_requests(&mut self, has_ended: bool) {
        let mut doubts = std::mem::take(&mut self.changes.table.doubts);
        doubts.retain(|doubt| self.is_unread(doubt));
        let doubted: BTreeSet<StepKey> = doubts.iter().map(|doubt| doubt.key).collect();
        self.changes.table.doubts = doubts;
        let (mut dropped, mut bypassed) = (BTreeSet::new(), Vec::new());
        for sent in self.ledger().requests.iter() {
            if has_ended || !(doubted.contains(&sent.key) || self.is_needed(sent)) {
                dropped.insert(sent.key);
                if sent.is_bypassed && sent.outcome == RequestOutcome::Succeeded {
                    let detail = format!(
                        "the request to {} took effect, and the retry left it out or sent a different one with a new key",
                        sent.target
                    );
                    let at = sent.at.line(self.setting.program);
                    bypassed.push(Unresolved::new(UnresolvedKind::Ambiguous, at, detail));
                }
            }
        }
        bypassed.into_iter().for_each(|entry| self.report(entry));
        self.report_unknown(&dropped);
        let requests = &mut self.ledger_mut().requests;
        requests.retain(|sent| !dropped.contains(&sent.key));
    }

    /// Reports the unknown outcomes that no retry can settle in time, because a run may never end.
    pub(crate) fn report_old_doubts(&mut self) {
        let (table, now_ms) = (&self.changes.table, self.setting.context.now_ms);
        let ends_soon = |promise| {
            let deadline = self.term(promise, wait::DEADLINE).as_number();
            deadline.is_some_and(|at_ms| at_ms < (now_ms + RETRY_WINDOW_MS) as f64)
        };
        let may_retry = !table.calls.is_empty()
            || !table.timers.is_empty()
            || table.waits.iter().any(|open| ends_soon(open.promise));
        let before_ms = now_ms.saturating_sub(if may_retry { RETRY_WINDOW_MS } else { 0 });
        let old = table.ledger.requests.iter();
        let old = old.take_while(|sent| sent.time_ms <= before_ms);
        let old =
            old.filter(|sent| sent.link == Link::Closed && sent.is_in_doubt() && !sent.is_reported);
        self.report_unknown(&old.map(|sent| sent.key).collect());
    }
}
