//! Searches for the earlier request that a new one repeats. The policies decide which searches apply.
//!
//! Inside `attempt` or a step with `retry`, the script has said so. Elsewhere an equal request after an unknown outcome
//! is taken for a retry. Whenever the other reading is plausible too, the run reports the request or is suspended.

use std::collections::BTreeSet;

use crate::protocol::{StepKey, Unresolved, UnresolvedKind};
use crate::tasks::table::{Doubt, Fingerprint, RecordId, RequestOutcome, SentRequest, Tag};
use crate::tasks::turn::Scheduler;
use js::codes;
use js::error::Trap;
use js::image::Flags;
use js::image::layout::{scope, wait};

/// The time after which an equal request is no more likely to be a retry than the next payment.
pub(super) const RETRY_WINDOW_MS: u64 = 24 * 60 * 60 * 1000;

/// The number of open calls that a request examines to find abandoned ones.
pub(super) const EXAMINED_MAX: usize = 64;

impl Scheduler<'_, '_> {
    /// Returns the key of an equal request in doubt, if this one is taken for its retry.
    pub(super) fn inherited_key(
        &mut self,
        target: &str,
        request: &Fingerprint,
    ) -> Result<Option<StepKey>, Trap> {
        if let Some(doubt) = self.equal_doubt(request)?
            && self.is_in_effect(doubt.key, request)?
            && self.inherits(&doubt)
        {
            self.refuse_cancelled_retry()?;
            self.note_inherited_key(target);
            return Ok(Some(doubt.key));
        }
        Ok(None)
    }

    /// Throws the cancellation of the current scope, if it has one. Callbacks see a cancellation as an ordinary error,
    /// and their retry could take effect after the undo.
    pub(super) fn refuse_cancelled_retry(&mut self) -> Result<(), Trap> {
        let is_exempt = |id| matches!(self.machine.node(id).word, scope::UNDO | scope::SHIELDED);
        let is_cancelled = |id| {
            self.machine
                .field(id, scope::CANCELLATION)
                .as_node()
                .is_some()
        };
        let nearest = self
            .scopes_from(self.machine.state.scope)
            .find(|id| is_cancelled(*id) || is_exempt(*id));
        let is_refused =
            self.rules().awaits_calls_before_undos() && nearest.is_none_or(is_cancelled);
        match self.current_cancellation().filter(|_| is_refused) {
            Some(error) => Err(self.machine.throw(js::data::value::Value::Node(error))),
            None => Ok(()),
        }
    }

    /// Returns whether the request with a key has the same account and step. One from before version 5 has no record.
    fn has_same_context(&self, key: StepKey, request: &Fingerprint) -> bool {
        self.ledger().request_with_key(key).is_none_or(|earlier| {
            let Fingerprint { headers, path, .. } = earlier.fingerprint;
            headers == request.headers && (path == request.path || path == 0)
        })
    }

    /// Returns the key of the first equal request that an earlier try has sent and the current one has not.
    pub(super) fn equal_logged_key(
        &self,
        request: &Fingerprint,
        logs: &[usize],
    ) -> Option<StepKey> {
        let mut keys = self.unused_keys(logs, Some(request.exact));
        Some(
            keys.find(|logged| self.has_same_context(logged.key, request))?
                .key,
        )
    }

    /// Returns the key of a request of an earlier try that `is_alike`, and is this one although their messages differ.
    pub(super) fn key_of_variant(
        &mut self,
        request: &Fingerprint,
        logs: &[usize],
        is_alike: impl Fn(&SentRequest) -> bool,
    ) -> Result<Option<StepKey>, Trap> {
        let searched = self.unless_indexed(self.ledger().requests.len());
        self.machine.spend(searched as u64 / 4)?;
        let found = self.possible_variants(request, logs).find(|sent| {
            is_alike(sent) && self.is_unrepeated(sent, logs) && self.is_variant(sent, request, logs)
        });
        let Some(earlier) = found else {
            return Ok(None);
        };
        // The script would continue with a value that the service has never seen.
        let is_fixed = earlier.fingerprint.path == 0 && request.path != 0;
        if earlier.fingerprint.random != request.random && !is_fixed {
            let message = format!(
                "this retry sends {} the same request with another random value; \
                 generate the value and send the request in one `step`, whose tries all get the same value",
                earlier.target
            );
            return Err(Trap::fatal(codes::AMBIGUOUS_KEY, message));
        }
        let key = earlier.key;
        let target = earlier.target.clone();
        if earlier.fingerprint.content != request.content {
            self.report_ambiguous(
                &target,
                "differs from the one that the step's last try left unanswered, which was sent in its place",
            );
        }
        Ok(Some(key))
    }

    /// Returns whether a request of an earlier try may have had an effect, and the current try has not repeated it.
    pub(super) fn is_unrepeated(&self, sent: &SentRequest, logs: &[usize]) -> bool {
        sent.explicit.is_none() && sent.may_have_effect() && self.is_unused_key(logs, sent.key)
    }

