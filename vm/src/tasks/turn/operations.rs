//! The operations on which `vm/runtime/api` builds workflows and actors. Its `natives.d.ts` describes each of them.

mod drawers;
mod table;

use self::table::{Given, operations, text_of};
use super::Scheduler;
use crate::commands::schedule::{Missed, Schedule};
use crate::protocol::{Note, StepKey, Unresolved, UnresolvedKind, recorded_key, reserved};
use crate::spans::Operation;
use js::codes;
use js::data::value::{HeapId, Value};
use js::data::{Address, Data};
use js::image::HeapNode;
use js::image::layout::scope;
use js::machine::standard::Completion;

operations! { it;
    // Tasks and scopes.
    "beginFrame"(task: Value) => it.begin_frame(task);
    "beginTask"(task: Value, kind: String, name: Value) => it.begin_task(task, &kind, name);
    "setTask"(scope: Value, task: Value) => it.set_task(scope, task);
    "setShield"(scope: Option<HeapId>, is_shield: bool) => it.set_shield(scope, is_shield);
    "endTask"(scope: Option<HeapId>, error: Given) => it.end_span(scope, error.0.as_ref());
    "mergeSaga"(inner: Value, outer: Value) => it.merge_saga(inner, outer);
    "earnTurn"() => it.earn_turn();
    "isJobLong"() => it.is_job_long();
    "isTimerTurn"() => it.machine.state.is_timer_turn;
    "turnBegan"() => Value::number(it.began_ms() as f64);
    "nextPackageTimer"(end: Value) => it.next_package_timer(end);
    "nextWake"() => it.next_wake();
    "waitingCode"(promise: Option<HeapId>) => it.waiting_code(promise);
    "codeAfterTimers"() => it.code_after_timers();
    "fateOf"(promise: Value, root: Value, any_race: bool) => it.fate_of(promise, root, any_race);

    // Errors and suspensions.
    "setCode"(error: Option<HeapId>, code: String) => it.set_code(error, &code);
    "isOwnError"(error: Value) => it.is_own_error(&error);
    "unhandledErrors"() => it.unhandled_errors();
    "isUncaught"(until: Value) => it.is_uncaught(until);
    "calledBug"(error: Value) => it.called_bug(&error);
    "callerHasUndos"() => it.caller_has_undos();
    "suspendTurn"(error: Value) => it.request_bug(&error);
    "suspendIfUncaught"(error: Value) => it.suspend_if_uncaught(&error);
    "awaitOperator"(error: Value, step: Value, body: Value) => it.await_operator(error, step, body);
    "awaitUpgrade"() => it.await_upgrade();

    // Requests.
    "backOff"(failure: Value, step: Value, body: Value) => it.back_off(failure, step, body);
    "endRetries"() => it.changes.has_new_retries = true;
    "recall"(call: Value) => it.recall(call);
    "withdrawTimeout"(current: Value, details: String) => it.withdraw_timeout(current, details);
    "withdrawReply"(details: String) => it.withdraw_reply(details);
    "repliedCall"() => it.changes.replied_call.map_or(Value::Undefined, Value::Node);
    "checkChanges"(current: Option<HeapId>, body: Option<HeapId>) => it.check_changes(current, body);
    "hasPackageTimer"(scope: Option<HeapId>) => it.has_package_timer(scope);
    "closeUndoLog"(current: Option<HeapId>) => it.close_undo_log(current);
    "applyUndoLog"(current: Option<HeapId>) => it.apply_undo_log(current);
    "isInOwnCode"() => it.is_in_own_code();
    "hasOwnWaitSince"(marker: Option<HeapId>, scope: Option<HeapId>) => it.has_own_wait_since(marker, scope);
    "keyText"(key: Value) => it.key_text(&key);
    "drawerOf"(text: String) => it.drawer_of(&text).map_or(Value::Undefined, |drawer| it.machine.text(drawer.name()));
    "report"(kind: Value, at: Value, detail: Value, key: Value) => it.report_from_runtime([kind, at, detail, key]);
    "resolveReport"(key: Value) => it.resolve_step(it.key_named(&key), true);
    "noteUndeclaredHost"(host: String, warning: String) => it.changes.notes.extend([Note::UndeclaredHost(host), Note::Console(warning)]);

    // Methods.
    "user"() => it.current_user();
    "signature"(method: String) => it.signature_of(&method);
    "parameterCount"(method: String) => it.parameter_count(&method);
    "formerMethods"(method: String) => it.former_methods(&method);
    "isHandler"(method: String) => it.setting.class.is_some_and(|class| class.handlers.contains(&method));
    "isGetter"(worker: Value, name: String) => it.is_getter(worker, &name);
    "isConcurrent"(method: String) => it.setting.class.is_some_and(|class| class.concurrent.contains(&method));
    "failMethod"(error: Value, is_bug: Value) => it.fail_method(error, is_bug);
    "deleteSelf"() => it.request_deletion();

    // The retry of a dead letter.
    "earlierProgress"() => it.earlier_progress();
    "fields"() => it.field_values();
    "initialFields"() => it.initial_field_values();
    "fieldNames"() => it.field_names();
    "changedFields"() => it.changed_fields();
    "setField"(name: Value, value: Value) => it.set_named_field(name, value);
    "variables"(body: Value) => it.variables_of(body);
    "setVariable"(body: Value, name: Value, value: Value) => it.set_variable(body, name, value);
    "repeatStep"(retry: Option<HeapId>) => it.changes.methods.repeating_retry = retry;
    "revertFields"() => it.revert_fields();
    "compareOriginals"(originals: Option<HeapId>) => it.compare_originals(originals);
    "restoreOriginal"(original: Option<HeapId>) => it.restore_original(original);

    // Values.
    "isOlder"(first: Option<HeapId>, second: Option<HeapId>) => first.zip(second).is_some_and(|(first, second)| first.index() < second.index());
    "copy"(value: Value) => it.copy_intact(value);
    "copyAsJson"(value: Value) => it.copy_as_json(value);
    "sizeOf"(value: Value) => it.size_of(value);
    "hash"(first: Value, second: Value, third: Value) => it.hash([first, second, third]);
    "duration"(role: String, value: Value) => it.duration(&role, &value).map(|ms| Value::number(ms as f64));
    "nextTime"(expression: String, after: Value) => it.next_time(&expression, after);
    "address"(which: String) => it.own_address(&which);
    "namedState"(options: Value, initial: Value) => it.named_state(options, initial);

    // Only stored programs have these.
    "keepChanges"() => it.changes.methods.keeps_changes = true;
    "isFromPackage"(text: String) => it.draw_in(&text).is_some_and(|draw| draw.package.is_some());
    "isNew"(word: String) => it.is_new(&word);
}

