//! Decides the idempotency key of each request and child from semantics version 5, and records it in the ledger.
//!
//! A request takes the first of these keys: the one that the script names; that of the request which it repeats (see
//! `repeats`); or a new one (see `causes`). A service deduplicates by the key. A worker or child does not, so in
//! edition 2 the caller keeps its reply and does not ask again; the key becomes the callee's cause.

mod fingerprint;
mod headers;
mod outcomes;
mod repeats;

use super::Scheduler;
use super::keys::RequestKey;
use crate::protocol::{
    CallContext, Cause, Effect, KeyOrigin, StepKey, Target, is_read, request_of, step_hash,
    target_of,
};
use crate::spans::SpanContext;
use crate::tasks::table::{Cached, Fingerprint, Link, RequestOutcome, SentRequest};
use fingerprint::{Masker, kind_of};
use headers::RandomHeader;
use js::data::value::NodeId;
use js::data::{Address, Data};
use js::error::Trap;

pub(crate) use headers::is_key_header;

/// The longest `timeout` that a cancellation waits for.
const SHORT_TIMEOUT_MS: u64 = 60 * 60 * 1000;

/// A request or child that the script is about to send or start.
pub(super) struct Outgoing<'a> {
    /// It is replaced with the first version of the request if that differs.
    pub(super) message: &'a mut Data,
    pub(super) explicit: Option<String>,
    pub(super) awaits_reply: bool,
    pub(super) has_retry: bool,
    pub(super) timeout_ms: Option<u64>,
}

/// How a request is sent.
#[derive(Default)]
pub(super) struct Prepared {
    /// Set if the target may be a service.
    pub(super) key: Option<RequestKey>,
    pub(super) label: Label,
    /// Set if the request must not be sent again.
    pub(super) repeat: Option<Repeat>,
    /// Whether the ledger has a record under the next sequence number.
    pub(super) is_recorded: bool,
}

/// The facts that accompany the effect of a request.
#[derive(Default)]
pub(super) struct Label {
    pub(super) cause: Option<Cause>,
    pub(super) context: Option<Box<CallContext>>,
    pub(super) span: Option<Box<SpanContext>>,
}

/// An earlier request to a worker or child that takes the place of a new one.
pub(super) enum Repeat {
    Answered(Data),
    /// The position of its open call.
    Open(usize),
}

impl Scheduler<'_, '_> {
    pub(super) fn prepare_request(
        &mut self,
        to: &Target,
        request: Outgoing<'_>,
    ) -> Result<Prepared, Trap> {
        match to {
            Target::Address(to) if !self.has_ledger() => Ok(Prepared {
                key: self.counted_key(to, request.message, request.explicit)?,
                ..Prepared::default()
            }),
            Target::Address(to) => self.record_request(to, request),
            Target::Outbox => Ok(Prepared::default()),
        }
    }

    /// Adds the effect of a request or child.
    pub(super) fn emit_request(&mut self, effect: Effect, label: Label) -> Result<(), Trap> {
        self.emit_request_in(self.machine.state.scope, effect, label)
    }

    /// Like `emit_request`, for a request that belongs to another scope than the current one.
    pub(super) fn emit_request_in(
        &mut self,
        scope: Option<NodeId>,
        effect: Effect,
        mut label: Label,
    ) -> Result<(), Trap> {
        label.span = self.begin_request_span(scope, &effect).map(Box::new);
        if label.cause.is_some() || label.context.is_some() || label.span.is_some() {
            self.changes
                .labels
                .push((self.changes.effects.len(), label));
        }
        self.emit(effect)
    }

    fn record_request(
        &mut self,
        to: &Address,
        mut request: Outgoing<'_>,
    ) -> Result<Prepared, Trap> {
        let is_service = self.may_be_service(to);
        let is_matched = is_service || self.edition().never_guesses_keys();
        let (mut fingerprint, mut header) =
            self.fingerprint(to, request.message, request.awaits_reply, is_matched)?;
        if !is_matched && !request.has_retry {
            let mut prepared = Prepared::default();
            prepared.label.cause = Some(Cause::new(self.derive_key(&fingerprint)?.key.0));
            prepared.label.context = self.call_context(KeyOrigin::New);
            return Ok(prepared);
        }
        // A race that this job has lost leaves a doubt.
        self.follow_events();
        let mut logs = self.open_key_logs();
        logs.retain(|_| is_matched);
        let explicit = request.explicit.take().filter(|_| is_matched);
        let explicit = explicit.map(|name| self.explicit_key(&name, self.may_be_undone()));
        let known = header.as_mut().map(|header| self.key_of_header(header));
        let (key, origin) = match (explicit, known.transpose()?.flatten()) {
            (Some(explicit), _) => self.renewed_key(explicit, self.has_own_undo())?,
            (None, Some(key)) => (key, KeyOrigin::Repeated),
            (None, None) => self.choose_key(&to.name, request.message, &fingerprint, &logs)?,
        };
        let may_repeat = origin != KeyOrigin::New;
        let repeats_step = may_repeat && self.is_saga_step(key);
        let earlier = may_repeat.then(|| self.take_request(key, explicit.is_some()));
        let earlier = earlier.flatten();
        let library_key = header
            .and_then(|header| self.pin_header(request.message, header, key, earlier.as_ref()));
        if explicit.is_some() {
            fingerprint.exact = key.0;
        }
        if explicit.is_none() || self.edition().never_guesses_keys() {
            self.log_key(&logs, fingerprint.exact, key)?;
        }
        let mut sent = SentRequest {
            origin,
            explicit,
            library_key,
            ..self.new_record(to, &request, key, fingerprint, !logs.is_empty())
        };
        let repeat = earlier.and_then(|earlier| {
            let open = self.find_call(earlier.sequence);
            sent.repeat(earlier, open, request.message, is_service)
        });
        let prepared = Prepared {
            key: is_service.then(|| RequestKey {
                key,
                hash: explicit.is_none().then_some(fingerprint.exact),
                may_repeat,
                repeats_step,
            }),
            label: Label {
                cause: (!is_service).then(|| sent.cause()),
                context: self.call_context(origin),
                span: None,
            },
            repeat,
            is_recorded: true,
        };
        self.add_request(sent);
        Ok(prepared)
    }

