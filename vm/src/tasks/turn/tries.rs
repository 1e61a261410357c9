//! The clock and the random values of a step that resends its requests. `runtime/api/retries` keeps the record of each
//! try, whose properties this file reads.
//!
//! A try has a clock of its own, which stands still during failed attempts and backoffs. A timer remembers how long that
//! clock had been held when it was set. If it has been held for longer when the timer is due, the timer is postponed by
//! the difference. A try without failures therefore sets no further timers.

use super::Scheduler;
use super::randomness::called_package;
use js::bytecode::standard::FileOrigin;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::{promise, scope, wait};
use js::image::{Attributes, Flags, Intrinsic, Slot};
use js::machine::Machine;
use js::machine::host::DrawKind;
use js::machine::standard::{Completion, Destination};

pub(super) fn property<'m>(
    machine: &'m Machine<'_>,
    object: HeapId,
    name: &str,
) -> Option<&'m Slot> {
    Some(&machine.node(object).properties.get(&name.into())?.value)
}

/// Writes to a record of the runtime without the write barrier, which itself uses this.
pub(super) fn set(machine: &mut Machine<'_>, record: HeapId, name: &str, value: Slot) {
    let properties = &mut machine.heap.nodes.get_mut(record).properties;
    properties.insert(&name.into(), value, Attributes::ALL);
}

/// Returns the record of the innermost try around a scope.
fn try_of(machine: &Machine<'_>, scope: Option<HeapId>) -> Option<HeapId> {
    let mut scopes = machine.scopes_from(scope);
    let task = scopes.find_map(|id| machine.node(id).slot(scope::TASK).as_node())?;
    property(machine, task, "attempt")?.as_node()
}

/// Tells the runtime that the next write may differ from its own repetition in a loop. An earlier release has no such record.
fn note_draw_outside_steps(machine: &mut Machine<'_>) {
    const HAS_DRAWN: &str = "hasDrawn";
    let record = property(machine, Intrinsic::Runtime.id(), "outside").and_then(Slot::as_node);
    let is_unset = |it: &HeapId| property(machine, *it, HAS_DRAWN) == Some(&Slot::Boolean(false));
    if let Some(record) = record.filter(is_unset) {
        set(machine, record, HAS_DRAWN, true.into());
    }
}

/// Passes a clock reading or a random value through the current try, which records it or replaces it with a recorded one.
/// Outside steps, a method without a caller does the same for the retry of its dead letter.
pub(super) fn draw<'p>(
    machine: &mut Machine<'p>,
    kind: DrawKind,
    fresh: Value<'p>,
    is_in_one_way_method: bool,
) -> Completion<'p> {
    let caller = machine.running_functions().next();
    let origin = caller.and_then(|function| Some(machine.code.details(function)?.origin));
    // The runtime's own deadlines and jitter are never repeated. It draws secure values only on behalf of the script.
    if origin == Some(FileOrigin::Runtime) && matches!(kind, DrawKind::Clock | DrawKind::Number) {
        return Ok(fresh);
    }
    let current = try_of(machine, machine.state.scope);
    if current.is_none() {
        note_draw_outside_steps(machine);
    }
    let has_room = |record: HeapId| {
        let left = property(machine, record, "drawsLeft").and_then(Slot::as_number);
        left.is_some_and(|left| left > 0.0)
    };
    let (hook, record) = match current {
        Some(record) if has_room(record) => ("draw", Value::Node(record)),
        None if is_in_one_way_method => ("drawInMethod", Value::Undefined),
        _ => return Ok(fresh),
    };
    // The program of an earlier release has no such function.
    let hook = machine.get(Intrinsic::Runtime.id(), hook)?;
    if !hook.is_function() {
        return Ok(fresh);
    }
    let name = match kind {
        DrawKind::Clock => "clock".to_owned(),
        DrawKind::Number => "number".to_owned(),
        DrawKind::Uuid => "uuid".to_owned(),
        DrawKind::Bytes(count) => format!("bytes{count}"),
    };
    let source = match called_package(machine) {
        Some(package) => format!("{name}@{:x}", package as u32),
        None => name,
    };
    let source = machine.text(source.as_str());
    machine.call(&hook, &[source, fresh, record])
}

