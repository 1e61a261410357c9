//! `receive`, `sleep`, `until` and `waitForValue`.
//!
//! Such a wait is a promise that carries its terms. It is in the table, and has its timer and subscription, only while
//! the promise has a listener. So a wait that has lost a `Promise.race` takes no message, and the collector can free it.

use std::mem;

use super::options::Options;
use super::{Abort, Scheduler, Step};
use crate::commands::instruction::Instruction;
use crate::protocol::{CallId, Effect, Note};
use crate::reactive::{
    Source, SourceUpdate, SourceValue, copy_source, source_failure, subscription,
};
use crate::spans::{Ending, type_of};
use crate::tasks::table::OpenWait;
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::error::{ScriptError, Trap};
use js::image::layout::{promise, wait};
use js::image::{Class, HeapNode, Slot};
use js::limits::WAITS_MAX;
use js::machine::standard::Completion;
use js::machine::{Machine, is_truthy};

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn receive(&mut self, predicate: Value<'p>, options: Value<'p>) -> Completion<'p> {
        if self.setting.class.is_some() {
            let message = "a class cannot use `receive`, because its methods get all messages; \
                           set a field in a `concurrent` method and wait for it with `until`";
            return Err(self.machine.coded_error(codes::STAGE, message));
        }
        let (predicate, options) = match predicate.as_node() {
            Some(_) if !predicate.is_function() && options.is_undefined() => (None, predicate),
            _ if predicate.is_undefined() => (None, options),
            _ => (Some(self.predicate("receive", predicate)?), options),
        };
        let options = self.options("receive", options, &["timeout", "otherwise", "others"])?;
        let drops = match options.get("others") {
            None => self
                .setting
                .definition
                .code
                .instructions
                .iter()
                .any(|instruction| {
                    matches!(
                        instruction,
                        Instruction::RunTasks {
                            drops_others: true,
                            ..
                        }
                    )
                }),
            Some(value) => match value.as_text().and_then(|text| text.as_ascii()) {
                Some(policy @ ("keep" | "drop")) => policy == "drop",
                _ => return Err(self.bad_option("others", "\"keep\" or \"drop\"", &value)),
            },
        };
        let promise = self.passive_wait(wait::RECEIVE, &options, predicate, drops.into())?;
        if self.has_ledger()
            && self.machine.is_in_loop()
            && let Some(terms) = self.machine.field(promise, promise::WAIT).as_node()
        {
            self.machine.set_field(terms, wait::IS_CAUSE, true);
        }
        if let Some(error) = self.current_cancellation() {
            self.machine.settle(promise, Err(Value::Node(error)))?;
        }
        Ok(Value::Node(promise))
    }

    pub(super) fn sleep(&mut self, time: Value<'p>) -> Completion<'p> {
        let now_ms = self.setting.context.now_ms as f64;
        self.check_timestamp("sleep", time.as_number().unwrap_or_default())?;
        let date = self.machine.node_of(&time, Class::Date);
        let time = match date {
            Some(date) => match self.machine.field(date, 0).as_number() {
                Some(at_ms) if !at_ms.is_nan() => Value::number(at_ms - now_ms),
                _ => {
                    return Err(self
                        .machine
                        .coded_error(codes::DELAY_TIME, "`sleep` got an invalid date"));
                }
            },
            None => time,
        };
        let deadline = now_ms + self.milliseconds("sleep", &time)? as f64;
        let promise = self.new_wait(wait::SLEEP, [deadline.into(), Slot::Undefined])?;
        if date.is_none()
            && let Some(terms) = self.machine.field(promise, promise::WAIT).as_node()
        {
            self.follow_try_clock(terms, deadline - now_ms)?;
        }
        self.classify_sleep_span(promise);
        Ok(Value::Node(promise))
    }

    pub(super) fn until(&mut self, predicate: Value<'p>, options: Value<'p>) -> Completion<'p> {
        let predicate = self.predicate("until", predicate)?;
        let options = self.options("until", options, &["timeout", "otherwise"])?;
        self.passive_wait(wait::UNTIL, &options, Some(predicate), Slot::Undefined)
            .map(Value::Node)
    }

    pub(super) fn wait_for_value(
        &mut self,
        source: Value<'p>,
        predicate: Value<'p>,
        options: Value<'p>,
    ) -> Completion<'p> {
        let data = match source.as_node() {
            _ if self.rules().has_workflows() => copy_source(self.machine, &source)?,
            Some(_) => self.normalise(&source)?,
            None => Data::Undefined,
        };
        if Source::read(&data).ok().and_then(subscription).is_none() {
            let message = if self.rules().has_workflows() {
                "`waitForValue` needs `queryOf(…)` or a reactive function with its arguments; to wait for a time, use `sleep`"
            } else {
                "`waitForValue` needs a reactive function applied to its arguments, or `stateOf(address, name)`"
            };
            return Err(self.machine.coded_error(codes::NOT_A_SOURCE, message));
        }
        let predicate = self.predicate("waitForValue", predicate)?;
        let options = self.options("waitForValue", options, &["timeout", "otherwise"])?;
        let source = self.machine.thaw(&data)?;
        self.passive_wait(wait::VALUE, &options, Some(predicate), source.into())
            .map(Value::Node)
    }

    fn passive_wait(
        &mut self,
        kind: u32,
        options: &Options<'p>,
        predicate: Option<HeapId>,
        detail: Slot,
    ) -> Result<HeapId, Trap> {
        let deadline = match self.timeout(options)? {
            Some(timeout_ms) => Slot::Number((self.setting.context.now_ms + timeout_ms) as f64),
            None => Slot::Undefined,
        };
        self.new_wait(
            kind,
            [deadline, options.otherwise(), predicate.into(), detail],
        )
    }

    /// Reads the option `timeout` of a wait that has no default timeout.
    pub(super) fn timeout(&mut self, options: &Options<'p>) -> Result<Option<u64>, Trap> {
        let timeout_ms = self.duration_option(options, "timeout")?;
        if timeout_ms.is_none() && !options.otherwise().is_empty() {
            return Err(self.machine.coded_error(
                codes::BAD_OPTION,
                "the option `otherwise` requires `timeout`",
            ));
        }
        Ok(timeout_ms)
    }

    /// Creates the promise of a wait in the current scope. `terms` are the slots from [`wait::DEADLINE`].
    pub(super) fn new_wait<const N: usize>(
        &mut self,
        kind: u32,
        terms: [Slot; N],
    ) -> Result<HeapId, Trap> {
        let scope = Slot::from(self.machine.state.scope);
        let slots: Vec<Slot> = std::iter::once(scope).chain(terms).collect();
        let terms = self
            .machine
            .allocate(HeapNode::internal(Class::Wait, slots).with_word(kind))?;
        let promise = self.machine.new_promise()?;
        self.machine.set_field(promise, promise::WAIT, terms);
        Ok(promise)
    }

    pub(super) fn check_wait_count(&self) -> Result<(), Trap> {
        if self.changes.table.wait_count() < WAITS_MAX {
            return Ok(());
        }
        let message = format!(
            "an instance can have at most {WAITS_MAX} open waits; limit them with `forEach(items, f, {{ concurrency }})`"
        );
        Err(Trap::fatal(codes::LIMIT_WAITS, message))
    }

    /// Opens the waits that have gained a listener, and closes those that have lost their last one.
    pub(super) fn update_waits(&mut self) -> Result<(), Trap> {
        if self.changes.changed_waits.is_empty() {
            return Ok(());
        }
        let mut changed = mem::take(&mut self.changes.changed_waits);
        changed.sort_unstable_by_key(|promise| promise.index());
        changed.dedup();
        for promise in changed {
            let waits = &self.changes.table.waits;
            let found = waits.binary_search_by_key(&promise.index(), |open| open.promise.index());
            match (found, self.machine.has_listener(promise)) {
                (Ok(at), false) => drop(self.close_wait(at, Ending::Abandoned)),
                (Err(at), true) => {
                    let open = self.open_wait(promise)?;
                    self.changes.table.waits.insert(at, open);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn open_wait(&mut self, promise: HeapId) -> Result<OpenWait, Trap> {
        self.check_wait_count()?;
        let kind = self.terms(promise).map_or(wait::SLEEP, |terms| terms.word);
        self.begin_wait_span(promise, kind);
        let mut watch = None;
        if kind == wait::VALUE {
            let source = self.machine.view(&self.term(promise, wait::DETAIL));
            if let Some((to, request)) = Source::read(&source).ok().and_then(subscription) {
                let number = *watch.insert(self.next_call());
                self.emit(Effect::Subscribe {
                    watch: number,
                    to,
                    request,
                })?;
            }
        }
        let deadline = self.term(promise, wait::DEADLINE).as_number();
        let now_ms = self.setting.context.now_ms;
        let timer = deadline.map(|at_ms| self.set_timer((at_ms as u64).saturating_sub(now_ms)));
        Ok(OpenWait {
            promise,
            kind,
            timer,
            watch,
        })
    }

    /// Removes a wait from the table, and returns its promise.
    pub(super) fn close_wait(&mut self, at: usize, ending: Ending) -> HeapId {
        let open = self.changes.table.waits.remove(at);
        self.end_wait_span(open.promise, ending, || None);
        self.cancel_timer(open.timer);
        self.changes
            .effects
            .extend(open.watch.map(|watch| Effect::Unsubscribe { watch }));
        open.promise
    }

    pub(super) fn wait_timed_out(&mut self, at: usize) -> Result<(), Trap> {
        let open = &mut self.changes.table.waits[at];
        open.timer = None;
        let awaited = match open.kind {
            wait::UNTIL => "a condition",
            wait::VALUE => "a matching value",
            _ => "a matching message",
        };
        let promise = self.close_wait(at, Ending::TimedOut);
        self.time_out(promise, awaited)
    }

    /// Settles a wait whose time is over with the value of `otherwise`, or with an error.
    pub(super) fn time_out(&mut self, promise: HeapId, awaited: &str) -> Result<(), Trap> {
        match self.term(promise, wait::OTHERWISE) {
            Value::Uninitialised => {
                let error = self.timeout_error(awaited)?;
                self.fail_wait_span(error);
                self.reject(promise, error)
            }
            otherwise => self.machine.resolve_promise(promise, otherwise),
        }
    }

    /// Calls a predicate and discards what it changes, such as the caches of packages. An error in it undoes the turn.
    pub(super) fn test(
        &mut self,
        predicate: Value<'p>,
        arguments: &[Value<'p>],
    ) -> Result<bool, ScriptError> {
        if predicate.is_undefined() {
            return Ok(true);
        }
        // Setting and rolling back the checkpoint costs more than a short predicate.
        self.machine.scan(128);
        // Earlier predicates may have made large copies.
        if !self.machine.scan_copy(0) {
            return Ok(false);
        }
        let call = |machine: &mut Machine<'p>| match machine.call(&predicate, arguments) {
            Ok(result) if machine.node_of(&result, Class::Promise).is_some() => Err(
                ScriptError::new(codes::BAD_ARGUMENT, "a predicate cannot return a promise"),
            ),
            Ok(result) => Ok(is_truthy(&result)),
            Err(trap) => Err(machine.script_error(trap)),
        };
        if !self.machine.state.is_strict {
            return self.machine.without_effects(call);
        }
        self.machine
            .without_effects(|machine| match machine.find_own_write(call) {
                (Ok(_), Some(write)) => Err(machine.script_error(write)),
                (result, _) => result,
            })
    }

    /// Returns the position of the oldest wait of a kind whose predicate accepts the arguments.
    fn first_match(
        &mut self,
        kind: u32,
        arguments: &[Value<'p>],
    ) -> Result<Option<usize>, ScriptError> {
        self.machine.scan(self.changes.table.waits.len());
        for at in 0..self.changes.table.waits.len() {
            let open = &self.changes.table.waits[at];
            if open.kind == kind && self.test(self.term(open.promise, wait::FUNCTION), arguments)? {
                return Ok(Some(at));
            }
        }
        Ok(None)
    }

    /// Fulfils the oldest `until` whose condition holds. The code that awaits it runs before the next one is tested,
    /// so a condition still holds when its wait ends.
    pub(super) fn test_conditions(&mut self) -> Result<bool, Abort> {
        let Some(at) = self.first_match(wait::UNTIL, &[])? else {
            return Ok(false);
        };
        let promise = self.close_wait(at, Ending::Finished);
        self.machine.settle(promise, Ok(Value::boolean(true)))?;
        Ok(true)
    }

    pub(super) fn receive_message(
        &mut self,
        body: &Data,
        sender: Option<Address>,
        call: Option<CallId>,
    ) -> Result<Step<'p>, Abort> {
        let message = self.machine.thaw(body)?;
        let call = match (call, self.setting.context.input) {
            (Some(CallId::CLIENT | CallId::WAITING_CLIENT), Some(id)) => {
                Some(CallId::of_client(id))
            }
            _ => call,
        };
        self.attach_sender(&message, sender.as_ref(), call)?;
        let Some(at) = self.first_match(wait::RECEIVE, &[message])? else {
            let waits = self.changes.table.waits.iter();
            let receives = waits.filter(|open| open.kind == wait::RECEIVE);
            let drops = receives.map(|open| is_truthy(&self.term(open.promise, wait::DETAIL)));
            return match drops.reduce(|all, drops| all && drops) {
                Some(true) => self.note(Note::Dropped),
                _ => Err(Abort::Deferred),
            };
        };
        let is_daemon = self.setting.definition.options.daemon;
        if is_daemon {
            self.clear_doubts();
        }
        if self.has_ledger() {
            let is_in_loop = self.term(self.changes.table.waits[at].promise, wait::IS_CAUSE);
            self.changes.cause =
                (is_daemon || is_truthy(&is_in_loop)).then(|| self.message_cause());
            self.ledger_mut().last_message_turn = self.setting.core.step;
        }
        if let (Some(call), Some(sender)) = (call, sender) {
            self.add_question(call, sender);
        }
        self.end_wait_span(
            self.changes.table.waits[at].promise,
            Ending::Finished,
            || type_of(body),
        );
        let promise = self.close_wait(at, Ending::Finished);
        self.machine.settle(promise, Ok(message))?;
        Ok(Step::Continue)
    }

    pub(super) fn receive_update(
        &mut self,
        watch: u64,
        body: &Data,
        source: Option<&Address>,
    ) -> Result<Step<'p>, Abort> {
        let mut waits = self.changes.table.waits.iter();
        let Some(at) = waits.position(|open| open.watch == Some(watch)) else {
            return self.note(Note::Late);
        };
        let promise = self.changes.table.waits[at].promise;
        match SourceUpdate::from_data(body).current {
            None => {}
            Some(SourceValue::Value(value)) => {
                let value = self.machine.thaw(&value)?;
                if self.test(self.term(promise, wait::FUNCTION), &[value])? {
                    self.close_wait(at, Ending::Finished);
                    self.machine.settle(promise, Ok(value))?;
                }
            }
            Some(SourceValue::Error(cause)) => {
                let error = self.coded(codes::SOURCE_FAILED.code, &source_failure(&cause, source));
                self.set_property(error, "cause", &cause)?;
                self.close_wait(at, Ending::Finished);
                self.reject(promise, error)?;
            }
        }
        Ok(Step::Continue)
    }
}
