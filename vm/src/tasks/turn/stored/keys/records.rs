//! Records a request in the ledger once its policy has chosen a key.

use super::fingerprint::{Masker, kind_of};
use super::headers::RandomHeader;
use crate::protocol::{KeyOrigin, StepKey, is_read, request_of, step_hash, target_of};
use crate::tasks::table::{Cached, Fingerprint, Link, RequestOutcome, SentRequest};
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::keys::{Outgoing, Prepared, Repeat, RequestKey};
use crate::tasks::turn::requests::Label;
use js::data::{Address, Data};
use js::error::Trap;

/// The longest `timeout` that a cancellation waits for.
const SHORT_TIMEOUT_MS: u64 = 60 * 60 * 1000;

/// The key that a policy selected for a request.
pub(super) struct Choice {
    pub(super) key: StepKey,
    pub(super) origin: KeyOrigin,
    /// The key that the script chose, before any renewal.
    pub(super) explicit: Option<StepKey>,
    pub(super) fingerprint: Fingerprint,
    pub(super) header: Option<RandomHeader>,
    /// The positions of the key logs of the attempts that can repeat the request.
    pub(super) logs: Vec<usize>,
    /// Whether the key enters those logs, and ends an earlier doubt about it.
    pub(super) is_tracked: bool,
    /// Whether a retry sends this message again, even if the script produces another.
    pub(super) keeps_message: bool,
}

impl Scheduler<'_, '_> {
    pub(super) fn record_request(
        &mut self,
        to: &Address,
        request: &mut Outgoing<'_>,
        mut choice: Choice,
    ) -> Result<Prepared, Trap> {
        let key = choice.key;
        let is_service = self.may_be_service(to);
        let may_repeat = choice.origin != KeyOrigin::New;
        // Logging the key below would make every request look like a step that its saga has already sent.
        let repeats_step = may_repeat && self.is_saga_step(key);
        if may_repeat && choice.is_tracked {
            self.take_key(key);
        }
        let earlier = may_repeat.then(|| self.take_request(key)).flatten();
        let library_key = (choice.header.take())
            .and_then(|header| self.pin_header(request.message, header, key, earlier.as_ref()));
        if choice.explicit.is_some() {
            // The key alone identifies such a request, whatever it sends.
            choice.fingerprint.exact = key.0;
        }
        let hash = choice.fingerprint.exact;
        if choice.is_tracked {
            self.log_key(&choice.logs, hash, key)?;
        }
        let mut sent = self.new_record(to, request, &choice, library_key);
        let repeat = earlier.and_then(|earlier| {
            let open = self.find_call(earlier.sequence);
            sent.repeat(earlier, open, request.message, is_service)
        });
        let prepared = Prepared {
            key: is_service.then(|| RequestKey {
                key,
                hash: choice.explicit.is_none().then_some(hash),
                may_repeat,
                repeats_step,
            }),
            label: Label {
                cause: (!is_service).then(|| sent.cause()),
                context: self.call_context(choice.origin),
                span: None,
            },
            repeat,
            is_recorded: true,
        };
        self.add_request(sent);
        Ok(prepared)
    }

    /// Returns the hashes of a request. Only one that `is_matched` against earlier ones needs the exact hash.
    pub(super) fn fingerprint(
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
        choice: &Choice,
        library_key: Option<String>,
    ) -> SentRequest {
        // A one-way message is either delivered or becomes a dead letter.
        let (link, outcome) = if request.awaits_reply {
            (Link::Awaited, RequestOutcome::Unknown)
        } else {
            (Link::Closed, RequestOutcome::Succeeded)
        };
        SentRequest {
            sequence: self.changes.calls,
            key: choice.key,
            origin: choice.origin,
            explicit: choice.explicit,
            fingerprint: choice.fingerprint,
            target: target_of(to, request.message).into(),
            scope: self.machine.state.scope,
            at: self.location(),
            turn: self.setting.core.step,
            time_ms: self.setting.context.now_ms,
            link,
            outcome,
            message: choice.keeps_message.then(|| request.message.clone()),
            library_key,
            reply: None,
            generation: u32::from(!choice.logs.is_empty() || request.has_retry),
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
    fn take_request(&mut self, key: StepKey) -> Option<SentRequest> {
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
        // A request that has joined an open call has that call's number, and the records are sorted by number.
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
        // A service deduplicates by the key. A worker does not, so its caller must not ask again.
        if is_service {
            return None;
        }
        if has_succeeded {
            self.link = Link::Closed;
            self.reply = earlier.reply.clone();
            return Some(Repeat::Answered(earlier.reply.unwrap_or_default()));
        }
        if let Some(at) = open {
            self.sequence = earlier.sequence;
            self.link = Link::Awaited;
            return Some(Repeat::Open(at));
        }
        // The worker has failed and may have undone its work, so it must know that it runs again.
        self.generation = earlier.generation.max(1).saturating_add(1);
        None
    }
}
