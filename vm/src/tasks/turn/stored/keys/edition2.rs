//! The keys of edition 2. `steps` has rules 3 and 9 to 12.
//!
//! 1. Every repeat of a step has the same keys and random values, and after a request the same first reading of the clock.
//! 2. Each execution in a loop is another step.
//! 3. `attempt` returns the result of a completed step, unless the values that its function uses have changed.
//! 4. A repeated call to a worker or child gets the first one's reply. If that one failed, it runs again with its keys.
//! 5. An equal request inherits the key of one that timed out, failed transiently, or lost a race against a timer.
//! 6. A library's random `Idempotency-Key` is replaced. A chosen one is sent as it is, with a suffix once it is renewed.
//! 7. `key` identifies a step or call in all runs of an instance, whatever it sends.
//! 8. Any other key derives from the causing message, the request, and the number of equal requests before it.
//! 9. An undo gets the step's result, or `undefined` if that is unknown. It is skipped if every request was refused.
//! 10. An undo waits for the calls in flight: up to their `timeout`, and otherwise for five minutes.
//! 11. The keys of a step are renewed exactly when its own undo has succeeded.
//! 12. A bare `undo(f)` belongs to no request. Repeating a request that it may have reversed suspends the run.
//!
//! Two invariants hold. A key is renewed only by an undo that is known to cover it: without that evidence, the run is
//! suspended. And a request whose outcome is unknown is reported before its record is dropped.

use std::collections::BTreeSet;

use super::records::Choice;
use super::repeats::{EXAMINED_MAX, RETRY_WINDOW_MS};
use crate::protocol::{KeyOrigin, StepKey, is_read};
use crate::tasks::table::{Fingerprint, Saga, SentRequest, Tag};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::keys::{Outgoing, Prepared};
use js::data::value::HeapId;
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::wait;

pub(super) fn prepare(
    turn: &mut Scheduler<'_, '_>,
    to: &Address,
    request: &mut Outgoing<'_>,
) -> Result<Prepared, Trap> {
    // Rule 4: calls to workers and children are matched like requests to services.
    let (fingerprint, mut header) =
        turn.fingerprint(to, request.message, request.awaits_reply, true)?;
    // A race that this job has lost leaves a doubt, which rule 5 must see.
    turn.follow_events();
    let logs = turn.open_key_logs();
    let explicit = request.explicit.take();
    let explicit = explicit.map(|name| turn.explicit_key(&name, turn.may_be_undone()));
    let known = header.as_mut().map(|header| turn.key_of_header(header));
    let (key, origin) = match (explicit, known.transpose()?.flatten()) {
        // Rules 7 and 11: the script's own key, as often renewed as it was undone.
        (Some(explicit), _) => turn.renewed_key(explicit, turn.has_own_undo())?,
        // Rule 6: a library that sends its random header again is retrying.
        (None, Some(key)) => (key, KeyOrigin::Repeated),
        (None, None) => choose_key(turn, &to.name, request.message, &fingerprint, &logs)?,
    };
    // Rule 1: a retry that has read the clock or a changed variable must still send the first message.
    let may_change = fingerprint.has_time || fingerprint.random != 0 || fingerprint.path != 0;
    let choice = Choice {
        key,
        origin,
        explicit,
        fingerprint,
        header,
        is_tracked: true,
        keeps_message: may_change && !logs.is_empty(),
        logs,
    };
    turn.record_request(to, request, choice)
}

/// Tries the sources of a key, from the strongest evidence of a retry to none.
fn choose_key(
    turn: &mut Scheduler<'_, '_>,
    target: &str,
    message: &Data,
    request: &Fingerprint,
    logs: &[usize],
) -> Result<(StepKey, KeyOrigin), Trap> {
    // Rules 1 and 3, unless an undo has reversed the request (rules 11 and 12).
    if let Some(key) = key_of_earlier_try(turn, request, logs)?
        && turn.is_in_effect(key, request)?
    {
        return Ok((key, KeyOrigin::Repeated));
    }
    // Rule 5.
    if let Some(key) = turn.inherited_key(target, request)? {
        return Ok((key, KeyOrigin::Inherited));
    }
    // Rules 2 and 8. A handler that runs again keeps the keys of its requests that have no undo (rule 4).
    let derived = turn.derive_key(request, Scheduler::may_be_undone)?;
    if (derived.previous_turn).is_some_and(|since| has_failed_since(turn, since))
        && !is_read(target, message)
        && !turn.may_be_undone()
    {
        turn.report_ambiguous(
            target,
            "had been answered, and was sent again with a new key after another call failed; \
             if this is a retry, use `attempt`",
        );
    }
    Ok((derived.key, KeyOrigin::New))
}

/// Rule 1: returns the key of an equal request of an earlier try, or of one that differs only as a retry would.
fn key_of_earlier_try(
    turn: &mut Scheduler<'_, '_>,
    request: &Fingerprint,
    logs: &[usize],
) -> Result<Option<StepKey>, Trap> {
    if turn.unused_keys(logs, None).next().is_none() {
        return Ok(None);
    }
    if let Some(key) = turn.equal_logged_key(request, logs) {
        return Ok(Some(key));
    }
    let is_alike = |sent: &SentRequest| sent.fingerprint.kind == request.kind;
    let key = turn.key_of_variant(request, logs, is_alike)?;
    if key.is_none() {
        let unused = turn.unused_keys(logs, None);
        let unused = unused.flat_map(|logged| turn.ledger().all_with_key(logged.key));
        let candidates = unused.map(|(id, _)| id).collect();
        turn.mark_bypassed(candidates, logs, is_alike);
    }
    Ok(key)
}

