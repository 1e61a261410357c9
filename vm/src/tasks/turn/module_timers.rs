//! Drives the timers that packages have set while the modules loaded. `runtime/packages/timers.ts` keeps them.
//!
//! Only a program with such a timer has that file. Looking for it is free, so other programs keep their costs.

use std::sync::LazyLock;

use super::handlers::call_runtime;
use super::host::TaskHost;
use super::{Scheduler, Step};
use crate::protocol::Input;
use js::error::Trap;
use js::image::{Intrinsic, Key};
use js::machine::Machine;

const FIRE: &str = "fireModuleTimers";

fn has_timers(machine: &Machine<'_>) -> bool {
    static KEY: LazyLock<Key> = LazyLock::new(|| Key::from(FIRE));
    let runtime = machine.node(Intrinsic::Runtime.id());
    runtime.properties.get(KEY.slot()).is_some()
}

/// Starts the timers of a new run, and calls those without a delay.
pub(super) fn start(machine: &mut Machine<'_>) -> Result<(), Trap> {
    if has_timers(machine) {
        call_runtime(machine, FIRE, &[])?;
    }
    Ok(())
}

/// Calls the timers that have become due since the previous turn.
pub(super) fn fire_before(
    machine: &mut Machine<'_>,
    host: &TaskHost<'_>,
    input: &Input,
) -> Result<(), Trap> {
    if host.setting.tasks.is_none() || !has_timers(machine) {
        return Ok(());
    }
    let can_fire = host.schedule(machine, |scheduler| {
        let table = &scheduler.changes.table;
        // No timer interrupts the jobs of a divided turn.
        table.continuation().is_none() && table.ending.is_none()
    });
    if can_fire {
        host.schedule(machine, |scheduler| scheduler.resume_cause(input));
        call_runtime(machine, FIRE, &[])?;
    }
    Ok(())
}

impl<'p> Scheduler<'_, 'p> {
    /// Lets the runtime set a durable timer if unfinished work has no wait or call, and so may depend on these timers.
    pub(super) fn wake_for_module_timers(&mut self) -> Result<Option<Step<'p>>, Trap> {
        if self.changes.has_planned_wake || !has_timers(self.machine) {
            return Ok(None);
        }
        let table = &self.changes.table;
        let waits = table.waits.iter().map(|open| open.promise);
        let waits = waits.chain(table.calls.iter().map(|call| call.promise));
        // The body of a workflow has no handler's scope, and so appears as `None`.
        let waiting: Vec<_> = waits
            .map(|promise| self.handler_of(self.scope_of(promise)))
            .collect();
        let body = self
            .result_promise()
            .filter(|result| self.machine.outcome(*result).is_none());
        let methods = table.handlers.iter().filter(|it| !self.is_run(&it.name));
        let mut unfinished = methods.map(|it| Some(it.scope)).chain(body.map(|_| None));
        if unfinished.all(|work| waiting.contains(&work)) {
            return Ok(None);
        }
        self.changes.has_planned_wake = true;
        self.runtime_callback("wakeForModuleTimers").map(Some)
    }
}
