//! The [`Host`] of an async or class worker, which passes calls of the script API to the scheduler.

use std::cell::RefCell;

use super::tree_commands::{has_no_tree_functions, refusal};
use super::{Changes, Scheduler, Setting, changes};
use crate::functions::RunHost;
use crate::tables::{OPERATION_PREFIX, Session};
use js::codes;
use js::data::value::{HeapId, HostRef, Value};
use js::data::{Address, Data, Symbolic};
use js::error::Trap;
use js::image::Intrinsic;
use js::machine::Machine;
use js::machine::host::{DrawKind, Host, Interest, Misuse};
use js::machine::standard::Completion;
use js::text::Text;

pub(super) struct TaskHost<'a> {
    pub(super) setting: Setting<'a>,
    run: RunHost<'a>,
    /// Borrowed while the scheduler runs, so script code that the scheduler calls cannot use the API.
    pub(super) changes: &'a RefCell<Changes>,
    pub(super) tables: RefCell<Session>,
}

impl<'a> TaskHost<'a> {
    #[inline]
    pub(super) fn new(setting: Setting<'a>, changes: &'a RefCell<Changes>) -> TaskHost<'a> {
        TaskHost {
            setting,
            run: RunHost::new(setting.core, setting.context),
            changes,
            tables: RefCell::default(),
        }
    }

    /// Runs the scheduler. No script code may be on the stack.
    #[inline]
    pub(super) fn schedule<'p, T>(
        &self,
        machine: &mut Machine<'p>,
        run: impl FnOnce(&mut Scheduler<'_, 'p>) -> T,
    ) -> T {
        run(&mut Scheduler::new(
            machine,
            &self.setting,
            &mut self.changes.borrow_mut(),
        ))
    }

    /// Returns `None` while the scheduler runs, whose writes are not the script's.
    pub(super) fn instance_for_script(&self) -> Option<HeapId> {
        self.changes.try_borrow().ok().map(|it| it.root)
    }

    /// Returns the console output.
    #[inline]
    pub(super) fn finish(self) -> Vec<String> {
        self.run.take_lines()
    }
}

impl<'p> Host<'p> for TaskHost<'_> {
    fn api(
        &self,
        machine: &mut Machine<'p>,
        name: &Text,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        let first = arguments.first().copied().unwrap_or(Value::Undefined);
        let text = name.as_ascii().unwrap_or_default();
        match text {
            "attempt" | "kill" | "reply" | "sender" if has_no_tree_functions(&self.setting) => {
                return Err(refusal(&self.setting, text));
            }
            "worker" | "stateOf" => return self.run.api(machine, name, arguments),
            "sender" => return super::messages::sender(machine, &first),
            "saga" | "step" | "attempt" | "race" | "forEach" => {
                let function = machine.get(Intrinsic::Runtime.id(), name.clone())?;
                return machine.call(&function, arguments);
            }
            "runIn" => {
                let function = arguments.get(1).copied().unwrap_or(Value::Undefined);
                return machine.in_scope(first.as_node(), |machine| {
                    let result = machine.call(&function, &[])?;
                    match self.changes.try_borrow_mut() {
                        Ok(mut changes) if changes.undoing_sagas > 0 => {
                            Scheduler::new(machine, &self.setting, &mut changes)
                                .check_after_undo_try(result)
                        }
                        _ => Ok(result),
                    }
                });
            }
            _ if let Some(name) = text.strip_prefix(OPERATION_PREFIX) => {
                let (rows, access) = (self.setting.context.rows, self.table_access());
                return Session::run(&self.tables, machine, rows, access, name, arguments);
            }
            _ => {}
        }
        let Ok(mut changes) = self.changes.try_borrow_mut() else {
            let message = format!(
                "`{name}` cannot be used in a predicate, or in a getter or `toJSON` method of a message"
            );
            return Err(Trap::fatal(codes::STAGE, message));
        };
        let result = Scheduler::new(machine, &self.setting, &mut changes).call_api(text, arguments);
        if let Some(tracer) = self.setting.observers.tracer
            && let Some(offset) = machine.script_offset()
        {
            tracer.borrow_mut().attribute(&changes, offset);
        }
        result
    }

    /// Skips the statements of predicates, whose changes are discarded.
    fn statement(&self, machine: &Machine<'p>) {
        if let (Some(tracer), Ok(changes)) =
            (self.setting.observers.tracer, self.changes.try_borrow())
        {
            tracer
                .borrow_mut()
                .statement(machine, &self.setting, &changes);
        }
    }

    /// Skips the spans of predicates, like their statements.
    fn enter_context(&self, machine: &Machine<'p>, context: &Value<'p>) {
        if let (Some(spans), Some(context)) = (self.setting.observers.spans, context.as_node())
            && let Ok(changes) = self.changes.try_borrow()
        {
            super::spans::observe_context(machine, &changes, &mut spans.borrow_mut(), context);
        }
    }

    fn ambient(&self, machine: &mut Machine<'p>, name: &Text) -> Completion<'p> {
        self.run.ambient(machine, name)
    }

    fn call(
        &self,
        machine: &mut Machine<'p>,
        function: HostRef,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        self.run.call(machine, function, arguments)
    }

    fn call_address(
        &self,
        machine: &mut Machine<'p>,
        address: &Address,
        arguments: &[Value<'p>],
    ) -> Completion<'p> {
        self.run.call_address(machine, address, arguments)
    }

    fn misuse(&self, machine: &mut Machine<'p>, value: HostRef, misuse: Misuse) -> Trap {
        self.run.misuse(machine, value, misuse)
    }

    fn resolve(&self, symbolic: Symbolic) -> Option<Data> {
        self.run.resolve(symbolic)
    }

    fn interest(&self, machine: &Machine<'p>) -> Option<Interest> {
        self.instance_for_script()
            .map(|_| changes::interest(machine))
    }

    fn note_write(&self, machine: &mut Machine<'p>, target: HeapId) {
        if let Some(instance) = self.instance_for_script() {
            changes::note_write(machine, self.setting.program, instance, target);
        }
    }

    fn note_young_write(&self, machine: &mut Machine<'p>, target: HeapId) {
        changes::note_young_write(machine, target);
    }

    fn note_outside_write(&self, machine: &mut Machine<'p>, target: HeapId) {
        if self.instance_for_script().is_some() {
            changes::note_outside_write(machine, self.setting.program, target);
        }
    }

    fn note_outside_script(&self, machine: &mut Machine<'p>) {
        changes::note_outside_script(machine, self.setting.program);
    }

    fn now_ms(&self) -> Result<f64, Trap> {
        self.run.now_ms()
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        self.run.random_bits()
    }

    fn secure_bytes(&self, bytes: &mut [u8]) -> Result<(), Trap> {
        self.run.secure_bytes(bytes)
    }

    fn clock(&self, machine: &Machine<'p>, now_ms: f64) -> f64 {
        let changes = self.changes.try_borrow_mut().ok();
        let turn = self.setting.core.step;
        let time_ms =
            changes.and_then(|mut changes| changes.step_time(machine, turn, now_ms as u64));
        time_ms.map_or(now_ms, |time_ms| time_ms as f64)
    }

    fn draw(&self, machine: &Machine<'p>, bytes: &mut [u8], is_secure: bool) {
        if self.setting.context.semantics.derives_keys_from_causes()
            && let Ok(mut changes) = self.changes.try_borrow_mut()
        {
            changes.draw(machine, bytes, is_secure, || {
                let mut seed = [0; 16];
                // This fails only in a reactive function.
                let _ = self.run.secure_bytes(&mut seed);
                seed
            });
        }
    }

    /// Skips predicates, whose changes are discarded.
    fn replay_draw(
        &self,
        machine: &mut Machine<'p>,
        kind: DrawKind,
        fresh: Value<'p>,
    ) -> Completion<'p> {
        if self.setting.context.semantics.resends_requests()
            && self.setting.program.rules().records_steps()
            && self.changes.try_borrow().is_ok()
        {
            let is_one_way = self.schedule(machine, |it| it.is_in_one_way_method());
            return super::tries::draw(machine, kind, fresh, is_one_way);
        }
        Ok(fresh)
    }

    fn print(&self, line: String) {
        self.run.print(line);
    }
}

