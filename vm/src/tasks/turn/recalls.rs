//! Withdraws a request but keeps its call open, because only the shard that holds the request knows whether it has left.
//!
//! The withdrawal carries the error with which the call should end. The shard adds what it knows, and returns it as the
//! reply. A real reply that is on its way arrives first.

use super::Scheduler;
use crate::protocol::{CallId, Effect, Intent};
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Data, ErrorKind};
use js::error::Trap;
use js::image::layout::{promise, wait};

/// How long a recalled call waits for a shard that may be unavailable. Its request then counts as sent.
const CONFIRMATION_MS: u64 = 30_000;

/// The slot with the error code of a recalled call. Such a call is not retried, so it needs no `unless`.
const CODE: usize = wait::DETAIL;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn records_releases(&self) -> bool {
        self.machine.semantics.records_releases() && self.rules().records_steps()
    }

    /// Implements the operation `recall`.
    pub(super) fn recall(&mut self, promise: Value<'p>) -> Result<(), Trap> {
        let Some(at) = promise.as_node().and_then(|promise| self.call_of(promise)) else {
            return Ok(());
        };
        if self.code_of_recall(at).is_some() {
            return Ok(());
        }
        if !self
            .call_id(&self.changes.table.calls[at])
            .records_release()
        {
            return self.end_recalled(at, codes::RECALLED).map(drop);
        }
        if self.discard_new_request(at) {
            let error = self.end_recalled(at, codes::RECALLED)?;
            return self.set_property(error, "sent", &Data::Boolean(false));
        }
        self.send_recall(at, codes::RECALLED)
    }

    /// Returns whether the timer of a call ends it with an error that needs the shard's facts.
    pub(super) fn times_out_by_recall(&self, at: usize) -> bool {
        let call = &self.changes.table.calls[at];
        let is_last = call
            .retries
            .as_ref()
            .is_none_or(|retries| retries.attempts >= retries.policy.attempts);
        is_last && self.call_id(call).records_release()
    }

    /// Recalls a call that has timed out, or ends one whose recall the shard has not confirmed.
    pub(super) fn recall_after_timeout(&mut self, at: usize) -> Result<(), Trap> {
        let Some(code) = self.code_of_recall(at) else {
            return self.send_recall(at, codes::TIMED_OUT.code);
        };
        self.end_request_span(at, true);
        self.end_recalled(at, &code).map(drop)
    }

    fn code_of_recall(&self, at: usize) -> Option<String> {
        let code = self.term(self.changes.table.calls[at].promise, CODE);
        code.as_text().map(|code| code.to_string_lossy())
    }

    /// Removes the request of a call that this turn has made. A withdrawal could reach another shard an entry too late.
    pub(super) fn discard_new_request(&mut self, at: usize) -> bool {
        let call = &self.changes.table.calls[at];
        if CallId::sequence(call.number) < self.setting.core.calls {
            return false;
        }
        let id = self.call_id(call);
        let is_request = |effect: &Effect| matches!(effect, Effect::Send { intent, .. } if intent.call_id() == Some(id));
        self.machine.scan(4 * self.changes.effects.len());
        let Some(position) = self.changes.effects.iter().rposition(is_request) else {
            return false;
        };
        self.changes
            .labels
            .retain(|(effect, _)| *effect != position);
        self.changes.remove_effect(position);
        true
    }

    fn recall_message(&self, at: usize, code: &str) -> String {
        let target = self.changes.table.calls[at].target_name();
        if code == codes::RECALLED {
            format!("the request to {target} was recalled")
        } else {
            format!("timed out waiting for a reply from {target}")
        }
    }

    fn send_recall(&mut self, at: usize, code: &str) -> Result<(), Trap> {
        let properties = [
            ("code".into(), Data::text(code)),
            ("message".into(), Data::text(self.recall_message(at, code))),
            ("passing".into(), Data::Boolean(true)),
        ];
        let error = Data::error(ErrorKind::Error, properties.into_iter().collect())
            .map_err(|_| self.machine.too_deep())?;
        self.cancel_timer(self.changes.table.calls[at].timer);
        let timer = self.set_timer(CONFIRMATION_MS);
        let id = self.call_id(&self.changes.table.calls[at]);
        let call = &mut self.changes.table.calls[at];
        call.timer = Some(timer);
        call.retries = None;
        if let Some(terms) = self.machine.field(call.promise, promise::WAIT).as_node() {
            self.machine.set_field(terms, CODE, code);
        }
        self.changes.effects.push(Effect::Send {
            to: call.to.clone(),
            message: error,
            intent: Intent::Withdraw(id),
        });
        Ok(())
    }

    /// Rejects a call without waiting for the shard, and returns the error.
    fn end_recalled(&mut self, at: usize, code: &str) -> Result<HeapId, Trap> {
        let message = self.recall_message(at, code);
        let error = self.coded(code, &message);
        self.set_property(error, "passing", &Data::Boolean(true))?;
        let promise = self.withdraw(at, "was recalled");
        self.reject(promise, error)?;
        Ok(error)
    }
}
