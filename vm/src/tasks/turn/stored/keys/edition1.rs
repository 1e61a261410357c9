//! The keys of edition 1 from semantics version 5. Its behaviour is frozen, so
//! it repeats parts of `edition2` instead of sharing them.
//!
//! Only a request to a service can repeat an earlier one, and only an equal one. `sagas` infers what an undo covers.

use crate::protocol::{Cause, KeyOrigin, StepKey};
use crate::tasks::table::{Fingerprint, Saga, SentRequest, Tag};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::keys::{Outgoing, Prepared};
use crate::tasks::turn::stored::keys::records::Choice;
use js::data::Address;
use js::error::Trap;

pub(super) fn prepare(
    turn: &mut Scheduler<'_, '_>,
    to: &Address,
    request: &mut Outgoing<'_>,
) -> Result<Prepared, Trap> {
    let is_service = turn.may_be_service(to);
    let (fingerprint, mut header) =
        turn.fingerprint(to, request.message, request.awaits_reply, is_service)?;
    if !is_service && !request.has_retry {
        let mut prepared = Prepared::default();
        prepared.label.cause = Some(Cause::new(new_key(turn, &fingerprint)?.0));
        prepared.label.context = turn.call_context(KeyOrigin::New);
        return Ok(prepared);
    }
    // A race that this job has lost leaves a doubt.
    turn.follow_events();
    let mut logs = turn.open_key_logs();
    logs.retain(|_| is_service);
    let explicit = request.explicit.take().filter(|_| is_service);
    let explicit = explicit.map(|name| turn.explicit_key(&name, turn.may_be_undone()));
    let known = header.as_mut().map(|header| turn.key_of_header(header));
    let (key, origin) = match (explicit, known.transpose()?.flatten()) {
        (Some(explicit), _) => turn.renewed_key(explicit, turn.has_own_undo())?,
        (None, Some(key)) => (key, KeyOrigin::Repeated),
        (None, None) => choose_key(turn, &to.name, &fingerprint, &logs)?,
    };
    let choice = Choice {
        key,
        origin,
        explicit,
        fingerprint,
        header,
        logs,
        is_tracked: explicit.is_none(),
        keeps_message: false,
    };
    turn.record_request(to, request, choice)
}

fn choose_key(
    turn: &mut Scheduler<'_, '_>,
    target: &str,
    request: &Fingerprint,
    logs: &[usize],
) -> Result<(StepKey, KeyOrigin), Trap> {
    if let Some(key) = key_of_earlier_try(turn, request, logs)?
        && turn.is_in_effect(key, request)?
    {
        return Ok((key, KeyOrigin::Repeated));
    }
    match turn.inherited_key(target, request)? {
        Some(key) => Ok((key, KeyOrigin::Inherited)),
        None => Ok((new_key(turn, request)?, KeyOrigin::New)),
    }
}

/// Work that runs again after a failure is assumed to have been undone, so all its keys are new.
fn new_key(turn: &mut Scheduler<'_, '_>, request: &Fingerprint) -> Result<StepKey, Trap> {
    Ok(turn.derive_key(request, |_| true)?.key)
}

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
    let is_alike = |sent: &SentRequest| {
        (sent.fingerprint.kind, sent.fingerprint.exact) == (request.kind, request.exact)
    };
    let key = turn.key_of_variant(request, logs, is_alike)?;
    if key.is_none() {
        let equal =
            (turn.ledger().requests).tagged(SentRequest::BY_EXACT, Tag::of_hash(&request.exact));
        let equal = equal.take_while(|_| turn.count_lookups(1));
        let candidates = equal.map(|(id, _)| id).collect();
        turn.mark_bypassed(candidates, logs, is_alike);
    }
    Ok(key)
}

pub(super) fn end_saga(turn: &mut Scheduler<'_, '_>, saga: &Saga) {
    turn.changes.must_prune = true;
    let at = turn.space_of(turn.handler_of(Some(saga.scope)));
    turn.ledger_mut().spaces[at].has_undone |= saga.last_undo.is_some();
}
