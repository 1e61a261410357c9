//! The operations on which `vm/runtime/api` builds workflows and actors. Its `natives.d.ts` describes each of them.

use super::Scheduler;

use crate::commands::schedule::{Missed, Schedule};
use crate::protocol::{Cause, StepKey, Unresolved, UnresolvedKind, recorded_key, reserved};
use crate::spans::Operation;
use js::codes;
use js::data::value::Value;
use js::data::{Address, Data};
use js::image::HeapNode;
use js::image::layout::scope;
use js::machine::standard::Completion;

fn text_of(value: &Value<'_>) -> String {
    value
        .as_text()
        .map(|text| text.to_string_lossy())
        .unwrap_or_default()
}

impl<'p> Scheduler<'_, 'p> {
    /// Returns `None` for a name that is no such operation.
    pub(super) fn operation(
        &mut self,
        name: &str,
        arguments: &[Value<'p>],
    ) -> Option<Completion<'p>> {
        let [first, second, third] =
            [0, 1, 2].map(|at| arguments.get(at).copied().unwrap_or(Value::Undefined));
        Some(match name {
            "beginFrame" => self.begin_frame(first),
            "beginTask" => self.begin_task(first, &text_of(&second), third),
            "awaitOperator" => self.await_operator(first, second, third),
            "earnTurn" => Ok(self.earn_turn().into()),
            "awaitUpgrade" => self.await_upgrade(),
            "suspendTurn" => Ok(self.request_bug(&first).into()),
            "calledBug" => Ok(self.called_bug(&first)),
            "deleteSelf" => self.request_deletion(),
            "fields" => self.field_values(),
            "initialFields" => self.initial_field_values(),
            "variables" => self.variables_of(first),
            "fieldNames" => self.field_names(),
            "revertFields" => self.revert_fields().map(|()| Value::Undefined),
            "isConcurrent" => Ok((self.setting.class)
                .is_some_and(|it| it.concurrent.contains(&text_of(&first)))
                .into()),
            "suspendIfUncaught" => self.suspend_if_uncaught(&first).map(Value::from),
            "earlierProgress" => self.earlier_progress(),
            "sizeOf" => self.size_of(first),
            "backOff" => self.back_off(first, second, third),
            "recall" => self.recall(first).map(|()| Value::Undefined),
            "withdrawTimeout" => self.withdraw_timeout(first, text_of(&second)),
            "endRetries" => {
                self.changes.has_new_retries = true;
                Ok(Value::Undefined)
            }
            "duration" => {
                (self.duration(&text_of(&first), &second)).map(|ms| Value::number(ms as f64))
            }
            "keyText" => {
                let key = u128::from_be_bytes(self.key_named(&first).0);
                Ok(self.machine.text(format!("{key:032x}").as_str()))
            }
            "address" => Ok(self.own_address(&text_of(&first))),
            "user" => Ok(self.current_user()),
            "signature" => Ok(self.signature_of(&text_of(&first))),
            "parameterCount" => Ok(self.parameter_count(&text_of(&first))),
            "formerMethods" => Ok(self.former_methods(&text_of(&first))),
            "isHandler" => {
                let mut handlers = self
                    .setting
                    .class
                    .into_iter()
                    .flat_map(|class| &class.handlers);
                let name = text_of(&first);
                Ok(handlers.any(|known| *known == name).into())
            }
            "copy" => self.copy_intact(first),
            "isFromPackage" => Ok(self.is_drawn(&text_of(&first), true).into()),
            "isNew" => self.is_new(&text_of(&first)),
            "fateOf" => self.fate_of(first, second, !third.is_undefined()),
            "isTimerTurn" => Ok(self.machine.state.is_timer_turn.into()),
            "turnBegan" => Ok(Value::number(self.began_ms() as f64)),
            "nextTime" => self.next_time(&text_of(&first), second),
            "namedState" => self.named_state(first, second),
            _ => {
                return self
                    .command(name, arguments)
                    .then_some(Ok(Value::Undefined));
            }
        })
    }

    /// Performs an operation that has no result. Returns false for any other name.
    fn command(&mut self, name: &str, arguments: &[Value<'p>]) -> bool {
        let [first, second, third, fourth] =
            [0, 1, 2, 3].map(|at| arguments.get(at).copied().unwrap_or(Value::Undefined));
        match name {
            "keepChanges" => self.changes.methods.keeps_changes = true,
            "repeatStep" => self.changes.methods.repeating_retry = first.as_node(),
            "setVariable" => self.set_variable(first, second, third),
            "setField" => self.set_named_field(first, second),
            "setTask" => self.set_task(first, second),
            "endTask" => self.end_span(first.as_node(), arguments.get(1)),
            "setCode" => first
                .as_node()
                .into_iter()
                .for_each(|error| self.machine.set_error_code(error, &text_of(&second))),
            "mergeSaga" => self.merge_saga(first, second),
            "report" => self.report_from_runtime([first, second, third, fourth]),
            "resolveReport" => self.resolve_step(self.key_named(&first), true),
            _ => return false,
        }
        true
    }

    fn key_named(&self, name: &Value<'p>) -> StepKey {
        recorded_key(self.setting.core.key_salt, &text_of(name))
    }

    fn set_task(&mut self, scope: Value<'p>, task: Value<'p>) {
        if let Some(scope) = scope.as_node() {
            self.machine.set_field(scope, scope::TASK, task);
        }
    }

    /// Attaches a record to the current handler or run, and returns its cause.
    fn begin_frame(&mut self, frame: Value<'p>) -> Completion<'p> {
        let current = self.machine.state.scope;
        let Cause { id, generation } = match self.handler_of(current) {
            Some(handler) => {
                let space = self.space_of(Some(handler));
                self.ledger().spaces[space].cause
            }
            None => self.run_cause(),
        };
        if let Some(outermost) = self
            .handler_of(current)
            .or(self.scopes_from(current).last())
        {
            self.machine.set_field(outermost, scope::TASK, frame);
        }
        let text = format!(
            "{:032x}{}",
            u128::from_be_bytes(id),
            generation.saturating_sub(1)
        );
        Ok(self.machine.text(text.as_str()))
    }

    fn begin_task(&mut self, task: Value<'p>, kind: &str, name: Value<'p>) -> Completion<'p> {
        let scope = self.new_scope(if kind == "shield" {
            scope::UNDO
        } else {
            scope::PLAIN
        })?;
        if !task.is_undefined() {
            self.machine.set_field(scope, scope::TASK, task);
        }
        match (kind, name.as_number()) {
            ("step", _) => self.begin_span(scope, || Operation::Step(text_of(&name))),
            ("try", Some(number)) => self.begin_span(scope, || Operation::Try(number as u32)),
            ("plain", None) if let Some(step) = name.as_text() => self.name_undo_task(scope, step),
            _ => {}
        }
        Ok(Value::Node(scope))
    }

    fn report_from_runtime(&mut self, [kind, at, detail, key]: [Value<'p>; 4]) {
        let kind = match text_of(&kind).as_str() {
            "open-call" => UnresolvedKind::OpenCall,
            "not-undone" => UnresolvedKind::NotUndone,
            "cut-off" if self.machine.semantics.reports_unfinished_work() => UnresolvedKind::CutOff,
            _ => UnresolvedKind::Ambiguous,
        };
        self.report(Unresolved {
            key: key.as_text().map(|_| self.key_named(&key)),
            ..Unresolved::new(kind, text_of(&at), text_of(&detail))
        });
    }

    fn own_address(&mut self, which: &str) -> Value<'p> {
        let core = self.setting.core;
        let address = match which {
            "self" => core.identity.address.clone(),
            "outbox" => crate::protocol::outbox_of(&core.identity.address),
            _ => Address::bare(reserved::STORED_RESULTS),
        };
        self.machine.value(Data::from(address))
    }

    /// Returns an array with a copy of a value, or `undefined` if it cannot cross between workers intact.
    fn copy_intact(&mut self, value: Value<'p>) -> Completion<'p> {
        let copy = self.machine.freeze_tagged(&value);
        let copy = self
            .machine
            .caught(copy)?
            .ok()
            .filter(|copy| copy.refusal(true).is_none());
        match copy.and_then(|copy| Data::array(vec![copy]).ok()) {
            Some(copy) => self.machine.thaw(&copy),
            None => Ok(Value::Undefined),
        }
    }

    /// Returns whether a text ends with random digits that this turn has drawn.
    fn is_drawn(&mut self, text: &str, is_by_package: bool) -> bool {
        let Some(draws) = self.changes.draws.as_mut() else {
            return false;
        };
        self.machine.scan(draws.count());
        let words = text.rsplit(|character: char| !character.is_ascii_alphanumeric());
        let draw = words.take(8).find_map(|word| draws.find(word));
        draw.is_some_and(|draw| !is_by_package || draw.package.is_some())
    }

    /// Returns whether this turn has produced a word: no stored string and no source file has it.
    fn is_new(&mut self, word: &str) -> Completion<'p> {
        if self.is_drawn(word, false) {
            return Ok(true.into());
        }
        let mut is_known = false;
        let mut length = 0;
        let stored = self.setting.tasks.into_iter();
        let stored = stored.flat_map(|tasks| tasks.image.nodes().chain(&tasks.base.nodes));
        stored.for_each(|node: &HeapNode| {
            node.visit_slots(true, &mut |slot| {
                let text = slot.as_text().filter(|text| text.len() >= word.len());
                length += 1 + text.map_or(0, |text| text.len() / 16);
                is_known |= text.is_some_and(|text| text.to_string_lossy().contains(word));
            });
        });
        let mut own = self
            .machine
            .code
            .sources
            .iter()
            .filter(|source| source.is_own());
        is_known |= own.any(|source| source.text.contains(word));
        self.machine.spend_on_scan(length)?;
        Ok((!is_known).into())
    }

    fn next_time(&mut self, expression: &str, after: Value<'p>) -> Completion<'p> {
        const SEARCH_INSTRUCTIONS: u64 = 2_000;
        self.machine.spend(SEARCH_INSTRUCTIONS)?;
        let zones = crate::time_zones::TimeZones::active(
            self.machine.limits.time_zones.as_ref(),
            self.machine.semantics,
        );
        let schedule = Schedule::parse_in(expression, Missed::All, zones).map_err(|error| {
            self.machine
                .coded_error(codes::BAD_OPTION, error.to_string())
        })?;
        let next = schedule.next_after(after.as_number().unwrap_or_default() as u64);
        Ok(next.map_or(Value::Undefined, |at_ms| Value::number(at_ms as f64)))
    }

    /// Returns the state that `options` name. If the run lacks it, `initial` becomes that state unless it is missing.
    fn named_state(&mut self, options: Value<'p>, initial: Value<'p>) -> Completion<'p> {
        let name = Some(text_of(&self.machine.get_of(&options, "as")?));
        match self
            .changes
            .table
            .states
            .iter()
            .find(|state| state.name == name)
        {
            Some(state) => Ok(Value::Node(state.object)),
            None if initial.is_undefined() => Ok(initial),
            None => self.state(initial, options),
        }
    }
}
