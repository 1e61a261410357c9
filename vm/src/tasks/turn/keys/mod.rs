//! The idempotency keys of requests and children.
//!
//! A key never depends on a position in the code. A request takes the key that the script names, or that of the request
//! which it repeats, or a new one. Which requests repeat each other depends on the [`KeyPolicy`].
//!
//! Each policy has a file, and only this one selects among them. Its `match`es have no default arm, so a new policy
//! must decide every question. The other files are mechanisms that the policies share.

mod causes;
mod edition2;
mod edition3;
mod fingerprint;
mod headers;
mod legacy;
mod logs;
mod outcomes;
mod records;
mod repeats;

use std::collections::BTreeSet;

use super::Scheduler;
use super::requests::{Label, Recorded};
use crate::protocol::{StepKey, Target};
use crate::tasks::table::{RequestHash, Saga};
use KeyPolicy::{Counted, Edition1, Edition2, Edition3};
use js::data::Data;
use js::data::value::HeapId;
use js::error::Trap;
use legacy::{counted, edition1};

pub(crate) use headers::{is_hashed_header, is_key_header};

/// The rules for keys. A run changes its policy in an upgrade or a migration, and keeps its records.
#[derive(Clone, Copy)]
enum KeyPolicy {
    Counted,
    Edition1,
    Edition2,
    Edition3,
}

/// A request or child that the script is about to send or start.
pub(super) struct Outgoing<'a> {
    /// It is replaced with the first version of the request if that differs.
    pub(super) message: &'a mut Data,
    pub(super) explicit: Option<String>,
    pub(super) awaits_reply: bool,
    pub(super) has_retry: bool,
    pub(super) timeout_ms: Option<u64>,
    pub(super) recorded: Recorded,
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

/// An earlier request to a worker or child that takes the place of a new one.
pub(super) enum Repeat {
    Answered(Data),
    /// The position of its open call.
    Open(usize),
}

pub(super) struct RequestKey {
    pub(super) key: StepKey,
    /// `None` if the script chose the key.
    pub(super) hash: Option<RequestHash>,
    /// Whether an earlier request may have used the key.
    pub(super) may_repeat: bool,
    /// Whether it repeats a step of the current saga.
    pub(super) repeats_step: bool,
}

impl Scheduler<'_, '_> {
    fn key_policy(&self) -> KeyPolicy {
        if !self.setting.context.semantics.derives_keys_from_causes() {
            Counted
        } else if self.edition().records_steps() {
            Edition3
        } else if self.edition().never_guesses_keys() {
            Edition2
        } else {
            Edition1
        }
    }

    /// Chooses the key of a request, and decides whether it must be sent.
    pub(super) fn prepare_request(
        &mut self,
        to: &Target,
        mut request: Outgoing<'_>,
    ) -> Result<Prepared, Trap> {
        let Target::Address(to) = to else {
            return Ok(Prepared::default());
        };
        match self.key_policy() {
            Counted => counted::prepare(self, to, &request),
            Edition1 => edition1::prepare(self, to, &mut request),
            Edition2 => edition2::prepare(self, to, &mut request),
            Edition3 => Ok(edition3::prepare(self, to, &mut request)),
        }
    }

    /// Returns whether the run has a ledger, and keys derive from causes.
    pub(super) fn has_ledger(&self) -> bool {
        match self.key_policy() {
            Counted => false,
            Edition1 | Edition2 | Edition3 => true,
        }
    }

    /// Returns whether a call to a worker or child can repeat an earlier one, as a request to a service can.
    pub(super) fn matches_worker_calls(&self) -> bool {
        match self.key_policy() {
            Counted | Edition1 | Edition3 => false,
            Edition2 => true,
        }
    }

    /// Returns whether unresolved side effects follow from the ledger, instead of from a saga's steps in doubt.
    pub(super) fn reports_from_ledger(&self) -> bool {
        match self.key_policy() {
            Counted | Edition1 | Edition3 => false,
            Edition2 => true,
        }
    }

    /// Returns false for a request whose undo is inferred. That includes one from before the run had a ledger.
    pub(super) fn is_decided_by_steps(&self, key: StepKey) -> bool {
        self.reports_from_ledger() && self.ledger().request_with_key(key).is_some()
    }

    /// Reports those of these requests that may or may not have taken effect.
    pub(super) fn report_unknown(&mut self, keys: &BTreeSet<StepKey>) {
        match self.key_policy() {
            Counted | Edition1 | Edition3 => {}
            Edition2 => edition2::report_unknown(self, keys),
        }
    }

    /// Called at the end of each turn.
    pub(super) fn report_old_doubts(&mut self) {
        match self.key_policy() {
            Counted | Edition1 | Edition3 => {}
            Edition2 => edition2::report_old_doubts(self),
        }
    }

    /// Called when an attempt ends.
    pub(super) fn mark_left_out(&mut self, attempt: Option<HeapId>) {
        match self.key_policy() {
            Counted | Edition1 | Edition3 => {}
            Edition2 => edition2::mark_left_out(self, attempt),
        }
    }

    /// Returns whether sagas count the current request, in order to infer what their undos cover.
    pub(super) fn is_counted_by_saga(&mut self, target: &str) -> bool {
        match self.key_policy() {
            Counted | Edition1 => true,
            Edition2 => edition2::is_counted_by_saga(self, target),
            Edition3 => false,
        }
    }

    /// Called when a saga has completed or has run its undos.
    pub(super) fn end_saga_keys(&mut self, saga: &Saga) {
        match self.key_policy() {
            Counted => {}
            Edition1 => edition1::end_saga(self, saga),
            Edition2 | Edition3 => edition2::end_saga(self, saga),
        }
    }
}
