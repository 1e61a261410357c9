//! Starts and withdraws `call` and `spawn`. The end of an awaited child is the reply to a call.

use super::Scheduler;
use super::keys::{Outgoing, Repeat, RequestKey};
use super::requests::Label;
use crate::commands::instruction::Retry;
use crate::commands::options::{DEFAULT_BACKOFF, DEFAULT_CALL_TIMEOUT_MS};
use crate::protocol::{CallId, Effect, Intent, NEVER, RequestOptions, Target, child_key};
use crate::tasks::table::{Call, Link, Location, Request, RequestOutcome, Retries};
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::{promise, wait};
use js::image::{Class, Slot};
use js::machine::standard::Completion;
use js::semantics::Semantics;

/// Returns the options of `call` in a stored async `act`.
fn known_options(semantics: Semantics) -> &'static [&'static str] {
    if semantics.shares_services() {
        &[
            "timeout",
            "otherwise",
            "retry",
            "key",
            "progress",
            "as",
            "priority",
        ]
    } else {
        &["timeout", "otherwise", "retry", "key", "progress", "as"]
    }
}

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn call(
        &mut self,
        target: Value<'p>,
        message: Value<'p>,
        options: Value<'p>,
    ) -> Completion<'p> {
        let to = self.target("call", &target)?;
        let known = known_options(self.machine.semantics);
        let (options, recorded) = self.request_options("call", options, known)?;
        let (policy, unless) = self.retry(&options)?;
        let policy = policy.or_else(|| self.policy_in_step(&to));
        let needs_timeout = policy.is_some() || !options.otherwise().is_empty();
        let timeout_ms = self.duration_option(&options, "timeout")?;
        let timeout_ms = timeout_ms.or(needs_timeout.then_some(DEFAULT_CALL_TIMEOUT_MS));
        let progress = options.get("progress").unwrap_or(Value::Undefined);
        if !progress.is_undefined() && !progress.is_function() {
            return Err(self.bad_option("progress", "a function", &progress));
        }
        let mut message = self.message_for(&to, &message)?;
        self.check_wait_count()?;
        let outgoing = Outgoing {
            message: &mut message,
            explicit: self.key_option(&options)?,
            awaits_reply: true,
            has_retry: policy.is_some(),
            timeout_ms,
            recorded,
        };
        let sends = options
            .get("sends")
            .and_then(|it| it.as_number())
            .map_or(0, |it| it as u8);
        let flags = self.call_flags(&options)? | u64::from(sends) << CallId::EARLIER_SENDS_SHIFT;
        let prepared = self.prepare_request(&to, outgoing)?;
        self.note_saga_step(&to, &message, prepared.key.as_ref())?;
        let sequence = self.next_call();
        let mut request = (prepared.key.as_ref())
            .map(|key| self.new_request(key, (timeout_ms, policy), unless.is_some()));
        // The runtime has decided to make this attempt, and the node would refuse it as a repetition.
        if flags & CallId::AT_MOST_ONCE != 0 && self.machine.semantics.stops_at_requests() {
            request
                .iter_mut()
                .for_each(|it| it.options.may_repeat = false);
        }
        // The retry of a detached call sends it again, which the called worker must recognise.
        let may_be_resent = prepared.is_recorded
            && request.is_none()
            && (timeout_ms.is_some() || self.is_retried(self.machine.state.scope));
        let terms = [options.otherwise(), progress.into(), unless.into()];
        let mut call = self.new_call(
            CallId::with_flags(sequence, policy.is_some() || may_be_resent, true) | flags,
            to,
            terms,
        )?;
        if policy.is_some() && self.setting.program.rules().aborts_timed_out_attempts() {
            call.number |= CallId::ABORTS_ATTEMPTS;
        }
        if request.is_some() && self.records_releases() {
            call.number |= CallId::RECORDS_RELEASE;
        }
        call.request = request;
        call.retries = policy
            .zip(timeout_ms)
            .map(|retry| self.retries(retry, &message));
        if let Some(repeat) = prepared.repeat {
            return self.repeat_call(call, repeat, message, timeout_ms);
        }
        self.emit_request(self.request_effect(&call, message), prepared.label)?;
        Ok(self.open_call(call, timeout_ms))
    }

    fn retries(&self, (policy, timeout_ms): (Retry, u64), message: &Data) -> Box<Retries> {
        let is_dropped = policy.attempts == 1 && self.machine.semantics.drops_unrepeated_messages();
        Box::new(Retries {
            policy,
            timeout_ms,
            message: if is_dropped {
                Data::Null
            } else {
                message.clone()
            },
            attempts: 1,
            is_backing_off: false,
        })
    }

    /// Leaves the retries of a service to a step that has `retry`. Otherwise the host would retry for a day.
    fn policy_in_step(&self, to: &Target) -> Option<Retry> {
        let is_service = || matches!(to, Target::Address(to) if self.may_be_service(to));
        (self.current_step()?.has_retry && is_service()).then_some(Retry {
            attempts: 1,
            backoff: DEFAULT_BACKOFF,
        })
    }

    fn new_request(
        &self,
        key: &RequestKey,
        limits: (Option<u64>, Option<Retry>),
        has_unless: bool,
    ) -> Box<Request> {
        let now_ms = self.setting.context.now_ms;
        let mut options = RequestOptions::new(
            key.key,
            key.may_repeat || self.repeats_cause(),
            limits,
            now_ms,
        );
        if has_unless {
            options.backoff = Some(NEVER);
        }
        Box::new(Request {
            hash: key.hash,
            options,
            is_superseded: false,
        })
    }

    /// Gives a call to a worker or child the reply of the earlier call that it repeats.
    fn repeat_call(
        &mut self,
        mut call: Call,
        repeat: Repeat,
        message: Data,
        timeout_ms: Option<u64>,
    ) -> Completion<'p> {
        let promise = Value::Node(call.promise);
        let at = match repeat {
            Repeat::Answered(reply) => {
                let reply = self.machine.thaw(&reply)?;
                return self
                    .machine
                    .settle(call.promise, Ok(reply))
                    .map(|()| promise);
            }
            Repeat::Open(at) => at,
        };
        let earlier = self.changes.table.calls[at].clone();
        if let Some(terms) = self.machine.field(call.promise, promise::WAIT).as_node() {
            let sequence = CallId::sequence(earlier.number) as f64;
            self.machine.set_field(terms, wait::SEQUENCE, sequence);
        }
        if self.machine.has_listener(earlier.promise) {
            self.machine.resolve_promise(earlier.promise, promise)?;
        }
        self.cancel_timer(earlier.timer);
        call.timer = timeout_ms.map(|timeout_ms| self.set_timer(timeout_ms));
        let is_deduplicated = self.call_id(&earlier).is_retried();
        call.retries.take_if(|_| !is_deduplicated);
        call.number = earlier.number;
        call.to = earlier.to;
        self.changes.table.calls[at] = call;
        if is_deduplicated {
            self.resend(at, message)?;
        }
        Ok(promise)
    }

    /// Sends the request of an open call again.
    pub(super) fn resend(&mut self, at: usize, message: Data) -> Result<(), Trap> {
        let call = &self.changes.table.calls[at];
        let sent = self.request_of(call).filter(|_| call.request.is_none());
        let label = Label {
            cause: sent.map(|sent| sent.cause()),
            ..Label::default()
        };
        let scope = self.machine.state.scope.or(self.scope_of(call.promise));
        self.emit_request_in(scope, self.request_effect(call, message), label)
    }

    /// `terms` are the slots from [`wait::OTHERWISE`] to [`wait::DETAIL`].
    fn new_call(&mut self, number: u64, to: Target, terms: [Slot; 3]) -> Result<Call, Trap> {
        let [otherwise, progress, unless] = terms;
        let sequence = Slot::Number(CallId::sequence(number) as f64);
        let terms = [Slot::Undefined, otherwise, progress, unless, sequence];
        Ok(Call {
            number,
            promise: self.new_wait(wait::CALL, terms)?,
            to,
            is_child: false,
            at: self.location(),
            timer: None,
            retries: None,
            request: None,
        })
    }

    fn open_call(&mut self, mut call: Call, timeout_ms: Option<u64>) -> Value<'p> {
        call.timer = timeout_ms.map(|timeout_ms| self.set_timer(timeout_ms));
        let promise = Value::Node(call.promise);
        self.changes.table.calls.push(call);
        promise
    }

    /// Returns the position in the script's own code that has led to the current API call.
    pub(super) fn location(&self) -> Location {
        Location::Offset(
            self.machine
                .script_offset()
                .unwrap_or(self.setting.definition.span.start),
        )
    }

    pub(super) fn call_id(&self, call: &Call) -> CallId {
        CallId {
            run: self.setting.core.identity.run,
            number: call.number,
        }
    }

    pub(super) fn request_effect(&self, call: &Call, message: Data) -> Effect {
        let id = self.call_id(call);
        let request = call.request.as_ref();
        Effect::Send {
            to: call.to.clone(),
            message,
            intent: request.map_or(Intent::Call(id), |request| {
                Intent::Request(id, request.options)
            }),
        }
    }

    pub(super) fn spawn(
        &mut self,
        worker: Value<'p>,
        config: Value<'p>,
        options: Value<'p>,
    ) -> Completion<'p> {
        let program = self.setting.program;
        let identity = &self.setting.core.identity;
        let definition = match worker {
            Value::Frozen(Data::Address(address)) if address.key.is_none() => {
                program.worker(&address.name)
            }
            _ => None,
        };
        let Some(definition) = definition.filter(|definition| !definition.options.reactive) else {
            let expected = if self.uses_workflow_terms() {
                "a workflow of this program"
            } else {
                "a worker that `act` has returned in this program"
            };
            return Err(self.bad_argument("spawn", expected, &worker));
        };
        let (options, recorded) = self.request_options(
            "spawn",
            options,
            &["watch", "result", "timeout", "otherwise"],
        )?;
        let watch = self.flag(&options, "watch")?;
        let is_awaited = self.flag(&options, "result")?;
        let timeout_ms = self.timeout(&options)?;
        if (watch && is_awaited) || (timeout_ms.is_some() && !is_awaited) {
            let message = "`spawn` takes either `watch`, or `result` with an optional `timeout`";
            return Err(self.machine.coded_error(js::codes::BAD_OPTION, message));
        }
        let (mut config, outbox) = match config {
            Value::Frozen(Data::Address(outbox)) => (Data::Undefined, &**outbox),
            Value::Undefined => (Data::Undefined, &identity.address),
            config => (
                self.copy_for(Some(&definition.name), &config)?,
                &identity.address,
            ),
        };
        let result = is_awaited.then(|| (options.otherwise(), timeout_ms));
        let request = Outgoing {
            message: &mut config,
            explicit: self.key_option(&options)?,
            awaits_reply: is_awaited,
            has_retry: false,
            timeout_ms: None,
            recorded,
        };
        self.start_child(&definition.name, request, outbox, watch, result)
    }

    /// `result` is set if the child is awaited, and holds its options `otherwise` and `timeout`.
    fn start_child(
        &mut self,
        worker: &str,
        request: Outgoing<'_>,
        outbox: &Address,
        watch: bool,
        result: Option<(Slot, Option<u64>)>,
    ) -> Completion<'p> {
        let message = request.message;
        let request = Outgoing {
            message: &mut *message,
            ..request
        };
        // Equal children are equal requests, whichever key each gets.
        let any_child = Target::Address(Address::keyed(worker, "~"));
        let prepared = self.prepare_request(&any_child, request)?;
        let config = std::mem::take(message);
        let key = child_key(&self.setting.core.identity.run, self.changes.spawns);
        let child = Address::keyed(worker, key);
        self.changes.spawns += 1;
        let mut call = None;
        let mut timeout_ms = None;
        if let Some((otherwise, timeout)) = result {
            self.check_wait_count()?;
            let number = self.next_call();
            let to = Target::Address(child.clone());
            let terms = [otherwise, Slot::Undefined, Slot::Undefined];
            let new = Call {
                is_child: true,
                ..self.new_call(number, to, terms)?
            };
            if let Some(repeat) = prepared.repeat {
                return self.repeat_call(new, repeat, config, timeout);
            }
            call = Some(new);
            timeout_ms = timeout;
        } else if prepared.is_recorded {
            let number = self.next_call();
            if let Some(Repeat::Answered(earlier)) = prepared.repeat {
                return Ok(self.machine.value(earlier));
            }
            if let Some(sent) = self.request_mut(number) {
                sent.reply = Some(Data::from(child.clone()));
            }
        }
        let effect = Effect::Spawn {
            child: child.clone(),
            worker: worker.to_owned(),
            config,
            outbox: Some(outbox.clone()),
            watch,
            call: call.as_ref().map(|call| self.call_id(call)),
        };
        self.emit_request(effect, prepared.label)?;
        Ok(match call {
            Some(call) => self.open_call(call, timeout_ms),
            None => self.machine.value(Data::from(child)),
        })
    }

    /// Returns the position of an open call in the table.
    pub(super) fn find_call(&self, number: u64) -> Option<usize> {
        let calls = &self.changes.table.calls;
        calls.find_sorted(&CallId::sequence(number), |call| {
            CallId::sequence(call.number)
        })
    }

    /// Returns the position of the open call that a promise stands for.
    pub(super) fn call_of(&self, promise: HeapId) -> Option<usize> {
        self.find_call(self.term(promise, wait::SEQUENCE).as_number()? as u64)
    }

    pub(super) fn scope_of(&self, promise: HeapId) -> Option<HeapId> {
        self.term(promise, wait::SCOPE).as_node()
    }

    /// Makes `derived` stand for the same call as `call`, so that the call is in doubt if `derived` loses a race.
    pub(super) fn link_call(&mut self, call: Value<'p>, derived: Value<'p>) -> Value<'p> {
        let promises = [call, derived].map(|value| self.machine.node_of(&value, Class::Promise));
        if let [Some(call), Some(derived)] = promises {
            let terms = self.machine.field(call, promise::WAIT);
            self.machine.set_field(derived, promise::WAIT, terms);
        }
        derived
    }

    pub(super) fn abort_call(&mut self, promise: Value<'p>, reason: Value<'p>) -> Result<(), Trap> {
        let Some(at) = promise.as_node().and_then(|promise| self.call_of(promise)) else {
            return Ok(());
        };
        let promise = self.withdraw(at, "was aborted");
        self.machine.settle(promise, Err(reason))
    }

    /// Returns whether a call awaits a child that may have steps to undo.
    pub(super) fn may_undo(&self, call: &Call) -> bool {
        let child = call.address().filter(|_| call.is_child);
        child.is_some_and(|child| self.setting.program.may_undo(&child.name))
    }

    /// Stops waiting for a call or child, and returns its promise.
    pub(super) fn withdraw(&mut self, at: usize, reason: &str) -> HeapId {
        // The run waits for the undos of a child, whose reply ends the span.
        if !self.may_undo(&self.changes.table.calls[at]) {
            self.end_request_span(at, false);
        }
        if self.detach_call(at) {
            return self.changes.table.calls[at].promise;
        }
        let mut call = self.changes.table.calls.remove(at);
        self.cancel_timer(call.timer.take());
        let promise = call.promise;
        if call.is_child {
            // A retry starts another child, whose requests have the same keys.
            self.add_doubt(&call, None);
        }
        if let Some(target) = call.address().filter(|_| self.may_undo(&call)).cloned() {
            self.changes.effects.push(Effect::Cancel {
                target,
                within_ms: None,
            });
            self.changes.table.cancelled_children.push(call);
            return promise;
        }
        if !call.is_child && !call.is_superseded() {
            self.add_doubt(&call, None);
            self.report_in_doubt(&call, reason);
        }
        self.close_unanswered(&call);
        if call.is_child || call.request.is_some() {
            let intent = Intent::Withdraw(self.call_id(&call));
            self.changes.effects.push(Effect::Send {
                to: call.to,
                message: Data::Null,
                intent,
            });
        }
        promise
    }

    pub(super) fn close_unanswered(&mut self, call: &Call) {
        self.changes.must_prune = true;
        if let Some(sent) = self.request_mut(call.number) {
            sent.link = Link::Closed;
            // A child reports its own open calls.
            if call.is_child {
                sent.outcome = RequestOutcome::Cancelled;
            }
        }
    }
}
