//! The idempotency keys that the scheduler infers for async `act`.
//!
//! A key never depends on a position in the code. A request takes the key that the script names, or that of the request
//! which it repeats, or a new one. Which requests repeat each other depends on the [`KeyPolicy`].
//!
//! Each earlier policy has a file, and only this one selects among them and the current one. Its `match`es have no default arm, so a new policy
//! must decide every question. The other files are mechanisms that the policies share.

mod counted;
mod derivation;
mod edition1;
mod edition2;
mod fingerprint;
mod headers;
mod logs;
mod outcomes;
mod records;
mod repeats;

use std::collections::BTreeSet;

use crate::protocol::{StepKey, Target};
use crate::tasks::table::Saga;
use crate::tasks::turn::Scheduler;
use crate::tasks::turn::keys::{Outgoing, Prepared};
use KeyPolicy::{Counted, Current, Edition1, Edition2};
use js::data::value::HeapId;
use js::error::Trap;

pub(crate) use headers::{is_hashed_header, is_key_header};

/// The rules for keys. A run changes its policy in an upgrade or a migration, and keeps its records.
#[derive(Clone, Copy)]
enum KeyPolicy {
    Counted,
    Edition1,
    Edition2,
    Current,
}

impl Scheduler<'_, '_> {
    fn key_policy(&self) -> KeyPolicy {
        if !self.setting.context.semantics.derives_keys_from_causes() {
            Counted
        } else if self.rules().records_steps() {
            Current
        } else if self.rules().never_guesses_keys() {
            Edition2
        } else {
            Edition1
        }
    }

    /// Chooses the key of a request, and decides whether it must be sent.
    pub(in crate::tasks::turn) fn prepare_request(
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
            Current => Ok(self.prepare_named(to, &mut request)),
        }
    }

    /// Returns whether the run has a ledger, and keys derive from causes.
    pub(in crate::tasks::turn) fn has_ledger(&self) -> bool {
        match self.key_policy() {
            Counted => false,
            Edition1 | Edition2 | Current => true,
        }
    }

    /// Returns whether a call to a worker or child can repeat an earlier one, as a request to a service can.
    pub(in crate::tasks::turn) fn matches_worker_calls(&self) -> bool {
        match self.key_policy() {
            Counted | Edition1 | Current => false,
            Edition2 => true,
        }
    }

    /// Returns whether unresolved side effects follow from the ledger, instead of from a saga's steps in doubt.
    pub(in crate::tasks::turn) fn reports_from_ledger(&self) -> bool {
        match self.key_policy() {
            Counted | Edition1 | Current => false,
            Edition2 => true,
        }
    }

    /// Returns false for a request whose undo is inferred. That includes one from before the run had a ledger.
    pub(in crate::tasks::turn) fn is_decided_by_steps(&self, key: StepKey) -> bool {
        self.reports_from_ledger() && self.ledger().request_with_key(key).is_some()
    }

    /// Reports those of these requests that may or may not have taken effect.
    pub(in crate::tasks::turn) fn report_unknown(&mut self, keys: &BTreeSet<StepKey>) {
        match self.key_policy() {
            Counted | Edition1 | Current => {}
            Edition2 => edition2::report_unknown(self, keys),
        }
    }

    /// Called at the end of each turn.
    pub(in crate::tasks::turn) fn report_old_doubts(&mut self) {
        match self.key_policy() {
            Counted | Edition1 | Current => {}
            Edition2 => edition2::report_old_doubts(self),
        }
    }

    /// Called when an attempt ends.
    pub(in crate::tasks::turn) fn mark_left_out(&mut self, attempt: Option<HeapId>) {
        match self.key_policy() {
            Counted | Edition1 | Current => {}
            Edition2 => edition2::mark_left_out(self, attempt),
        }
    }

    /// Returns whether sagas count the current request, in order to infer what their undos cover.
    pub(in crate::tasks::turn) fn is_counted_by_saga(&mut self, target: &str) -> bool {
        match self.key_policy() {
            Counted | Edition1 => true,
            Edition2 => edition2::is_counted_by_saga(self, target),
            Current => false,
        }
    }

    /// Called when a saga has completed or has run its undos.
    pub(in crate::tasks::turn) fn end_saga_keys(&mut self, saga: &Saga) {
        match self.key_policy() {
            Counted => {}
            Edition1 => edition1::end_saga(self, saga),
            Edition2 | Current => edition2::end_saga(self, saga),
        }
    }
}
