//! `call` and `reply`.
//!
//! A call sends a message with a call id and waits for a reply with the same id, while other messages stay in the
//! mailbox. All attempts of a call share the id, so a reply to an earlier attempt counts. A reply to a call that has
//! ended is dropped and noted in history.

use super::{End, Flow, Run};
use crate::legacy_messages::Corruption;

use crate::commands::instruction::{Handle, Instruction, OperandIndex, Retry, Timeout};
use crate::data::{Address, Data};
use crate::error::ScriptError;
use crate::turn::{Effect, Note};
use crate::worker::{CallId, Intent, PendingCall, Question, Slot, Target, Terms, Wait};

impl Run<'_> {
    /// Sends a request and waits for the reply.
    pub(super) fn ask(
        &mut self,
        target: OperandIndex,
        message: OperandIndex,
        timeout: Option<Timeout>,
        retry: Option<Retry>,
    ) -> Result<Flow, ScriptError> {
        let target = self.evaluate(target)?;
        let to = self.target(&target, "call")?;
        let value = self.evaluate(message)?;
        let own = self.own_key(message)?;
        let message = self.normalise(&value)?;
        let rest_ms = self.time_of(timeout)?;
        let number = self.number_of_call(timeout, retry);
        let terms = self.terms(&to, &message, own, (rest_ms, retry));
        let terms = self.terms_of_worker(terms);
        self.send_question(to.clone(), message.clone(), number, terms)?;
        if let Some(terms) = terms {
            self.opens_call(number, &to, terms);
        }
        self.next.calls += 1;
        let timer = rest_ms.map(|rest_ms| self.set_timer(rest_ms));
        let call = PendingCall {
            number,
            attempts: 1,
            rests: false,
            question: retry.map(|_| Box::new(Question { to, message })),
        };
        Ok(self.wait(Wait::Reply { call, timer }))
    }

    /// Returns the number of the next call, with flags for whether it is retried and whether the script handles a
    /// missing reply. A call without a handler keeps waiting, since the callee may be fixed and its dead letter resent.
    fn number_of_call(&self, timeout: Option<Timeout>, retry: Option<Retry>) -> u64 {
        if !crate::semantics::deduplicates_calls(self.semantics) {
            return self.next.calls;
        }
        let says = timeout.is_some_and(|timeout| timeout.otherwise.is_some());
        let hears = says || self.is_inside_what_catches();
        CallId::marked(self.next.calls, retry.is_some(), hears)
    }

    pub(super) fn send_question(
        &mut self,
        to: Target,
        message: Data,
        number: u64,
        terms: Option<Terms>,
    ) -> Result<(), ScriptError> {
        self.count_send()?;
        let call = CallId {
            run: self.identity.run,
            number,
        };
        let intent = terms.map_or(Intent::Ask(call), |terms| Intent::Request(call, terms));
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        Ok(())
    }

    /// Replies to the sender of a message: to its call if there is one, otherwise with a plain message. A client gets a
    /// response only if the message id is known.
    pub(super) fn reply(
        &mut self,
        handle: Handle,
        message: OperandIndex,
    ) -> Result<Flow, ScriptError> {
        let value = self.evaluate(message)?;
        let message = self.normalise(&value)?;
        let place = self.slot_of(handle)?;
        let (to, intent) = match self.slot(place)? {
            Some(Slot::Message {
                sender: Data::Address(sender),
                call,
                ..
            }) => (
                Target::Address(Address::clone(sender)),
                call.map_or(Intent::Tell, |call| Intent::Answer(call.asked())),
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
        self.count_send()?;
        self.effects.push(Effect::Send {
            to,
            message,
            intent,
        });
        self.note_answer(place, intent)?;
        self.advance()
    }

    /// Marks a request as replied to, so that the caller is not notified of a missing reply.
    fn note_answer(&mut self, place: usize, intent: Intent) -> Result<(), ScriptError> {
        let is_answer = crate::semantics::reports_missing_replies(self.semantics)
            && matches!(intent, Intent::Answer(_));
        if is_answer && let Some(Slot::Message { call, .. }) = self.slot_mut(place)? {
            *call = call.map(CallId::answered);
        }
        Ok(())
    }

    /// Delivers a reply to the call that waits for it.
    pub(super) fn take_reply(
        &mut self,
        id: CallId,
        body: Data,
        sender: Option<Address>,
    ) -> Result<Option<End>, ScriptError> {
        if id.run == self.identity.run && self.take_end(id.number, &body)? {
            return Ok(None);
        }
        if id.run == self.identity.run && self.take_cancelled(id.number, &body) {
            return self.postponed_end();
        }
        let waits = |wait: &Wait| match wait {
            // Ignore the flags: a recording may predate them.
            Wait::Reply { call, .. } => CallId::place(call.number) == CallId::place(id.number),
            Wait::Sources(knowledge) => {
                let mut asked = knowledge.sources.iter();
                asked.any(|known| known.watch == id.number)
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
        if matches!(self.branch().wait, Wait::Sources(_)) {
            return self.take_effect(id.number, body);
        }
        if let Data::Error(refusal) = &body {
            match self.rests_after(refusal) {
                Ok(true) => return Ok(None),
                Ok(false) => {}
                Err(error) => return self.raise(error, false),
            }
        }
        self.report_answer(&body);
        self.closes_call();
        self.end_wait();
        let definition = self.definition;
        let instruction = self.branch().instruction as usize;
        let Some(Instruction::ActorCall { block, timeout, .. }) =
            definition.code.instructions.get(instruction)
        else {
            return Err(self.corrupt(Corruption::NotAtCall));
        };
        if let Data::Error(refusal) = &body {
            return self.call_refused(refusal, timeout.as_ref());
        }
        let sender = sender.map_or(Data::Undefined, Data::from);
        let call = None;
        self.enter(*block, Some(Slot::Message { body, sender, call }))?;
        Ok(None)
    }

    /// Evaluates an optional timeout, in milliseconds.
    pub(super) fn time_of(&mut self, timeout: Option<Timeout>) -> Result<Option<u64>, ScriptError> {
        let time = timeout.map(|timeout| self.milliseconds(timeout.milliseconds, "a timeout"));
        time.transpose()
    }
}
