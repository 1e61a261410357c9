//! Withdraws the turn of a timeout that a step's function does not handle, so that the function need not run again.
//!
//! Only running the function shows whether it handles a timeout. If it throws instead, `runtime/api/retries/timeouts.ts`
//! asks for the turn to be discarded. The turn then runs once more, and begins with a call that holds the clock of the
//! try, so the timer is postponed while the request is resent.

use super::handlers::call_runtime;
use super::host::TaskHost;
use super::{Observers, Scheduler, Setting};
use crate::protocol::{Input, Turn};
use js::codes;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::machine::Machine;
use js::machine::standard::Completion;

/// The data that the runtime passes from the discarded turn to its repetition.
pub(super) struct Withdrawal {
    /// The record of the try. It is older than the turn, so both executions have it.
    record: HeapId,
    details: String,
}

/// Whether a turn can be withdrawn.
#[derive(Default)]
pub(super) enum Timeout {
    #[default]
    Impossible,
    /// The turn begins with a timer.
    Possible,
    /// That timer has followed the clock of this try.
    Fired(HeapId),
    Withdrawn(Withdrawal),
    /// The turn is the repetition of a withdrawn one.
    Repeated(Withdrawal),
}

impl Timeout {
    pub(super) fn of(setting: &Setting<'_>, input: &Input, earlier: Option<Withdrawal>) -> Timeout {
        if let Some(withdrawal) = earlier {
            return Timeout::Repeated(withdrawal);
        }
        // The jobs of a divided turn come before the timer, and must not be discarded with it.
        let is_first = || (setting.tasks).is_some_and(|it| it.table().continuation().is_none());
        if matches!(input, Input::Timer { .. }) && is_first() {
            Timeout::Possible
        } else {
            Timeout::Impossible
        }
    }

    pub(super) fn note_fired(&mut self, record: HeapId) {
        if matches!(self, Timeout::Possible) {
            *self = Timeout::Fired(record);
        }
    }

    pub(super) fn into_withdrawal(self) -> Option<Withdrawal> {
        match self {
            Timeout::Withdrawn(withdrawal) => Some(withdrawal),
            _ => None,
        }
    }
}

/// Runs the turn of a timer, and repeats it if `run` leaves a withdrawal in its argument.
pub(super) fn run_timer(
    observers: Observers<'_>,
    mut run: impl FnMut(&mut Option<Withdrawal>) -> Turn,
) -> Turn {
    let tracer = observers.tracer.map(|it| (it, it.borrow().clone()));
    let spans = observers.spans.map(|it| (it, it.borrow().clone()));
    let mut withdrawal = None;
    let first = run(&mut withdrawal);
    if withdrawal.is_none() {
        return first;
    }
    if let Some((cell, before)) = tracer {
        cell.replace(before);
    }
    if let Some((cell, before)) = spans {
        cell.replace(before);
    }
    let mut turn = run(&mut withdrawal);
    turn.used.instructions += first.used.instructions;
    turn
}

/// In the repetition of a withdrawn turn, lets the runtime resend the requests that have timed out.
pub(super) fn resend_before(
    machine: &mut Machine<'_>,
    host: &TaskHost<'_>,
    input: &Input,
) -> Result<(), Trap> {
    let (record, details) = match &host.changes.borrow().timeout {
        Timeout::Repeated(it) => (it.record, machine.text(it.details.as_str())),
        _ => return Ok(()),
    };
    host.schedule(machine, |scheduler| scheduler.resume_cause(input));
    call_runtime(machine, "timedOut", &[Value::Node(record), details]).map(drop)
}

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `withdrawTimeout`. The trap ends the turn at once.
    pub(super) fn withdraw_timeout(
        &mut self,
        current: Value<'p>,
        details: String,
    ) -> Completion<'p> {
        match self.changes.timeout {
            Timeout::Fired(record) if current.as_node() == Some(record) => {
                self.changes.timeout = Timeout::Withdrawn(Withdrawal { record, details });
                Err(Trap::fatal(codes::ENDED, "the turn was withdrawn"))
            }
            _ => Ok(Value::Undefined),
        }
    }
}
