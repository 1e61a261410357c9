//! Passes the messages of a class worker to its methods, and replies with their results.

use super::{Abort, Scheduler, Setting, Step};
use crate::commands::instruction::ClassOptions;
use crate::protocol::{CallId, End, FailedMessage, reserved};
use crate::spans::{Operation, type_of};
use crate::tasks::table::{Caller, Handler};
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::Trap;
use js::image::layout::scope;
use js::image::{Class, Flags, Intrinsic};
use js::machine::Machine;
use js::machine::standard::Completion;
use js::text::{Text, closest};

type Outcome<'p> = Result<Value<'p>, Value<'p>>;

/// The method that is the body of a workflow. No message can name it.
pub(in crate::tasks) const RUN: &str = "run";

/// Calls one of the functions that `runtime/api` defines for the scheduler.
pub(super) fn call_runtime<'p>(
    machine: &mut Machine<'p>,
    name: &str,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let function = machine.get(Intrinsic::Runtime.id(), name)?;
    machine.call(&function, arguments)
}

/// A call of a handler that is about to start.
pub(super) struct Invocation<'p> {
    name: Text,
    instance: HeapId,
    arguments: smallvec::SmallVec<[Value<'p>; 4]>,
    scope: HeapId,
    caller: Option<Caller>,
    /// The sender and the message, if there is no caller.
    message: Option<(Option<Address>, Data)>,
    is_exclusive: bool,
    /// The message's property `schedule`. The runtime then checks the arguments and calls the method.
    schedule: Option<Value<'p>>,
    /// The function of the runtime that does so.
    entry_point: &'static str,
}

impl<'p> Invocation<'p> {
    pub(super) fn of_run(instance: HeapId, input: Value<'p>, scope: HeapId) -> Invocation<'p> {
        Invocation {
            name: RUN.into(),
            instance,
            arguments: smallvec::smallvec![input],
            scope,
            caller: None,
            message: None,
            is_exclusive: false,
            schedule: Some(Value::Undefined),
            entry_point: "handle",
        }
    }

    pub(super) fn call(&self, machine: &mut Machine<'p>) -> Result<Outcome<'p>, Trap> {
        let result = machine.in_scope(Some(self.scope), |machine| {
            if let Some(schedule) = self.schedule {
                let name = machine.text(self.name.clone());
                let mut all = smallvec::SmallVec::<[_; 6]>::from_slice(&[
                    Value::Node(self.instance),
                    name,
                    schedule,
                ]);
                all.extend_from_slice(&self.arguments);
                return call_runtime(machine, self.entry_point, &all);
            }
            let method = machine.get(self.instance, self.name.clone())?;
            machine.call_with_receiver(&method, &Value::Node(self.instance), &self.arguments)
        });
        machine.caught(result)
    }
}

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn dispatch(
        &mut self,
        class: &ClassOptions,
        body: &Data,
        mut sender: Option<Address>,
        call: Option<CallId>,
    ) -> Result<Step<'p>, Abort> {
        let name = body.property("type").and_then(Data::as_text);
        let is_in =
            |names: &[String]| name.is_some_and(|name| names.iter().any(|known| *name == **known));
        let is_exclusive = !is_in(&class.concurrent);
        let table = &self.changes.table;
        // The shard answers a request for the result from the mailbox, once the run has ended.
        if table.ending.is_some()
            || self.is_deleting()
            || self.is_finishing()
            || (self.setting.is_workflow() && name.is_some_and(|name| *name == *reserved::RESULT))
            || (is_exclusive && table.handlers.iter().any(|handler| handler.is_exclusive))
        {
            return Err(Abort::Deferred);
        }
        if self.take_cancelled_call(call) {
            return self.note(crate::protocol::Note::Late);
        }
        let scope = self.new_scope(scope::HANDLER)?;
        self.changes.handler_without_space = self.has_ledger().then_some(scope);
        self.changes.new_handler = Some(scope);
        if let Some(user) = reserved::user_of(body) {
            let user = self.machine.text(user.to_json().as_str());
            self.machine.set_field(scope, scope::USER, user);
        }
        let arguments = self.arguments_of(body, sender.as_ref())?;
        let caller = match (
            call,
            sender.take_if(|_| call.is_some_and(|call| call.run != CallId::CLIENT.run)),
        ) {
            (Some(CallId::WAITING_CLIENT), _) => self.setting.context.input.map(Caller::Client),
            (Some(call), Some(sender)) if call != CallId::CLIENT && !call.is_one_way() => {
                Some(Caller::Worker(call, sender))
            }
            _ => None,
        };
        self.begin_handler_span(scope, body, || Operation::Handler {
            // A client can send any name, and the names of spans must be few.
            name: type_of(body).filter(|_| is_in(&class.handlers)),
            is_call: caller.is_some(),
        });
        let Some(name) = name.filter(|_| is_in(&class.handlers)) else {
            let error = self.no_handler(class, name)?;
            return Err(self.refusal("(unknown)", caller, &error)?);
        };
        if let Some(problem) = self.missing_argument(name, arguments.len(), body) {
            let error = self.unfit_message(&problem)?;
            return Err(self.refusal(&name.to_string_lossy(), caller, &error)?);
        }
        let schedule = self.schedule_of(body, sender.as_ref())?;
        Ok(Step::Handle(Invocation {
            schedule,
            name: name.clone(),
            instance: self.changes.root,
            arguments,
            scope,
            message: caller
                .is_none()
                .then(|| (sender, self.accept_one_way(body))),
            entry_point: self.entry_point()?,
            caller,
            is_exclusive,
        }))
    }

