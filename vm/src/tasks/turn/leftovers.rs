//! Finds the script's own code that is still waiting when a run ends, which `runtime/api/ends.ts` reports.
//!
//! Node.js would run that code later. Code that calls nothing cannot begin an effect, so it is left out. That covers the usual
//! timeout, which only throws or returns.

use super::Scheduler;
use super::writes::is_own;
use crate::tasks::table::Location;
use js::bytecode::Instruction;
use js::data::FunctionIndex;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::image::layout::{coroutine, reaction, wait};
use js::image::{Class, Flags};
use js::machine::standard::{Completion, Destination};

/// An offset in the source.
type Offset = u32;

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `waitingCode`.
    pub(super) fn waiting_code(&mut self, promise: Option<HeapId>) -> Completion<'p> {
        let offset = match promise {
            Some(promise) => self.code_after(promise)?,
            None => None,
        };
        Ok(self.line_at(offset))
    }

    /// Implements the operation `codeAfterTimers`.
    pub(super) fn code_after_timers(&mut self) -> Completion<'p> {
        let table = &self.changes.table;
        let waits = table.waits.iter().filter(|it| it.timer.is_some());
        let waits: Vec<HeapId> = waits.map(|it| it.promise).collect();
        let timers: Vec<HeapId> = table.timers.iter().map(|it| it.terms).collect();
        let mut offset = None;
        for wait in waits {
            if offset.is_none() && !self.is_reported_elsewhere(self.scope_of(wait)) {
                offset = self.code_after(wait)?;
            }
        }
        for terms in timers {
            let scope = self.machine.node(terms).slot(wait::SCOPE).as_node();
            if offset.is_none() && !self.is_reported_elsewhere(scope) {
                offset = self.code_after_callback(terms)?;
            }
        }
        Ok(self.line_at(offset))
    }

    fn line_at(&mut self, offset: Option<Offset>) -> Value<'p> {
        let line = offset.map(|it| Location::Offset(it).line(self.setting.program));
        line.map_or(Value::Undefined, |it| self.machine.text(it.as_str()))
    }

    /// A running step or method has a report of its own.
    fn is_reported_elsewhere(&self, scope: Option<HeapId>) -> bool {
        let method = self.handler_of(scope);
        let mut running = self.changes.table.handlers.iter();
        running.any(|it| Some(it.scope) == method && !self.is_run(&it.name))
            || self.is_step_running(scope) == Some(true)
    }

    fn code_after_callback(&mut self, terms: HeapId) -> Result<Option<Offset>, Trap> {
        let terms = self.machine.node(terms);
        let callback = terms.slot(wait::FUNCTION).as_node();
        let Some(callback) = callback.filter(|_| !terms.has(Flags::OF_PACKAGE)) else {
            return Ok(None);
        };
        // The callback of a timeout that has lost its race settles a promise, and only that promise's listeners matter.
        let run = Destination::Run(self.changes.root);
        if !self.machine.has_lost_race(callback, run)?
            && let Some(offset) = self.reachable_call(callback, 0)
        {
            return Ok(Some(offset));
        }
        self.code_after(callback)
    }

    /// Returns the place of a call that the script would make once a promise has settled.
    fn code_after(&mut self, start: HeapId) -> Result<Option<Offset>, Trap> {
        let dependents = self.machine.dependents(start)?;
        Ok(dependents.into_iter().find_map(|id| {
            let node = self.machine.node(id);
            let call_in = |slot, from| self.reachable_call(node.slot(slot).as_node()?, from);
            match node.class {
                Class::AsyncCall | Class::AsyncGenerator => call_in(coroutine::FUNCTION, node.word),
                Class::Reaction => {
                    call_in(reaction::ON_FULFILLED, 0).or_else(|| call_in(reaction::ON_REJECTED, 0))
                }
                _ => None,
            }
        }))
    }

    /// Returns the place of a call that a function of the script can reach from one of its instructions.
    fn reachable_call(&self, closure: HeapId, from: u32) -> Option<Offset> {
        let machine = &*self.machine;
        let node = machine.node(closure);
        let function = FunctionIndex(node.word);
        if node.class != Class::Closure || !is_own(machine, function) {
            return None;
        }
        let instructions = &machine.code.function(function).instructions;
        // A loop leads back to earlier instructions.
        let rest = instructions.iter().skip(from as usize);
        let first = rest.filter_map(Instruction::target).fold(from, u32::min);
        let is_call = |site: &u32| match instructions[*site as usize] {
            // A timer that only aborts a request is a timeout too.
            Instruction::CallMethod { key, .. } => {
                (machine.code.keys.get(key as usize)).is_none_or(|it| *it != *"abort")
            }
            Instruction::Call(_)
            | Instruction::CallSpread
            | Instruction::CallWithReceiver(_)
            | Instruction::CallWithReceiverSpread => true,
            _ => false,
        };
        let mut sites = (from..instructions.len() as u32).chain(first..from);
        machine.code.offset_of(function, sites.find(is_call)?)
    }
}
