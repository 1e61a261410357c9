//! The undo log, which lets a step's function run again as if its earlier try had not been.
//!
//! It has the [nodes that libraries have written](super::originals), and the [slots with a literal](super::assignments). Undoing
//! is right only while no other code can have relied on them. An instance therefore has at most one open log. When a log is
//! *closed*, whatever differs counts as a change.

use super::records::Try;
use super::{assignments, originals};
use crate::program::Program;
use crate::tasks::turn::tries::{property, set};
use js::image::{Intrinsic, Slot};
use js::machine::Machine;

/// The property of the runtime that holds the try whose log is open.
const LOGGING_TRY: &str = "loggingTry";
/// The property of that try which tells the runtime so.
const HAS_UNDO_LOG: &str = "hasUndoLog";

pub(super) fn logging_try(machine: &Machine<'_>) -> Option<Try> {
    let record = property(machine, Intrinsic::Runtime.id(), LOGGING_TRY)?.as_node()?;
    Try::of(machine, record)
}

/// Opens the log of a try, unless it is open, and closes any other.
pub(super) fn open(machine: &mut Machine<'_>, program: &Program, owner: Try) {
    match logging_try(machine) {
        Some(other) if other == owner => return,
        Some(other) => close(machine, program, other),
        None => {}
    }
    let record = Slot::Node(owner.record);
    set(machine, Intrinsic::Runtime.id(), LOGGING_TRY, record);
    set(machine, owner.record, HAS_UNDO_LOG, true.into());
    machine.set_has_undo_log(true);
}

/// Ends a log, and keeps the changes.
pub(super) fn close(machine: &mut Machine<'_>, program: &Program, owner: Try) {
    assignments::close(machine, owner);
    close_originals(machine, program, owner);
}

/// Keeps the changes of libraries. The assignments can still be undone if there were none.
pub(super) fn close_originals(machine: &mut Machine<'_>, program: &Program, owner: Try) {
    originals::close(machine, program, owner);
    if assignments::all(machine, owner).is_empty() {
        end(machine, owner);
    }
}

/// Ends a log, and undoes the changes. Returns whether a library had made any.
pub(super) fn apply(machine: &mut Machine<'_>, owner: Try) -> bool {
    // The copy of a node may be younger than an assignment to it, but never older.
    let has_undone = originals::undo(machine, owner);
    assignments::undo(machine, owner);
    end(machine, owner);
    has_undone
}

fn end(machine: &mut Machine<'_>, owner: Try) {
    if logging_try(machine) == Some(owner) {
        set(machine, owner.record, HAS_UNDO_LOG, false.into());
        let runtime = machine.heap.nodes.get_mut(Intrinsic::Runtime.id());
        runtime.properties.remove(&LOGGING_TRY.into());
        machine.set_has_undo_log(false);
    }
}