impl<'p> Scheduler<'_, 'p> {
    fn key_text(&mut self, name: &Value<'p>) -> Value<'p> {
        let key = u128::from_be_bytes(self.key_named(name).0);
        self.machine.text(format!("{key:032x}").as_str())
    }

    fn set_shield(&mut self, scope: Option<HeapId>, is_shield: bool) {
        if let Some(id) = scope {
            self.machine.node_mut(id).word = if is_shield { scope::UNDO } else { scope::PLAIN };
        }
    }

    fn set_code(&mut self, error: Option<HeapId>, code: &str) {
        if let Some(error) = error {
            self.machine.set_error_code(error, code);
        }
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
        let cause = self.frame_cause();
        if let Some(outermost) = self
            .handler_of(current)
            .or(self.scopes_from(current).last())
        {
            self.machine.set_field(outermost, scope::TASK, frame);
        }
        let text = format!(
            "{:032x}{}",
            u128::from_be_bytes(cause.id),
            cause.repetitions().saturating_sub(1)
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

    /// Returns as much of the hash of some values as a number can hold. One that cannot be sent counts as `undefined`.
    fn hash(&mut self, values: [Value<'p>; 3]) -> Completion<'p> {
        let mut hasher = blake3::Hasher::new();
        for value in values {
            let data = self.machine.freeze_tagged(&value);
            let bytes = self.machine.caught(data)?.unwrap_or_default().encode();
            self.machine.spend(bytes.len() as u64 / 64)?;
            hasher.update(&bytes);
        }
        let mut bits = [0; 8];
        hasher.finalize_xof().fill(&mut bits);
        Ok(Value::number((u64::from_be_bytes(bits) >> 11) as f64))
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

    /// Copies a value as a service would get it. Throws if that would lose data.
    fn copy_as_json(&mut self, value: Value<'p>) -> Completion<'p> {
        let copy = self.machine.freeze_tagged(&value)?;
        match copy.refusal(false).or_else(|| copy.loss()) {
            Some(refusal) => Err(self
                .machine
                .coded_error(js::codes::NOT_A_MESSAGE, refusal.to_string())),
            None => self.machine.thaw(&copy.to_plain()),
        }
    }

    /// Returns whether this turn has produced a word: no stored string and no source file has it.
    fn is_new(&mut self, word: &str) -> Completion<'p> {
        if self.draw_in(word).is_some() {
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
