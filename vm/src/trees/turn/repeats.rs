//! Stops a retry of an `attempt` before it repeats a write under another idempotency key.

use super::Run;
use crate::protocol::{StepKey, Target, is_definite, is_read};
use crate::trees::{SentRequests, Write, WriteOutcome};
use js::codes;
use js::data::Data;
use js::error::ScriptError;

impl Run<'_> {
    /// Returns whether the current command is inside an `attempt` that records its writes.
    fn records_writes(&self) -> bool {
        let has_attempt = |at: &usize| self.next.branches[*at].requests.may_repeat();
        self.definition.tree_rules(self.semantics).is_some() && self.chain().iter().any(has_attempt)
    }

    /// Calls `change` with the record of each `attempt` around the current command.
    pub(super) fn change_sent(&mut self, mut change: impl FnMut(&mut SentRequests)) {
        if !self.records_writes() {
            return;
        }
        for at in self.chain() {
            if self.next.branches[at].requests.may_repeat() {
                let requests = &mut self.next.branches.to_mut()[at].requests;
                requests.sent_mut().for_each(&mut change);
            }
        }
    }

    #[inline]
    pub(super) fn record_varying_input(&mut self) {
        if self.functions.host().take_varying_input() {
            self.change_sent(SentRequests::note_varying_input);
        }
    }

    /// Records a request whose key derives from its content, or fails if it may repeat an earlier one.
    pub(super) fn record_write(
        &mut self,
        (to, message): (&Target, &Data),
        key: StepKey,
    ) -> Result<(), ScriptError> {
        let Target::Address(to) = to else {
            return Ok(());
        };
        if !self.records_writes() || is_read(&to.name, message) {
            return Ok(());
        }
        self.record_varying_input();
        let scope = self.scopes(usize::MAX).pop().unwrap_or_default();
        let write = Write::new(self.step_id(), key, scope);
        let repeated = (self.chain().into_iter())
            .flat_map(|at| self.next.branches[at].requests.sent())
            .find_map(|sent| sent.repeated_by(&write));
        if let Some(outcome) = repeated {
            let effect = match outcome {
                WriteOutcome::Performed => "has taken effect",
                _ => "may have taken effect",
            };
            let message = format!(
                "the retry would send {to} another request than an earlier try, whose request {effect}; \
                 give the command a `key`, or compute the values of its request before the `attempt`"
            );
            return Err(self.at_command(ScriptError::new(codes::CHANGED_RETRY, message)));
        }
        self.change_sent(|sent| sent.record(write));
        Ok(())
    }

    /// Records the reply or the final error of the current call.
    pub(super) fn settle_write(&mut self, reply: &Data, was_repeated: bool) {
        let Some(call) = self.branch().requests.call() else {
            return;
        };
        let status = (reply.property("status")).filter(|_| call.service.name == "Http");
        let outcome = match (reply, status) {
            (Data::Error(error), _) if is_definite(error) && !was_repeated => WriteOutcome::Refused,
            (Data::Error(_), _) | (_, Some(Data::Number(500.0..))) => WriteOutcome::Unknown,
            (_, Some(Data::Number(400.0..))) if !was_repeated => WriteOutcome::Refused,
            _ => WriteOutcome::Performed,
        };
        let (key, mut is_known) = (call.options.key, false);
        self.change_sent(|sent| is_known |= sent.settle(key, outcome));
        // A service gives a repeated write the same reply.
        if is_known {
            self.functions.host().take_varying_input();
        }
    }
}