    /// Marks those candidates whose place a different request that `is_alike` may have taken. A mark becomes a report
    /// only if no later request repeats the candidate.
    pub(super) fn mark_bypassed(
        &mut self,
        mut candidates: Vec<RecordId>,
        logs: &[usize],
        is_alike: impl Fn(&SentRequest) -> bool,
    ) {
        candidates.retain(|id| {
            let sent = &self.ledger().requests[*id];
            !sent.is_bypassed && is_alike(sent) && self.is_unrepeated(sent, logs)
        });
        for id in candidates {
            self.ledger_mut().requests[id].is_bypassed = true;
        }
    }

    /// Iterates, in order, over candidates for `is_variant`.
    fn possible_variants(
        &self,
        request: &Fingerprint,
        logs: &[usize],
    ) -> Box<dyn Iterator<Item = &SentRequest> + '_> {
        let ledger = self.ledger();
        if !self.has_indexes() {
            return Box::new(ledger.requests.iter());
        }
        let log = logs.first().map(|at| &self.changes.table.key_logs[*at]);
        let only = log
            .filter(|log| log.keys.len() == 1)
            .and_then(|log| log.keys.iter().next());
        let mut only = only
            .into_iter()
            .flat_map(|only| ledger.all_with_key(only.key))
            .peekable();
        let is_volatile = request.has_time || request.random != 0;
        let same = ledger
            .requests
            .tagged(SentRequest::BY_CONTENT, Tag::of(request.content));
        let mut same = same
            .take(if is_volatile { usize::MAX } else { 0 })
            .peekable();
        let merged = std::iter::from_fn(move || {
            let next_same = same.peek().map_or(RecordId::END, |(id, _)| *id);
            only.next_if(|(id, _)| *id < next_same)
                .or_else(|| same.next())
        });
        Box::new(
            merged
                .take_while(|_| self.count_lookups(2))
                .map(|(_, sent)| sent),
        )
    }

    /// Returns whether a request of an earlier try is this one, although their messages differ.
    fn is_variant(&self, earlier: &SentRequest, request: &Fingerprint, logs: &[usize]) -> bool {
        let known = &earlier.fingerprint;
        let is_volatile = (known.has_time && request.has_time) || request.random != 0;
        let log = logs.first().map(|at| &self.changes.table.key_logs[*at]);
        let is_whole_step = self.current_step().zip(log).is_some_and(|(step, log)| {
            let is_own = self.is_within(Some(log.scope), Some(step.scope));
            is_own && log.keys.len() == 1 && log.find(earlier.key).is_some()
        });
        let is_same = known.content == request.content && [0, request.path].contains(&known.path);
        earlier.message.is_some()
            && ((is_volatile && is_same) || (is_whole_step && earlier.is_in_doubt()))
    }

    /// Returns false if an undo has reversed a request. After a bare undo, only a fix can tell: it gives the request a
    /// step, with or without `undo`.
    pub(super) fn is_in_effect(
        &mut self,
        key: StepKey,
        request: &Fingerprint,
    ) -> Result<bool, Trap> {
        let earlier = self.ledger().request_with_key(key);
        let Some(earlier) = earlier.filter(|earlier| earlier.may_be_undone) else {
            return Ok(true);
        };
        // The step's undo says that the reversal covers this request, so it is sent again with a new key.
        if self.has_own_undo() {
            self.forget_keys(&BTreeSet::from([key]));
            return Ok(false);
        }
        if earlier.fingerprint.path == 0 && request.path != 0 {
            return Ok(true);
        }
        Err(self.maybe_undone_error())
    }

    /// Returns the oldest equal request of the same handler whose outcome the script has not learned.
    fn equal_doubt(&mut self, request: &Fingerprint) -> Result<Option<Doubt>, Trap> {
        let mut own_work = None;
        let mut has_abandoned_backoff = false;
        if self.has_abandoned() {
            self.find_abandoned_calls(request)?;
            has_abandoned_backoff = self.has_abandoned_backoff(request)?;
            if let Some(listener) = self.machine.state.listener {
                own_work = self.machine.abandoned_at(listener, self.changes.root)?;
            }
        }
        let owner = self.handler_of(self.machine.state.scope);
        let mut doubts = self.changes.table.doubts.iter();
        // Abandoned work that continues has seen its own replies.
        let found = doubts.find(|doubt| {
            (doubt.hash, doubt.owner) == (request.exact, owner)
                && (own_work.is_none() || doubt.promise != own_work)
                && self.is_unread(doubt)
                && (has_abandoned_backoff || !self.is_reserved(doubt))
                && self.has_same_context(doubt.key, request)
        });
        Ok(found.cloned())
    }

    /// Returns whether a concurrent attempt or step is going to repeat a request itself.
    fn is_reserved(&self, doubt: &Doubt) -> bool {
        let table = &self.changes.table;
        let earlier = table
            .ledger
            .request_with_key(doubt.key)
            .filter(|_| doubt.promise.is_none());
        let scopes = self.scopes_from(earlier.and_then(|earlier| earlier.scope));
        scopes
            .take_while(|id| !self.is_within(self.machine.state.scope, Some(*id)))
            .any(|id| {
                self.machine.scan(table.key_logs.len());
                table.key_logs.iter().any(|log| log.scope == id)
                    || table
                        .ledger
                        .step_at(id)
                        .is_some_and(|at| table.ledger.steps[at].is_running)
            })
    }

    /// Returns whether work that may repeat an equal request sleeps, although the script has stopped waiting for it.
    fn has_abandoned_backoff(&mut self, request: &Fingerprint) -> Result<bool, Trap> {
        let table = &self.changes.table;
        if table.doubts.iter().all(|doubt| doubt.hash != request.exact) {
            return Ok(false);
        }
        let sleeps = table
            .waits
            .iter()
            .filter(|open| open.kind == wait::SLEEP)
            .map(|open| open.promise);
        let callbacks = table
            .timers
            .iter()
            .filter_map(|timer| self.machine.field(timer.terms, wait::FUNCTION).as_node());
        for start in sleeps
            .chain(callbacks)
            .take(EXAMINED_MAX)
            .collect::<Vec<_>>()
        {
            if self
                .machine
                .abandoned_at(start, self.changes.root)?
                .is_some()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns false if the script has awaited an abandoned promise after all.
    pub(crate) fn is_unread(&self, doubt: &Doubt) -> bool {
        doubt.promise.is_none_or(|promise| {
            self.machine.node(promise).has(Flags::ABANDONED)
                || self
                    .terms(promise)
                    .is_some_and(|terms| terms.word == wait::CALL)
        })
    }

    /// Examines the equal calls of earlier turns, and the latest others.
    fn find_abandoned_calls(&mut self, request: &Fingerprint) -> Result<(), Trap> {
        let requests = &self.ledger().requests;
        let core = self.setting.core;
        let end = requests.lower_bound(core.calls, |sent| sent.sequence);
        let is_earlier = |sent: &&SentRequest| sent.turn < core.step;
        let equal = requests.tagged(SentRequest::AWAITED_BY_EXACT, Tag::of_hash(&request.exact));
        let equal = equal
            .take_while(|(id, _)| *id < end && self.count_lookups(1))
            .map(|(_, sent)| sent);
        let equal =
            equal.filter(|sent| is_earlier(sent) && sent.fingerprint.exact == request.exact);
        let latest = requests.tagged_before(SentRequest::AWAITED, Tag::SET, end);
        let latest = latest
            .take_while(|_| self.count_lookups(1))
            .filter(is_earlier);
        let examined = equal.take(EXAMINED_MAX).chain(latest.take(4));
        let calls = examined.filter_map(|sent| self.find_call(sent.sequence));
        for at in calls.collect::<Vec<_>>() {
            self.check_abandoned(&self.changes.table.calls[at].clone())?;
        }
        Ok(())
    }

    /// Decides whether an equal request takes the key of one in doubt, and reports it if it may be a new one.
    fn inherits(&mut self, doubt: &Doubt) -> bool {
        let earlier = self.ledger().request_with_key(doubt.key);
        let Some(earlier) = earlier.filter(|earlier| !earlier.is_read) else {
            return true;
        };
        let is_later = self.is_later(earlier);
        let is_other_step = self.current_step().is_some_and(|step| {
            earlier.fingerprint.path != 0 && !self.is_within(earlier.scope, Some(step.scope))
        });
        let has_seen_failure = doubt
            .promise
            .is_none_or(|promise| self.machine.node(promise).has(Flags::TIMED_OUT));
        let is_answered = earlier.outcome != RequestOutcome::Unknown;
        // A wrong new key charges twice, and a wrong old one only skips a charge, so a new key needs two signs.
        let is_new = is_later && (is_other_step || (is_answered && !has_seen_failure));
        let target = earlier.target.clone();
        if is_new {
            if earlier.outcome == RequestOutcome::Succeeded {
                self.report_ambiguous(
                    &target,
                    "has a new key, but an equal one succeeded after the script had stopped waiting for it; \
                     if this is a retry, use `attempt`",
                );
            }
            self.changes.table.doubts.retain(|known| known != doubt);
            self.changes.must_prune = true;
        } else if is_later || is_other_step || !has_seen_failure {
            self.report_ambiguous(
                &target,
                "was taken for the retry of an equal one, so only one of them takes effect; \
                 use `retry` or `attempt` for a retry, and `key` for a new request",
            );
        }
        !is_new
    }

    /// Returns whether a message or a long time separates the present from a request.
    pub(super) fn is_later(&self, earlier: &SentRequest) -> bool {
        self.ledger().last_message_turn > earlier.turn
            || self.setting.context.now_ms.saturating_sub(earlier.time_ms) >= RETRY_WINDOW_MS
    }

    pub(super) fn report_ambiguous(&mut self, target: &str, problem: &str) {
        let at = self.location().line(self.setting.program);
        let detail = format!("the request to {target} {problem}");
        self.report(Unresolved::new(UnresolvedKind::Ambiguous, at, detail));
    }
}