impl<'p> Scheduler<'_, 'p> {
    /// Returns the slot of a timer's or sleep's terms that holds how long the clock had been held when it was set.
    fn mark_slot(&self, terms: HeapId) -> Option<usize> {
        match self.machine.node(terms).word {
            wait::TIMER => Some(wait::OTHERWISE),
            wait::SLEEP => Some(wait::FUNCTION),
            _ => None,
        }
    }

    /// Returns the try in which a timer was set, if that has a clock, and for how long the clock has been held.
    fn clock_of(&self, terms: HeapId) -> Option<(HeapId, f64)> {
        if !self.machine.semantics.resends_requests() || !self.rules().records_steps() {
            return None;
        }
        let scope = self.machine.node(terms).slot(wait::SCOPE).as_node();
        let record = try_of(self.machine, scope)?;
        Some((record, property(self.machine, record, "held")?.as_number()?))
    }

    /// Makes a new timer or sleep follow the clock of the current try, if that has one.
    pub(super) fn follow_try_clock(&mut self, terms: HeapId, delay_ms: f64) -> Result<(), Trap> {
        let Some(((record, held_ms), slot)) = self.clock_of(terms).zip(self.mark_slot(terms))
        else {
            return Ok(());
        };
        let now_ms = self.setting.context.now_ms as f64;
        let until_ms = property(self.machine, record, "heldUntil").and_then(Slot::as_number);
        let ahead_ms = (until_ms.unwrap_or_default() - now_ms).max(0.0);
        self.machine.set_field(terms, slot, held_ms - ahead_ms);
        self.machine
            .set_field(terms, wait::DEADLINE, now_ms + delay_ms);
        self.machine.set(terms, "delay", Value::number(delay_ms))
    }

    /// Moves the deadline of a due timer by the time for which its try has been held, if it follows that clock.
    fn shift_deadline(&mut self, terms: HeapId, held_ms: f64) -> Option<f64> {
        let slot = self.mark_slot(terms)?;
        let node = self.machine.node(terms);
        let mark_ms = node.slot(slot).as_number()?;
        let deadline_ms = node.slot(wait::DEADLINE).as_number()?;
        let deadline_ms = deadline_ms + held_ms - mark_ms;
        self.machine.set_field(terms, slot, held_ms);
        self.machine.set_field(terms, wait::DEADLINE, deadline_ms);
        Some(deadline_ms)
    }

    /// Returns the timer that replaces a due one, or `None` if that one must fire now.
    pub(super) fn postpone_timer(&mut self, terms: HeapId) -> Result<Option<u64>, Trap> {
        let Some((record, held_ms)) = self.clock_of(terms) else {
            return Ok(None);
        };
        let now_ms = self.setting.context.now_ms as f64;
        if let Some(deadline_ms) = self.shift_deadline(terms, held_ms)
            && deadline_ms > now_ms
        {
            return Ok(Some(self.set_timer((deadline_ms - now_ms).ceil() as u64)));
        }
        self.machine
            .set(record, "timerFiredAt", Value::number(now_ms))?;
        if let Some(delay_ms) = property(self.machine, terms, "delay").and_then(Slot::as_number) {
            self.machine
                .set(record, "timerDelay", Value::number(delay_ms))?;
            self.changes.withdrawable.note_fired(record);
        }
        Ok(None)
    }

    /// Tells a try that one of its intervals is about to fire.
    pub(super) fn note_interval(&mut self, terms: HeapId) -> Result<(), Trap> {
        let now = Value::number(self.setting.context.now_ms as f64);
        match self.clock_of(terms) {
            Some((record, _)) => self.machine.set(record, "intervalFiredAt", now),
            None => Ok(()),
        }
    }

    /// Like `postpone_timer`, for the promise of a wait.
    pub(super) fn postpone_wait(&mut self, promise: HeapId) -> Result<Option<u64>, Trap> {
        match self.machine.field(promise, promise::WAIT).as_node() {
            // The script cannot race a backoff. Once one of its own timers has fired, each write examines all open ones.
            Some(terms) if !self.is_backoff(promise) => self.postpone_timer(terms),
            _ => Ok(None),
        }
    }

    /// Tells whether the result of a promise reaches `root`, or gets lost in a race that a timer has won, or in `any_race`.
    pub(super) fn fate_of(
        &mut self,
        start: Value<'p>,
        root: Value<'p>,
        any_race: bool,
    ) -> Completion<'p> {
        let any_race = any_race && self.machine.semantics.reports_unfinished_work();
        let run = Destination::Run(self.changes.root);
        let destination = root.as_node().map_or(run, Destination::Promise);
        let Some(start) = start.as_node() else {
            return Ok(Value::Undefined);
        };
        let fate = match self.machine.follow_result(start, destination)? {
            (_, true) => "awaited",
            (Some(lost_at), _) if self.machine.node(lost_at).has(Flags::TIMED_OUT) => "timed out",
            _ if any_race && self.machine.has_lost_race(start, destination)? => "lost",
            _ => "unknown",
        };
        Ok(self.machine.text(fate))
    }
}
