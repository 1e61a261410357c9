//! Delivers the replies, progress reports and timeouts of calls, and retries them by the same rules as command trees.

use super::{Abort, Scheduler, Step};
use crate::protocol::{
    CallId, Effect, Intent, NEVER, Note, Unresolved, UnresolvedKind, child_not_undone, is_definite,
    is_no_reply, is_refused_by_node, is_retryable, retry_after_ms,
};
use crate::tasks::table::Call;
use js::codes;
use js::data::value::Value;
use js::data::{Data, ErrorData};
use js::image::layout::wait;
use js::semantics::Semantics;

/// Returns whether a reply leaves open if the request has taken effect, or asks for the request to be repeated.
fn is_in_doubt(call: &Call, reply: &Data, semantics: Semantics) -> bool {
    if let Data::Error(error) = reply {
        return !is_definite(error);
    }
    if semantics.knows_refused_requests() && is_refused_by_node(reply) {
        return false;
    }
    let is_repeat = call
        .request
        .as_ref()
        .is_some_and(|request| request.options.may_repeat)
        || reply.property("passing") == Some(&Data::Boolean(true));
    call.address().is_some_and(|to| to.name == "Http")
        && match reply.property("status") {
            Some(Data::Number(status)) => is_retryable(*status as u16, is_repeat),
            // The result of a webhook and the response of a mock have no status either, but are definite.
            _ => reply.property("type") == Some(&Data::text("error")),
        }
}

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn receive_reply(&mut self, number: u64, body: &Data) -> Result<Step<'p>, Abort> {
        let Some(at) = self.find_call(number) else {
            return self.receive_cancelled_child(number, body);
        };
        if let Data::Error(failure) = body
            && self.backs_off_after(at, failure)?
        {
            return Ok(Step::Continue);
        }
        let call = self.changes.table.calls.remove(at);
        self.changes.replied_call = Some(call.promise);
        self.cancel_timer(call.timer);
        self.check_abandoned(&call)?;
        let is_unknown =
            !call.is_child && !call.is_superseded() && self.record_outcome(&call, body);
        self.close_request(&call, body, is_unknown);
        match body {
            Data::Error(failure) => {
                let code = if call.is_child {
                    codes::CHILD_FAILED.code
                } else {
                    self.call_id(&call)
                        .recall_code(body)
                        .unwrap_or(codes::SERVICE_REFUSED.code)
                };
                // The reply stands for the timer of the call.
                self.machine.state.is_timer_turn |= code == codes::TIMED_OUT.code;
                let error = self.remote_error(failure, code)?;
                self.reject_with_origin(call.promise, error, body)?;
            }
            reply => {
                let reply = self.machine.thaw(reply)?;
                self.machine.settle(call.promise, Ok(reply))?;
            }
        }
        Ok(Step::Continue)
    }

    /// Returns whether the outcome is unknown.
    fn record_outcome(&mut self, call: &Call, reply: &Data) -> bool {
        // An error applies to one attempt. Another attempt of the call may still take effect.
        let was_repeated = call
            .retries
            .as_ref()
            .is_some_and(|retries| retries.attempts > 1);
        let is_in_doubt = is_in_doubt(call, reply, self.machine.semantics);
        if is_in_doubt {
            self.add_doubt(call, None);
        }
        let is_unknown = is_in_doubt || (was_repeated && matches!(reply, Data::Error(_)));
        if is_unknown {
            self.report_in_doubt(call, "got no definite reply");
        } else if let Some(key) = call.key() {
            let has_succeeded = !matches!(reply, Data::Error(_));
            let mut doubts = self.changes.table.doubts.iter();
            // The script cannot have registered an undo because of a reply that it has not seen.
            if has_succeeded && doubts.any(|doubt| doubt.key == key) {
                self.report_in_doubt(call, super::sagas::UNREAD);
            } else {
                self.resolve_step(key, has_succeeded);
            }
        }
        is_unknown
    }

    fn receive_cancelled_child(&mut self, number: u64, end: &Data) -> Result<Step<'p>, Abort> {
        let children = &mut self.changes.table.cancelled_children;
        let Some(at) = children
            .iter()
            .position(|child| child.number == CallId::sequence(number))
        else {
            return self.note(Note::Late);
        };
        let child = children.remove(at);
        // A step undoes a child that has completed.
        let has_undo = !matches!(end, Data::Error(_))
            && self.undoing_step(self.scope_of(child.promise)).is_some();
        self.close_request(&child, end, false);
        if let Some(detail) = child_not_undone(end)
            && !has_undo
        {
            let detail = format!("the child {} {detail}", child.target_name());
            self.report(Unresolved::new(
                UnresolvedKind::NotUndone,
                child.at.line(self.setting.program),
                detail,
            ));
        }
        // After a timeout, the parent continues only now, so that it cannot overtake the child's undos.
        if self.machine.outcome(child.promise).is_none() {
            self.time_out(child.promise, "the child to end")?;
        }
        Ok(Step::Continue)
    }

    pub(super) fn receive_progress(&mut self, number: u64, body: &Data) -> Result<Step<'p>, Abort> {
        let Some(at) = self.find_call(number) else {
            return self.note(Note::Late);
        };
        self.note_stream(at, body);
        let promise = self.changes.table.calls[at].promise;
        Ok(match self.term(promise, wait::FUNCTION) {
            Value::Undefined => Step::Continue,
            function => Step::Callback {
                function,
                arguments: vec![self.machine.thaw(body)?],
                scope: self.scope_of(promise),
            },
        })
    }

    /// Starts the backoff if a failed call should be retried. Returns whether the call will be retried.
    fn backs_off_after(&mut self, at: usize, failure: &ErrorData) -> Result<bool, Abort> {
        let call = &self.changes.table.calls[at];
        let Some(retries) = call.retries.as_deref() else {
            return Ok(false);
        };
        let unless = self.term(call.promise, wait::DETAIL);
        let error = Data::object(failure.properties().clone()).unwrap_or_default();
        let min_delay_ms = retry_after_ms(&error);
        // Without `unless`, the host has already retried a service.
        if (unless.is_undefined() && !is_no_reply(&error)) || min_delay_ms > retries.timeout_ms {
            return Ok(false);
        }
        if !retries.is_backing_off {
            let error = self.remote_error(failure, codes::SERVICE_REFUSED.code)?;
            if !self.starts_backoff(at, Value::Node(error), min_delay_ms)? {
                return Ok(false);
            }
        }
        if let Some(sent) = self.request_mut(self.changes.table.calls[at].number) {
            sent.generation = sent.generation.saturating_add(1);
        }
        // The host has ended the request, so the next attempt is the first of a new one.
        if let Some(request) = &mut self.changes.table.calls[at].request {
            request.options.attempt = 0;
            request.options.may_repeat = true;
        }
        Ok(true)
    }

    /// Starts the backoff if the call has attempts left and `unless` allows a retry.
    fn starts_backoff(
        &mut self,
        at: usize,
        error: Value<'p>,
        min_delay_ms: u64,
    ) -> Result<bool, Abort> {
        let call = &self.changes.table.calls[at];
        let retries = call.retries.as_deref();
        let Some(retries) = retries.filter(|retries| retries.attempts < retries.policy.attempts)
        else {
            return Ok(false);
        };
        let delay_ms = retries.policy.backoff.delay_ms(retries.attempts);
        let unless = self.term(call.promise, wait::DETAIL);
        let timer = call.timer;
        if !unless.is_undefined() && self.test(unless, &[error])? {
            return Ok(false);
        }
        self.cancel_timer(timer);
        let timer = self.set_timer(delay_ms.max(min_delay_ms));
        let call = &mut self.changes.table.calls[at];
        call.timer = Some(timer);
        call.retries
            .iter_mut()
            .for_each(|retries| retries.is_backing_off = true);
        Ok(true)
    }

    /// Withdraws the request of an attempt that has timed out, if the call has `unless`. The shard times all others.
    fn abort_attempt(&mut self, at: usize) {
        let id = self.call_id(&self.changes.table.calls[at]);
        let call = &mut self.changes.table.calls[at];
        if let Some(request) = &mut call.request
            && id.aborts_attempts()
            && request.options.backoff == Some(NEVER)
        {
            request.options.attempt = 0;
            request.options.may_repeat = true;
            self.changes.effects.push(Effect::Send {
                to: call.to.clone(),
                message: Data::Null,
                intent: Intent::Withdraw(id),
            });
        }
    }

    /// Handles the timer of a call: resends after a backoff, starts a backoff, or times out.
    pub(super) fn call_timed_out(&mut self, at: usize) -> Result<(), Abort> {
        let call = &mut self.changes.table.calls[at];
        call.timer = None;
        if let Some(retries) = call
            .retries
            .as_deref_mut()
            .filter(|retries| retries.is_backing_off)
        {
            retries.is_backing_off = false;
            retries.attempts = retries.attempts.saturating_add(1);
            if let Some(request) = &mut call.request {
                request.options.attempt = request.options.attempt.saturating_add(1);
            }
            let message = retries.message.clone();
            let timeout_ms = retries.timeout_ms;
            self.resend(at, message)?;
            self.changes.table.calls[at].timer = Some(self.set_timer(timeout_ms));
            return Ok(());
        }
        if self.times_out_by_recall(at) {
            return Ok(self.recall_after_timeout(at)?);
        }
        self.end_request_span(at, true);
        if self.changes.table.calls[at].retries.is_some() {
            let error = self.timeout_error("a reply")?;
            if self.starts_backoff(at, Value::Node(error), 0)? {
                self.abort_attempt(at);
                return Ok(());
            }
        }
        let call = &self.changes.table.calls[at];
        if call.is_child && self.setting.definition.detaches_children() {
            let call = self.changes.table.calls.remove(at);
            self.add_doubt(&call, None);
            self.close_unanswered(&call);
            let intent = Intent::Withdraw(self.call_id(&call));
            self.changes.effects.push(Effect::Send {
                to: call.to,
                message: Data::Null,
                intent,
            });
            return Ok(self.time_out(call.promise, "the child to end")?);
        }
        let waits_for_undos = self.may_undo(call);
        let awaited = if call.is_child {
            "the child to end".to_owned()
        } else {
            format!("a reply from {}", call.target_name())
        };
        let promise = self.withdraw(at, "timed out");
        if !waits_for_undos {
            self.time_out(promise, &awaited)?;
        }
        Ok(())
    }
}
