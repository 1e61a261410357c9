//! `setTimeout` and `setInterval`, and the timers of all waits.

use super::{Abort, Scheduler, Step};
use crate::protocol::{Effect, Note};
use crate::tasks::table::Timer;
use js::data::value::Value;
use js::image::layout::wait;
use js::image::{Class, HeapNode, Slot};
use js::limits::DELAY_MAX_MS;
use js::machine::standard::Completion;

impl<'p> Scheduler<'_, 'p> {
    pub(super) fn set_timer(&mut self, delay_ms: u64) -> u64 {
        let timer = self.changes.timers;
        self.changes.timers += 1;
        let at_ms = self.setting.context.now_ms.saturating_add(delay_ms);
        self.changes.effects.push(Effect::SetTimer { timer, at_ms });
        timer
    }

    pub(super) fn cancel_timer(&mut self, timer: Option<u64>) {
        let Some(timer) = timer else { return };
        let effects = &mut self.changes.effects;
        if timer < self.setting.core.timers {
            return effects.push(Effect::CancelTimer { timer });
        }
        let sets = |effect: &Effect| matches!(effect, Effect::SetTimer { timer: set, .. } if *set == timer);
        let found = effects.iter().rposition(sets);
        // The later effects are searched and then moved.
        self.machine.scan(4 * (effects.len() - found.unwrap_or(0)));
        if let Some(at) = found {
            self.changes.remove_effect(at);
        }
    }

    /// Implements `setTimeout` and `setInterval`. As on the web, a delay that is not a number is 0.
    pub(super) fn set_callback(&mut self, name: &str, arguments: &[Value<'p>]) -> Completion<'p> {
        let [callback, delay] =
            [0, 1].map(|at| arguments.get(at).copied().unwrap_or(Value::Undefined));
        if !callback.is_function() {
            return Err(self.bad_argument(name, "a function", &callback));
        }
        let number = self.machine.to_number(&delay)?;
        self.check_timestamp(name, number)?;
        let delay_ms = match delay.as_text() {
            Some(_) if number.is_nan() => self.duration(name, &delay)?,
            _ => number.clamp(0.0, DELAY_MAX_MS).ceil() as u64,
        };
        self.check_wait_count()?;
        let scope = self.machine.state.scope.into();
        let mut slots = vec![scope, Slot::Undefined, Slot::Undefined, callback.into()];
        slots.extend(arguments.iter().skip(2).copied().map(Slot::from));
        let terms = self
            .machine
            .allocate(HeapNode::internal(Class::Wait, slots).with_word(wait::TIMER))?;
        let period_ms = (name == "setInterval").then_some(delay_ms.max(1));
        // An interval is no timeout, and may renew a lease.
        if period_ms.is_none() {
            self.follow_try_clock(terms, delay_ms as f64)?;
        }
        self.note_package_timer(terms, delay_ms);
        let timer = self.set_timer(period_ms.unwrap_or(delay_ms));
        let id = timer + 1;
        self.changes.table.timers.push(Timer {
            id,
            timer,
            terms,
            period_ms,
        });
        Ok(Value::number(id as f64))
    }

    pub(super) fn clear_callback(&mut self, id: Value<'p>) {
        let timers = &mut self.changes.table.timers;
        let found =
            (id.as_index()).and_then(|id| timers.find_sorted(&(id as u64), |timer| timer.id));
        let timer = found.map(|at| timers.remove(at).timer);
        self.cancel_timer(timer);
    }

    pub(super) fn receive_timer(&mut self, timer: u64) -> Result<Step<'p>, Abort> {
        self.machine.state.is_timer_turn = true;
        let table = &self.changes.table;
        if let Some(at) = table
            .waits
            .iter()
            .position(|open| open.timer == Some(timer))
        {
            let promise = table.waits[at].promise;
            self.note_repeated_step(self.scope_of(promise));
            match self.postpone_wait(promise)? {
                Some(later) => self.changes.table.waits[at].timer = Some(later),
                None => self.wait_timed_out(at)?,
            }
        } else if let Some(at) = table.calls.position(|call| call.timer == Some(timer)) {
            self.call_timed_out(at)?;
        } else if let Some(at) = table.timers.position(|set| set.timer == timer) {
            let Timer {
                terms, period_ms, ..
            } = table.timers[at];
            self.note_repeated_step(self.machine.node(terms).slot(wait::SCOPE).as_node());
            if period_ms.is_some() {
                self.note_interval(terms)?;
            }
            match self.postpone_timer(terms)? {
                Some(later) => self.changes.table.timers[at].timer = later,
                None => return self.fire_callback(at),
            }
        } else {
            return self.note(Note::Ignored);
        }
        Ok(Step::Continue)
    }

    fn fire_callback(&mut self, at: usize) -> Result<Step<'p>, Abort> {
        let Timer {
            terms, period_ms, ..
        } = self.changes.table.timers[at];
        match period_ms {
            Some(period_ms) => self.changes.table.timers[at].timer = self.set_timer(period_ms),
            None => drop(self.changes.table.timers.remove(at)),
        }
        self.machine.state.listener = self.machine.field(terms, wait::FUNCTION).as_node();
        Ok(Step::Callback {
            function: self.machine.field(terms, wait::FUNCTION),
            arguments: self.machine.fields(terms, wait::DETAIL)?,
            scope: self.machine.node(terms).slot(wait::SCOPE).as_node(),
        })
    }
}
