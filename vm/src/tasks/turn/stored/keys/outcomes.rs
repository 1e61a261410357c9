//! Records the outcomes of requests.

use std::collections::BTreeSet;

use crate::protocol::{StepKey, is_refused_by_node};
use crate::tasks::table::{Call, LibraryKey, Link, RequestOutcome, SentRequest, Tag};
use crate::tasks::turn::Scheduler;
use js::codes::CANCELLED;
use js::data::Data;
use js::data::value::HeapId;
use js::error::Trap;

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
    } else if matches!(reply, Data::Error(_)) || status >= 400 || is_refused_by_node(reply) {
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
        // A repetition that fails does not take back the success of the first request.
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
            // The caller has already left a doubt if a service has not replied.
            if self.matches_worker_calls() && (call.request.is_none() || !is_in_doubt) {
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

    /// Returns the keys of the recorded requests that a scope has made.
    pub(crate) fn keys_within(&self, scope: Option<HeapId>) -> BTreeSet<StepKey> {
        let requests = self.requests_near(scope);
        let own = requests.filter(|sent| self.is_within(sent.scope, scope));
        own.map(|sent| sent.key).collect()
    }

    /// Makes later requests new, even if they equal those with these keys.
    pub(crate) fn forget_keys(&mut self, keys: &BTreeSet<StepKey>) {
        self.report_unknown(keys);
        let table = &self.changes.table;
        let logged: usize = table.key_logs.iter().map(|log| log.keys.len()).sum();
        let searched = self.unless_indexed(logged + table.ledger.requests.len());
        self.machine
            .scan(2 * (table.key_logs.len() + table.doubts.len() + searched));
        let lookups = table
            .key_logs
            .iter()
            .map(|log| log.keys.len().min(keys.len()));
        if !self.count_lookups(keys.len() + lookups.sum::<usize>()) {
            return;
        }
        let table = &mut self.changes.table;
        table.doubts.retain(|doubt| !keys.contains(&doubt.key));
        for log in &mut table.key_logs {
            if log.keys.len() <= keys.len() {
                log.keys.retain(|logged| !keys.contains(&logged.key));
                continue;
            }
            for key in keys {
                if let Some((id, _)) = log.find(*key) {
                    log.keys.remove(id);
                }
            }
        }
        table.ledger.remove_requests(keys);
        for key in keys {
            let is_spent = |known: &LibraryKey| known.sent.is_some() && known.key == *key;
            (table.ledger.library_keys).remove_tagged(
                LibraryKey::BY_KEY,
                Tag::of_hash(&key.0),
                is_spent,
            );
        }
    }
}