/// Returns whether a request from the turn `since` onwards is in doubt, or is being retried right now. A loop that now
/// repeats a request of that turn is probably retrying both.
fn has_failed_since(turn: &Scheduler<'_, '_>, since: u64) -> bool {
    let table = &turn.changes.table;
    let now = turn.setting.core.step;
    if since == now {
        return false;
    }
    let owner = turn.handler_of(turn.machine.state.scope);
    let doubts = table.doubts.iter().rev().take(EXAMINED_MAX);
    let mut failed = doubts
        .filter(|doubt| doubt.owner == owner && turn.is_unread(doubt))
        .filter_map(|doubt| table.ledger.request_with_key(doubt.key));
    let latest = table.ledger.requests.latest().take(EXAMINED_MAX);
    let mut current = latest.filter(|sent| sent.turn == now);
    failed.any(|sent| sent.turn >= since && !turn.is_later(sent) && !turn.is_retried(sent.scope))
        || current.any(|sent| sent.origin == KeyOrigin::Inherited)
}

/// Rule 12: only a request without an undo of its own is counted, because a bare undo may reverse it.
pub(super) fn is_counted_by_saga(turn: &mut Scheduler<'_, '_>, target: &str) -> bool {
    // The undo of a step without requests reverses others, such as that of a promise from outside the step.
    if turn.has_own_undo() || (turn.undone_step()).is_some_and(|step| step.first_key.is_some()) {
        return false;
    }
    turn.note_bare_undo(target);
    true
}

/// Rules 9 and 11: records for the caller of this work whether its effects remain.
pub(super) fn end_saga(turn: &mut Scheduler<'_, '_>, saga: &Saga) {
    turn.changes.must_prune = true;
    let at = turn.space_of(turn.handler_of(Some(saga.scope)));
    let space = &mut turn.ledger_mut().spaces[at];
    space.has_committed |= saga.undo_scope.is_none() && !saga.undos.is_empty();
    space.has_undone |= saga.last_undo.is_some();
    turn.close_saga(saga);
}

/// The report "outcome unknown", at most once for each request.
pub(super) fn report_unknown(turn: &mut Scheduler<'_, '_>, keys: &BTreeSet<StepKey>) {
    if keys.is_empty() {
        return;
    }
    let program = turn.setting.program;
    let mut entries = Vec::new();
    let ledger = turn.ledger_mut();
    for id in ledger.requests_with_keys(keys) {
        let sent = &ledger.requests[id];
        if sent.is_in_doubt() && !sent.is_reported {
            entries.push(sent.unresolved(program));
            ledger.requests[id].is_reported = true;
        }
    }
    entries.into_iter().for_each(|entry| turn.report(entry));
}

/// Reports the unknown outcomes that no retry can settle in time, because a run may never end.
pub(super) fn report_old_doubts(turn: &mut Scheduler<'_, '_>) {
    let table = &turn.changes.table;
    let now_ms = turn.setting.context.now_ms;
    let ends_soon = |promise| {
        let deadline = turn.term(promise, wait::DEADLINE).as_number();
        deadline.is_some_and(|at_ms| at_ms < (now_ms + RETRY_WINDOW_MS) as f64)
    };
    let may_retry = !table.calls.is_empty()
        || !table.timers.is_empty()
        || table.waits.iter().any(|open| ends_soon(open.promise));
    let before_ms = now_ms.saturating_sub(if may_retry { RETRY_WINDOW_MS } else { 0 });
    let requests = &table.ledger.requests;
    let is_old = |sent: &&SentRequest| sent.time_ms <= before_ms;
    let first_unreported = || requests.tagged(SentRequest::UNREPORTED, Tag::SET).next();
    if requests.iter().next().is_some_and(|sent| is_old(&sent))
        && first_unreported().is_some_and(|(_, sent)| is_old(&sent))
    {
        let old = requests
            .iter()
            .take_while(is_old)
            .filter(|sent| sent.needs_report());
        report_unknown(turn, &old.map(|sent| sent.key).collect());
    }
}

/// Marks the requests that the successful try of an attempt has left out, although it has repeated an earlier one
/// to the same target. A `catch` block may have sent them to reverse that one, whose key is then spent.
pub(super) fn mark_left_out(turn: &mut Scheduler<'_, '_>, attempt: Option<HeapId>) {
    let table = &turn.changes.table;
    let log = table
        .key_logs
        .iter()
        .rfind(|log| Some(log.scope) == attempt);
    let tries = table
        .attempts
        .iter()
        .rfind(|known| Some(known.scope) == attempt);
    let Some((log, tries)) = log.zip(tries) else {
        return;
    };
    if tries.failures == 0 || tries.failures != log.current.number {
        return;
    }
    let mut repeated = BTreeSet::new();
    let mut left_out = BTreeSet::new();
    for logged in log.keys.iter() {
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
    turn.update_requests(&left_out, |_| true, |sent| sent.is_bypassed = true);
}
