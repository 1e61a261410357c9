//! Starts and withdraws `call` and `spawn`. The end of an awaited child is the reply to a call.

use super::Scheduler;
use crate::commands::instruction::Retry;
use crate::commands::options::DEFAULT_CALL_TIMEOUT_MS;
use crate::protocol::{CallId, Effect, Intent, NEVER, RequestOptions, Target, child_key};
use crate::tasks::table::{Call, Location, Request, Retries};
use js::data::value::{NodeId, Value};
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::{promise, wait};
use js::image::{Class, Slot};
use js::machine::standard::Completion;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn call(
        &mut self,
        target: Value<'p>,
        message: Value<'p>,
        options: Value<'p>,
    ) -> Completion<'p> {
        let to = self.target("call", &target)?;
        let options = self.options(
            "call",
            options,
            &["timeout", "otherwise", "retry", "key", "progress", "as"],
        )?;
        let (policy, unless) = self.retry(&options)?;
        let needs_timeout = policy.is_some() || !options.otherwise().is_empty();
        let timeout_ms = self.duration_option(&options, "timeout")?;
        let timeout_ms = timeout_ms.or(needs_timeout.then_some(DEFAULT_CALL_TIMEOUT_MS));
        let progress = options.get("progress").unwrap_or(Value::Undefined);
        if !progress.is_undefined() && !progress.is_function() {
            return Err(self.bad_option("progress", "a function", &progress));
        }
        let message = self.message_for(&to, &message)?;
        self.check_wait_count()?;
        let key = self.request_key(&to, &message, &options, self.changes.calls)?;
        self.note_saga_step(&to, &message, key.as_ref())?;
        let sequence = self.next_call();
        let request = key.map(|key| {
            let now_ms = self.setting.context.now_ms;
            let mut options =
                RequestOptions::new(key.key, key.may_repeat, (timeout_ms, policy), now_ms);
            if unless.is_some() {
                options.backoff = Some(NEVER);
            }
            Box::new(Request {
                hash: key.hash,
                options,
                is_superseded: false,
            })
        });
        let terms = [options.otherwise(), progress.into(), unless.into()];
        let mut call = self.new_call(
            CallId::with_flags(sequence, policy.is_some(), true),
            to,
            terms,
        )?;
        if policy.is_some() && self.setting.program.edition().aborts_timed_out_attempts() {
            call.number |= CallId::ABORTS_ATTEMPTS;
        }
        call.request = request;
        call.retries = policy.zip(timeout_ms).map(|retry| retries(retry, &message));
        self.emit(self.request_effect(&call, message))?;
        Ok(self.open_call(call, timeout_ms))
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
            intent: request.map_or(Intent::Ask(id), |request| {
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
        let (program, identity) = (self.setting.program, &self.setting.core.identity);
        let definition = match worker {
            Value::Frozen(Data::Address(address)) if address.key.is_none() => {
                program.worker(&address.name)
            }
            _ => None,
        };
        let Some(definition) = definition.filter(|definition| !definition.options.reactive) else {
            return Err(self.bad_argument(
                "spawn",
                "a worker that `act` has returned in this program",
                &worker,
            ));
        };
        let options = self.options(
            "spawn",
            options,
            &["watch", "result", "timeout", "otherwise"],
        )?;
        let (watch, is_awaited) = (
            self.flag(&options, "watch")?,
            self.flag(&options, "result")?,
        );
        let timeout_ms = self.timeout(&options)?;
        if (watch && is_awaited) || (timeout_ms.is_some() && !is_awaited) {
            let message = "`spawn` takes either `watch`, or `result` with an optional `timeout`";
            return Err(self.machine.coded_error(js::codes::BAD_OPTION, message));
        }
        let (config, outbox) = match config {
            Value::Frozen(Data::Address(outbox)) => (Data::Undefined, &**outbox),
            Value::Undefined => (Data::Undefined, &identity.address),
            config => (
                self.copy_for(Some(&definition.name), &config)?,
                &identity.address,
            ),
        };
        let child = Address::keyed(
            definition.name.clone(),
            child_key(&identity.run, self.changes.spawns),
        );
        self.changes.spawns += 1;
        let mut call = None;
        if is_awaited {
            self.check_wait_count()?;
            let (number, to) = (self.next_call(), Target::Address(child.clone()));
            let terms = [options.otherwise(), Slot::Undefined, Slot::Undefined];
            call = Some(Call {
                is_child: true,
                ..self.new_call(number, to, terms)?
            });
        }
        self.emit(Effect::Spawn {
            child: child.clone(),
            worker: definition.name.clone(),
            config,
            outbox: Some(outbox.clone()),
            watch,
            call: call.as_ref().map(|call| self.call_id(call)),
        })?;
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
    pub(super) fn call_of(&self, promise: NodeId) -> Option<usize> {
        self.find_call(self.term(promise, wait::SEQUENCE).as_number()? as u64)
    }

    pub(super) fn scope_of(&self, promise: NodeId) -> Option<NodeId> {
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
    pub(super) fn withdraw(&mut self, at: usize, reason: &str) -> NodeId {
        let mut call = self.changes.table.calls.remove(at);
        self.cancel_timer(call.timer.take());
        let promise = call.promise;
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
}

fn retries((policy, timeout_ms): (Retry, u64), message: &Data) -> Box<Retries> {
    Box::new(Retries {
        policy,
        timeout_ms,
        message: message.clone(),
        attempts: 1,
        is_backing_off: false,
    })
}