impl<'p> Scheduler<'_, 'p> {
    fn call_api(&mut self, name: &str, arguments: &[Value<'p>]) -> Completion<'p> {
        const API_INSTRUCTIONS: u64 = 10;
        self.machine.spend(API_INSTRUCTIONS)?;
        self.spend_on_table()?;
        let [first, second, third] =
            [0, 1, 2].map(|at| arguments.get(at).copied().unwrap_or(Value::Undefined));
        let nothing = |()| Value::Undefined;
        match name {
            "receive" => self.receive(first, second),
            "sleep" => self.sleep(first),
            "until" => self.until(first, second),
            "waitForValue" => self.wait_for_value(first, second, third),
            "state" => self.state(first, second),
            "call" => self.call(first, second, third),
            "send" => self.send(first, second, third).map(nothing),
            "reply" => self.reply(first, second).map(nothing),
            "spawn" => self.spawn(first, second, third),
            "kill" => self.kill(first).map(nothing),
            "cancel" => self.cancel(first, second).map(nothing),
            "setTimeout" | "setInterval" => self.set_callback(name, arguments),
            "clearTimeout" | "clearInterval" => {
                self.clear_callback(first);
                Ok(Value::Undefined)
            }
            "abortCall" => self.abort_call(first, second).map(nothing),
            "acknowledgeStream" => self.acknowledge_stream(first, second).map(nothing),
            "closeStream" => self.close_stream(first).map(nothing),
            "linkCall" => Ok(self.link_call(first, second)),
            "newScope" => {
                self.begin_try_span();
                self.new_scope(js::image::layout::scope::PLAIN)
                    .map(Value::Node)
            }
            "cancelScope" => self.cancel_scope(first.as_node()).map(Value::Node),
            "beginSaga" => self.begin_saga(),
            "addUndo" => self.add_undo(first, second).map(nothing),
            "beginUndos" => self.begin_undos(first),
            "nextUndo" => Ok(self.next_undo(first)),
            "failUndo" => self.fail_undo(first, second).map(nothing),
            "endSaga" => self.end_saga(first).map(nothing),
            "beginStep" => self.begin_step(first, second, third),
            "resumeStep" => self.resume_step(first),
            "endStep" => self.end_step(first, second).map(nothing),
            "stepTimeout" => self.step_timeout(first, second),
            "addStepUndo" => self.add_step_undo(first, second).map(nothing),
            "beginStepUndo" => self.begin_step_undo(first),
            "checkStepUndo" => self.check_running_undo().map(nothing),
            "endStepUndo" => self.end_step_undo(first).map(nothing),
            "beginAttempt" => self.begin_attempt(first),
            "retryDelay" => self.retry_delay(first, second),
            "endAttempt" => {
                self.end_attempt(first);
                Ok(Value::Undefined)
            }
            _ => (self.operation(name, arguments))
                .unwrap_or_else(|| Err(refusal(self.setting, name))),
        }
    }
}