    /// Returns the `args` of a message, or else the message itself as the only argument.
    fn arguments_of(
        &mut self,
        body: &Data,
        sender: Option<&Address>,
    ) -> Result<smallvec::SmallVec<[Value<'p>; 4]>, Trap> {
        let mut arguments = smallvec::SmallVec::new();
        if let Some(Data::Array(given)) = body.property("args") {
            for argument in given.items() {
                arguments.push(self.machine.thaw(argument)?);
            }
        } else {
            let own = self
                .accounts_for_methods()
                .then(|| reserved::without_progress(body));
            arguments.push(self.machine.thaw(own.as_ref().unwrap_or(body))?);
            self.attach_sender(&arguments[0], sender, None)?;
        }
        Ok(arguments)
    }

    /// Returns the property `schedule`. A due time is not validated, so only the actor itself can send one.
    fn schedule_of(
        &mut self,
        body: &Data,
        sender: Option<&Address>,
    ) -> Result<Option<Value<'p>>, Abort> {
        if !self.rules().has_workflows() {
            return Ok(None);
        }
        let is_trusted = sender == Some(&self.setting.core.identity.address)
            || !self.setting.context.semantics.retries_due_times();
        let tick = body.property("schedule").filter(|_| is_trusted);
        Ok(Some(self.machine.thaw(tick.unwrap_or(&Data::Undefined))?))
    }

    /// Implements the operation `user`.
    pub(super) fn current_user(&mut self) -> Value<'p> {
        match self.handler_of(self.machine.state.scope) {
            Some(handler) => self.machine.field(handler, scope::USER),
            None => Value::Undefined,
        }
    }

    /// Implements the operation `signature`.
    pub(super) fn signature_of(&mut self, method: &str) -> Value<'p> {
        let interface = self
            .setting
            .program
            .interface(&self.setting.definition.name);
        match interface.and_then(|it| it.method(method)) {
            Some(signature) => self.machine.text(&**signature.text()),
            None => Value::Undefined,
        }
    }

    /// Implements the operation `isGetter`. The worker is given by its name or its address.
    pub(super) fn is_getter(&self, worker: Value<'p>, name: &String) -> bool {
        let program = self.setting.program;
        let definition = match (worker, worker.as_text()) {
            (Value::Frozen(Data::Address(address)), _) => program.worker(&address.name),
            (_, text) => text.and_then(|text| program.worker(&text.to_string())),
        };
        let class = definition.and_then(|it| it.class());
        class.is_some_and(|class| class.getters.contains(name))
    }

    /// Implements the operation `parameterCount`.
    pub(super) fn parameter_count(&self, method: &str) -> Value<'p> {
        let Setting {
            program,
            definition,
            ..
        } = self.setting;
        let signature = program
            .interface(&definition.name)
            .and_then(|it| it.method(method));
        match signature.filter(|it| !it.text().contains("...")) {
            Some(signature) => Value::number(signature.count() as f64),
            None => Value::Undefined,
        }
    }

    /// Implements the operation `formerMethods`: the names that a method has had, separated by spaces.
    pub(super) fn former_methods(&mut self, method: &str) -> Value<'p> {
        let mut names: Vec<&str> = Vec::new();
        if let Some(own) = self
            .setting
            .program
            .interface(&self.setting.definition.name)
        {
            let renames = own
                .renames()
                .filter(|(old, new)| *new == method && own.method(old).is_none());
            names.extend(renames.map(|(old, _)| old));
        }
        let names = names.join(" ");
        self.machine.text(names.as_str())
    }

    /// Returns whether the texts of errors speak of workflows and methods.
    pub(super) fn uses_workflow_terms(&self) -> bool {
        self.rules().has_workflows() && self.machine.semantics.uses_workflow_terms()
    }

    fn no_handler(&mut self, class: &ClassOptions, name: Option<&Text>) -> Result<Value<'p>, Trap> {
        let worker = &self.setting.definition.name;
        let name = name.map(|name| name.slice(0, 100).to_string());
        let term = if self.uses_workflow_terms() {
            "method"
        } else {
            "handler"
        };
        let problem = match &name {
            Some(name)
                if name == crate::protocol::reserved::START && self.uses_workflow_terms() =>
            {
                format!("`{worker}` is an actor, so it cannot be started")
            }
            Some(name) => format!("`{worker}` has no {term} `{name}`"),
            None => format!("a message to `{worker}` needs a `type` that names a {term}"),
        };
        let guess = name
            .as_deref()
            .and_then(|name| closest(name, class.handlers.iter().map(String::as_str)));
        let guess = guess
            .map(|guess| format!("did you mean `{guess}`? "))
            .unwrap_or_default();
        let known = if class.handlers.is_empty() {
            "it has no public methods".to_owned()
        } else {
            format!("its {term}s are `{}`", class.handlers.join("`, `"))
        };
        self.unfit_message(&format!("{problem}; {guess}{known}"))
    }

    /// Describes a call that would run its method with `undefined` in place of a required argument.
    fn missing_argument(&self, method: &Text, count: usize, body: &Data) -> Option<String> {
        // The runtime adds the due time to the arguments of a schedule.
        if !self.machine.state.is_strict || body.property("schedule").is_some() {
            return None;
        }
        let worker = &self.setting.definition.name;
        let interface = self.setting.program.interface(worker)?;
        let signature = interface.method(method.as_ascii()?)?;
        let missing = signature.missing_parameter(count)?;
        Some(format!(
            "the call of `{worker}.{signature}` has no argument for `{missing}`"
        ))
    }

    fn unfit_message(&mut self, problem: &str) -> Result<Value<'p>, Trap> {
        let error = self.coded(codes::NO_HANDLER.code, problem);
        self.set_property(error, "passing", &Data::Boolean(false))?;
        Ok(Value::Node(error))
    }

    /// Undoes the first turn of a handler. Without a caller, its message becomes a dead letter.
    pub(super) fn refusal(
        &mut self,
        name: &str,
        caller: Option<Caller>,
        error: &Value<'p>,
    ) -> Result<Abort, Trap> {
        let Some(caller) = caller else {
            return Ok(Abort::Failure(self.machine.uncaught(error).into()));
        };
        let note = self.failure_note(name, error, None);
        Ok(Abort::Refusal(Box::new((
            caller,
            self.error_reply(error, true)?,
            note,
        ))))
    }

    /// Takes the result of calling a handler, which is a promise if the handler continues.
    pub(super) fn begin_handler(
        &mut self,
        invocation: Invocation<'p>,
        mut outcome: Outcome<'p>,
    ) -> Result<(), Abort> {
        let Invocation {
            name,
            scope,
            caller,
            message,
            is_exclusive,
            ..
        } = invocation;
        if let Some(promise) = outcome
            .ok()
            .and_then(|result| self.machine.node_of(&result, Class::Promise))
        {
            let node = self.machine.node_mut(promise);
            node.set_flag(Flags::HANDLED, true);
            let is_run = self.setting.is_workflow() && name == *RUN;
            let Some(settled) = self.machine.outcome(promise).filter(|_| !is_run) else {
                self.check_wait_count()?;
                // A promise of its own makes the handler a listener, and keeps it apart from others with this result.
                let own = self.machine.new_promise()?;
                let capability = js::machine::standard::Capability {
                    promise: own,
                    functions: None,
                };
                self.machine
                    .then(promise, [Value::Undefined; 2], Some(&capability))?;
                let node = self.machine.node_mut(own);
                node.set_flag(Flags::HANDLED, true);
                node.set_flag(Flags::TRACKED, true);
                self.changes.table.handlers.push(Handler {
                    name: name.to_string(),
                    promise: own,
                    scope,
                    caller,
                    is_exclusive,
                });
                if let Some((sender, body)) = message {
                    self.keep_message(scope, sender, body);
                }
                return Ok(());
            };
            outcome = settled;
        }
        if let Some((sender, body)) = message
            && self.changes.methods.keeps_changes
        {
            self.keep_message(scope, sender, body);
        }
        self.answer(&name, scope, caller, outcome)
    }

    pub(super) fn finish_handler(&mut self, promise: HeapId) -> Result<(), Abort> {
        let handlers = &self.changes.table.handlers;
        let found = handlers
            .iter()
            .position(|handler| handler.promise == promise);
        let Some((at, outcome)) = found.zip(self.machine.outcome(promise)) else {
            return Ok(());
        };
        if self.is_run(&self.changes.table.handlers[at].name) {
            return Ok(());
        }
        let handler = self.changes.table.handlers.remove(at);
        self.changes.has_finished_handler = true;
        self.answer(&handler.name, handler.scope, handler.caller, outcome)
    }

    fn answer(
        &mut self,
        name: &dyn ToString,
        scope: HeapId,
        caller: Option<Caller>,
        outcome: Outcome<'p>,
    ) -> Result<(), Abort> {
        let is_first_turn = self
            .changes
            .new_handler
            .take_if(|new| *new == scope)
            .is_some();
        let keeps_changes = self.changes.methods.keeps_changes
            && outcome.is_err_and(|error| !self.machine.is_engine_error(&error));
        let is_rolled_back = is_first_turn && !keeps_changes;
        let message = self.take_message(scope);
        let reply = match outcome {
            Ok(_) if caller.is_none() => {
                self.confirm_deletion(scope);
                self.end_span(Some(scope), None);
                return Ok(());
            }
            Ok(result) => {
                let reply = self.reply_for(caller.as_ref(), &result);
                self.machine.caught(reply)?
            }
            Err(error) => Err(error),
        };
        // In a stored program, `keepChanges` also keeps a deletion.
        if reply.is_ok() || (is_first_turn && keeps_changes && !self.changes.methods.has_failed) {
            self.confirm_deletion(scope);
        }
        self.end_span(Some(scope), reply.as_ref().err());
        if let (Err(error), false) = (&reply, is_rolled_back) {
            self.note_failure(&name.to_string(), scope, error, message)?;
            if matches!(caller, Some(Caller::Worker(..))) {
                self.mark_partial(Some(scope), error)?;
            }
        }
        let reply = match (reply, &caller) {
            (Ok(reply), _) => reply,
            (Err(error), _) if is_rolled_back => {
                return Err(self.refusal(&name.to_string(), caller, &error)?);
            }
            (Err(error), Some(_)) => self.error_reply(&error, false)?,
            (Err(error), None) => {
                // The rejection of a promise without a listener reaches the logs, the metrics and tests.
                let unhandled = self.machine.new_promise()?;
                if self.machine.state.is_strict {
                    self.changes.method_failures.push(unhandled);
                }
                return Ok(self.machine.settle(unhandled, Err(error))?);
            }
        };
        Ok(caller.map_or(Ok(()), |caller| {
            self.emit(super::messages::reply_effect(caller, reply))
        })?)
    }

    /// Reports the error of a handler whose changes remain.
    fn note_failure(
        &mut self,
        name: &str,
        scope: HeapId,
        error: &Value<'p>,
        mut message: Option<FailedMessage>,
    ) -> Result<(), Abort> {
        // In a workflow or an actor, the runtime has decided that the caller should get this error.
        if self.rules().has_workflows() {
            self.changes.answered_error = error.as_node();
        } else {
            self.check_bug(error)?;
        }
        self.report_committed_saga(Some(scope));
        if let Some(message) = &mut message {
            self.attach_progress(scope, message)?;
        }
        let note = self.failure_note(name, error, message);
        self.changes.notes.extend(note);
        Ok(())
    }

    /// Fails a handler that would block all others for ever.
    pub(super) fn fail_stuck_handler(&mut self) -> Result<Step<'p>, Abort> {
        let is_alone = self
            .setting
            .class
            .is_some_and(|class| class.concurrent.is_empty());
        match self.changes.table.handlers.first() {
            Some(&Handler { promise, .. }) if is_alone && !self.can_wake_method() => {
                let error = self.stuck_error(promise);
                self.machine.settle(promise, Err(error))?;
                Ok(Step::Continue)
            }
            _ => Ok(Step::End(End::Waiting)),
        }
    }
}
