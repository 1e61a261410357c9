//! `call` and `reply`.
//!
//! A call sends a message with a call id and waits for a reply with the same id, while other messages stay in the
//! mailbox. All attempts of a call share the id, so a reply to an earlier attempt counts. A reply to a call that has
//! ended is dropped and noted in history.

use super::{Flow, Run};
use crate::commands::instruction::{Handle, Instruction, OperandIndex, Retry, Timeout};
use crate::protocol::{CallId, Effect, End, Intent, Note, RequestOptions, Target};
use crate::trees::{CallRequest, PendingCall, Slot, Wait};
use js::data::{Address, Data};
use js::error::ScriptError;
use js::stored::messages::Corruption;

impl Run<'_> {
    /// Sends a request and waits for the reply.
    pub(super) fn start_call(
        &mut self,
        target: OperandIndex,
        message: OperandIndex,
        timeout: Option<Timeout>,
        retry: Option<Retry>,
    ) -> Result<Flow, ScriptError> {
        let target = self.evaluate(target)?;
        let to = self.target(&target, "call")?;
        let value = self.evaluate(message)?;
        let explicit = self.explicit_key(&to, message)?;
        let body = self.normalise(&value)?;
        let message = self.with_own_secrets(&to, body, || self.inputs_of(message))?;
        let timeout_ms = self.timeout_ms(timeout)?;
        let number = self.number_of_call(timeout, retry);
        let terms = self.request_options(&to, &message, explicit, (timeout_ms, retry));
        let terms = self.with_script_retries(terms);
        if let (Some(terms), None) = (terms, explicit) {
            self.record_write((&to, &message), terms.key)?;
        }
        self.send_request(to.clone(), message.clone(), number, terms)?;
        if let Some(terms) = terms {
            self.track_call(number, &to, terms);
        }
        self.next.calls += 1;
        let timer = timeout_ms.map(|timeout_ms| self.set_timer(timeout_ms));
        let call = PendingCall {
            number,
            attempts: 1,
            is_backing_off: false,
            request: retry.map(|_| Box::new(CallRequest { to, message })),
        };
        Ok(self.wait(Wait::Reply { call, timer }))
    }

    /// Returns the next call number, flagged with whether the call has `retry` and whether the script handles errors.
    /// Without a handler, a call outlasts a failure of the callee, since an operator may fix it and resend the request.
    fn number_of_call(&self, timeout: Option<Timeout>, retry: Option<Retry>) -> u64 {
        if !self.semantics.deduplicates_calls() {
            return self.next.calls;
        }
        let has_otherwise = timeout.is_some_and(|timeout| timeout.otherwise.is_some());
        let handles_errors = has_otherwise || self.is_inside_handler();
        CallId::with_flags(self.next.calls, retry.is_some(), handles_errors)
    }

    pub(super) fn send_request(
        &mut self,
        to: Target,
        message: Data,
        number: u64,
        terms: Option<RequestOptions>,
    ) -> Result<(), ScriptError> {
        self.count_send()?;
        let call = CallId {
            run: self.identity.run,
            number,
        };
        let intent = terms.map_or(Intent::Call(call), |terms| Intent::Request(call, terms));
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        Ok(())
    }

    /// Replies to the sender of a message: with a call reply if the sender used `call`, otherwise with a plain message.
    /// A reply to an external client is dropped unless the id of the client's message is known.
    pub(super) fn reply(
        &mut self,
        handle: Handle,
        operand: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let value = self.evaluate(operand)?;
        let message = self.normalise(&value)?;
        let position = self.slot_of(handle)?;
        let (to, intent) = match self.slot(position)? {
            Some(Slot::Message {
                sender: Data::Address(sender),
                call,
                ..
            }) => (
                Target::Address(Address::clone(sender)),
                call.map_or(Intent::Send, |call| Intent::Reply(call.original())),
            ),
            Some(Slot::Message {
                call: Some(CallId::CLIENT),
                ..
            }) => return self.advance(),
            Some(Slot::Message {
                call: Some(call), ..
            }) if call.client_message().is_some() => {
                let to = call.client_message().unwrap_or_default();
                self.count_send()?;
                self.effects.push(Effect::Respond { to, message });
                return self.advance();
            }
            _ => return Err(self.no_sender()),
        };
        let message = self.with_own_secrets(&to, message, || self.inputs_of(operand))?;
        self.count_send()?;
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        self.mark_replied(position, intent)?;
        self.advance()
    }

    /// Marks a request as replied to, so that the caller is not notified of a missing reply.
    fn mark_replied(&mut self, position: usize, intent: Intent) -> Result<(), ScriptError> {
        let is_reply =
            self.semantics.reports_missing_replies() && matches!(intent, Intent::Reply(_));
        if is_reply && let Some(Slot::Message { call, .. }) = self.slot_mut(position)? {
            *call = call.map(CallId::answered);
        }
        Ok(())
    }

    /// Delivers a reply to the call that waits for it.
    pub(super) fn receive_reply(
        &mut self,
        id: CallId,
        body: Data,
        sender: Option<Address>,
    ) -> Result<Option<End>, ScriptError> {
        if id.run == self.identity.run && self.receive_result(id.number, &body)? {
            return Ok(None);
        }
        if id.run == self.identity.run && self.receive_cancelled(id.number, &body) {
            return self.postponed_end();
        }
        let waits = |wait: &Wait| match wait {
            // Ignore the flag bits of the call number, because a recording made by an older version lacks them.
            Wait::Reply { call, .. } => {
                CallId::sequence(call.number) == CallId::sequence(id.number)
            }
            Wait::Sources(state) => {
                let mut sources = state.sources.iter();
                sources.any(|dependency| dependency.watch == id.number)
            }
            _ => false,
        };
        let mut branches = self.next.branches.iter();
        let found = branches.position(|branch| waits(&branch.wait));
        let Some(at) = found.filter(|_| id.run == self.identity.run) else {
            self.notes.push(Note::Late);
            return Ok(None);
        };
        self.switch(at)?;
        let body = crate::protocol::ErrorOrigin::removed_from(body);
        if matches!(self.branch().wait, Wait::Sources(_)) {
            return self.receive_effect_reply(id.number, body);
        }
        if let Data::Error(failure) = &body {
            match self.backs_off_after(failure) {
                Ok(true) => return Ok(None),
                Ok(false) => {}
                Err(error) => return self.raise(error, false),
            }
        }
        self.report_reply(&body);
        self.untrack_call();
        self.end_wait();
        let definition = self.definition;
        let instruction = self.branch().instruction as usize;
        let Some(Instruction::ActorCall { block, timeout, .. }) =
            definition.code.instructions.get(instruction)
        else {
            return Err(self.corrupt(Corruption::NotAtCall));
        };
        if let Data::Error(failure) = &body {
            return self.call_failed(failure, timeout.as_ref());
        }
        let sender = sender.map_or(Data::Undefined, Data::from);
        let call = None;
        self.enter(*block, Some(Slot::Message { body, sender, call }))?;
        Ok(None)
    }

    /// Evaluates an optional timeout, in milliseconds.
    pub(super) fn timeout_ms(
        &mut self,
        timeout: Option<Timeout>,
    ) -> Result<Option<u64>, ScriptError> {
        let time = timeout.map(|timeout| self.milliseconds(timeout.milliseconds, "a timeout"));
        time.transpose()
    }
}