    fn fingerprint(
        &mut self,
        to: &Address,
        message: &mut Data,
        awaits_reply: bool,
        is_matched: bool,
    ) -> Result<(Fingerprint, Option<RandomHeader>), Trap> {
        let mut fingerprint = Fingerprint {
            kind: kind_of(to, message),
            path: self.current_step().map_or(0, |step| step.path),
            ..Fingerprint::default()
        };
        if is_matched {
            let name = to.name.as_bytes();
            fingerprint.exact = if self.may_be_service(to) {
                step_hash(b"request", &[name, &request_of(&to.name, message)])
            } else {
                let key = to.key.as_deref().unwrap_or_default().as_bytes();
                let form = [u8::from(awaits_reply)];
                step_hash(b"", &[name, key, &form, &message.encode()])
            };
        }
        let header = (to.name == "Http").then(|| self.read_headers(message, &mut fingerprint));
        let generated = self.earlier_uuids();
        let draws = self.changes.draws.as_deref_mut();
        let searched = draws.as_ref().map_or(0, |draws| draws.count());
        Masker::new(
            &mut fingerprint,
            self.setting.context.now_ms,
            draws,
            &generated,
        )
        .hash(to, message);
        self.machine.spend(searched as u64 / 32)?;
        Ok((fingerprint, header.flatten()))
    }

    fn new_record(
        &self,
        to: &Address,
        request: &Outgoing<'_>,
        key: StepKey,
        fingerprint: Fingerprint,
        is_retried: bool,
    ) -> SentRequest {
        let may_change = fingerprint.has_time || fingerprint.random != 0 || fingerprint.path != 0;
        let keeps_message = is_retried && may_change && self.edition().never_guesses_keys();
        // A one-way message is either delivered or becomes a dead letter.
        let (link, outcome) = if request.awaits_reply {
            (Link::Awaited, RequestOutcome::Unknown)
        } else {
            (Link::Closed, RequestOutcome::Succeeded)
        };
        SentRequest {
            sequence: self.changes.calls,
            key,
            origin: KeyOrigin::New,
            explicit: None,
            fingerprint,
            target: target_of(to, request.message).into(),
            scope: self.machine.state.scope,
            at: self.location(),
            turn: self.setting.core.step,
            time_ms: self.setting.context.now_ms,
            link,
            outcome,
            message: keeps_message.then(|| request.message.clone()),
            library_key: None,
            reply: None,
            generation: u32::from(is_retried || request.has_retry),
            is_read: is_read(&to.name, request.message),
            has_short_timeout: request.timeout_ms.is_some_and(|ms| ms <= SHORT_TIMEOUT_MS),
            may_be_undone: false,
            is_bypassed: false,
            is_missed: false,
            is_reported: false,
            is_held: Cached::default(),
        }
    }

    /// Removes the record of a request that is about to be repeated. From now on, the current step answers for it.
    fn take_request(&mut self, key: StepKey, is_explicit: bool) -> Option<SentRequest> {
        if !is_explicit || self.edition().never_guesses_keys() {
            self.take_key(key);
        }
        let (id, _) = self.ledger().all_with_key(key).next()?;
        let earlier = self.ledger_mut().requests.remove(id);
        let [old, new] = [earlier.scope, self.machine.state.scope].map(|scope| self.step_of(scope));
        if let Some((old, new)) = old.zip(new).filter(|(old, new)| old != new) {
            self.replace_step(old, new);
        }
        Some(earlier)
    }

    fn add_request(&mut self, sent: SentRequest) {
        self.note_step_request(&sent);
        if sent.reply.is_some() {
            self.resolve_step(sent.key, true);
        }
        let requests = &mut self.changes.table.ledger.requests;
        if sent.sequence < self.changes.calls {
            requests.insert(sent, |sent| sent.sequence);
        } else if self.is_needed(&sent) {
            self.ledger_mut().requests.push(sent);
        }
    }
}

impl SentRequest {
    /// Continues the record of the request that this one repeats.
    fn repeat(
        &mut self,
        earlier: SentRequest,
        open: Option<usize>,
        message: &mut Data,
        is_service: bool,
    ) -> Option<Repeat> {
        // A service that compares requests rejects another message under the same key.
        if let Some(first) = earlier.message
            && earlier.fingerprint.exact != self.fingerprint.exact
        {
            *message = first.clone();
            self.message = Some(first);
            self.fingerprint = Fingerprint {
                path: self.fingerprint.path,
                ..earlier.fingerprint
            };
        }
        let has_succeeded = earlier.outcome == RequestOutcome::Succeeded;
        if has_succeeded {
            self.outcome = earlier.outcome;
        }
        self.generation = earlier.generation;
        if is_service {
            return None;
        }
        if has_succeeded {
            (self.link, self.reply) = (Link::Closed, earlier.reply.clone());
            return Some(Repeat::Answered(earlier.reply.unwrap_or_default()));
        }
        if let Some(at) = open {
            (self.sequence, self.link) = (earlier.sequence, Link::Awaited);
            return Some(Repeat::Open(at));
        }
        self.generation = earlier.generation.max(1).saturating_add(1);
        None
    }
}
