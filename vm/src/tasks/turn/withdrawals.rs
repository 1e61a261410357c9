//! Withdraws a turn whose input a step's function cannot handle, so that the function keeps waiting for its request.
//!
//! Only running the function shows whether it handles a timeout or a failed attempt. If it throws instead,
//! `runtime/api/retries` requests that the turn be discarded. The turn then runs again, and begins with a call that instructs
//! the runtime to withhold the input from the function.

use super::handlers::call_runtime;
use super::host::TaskHost;
use super::{Observers, Scheduler, Setting};
use crate::protocol::{Input, Turn};
use js::codes;
use js::data::Data;
use js::data::value::{HeapId, Value};
use js::error::Trap;
use js::machine::Machine;
use js::machine::standard::Completion;

/// The data that the runtime passes from the discarded turn to its repetition.
pub(super) struct Withdrawal {
    /// The function of the runtime that receives it.
    receiver: &'static str,
    /// The record of a try, or the promise of a call. It is older than the turn, so both executions have it.
    record: HeapId,
    details: String,
}

/// Whether a turn can be withdrawn.
#[derive(Default)]
pub(super) enum Withdrawable {
    #[default]
    No,
    /// The turn begins with a timer or a failure.
    Possibly,
    /// That timer has followed the clock of this try.
    ByTry(HeapId),
    Withdrawn(Withdrawal),
    /// The turn is the repetition of a withdrawn one.
    Repeated(Withdrawal),
}

/// Returns whether a turn with this input may have to run twice. A successful request does not pay for that.
pub(super) fn is_withdrawable(input: &Input) -> bool {
    match input {
        Input::Timer { .. }
        | Input::Reply {
            body: Data::Error(_),
            ..
        } => true,
        Input::Reply { body, .. } => match body.property("status") {
            Some(Data::Number(status)) => *status >= 400.0,
            _ => body.property("passing").is_some(),
        },
        _ => false,
    }
}

impl Withdrawable {
    pub(super) fn of(
        setting: &Setting<'_>,
        input: &Input,
        earlier: Option<Withdrawal>,
    ) -> Withdrawable {
        if let Some(withdrawal) = earlier {
            return Withdrawable::Repeated(withdrawal);
        }
        // The jobs of a divided turn come before the input, and must not be discarded with it.
        let is_first = || (setting.tasks).is_some_and(|it| it.table().continuation().is_none());
        if is_withdrawable(input) && is_first() {
            Withdrawable::Possibly
        } else {
            Withdrawable::No
        }
    }

    pub(super) fn note_fired(&mut self, record: HeapId) {
        if matches!(self, Withdrawable::Possibly) {
            *self = Withdrawable::ByTry(record);
        }
    }

    pub(super) fn into_withdrawal(self) -> Option<Withdrawal> {
        match self {
            Withdrawable::Withdrawn(withdrawal) => Some(withdrawal),
            _ => None,
        }
    }
}

/// Runs a turn, and repeats it if `run` leaves a withdrawal in its argument.
pub(super) fn run_withdrawable(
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

/// In the repetition of a withdrawn turn, notifies the runtime of the withdrawal.
pub(super) fn announce(
    machine: &mut Machine<'_>,
    host: &TaskHost<'_>,
    input: &Input,
) -> Result<(), Trap> {
    let (receiver, record, details) = match &host.changes.borrow().withdrawable {
        Withdrawable::Repeated(it) => (it.receiver, it.record, machine.text(it.details.as_str())),
        _ => return Ok(()),
    };
    host.schedule(machine, |scheduler| scheduler.resume_cause(input));
    call_runtime(machine, receiver, &[Value::Node(record), details]).map(drop)
}

impl<'p> Scheduler<'_, 'p> {
    /// Implements the operation `withdrawTimeout`.
    pub(super) fn withdraw_timeout(
        &mut self,
        current: Value<'p>,
        details: String,
    ) -> Completion<'p> {
        match self.changes.withdrawable {
            Withdrawable::ByTry(record) if current.as_node() == Some(record) => {
                self.withdraw_turn(Withdrawal {
                    receiver: "timedOut",
                    record,
                    details,
                })
            }
            _ => Ok(Value::Undefined),
        }
    }

    /// Implements the operation `withdrawReply`.
    pub(super) fn withdraw_reply(&mut self, details: String) -> Completion<'p> {
        match (&self.changes.withdrawable, self.changes.replied_call) {
            (Withdrawable::Possibly, Some(record)) => self.withdraw_turn(Withdrawal {
                receiver: "replyWithdrawn",
                record,
                details,
            }),
            _ => Ok(Value::Undefined),
        }
    }

    /// The trap ends the turn at once.
    fn withdraw_turn(&mut self, withdrawal: Withdrawal) -> Completion<'p> {
        self.changes.withdrawable = Withdrawable::Withdrawn(withdrawal);
        Err(Trap::fatal(codes::ENDED, "the turn was withdrawn"))
    }
}
