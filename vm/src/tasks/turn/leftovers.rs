//! Finds the code that is still waiting when a run ends, which `runtime/api/ends.ts` reports.
//!
//! Node.js would run that code later. Code that cannot reach an effect is left out, such as the usual timeout.

use super::Scheduler;
use super::reach::{Reach, Search};
use crate::tasks::table::Location;
use js::data::value::{HeapId, Value};
use js::image::Flags;
use js::image::layout::wait;
use js::machine::standard::Completion;

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `waitingCode`.
    pub(super) fn waiting_code(&mut self, promise: Option<HeapId>) -> Completion<'p> {
        self.code_with_effect(promise.as_slice())
    }

    /// Implements the operation `codeAfterTimers`.
    pub(super) fn code_after_timers(&mut self) -> Completion<'p> {
        let table = &self.changes.table;
        // A timer can also end an `until`.
        if table.timers.is_empty() && table.waits.iter().all(|it| it.timer.is_none()) {
            return Ok(Value::Undefined);
        }
        let waits = table.waits.iter();
        let waits = waits.filter(|it| it.timer.is_some() || it.kind == wait::UNTIL);
        let mut starts: Vec<HeapId> = waits.map(|it| it.promise).collect();
        starts.retain(|it| !self.is_in_method(self.scope_of(*it)));
        for timer in table.timers.iter() {
            let terms = self.machine.node(timer.terms);
            if !terms.has(Flags::OF_PACKAGE)
                && !self.is_in_method(terms.slot(wait::SCOPE).as_node())
            {
                let callback_and_arguments = terms.slots.iter().skip(wait::FUNCTION);
                starts.extend(callback_and_arguments.filter_map(|it| it.as_node()));
            }
        }
        self.code_with_effect(&starts)
    }

    /// A method that is cut off has a report of its own.
    fn is_in_method(&self, scope: Option<HeapId>) -> bool {
        let method = self.handler_of(scope);
        let mut running = self.changes.table.handlers.iter();
        running.any(|it| Some(it.scope) == method && !self.is_run(&it.name))
    }

    /// Returns the location of code that would follow one of these nodes, and may have an effect.
    fn code_with_effect(&mut self, starts: &[HeapId]) -> Completion<'p> {
        let mut search = Search::new(self.machine);
        let is_found = starts.iter().any(|it| search.from(*it) != Reach::Nothing);
        let (offset, work) = (search.offset, search.work);
        self.machine.spend_on_scan(work)?;
        if !is_found {
            return Ok(Value::Undefined);
        }
        let line = offset.map(|it| Location::Offset(it).line(self.setting.program));
        Ok(self.machine.text(line.as_deref().unwrap_or("a callback")))
    }
}
